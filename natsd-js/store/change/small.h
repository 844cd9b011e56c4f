/*
 * small - the key-value state that is stored with a stream, such as its configuration and its
 * consumers.  One key with its value is a `struct small`.
 */
#ifndef NATSD_JS_STORE_CHANGE_SMALL_H
#define NATSD_JS_STORE_CHANGE_SMALL_H

#include "common/base/tree.h"
#include "natsd-js/store/base/record.h"
#include "natsd-js/store/change/residue.h"
#include "natsd-js/store/core/stream.h"

struct small {
	struct tree_node node; /* must be first */
	struct str key, value; /* both point into `text` */
	struct small *next;    /* links outdated entries that a checkpoint may still be reading */
	uint32_t place;	       /* index in smalls.list */
	/*
	 * How many checkpoints had begun to read the stream's keys and values (smalls.holds) when
	 * this entry was created.  If none has begun since, no checkpoint can be reading this
	 * entry.
	 */
	uint32_t born;
	char text[];
};

/* The keys and values that one checkpoint writes to the stream's state file. */
struct small_batch {
	struct small **list;
	uint32_t live, count; /* the entries from index `live` on are deleted keys */
	/* Total size of the entries when encoded as records of the state file. */
	size_t bytes;
};

struct smalls {
	/* The entries, ordered by key.  A deleted key stays in `gone` until a checkpoint records
	 * the deletion in the stream's state file. */
	struct tree live, gone;
	/* All entries: first the unchanged ones, then the changed ones from changed_from, then the
	 * deleted ones from gone_from. */
	struct small **list;
	uint32_t changed_from, gone_from, count, room;
	/* Encoded sizes: of all live entries; of the changed and the deleted ones. */
	size_t live_bytes, changed_bytes;
	struct small_hold *hold;	  /* set while a checkpoint reads the entries */
	/* How many times a checkpoint has begun to read the stream's key-value entries. */
	uint32_t holds;
	struct residue residue;
};

/* small_is_in_catalogue - whether the key's value is also stored in the catalogue, the list of all
 * streams. */
bool small_is_in_catalogue(struct str key);
int small_set(struct stream *, struct str key, struct str value);
void small_unset(struct stream *, struct str key);
void small_free(struct stream *);
/* small_written - marks all keys as unchanged, once a checkpoint has taken the changes. */
void small_written(struct stream *);

/*
 * small_batch - all live entries if `whole`, else the changed ones.  Valid until the next change.
 */
struct small_batch small_batch(const struct stream *, bool whole);
struct record small_record(const struct small *, bool gone);

/*
 * small_hold - lets the checkpoint thread read a batch of keys and values.  Only the list of
 * pointers is copied; until small_release(), the entries that exist now are neither changed nor
 * freed, even if the stream is deleted.  NULL: no memory, or an earlier hold is not released.
 */
struct small_hold *small_hold(struct stream *, struct small_batch *);
void small_release(struct small_hold *); /* accepts NULL */

#endif
