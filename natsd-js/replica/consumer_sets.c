/*
 * A stream's members tell each other whether they know the same consumers.
 *
 * The creation of a consumer on an interest stream is confirmed to the client only when the
 * stream's leader and a majority of its members have applied the assignment (replica_answer.c).  So
 * if a majority, asked in the present term, has no newer assignment than the leader, the leader
 * knows every confirmed consumer, and may remove the messages that all of them have acknowledged.
 * A new leader always asks, since it may not have noticed yet that it is cut off from the meta
 * leader.
 *
 * The same check lets a consumer with one replica serve after its server has started without a meta
 * leader.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/retention.h"

#define RETRY_NS (200 * NS_PER_MS)

static bool
has_agreed(const struct replica *r)
{
	return (r->log.consumers_agreed_term != 0 && r->log.consumers_agreed_term == r->group.status.term);
}

bool
consumer_sets_are_known(const struct replica *r)
{
	return (has_agreed(r) || (r->cluster->current && (!r->group.leading || r->group.took_over_at == 0)));
}

static bool
is_wanted(const struct replica *r)
{
	const struct cluster *cl = r->cluster;

	/* Do not poll the members about their consumers while this server is elected but not
	 * serving yet.  A replica runs one poll at a time, and recovery from a lost log
	 * (log_revival.c) may need its own. */
	if (r->duty != DUTY_LEAD && r->group.leading)
		return (false);
	if (r->duty == DUTY_LEAD && r->stream->config->retention == RETENTION_INTEREST)
		return (!cl->current || !consumer_sets_are_known(r));
	return (!cl->was_current && cl->meta.status.leader == 0 && r->group.status.leader != 0 && r->log.consumers > 0);
}

/* Returns the meta log index of the last change to the assignments of the stream or its consumers.
 * 0: unknown, as while the stream is loading, or has stored consumers whose assignments this server
 * has not applied yet. */
uint64_t
consumer_sets_last_index(const struct replica *r)
{
	const struct asset *a = asset_of(r);

	if (a == NULL || !r->cluster->recovered || r->stream->loading != NULL || r->log.consumers > a->applied_consumers)
		return (0);
	return (MAX(a->index, a->consumers_index));
}

/* Polls the stream's members for consumer assignments that this server has not applied yet.
 * RESULT_OK: a majority has answered in this term, and none knows of any.  WAIT_PEER: too few have
 * answered.  Earlier releases do not report their newest assignment, so their answers count only
 * while this server is up to date with the meta log. */
static enum result
ask_members(struct replica *r)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER), counted;
	const struct roll_call *call = roll_call_poll_members(r);

	if (call->assigned > r->cluster->meta.applied.index || (!r->cluster->current && consumer_sets_last_index(r) == 0))
		return (RESULT_ERROR);
	counted = r->cluster->current ? call->present : call->counted;
	peers_add(&counted, r->cluster->self);
	return (peers_common(&counted, &members).n >= majority_of(members.n) ? RESULT_OK : WAIT_PEER);
}

/* Establishes whether this server knows all of the stream's consumers, by polling the other
 * members.  If one is a nats-server, which confirms a new consumer without waiting for a majority,
 * a poll proves nothing.  This server must then be up to date with the meta log instead. */
void
consumer_sets_tend(struct replica *r, bool repeat)
{
	const struct asset *a;
	enum result result;

	if (!replica_has_log(r) || !is_wanted(r) || (!repeat && has_agreed(r) && r->roll_call == NULL))
		return;
	a = asset_of(r);
	result = a != NULL && r->cluster->current ? RESULT_OK : RESULT_ERROR;
	if (a != NULL && support_plain_host(a) == 0 && (result = ask_members(r)) == WAIT_PEER)
		return;
	roll_call_end(&r->roll_call);
	if (result != RESULT_OK) {
		r->log.consumers_agreed_term = 0;
		replica_due(r, r->stream->js->now + RETRY_NS);
		return;
	}
	r->log.consumers_agreed_term = r->group.status.term;
	/* Some assigned consumers may not have been created on this server yet. */
	r->log.lacks_consumers |= a->applied_consumers > r->log.consumers;
	if (r->stream->retention_waited && !retention_lacks_consumers(r->stream))
		retention_review(r->stream);
}
