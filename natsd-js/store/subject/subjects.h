/*
 * subjects - what a stream holds by subject: how many messages, the first and the last of them; as
 * much of it as is in memory (sums.h has the rest).
 *
 * A sum that changed is dirty until it was set apart for the disk; one whose count is 0 says that
 * the subject is gone, until the disk knows.  One owner.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUBJECTS_H
#define NATSD_JS_STORE_SUBJECT_SUBJECTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#include "common/base/result.h"
#include "common/base/str.h"
#include "natsd-js/store/block/contents.h"
#include "natsd-js/store/subject/prefixes.h"

struct subject_sum {
	struct prefix_link link; /* must be first */
	LIST_ENTRY(subject_sum) dirty_link;
	uint64_t first, last, count;
	uint64_t tag; /* subject_tag() */
	uint32_t cut; /* in which it was last set apart; 0: never */
	uint16_t len;
	bool first_old, last_old; /* first, last were removed: a bound, to be looked up again */
	bool dirty;
	bool behind; /* only what came since the disk was asked: that has the rest of it */
	char text[];
};

struct subjects {
	struct id_table sums; /* by the keyed half of their tags */
	struct prefixes prefixes;
	struct subject_sum *recent; /* that was found or added last; NULL */
	bool repeated;		    /* twice in a row */
	size_t bytes; /* of all sums and prefixes */
	LIST_HEAD(, subject_sum) dirty_list, behind_list; /* a sum that is behind is dirty, too */
	size_t dirty, behind;				  /* how many */
	size_t hand; /* where the next one to give up is looked for */
	size_t trim_to, trim_left; /* bytes that may stay; sums that are still to be looked at */
	uint64_t count; /* subjects with messages, in memory or not */
	bool sweeping;	/* this trim gives up the sums without messages, even below trim_to */
	bool partial;	/* some are not in memory */
};

static inline struct str
subject_text(const struct subject_sum *s)
{
	return ((struct str){ .p = s->text, .n = s->len });
}

/* subject_is_indexed - the index has this sum as it is, if it has all up to cut `landed`. */
static inline bool
subject_is_indexed(const struct subject_sum *s, uint32_t landed)
{
	return (!s->dirty && s->cut <= landed);
}

/* subject_set_bounds - a search has found the exact first and last sequence. */
static inline void
subject_set_bounds(struct subject_sum *s, uint64_t first, uint64_t last)
{
	s->first = first;
	s->last = last;
	s->first_old = s->last_old = false;
}

/* subjects_find - one that is in memory, gone or not. */
struct subject_sum *subjects_find(const struct subjects *, struct str subject);

/* subjects_recent - the same, for one that is likely to be that of the last append.
 * subjects_get - for an append: finds it, or adds it and says so; NULL: no memory. */
struct subject_sum *subjects_recent(const struct subjects *, struct str subject);
struct subject_sum *subjects_get(struct subjects *, struct str subject, bool *added);

/* subjects_add - one that is not in memory, with no messages; NULL: no memory.
 * subjects_forget - out of memory; frees it. */
struct subject_sum *subjects_add(struct subjects *, struct str subject);
void subjects_forget(struct subjects *, struct subject_sum *);

/* subjects_count_in, subjects_count_out - a message of it was added, removed. */
void subjects_count_in(struct subjects *, struct subject_sum *, uint64_t seq);
void subjects_count_out(struct subjects *, struct subject_sum *, uint64_t seq);
void subjects_changed(struct subjects *, struct subject_sum *); /* it is dirty */
void subjects_clean(struct subjects *, struct subject_sum *);	/* not any more */

/* subjects_behind - it lacks what the index has, or no longer does.  Either way it is dirty. */
void subjects_behind(struct subjects *, struct subject_sum *, bool behind);

/*
 * subjects_trim_begin - sums are to be given up until they take at most `bytes`.
 * subjects_sweep_begin - likewise all those without messages; false: too few are.
 * subjects_trim - gives up those of which the disk knows everything up to cut `landed`.
 */
void subjects_trim_begin(struct subjects *, size_t bytes);
bool subjects_sweep_begin(struct subjects *);
enum result subjects_trim(struct subjects *, uint32_t landed);

void subjects_clear(struct subjects *, struct discarded **); /* leaves it empty */

#endif
