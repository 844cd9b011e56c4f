/*
 * The list of messages that disk damage has destroyed.
 *
 * Its block marks a lost message like a removed one.  This list tells the two apart, until a
 * removal or truncation covers the sequence.  It also keeps the subject hashes of the first few
 * losses, where known, so that a search for another subject need not fail at them.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/base/log.h"
#include "natsd-js/store/block/block.h"

#define HASHED_MAX 64u
#define HASHED_BYTES 12u
#define RANGE_BYTES 16u

/* ---- changes ---- */

/* Exits if an update of the list of lost messages has failed, since a loss would then pass for an
 * intended removal. */
static void
insist(int result)
{
	if (result != 0)
		fatal("store: no memory for the record of lost messages");
}

void
losses_add(struct stream *s, uint64_t first, uint64_t last)
{
	struct losses *l = &s->blocks->losses;

	if (seqset_count(&l->seqs, first, last) > last - first)
		return;
	insist(seqset_add(&l->seqs, first, last));
	l->is_recent = true;
	if (l->outlook == LOSSES_GIVEN_UP)
		l->outlook = LOSSES_AWAIT_REPAIR;
	stream_count_fault(s);
	stream_touch(s);
}

static void
add_hash(struct losses *l, uint64_t seq, uint32_t hash)
{
	if (l->hashed == NULL)
		l->hashed = calloc(HASHED_MAX, sizeof(*l->hashed));
	if (l->hashed != NULL && l->hashed_count < HASHED_MAX)
		l->hashed[l->hashed_count++] = (struct lost_subject){ seq, hash };
}

static void
track_subject(struct block *b, uint32_t number)
{
	struct losses *l = &b->stream->blocks->losses;
	struct steps_held held = steps_hold();
	uint32_t hash;

	if (number < b->hashes_room && b->hashes[number] != 0)
		add_hash(l, b->first + number, (uint32_t)b->hashes[number]);
	else if (b->contents != NULL && contents_hash_of(b->contents, number, &hash))
		add_hash(l, b->first + number, hash);
	steps_release(held);
}

void
block_lost(struct block *b, uint64_t seq)
{
	uint32_t number = (uint32_t)(seq - b->first);
	struct stream *s = b->stream;
	const struct losses *l = &s->blocks->losses;

	/* A ghost block is kept only for a snapshot, which notices the damage itself. */
	if (b->ghost || block_kill_reserve(b, number, 0) != 0)
		return;
	if (l->seqs.size < HASHED_MAX && !seqset_has(&l->seqs, seq))
		track_subject(b, number);
	block_kill(b, number);
	if (s->told != NULL && !s->store->replaying && l->outlook == LOSSES_FINAL)
		s->told(s->told_arg, seq, seq, STR_NONE, REMOVAL_LOST);
	s->store->blocks->on_loss(s, seq);
	/* Have the next checkpoint record a newer commit number for the stream.  A subject index on
	 * disk that still counts the lost message is then recognised as outdated. */
	stream_move_point(s);
	stream_void_filters(s);
	stream_count_out(s, 0);
	b->live--;
	losses_add(s, seq, seq);
}

void
losses_forget(struct stream *s, uint64_t first, uint64_t last)
{
	struct losses *l = &s->blocks->losses;
	uint32_t kept = 0;

	if (l->seqs.size == 0 || first > last || seqset_count(&l->seqs, first, last) == 0)
		return;
	insist(seqset_remove(&l->seqs, first, last));
	for (uint32_t i = 0; i < l->hashed_count; i++)
		if (l->hashed[i].seq < first || l->hashed[i].seq > last)
			l->hashed[kept++] = l->hashed[i];
	l->hashed_count = kept;
	stream_touch(s);
}

void
losses_remove(struct stream *s, uint64_t first, uint64_t last)
{
	const struct losses *l = &s->blocks->losses;
	uint64_t lost = l->seqs.size == 0 ? 0 : seqset_next(&l->seqs, first);

	if (lost == 0 || lost > last)
		return;
	if (s->told != NULL && !s->store->replaying && l->outlook != LOSSES_FINAL)
		s->told(s->told_arg, lost, last, STR_NONE, REMOVAL_LOST);
	losses_forget(s, first, last);
}

void
losses_add_removals(struct stream *s)
{
	s->blocks->lost_removals = true;
	stream_count_fault(s);
}

void
stream_trust_removals(struct stream *s)
{
	s->blocks->lost_removals = false;
}

void
losses_free(struct stream *s)
{
	struct losses *l = &s->blocks->losses;

	seqset_free(&l->seqs);
	free(l->hashed);
	*l = (struct losses){ .outlook = l->outlook };
}

void
stream_set_outlook(struct stream *s, enum loss_outlook outlook)
{
	s->blocks->losses.outlook = outlook;
}

void
stream_pass_losses(struct stream *s)
{
	s->blocks->passes_losses = true;
}

/* ---- queries ---- */

