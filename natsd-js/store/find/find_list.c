/*
 * What a filter learns from the sums of its subjects: their hashes, by which blocks are searched
 * without reading their messages, and how many messages they have.
 *
 * That costs by the subjects that match, which may be more than reading the messages would.  So a
 * survey is allowed about as many steps as the alternative takes, and is given up beyond them.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/find/filter.h"

#define LIST_MAX 16384u	 /* hashes; one block is searched for all of them at once */
#define SLOTS_FIRST 16u
#define DISTANCE_MAX 128u	 /* clients can choose subjects whose stored hashes are neighbours */
#define FEW_BYTES 65536u
#define ROWS_MAX (1u << 20) /* of the other censuses of the store */
#define ALLOWANCE_FIRST 256u
#define ALLOWANCE_GROWTH 4u

/* ---- the list ---- */

/* Where the hash is, or would go; NULL: too far from where it belongs. */
static uint32_t *
slot_of(const struct list *l, uint32_t hash)
{
	uint32_t at = (uint32_t)((uint64_t)hash * l->size >> 32);

	for (unsigned n = 0; n < DISTANCE_MAX; n++, at = (at + 1) & (l->size - 1))
		if (l->slots[at] == 0 || l->slots[at] == hash)
			return (&l->slots[at]);
	return (NULL);
}

bool
list_has(const struct list *l, uint32_t hash)
{
	const uint32_t *slot = l->count == 0 ? NULL : slot_of(l, hash);

	return (slot != NULL && *slot != 0);
}

static int
hash_put(struct list *l, uint32_t hash)
{
	uint32_t *slot = slot_of(l, hash);

	if (slot == NULL)
		return (-1);
	l->count += *slot == 0;
	*slot = hash;
	return (0);
}

static int
grow(struct list *l)
{
	uint32_t *old = l->slots, old_size = l->size;
	int result = 0;

	l->size = old_size == 0 ? SLOTS_FIRST : 2 * old_size;
	l->slots = calloc(l->size, sizeof(*l->slots));
	l->count = 0;
	for (uint32_t i = 0; i < old_size && l->slots != NULL && result == 0; i++)
		result = old[i] == 0 ? 0 : hash_put(l, old[i]);
	free(old);
	return (l->slots == NULL ? -1 : result);
}

static void
few_add(struct list *l, struct str subject)
{
	struct rd in = rd_of(l->few.data, l->few.len);
	struct wr out;
	uint8_t *p;

	for (uint32_t i = 0; i < l->subjects; i++)
		if (str_eq(rd_str16(&in), subject))
			return;
	l->few.max = FEW_BYTES;
	if (l->subjects++ == LIST_FEW || (p = buf_room(&l->few, 2 + subject.n)) == NULL) {
		l->subjects = LIST_FEW + 1;
		buf_free(&l->few);
		return;
	}
	out = wr_of(p, 2 + subject.n);
	wr_str16(&out, subject);
	l->few.len += wr_len(&out);
}

void
list_add(struct list *l, struct str subject)
{
	if (l->state == LIST_BROAD)
		return;
	if (l->subjects <= LIST_FEW)
		few_add(l, subject);
	list_add_hash(l, (uint32_t)subject_hash(subject));
}

void
list_add_hash(struct list *l, uint32_t hash)
{
	if (hash != 0 && l->count < LIST_MAX && (2 * l->count < l->size || grow(l) == 0) &&
	    hash_put(l, hash) == 0)
		return;
	list_clear(l);
	l->state = LIST_BROAD;
}

void
list_clear(struct list *l)
{
	free(l->slots);
	buf_free(&l->few);
	*l = (struct list){ .state = LIST_NONE };
}

/* ---- the survey ---- */

static void
see_first(struct survey *v, uint64_t seq, bool exact)
{
	if (seq > v->first)
		return;
	v->first_exact = exact || (seq == v->first && v->first_exact);
	v->first = seq;
}

static void
see_last(struct survey *v, uint64_t seq, bool exact)
{
	if (seq < v->last)
		return;
	v->last_exact = exact || (seq == v->last && v->last_exact);
	v->last = seq;
}

