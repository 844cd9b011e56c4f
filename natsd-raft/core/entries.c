/* A group's log in memory. */
#include "config.h"

#include <assert.h>

#include "natsd-raft/core/raft_priv.h"

#define ROOM_MIN ((size_t)4)

static size_t
length(const struct raft_log *log)
{
	return ((size_t)(log->last.index - log->base.index));
}

const struct raft_entry *
raft_entry(const struct raft *g, uint64_t index)
{
	if (index <= g->log.base.index || index > g->log.last.index)
		return (NULL);
	return (g->log.entries[index - g->log.base.index - 1]);
}

struct str
raft_entry_items(const struct raft_entry *e)
{
	return (bytes_of(e->bytes + WIRE_APPEND_HEAD, e->size - WIRE_APPEND_HEAD - 1));
}

uint64_t
entries_term(const struct raft *g, uint64_t index)
{
	const struct raft_entry *e = raft_entry(g, index);

	assert(e != NULL || index == g->log.base.index);
	return (e == NULL ? g->log.base.term : e->term);
}

/* Whether our log contains this point.  Entries under the snapshot are committed and so match every
 * leader's, unless the point has a later term than the snapshot: then the logs diverged. */
bool
entries_have(const struct raft *g, struct wire_point at)
{
	if (at.index <= g->snapshot->at.index)
		return (at.index == 0 || at.term <= g->snapshot->at.term);
	return (at.index <= g->log.last.index && entries_term(g, at.index) == at.term);
}

struct raft_entry *
entries_copy(const struct wire_append *a)
{
	size_t size = WIRE_APPEND_HEAD + a->items.n + 1;
	struct raft_entry *e = must_have(malloc(sizeof(*e) + size));
	struct wr out;

	*e = (struct raft_entry){ .term = a->term, .size = (uint32_t)size, .control = a->control };
	out = wr_of(e->bytes, size);
	wire_append_head(&out, a);
	wr_bytes(&out, a->items.p, a->items.n);
	wr_u8(&out, 0);
	return (e);
}

static void
set_room(struct raft_log *log)
{
	log->room = MAX(ROOM_MIN, 2 * length(log));
	log->entries = must_have(realloc(log->entries, log->room * sizeof(struct raft_entry *)));
}

void
entries_append(struct raft *g, struct raft_entry *e)
{
	struct raft_log *log = &g->log;

	if (length(log) == log->room)
		set_room(log);
	log->entries[length(log)] = e;
	log->last = (struct wire_point){ e->term, log->last.index + 1 };
	log->bytes += e->size;
	g->host->log_bytes += e->size;
	g->host->file_bytes += on_disk(g, e->size);
	if (e->control)
		members_appended(g, e);
}

void
entries_store(struct raft *g, struct raft_entry *e)
{
	e->position = host_write(g, RAFT_RECORD_ENTRY, bytes_of(e->bytes, e->size));
	entries_append(g, e);
}

static void
free_slots(struct raft *g, size_t from, size_t to)
{
	for (size_t i = from; i < to; i++) {
		g->log.bytes -= g->log.entries[i]->size;
		g->host->log_bytes -= g->log.entries[i]->size;
		g->host->file_bytes -= on_disk(g, g->log.entries[i]->size);
		free(g->log.entries[i]);
	}
}

void
entries_truncate(struct raft *g, uint64_t last)
{
	struct raft_log *log = &g->log;
	struct wire_point end = { entries_term(g, last), last };

	assert(last >= g->commit);
	free_slots(g, (size_t)(last - log->base.index), length(log));
	log->last = end;
	log->durable = MIN(log->durable, last);
	if (g->change_index > last)
		members_rebuild(g);
}

void
entries_trim(struct raft *g)
{
	uint64_t base = g->snapshot->at.index;
	struct raft_log *log = &g->log;
	size_t n;

	FOR_PEERS(p, g) {
		if (p->feed != NULL && p->feed->acked < base && raft_exhausted(g) != RESOURCE_NONE)
			feed_end(p);
		if (p->feed != NULL)
			base = MIN(base, p->feed->acked);
	}
	if (base <= log->base.index)
		return;
	n = (size_t)(base - log->base.index);
	log->base = (struct wire_point){ entries_term(g, base), base };
	free_slots(g, 0, n);
	memmove(log->entries, log->entries + n, length(log) * sizeof(struct raft_entry *));
	set_room(log);
}

void
entries_reset(struct raft *g, struct wire_point at)
{
	uint64_t durable = MIN(g->log.durable, g->commit);

	free_slots(g, 0, length(&g->log));
	free(g->log.entries);
	g->log = (struct raft_log){ .base = at, .last = at, .durable = durable };
}

void
entries_synced(struct raft *g)
{
	const struct raft_entry *e;

	if (g->snapshot->position <= g->host->synced)
		g->log.durable = MAX(g->log.durable, g->snapshot->at.index);
	while ((e = raft_entry(g, g->log.durable + 1)) != NULL && e->position <= g->host->synced)
		g->log.durable++;
}

/*
 * Returns the last index that natsd-js may apply: committed, and durable here.  A non-member
 * applies nothing under a nats-server leader: if the group grew from one server, the log lacks the
 * earlier state until the leader adds us.
 */
uint64_t
raft_applicable(const struct raft *g)
{
	const struct raft_peer *leader;

	if (!g->self->member && g->self->removed == 0 && !g->mode.open &&
	    ((leader = members_find(g, g->leader)) == NULL || !remote_is_up(leader)))
		return (0);
	return (MIN(g->commit, g->log.durable));
}
