/*
 * Messages go: one, a range, all, what matches.  The journal hears of ranges; the effect in memory
 * is the same when it is read back.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/change/residue.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/ids/stream_ids.h"

#define RANGE_BYTES 16u
#define ALL_AT_ONCE 1000u
#define PART_MESSAGES 32u /* of a bulk removal, between two looks at the steps */
#define MESSAGE_STEPS 128u /* allowed for the removal of one */
#define PART_MESSAGE_BYTES (UINT64_C(32) * STEPS_BYTES)

/* ---- the effect ---- */

static void
stream_sum_out(struct stream *s, struct subject_sum *sum, uint64_t seq)
{
	subjects_count_out(&s->sums->subjects, sum, seq);
	if (s->find->removal_watchers > 0)
		filters_see_removal(s, sum, seq);
	if (sum->count == 0 && s->store->subjects->index == NULL)
		subjects_forget(&s->sums->subjects, sum);
}

static void
drop_message(struct block *b, uint32_t number, const struct record *r, uint64_t bytes)
{
	struct stream *s = b->stream;
	bool missed = r == NULL || recount_is_deferred(s);
	struct subject_sum *sum = NULL;

	if (!missed && !s->sums->skip)
		sum = stream_sum(s, r->subject);
	missed |= sum == NULL && bounded_reads_are_late();
	if (s->told != NULL && !s->store->replaying)
		s->told(s->told_arg, b->first + number, b->first + number,
		    r == NULL ? STR_NONE : r->subject, r == NULL ? REMOVAL_LOST : s->removal->why);
	if (sum != NULL)
		stream_sum_out(s, sum, b->first + number);
	if (missed || s->sums->doubtful)
		recount_missed(s, b->first + number);
	if (sum == NULL)
		stream_void_filters(s);
	stream_count_out(s, bytes);
	block_count_out(b, bytes);
}

static bool
is_empty(const struct block *b)
{
	return (b->sealed && b->live == 0);
}

/* Brings the sum into memory before a removal changes anything. */
static enum result
sum_prepare(struct stream *s, struct str subject, struct err *err)
{
	if (s->sums->subjects.partial && !s->sums->doubtful && bounded_reads_apply())
		(void)stream_sum(s, subject);
	return (bounded_reads_are_late() ? read_is_late(err) : RESULT_OK);
}

/* Live ones of from..to of one block.  -1: one of them cannot be read; those below *done are gone. */
static int
drop_within(struct block *b, uint32_t from, uint32_t to, uint64_t *done, struct err *err)
{
	enum result result = block_need_removals(b, err);
	struct record r;
	uint32_t n;

	if (result != RESULT_OK)
		return (-1);
	if (block_kill_reserve(b, to, 1) != 0)
		return (err_set(err, "out of memory"));
	for (n = block_live_next(b, from); n <= to; n = block_live_next(b, n + 1)) {
		result = block_read(b, b->first + n, &r, err);
		if (result == RESULT_OK)
			result = sum_prepare(b->stream, r.subject, err);
		if (result != RESULT_OK && result != RESULT_DAMAGED)
			break;
		if (result == RESULT_OK)
			drop_message(b, n, &r, stream_record_size(b->stream, &r));
		else /* max_bytes must not evict others for it until the recount */
			drop_message(b, n, NULL, r.bytes);
		block_kill(b, n);
		/* Each further damaged message would cost a scan of the block. */
		if (result == RESULT_DAMAGED && !b->stream->store->replaying && block_live_next(b, n + 1) <= to)
			(void)block_verify(b, NULL);
	}
	*done = b->first + (n <= to ? n : to + 1);
	if (*done > b->first + from)
		block_add_tombstone(b, from, (uint32_t)(*done - 1 - b->first));
	return (n <= to ? -1 : 0);
}

static void
drop_all(struct stream *s)
{
	if (s->told != NULL && !s->store->replaying)
		s->told(s->told_arg, stream_first_seq(s), s->last_seq, STR_NONE, s->removal->why);
	stream_sums_emptied(s);
	blocks_drop_oldest(s, s->blocks->count);
}

/* All of it, at once; a single block that is being filled goes on being filled. */
static bool
is_all(struct stream *s, uint64_t first, uint64_t last)
{
	if (s->blocks->count < 2 && s->messages < ALL_AT_ONCE)
		return (false);
	return (last >= s->last_seq && first <= stream_first_seq(s));
}