uint64_t
stream_lost(const struct stream *s)
{
	return (s->blocks->losses.seqs.size);
}

uint64_t
stream_lost_recently(const struct stream *s)
{
	const struct losses *l = &s->blocks->losses;

	return (l->is_recent ? seqset_count(&l->seqs, stream_first_seq(s), UINT64_MAX) : 0);
}

uint64_t
stream_lost_after(const struct stream *s, uint64_t seq)
{
	return (seqset_next(&s->blocks->losses.seqs, seq + 1));
}

uint64_t
stream_lost_run_end(const struct stream *s, uint64_t seq)
{
	return (seqset_next_absent(&s->blocks->losses.seqs, seq) - 1);
}

uint64_t
stream_last_lost(const struct stream *s)
{
	const struct seqset *lost = &s->blocks->losses.seqs;

	return (lost->count == 0 ? 0 : lost->ranges[lost->count - 1].last);
}

uint64_t
stream_lost_before_runs(const struct stream *s, uint64_t last, size_t n)
{
	const struct seqset *lost = &s->blocks->losses.seqs;
	size_t count = lost->count;

	while (count > 0 && lost->ranges[count - 1].first > last)
		count--;
	return (count <= n ? 0 : lost->ranges[count - n - 1].last);
}

uint64_t
stream_lost_digest(const struct stream *s, uint64_t last)
{
	const struct seqset *lost = &s->blocks->losses.seqs;
	uint64_t digest = 0;

	for (size_t i = 0; i < lost->count && lost->ranges[i].first <= last; i++) {
		uint8_t range[RANGE_BYTES];
		struct wr out = wr_of(range, sizeof(range));

		wr_u64(&out, lost->ranges[i].first);
		wr_u64(&out, lost->ranges[i].last < last ? lost->ranges[i].last : last);
		digest = XXH3_64bits_withSeed(range, sizeof(range), digest);
	}
	return (digest);
}

bool
stream_lost_removals(const struct stream *s)
{
	return (s->blocks->lost_removals);
}

bool
stream_awaits_repair(const struct stream *s)
{
	return (stream_lost(s) > 0 && s->blocks->losses.outlook == LOSSES_AWAIT_REPAIR);
}

static bool
may_have_matched(const struct losses *l, uint64_t seq, struct filters filters)
{
	uint32_t at = 0;

	while (at < l->hashed_count && l->hashed[at].seq != seq)
		at++;
	if (at == l->hashed_count || filters.count == 0)
		return (true);
	for (unsigned i = 0; i < filters.count; i++)
		if (!filter_is_literal(filters_at(filters, i)) || (uint32_t)subject_hash(filters.texts[i]) == l->hashed[at].hash)
			return (true);
	return (false);
}

uint64_t
stream_lost_among(const struct stream *s, struct filters filters, uint64_t first, uint64_t last, struct err *err)
{
	const struct losses *l = &s->blocks->losses;
	uint64_t seq = l->seqs.size == 0 ? 0 : seqset_next(&l->seqs, first);

	while (seq != 0 && seq <= last && !may_have_matched(l, seq, filters))
		seq = seqset_next(&l->seqs, seq + 1);
	if (seq == 0 || seq > last || (s->blocks->passes_losses && !stream_awaits_repair(s)))
		return (0);
	err_set(err, "the message with sequence %" PRIu64 " is lost", seq);
	return (seq);
}

/* ---- in the state file ---- */

int
losses_encode(const struct stream *s, struct buf *to)
{
	const struct losses *l = &s->blocks->losses;
	size_t n = 4 + (size_t)l->hashed_count * HASHED_BYTES + l->seqs.count * RANGE_BYTES;
	uint8_t *p = buf_room(to, n);
	struct wr out;

	if (p == NULL)
		return (-1);
	out = wr_of(p, n);
	wr_u32(&out, l->hashed_count);
	for (uint32_t i = 0; i < l->hashed_count; i++) {
		wr_u64(&out, l->hashed[i].seq);
		wr_u32(&out, l->hashed[i].hash);
	}
	for (size_t i = 0; i < l->seqs.count; i++) {
		wr_u64(&out, l->seqs.ranges[i].first);
		wr_u64(&out, l->seqs.ranges[i].last);
	}
	to->len += n;
	return (0);
}

int
losses_decode(struct stream *s, struct str payload)
{
	struct losses *l = &s->blocks->losses;
	struct rd in = rd_of(payload.p, payload.n);

	losses_free(s);
	for (uint32_t n = rd_u32(&in); n > 0 && rd_left(&in) >= HASHED_BYTES; n--) {
		uint64_t seq = rd_u64(&in);

		add_hash(l, seq, rd_u32(&in));
	}
	while (rd_left(&in) >= RANGE_BYTES) {
		uint64_t first = rd_u64(&in), last = rd_u64(&in);

		if (first > 0 && first <= last && last <= STORE_SEQ_MAX && seqset_add(&l->seqs, first, last) != 0)
			return (-1);
	}
	return (0);
}
