/*
 * The digest of a range of messages, which replicas compare.
 */
#include "config.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/find/find.h"

#define DIGESTS 8u /* unfinished ones of a stream: its own audit, and those of its peers */

struct digest {
	uint64_t first, last; /* the question */
	uint64_t next, messages, value; /* of first..next - 1 */
	uint64_t epoch;
	uint64_t used; /* rises with each use; 0: the place is free */
};

static void
digest_add(struct digest *d, const struct store_message *m)
{
	uint8_t head[24];
	struct wr out = wr_of(head, sizeof(head));

	wr_u64(&out, m->seq);
	wr_u64(&out, (uint64_t)m->time);
	wr_u32(&out, (uint32_t)m->subject.n);
	wr_u32(&out, (uint32_t)m->headers.n);
	d->value = XXH3_64bits_withSeed(head, sizeof(head), d->value);
	d->value = XXH3_64bits_withSeed(m->subject.p, m->subject.n, d->value);
	d->value = XXH3_64bits_withSeed(m->headers.p, m->headers.n, d->value);
	d->value = XXH3_64bits_withSeed(m->payload.p, m->payload.n, d->value);
	d->messages++;
	d->next = m->seq + 1;
}

/* The unfinished digest of the range, unless one of its messages has gone since; else a new one. */
static struct digest
digest_take(struct stream *s, uint64_t first, uint64_t last)
{
	for (unsigned i = 0; s->find->digests != NULL && i < DIGESTS; i++) {
		struct digest d = s->find->digests[i];
		uint64_t messages;

		if (d.used == 0 || d.first != first || d.last != last)
			continue;
		s->find->digests[i].used = 0;
		if (d.epoch == s->epoch &&
		    stream_count_range(s, first, d.next - 1, &messages, NULL) == RESULT_OK &&
		    messages == d.messages)
			return (d);
	}
	return ((struct digest){ .first = first, .last = last, .next = first, .epoch = s->epoch });
}

static enum result
digest_keep(struct stream *s, const struct digest *d, struct err *err)
{
	struct digest *oldest;
	uint64_t used = 0;

	if (s->find->digests == NULL && (s->find->digests = calloc(DIGESTS, sizeof(*d))) == NULL)
		return (store_no_memory(err));
	oldest = s->find->digests;
	for (unsigned i = 0; i < DIGESTS; i++) {
		oldest = s->find->digests[i].used < oldest->used ? &s->find->digests[i] : oldest;
		used = s->find->digests[i].used > used ? s->find->digests[i].used : used;
	}
	*oldest = *d;
	oldest->used = used + 1;
	return (store_unfinished(err));
}

enum result
stream_digest(struct stream *s, uint64_t first, uint64_t last, uint64_t *digest, struct err *err)
{
	struct digest d = digest_take(s, first, last);
	uint64_t began = steps_taken(), seq;
	enum result result;
	struct store_message m;

	*digest = 0;
	while ((result = stream_live_next(s, d.next, &seq, err)) == RESULT_OK && seq != 0 &&
	    seq <= last) {
		if (slice_is_over(began))
			return (digest_keep(s, &d, err));
		result = stream_load(s, seq, &m, err);
		if (result != RESULT_OK)
			return (result);
		digest_add(&d, &m);
	}
	if (stream_lost_among(s, FILTERS_ALL, first, last, err) != 0)
		return (RESULT_DAMAGED);
	*digest = d.value;
	return (result);
}
