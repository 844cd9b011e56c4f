/*
 * overlap - compares lists of subjects through a tree, in about linear time.
 *
 * Lists with many wildcards in different places still take quadratic time, so a comparison gives up after
 * OVERLAP_STEPS_MAX, which 100,000 ordinary subjects stay below.
 */
#ifndef NATSD_JS_API_OVERLAP_H
#define NATSD_JS_API_OVERLAP_H

#include "common/json/json_record.h"
#include "common/subject/filter_tree.h"
#include "natsd-js/api/api_error.h"

#define OVERLAP_STEPS_MAX 2000000u
#define OVERLAP_TOO_COSTLY "too many subjects with wildcards in different places"

enum overlap_rule {
	OVERLAP_COLLIDE, /* a later one has a subject in common with it */
	OVERLAP_SUBSET,	 /* any other one covers it */
};

enum overlap_result { OVERLAP_NONE, OVERLAP_FOUND, OVERLAP_GAVE_UP };

/* overlap_first - the first subject of the list that breaks the rule, and the first other one with which
 * it does.  Lack of memory is OVERLAP_GAVE_UP too. */
enum overlap_result overlap_first(const struct str *, unsigned n, enum overlap_rule, unsigned *first,
    unsigned *other);

/* overlap_with_others - of a stream's subjects with those of the tree's items but `self`.  0; -1: why. */
int overlap_with_others(const struct filter_tree *, const struct json_strs *, void *self, struct api_failure *);

#endif
