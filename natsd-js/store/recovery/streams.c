/*
 * Allocates, finds and frees a store's struct stream.  One allocation holds it and the per-stream
 * state of the store's other modules.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/block/list.h"
#include "natsd-js/store/block/pin.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/recovery/recovery.h"

struct whole_stream {
	struct stream stream; /* must be first: freeing it frees the whole struct */
	struct block_list blocks;
	struct stream_sums sums;
	struct stream_find find;
	struct stream_keep keep;
	struct stream_removal removal;
	struct smalls smalls;
	struct compaction compaction;
	struct stream_files files;
	struct stream_recovery recovery;
};

static struct stream *
stream_alloc(void)
{
	struct whole_stream *w = calloc(1, sizeof(*w));

	if (w == NULL)
		return (NULL);
	w->stream = (struct stream){ .blocks = &w->blocks, .sums = &w->sums, .find = &w->find,
		.keep = &w->keep, .removal = &w->removal, .smalls = &w->smalls,
		.compaction = &w->compaction, .files = &w->files, .recovery = &w->recovery };
	return (&w->stream);
}

struct stream *
stream_find(struct store *store, struct str account, struct str name)
{
	return (store_by_name(store, account, name));
}

struct stream *
stream_new(struct store *store, uint64_t uid, int64_t created, struct str account,
    struct str name)
{
	struct stream *s = stream_alloc();

	if (s != NULL && stream_enter(s, store, uid, created, account, name) == 0)
		return (s);
	free(s);
	return (NULL);
}

void
stream_free(struct stream *s)
{
	struct dead_stream *dead = s->store->dead;

	snapshots_end(s, "the stream was deleted");
	stream_removal_free(s);
	stream_find_free(s);
	if (dead != NULL && dead->uid == s->uid && dead->kept)
		keep_bury(s);
	keep_done(s);
	stream_unstick(s);
	store_handles_drop(s->store, s->uid, 0);
	block_list_free(s);
	stream_sums_free(s);
	stream_ids_free(s);
	small_free(s);
	catalogue_forget(s);
	free(s->recovery->read_up_to);
	stream_leave(s);
	free(s);
}
