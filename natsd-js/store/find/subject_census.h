/*
 * subject_census - a table with one row for each subject that matches a filter, built in slices
 * while the stream changes.
 *
 * A scan finds the subjects, and the caller reports each append or removal on a matching one.
 * Whichever comes first adds the row, with the subject's present message count and sequences; later
 * changes update it.  So when the scan ends, the rows describe the stream as it is then.
 *
 * If the caller keeps no data in the rows (row_bytes is 0), a row only prevents counting its
 * subject twice.  Where the scan's position suffices for that, no row is made, and the callbacks
 * get NULL.
 */
#ifndef NATSD_JS_STORE_FIND_SUBJECT_CENSUS_H
#define NATSD_JS_STORE_FIND_SUBJECT_CENSUS_H

#include "common/base/arena.h"
#include "natsd-js/store/subject/subjects.h"
#include "natsd-js/store/find/walk.h"

struct change { /* The append or removal of one message, and its effect on the message's subject. */
	/* The subject's message count and sequences after the change. */
	const struct subject_sum *sum;
	uint64_t seq;
	bool appended; /* true: message `seq` was appended; false: it was removed */
};

struct census_kind {
	/* Size of the caller's data for each subject, which starts zeroed; a multiple of 8. */
	size_t row_bytes;
	/* Called once for each matching subject.  Returning false ends the present call of
	 * census_run(). */
	bool (*add)(void *arg, void *row, struct str subject, const struct sum *);
	void (*update)(void *arg, void *row, const struct change *);
	/* Only if row_bytes is 0: discards the caller's totals, since add() will be called again
	 * for all subjects. */
	void (*reset)(void *arg);
};

struct census {
	const struct census_kind *kind;
	void *arg;
	/* The stream whose subjects are counted; NULL until counting begins. */
	struct stream *stream;
	struct walk *walk; /* the scan over the stream's subjects; NULL once it has ended */
	struct id_table rows;
	struct arena memory;
	bool failed; /* out of memory; the callbacks may set it */
};

/*
 * census_begin - starts collecting a row for each subject that matches the filters, which are as
 * for walk_new.  Returns 0, or -1 without memory; call census_end in both cases.
 *
 * census_run - collects for one slice; `until` and the result are as for walk_run.
 *
 * census_text - returns a row's subject, given the size of the row.
 */
int census_begin(struct census *, struct stream *, const struct filter_tree *, struct filter only,
    const struct census_kind *, void *arg);
void census_end(struct census *);
enum result census_run(struct census *, uint64_t until, struct err *);
void census_change(struct census *, const struct change *);
struct str census_text(const void *row, size_t row_bytes);

#endif
