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
	WRITES_RETRIED, /* its last checkpoint failed; the next one tries new files */
	WRITES_STUCK,	/* checkpoints skip it until a trial write succeeds */
};

enum stream_folder {
	FOLDER_NONE,	      /* no folder yet; the stream's first checkpoint creates it */
	FOLDER_MADE,	      /* the folder exists and is synced */
	/* At opening: the stream had no folder when the list of streams was written, but may have
	 * one by now. */
	FOLDER_UNCHECKED,
	/* at opening: no folder exists, so the stream must be rebuilt from the journal */
	FOLDER_AWAITS_REPLAY,
};

struct stream {
	struct store *store;
	struct stream *next_all, *prev_all;
	struct stream *next_dirty, **prev_dirty;
	uint64_t dirty_since; /* how many checkpoints had begun at its first unwritten change */
	uint64_t uid;
	int64_t created;
	struct str account, name; /* one allocation, at account.p */

	enum stream_readiness state;
	enum stream_writes writes;
	enum stream_folder folder;
	bool hidden;	 /* it is being restored: no lookup finds it, and a restart removes it */
	bool is_new;	 /* it was created or restored since the store was opened */
	bool packed;	 /* its blocks are compressed, even if those of other streams are not */
	/* The stream's real size on disk matters, because it has max_bytes.  If the store has any
	 * compressed or encrypted files, this stream's files are then measured even with its own
	 * compression off, since its older files may be compressed. */
	bool measured;
	char fence[160]; /* why the stream refuses messages; empty: it accepts them */
	int fence_sys;	 /* the errno of the fault for which the stream refuses messages */

	uint64_t last_seq;
	int64_t last_time;
	struct timeline timeline;
	uint64_t messages, bytes;
	uint64_t epoch; /* incremented to invalidate the search results that filters cache */

	bool dirty;	       /* it has changes for a checkpoint, and is linked by next_dirty */
	bool state_whole;      /* the next checkpoint writes its state file anew */
	uint64_t point_commit; /* its files hold all changes up to this commit */
	/* The stream has changed or lost messages since its last checkpoint, so the next checkpoint
	 * records a newer commit number (point_commit) in the stream's state file. */
	bool point_moves;
	struct stream_job *job; /* its part of the running checkpoint; NULL: none */

	store_told *told; /* callback for removed messages; may be NULL */
	void *told_arg;

	struct block_list *blocks;
	struct stream_sums *sums;
	struct stream_find *find;
	struct stream_keep *keep;
	struct ids *ids; /* message ids, to detect duplicates; NULL: it never had any */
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

/* stream_is_young - while the store opens: whether the stream may be so new that no checkpoint has
 * made its folder yet. */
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

/* stream_ready - RESULT_OK, or RESULT_ERROR with the reason if the stream is offline. */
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

void stream_touch(struct stream *); /* marks it as changed, for the next checkpoint */
void stream_untouch(struct stream *);
/* stream_fence - makes the stream refuse messages with this error, unless it is offline already. */
void stream_fence(struct stream *, const struct err *);
/* stream_folder - opens the stream's folder.  Returns a handle that the caller closes, or -1. */
int stream_folder(struct stream *, struct err *);

/* stream_before_change - call it before any change.  If the running checkpoint has not captured the
 * stream yet, it does so now. */
static inline void
stream_before_change(struct stream *s)
{
	if (s->store->uncut != NULL && s->dirty && s->dirty_since != s->store->cuts_begun)
		s->store->cut_now(s);
}

/* stream_count_in - updates the stream's totals, last sequence and timestamps for an appended
 * message. */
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

/* stream_move_point - makes the next checkpoint advance point_commit, the number of the last commit
 * whose changes are all in the stream's files. */
static inline void
stream_move_point(struct stream *s)
{
	s->point_moves = true;
}

/*
 * stream_recounted - sets the totals, after the blocks were counted anew.
 * stream_ends_at - sets the last sequence and time, without an append.
 * stream_void_filters - invalidates the search results that filters have cached.
 */
void stream_recounted(struct stream *, uint64_t messages, uint64_t bytes);
void stream_ends_at(struct stream *, uint64_t seq, int64_t time);
void stream_void_filters(struct stream *);

/*
 * stream_renew_state - has the next checkpoint rewrite the whole state file.
 * stream_cut_done - a checkpoint has captured all changes so far.
 * stream_written - that checkpoint has written them, so the stream accepts messages again.
 * stream_writes_fail - sets WRITES_RETRIED or WRITES_STUCK, until a checkpoint succeeds.
 */
void stream_renew_state(struct stream *);
void stream_cut_done(struct stream *);
void stream_written(struct stream *, uint64_t commit);
void stream_writes_fail(struct stream *, enum stream_writes next);

/*
 * For use while the store opens.
 * stream_found_folder - sets the state of the stream's folder.
 * stream_found_point - the stream's files hold all changes up to this commit.
 * stream_go_offline - its files could not be read, for this reason.
 */
void stream_found_folder(struct stream *, enum stream_folder folder);
void stream_found_point(struct stream *, uint64_t commit);
void stream_go_offline(struct stream *, const struct err *err);

/*
 * stream_hide - marks the stream as being restored: no lookup finds it, and a restart removes it.
 *
 * stream_backdate - sets its creation time to that from its backup.
 *
 * stream_show - undoes stream_hide when the restore is complete.
 */
void stream_hide(struct stream *);
void stream_mark_new(struct stream *); /* for stream_is_new() */
void stream_backdate(struct stream *, int64_t created);
void stream_show(struct stream *);

#endif
