/*
 * The order in which the hub takes its input.  The rings of the front's workers are merged by stamp,
 * so that a stream stores a message before one that it caused.
 */
#include "config.h"

#include "common/base/steps.h"
#include "common/hub/hub_priv.h"
#include "common/ring/ring_merge.h"

#define MERGED_MAX 512 /* newer links wait until those of dead fronts are drained */

struct inputs {
	struct hub_link *links[MERGED_MAX];
	struct ring *rings[MERGED_MAX];
	unsigned n;
};

static void
list_fronts(struct hub *h, struct inputs *in)
{
	struct hub_link *l;

	in->n = 0;
	TAILQ_FOREACH(l, &h->links, entry) {
		if (l->peer != ROLE_FRONT || l->in == NULL || l->out == NULL || in->n == MERGED_MAX)
			continue;
		in->links[in->n] = l;
		in->rings[in->n++] = inbox_ring(l->in);
	}
}

/* The link to take from or to wait for; NULL: all are empty.  A dead front keeps no promise. */
static struct hub_link *
choose(struct inputs *in, struct ring_choice *next)
{
	while (in->n > 0 && (*next = ring_merge(in->rings, in->n)).front != RING_EMPTY) {
		if (next->front == RING_HAS_RECORD || !in->links[next->index]->peer_gone)
			return (in->links[next->index]);
		in->rings[next->index] = NULL;
	}
	return (NULL);
}

static bool
drain_fronts(struct hub *h)
{
	struct ring_choice next;
	struct hub_link *l;
	struct inputs in;
	unsigned taken;

	list_fronts(h, &in);
	for (unsigned left = HUB_BATCH * in.n; left > 0; left -= taken) {
		if ((l = choose(&in, &next)) == NULL || next.front != RING_HAS_RECORD)
			return (false);
		if ((taken = hub_link_take(h, l, next.stamp, left)) == 0)
			return (steps_spent());
	}
	return (in.n > 0);
}

/* The batch is bounded, so that steady input starves neither commits nor control messages. */
bool
hub_drain(struct hub *h)
{
	struct hub_link *l, *next;
	bool more = !h->restarting && (hub_spill_replay(h) || drain_fronts(h));

	steps_begin_slice();
	TAILQ_FOREACH_SAFE(l, &h->links, entry, next) {
		if (l->peer != ROLE_FRONT && l->in != NULL && l->out != NULL)
			more |= hub_link_take(h, l, 0, HUB_BATCH) == HUB_BATCH || steps_spent();
		hub_link_end_turn(h, l);
	}
	return (more);
}

/* While one link of the front has to come first, records on the others are no reason to wake. */
bool
hub_may_sleep(struct hub *h)
{
	struct hub_link *l, *first;
	struct ring_choice next;
	struct inputs in;

	if (h->replay.len > 0)
		return (false);
	list_fronts(h, &in);
	first = choose(&in, &next);
	TAILQ_FOREACH(l, &h->links, entry)
		if ((first == NULL || l == first || l->peer != ROLE_FRONT) && !hub_link_sleep(l))
			return (false);
	return (true);
}
