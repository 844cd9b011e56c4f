/* The leader's side of a catch-up: a snapshot if needed, then entries until the peer is level. */
#include "config.h"

#include "common/base/varint.h"
#include "natsd-raft/core/raft_priv.h"

#define WINDOW_BYTES ((size_t)2 << 20)

void
feed_end(struct raft_peer *p)
{
	if (p->feed != NULL)
		snapshot_release(p->feed->snapshot);
	free(p->feed);
	p->feed = NULL;
}

static void
send_entry(struct raft *g, const struct raft_feed *f, const struct raft_entry *e)
{
	struct wr out = host_scratch(g->host, e->size + VARINT_MAX);
	char reply[WIRE_SUBJECT_MAX];

	wr_bytes(&out, e->bytes, e->size - 1);
	wr_uvarint(&out, g->term);
	host_send(g, str_of(f->inbox), host_subject(g, CHANNEL_PROGRESS, f->token, reply),
	    bytes_of(out.start, wr_len(&out)));
}

/* The broadcasts that follow the last entry take the same route, so they continue its log. */
void
feed_continue(struct raft *g, struct raft_peer *p)
{
	struct raft_feed *f = p->feed;
	const struct raft_entry *e;

	f->active = g->host->now;
	for (; (e = raft_entry(g, f->sent + 1)) != NULL; f->sent++) {
		if (f->in_flight >= WINDOW_BYTES)
			return;
		send_entry(g, f, e);
		f->in_flight += e->size;
	}
	feed_end(p);
	leader_wake(g);
}

/*
 * A deposed nats-server names the end of its log, though that was never committed, and would drop
 * only one entry for each attempt.  It cannot have those of our entries that have a later term.
 */
static uint64_t
last_shared(const struct raft *g, struct wire_point theirs)
{
	uint64_t index = theirs.index;

	while (index > g->log.base.index && entries_term(g, index) > theirs.term)
		index--;
	return (index);
}

void
feed_begin(struct raft *g, struct raft_peer *p, struct wire_point theirs, struct str inbox)
{
	uint64_t after = last_shared(g, theirs);
	bool compacted = after < g->log.base.index;

	feed_end(p);
	p->feed = must_alloc(sizeof(*p->feed));
	str_terminate(p->feed->inbox, sizeof(p->feed->inbox), inbox);
	p->feed->token = host_token(g->host);
	p->feed->acked = p->feed->sent = compacted ? g->snapshot->at.index : after;
	if (compacted && wire_reply_is(inbox, CHANNEL_CATCHUP)) {
		snapshot_upload(g, p);
		return;
	}
	if (compacted)
		snapshot_send(g, inbox);
	feed_continue(g, p);
}

/* These replies only open the window; they never count towards a commit. */
void
feed_progress(struct raft *g, uint64_t token, const struct raft_message *m)
{
	struct raft_peer *p;
	struct wire_ack ack;
	struct raft_feed *f;

	if (wire_ack_decode(m->payload, &ack) != 0 || (p = members_find(g, ack.from)) == NULL ||
	    (f = p->feed) == NULL || f->token != token || f->snapshot != NULL)
		return;
	p->heard = g->host->now;
	while (f->acked < MIN(ack.at.index, f->sent))
		f->in_flight -= raft_entry(g, ++f->acked)->size;
	feed_continue(g, p);
}
