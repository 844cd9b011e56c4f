/*
 * Restarts a memory stream after a majority of its members has lost its Raft log.  The elected
 * member's log is then empty or may be outdated, while others still have later messages or
 * consumers.  So each new leader asks the members, and serves as soon as a majority has kept its
 * log.  Failing that, it steps down in favour of a member with more recent messages, or else numbers
 * new messages above every sequence that a copy or a consumer remembers.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/replica.h"

#define PATIENCE_NS (3 * NS_PER_S)

/* Whether the stream's log is in memory, and no member is known to be a nats-server.  A natsd leader
 * logs the configuration when it begins to serve (`noted_term`); a nats-server leaves no such sign. */
static bool
is_revivable(const struct replica *r)
{
	return ((r->group.opening.options & GROUP_VOLATILE) != 0 && support_plain_host(asset_of(r)) == 0);
}

void
log_revival_track(struct replica *r)
{
	if (r->log.noted_term == 0 || (r->group.status.state & GROUP_IN_DOUBT) != 0)
		r->log.has_kept_log = false;
	else if (r->log.noted_term == r->group.status.term)
		r->log.has_kept_log = true;
}

bool
log_revival_may_have_lost_log(const struct replica *r)
{
	return (!r->log.has_kept_log && is_revivable(r));
}

/* A consumer that is still at its opt_start_seq is ignored, since it has seen no message. */
uint64_t
log_revival_last_used(const struct replica *r)
{
	const struct js_consumer *c;
	uint64_t last = stream_last_seq(r->stream->stored);

	if (!is_revivable(r))
		return (0);
	NAME_LIST_FOREACH(c, &r->stream->consumers) {
		uint64_t next = MAX(c->progress.next_seq, c->replica == NULL ? 0 : c->replica->ledger.progress.next_seq);

		if (next > c->config->opt_start_seq)
			last = MAX(last, next - 1);
	}
	return (last);
}

/* Whether the elected member's log is sure to have all committed entries. */
static bool
majority_has_kept_log(const struct replica *r, const struct roll_call *call)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER), keepers = peers_without(&call->present, &call->lost_log);

	if (!r->log.has_kept_log)
		peers_remove(&keepers, r->cluster->self);
	return (r->log.noted_term != 0 && peers_common(&keepers, &members).n >= majority_of(members.n));
}

enum result
log_revival_advance(struct replica *r)
{
	struct group *g = &r->group;
	const struct roll_call *call;
	struct peers members, live;
	uint64_t used;

	if (r->duty == DUTY_LEAD || g->status.term == 1 || g->status.term == r->log.noted_term || asset_of(r) == NULL ||
	    !is_revivable(r))
		return (RESULT_OK);
	members = group_peers(g, PEER_MEMBER | PEER_LIVE);
	live = group_peers(g, PEER_LIVE);
	call = roll_call_poll_members(r);
	if (majority_has_kept_log(r, call))
		return (RESULT_OK);
	if (!peers_within(&live, &call->present) && g->js->now < g->leader_changed_at + PATIENCE_NS)
		return (WAIT_PEER);
	if (call->fullest_seq > stream_last_seq(r->stream->stored) && peers_has(&members, call->fullest)) {
		group_command(g, GROUP_STEP_DOWN, call->fullest, STR_NONE);
		return (WAIT_PEER);
	}
	/* A copy that has refilled its log from an outdated one holds more than that log says. */
	if (!r->log.has_kept_log && r->log.noted_term != 0)
		r->logging = LOGGING_PARTIAL;
	used = log_revival_last_used(r);
	if ((used = MAX(used, call->used)) <= stream_last_seq(r->stream->stored) || r->stream->config->mirror != NULL)
		return (RESULT_OK);
	/* Have this leader log a snapshot, which makes the followers remove the messages that it
	 * lacks. */
	r->logging = LOGGING_PARTIAL;
	return (catchup_give_up(r, used));
}
