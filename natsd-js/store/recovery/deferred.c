/*
 * Streams whose files are read when the store is open already: when somebody asks for one, or behind the
 * turns of its owner, the one that was used last first.
 *
 * Until then nothing of a stream is known but its entry in the catalogue, and nobody has a pointer to it.
 * Those that the journal speaks of are read while the store is opened: what was used at the end is there at
 * once.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>

#include "natsd-js/store/change/change.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/recovery/recovery.h"

#define READ_NS (5 * NS_PER_MS) /* of a turn */
#define READ_STEPS 500u		/* to open a stream's files */

static int
by_use(const void *a, const void *b)
{
	const struct later_stream *x = a, *y = b;

	return ((x->used > y->used) - (x->used < y->used));
}

/*
 * The journal was lost, or is an older one: its next commits would have numbers that the files of this
 * stream know already, and be passed over when they are read back.  Its state is written anew first.
 */
static void
go_behind(struct stream *s)
{
	struct err err;

	if (stream_is_offline(s) || s->store->options.read_only ||
	    s->point_commit <= journal_synced(s->store->journal))
		return;
	store_report(s->store, true, "stream %016" PRIx64 ": its files know of commit %" PRIu64
	    ", which the journal does not have", s->uid, s->point_commit);
	stream_renew_state(s);
	recount_request(s);
	stream_touch(s);
	if (store_checkpoint(s->store, &err) != RESULT_OK)
		stream_offline(s, &err);
}

int
later_begin(struct store *store)
{
	uint32_t count = 0;

	for (struct stream *s = store->all; s != NULL && store->options.later; s = s->next_all) {
		count += stream_is_unread(s);
		if (!stream_is_unread(s))
			go_behind(s);
	}
	if (count == 0)
		return (0);
	store->recovery->later = calloc(count, sizeof(*store->recovery->later));
	if (store->recovery->later == NULL)
		return (-1);
	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		if (stream_is_unread(s))
			store->recovery->later[store->recovery->later_count++] =
			    (struct later_stream){ .uid = s->uid, .used = s->files->used };
	qsort(store->recovery->later, store->recovery->later_count, sizeof(*store->recovery->later), by_use);
	return (0);
}

static void
read_files(struct stream *s)
{
	const struct store_options *o = &s->store->options;
	bool replaying = s->store->replaying;
	struct err err;

	stream_defer(s, false);
	store_replays(s->store, false);
	if (stream_recover(s, &err) != 0)
		store_report(s->store, true, "stream %016" PRIx64 ": %s", s->uid, s->fence);
	store_replays(s->store, replaying);
	if (replaying) /* the rest is done for all, when the journal was read */
		return;
	stream_settle(s);
	go_behind(s);
	if (o->opening != NULL)
		o->opening(o->arg, 0);
	stream_max_age(s, s->removal->max_age, wall_now().ns); /* what expires by itself has its timer */
}

void
stream_read(struct stream *s)
{
	struct steps_held held = steps_hold();

	read_files(s);
	steps_take(READ_STEPS + s->files->state_bytes / STEPS_BYTES);
	steps_release(held);
}

void
later_turn(struct store *store)
{
	struct mono began = mono_now();
	struct stream *s;

	while (store->recovery->later_count > 0 && mono_diff_ns(mono_now(), began) < READ_NS) {
		s = store_by_uid(store, store->recovery->later[--store->recovery->later_count].uid);
		if (s != NULL && stream_is_unread(s))
			stream_read(s);
		if (steps_spent())
			break;
	}
	if (store->recovery->later_count > 0 || store->recovery->later == NULL)
		return;
	free(store->recovery->later);
	store->recovery->later = NULL;
}
