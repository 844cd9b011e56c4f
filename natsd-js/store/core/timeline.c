#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/steps.h"
#include "natsd-js/store/core/timeline.h"

#define FALLS_A_STEP 64u

static void
forget(struct timeline *t, uint32_t at)
{
	if (at > 0)
		t->falls[at - 1].aging.oldest = MIN(t->falls[at - 1].aging.oldest, t->falls[at].aging.oldest);
	t->count--;
	memmove(t->falls + at, t->falls + at + 1, (t->count - at) * sizeof(*t->falls));
	t->changed = true;
}

static uint64_t
depth(const struct fall *f)
{
	return ((uint64_t)f->before - (uint64_t)f->time);
}

static uint32_t
smallest(const struct timeline *t)
{
	uint32_t found = 0;

	for (uint32_t i = 1; i < t->count; i++)
		if (depth(&t->falls[i]) < depth(&t->falls[found]))
			found = i;
	steps_take(t->count / FALLS_A_STEP);
	return (found);
}

int
timeline_reserve(struct timeline *t, uint64_t first)
{
	struct fall *falls;

	while (t->count > 0 && t->falls[0].seq <= first)
		forget(t, 0);
	if ((falls = reallocarray(t->falls, t->count + 1, sizeof(*falls))) == NULL)
		return (-1);
	t->falls = falls;
	return (0);
}

void
timeline_add(struct timeline *t, uint64_t seq, int64_t before, int64_t time)
{
	if (time < before) {
		t->falls[t->count++] = (struct fall){ seq, before, time, { seq, time } };
		t->changed = true;
		if (t->count > TIMELINE_FALLS)
			forget(t, smallest(t));
	} else if (t->count > 0 && time < t->falls[t->count - 1].aging.oldest) {
		t->falls[t->count - 1].aging.oldest = time; /* all of the period had expired */
	}
}

int64_t
timeline_cut(struct timeline *t, uint64_t last, int64_t last_time)
{
	while (t->count > 0 && t->falls[t->count - 1].seq > last) {
		last_time = t->falls[--t->count].before;
		t->changed = true;
	}
	if (t->count > 0 && t->falls[t->count - 1].aging.from > last)
		t->falls[t->count - 1].aging.from = last + 1;
	return (last_time);
}

void
timeline_encode(const struct timeline *t, struct wr *out)
{
	for (uint32_t i = 0; i < t->count; i++) {
		wr_u64(out, t->falls[i].seq);
		wr_u64(out, (uint64_t)t->falls[i].before);
		wr_u64(out, (uint64_t)t->falls[i].time);
	}
}

int
timeline_decode(struct timeline *t, struct str bytes)
{
	struct rd in = rd_of(bytes.p, bytes.n);

	for (t->count = 0; rd_left(&in) >= TIMELINE_FALL_BYTES;) {
		uint64_t seq = rd_u64(&in);
		int64_t before = (int64_t)rd_u64(&in), time = (int64_t)rd_u64(&in);

		if (timeline_reserve(t, 0) != 0)
			return (-1);
		if (seq > period_first(t, t->count))
			timeline_add(t, seq, before, time);
	}
	t->changed = false;
	return (0);
}
