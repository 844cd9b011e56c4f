/*
 * Filters: making them, and telling them of the changes that concern them.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/find/filter.h"

#define COMPARED_MAX 4u /* subjects that are compared one by one */
#define TELL_STEPS 2u

/* ---- matching ---- */

static int
tree_make(struct stream_filter *f)
{
	if (f->tree.root != NULL ||
	    filter_tree_add_all(&f->tree, f->subjects, f->count, f, &f->in_tree) == 0)
		return (0);
	filter_tree_remove(&f->tree, &f->in_tree);
	return (-1);
}

bool
filter_matches(const struct stream_filter *f, struct str subject)
{
	if (f->count > COMPARED_MAX && !f->exact)
		return (filter_tree_first(&f->tree, subject) != NULL);
	steps_take(1);
	for (unsigned i = 0; i < f->count; i++)
		if (f->subjects[i].n > 0 && filter_takes(filters_at(filter_texts(f), i), subject))
			return (true);
	return (false);
}

static bool
covers(const struct stream_filter *f, struct str pattern)
{
	steps_take(f->count / 4);
	for (unsigned i = 0; i < f->count; i++)
		if (f->subjects[i].n > 0 && filter_covers(filters_at(filter_texts(f), i), filter_parse(pattern)))
			return (true);
	return (false);
}

struct str
stream_pattern(const struct stream *s)
{
	return (s->sums->pattern.len == 0 ? STR(">") : pattern_text(&s->sums->pattern));
}

/* ---- what it remembers ---- */

int
filter_census(struct stream_filter *f, struct census *c, const struct census_kind *kind, void *arg)
{
	return (tree_make(f) != 0 ? -1 :
	    census_begin(c, f->stream, &f->tree, f->count == 1 ? filters_at(filter_texts(f), 0) : FILTER_ALL, kind, arg));
}

void *
filter_rows(struct stream_filter *f, const struct census_kind *kind, size_t bytes)
{
	filter_rows_free(f);
	f->rows = calloc(1, bytes);
	if (f->rows != NULL && filter_census(f, f->rows, kind, f->rows) != 0)
		filter_rows_free(f);
	return (f->rows);
}

void
filter_rows_free(struct stream_filter *f)
{
	if (f->rows != NULL)
		census_end(f->rows);
	free(f->rows);
	f->rows = NULL;
}

static void
count_watchers(struct stream_filter *f)
{
	struct stream *s = f->stream;
	bool census = f->survey != NULL || f->rows != NULL;

	s->find->append_watchers -= f->watches_appends;
	s->find->removal_watchers -= f->watches_removals;
	f->watches_appends = census || f->tally.running || f->next.quiet_from != 0;
	f->watches_removals = census || f->tally.valid;
	s->find->append_watchers += f->watches_appends;
	s->find->removal_watchers += f->watches_removals;
}

static void
leave_listing(struct stream_filter *f)
{
	if (f->in_listing == NULL)
		return;
	f->stream->find->listed--;
	filter_tree_remove(&f->stream->find->listing, &f->in_listing);
}

/* 0; -1: no memory, and it may be there in part. */
static int
enter_listing(struct stream_filter *f)
{
	struct stream_find *find = f->stream->find;
	int rc;

	if (f->in_listing != NULL)
		return (0);
	rc = filter_tree_add_all(&find->listing, f->subjects, f->count, f, &f->in_listing);
	find->listed += f->in_listing != NULL;
	return (rc);
}

static void
forget(struct stream_filter *f)
{
	survey_free(f);
	filter_rows_free(f);
	list_clear(&f->list);
	search_clear(&f->next);
	search_clear(&f->tally.search);
	f->tally = (struct tally){ .valid = false };
	f->scanned = f->list_at = f->survey_cost = 0;
	f->epoch = f->stream->epoch;
	count_watchers(f);
	leave_listing(f);
}

bool
filter_is_all(struct stream_filter *f)
{
	const struct pattern *p = &f->stream->sums->pattern;

	if (f->pattern_version == p->version)
		return (f->all);
	f->pattern_version = p->version;
	if (covers(f, pattern_text(p)) != f->all) {
		f->all = !f->all;
		forget(f);
	}
	return (f->all);
}

bool
filter_begin(struct stream_filter *f)
{
	bool valid = f->epoch == f->stream->epoch;

	if (!valid)
		forget(f);
	f->began = steps_taken();
	return (valid);
}

