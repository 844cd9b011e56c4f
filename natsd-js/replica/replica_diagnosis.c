/*
 * Diagnoses (stream/diagnosis.h) a stream or consumer that is held up by the state of its Raft
 * group.
 */
#include "config.h"

#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/diagnosis.h"

static struct str
leader_name(const struct replica *r)
{
	return (node_of(r->cluster, r->group.status.leader)->name);
}

/* Whether the replica's Raft group cannot commit; if so, fills in `d`.  Only a leader knows which
 * members answer, so a follower checks just that it hears a leader. */
static bool
lacks_quorum(const struct replica *r, enum cause cause, struct diagnosis *d)
{
	const char *what = r->consumer == NULL ? "stream" : "consumer";
	const struct group *g = &r->group;
	struct peers live = group_peers(g, PEER_MEMBER | PEER_LIVE);
	uint64_t silent = log_revival_silent_member(r);

	if (!replica_has_log(r) || !g->known)
		return (false);
	if (g->status.leader == 0)
		return (diagnose(d, cause, diagnosis_wall(g->js, g->leader_changed_at), "The %s has no leader, and needs %"
		    PRIu32 " of its %" PRIu32 " servers to elect one.", what, g->status.quorum, g->status.size));
	if (!group_is_elected(g))
		return (!group_hears_leader(g) && diagnose(d, cause, 0, "The leader of the %s, " STR_FMT ", is silent, and %"
		    PRIu32 " of its %" PRIu32 " servers are needed to elect another.", what, STR_ARG(leader_name(r)),
		    g->status.quorum, g->status.size));
	if ((g->status.state & GROUP_BLOCKED) != 0)
		return (diagnose(d, cause, 0, "The %s waits: " GROUP_BLOCKED_TEXT ".", what));
	if (silent != 0)
		return (diagnose(d, cause, 0, "The stream " LOG_REVIVAL_WAIT_FMT ".", STR_ARG(node_of(r->cluster, silent)->name)));
	peers_add(&live, r->cluster->self);
	return (live.n < g->status.quorum && diagnose(d, cause, 0, "The %s needs %" PRIu32 " of its %" PRIu32
	    " servers, and its leader reaches only %u.", what, g->status.quorum, g->status.size, live.n));
}

/* Explains why a replica does not serve although its group has a quorum. */
static bool
explain_standby(const struct replica *r, struct diagnosis *d)
{
	if (r->failure != NULL)
		return (diagnose(d, CAUSE_OFFLINE, 0, "The replica on this server is offline: %s.", r->failure));
	if (replica_has_log(r) && r->group.status.leader != 0 && !group_is_elected(&r->group))
		return (diagnose(d, CAUSE_FOLLOWER, 0, "This server follows " STR_FMT ", which knows more.",
		    STR_ARG(leader_name(r))));
	return (diagnose(d, CAUSE_STARTING, 0, "This server is about to take the lead."));
}

/* Whether this server's replica of the stream is offline, catching up or otherwise unable to serve;
 * if so, fills in `d`.  A full, failing or hanging disk is left to the consumer's own diagnosis, as
 * on a single server. */
static bool
explain_copy(const struct js_stream *s, struct diagnosis *d)
{
	const char *reason;
	enum fitness state = fitness_of(s, &reason);

	if (state >= FITNESS_STOPPED)
		return (diagnose(d, CAUSE_OFFLINE, 0, "The stream's replica on this server is offline: %s.", reason));
	if (state >= FITNESS_CATCHING_UP || (state == FITNESS_BEHIND && s->replica->log.standing.state == state))
		return (diagnose(d, CAUSE_CATCHING_UP, 0,
		    "The stream's replica on this server is catching up, and has reached sequence %" PRIu64 ".",
		    stream_last_seq(s->stored)));
	return ((state == FITNESS_LOG_FAILS || (state == FITNESS_DAMAGED && stream_awaits_repair(s->stored))) &&
	    diagnose(d, CAUSE_DISK_ERROR, 0, "The stream's replica on this server cannot serve: %s.", reason));
}

static bool
diagnose_stream(const struct js_stream *s, bool as_input, struct diagnosis *d)
{
	const struct replica *r = s->replica;

	if (lacks_quorum(r, as_input ? CAUSE_STREAM_NO_QUORUM : CAUSE_NO_QUORUM, d))
		return (true);
	if (!as_input)
		return (r->duty != DUTY_LEAD && explain_standby(r, d));
	return (explain_copy(s, d));
}

static bool
diagnose_consumer(const struct js_consumer *c, struct diagnosis *d)
{
	const struct replica *r = c->replica;
	const char *setting = consumer_natsd_only(c->config);
	uint64_t plain;

	if (lacks_quorum(r, CAUSE_NO_QUORUM, d))
		return (true);
	if (replica_has_log(r) && setting != NULL && (plain = support_plain_host(asset_of(r))) != 0)
		return (diagnose(d, CAUSE_UNSUPPORTED, 0, "The consumer's server " STR_FMT " does not support %s.",
		    STR_ARG(node_of(r->cluster, plain)->name), setting));
	/* A new consumer's leader chooses the start sequence only once its copy of the stream is
	 * current, so a problem of the stream may be the cause. */
	if (replica_lacks_start(r) && c->stream->replica != NULL && diagnose_stream(c->stream, true, d))
		return (true);
	return (r->duty != DUTY_LEAD && explain_standby(r, d));
}

bool
replica_diagnose(const struct js_stream *s, const struct js_consumer *c, bool as_input, struct diagnosis *d)
{
	return (c == NULL ? diagnose_stream(s, as_input, d) : c->replica != NULL && diagnose_consumer(c, d));
}
