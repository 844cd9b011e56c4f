/*
 * small - keys and values beside the messages of a stream.
 */
#ifndef NATSD_JS_STORE_CHANGE_SMALL_H
#define NATSD_JS_STORE_CHANGE_SMALL_H

#include <sys/queue.h>

#include "common/base/tree.h"
#include "natsd-js/store/core/stream.h"

struct small {
	struct tree_node node; /* must be first */
	LIST_ENTRY(small) change; /* among those that the state file lacks */
	struct str key, value;	  /* in text */
	uint32_t holders;	  /* the stream, and snapshots */
	bool changed, gone;	  /* gone: in the tree of that name */
	char text[];
};

struct smalls {
	struct tree live, gone; /* by key; the latter until the state file knows */
	LIST_HEAD(, small) changed;
};

/* small_is_listed - the catalogue says it, too. */
bool small_is_listed(struct str key);
int small_set(struct stream *, struct str key, struct str value);
void small_unset(struct stream *, struct str key);
void small_free(struct stream *);
/* small_drop - one holder less.  small_written - the state file has all changes. */
void small_drop(struct small *);
void small_written(struct stream *);

#endif
