/*
 * Messages go into the journal and, the same bytes, to the tail of the last block; of a large one
 * only the head goes into the journal, and its bytes to the file (large.h).
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/ids/stream_ids.h"

#define PLACE_BYTES 8u /* block and offset, in front of the record */
#define APPEND_STEPS 2u
#define LIVE_MAX 65536u /* messages of a block: indexing or rewriting one is not sliced */

/* A large record goes to the file of the block at once: not to one that a job is about to make.  (A
 * block whose file is coded takes none either: there it is a file of its own.) */
static bool
takes_large(const struct block *b)
{
	return (!block_is_new(b) || b->flight == NULL);
}

/*
 * The block that takes a record of n bytes with this sequence, the one behind the stream's last.
 * Sequences that were passed over are in `removed` of the stream while no block spans them.
 */
static struct block *
block_for(struct stream *s, uint64_t seq, size_t n, bool large)
{
	struct block *b = block_last(s);

	if (b != NULL && large && !takes_large(b))
		return (block_new(s, seq));
	if (b != NULL && !b->sealed && !b->broken && block_need_removals_in_time(b) == RESULT_OK &&
	    (b->live == 0 || b->len + n <= s->store->options.block_bytes) && b->live < LIVE_MAX &&
	    b->len + (uint64_t)n + 4096 <= UINT32_MAX && seq - b->last - 1 <= BLOCK_GAP_MAX &&
	    seq - b->first < BLOCK_NUMBERS_MAX / 2)
		return (b);
	return (block_new(s, seq));
}

/* Everything but the journal and the bytes, which are at that offset of the block. */
static void
take(struct stream *s, struct block *b, struct subject_sum *sum, const struct record *r,
    uint32_t offset)
{
	uint64_t bytes = stream_record_size(s, r);

	block_put(b, r, offset, sum != NULL ? sum->tag : subject_tag(r->subject), bytes);
	if (clock_guard_is_surprised(&s->store->clock, r->time))
		store_note_stored_time(s->store, r->time);
	if (r->expires != 0 && r->expires != STORE_NEVER)
		stream_expires(s, r->expires);
	if (s->removal->max_age > 0 && r->expires != STORE_NEVER &&
	    (s->removal->expires == 0 || stream_age_deadline(s, r->time) < s->removal->expires))
		stream_expires(s, stream_age_deadline(s, r->time));
	if (sum != NULL)
		subjects_count_in(&s->sums->subjects, sum, r->seq);
	if (sum == NULL || sum->count == 1)
		stream_sums_see(s, r->subject, sum);
	if (sum != NULL && s->find->listing.root != NULL && (sum->count == 1 || s->find->append_watchers > 0))
		filters_see_append(s, sum, r->seq);
	steps_take(APPEND_STEPS + bytes / STEPS_BYTES);
	space_count_message(s->store, bytes);
	stream_count_in(s, r->seq, r->time, bytes);
}

static enum result
prepare(struct stream *s, const struct record *r, size_t n, bool large, struct block **b,
    struct subject_sum **sum, struct err *err)
{
	*sum = NULL;
	if (r->time < s->last_time &&
	    timeline_reserve(&s->timeline, s->messages == 0 ? r->seq : s->blocks->list[0]->first) != 0)
		return (store_no_memory(err));
	*b = block_for(s, r->seq, n, large);
	if (*b == NULL || (large ? extent_reserve(*b) : block_room_write(*b, n)) != 0 ||
	    block_prepare(*b, r->seq) != 0)
		return (store_no_memory(err));
	if (s->sums->skip)
		return (RESULT_OK);
	/* No append waits for the index, unless a reader needs its sum or the sums are not right. */
	if (!recount_is_deferred(s))
		*sum = s->store->replaying || (!s->sums->doubtful && s->find->append_watchers == 0) ?
		    stream_sum_later(s, r->subject) : stream_sum_get(s, r->subject);
	if (recount_is_deferred(s)) { /* perhaps since that lookup */
		stream_void_filters(s);
		return (RESULT_OK);
	}
	if (*sum != NULL && (*sum)->behind && s->find->append_watchers > 0)
		stream_void_filters(s); /* the index is late, so those readers begin again */
	return (*sum == NULL ? store_no_memory(err) : RESULT_OK);
}

/* The record joins the open bundle of its block, if it fits. */
static enum result
append_large(struct stream *s, struct record *r, bool bundled, bool id, bool promised, struct err *err)
{
	size_t n = record_length(r), room = bundled && n < bundle_bytes(s->store) ? bundle_bytes(s->store) : n;
	struct subject_sum *sum;
	enum result result;
	struct block *b;
	struct large *l;
	uint8_t *p;

	p = store_begin(s, LARGE_PAYLOAD + (id ? STREAM_IDS_ROOM : 0), !promised, &result, err);
	if (p == NULL)
		return (result);
	if (bundle_open(block_last(s), n) == NULL && !space_takes_large(s->store, room, promised, err))
		return (RESULT_FULL);
	if ((result = prepare(s, r, n, true, &b, &sum, err)) != RESULT_OK)
		return (result);
	if ((l = bundle_open(b, n)) == NULL && (l = large_new(s->store, room, bundled)) == NULL)
		return (store_no_memory(err));
	large_place(b, l, r, p);
	take(s, b, sum, r, b->len - (uint32_t)n);
	stream_move_point(s);
	stream_touch(s);
	return (RESULT_OK);
}

/* A new stream has nowhere to put it yet. */
static enum result
wait_for_folder(struct stream *s, struct err *err)
{
	if (stream_has_folder(s)) {
		err_set(err, "message too large for the journal");
		return (RESULT_ERROR);
	}
	if (stream_fenced(s) != NULL) {
		err_set(err, "%s", stream_fenced(s));
		return (RESULT_FULL);
	}
	(void)store_cut_soon(s->store);
	stream_touch(s);
	err_set(err, "the stream waits for its first checkpoint");
	return (WAIT_ROOM);
}

