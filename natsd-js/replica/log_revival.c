/*
 * Restarts a memory stream whose members have all lost its Raft log.  Any member can then be
 * elected, although others may still have messages or consumers.  So the first leader of the new
 * log asks the members what they have.  If one has more recent messages, the leader steps down in
 * its favour.  Otherwise it numbers new messages above every sequence that a copy or a consumer
 * remembers.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/replica.h"

#define PATIENCE_NS (3 * NS_PER_S)

/* Whether the stream's in-memory Raft log shows no earlier leader, and so may have been lost.  A
 * natsd leader logs an entry of its own at the start of its term.  A nats-server does not, so the
 * result is false if a member is known to be one. */
static bool
lacks_history(const struct replica *r)
{
	return ((r->group.opening.options & GROUP_VOLATILE) != 0 && r->log.noted_term == 0 && support_plain_host(asset_of(r)) == 0);
}

/* If this replica of a memory stream has lost its Raft log, returns the highest sequence that the
 * stream has stored or a consumer has passed; else 0.  A consumer that is still at its
 * opt_start_seq is ignored, since it has seen no message. */
uint64_t
log_revival_last_used(const struct replica *r)
{
	const struct js_consumer *c;
	uint64_t last = stream_last_seq(r->stream->stored);

	if (!lacks_history(r))
		return (0);
	NAME_LIST_FOREACH(c, &r->stream->consumers) {
		uint64_t next = MAX(c->progress.next_seq, c->replica == NULL ? 0 : c->replica->ledger.progress.next_seq);

		if (next > c->config->opt_start_seq)
			last = MAX(last, next - 1);
	}
	return (last);
}

enum result
log_revival_advance(struct replica *r)
{
	struct group *g = &r->group;
	const struct roll_call *call;
	struct peers members;
	uint64_t used;

	if (r->duty == DUTY_LEAD || !lacks_history(r) || g->status.term == 1 || asset_of(r) == NULL)
		return (RESULT_OK);
	members = group_peers(g, PEER_MEMBER | PEER_LIVE);
	call = roll_call_poll_members(r);
	if (!peers_within(&members, &call->present) && g->js->now < g->leader_changed_at + PATIENCE_NS)
		return (WAIT_PEER);
	if (call->fullest_seq > stream_last_seq(r->stream->stored) && peers_has(&members, call->fullest)) {
		group_command(g, GROUP_STEP_DOWN, call->fullest, STR_NONE);
		return (WAIT_PEER);
	}
	used = log_revival_last_used(r);
	if ((used = MAX(used, call->used)) <= stream_last_seq(r->stream->stored) || r->stream->config->mirror != NULL)
		return (RESULT_OK);
	/* Have this leader log a snapshot, which makes the followers remove the messages that it
	 * lacks. */
	r->logging = LOGGING_PARTIAL;
	return (catchup_give_up(r, used));
}
