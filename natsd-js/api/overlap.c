#include "config.h"

#include "common/base/steps.h"
#include "common/subject/subject.h"
#include "natsd-js/api/overlap.h"

struct search { /* the items of the tree point into the list */
	struct filter_tree tree;
	struct filter_entry *entries;
	uint64_t begun;
	enum overlap_rule rule;
	const struct str *subject, *other;
};

static bool
is_too_costly(uint64_t begun)
{
	return (steps_taken() - begun > OVERLAP_STEPS_MAX);
}

static bool
plant(struct search *s, const struct str *list, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (filter_tree_add(&s->tree, list[i], (void *)(uintptr_t)&list[i], &s->entries) != 0)
			return (false);
	s->begun = steps_taken();
	return (true);
}

static bool
consider(void *search, void *item)
{
	const struct str *other = item;
	struct search *s = search;

	if (other != s->subject && (s->other == NULL || other < s->other) &&
	    (s->rule == OVERLAP_SUBSET ? subject_subset(*s->subject, *other) :
	    other > s->subject && subject_collide(*other, *s->subject)))
		s->other = other;
	return (true);
}

/* A filter that covers another one matches it as if its wildcards were literal. */
static enum overlap_result
find_first(struct search *s, const struct str *list, unsigned n)
{
	if (!plant(s, list, n))
		return (OVERLAP_GAVE_UP);
	for (s->subject = list; s->subject < list + n; s->subject++) {
		(void)(s->rule == OVERLAP_SUBSET ? filter_tree_match : filter_tree_overlap)(&s->tree, *s->subject,
		    consider, s);
		if (s->other != NULL)
			return (OVERLAP_FOUND);
		if (is_too_costly(s->begun))
			return (OVERLAP_GAVE_UP);
	}
	return (OVERLAP_NONE);
}

enum overlap_result
overlap_first(const struct str *list, unsigned n, enum overlap_rule rule, unsigned *first, unsigned *other)
{
	struct search s = { .rule = rule };
	enum overlap_result r;

	if (n < 2)
		return (OVERLAP_NONE);
	STEPS_UNIT(r = find_first(&s, list, n); filter_tree_remove(&s.tree, &s.entries));
	if (r == OVERLAP_FOUND) {
		*first = (unsigned)(s.subject - list);
		*other = (unsigned)(s.other - list);
	}
	return (r);
}

static bool
is_self(void *self, void *item)
{
	return (self == item);
}

static enum overlap_result
find_in_tree(const struct filter_tree *tree, const struct str *list, unsigned n, void *self)
{
	uint64_t begun = steps_taken();

	for (unsigned i = 0; i < n; i++) {
		if (!filter_tree_overlap(tree, list[i], is_self, self))
			return (OVERLAP_FOUND);
		if (is_too_costly(begun))
			return (OVERLAP_GAVE_UP);
	}
	return (OVERLAP_NONE);
}

int
overlap_with_others(const struct filter_tree *tree, const struct json_strs *subjects, void *self,
    struct api_failure *why)
{
	enum overlap_result r;

	STEPS_UNIT(r = find_in_tree(tree, subjects->list, subjects->n, self));
	if (r == OVERLAP_GAVE_UP)
		return (api_fail(why, API_STREAM_INVALID_CONFIG, OVERLAP_TOO_COSTLY, NULL));
	return (r == OVERLAP_NONE ? 0 : api_fail(why, API_STREAM_SUBJECT_OVERLAP, NULL, NULL));
}
