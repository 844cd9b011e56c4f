/*
 * walk - visits the subjects of a stream that match a tree of filters, in slices.
 *
 * It descends the filters beside the subjects, token by token: first those in memory, then those in
 * the index.  Every subject that matches and has messages throughout is visited at least once, with
 * its sum of that moment, whatever happens to the stream between the slices.  In no order.
 *
 * Descending costs a cache miss for each token.  So a walk whose filters turn out to exclude little starts over and
 * *sweeps*: it compares every subject, in the order of the hash table and then of the index.
 */
#ifndef NATSD_JS_STORE_FIND_WALK_H
#define NATSD_JS_STORE_FIND_WALK_H

#include "common/subject/filter_tree.h"
#include "natsd-js/store/subject/sums.h"
#include "natsd-js/store/store.h"

struct walk;

/* May not change the stream or look up sums.  false: the call of walk_run ends; with a tree, perhaps
 * after further visits. */
typedef bool walk_visit(void *arg, struct str subject, const struct sum *);

/*
 * walk_new - the tree is borrowed and may not change; NULL for it: all subjects.  NULL: no memory.
 *	`only` is FILTER_ALL, or the tree's single filter, which is faster to compare.
 * walk_free - before its stream goes; NULL is fine.
 * walk_run - goes on.  RESULT_OK: it has ended.  RESULT_AGAIN: the slice is over, steps_taken() has reached
 *	`until`, or the visitor said false.  RESULT_NONE: the stream's epoch has changed, and the walk is void.
 *	RESULT_ERROR: a subject cannot be read.
 */
struct walk *walk_new(struct stream *, const struct filter_tree *, struct filter only, walk_visit *, void *arg);
void walk_free(struct walk *);
enum result walk_run(struct walk *, uint64_t until, struct err *);

/*
 * A sweep's position tells which subjects it has visited, so a caller that counts need not remember them.
 * walk_sweeps - the sweep has begun.  walk_run returns RESULT_AGAIN at that point.
 * walk_will_pass - during a visit: walk_has_passed will be true of this subject when walk_run returns.
 * walk_has_passed - between two runs: the subject is not visited any more.  It was, if it matches and has had messages throughout.
 */
bool walk_sweeps(const struct walk *);
bool walk_will_pass(const struct walk *, struct str subject);
bool walk_has_passed(const struct walk *, struct str subject);

#endif
