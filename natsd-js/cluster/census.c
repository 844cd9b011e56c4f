/*
 * Without a meta leader, a stream's members tell each other whether they know the same consumers.
 *
 * A consumer of an interest stream is confirmed only when the stream's leader and a majority of its members have
 * followed the assignment (replica/replica_answer.c).  So if a majority, asked in the present term, has no newer
 * assignment than the leader, that knows every confirmed consumer and may remove what they have acknowledged.
 * On the same evidence a consumer with one replica serves after a start of its server.
 */
#include "config.h"

#include "natsd-js/catalog/support.h"
#include "natsd-js/cluster/host.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/retention.h"

/* A nats-server confirms a consumer without asking the other members. */
static bool
needs_census(const struct replica *r, const struct asset *a)
{
	if (r->group.status.leader == 0 || support_plain_host(a) != 0)
		return (false);
	return ((r->duty == DUTY_LEAD && r->stream->config->retention == RETENTION_INTEREST) ||
	    (!r->cluster->was_current && a->applied_consumers > 0));
}

/* It is repeated, since a member that still reaches a meta leader may learn of more. */
static void
take_census(struct replica *r, struct asset *a)
{
	enum census result = r->roll_call == NULL ? CENSUS_OPEN : roll_call_census(r->roll_call);

	if (result != CENSUS_OPEN) {
		roll_call_end(&r->roll_call);
		host_count_consumers(a);
		r->log.census_term = result == CENSUS_AGREES ? r->group.status.term : 0;
		if (r->stream->retention_waited && !retention_lacks_consumers(r->stream))
			retention_review(r->stream);
	}
	(void)roll_call_poll(&r->roll_call, r);
}

static void
visit(struct replica *r)
{
	struct asset *a = asset_of(r);

	if (a == NULL || !asset_is_here(a) || !asset_is_settled(a) || r->failure != NULL)
		return;
	if (r->consumer == NULL && needs_census(r, a))
		take_census(r, a);
	else if (r->consumer != NULL && !r->confirmed && r->stream->replica->log.census_term != 0)
		replica_confirm(r);
}

void
census_tick(struct cluster *cl)
{
	if (cl->recovered && cl->meta.status.leader == 0 && !pass_is_running(cl, PASS_CENSUS))
		pass_begin(cl, PASS_CENSUS, (struct pass_ops){ .replica = visit });
}
