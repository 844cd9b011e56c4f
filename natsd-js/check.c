/*
 * The invariants after each turn, in builds with kill points.  Whatever a turn changes is also checked before its
 * commit, in all builds; this finds the changes that mark nothing as changed.
 */
#include "config.h"

#include <inttypes.h>

#include "natsd-js/check.h"
#include "natsd-js/replica/replica.h"

#define CHECKED_MAX 32u /* objects of each tree in one turn */

static void
check_stream(const struct js_stream *s)
{
	if (s->offline != NULL)
		return;
	stream_check(s->stored);
	if (s->replica != NULL)
		replica_check(s->replica);
}

static void
check_consumer(const struct js_consumer *c)
{
	consumer_check(c);
	if (c->replica != NULL)
		replica_check(c->replica);
}

/* These two return false at the end of their tree. */

static bool
check_next_loaded(const struct jetstream *js, struct name_walk *w)
{
	if (!name_walk_next(w, &js->accounts, js_walk_children))
		return (false);
	if (w->depth == 2)
		check_stream(w->item[1]);
	else if (w->depth == 3)
		check_consumer(w->item[2]);
	return (true);
}

static bool
check_next_asset(const struct jetstream *js, struct name_walk *w)
{
	if (js->cluster == NULL || !catalog_walk(js->cluster, w))
		return (false);
	if (w->depth > 1)
		asset_check(w->item[w->depth - 1]);
	return (true);
}

static void
check_share(const struct jetstream *js, struct name_walk *w, bool (*check_next)(const struct jetstream *, struct name_walk *))
{
	for (unsigned n = 0; n < CHECKED_MAX; n++)
		if (!check_next(js, w)) {
			*w = (struct name_walk){ .depth = 0 };
			return;
		}
}

static void
check_signals(struct lane *l, unsigned coming)
{
	if (l->unsignalled.events != 0 && (l->unsignalled.events & coming) == 0)
		bug("no signal has ended the wait for events %u, of the timer function at %+" PRIdPTR " from jetstream_check",
		    l->unsignalled.events, (intptr_t)l->unsignalled.fire - (intptr_t)jetstream_check);
	l->unsignalled.events = 0;
}

void
jetstream_check_signals(const struct jetstream *js)
{
	/* The reader thread signals when its call returns.  Until then a repeated read may find its bytes in the page cache. */
	unsigned coming = bounded_reads_are_stuck() || js->disk_retry.place != 0 ? WAIT_READ : js->events & WAIT_READ;
	struct lane *l;

	for (unsigned i = 0; i < STORAGES; i++)
		coming |= js->lanes[i] == NULL ? 0 : lane_coming_events(js->lanes[i]);
	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l, js->lanes[i])
			check_signals(l, coming);
}

/* The steps of the checks are taken back, since tests compare the costs of turns. */
void
jetstream_check(const struct jetstream *js)
{
	static struct name_walk loaded, assets;
	struct steps before = steps_of_thread;

	steps_end_turn();
	check_share(js, &loaded, check_next_loaded);
	check_share(js, &assets, check_next_asset);
	steps_of_thread = before;
}