enum result
filter_end(struct stream_filter *f, enum result result, struct err *err)
{
	count_watchers(f);
	if (!f->watches_appends && !f->watches_removals &&
	    (f->list.state != LIST_MADE || f->literals)) {
		leave_listing(f);
	} else if (enter_listing(f) != 0) {
		forget(f);
		return (is_unfinished(result) ? store_no_memory(err) : result);
	}
	return (result == RESULT_AGAIN ? store_unfinished(err) : result);
}

/* It keeps what the list has cost, so the next one is made only after as much reading. */
void
stream_filter_rest(struct stream_filter *f, uint64_t most)
{
	uint64_t list_at = f->list_at, survey_cost = f->survey_cost;

	if (f->in_listing == NULL || f->watches_appends || f->stream->find->listed <= most ||
	    filter_tree_most_alike(f->in_listing) <= most)
		return;
	forget(f);
	f->list_at = list_at;
	f->survey_cost = survey_cost;
}

/* ---- changes ---- */

static bool
tell(void *arg, void *item)
{
	const struct change *change = arg;
	struct stream_filter *f = item;

	/* Several of its subjects may match. */
	if (f->change == f->stream->find->changes || f->epoch != f->stream->epoch ||
	    (f->exact && !filter_matches(f, subject_text(change->sum))))
		return (true);
	f->change = f->stream->find->changes;
	steps_take(TELL_STEPS);
	if (change->appended && change->sum->count == 1 && f->list.state == LIST_MADE) {
		list_add(&f->list, subject_text(change->sum));
		/* It may be full of subjects that are gone. */
		if (f->list.state == LIST_BROAD)
			f->list.state = f->survey == NULL ? LIST_NONE : LIST_BROAD;
	}
	if (f->survey != NULL)
		census_change(&f->survey->census, change);
	if (f->rows != NULL)
		census_change(f->rows, change);
	search_change(&f->next, change);
	if (f->tally.valid) {
		tally_change(&f->tally, change);
		count_watchers(f);
	}
	return (true);
}

static void
tell_all(struct stream *s, struct change *change)
{
	s->find->changes++;
	(void)filter_tree_match(&s->find->listing, subject_text(change->sum), tell, change);
}

void
filters_see_append(struct stream *s, const struct subject_sum *sum, uint64_t seq)
{
	tell_all(s, &(struct change){ .sum = sum, .seq = seq, .appended = true });
}

void
filters_see_removal(struct stream *s, const struct subject_sum *sum, uint64_t seq)
{
	tell_all(s, &(struct change){ .sum = sum, .seq = seq });
}

/* ---- making ---- */

static void
copy_subjects(struct stream_filter *f, const struct str *subjects, unsigned n)
{
	char *text = (char *)(f->subjects + n);

	f->count = n;
	f->literals = true;
	for (unsigned i = 0; i < n; i++) {
		if (subjects[i].n > 0)
			memcpy(text, subjects[i].p, subjects[i].n);
		f->subjects[i] = (struct str){ .p = text, .n = subjects[i].n };
		text += subjects[i].n;
		f->literals &= f->exact || !subject_has_wildcard(subjects[i]);
	}
	f->literal = f->count == 1 && f->literals;
}

struct stream_filter *
stream_filter_new(struct stream *s, struct filters filters)
{
	const struct str everything = STR(">"), *subjects = filters.texts;
	unsigned n = filters.count;
	size_t bytes = sizeof(struct stream_filter);
	struct stream_filter *f;

	if (n == 0) {
		subjects = &everything;
		n = 1;
	}
	for (unsigned i = 0; i < n; i++)
		bytes += sizeof(*subjects) + subjects[i].n;
	f = calloc(1, bytes);
	if (f == NULL)
		return (NULL);
	f->stream = s;
	f->exact = filters.exact;
	f->subjects = (struct str *)(f + 1);
	f->epoch = s->epoch;
	copy_subjects(f, subjects, n);
	f->pattern_version = s->sums->pattern.version;
	f->all = covers(f, pattern_text(&s->sums->pattern));
	if (n <= COMPARED_MAX || tree_make(f) == 0)
		return (f);
	free(f);
	return (NULL);
}

void
stream_filter_free(struct stream_filter *f)
{
	if (f == NULL)
		return;
	forget(f);
	filter_tree_remove(&f->tree, &f->in_tree);
	free(f);
}
