/*
 * filter - which subjects somebody means.
 *
 * A publisher may use `*` and `>` as tokens, so the text of a subject can look like that of a filter.  A subject is a plain
 * struct str.  It becomes a filter only by filter_only(), which gives those tokens no meaning.  Texts are borrowed.
 */
#ifndef COMMON_SUBJECT_FILTER_H
#define COMMON_SUBJECT_FILTER_H

#include "common/subject/subject.h"

struct filter { /* zeroed: all subjects */
	struct str text;
	bool exact; /* the text is a subject */
};

struct filters { /* any of several; zeroed: all subjects */
	const struct str *texts;
	unsigned count;
	bool exact;
};

#define FILTER_ALL ((struct filter){ .exact = false })
#define FILTERS_ALL ((struct filters){ .count = 0 })

/* filter_parse, filters_parse - of texts that were given as filters: their wildcards count. */
static inline struct filter
filter_parse(struct str text)
{
	return ((struct filter){ .text = text });
}

static inline struct filters
filters_parse(const struct str *texts, size_t count)
{
	return ((struct filters){ .texts = texts, .count = (unsigned)count });
}

/* filter_only - that one subject, whatever its tokens are. */
static inline struct filter
filter_only(struct str subject)
{
	return ((struct filter){ .text = subject, .exact = true });
}

static inline bool
filter_is_any(struct filter f)
{
	return (f.text.n == 0 && !f.exact);
}

/* FILTERS_OF - a list of one filter, valid until the end of the enclosing block.  Evaluates it several times. */
#define FILTERS_OF(f) ((struct filters){ (const struct str[]){ (f).text }, !filter_is_any(f), (f).exact })

static inline struct filter
filters_at(struct filters list, unsigned i)
{
	return ((struct filter){ list.texts[i], list.exact });
}

/* filter_is_literal - it takes one subject, which is its text. */
static inline bool
filter_is_literal(struct filter f)
{
	return (f.exact || (f.text.n > 0 && !subject_has_wildcard(f.text)));
}

static inline bool
filter_takes(struct filter f, struct str subject)
{
	return (f.exact ? str_eq(f.text, subject) : f.text.n == 0 || subject_matches(subject, f.text));
}

/* filter_covers - the first takes every subject that the second does.  A `>` before its last token is no wildcard. */
static inline bool
filter_covers(struct filter f, struct filter part)
{
	if (part.exact)
		return (filter_takes(f, part.text));
	if (f.exact)
		return (filter_is_literal(part) && str_eq(f.text, part.text));
	return (f.text.n == 0 || (subject_subset(part.text.n == 0 ? STR(">") : part.text, f.text) && subject_valid_sub(f.text)));
}

#endif
