#include "config.h"

#include <stdlib.h>

#include "natsd-front/worker/worker.h"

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

static char *
room_of(char **room, size_t *size, size_t n)
{
	char *p;

	if (*size < n) {
		p = realloc(*room, n);
		if (p == NULL)
			return (NULL);
		*room = p;
		*size = n;
	}
	return (*room);
}

char *
worker_scratch(struct worker *w, size_t n)
{
	return (room_of(&w->scratch, &w->scratch_size, n));
}

char *
worker_mapped(struct worker *w, size_t n)
{
	return (room_of(&w->mapped, &w->mapped_size, n));
}

void
worker_say_main(struct worker *w, unsigned type, const void *what, uint32_t n)
{
	if (!local_say(&w->main, (enum local_type)type, what, n))
		w->stats.dropped++;
}

void
worker_publish(struct worker *w)
{
	unsigned i;

	w->congested = false;
	for (i = 0; i < w->shared->nworkers; i++) {
		struct link *l = &w->links[i];

		if (l->to != NULL && !link_flush(l))
			w->congested = true;
	}
}
