/*
 * Makes the leader of a stream or consumer step down in stages, so that it answers every request
 * that was sent to it.
 *
 *	WITHDRAWING	The leader withdraws its subscriptions, so new requests get "no responders".
 *			It still serves those already on their way.
 *	DRAINING	It proposes nothing more, and answers the proposals in flight.
 *	OFFERED		natsd-raft has been told to transfer the leadership.
 *
 * The first two stages last at most a second each.  If the transfer has not happened after two more
 * seconds, as when natsd-raft has lost the command, the leader serves again.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"

#define STAGE_NS NS_PER_S
#define OFFER_NS (2 * STAGE_NS)
#define LOOK_NS NS_PER_MS

static struct endpoint *
client_endpoints(const struct replica *r)
{
	return (r->consumer != NULL ? r->consumer->endpoints : r->stream->endpoints);
}

static void
withdraw(struct replica *r)
{
	if (r->withdrawal == 0)
		r->withdrawal = endpoints_withdraw(client_endpoints(r));
}

static void
enter(struct replica *r, enum step_down stage, int64_t until)
{
	r->step_down = stage;
	r->resume_until = until;
}

void
replica_step_down(struct replica *r, uint64_t successor)
{
	struct jetstream *js = r->stream->js;

	r->successor = successor;
	if (successor == r->cluster->self) {
		enter(r, STEP_DOWN_OFFERED, js->now + STAGE_NS);
	} else {
		enter(r, STEP_DOWN_WITHDRAWING, js->now + STAGE_NS);
		withdraw(r);
	}
	replica_update_parking(r);
	replica_due(r, js->now);
}

void
step_down_end(struct replica *r)
{
	if (r->withdrawal != 0)
		endpoints_renew(client_endpoints(r));
	r->withdrawal = 0;
	r->step_down = STEP_DOWN_NONE;
	if (r->consumer == NULL)
		r->stream->is_giving_way = false;
}

/* Whether all requests that were sent to this leader have been taken up.  A consumer does not wait
 * for the request queue to empty, since it shares that queue with its stream's publishes. */
static bool
has_taken_all_requests(const struct replica *r)
{
	const struct js_stream *s = r->stream;

	return (!withdrawal_is_pending(s->js, r->withdrawal) &&
	    (r->consumer != NULL || s->requests.parked.count + s->requests.slow.count == 0));
}

static bool
has_answered_all(const struct group *g)
{
	return (group_is_drained(g) && fifo_size(&g->held) == 0);
}

void
step_down_tend(struct replica *r)
{
	int64_t now = r->stream->js->now;

	if (r->step_down == STEP_DOWN_WITHDRAWING && (has_taken_all_requests(r) || now >= r->resume_until))
		enter(r, STEP_DOWN_DRAINING, now + STAGE_NS);
	if (r->step_down == STEP_DOWN_DRAINING && (has_answered_all(&r->group) || now >= r->resume_until)) {
		group_command(&r->group, GROUP_STEP_DOWN, r->successor, STR_NONE);
		enter(r, STEP_DOWN_OFFERED, now + OFFER_NS);
	}
	if (now >= r->resume_until)
		step_down_end(r);
	replica_update_parking(r);
	replica_due(r, r->step_down == STEP_DOWN_WITHDRAWING ? now + LOOK_NS : r->resume_until);
}

void
replica_leave(struct replica *r)
{
	if (!replica_has_log(r))
		withdraw(r);
	else if (r->duty == DUTY_LEAD && r->step_down == STEP_DOWN_NONE)
		replica_step_down(r, 0);
}
