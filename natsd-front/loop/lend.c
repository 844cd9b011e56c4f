#include "config.h"

#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/loop/lend.h"

/* Deliveries of one turn that are made for others; more are worth a processor of their own.  (100
 * requests in flight take 1.63 us of CPU each instead of 1.85 us, one at a time 35 us instead of 59 us.) */
#define LEND_MOST 64u

/* True: all of the ring is done. */
static bool
take_deliveries(struct worker *b, struct ring *r)
{
	uint64_t until = ring_write_seen(r), end = 0;
	struct ring_rec rec;

	while (ring_read_at(r) < until && ring_peek(r, &rec) == 1 &&
	    deliver_may_be_lent(&rec)) {
		deliver_record(b, &rec);
		ring_next(r, &rec);
		end = rec.end;
	}
	if (end != 0)
		ring_release(r, end);
	return (ring_read_at(r) == until);
}

/* What of a turn can be done for somebody else.  True: nothing is left for its owner. */
static bool
lent_turn(struct worker *b, const struct worker *w)
{
	bool all;

	b->now = w->now;
	b->wall_ns = w->wall_ns;
	b->lent = true;
	all = take_deliveries(b, b->links[w->index].from);
	worker_publish(b);
	conn_flush_dirty(b);
	b->lent = false;
	return (all && b->dirty.head == NULL && b->closing.head == NULL && b->resume.head == NULL &&
	    b->traced == NULL && b->own == NULL);
}

static bool
lend(struct worker *w, unsigned to)
{
	struct worker_public *pub = &w->shared->pub[to];
	bool all;

	if (pthread_mutex_trylock(&pub->turn) != 0)
		return (false);
	all = lent_turn(pub->worker, w);
	pthread_mutex_unlock(&pub->turn);
	return (all);
}

void
lend_publish(struct worker *w)
{
	uint32_t left = LEND_MOST;
	struct link *l;
	struct ring *r;
	unsigned i;

	for (i = 0; i < w->shared->nworkers && left > 0; i++) {
		l = &w->links[i];
		if (l->receivers == 0 || l->receivers > left || ring_out_listed_bytes(l->to) != 0)
			continue;
		r = ring_out_ring(l->to);
		if (!ring_is_asleep(r))
			continue;
		left -= l->receivers;
		l->receivers = 0;
		l->dirty = false;
		if (ring_publish_quiet(r) && !lend(w, i))
			ring_call(r);
	}
}