/* How many of the oldest blocks hold exactly that range, if they have most of the messages; otherwise 0. */
static uint32_t
most_blocks(const struct stream *s, uint64_t first, uint64_t last)
{
	const struct block_list *all = s->blocks;
	uint64_t live = 0, least = s->store->options.unread_least;
	uint32_t n = 0;

	if (last - first < least || all->count == 0 || first > all->list[0]->first)
		return (0);
	while (n + 1 < all->count && all->list[n]->last <= last)
		live += all->list[n++]->live;
	return (n > 0 && live >= least && live >= s->messages / 2 && all->list[n - 1]->last == last ? n : 0);
}

bool
removal_is_unread(const struct stream *s, uint64_t first, uint64_t last)
{
	return (most_blocks(s, first, last) > 0);
}

/* Only the callers of limits expect a recount.  The journal does not say why a range went. */
static bool
may_go_unread(const struct stream *s)
{
	return (s->removal->why == REMOVAL_MAX_MSGS || s->removal->why == REMOVAL_MAX_BYTES || s->store->replaying);
}

/* Counting the subjects of the messages that stay is cheaper than reading those that go. */
static void
drop_blocks(struct stream *s, uint32_t n)
{
	if (s->told != NULL && !s->store->replaying)
		s->told(s->told_arg, s->blocks->list[0]->first, s->blocks->list[n - 1]->last, STR_NONE, s->removal->why);
	if (!s->sums->skip || s->sums->doubtful)
		recount_request(s);
	stream_void_filters(s);
	blocks_drop_oldest(s, n);
}

int
stream_apply_remove(struct stream *s, uint64_t first, uint64_t last, uint64_t *done,
    struct err *err)
{
	uint32_t unread = may_go_unread(s) ? most_blocks(s, first, last) : 0;
	bool emptied = false;
	int result = 0;

	*done = first;
	if (blocks_reserve(s) != 0)
		return (err_set(err, "out of memory"));
	if (is_all(s, first, last)) {
		drop_all(s);
		losses_forget(s, first, last);
		stream_touch(s);
		return (0);
	}
	if (unread > 0)
		drop_blocks(s, unread);
	for (uint32_t i = block_find_index(s, first); i < s->blocks->count && result == 0; i++) {
		struct block *b = s->blocks->list[i];

		if (b->first > last)
			break;
		if (b->live > 0 || stream_lost(s) > 0)
			result = drop_within(b, first > b->first ? (uint32_t)(first - b->first) : 0,
			    (uint32_t)((last < b->last ? last : b->last) - b->first), done, err);
		emptied |= is_empty(b);
	}
	losses_remove(s, first, result == 0 ? last : *done - 1);
	if (emptied)
		stream_forget_empty(s);
	stream_touch(s);
	return (result);
}

/* Everything above `last` goes, and its sequences will be used again. */
int
stream_apply_cut(struct stream *s, uint64_t last, uint64_t *done, struct err *err)
{
	*done = last + 1;
	if (last >= s->last_seq)
		return (0);
	if (s->ids != NULL && ids_reserve(s->ids) != 0)
		return (err_set(err, "out of memory"));
	purge_forget(s);
	expiry_forget(s);
	residue_journal(s, last + 1); /* other messages get these sequences */
	stream_void_filters(s);
	if (stream_apply_remove(s, last + 1, s->last_seq, done, err) != 0 ||
	    stream_ids_truncate(s, last) != 0)
		return (-1);
	blocks_truncate(s, last);
	if (s->sums->doubtful)
		recount_request(s);
	if (s->removal->aging.from > last)
		aging_move(&s->removal->aging, last + 1, s->removal->aging.oldest);
	for (unsigned i = 0; i < EXPIRE_PERIODS; i++)
		seqset_cut(&s->removal->refused[i], last);
	stream_renew_state(s); /* ranges that it knows are void */
	return (0);
}