static enum result
append_whole(struct stream *s, struct record *r, size_t n, bool id, bool promised, struct err *err)
{
	struct subject_sum *sum;
	enum result result;
	struct block *b;
	uint32_t offset;
	uint64_t place;
	struct wr out;
	uint8_t *p;

	/* First the journal: what it refuses must not leave a trace. */
	p = store_begin(s, PLACE_BYTES + n + (id ? STREAM_IDS_ROOM : 0), !promised, &result, err);
	if (p == NULL)
		return (result);
	result = prepare(s, r, n, false, &b, &sum, err);
	if (result != RESULT_OK)
		return (result);
	offset = b->len;
	out = wr_of(p, PLACE_BYTES);
	wr_u32(&out, b->number);
	wr_u32(&out, offset);
	place = block_write_message(b, r, p + PLACE_BYTES, n);
	take(s, b, sum, r, offset);
	/* It is hashed once, for both. */
	journal_end_hashed(s->store->writer, STORE_J_MESSAGE, s->uid, PLACE_BYTES + r->bytes,
	    PLACE_BYTES + RECORD_HASHED, record_hash(r, place));
	stream_move_point(s);
	stream_touch(s);
	return (RESULT_OK);
}

/* Replaying single records from a coded file would be slow. */
static bool
bundles_are_plain(const struct stream *s)
{
	return (!stream_packed(s) && s->store->shared->keys.cipher == CIPHER_NONE);
}

/* A disk that fails is left to the checkpoints. */
static bool
takes_bundles(const struct stream *s, const struct store_message *m)
{
	return ((m->logged || (!m->journalled && !s->store->options.in_memory)) && bundles_are_plain(s) &&
	    s->writes == WRITES_GOOD && !s->store->cut_failed && store_rule(s->store, USE_UPKEEP) == SPACE_GO);
}

/* The journal takes the message until a checkpoint has made the stream's folder, and when space is short. */
static enum result
append_bundled(struct stream *s, struct record *r, size_t n, bool id, bool promised, struct err *err)
{
	enum result result = RESULT_FULL;

	if (stream_has_folder(s))
		result = append_large(s, r, true, id, false, err);
	else if (s->store->phase == CHECKPOINT_IDLE)
		(void)store_cut_soon(s->store);
	if (result == RESULT_OK)
		commit_count_bundle(s, n);
	return (result == RESULT_FULL ? append_whole(s, r, n, id, promised, err) : result);
}

static enum result
wait_for_larges(struct err *err)
{
	err_set(err, "large records are on their way");
	return (WAIT_ROOM);
}

enum result
stream_append(struct stream *s, struct store_message *m, struct err *err)
{
	bool promised = m->promised && stream_fenced(s) == NULL;
	struct record r = { .type = RECORD_MESSAGE, .seq = s->last_seq + 1,
		.time = m->time, .subject = m->subject,
		.expires = m->expires, .headers = m->headers, .payload = m->payload };
	size_t n = record_length(&r);
	bool id = stream_ids_wanted(s, m->id), whole, busy;
	enum result result;

	if (n == 0 || s->last_seq >= STORE_SEQ_MAX) {
		err_set(err, n == 0 ? "message too large" : "no sequence is left");
		return (RESULT_ERROR);
	}
	if (id && (result = stream_ids_prepare(s, m->time, err)) != RESULT_OK)
		return (result);
	whole = n <= store_record_max(s->store) ||
	    (m->journalled && n + STORE_SLACK_BYTES <= journal_room(s->store->writer));
	busy = bundle_count(s, n, !m->logged);
	if (n > s->store->options.large_bytes && stream_has_folder(s) && (!m->journalled || !whole))
		result = !s->store->commit->room_promised && large_waits(s->store) ? wait_for_larges(err) :
		    append_large(s, &r, false, id, promised, err);
	else if (!whole)
		result = wait_for_folder(s, err);
	else if (busy && takes_bundles(s, m))
		result = append_bundled(s, &r, n, id, promised, err);
	else
		result = append_whole(s, &r, n, id, promised, err);
	if (result != RESULT_OK)
		return (result);
	bundle_allow_series(s, m->logged && bundles_are_plain(s));
	if (id)
		stream_ids_put(s, m->id, r.seq, r.time);
	stream_check_ends(s);
	m->seq = r.seq;
	return (RESULT_OK);
}

int
stream_apply_message(struct stream *s, const struct record *found, struct err *err)
{
	struct record r = *found;
	size_t n = record_length(&r);
	struct subject_sum *sum;
	struct block *b;
	uint32_t offset;

	if (prepare(s, &r, n, false, &b, &sum, err) != RESULT_OK)
		return (-1);
	offset = b->len;
	r.flags = 0;
	if (block_write_record(b, &r) != 0)
		return (err_set(err, "out of memory"));
	take(s, b, sum, &r, offset);
	return (0);
}

enum result
stream_can_take(struct stream *s, size_t bytes, size_t ids, struct err *err)
{
	const struct store *store = s->store;
	uint64_t space;

	/* It may need a segment of its own, and then as much in blocks. */
	if (bytes > store_record_max(store) &&
	    disk_space(store->disk, store->top, &space) == 0 &&
	    space < 2 * (uint64_t)(bytes + store->options.journal.segment_bytes)) {
		err_set(err, "the disk is full");
		return (RESULT_FULL);
	}
	return (ids == 0 ? RESULT_OK : stream_ids_admit(s, err));
}
