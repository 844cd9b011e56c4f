#include "config.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "natsd-front/worker/worker.h"
#include "natsd-front/worker/errand.h"

uint32_t
worker_random(struct worker *w, uint32_t n)
{
	uint64_t x = w->random;

	x ^= x << 13;
	x ^= x >> 7;
	x ^= x << 17;
	w->random = x;
	return ((uint32_t)(((x >> 32) * n) >> 32));
}

char *
worker_scratch(struct worker *w, size_t n)
{
	return (ARRAY_RESERVE(w->scratch, w->scratch_size, n) != 0 ? NULL : w->scratch);
}

char *
worker_mapped(struct worker *w, size_t n)
{
	return (ARRAY_RESERVE(w->mapped, w->mapped_size, n) != 0 ? NULL : w->mapped);
}

void
worker_say_main(struct worker *w, unsigned type, const void *what, uint32_t n)
{
	if (!local_say(&w->main, (enum local_type)type, what, n))
		w->stats.dropped++;
}

bool
worker_send_errand(struct worker *w, struct errand *errand)
{
	struct local_errand m = { errand };

	errand->job.worker = (uint16_t)w->index;
	return (!w->stopping && local_say(&w->main, LOCAL_ERRAND, &m, sizeof(m)));
}

static void
use_link(struct worker *w, unsigned other)
{
	w->inbound[other] = w->links[other].from;
	ring_out_follow(w->links[other].to, &w->stamp);
}

int
worker_link(struct worker *a, struct worker *b, struct err *e)
{
	const struct worker_public *pub = a->shared->pub;

	if (link_make(&a->links[b->index], &pub[a->index].bell, &b->links[a->index],
		&pub[b->index].bell, LOCAL_RING_BYTES, e) != 0)
		return (-1);
	use_link(a, b->index);
	use_link(b, a->index);
	return (0);
}

void
worker_publish(struct worker *w)
{
	struct ring_out *outs[SHARED_WORKERS_MAX + PEER_COUNT];
	unsigned n = 0, to_workers;

	for (unsigned i = 0; i < w->shared->nworkers; i++)
		if (w->links[i].to != NULL && ring_out_pending(w->links[i].to))
			outs[n++] = w->links[i].to;
	to_workers = n;
	for (unsigned i = 0; i < PEER_COUNT; i++)
		if (w->to_role[i] != NULL && ring_out_pending(w->to_role[i]))
			outs[n++] = w->to_role[i];
	if (n != 0)
		ring_out_flush_all(outs, n);
	w->congested = false;
	for (unsigned i = 0; i < to_workers; i++)
		w->congested |= ring_out_pending(outs[i]);
}
