/*
 * find - lookups, counts and listings by filter, as the other layers see them.
 */
#ifndef NATSD_JS_STORE_FIND_FIND_H
#define NATSD_JS_STORE_FIND_FIND_H

#include "common/subject/filter_tree.h"
#include "natsd-js/store/subject/stream_sums.h"

struct stream_find {
	struct filter_tree listing; /* filters that are told of changes */
	uint32_t listed;	    /* how many they are */
	uint64_t changes;	    /* that they were told of */
	uint32_t append_watchers, removal_watchers; /* those that need every such change */
	uint64_t misled_to; /* the sequence at which a wrong sum last caused a recount */
	struct digest *digests;			    /* unfinished ones; NULL: there never were any */
};

struct store_find {
	struct page *listings; /* of subjects, that will be asked for again */
	size_t census_rows;    /* of all running censuses */
};

/* filter.c: a message was appended or removed, and its sum is up to date */
void filters_see_append(struct stream *, const struct subject_sum *, uint64_t seq);
void filters_see_removal(struct stream *, const struct subject_sum *, uint64_t seq);

/* find.c: first and last of a subject made exact again */
enum result subject_settle(struct stream *, struct subject_sum *, struct err *);

/* find_page.c: frees the listings and digests of a stream; drops the listings that nobody has asked for lately */
void stream_find_free(struct stream *);
void pages_tend(struct store *, struct mono now);

#endif
