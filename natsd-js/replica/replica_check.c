/*
 * Checks the invariants of a replica.  A violation ends natsd-js before the turn's changes are
 * committed.
 */
#include "config.h"

#include "common/base/killpoint.h"
#include "natsd-js/replica/replica.h"

#define HOLDS(condition) ((condition) ? (void)0 : bug("JetStream " REPLICA_FMT " violates %s", REPLICA_ARG(r), #condition))

static void
check_group(const struct replica *r, const struct group *g)
{
	HOLDS((r->consumer != NULL ? r->consumer->gate : r->stream->gate) == (replica_has_log(r) ? &g->gate : NULL));
	HOLDS(g->reads_confirmed <= g->reads_asked);
	HOLDS(!g->sending || g->leading);
	HOLDS(!g->leading || group_is_elected(g));
	HOLDS(group_is_drained(g) == (fifo_size(&g->pending) == 0));
	HOLDS(g->unsent <= fifo_size(&g->pending));
	HOLDS(fifo_size(&g->pending) + fifo_size(&g->held) <= (g->id == 0 ? 0 : g->js->groups->in_flight));
	HOLDS(g->id == 0 || r->failure == NULL || g->observer);
	HOLDS(g->id == 0 || r->duty != DUTY_LEAD || g->leading);
	HOLDS(!r->parks || r->stream->replica->log.parking > 0);
}

static void
check_copy(const struct replica *r, const struct js_stream *s)
{
	HOLDS(s->replica == r);
	HOLDS(s->standby == (r->duty == DUTY_FOLLOW));
	HOLDS((s->repair_from != 0) == sync_is_cutting(r->log.stage));
	HOLDS((r->log.catchup != NULL) == sync_is_fetching(r->log.stage));
	HOLDS(r->log.stage != SYNC_REPLAY || r->log.reconciliation != NULL);
	HOLDS(s->repair_from == 0 || r->group.id == 0 || r->group.observer);
	HOLDS(r->duty == DUTY_LEAD || LIST_EMPTY(&r->log.senders));
	HOLDS(!r->log.batch.complete || r->log.batch.count > 0);
	HOLDS(r->log.consumers <= s->consumers.count);
	HOLDS(r->log.standing.state != FITNESS_FIT || r->cluster->is_forked || r->log.standing.direct_gets == GETS_ANSWERED);
	HOLDS(r->log.standing.state != FITNESS_FIT || r->group.observer || !(r->group.opening.options & GROUP_OBSERVER));
	HOLDS(stream_last_lost(s->stored) <= stream_last_seq(s->stored));
}

static void
check_consumer(const struct replica *r, const struct js_consumer *c)
{
	HOLDS(c->replica == r && c->stream == r->stream && r->stream->replica != NULL);
	HOLDS(r->duty == DUTY_FOLLOW || !c->standby);
	HOLDS(r->duty != DUTY_FOLLOW || r->saving == NULL);
}

void
replica_check(const struct replica *r)
{
	const struct group *g = &r->group;

	HOLDS(g->id == 0 || replica_has_log(r));
	HOLDS(g->id == 0 || g->applied.index <= g->received);
	HOLDS(g->confirmed <= g->proposed);
	HOLDS(r->departure == DEPARTURE_NONE ? r->left_commit == 0 : replica_has_log(r));
	HOLDS(r->consumer != NULL || (r->start == START_CHOSEN && r->departure != DEPARTURE_HAS_LEDGER));
	HOLDS(r->consumer != NULL || r->stream->repair_from == 0 || g->applied.index == 0);
	if (!KILLPOINT_BUILD)
		return;
	check_group(r, g);
	if (r->consumer != NULL)
		check_consumer(r, r->consumer);
	else
		check_copy(r, r->stream);
}
