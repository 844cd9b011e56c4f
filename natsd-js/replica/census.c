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

#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/retention.h"

#define RETRY_NS (200 * NS_PER_MS)

static bool
has_agreed(const struct replica *r)
{
	return (r->log.census_term != 0 && r->log.census_term == r->group.status.term);
}

bool
census_knows_consumers(const struct replica *r)
{
	return (has_agreed(r) || (r->cluster->current && (!r->group.leading || r->group.took_over_at == 0)));
}

static bool
is_wanted(const struct replica *r)
{
	const struct cluster *cl = r->cluster;

	if (r->duty == DUTY_LEAD && r->stream->config->retention == RETENTION_INTEREST)
		return (!cl->current || !census_knows_consumers(r));
	return (!cl->was_current && cl->meta.status.leader == 0 && r->group.status.leader != 0 && r->log.consumers > 0);
}

/* A nats-server confirms a consumer without asking the other members, so beside one only the meta log can tell. */
static void
take(struct replica *r)
{
	const struct asset *a = asset_of(r);
	enum census result = CENSUS_FAILED;

	if (a != NULL && support_plain_host(a) == 0)
		result = roll_call_census(&r->roll_call, r);
	else if (a != NULL && r->cluster->current)
		result = CENSUS_AGREES;
	if (result == CENSUS_OPEN)
		return;
	roll_call_end(&r->roll_call);
	if (result == CENSUS_FAILED) {
		r->log.census_term = 0;
		replica_due(r, r->stream->js->now + RETRY_NS);
		return;
	}
	r->log.census_term = r->group.status.term;
	r->log.lacks_consumers |= a->applied_consumers > r->log.consumers; /* not all are settled yet */
	if (r->stream->retention_waited && !retention_lacks_consumers(r->stream))
		retention_review(r->stream);
}

void
census_tend(struct replica *r)
{
	if (is_wanted(r) && (!has_agreed(r) || r->roll_call != NULL))
		take(r);
}

void
census_repeat(struct replica *r)
{
	if (replica_has_log(r) && is_wanted(r))
		take(r);
}