/* The bytes of the message are no longer to be read anywhere. */
int
stream_apply_erase(struct stream *s, uint64_t seq, struct err *err)
{
	struct block *b = block_find(s, seq);
	uint64_t done;

	if (b == NULL || block_need_removals(b, err) != RESULT_OK)
		return (b == NULL ? 0 : -1);
	if (block_dead(b, (uint32_t)(seq - b->first)))
		return (0);
	if (erasure_prepare(b, seq, err) != 0 || stream_apply_remove(s, seq, seq, &done, err) != 0)
		return (-1);
	erasure_confirm(s);
	return (0);
}

int
stream_replay_erase(struct stream *s, uint64_t seq, struct err *err)
{
	if (stream_ids_erase_reserve(s) != 0)
		return (err_set(err, "out of memory"));
	stream_ids_erase(s, seq);
	return (stream_apply_erase(s, seq, err));
}

/* ---- the API ---- */

/* The record of a removal: also of what goes in spite of an error. */
static void
put_range(struct stream *s, uint8_t *p, uint64_t first, uint64_t last)
{
	struct wr out = wr_of(p, RANGE_BYTES);

	if (last < first)
		return;
	wr_u64(&out, first);
	wr_u64(&out, last < s->last_seq ? last : s->last_seq); /* a series may replay later messages first */
	store_end(s, STORE_J_REMOVE, RANGE_BYTES);
	if (s->removal->why == REMOVAL_TTL)
		store_count_expiry(s->store, RANGE_BYTES);
}

/* A limit that takes the oldest message would have taken the lost ones before it. */
static bool
passes_losses(const struct stream *s, uint64_t first)
{
	return (stream_lost(s) > 0 &&
	    (s->removal->why == REMOVAL_MAX_MSGS || s->removal->why == REMOVAL_MAX_BYTES || s->removal->why == REMOVAL_MAX_AGE) &&
	    first == stream_first_live(s));
}

enum result
stream_remove_range(struct stream *s, uint64_t first, uint64_t last, struct err *err)
{
	enum result result;
	uint64_t done;
	uint8_t *p;

	assert(first <= last && last <= s->last_seq);
	if (passes_losses(s, first))
		first = stream_first_held(s);
	p = store_begin(s, RANGE_BYTES, false, &result, err);
	if (p == NULL)
		return (result);
	result = result_of(stream_apply_remove(s, first, last, &done, err));
	if (result == RESULT_OK)
		stream_check_ends(s);
	put_range(s, p, first, result == RESULT_OK ? last : done - 1);
	return (result);
}

/* RESULT_NONE: no message has this sequence. */
static enum result
live_at(struct stream *s, uint64_t seq, struct err *err)
{
	struct block *b = block_find(s, seq);
	enum result result = b == NULL ? stream_ready(s, err) : block_need_removals(b, err);

	if (result == RESULT_OK && (b == NULL || block_dead(b, (uint32_t)(seq - b->first))))
		result = RESULT_NONE;
	return (result);
}

/* Limits did not count a lost message, so a replica may have kept too many before it. */
static enum result
remove_lost(struct stream *s, uint64_t seq, struct err *err)
{
	if (stream_awaits_repair(s) && seq != stream_first_held(s))
		losses_add_removals(s);
	return (stream_remove_range(s, seq, seq, err));
}

enum result
stream_remove(struct stream *s, uint64_t seq, struct err *err)
{
	enum result result = live_at(s, seq, err);

	if (result == RESULT_NONE && seqset_has(&s->blocks->losses.seqs, seq))
		return (remove_lost(s, seq, err));
	return (result != RESULT_OK ? result : stream_remove_range(s, seq, seq, err));
}

static int
apply_sequence(struct stream *s, enum store_journal type, uint64_t seq, uint64_t *done,
    struct err *err)
{
	if (type == STORE_J_CUT)
		return (stream_apply_cut(s, seq, done, err));
	if (type == STORE_J_ERASE)
		return (stream_apply_erase(s, seq, err));
	return (stream_apply_advance(s, seq) == 0 ? 0 : err_set(err, "out of memory"));
}

static enum result
put_sequence(struct stream *s, enum store_journal type, uint64_t seq, struct err *err)
{
	enum result result;
	uint8_t *p = store_begin(s, RANGE_BYTES, false, &result, err);
	uint64_t done = seq + 1;
	struct wr out;

	if (p == NULL)
		return (result);
	if (apply_sequence(s, type, seq, &done, err) != 0) {
		put_range(s, p, seq + 1, done - 1);
		return (RESULT_ERROR);
	}
	out = wr_of(p, 8);
	wr_u64(&out, seq);
	store_end(s, type, 8);
	return (RESULT_OK);
}

