/*
 * Re-encrypts the store in the background after its encryption key has changed: one pass rewrites
 * the blocks that have a different key, or none.
 */
#include "config.h"

#include "common/disk/disk_coded.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define STEP_NS (20 * NS_PER_MS)
#define SPEED 8u /* re-encryption runs at this multiple of the background I/O rate */
#define BLOCKS_PER_STEP 16u

static bool
is_coded_otherwise(struct block *b)
{
	struct store *store = b->stream->store;
	const struct coding_keys *keys = &store->shared->keys;
	uint64_t is = 0, wanted = keys->cipher == CIPHER_NONE ? 0 : keys->list[0].id;
	char name[BLOCK_NAME_BYTES];
	int folder, result;

	if (block_is_new(b))
		return (false);
	folder = stream_folder(b->stream, NULL);
	block_name(name, b->number);
	result = folder < 0 ? -1 : disk_coded_peek(store->below, folder, name, &is);
	disk_close(store->below, folder);
	return (result >= 0 && (result == 0 ? 0 : is) != wanted);
}

/* The block at the cursor; NULL: the cursor has moved to another stream, or the pass has ended. */
static struct block *
next_block(struct store *store, struct rekey *r)
{
	struct stream *s = store_by_uid(store, r->uid);
	uint32_t i;

	i = s == NULL ? 0 : block_find_index(s, r->seq);
	if (s != NULL && i < s->blocks->count && !stream_is_stuck(s))
		return (s->blocks->list[i]);
	s = s == NULL ? store->all : s->next_all;
	r->uid = s == NULL ? 0 : s->uid;
	r->seq = 0;
	if (s == NULL) {
		r->state = REKEY_WRITING;
		r->cut = store_is_dirty(store) ? store_cut_soon(store) : 0;
	}
	return (NULL);
}

/* Re-encrypts at most one block, and returns its size in bytes. */
static uint64_t
step(struct store *store, struct rekey *r)
{
	for (unsigned n = 0; n < BLOCKS_PER_STEP && r->state == REKEY_REWRITING; n++) {
		struct block *b = next_block(store, r);
		struct stream *s;
		uint64_t bytes;

		if (b == NULL)
			continue;
		s = b->stream;
		bytes = b->len;
		if (!is_coded_otherwise(b)) {
			r->seq = b->last + 1 > r->seq ? b->last + 1 : r->seq + 1;
			continue;
		}
		if (!space_allows(store, bytes, false))
			break;
		r->seq = b->last + 1;
		if (block_rewrite(b, NULL) == 0)
			stream_touch(s);
		atomic_fetch_add(&store->shared->owners[0]->reclaim->rekeyed_bytes, bytes);
		return (bytes);
	}
	return (0);
}

void
store_rekey(struct store *store, struct mono now)
{
	struct rekey *r = &store->reclaim->rekey;
	struct rekey before = *r;
	uint64_t bytes;

	if (r->state != REKEY_REWRITING || store->options.care_rate == 0 || checkpoint_runs(store) ||
	    mono_diff_ns(now, r->next_at) < 0)
		return;
	bounded_reads_begin();
	STEPS_UNIT(bytes = step(store, r));
	if (bounded_reads_end())
		*r = before;
	r->next_at = mono_add_ns(now, STEP_NS + (int64_t)(bytes * NS_PER_S / SPEED / store->options.care_rate));
}

void
rekey_begin(struct store *store, struct mono at)
{
	store->reclaim->rekey = (struct rekey){ .state = REKEY_REWRITING, .next_at = at };
	atomic_fetch_add(&store->shared->owners[0]->reclaim->rekeying, 1);
}

void
rekey_finish(struct store *store, uint64_t cuts)
{
	struct rekey *r = &store->reclaim->rekey;

	if (cuts >= r->cut && !checkpoint_runs(store)) {
		r->state = REKEY_DONE;
		atomic_fetch_sub(&store->shared->owners[0]->reclaim->rekeying, 1);
	}
}
