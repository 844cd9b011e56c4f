/*
 * stream - `struct stream`: identity, counters and states.  docs/store.md draws the states.
 *
 * Each layer above keeps its own state behind one pointer here, and defines that state in its own header.
 */
#ifndef NATSD_JS_STORE_CORE_STREAM_H
#define NATSD_JS_STORE_CORE_STREAM_H

#include "natsd-js/store/core/owner.h"
#include "natsd-js/store/core/timeline.h"

enum stream_readiness {
	STREAM_ONLINE,
	STREAM_UNREAD,	/* only its entry in the catalogue is known so far */
	STREAM_OFFLINE, /* its files could not be read, and are left alone */
};

enum stream_writes {
	WRITES_GOOD,
	WRITES_RETRIED, /* its last job failed; the next checkpoint tries other files */
	WRITES_STUCK,	/* checkpoints leave it out until a probe succeeds */
};

enum stream_folder {
	FOLDER_NONE,	      /* the first checkpoint makes it */
	FOLDER_MADE,	      /* and durable */
	FOLDER_UNCHECKED,     /* opening: the catalogue says that it may have none yet */
	FOLDER_AWAITS_REPLAY, /* opening: it has none, so the journal must hold its creation */
};

struct stream {
	struct store *store;
	struct stream *next_all, *prev_all;
	struct stream *next_dirty, **prev_dirty;
	uint64_t dirty_since; /* the store's cuts_begun then */
	uint64_t uid;
	int64_t created;
	struct str account, name; /* one allocation, at account.p */

	enum stream_readiness state;
	enum stream_writes writes;
	enum stream_folder folder;
	bool hidden;	 /* it is being restored: no lookup finds it, and a restart removes it */
	bool packed;	 /* its blocks are compressed, even if those of other streams are not */
	char fence[160]; /* why it takes no messages; empty: it does */
	int fence_sys;	 /* errno of that */

	uint64_t last_seq;
	int64_t last_time;
	struct timeline timeline;
	uint64_t messages, bytes;
	uint64_t epoch; /* changes when all that filters remember becomes void */

	bool dirty;	       /* in the owner's list of those */
	bool state_whole;      /* the next checkpoint writes its state file anew */
	uint64_t point_commit; /* its files hold all changes up to this commit */
	bool point_moves;      /* since its last cut it has put journal records, or lost messages */
	struct stream_job *job; /* of the running checkpoint; NULL: none */

	store_told *told; /* is told of removals; NULL: nobody */
	void *told_arg;

	struct block_list *blocks;
	struct stream_sums *sums;
	struct stream_find *find;
	struct stream_keep *keep;
	struct ids *ids; /* NULL: it never had any */
	struct stream_removal *removal;
	struct smalls *smalls;
	struct compaction *compaction;
	struct stream_files *files;
	struct stream_recovery *recovery;
};

static inline bool
stream_is_offline(const struct stream *s)
{
	return (s->state == STREAM_OFFLINE);
}

static inline bool
stream_is_unread(const struct stream *s)
{
	return (s->state == STREAM_UNREAD);
}

static inline bool
stream_is_stuck(const struct stream *s)
{
	return (s->writes == WRITES_STUCK);
}

static inline bool
stream_has_folder(const struct stream *s)
{
	return (s->folder == FOLDER_MADE || s->folder == FOLDER_UNCHECKED);
}

/* stream_is_young - opening has not found out yet whether it has files. */
static inline bool
stream_is_young(const struct stream *s)
{
	return (s->folder == FOLDER_UNCHECKED || s->folder == FOLDER_AWAITS_REPLAY);
}

static inline bool
stream_packed(const struct stream *s)
{
	return (s->packed || s->store->options.packed);
}

/* stream_ready - RESULT_OK; RESULT_ERROR: it is offline, and why.  What it holds is not known then. */
static inline enum result
stream_ready(const struct stream *s, struct err *err)
{
	if (stream_is_offline(s))
		err_set(err, "%s", s->fence);
	return (stream_is_offline(s) ? RESULT_ERROR : RESULT_OK);
}

void stream_touch(struct stream *);			/* it is dirty */
void stream_fence(struct stream *, const struct err *); /* unless it is offline */
void stream_unfence(struct stream *);
int stream_folder(struct stream *, struct err *); /* a handle, to be closed; -1 */

/* stream_before_change - the running checkpoint gets the stream as it was at the cut. */
static inline void
stream_before_change(struct stream *s)
{
	if (s->store->uncut != NULL && s->dirty && s->dirty_since != s->store->cuts_begun)
		s->store->cut_now(s);
}

#endif
