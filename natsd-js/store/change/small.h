/*
 * small - keys and values beside the messages of a stream.
 */
#ifndef NATSD_JS_STORE_CHANGE_SMALL_H
#define NATSD_JS_STORE_CHANGE_SMALL_H

#include "common/base/tree.h"
#include "natsd-js/store/base/record.h"
#include "natsd-js/store/change/residue.h"
#include "natsd-js/store/core/stream.h"

struct small {
	struct tree_node node; /* must be first */
	struct str key, value; /* in text */
	struct small *next;    /* among those that only a hold keeps */
	uint32_t place;	       /* in the list */
	uint32_t born;	       /* after so many holds */
	char text[];
};

/* What a batch of the state file says. */
struct small_batch {
	struct small **list;
	uint32_t live, count; /* those from `live` on are gone */
	size_t bytes;	      /* of their records */
};

struct smalls {
	struct tree live, gone; /* by key; the latter until the state file knows */
	struct small **list;	/* of both: those that the state file has, those that it lacks, those that are gone */
	uint32_t changed_from, gone_from, count, room;
	size_t live_bytes, changed_bytes; /* of records; the latter with those that are gone */
	struct small_hold *hold;	  /* NULL: none */
	uint32_t holds;			  /* so far */
	struct residue residue;
};

/* small_is_listed - the catalogue says it, too. */
bool small_is_listed(struct str key);
int small_set(struct stream *, struct str key, struct str value);
void small_unset(struct stream *, struct str key);
void small_free(struct stream *);
/* small_written - the state file has all changes. */
void small_written(struct stream *);

/* small_batch - all that are live, or the changes; good until the next one. */
struct small_batch small_batch(const struct stream *, bool whole);
struct record small_record(const struct small *, bool gone);

/*
 * small_hold - replaces the batch's list by a copy that another thread may read.  Until small_release, the keys and
 *	values that exist now neither change nor are freed, even with their stream.  It visits none of them.
 *	NULL: no memory, or the stream has a hold already.
 */
struct small_hold *small_hold(struct stream *, struct small_batch *);
void small_release(struct small_hold *); /* NULL is fine */

#endif
