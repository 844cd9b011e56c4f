/*
 * subject_census - one row for each subject that matches a filter, collected in slices and kept up to date.
 *
 * A walk finds the subjects, and the owner passes on every change of a matching one.  Whichever comes
 * first adds the row, with the subject's sum of that moment; later changes update it.  So once the
 * walk has ended, the rows describe the stream as it is, however it changed meanwhile.
 *
 * Rows of no bytes only say that a subject is counted.  They are left out where the walk can tell that, and the callbacks get NULL.
 */
#ifndef NATSD_JS_STORE_FIND_SUBJECT_CENSUS_H
#define NATSD_JS_STORE_FIND_SUBJECT_CENSUS_H

#include "common/base/arena.h"
#include "natsd-js/store/subject/subjects.h"
#include "natsd-js/store/find/walk.h"

struct change { /* of one subject */
	const struct subject_sum *sum; /* after it */
	uint64_t seq;
	bool appended; /* else removed */
};

struct census_kind {
	size_t row_bytes; /* the caller's, zeroed at first; a multiple of 8 */
	/* false: the call of census_run ends. */
	bool (*add)(void *arg, void *row, struct str subject, const struct sum *);
	void (*update)(void *arg, void *row, const struct change *);
	void (*reset)(void *arg); /* with rows of no bytes: all subjects will be added again */
};

struct census {
	const struct census_kind *kind;
	void *arg;
	struct stream *stream; /* NULL: it was not begun */
	struct walk *walk; /* NULL: it has ended */
	struct id_table rows;
	struct arena memory;
	bool failed; /* out of memory; the callbacks may set it */
};

/*
 * census_begin - with the filters as for walk_new.  0; -1: no memory.  census_end follows in both cases.
 * census_run - as walk_run.
 * census_text - the subject of a row of that size.
 */
int census_begin(struct census *, struct stream *, const struct filter_tree *, struct filter only,
    const struct census_kind *, void *arg);
void census_end(struct census *);
enum result census_run(struct census *, uint64_t until, struct err *);
void census_change(struct census *, const struct change *);
struct str census_text(const void *row, size_t row_bytes);

#endif
