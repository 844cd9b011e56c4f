#include "config.h"

#include "common/ring/ring_merge.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/loop/causal_order.h"
#include "natsd-front/role/peer.h"

/* Delivers and releases the records at the head of the ring that have this ordering stamp.  They
 * all stem from one read of input by the sending worker. */
static void
take_run(struct worker *w, struct ring *r, uint64_t stamp)
{
	struct ring_rec rec;
	uint64_t end = 0;

	while (ring_peek(r, &rec) == 1 && rec.stamp == stamp) {
		deliver_record(w, &rec);
		ring_next(r, &rec);
		end = rec.end;
	}
	if (end == 0)
		bug("ring between workers: %s", ring_why(r));
	ring_release(r, end);
	w->worked = true;
}

static void
catch_up(struct worker *w)
{
	struct ring_choice next;

	for (;;) {
		next = ring_merge(w->inbound, w->shared->nworkers);
		if (next.front != RING_HAS_RECORD || next.stamp > w->stamp)
			break;
		take_run(w, w->inbound[next.index], next.stamp);
	}
	w->awaited = next.front == RING_PROMISED ? w->inbound[next.index] : NULL;
	while (w->awaited == NULL && w->order_wait.head != NULL)
		conn_resume(w->order_wait.head, CONN_PAUSE_ORDER);
}

void
order_input(struct worker *w)
{
	if (w->shared->nworkers == 1)
		return;
	w->stamp = atomic_fetch_add(&w->shared->stamps, 1) + 1;
	catch_up(w);
}

/* Once per turn: delivers the messages that other workers have sent up to now, and then the input
 * from natsd-js and natsd-raft.  If this worker is still waiting for another worker's message
 * (w->awaited), it keeps the earlier cut-off instead of "now", so that newer messages cannot
 * prolong the wait. */
void
order_turn(struct worker *w)
{
	if (w->awaited != NULL) {
		catch_up(w);
	} else {
		peers_note_input(w);
		sequencer_note_input(w);
		order_input(w);
	}
	if (w->awaited != NULL)
		return;
	sequencer_publish(w);
	if (peers_drain(w))
		w->worked = true;
}
