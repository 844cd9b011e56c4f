/*
 * stream - `struct stream`: identity, counters and states.  docs/internals/store.md draws the states.
 *
 * Each layer above keeps its own state behind one pointer here, and defines that state in its own header.
 */
#ifndef NATSD_JS_STORE_CORE_STREAM_H
#define NATSD_JS_STORE_CORE_STREAM_H

#include "natsd-js/store/core/owner.h"
#include "natsd-js/store/core/timeline.h"

enum stream_readiness {
	STREAM_ONLINE,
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
	bool measured;	 /* see stream_measure_files */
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

/* stream_enter - gives a zeroed stream its identity, and makes it known to the store.  -1: no memory.
 * stream_leave - undoes that. */
int stream_enter(struct stream *, struct store *, uint64_t uid, int64_t created, struct str account, struct str name);
void stream_leave(struct stream *);

void stream_touch(struct stream *);			/* it is dirty */
void stream_untouch(struct stream *);
void stream_fence(struct stream *, const struct err *); /* unless it is offline */
int stream_folder(struct stream *, struct err *); /* a handle, to be closed; -1 */

/* stream_before_change - the running checkpoint gets the stream as it was at the cut. */
static inline void
stream_before_change(struct stream *s)
{
	if (s->store->uncut != NULL && s->dirty && s->dirty_since != s->store->cuts_begun)
		s->store->cut_now(s);
}

/* stream_count_in - a message is appended. */
static inline void
stream_count_in(struct stream *s, uint64_t seq, int64_t time, uint64_t bytes)
{
	s->messages++;
	s->bytes += bytes;
	s->last_seq = seq;
	timeline_add(&s->timeline, seq, s->last_time, time);
	s->last_time = time;
}

/* stream_count_out - a message is removed or lost. */
static inline void
stream_count_out(struct stream *s, uint64_t bytes)
{
	s->messages--;
	s->bytes -= bytes < s->bytes ? bytes : s->bytes;
}

/* stream_move_point - the next point has to name a new commit. */
static inline void
stream_move_point(struct stream *s)
{
	s->point_moves = true;
}

/* stream_recounted - the blocks have turned out to hold this much.
 * stream_ends_at - the stream's end moves without an append.
 * stream_void_filters - all that filters remember of the stream is outdated. */
void stream_recounted(struct stream *, uint64_t messages, uint64_t bytes);
void stream_ends_at(struct stream *, uint64_t seq, int64_t time);
void stream_void_filters(struct stream *);

/* stream_renew_state - the next checkpoint writes the state file anew.
 * stream_cut_done - a job has all changes so far.
 * stream_written - that job has succeeded, so a fence falls.
 * stream_writes_fail - the stream is retried or stuck until then. */
void stream_renew_state(struct stream *);
void stream_cut_done(struct stream *);
void stream_written(struct stream *, uint64_t commit);
void stream_writes_fail(struct stream *, enum stream_writes next);

/* stream_found_folder - opening has learnt this about the folder.
 * stream_found_point - opening has read all changes up to this commit from files.
 * stream_go_offline - opening has failed for this reason. */
void stream_found_folder(struct stream *, enum stream_folder folder);
void stream_found_point(struct stream *, uint64_t commit);
void stream_go_offline(struct stream *, const struct err *err);

/* stream_hide - the stream is being restored.
 * stream_backdate - its backup says when it was created.
 * stream_show - the restore is complete. */
void stream_hide(struct stream *);
void stream_backdate(struct stream *, int64_t created);
void stream_show(struct stream *);

#endif
