/*
 * What only natsd-raft needs of the shim: it stands between the Raft core and its callers, and notes what it sees there.
 */
#include "config.h"

#include <sys/param.h>

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "natsd-raft/log/store.h"
#include "tests/sim/cluster/shim/shim.h"

/* Of a group, as of its last sighting in this process. */
struct noted {
	uint64_t commit, change_index;
};

static const struct raft_env *product;
static struct id_table noted_groups; /* by raft_key */

static struct sighting *
sight(const struct raft *g, enum sighting_kind kind)
{
	struct sighting *s;

	if (lockstep->sighting_count == SIGHTINGS_MAX)
		lockstep_fail("too many sightings");
	s = &lockstep->sightings[lockstep->sighting_count++];
	*s = (struct sighting){ .kind = kind, .server = (unsigned)(own_machine - lockstep->machines) };
	snprintf(s->group, sizeof(s->group), "%s", g->name);
	return (s);
}

static struct noted *
noted_of(const struct raft *g)
{
	uint64_t key = raft_key(str_of(g->name));
	struct noted *n = id_table_get(&noted_groups, key);
	bool was_counted = heap_is_counted;

	heap_is_counted = false;
	if (n == NULL && ((n = calloc(1, sizeof(*n))) == NULL || id_table_put(&noted_groups, key, n) != 0))
		lockstep_fail("no memory");
	heap_is_counted = was_counted;
	return (n);
}

/* ---- the state of a member ---- */

static unsigned
server_with(uint64_t id)
{
	for (unsigned i = 0; i < SERVERS_MAX && id != 0; i++)
		if (lockstep->machines[i].raft_id == id)
			return (1u << i);
	return (0);
}

/* An index that has been compacted stands for the start of the log. */
static struct log_point
point_at(const struct raft *g, uint64_t index)
{
	const struct raft_entry *e = raft_entry(g, index);

	if (e == NULL)
		return ((struct log_point){ g->log.base.term, g->log.base.index });
	return ((struct log_point){ e->term, index });
}

static struct member_state
state_of(const struct raft *g, const struct noted *n)
{
	struct member_state m = { .term = g->term, .voted_for = server_with(g->vote), .size = g->size,
		.leads = g->role == RAFT_LEADER, .is_in_doubt = g->doubt, .is_in_memory = g->mode.in_memory,
		.has_yielded = g->diverged && g->leader == 0 && raft_log_is_expendable(g),
		.is_changing = g->change_index > g->commit || g->change_index != n->change_index,
		.snapshot = { g->snapshot->at.term, g->snapshot->at.index },
		.committed = point_at(g, g->commit), .last = point_at(g, g->log.last.index) };

	if (g->log.durable >= g->log.base.index)
		m.durable = point_at(g, g->log.durable);
	if (m.leads)
		m.inherited = point_at(g, g->term_start - 1);
	for (const struct raft_peer *p = g->peers; p != NULL; p = p->next)
		m.members |= p->member ? server_with(p->id) : 0;
	return (m);
}

static void
sight_entry(const struct raft *g, enum sighting_kind kind, struct log_point at, struct str bytes)
{
	struct sighting *s = sight(g, kind);

	s->entry.at = at;
	s->entry.hash = XXH3_64bits(bytes.p, bytes.n);
	s->entry.known_in = g->term;
}

/* The commit index falls when a group is made anew, and its entries are then noted again. */
static void
sight_state(const struct raft *g)
{
	struct noted *n = noted_of(g);

	for (uint64_t i = MAX(g->commit < n->commit ? 0 : n->commit, g->log.base.index) + 1; i <= g->commit; i++) {
		const struct raft_entry *e = raft_entry(g, i);

		sight_entry(g, SEEN_COMMITTED, (struct log_point){ e->term, i }, (struct str){ (const char *)e->bytes, e->size });
	}
	sight(g, SEEN_STATE)->state = state_of(g, n);
	*n = (struct noted){ g->commit, g->change_index };
}

/* ---- the outputs of the core ---- */

static void
on_changed(void *ctx, struct raft *g)
{
	sight_state(g);
	product->changed(ctx, g);
}

static uint64_t
on_write(void *ctx, struct raft *g, uint16_t type, struct str record)
{
	struct wire_append a;

	if (type == RAFT_RECORD_ENTRY && wire_append_decode(record, &a) == 0)
		sight_entry(g, SEEN_WRITTEN, (struct log_point){ a.term, a.previous.index + 1 }, record);
	return (product->write(ctx, g, type, record));
}

static void
on_read(void *ctx, struct raft *g, uint64_t token, uint64_t index)
{
	struct sighting *s = sight(g, SEEN_READ_GIVEN);

	s->read.token = token;
	s->read.index = index;
	product->read(ctx, g, token, index);
}

/* ---- its inputs ---- */

WRAP(struct raft_host *, raft_host_new, (const struct raft_env *env, void *ctx, struct str name, uint64_t seed, int64_t now))
{
	static struct raft_env watched;
	struct raft_host *h;

	product = env;
	watched = *env;
	watched.write = on_write;
	watched.changed = on_changed;
	watched.read = on_read;
	h = real_raft_host_new(&watched, ctx, name, seed, now);
	own_machine->raft_id = h->id;
	return (h);
}

WRAP(void, raft_read, (struct raft *g, uint64_t token))
{
	sight(g, SEEN_READ_ASKED)->read.token = token;
	real_raft_read(g, token);
}

/* The core reports changes at the end of a turn, and so never those of the turn that stops the group. */
WRAP(void, raft_stop, (struct raft *g))
{
	if (g->touched)
		sight_state(g);
	real_raft_stop(g);
}

WRAP(void, raft_store_delete, (struct stored_group *g))
{
	(void)sight(g->raft, SEEN_DELETED);
	real_raft_store_delete(g);
}

static const char *
note_force(const struct raft *g, const char *refusal)
{
	if (refusal == NULL)
		(void)sight(g, SEEN_FORCED);
	return (refusal);
}

WRAP(const char *, raft_evict, (struct raft *g, const struct wire_members *gone, bool heir))
{
	return (note_force(g, real_raft_evict(g, gone, heir)));
}

WRAP(const char *, raft_rescue, (struct raft *g, uint32_t quorum))
{
	return (note_force(g, real_raft_rescue(g, quorum)));
}
