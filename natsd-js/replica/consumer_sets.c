/*
 * A stream's members tell each other whether they know the same consumers.
 *
 * A consumer of an interest stream is confirmed only when the stream's leader and a majority of its members have
 * followed the assignment (replica_answer.c).  So if a majority, asked in the present term, has no newer assignment
 * than the leader, that knows every confirmed consumer and may remove what they have acknowledged.  A new leader
 * always asks, since it may not have noticed yet that it is cut off from the meta leader.
 *
 * On the same evidence a consumer with one replica serves after its server has started without a meta leader.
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

	if (r->duty != DUTY_LEAD && r->group.leading) /* a revival may be using the roll call */
		return (false);
	if (r->duty == DUTY_LEAD && r->stream->config->retention == RETENTION_INTEREST)
		return (!cl->current || !consumer_sets_are_known(r));
	return (!cl->was_current && cl->meta.status.leader == 0 && r->group.status.leader != 0 && r->log.consumers > 0);
}

/* The index in the meta log of the last change of the stream or its consumers.  0: this server cannot tell, because
 * its store is ahead of what it has applied of that log. */
uint64_t
consumer_sets_last_index(const struct replica *r)
{
	const struct asset *a = asset_of(r);

	if (a == NULL || !r->cluster->recovered || r->stream->loading != NULL || r->log.consumers > a->applied_consumers)
		return (0);
	return (MAX(a->index, a->consumers_index));
}

/* RESULT_OK: a majority has answered in the present term, and nobody knew a newer assignment.
 * Earlier releases do not say `assigned`.  Their answers count while the meta log is current here. */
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

/* A nats-server confirms a consumer without asking the other members, so beside one only the meta log can tell. */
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
	r->log.lacks_consumers |= a->applied_consumers > r->log.consumers; /* not all are settled yet */
	if (r->stream->retention_waited && !retention_lacks_consumers(r->stream))
		retention_review(r->stream);
}