enum result
stream_advance(struct stream *s, uint64_t last, struct err *err)
{
	if (last > STORE_SEQ_MAX) {
		err_set(err, "there is no sequence %" PRIu64, last);
		return (RESULT_ERROR);
	}
	return (last <= s->last_seq ? stream_ready(s, err) :
	    put_sequence(s, STORE_J_ADVANCE, last, err));
}

/* No later read would find this loss again, so it is committed with the sequences that it concerns. */
void
stream_inherit_losses(struct stream *s, uint64_t first)
{
	enum result result;
	struct err err;
	uint8_t *p = store_begin(s, RANGE_BYTES, false, &result, &err);
	struct wr out;

	losses_add(s, first, s->last_seq);
	if (p == NULL)
		return; /* the next checkpoint records it */
	out = wr_of(p, RANGE_BYTES);
	wr_u64(&out, s->last_seq);
	wr_u64(&out, first);
	store_end(s, STORE_J_ADVANCE, RANGE_BYTES);
}

int
stream_replay_advance(struct stream *s, struct str record)
{
	struct rd in = rd_of(record.p, record.n);
	uint64_t last = rd_u64(&in), first_lost = rd_u64(&in);

	if (first_lost != 0 && first_lost <= last && last <= s->last_seq)
		losses_add(s, first_lost, last);
	return (stream_apply_advance(s, last));
}

enum result
stream_erase(struct stream *s, uint64_t seq, uint64_t *cut, struct err *err)
{
	struct store_message m;
	enum result result = stream_load(s, seq, &m, err);
	const struct subject_sum *sum = NULL;
	struct str key = STR_NONE;
	char room[SUMS_KEY_MAX];
	bool may_be_last;

	if (result != RESULT_OK && result != RESULT_DAMAGED)
		return (result);
	if (result == RESULT_OK) {
		key = sums_key(m.subject, room);
		sum = s->sums->doubtful ? NULL : stream_sum(s, m.subject);
	}
	may_be_last = sum == NULL || sum->count == 1;
	if (stream_ids_erase_reserve(s) != 0)
		return (store_no_memory(err));
	/* The place of a damaged record is not known, so it can only be removed. */
	result = result == RESULT_DAMAGED ? stream_remove(s, seq, err) : put_sequence(s, STORE_J_ERASE, seq, err);
	if (result == RESULT_OK) {
		residue_erase(s, seq);
		stream_ids_erase(s, seq);
		if (may_be_last)
			stream_sums_erase(s, key);
	}
	if (result == RESULT_OK || !bounded_reads_are_late()) /* or each attempt would cause a checkpoint */
		*cut = store_cut_soon(s->store);
	return (result);
}

uint64_t
stream_resume_erasure(struct stream *s, uint64_t seq)
{
	stream_before_change(s);
	stream_renew_state(s);
	if (stream_ids_erase_reserve(s) == 0)
		stream_ids_erase(s, seq);
	stream_sums_erase(s, STR_NONE);
	stream_touch(s);
	return (store_cut_soon(s->store));
}

void
stream_tell_cost(struct stream *s, uint32_t steps)
{
	s->removal->callback_steps = steps;
}

uint64_t
removal_part(const struct stream *s)
{
	uint64_t slice = steps_slice(), weight = 1 + s->removal->callback_steps / MESSAGE_STEPS;
	uint64_t least = slice < 16 * (uint64_t)PART_MESSAGES ? slice / 16 : PART_MESSAGES; /* one read can fill a short slice */

	return (slice == 0 ? UINT32_MAX : (least + slice / MESSAGE_STEPS + weight - 1) / weight);
}

/* Each removed message is read, so a large one counts as several of a part. */
static uint64_t
part_weight(const struct block *b)
{
	return (b->live == 0 ? 1 : 1 + b->bytes / b->live / PART_MESSAGE_BYTES);
}

uint64_t
removal_part_at(struct stream *s, uint64_t seq)
{
	const struct block *b = block_find(s, seq);
	uint64_t weight = b == NULL ? 1 : part_weight(b);

	return ((removal_part(s) + weight - 1) / weight);
}

