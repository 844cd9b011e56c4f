#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/subject/sums_build.h"
#include "natsd-js/store/subject/sums_merge.h"

struct sums_merge {
	const struct merge_plan *plan;
	struct run_reader *reader;
	struct run_build *build;
	enum { MERGE_BETWEEN_SECTIONS, MERGE_IN_SECTION, MERGE_AT_END } state;
	struct run_section section; /* Between sections, its uid is the lowest that is left. */
	struct sums_pair *pairs;
	struct sums_scan scan;
};

/* ---- batches ---- */

/* Among pairs with the same key, the one that was added last comes first. */
static int
by_key(const void *a, const void *b)
{
	const struct sums_pair *x = a, *y = b;
	int sign = str_cmp(x->key, y->key);

	return (sign != 0 ? sign : (x->key.p < y->key.p) - (x->key.p > y->key.p));
}

static int
scan_batch(struct sums_merge *m, const struct buf *sums)
{
	struct rd in = rd_of(sums->data, sums->len);
	size_t count = pair_count(sums), kept = 0;

	free(m->pairs);
	m->pairs = reallocarray(NULL, count + 1, sizeof(*m->pairs));
	if (m->pairs == NULL)
		return (-1);
	for (size_t i = 0; i < count; i++)
		m->pairs[i] = pair_read(&in);
	qsort(m->pairs, count, sizeof(*m->pairs), by_key);
	for (size_t i = 0; i < count; i++)
		if (kept == 0 || !str_eq(m->pairs[kept - 1].key, m->pairs[i].key))
			m->pairs[kept++] = m->pairs[i];
	m->scan.pairs = m->pairs;
	m->scan.pairs_left = kept;
	return (0);
}

/* ---- sections ---- */

/* Raises *uid to the next stream, or to UINT64_MAX, and returns that stream's batch or NULL. */
static const struct sums_batch *
next_stream(const struct merge_plan *plan, uint64_t *uid)
{
	const struct sums_batch *batch = NULL;
	uint64_t least = *uid;

	*uid = UINT64_MAX;
	for (unsigned i = 0; i < plan->from.count; i++) {
		const struct run_section *s = run_section_from(plan->from.list[i], least);

		if (s != NULL && s->uid < *uid)
			*uid = s->uid;
	}
	for (unsigned i = 0; i < plan->batch_count; i++)
		if (plan->batches[i].uid >= least && plan->batches[i].uid <= *uid) {
			batch = &plan->batches[i];
			*uid = batch->uid;
		}
	return (batch);
}

static enum section_kind
merged_kind(const struct sums_chain *chain, const struct sums_batch *batch, bool is_oldest)
{
	if (batch != NULL ? batch->sums == NULL : chain->newest->kind == SECTION_REMOVED)
		return (SECTION_REMOVED);
	if (batch != NULL && batch->clear)
		return (SECTION_WHOLE);
	if (chain->oldest == SECTION_DAMAGED)
		return (SECTION_DAMAGED);
	return (chain->oldest == SECTION_CHANGES && !is_oldest ? SECTION_CHANGES : SECTION_WHOLE);
}

static uint64_t
count_base_keys(struct base_view *view, uint64_t uid)
{
	struct base_cursor c;
	struct sums_pair pair;
	uint64_t keys = 0;

	if (base_seek(view, &c, uid, STR("")) == RESULT_OK)
		while (base_next(&c, &pair) == RESULT_OK)
			keys++;
	base_end(&c);
	return (keys);
}

static int
section_begin(struct sums_merge *m, const struct sums_batch *batch)
{
	struct base_view *base = m->plan->base;
	struct sums_chain chain;
	uint64_t keys;

	(void)chain_find(&chain, &m->plan->from, m->section.uid);
	if (batch == NULL && chain.newest == NULL) {
		m->state = MERGE_AT_END;
		return (0);
	}
	m->state = MERGE_IN_SECTION;
	m->section.kind = merged_kind(&chain, batch, m->plan->previous == 0);
	m->section.point = batch != NULL ? batch->point : chain.newest->point;
	if (batch != NULL && batch->clear) {
		chain.count = 0;
		base = NULL;
	}
	scan_begin(&m->scan, m->reader, base, &chain, STR(""), STR(""));
	if (batch != NULL && batch->sums != NULL && scan_batch(m, batch->sums) != 0)
		return (-1);
	keys = count_base_keys(base, chain.uid) + m->scan.pairs_left;
	for (unsigned i = 0; i < chain.count; i++)
		keys += chain.list[i]->keys;
	return (build_section_begin(m->build, keys));
}

/* For a stream without a batch, its point in the base counts as an empty one. */
static int
next_section(struct sums_merge *m)
{
	struct sums_batch of_base = { .uid = m->section.uid, .sums = &(struct buf){ .len = 0 } };
	enum result result = base_point_from(m->plan->base, &of_base.uid, &of_base.point);
	const struct sums_batch *batch = next_stream(m->plan, &m->section.uid);

	if (result == RESULT_ERROR) {
		errno = EBADMSG;
		return (-1);
	}
	if (result == RESULT_NONE || of_base.uid > m->section.uid ||
	    (batch != NULL && batch->uid == of_base.uid))
		return (section_begin(m, batch));
	m->section.uid = of_base.uid;
	return (section_begin(m, &of_base));
}

static int
section_end(struct sums_merge *m)
{
	struct run_section section = m->section;

	scan_end(&m->scan);
	if (m->scan.result == WAIT_READ) {
		errno = ETIMEDOUT;
		return (-1);
	}
	if (m->scan.result == RESULT_ERROR)
		section.kind = SECTION_DAMAGED;
	m->state = m->section.uid++ == UINT64_MAX ? MERGE_AT_END : MERGE_BETWEEN_SECTIONS;
	if (section.kind == SECTION_REMOVED && m->plan->previous == 0)
		return (0);
	return (build_section_end(m->build, section));
}

static int
copy_pair(struct sums_merge *m)
{
	const struct sums_pair *pair = scan_next(&m->scan);

	if (pair == NULL)
		return (section_end(m));
	if (pair->value.n == 0 && m->section.kind != SECTION_CHANGES)
		return (0);
	return (build_add(m->build, *pair));
}

/* ---- the merge ---- */

struct sums_merge *
merge_new(const struct run_folder *f, struct run_reader *reader, const struct merge_plan *plan)
{
	struct sums_merge *m = malloc(sizeof(*m));

	if (m == NULL)
		return (NULL);
	memset(m, 0, offsetof(struct sums_merge, scan));
	m->plan = plan;
	m->reader = reader;
	m->build = build_new(f, reader->coder, plan->serial);
	if (m->build != NULL)
		return (m);
	free(m);
	return (NULL);
}

int
merge_step(struct sums_merge *m, uint64_t *keys, struct sums_run **run)
{
	for (; m->state != MERGE_AT_END; --*keys) {
		if (*keys == 0)
			return (0);
		if ((m->state == MERGE_IN_SECTION ? copy_pair(m) : next_section(m)) != 0)
			return (-1);
	}
	*run = build_finish(m->build, m->plan->previous);
	return (*run == NULL ? -1 : 0);
}

void
merge_free(struct sums_merge *m)
{
	if (m == NULL)
		return;
	if (m->state == MERGE_IN_SECTION)
		scan_end(&m->scan);
	build_free(m->build);
	free(m->pairs);
	free(m);
}