static bool
survey_add(void *arg, void *row, struct str subject, const struct sum *sum)
{
	struct stream_filter *f = arg;
	struct survey *v = f->survey;

	(void)row;
	v->total += sum->count;
	see_last(v, sum->last, !sum->last_old);
	if (sum->first >= v->from) {
		v->after += sum->count;
		see_first(v, sum->first, !sum->first_old);
	} else if (sum->last >= v->from) {
		v->split = true;
		see_first(v, v->from, false);
	}
	if (f->list.state == LIST_NONE)
		list_add(&f->list, subject);
	return (v->for_tally || f->list.state != LIST_BROAD);
}

static void
survey_update(void *arg, void *row, const struct change *c)
{
	struct survey *v = ((struct stream_filter *)arg)->survey;

	(void)row;
	if (c->appended) {
		v->total++;
		v->after++;
		see_first(v, c->seq, true);
		see_last(v, c->seq, true);
		return;
	}
	v->total--;
	v->after -= c->seq >= v->from;
	v->first_exact &= c->seq != v->first;
	v->last_exact &= c->seq != v->last;
}

static void
survey_reset(void *arg)
{
	struct survey *v = ((struct stream_filter *)arg)->survey;

	/* The bounds go too: a removal updates them only once its subject is added again. */
	v->total = v->after = v->last = 0;
	v->first = UINT64_MAX;
	v->split = v->first_exact = v->last_exact = false;
}

static const struct census_kind survey_kind = { .add = survey_add, .update = survey_update, .reset = survey_reset };

void
survey_begin(struct stream_filter *f, uint64_t from, uint64_t allowance, bool for_tally)
{
	survey_free(f);
	f->survey = malloc(sizeof(*f->survey));
	if (f->survey == NULL)
		return;
	*f->survey = (struct survey){ .for_tally = for_tally, .allowance = allowance, .from = from,
		.first = UINT64_MAX };
	if (filter_census(f, &f->survey->census, &survey_kind, f) != 0)
		survey_free(f);
}

/* Reading the messages takes no memory, so many large counts at once do that instead. */
static bool
is_crowded(const struct stream_filter *f)
{
	size_t own = f->survey->census.rows.count;

	return (own > LIST_MAX && f->stream->store->find->census_rows - own > ROWS_MAX);
}

enum result
survey_run(struct stream_filter *f)
{
	struct survey *v = f->survey;
	uint64_t began = steps_taken();
	enum result result = census_run(&v->census, began + (v->allowance - v->used), NULL);

	v->used += steps_taken() - began;
	if (is_unfinished(result) && v->used < v->allowance && !is_crowded(f) &&
	    (v->for_tally || f->list.state != LIST_BROAD))
		return (RESULT_AGAIN);
	f->survey_cost = result == RESULT_OK || v->used > f->survey_cost ? v->used : f->survey_cost;
	if (result == RESULT_OK && f->list.state == LIST_NONE)
		f->list.state = LIST_MADE;
	return (result == RESULT_OK ? RESULT_OK : RESULT_NONE);
}

void
survey_free(struct stream_filter *f)
{
	if (f->survey == NULL)
		return;
	if (f->list.state == LIST_NONE)
		list_clear(&f->list);
	census_end(&f->survey->census);
	free(f->survey);
	f->survey = NULL;
}

static void
list_literals(struct stream_filter *f)
{
	steps_take(f->count / 2);
	f->list.state = LIST_MADE;
	for (unsigned i = 0; i < f->count; i++)
		list_add(&f->list, f->subjects[i]);
}

enum result
list_try(struct stream_filter *f)
{
	uint64_t allowance = f->scanned > ALLOWANCE_FIRST ? f->scanned : ALLOWANCE_FIRST;

	if (f->survey == NULL && f->list.state == LIST_NONE && f->scanned >= f->list_at) {
		f->list_at = ALLOWANCE_GROWTH * allowance;
		if (f->literals)
			list_literals(f);
		else if (!f->stream->sums->doubtful)
			survey_begin(f, 1, allowance, false);
	}
	if (f->survey == NULL || f->survey->for_tally)
		return (RESULT_OK);
	if (is_unfinished(survey_run(f)))
		return (RESULT_AGAIN);
	survey_free(f);
	return (RESULT_OK);
}