static enum result
part_begin(struct stream *s, unsigned *parts, struct err *err)
{
	if (*parts > 0 && steps_spent())
		return (store_unfinished(err));
	return (store_slice_step(s->store, parts, err));
}

/* Where the next part of a truncation to `last` ends. */
static uint64_t
cut_part(struct stream *s, uint64_t last)
{
	uint64_t left = removal_part(s);

	if (is_all(s, last + 1, s->last_seq))
		return (last);
	for (uint32_t i = s->blocks->count; i > 0 && s->blocks->list[i - 1]->last > last; i--) {
		const struct block *b = s->blocks->list[i - 1];
		uint64_t weight = part_weight(b), fit = (left + weight - 1) / weight;

		if (b->live > fit)
			return (b->last - fit > last ? b->last - fit : last);
		left -= b->live * weight < left ? b->live * weight : left;
	}
	return (last);
}

enum result
stream_truncate(struct stream *s, uint64_t last, struct err *err)
{
	enum result result = stream_ready(s, err);
	unsigned parts = 0;

	/* From the end, so that what is left after a crash is a stream without a hole. */
	while (result == RESULT_OK && last < s->last_seq) {
		result = part_begin(s, &parts, err);
		if (result == RESULT_OK)
			result = put_sequence(s, STORE_J_CUT, cut_part(s, last), err);
	}
	return (result);
}

enum result
stream_purge_all(struct stream *s, uint64_t *purged, struct err *err)
{
	enum result result = stream_ready(s, err);
	uint64_t first = stream_first_held(s), had = s->messages;

	if (result == RESULT_OK && first <= s->last_seq) /* it reads one block at most */
		STEPS_UNIT(result = stream_remove_range(s, first, s->last_seq, err));
	*purged = had - s->messages;
	return (result);
}

uint64_t
removal_part_end(const struct stream *s, uint64_t first, uint64_t last)
{
	uint64_t left = removal_part(s);

	for (uint32_t i = block_find_index(s, first); i < s->blocks->count; i++) {
		const struct block *b = s->blocks->list[i];
		uint64_t from = b->first > first ? b->first : first;
		uint64_t weight = part_weight(b), fit = left / weight;

		if (from > last)
			break;
		if (b->live > fit)
			return (last - from > fit ? from + fit : last);
		left -= b->live * weight;
	}
	return (last);
}

enum result
stream_purge_below(struct stream *s, uint64_t seq, uint64_t *purged, struct err *err)
{
	uint64_t first = stream_first_held(s), had = s->messages;
	enum result result = stream_ready(s, err);

	*purged = 0;
	if (seq <= 1 || result != RESULT_OK)
		return (result);
	if (seq > s->last_seq + 1) {
		result = stream_purge_all(s, purged, err);
		return (result != RESULT_OK ? result : stream_advance(s, seq - 1, err));
	}
	for (unsigned parts = 0; result == RESULT_OK && first < seq; first = stream_first_held(s)) {
		uint64_t last = is_all(s, first, seq - 1) ? seq - 1 : removal_part_end(s, first, seq - 1);

		result = part_begin(s, &parts, err);
		if (result == RESULT_OK)
			result = stream_remove_range(s, first, last, err);
	}
	*purged = had - s->messages;
	return (result);
}

enum result
stream_purge_keep(struct stream *s, uint64_t keep, uint64_t *purged, struct err *err)
{
	enum result result = stream_ready(s, err);
	uint64_t last = 0, most = 8 * removal_part(s);

	*purged = 0;
	if (keep == 0)
		return (stream_purge_all(s, purged, err));
	most = most < SLICE_STEPS ? most : SLICE_STEPS;
	for (unsigned n = 0; result == RESULT_OK && n < most && s->messages - n > keep; n++)
		result = stream_live_next(s, last + 1, &last, err);
	if (result == RESULT_OK)
		result = stream_purge_below(s, last + 1, purged, err);
	if (result == RESULT_OK && s->messages == keep && stream_first_held(s) < stream_first_live(s))
		result = stream_remove_range(s, stream_first_held(s), stream_first_live(s) - 1, err);
	if (result != RESULT_OK || s->messages <= keep)
		return (result);
	err_set(err, "more is left to remove");
	return (RESULT_AGAIN);
}
