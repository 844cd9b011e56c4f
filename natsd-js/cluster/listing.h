/*
 * listing - reads a snapshot of the meta group in slices: compressed JSON, an array of streams with their
 * consumers.  All of it is checked before the first assignment is returned.  Pure.
 */
#ifndef NATSD_JS_CLUSTER_LISTING_H
#define NATSD_JS_CLUSTER_LISTING_H

#include "common/base/result.h"
#include "common/s2/s2.h"
#include "natsd-js/catalog/assignment.h"

struct listed_stream {
	struct str object, consumers; /* the second is an array inside the first, or empty */
};

struct meta_listing { /* zeroed at first */
	enum { LISTING_NEW, LISTING_PACKED, LISTING_STREAMS, LISTING_STREAM, LISTING_CONSUMERS, LISTING_CHECKED } stage;
	struct s2_progress unpacked;
	struct buf text;
	size_t at;		     /* up to which that is checked */
	bool continues;		     /* the array or object at hand has had an element */
	struct listed_stream stream; /* at hand, while checking and while reading */
	struct buf streams;	     /* struct listed_stream */
	size_t stream_at, consumer_at;
};

/* listing_check - a slice.  RESULT_ERROR: the snapshot is malformed. */
enum result listing_check(struct meta_listing *, struct str snapshot);

/* After that, these return false at the end.  *as is for the caller to free; NULL: it is malformed.
 * listing_next_consumer - of the stream that was returned last, whose names it gets. */
bool listing_next_stream(struct meta_listing *, struct assignment **as);
bool listing_next_consumer(struct meta_listing *, const struct assignment *stream, struct assignment **as);

void listing_free(struct meta_listing *); /* and zeroes it */

#endif
