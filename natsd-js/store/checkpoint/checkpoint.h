/*
 * checkpoint - writes the changes that only the journal holds to the streams' blocks and state
 * files, and to the catalogue, the file that lists the streams.
 */
#ifndef NATSD_JS_STORE_CHECKPOINT_CHECKPOINT_H
#define NATSD_JS_STORE_CHECKPOINT_CHECKPOINT_H

#include "natsd-js/store/checkpoint/job.h"
#include "natsd-js/store/core/errands.h"

/* Interval between checkpoints while erased messages wait to be overwritten in the journal. */
#define WIPE_MS 20

/* What a checkpoint does with the journal records of streams whose files cannot be written. */
enum stuck_records {
	STUCK_RECORDS_NONE,
	/* The records of unwritable streams stay in the journal, so its space is not released. */
	STUCK_RECORDS_HELD,
	/* The journal records of streams whose files cannot be written are copied to natsd/kept/,
	 * so that the journal can release their space. */
	STUCK_RECORDS_COPIED,
};

/* One struct store's encoded entries for the catalogue, the file that lists all streams. */
struct catalogue_part {
	struct buf entries;
	uint32_t count;
};

struct checkpoint {
	/* This store's entries as last written to the catalogue; guarded by store_shared.lock. */
	struct catalogue_part catalogue;
	struct errands *errands;
	struct job_place place;

	/* The running or latest checkpoint; its phase is in struct store. */
	struct mono begun_at;
	/*
	 * The last commit that the running checkpoint includes, in two numberings: `ticket` counts
	 * the commits that this thread has submitted, and `commit` is the number in the journal,
	 * which all threads share.
	 */
	uint64_t ticket, commit;
	struct mono sent_at;	 /* when its work was handed to the checkpoint thread */
	enum stuck_records stuck_records;
	bool has_tried_rescue; /* the last checkpoint with stuck records copied them because of a lost sync */
	/* The next checkpoint is delayed, because it would achieve little: some streams cannot be
	 * written, and nothing was committed since the previous one. */
	bool futile;
	/* The running checkpoint erases messages that the journal may hold too, so the journal is
	 * overwritten afterwards. */
	bool erasing;
	struct err err;	   /* the running checkpoint's first error */

	/* a failure to write the list of streams was logged, and no success since */
	bool catalogue_failing;
	uint64_t cuts;		   /* number of the last checkpoint that succeeded */
	/* A checkpoint that erases messages is complete only once their copies in the journal are
	 * overwritten.  `wipe` is the number of the last overwrite requested.  Until that ends,
	 * `cuts_wiped` is reported as the number of the last complete checkpoint. */
	uint64_t wipe, cuts_wiped;

	/* These decide when the next checkpoint begins. */
	uint32_t created;	 /* streams created since the last checkpoint */
	struct mono retry_at;	 /* earliest time for a retry after a failure */
	/* The number of the commit that was being filled at the last check.  If the number is still
	 * the same, the store has been idle since. */
	uint64_t quiet_ticket;
	struct mono quiet_since; /* since when nothing has been written */
	enum result prepared;	 /* result of the last slice of work that prepares a checkpoint */
	struct mono probe_at;
	/*
	 * The checkpoint thread also moves duplicate-detection ids from memory to files.  This is
	 * how many checkpoints had begun when it last did so, and lets the two kinds of work
	 * alternate.
	 */
	uint64_t spilled_after;
};

/* Describes a damaged or incomplete write at the end of a stream's state file, found while the
 * store opens. */
struct dropped_batch {
	/* The last commit that the damaged write to the state file covered.  0: no write was
	 * damaged, or its changes were recovered from the journal. */
	uint64_t commit;
	/* The stream's last sequence as recorded in the damaged write to its state file; 0:
	 * unreadable. */
	uint64_t last_seq;
};

struct stream_files {
	bool resync;	   /* the files may be unsynced, so the next checkpoint syncs the folder */
	unsigned failures; /* consecutive checkpoints that failed to write the stream */
	struct mono probe_at;
	uint8_t state_serial; /* serial number of the last batch appended to the state file */
	/* The state file's size; and an estimate of the part that is not outdated. */
	uint64_t state_bytes, state_live;
	uint64_t smalls_peak; /* peak bytes of key-value state since the state file was rewritten */
	/* A stream keeps one wildcard pattern that matches all its subjects.  This is the version
	 * of the pattern that was last written to the stream's state file. */
	uint32_t pattern_version;

	/* The stream's subjects as the catalogue file listed them; NULL: none.  They are written to
	 * it again if the stream's own files cannot be read. */
	char *said;
	uint32_t said_len;
	int64_t used; /* the time of the last message, as the catalogue file had it */
};

/*
 * checkpoint_is_due - whether a checkpoint is wanted, none runs, and the journal works.
 * checkpoint_begin - does a slice of the preparation, and starts the checkpoint after the last.
 * checkpoint_tend - in each turn: advances the running checkpoint.
 * checkpoint_tend_aside - in each turn: between checkpoints, has the checkpoint thread test
 *     unwritable streams, move data out of the file that is reserved for a full disk, and move
 *     message ids to files.
 * checkpoint_errand - hands work to the checkpoint thread, which must be idle.  Accepts NULL.
 * cut_error - records that the running checkpoint has failed.
 * checkpoint_track - before each submit: notes whether the checkpoint's last commit is done.
 * checkpoint_stop - waits for the thread's work, and discards the results.
 */
bool checkpoint_is_due(const struct store *, struct mono now);
void checkpoint_begin(struct store *, struct mono now);
void checkpoint_tend(struct store *, struct mono now);
void checkpoint_tend_aside(struct store *, struct mono now);
void checkpoint_errand(struct store *, struct errand *);
void checkpoint_track(struct store *);
void cut_error(struct store *, const struct err *);
int checkpoint_open(struct store *, const struct journal_options *, struct err *);
void checkpoint_stop(struct store *);
void checkpoint_free(struct store *);
/*
 * checkpoint_start_clock - once the store is open: starts the interval until the first checkpoint.
 */
void checkpoint_start_clock(struct store *, struct mono now);
void checkpoint_count_creation(struct store *);
/* stream_resync - has the next checkpoint sync the stream's folder, which may be only in the page
 * cache. */
void stream_resync(struct stream *);

/* Defined in submit.c. */
/* larges_check_syncs - handles a failed sync of large messages.  Call it in each turn, and before a
 * checkpoint writes. */
void larges_check_syncs(struct store *);
bool store_is_durable(struct store *); /* whether the journal has synced all changes */
void store_sleep(struct store *); /* blocks until a store thread signals, at most 100 ms */

/* Defined in cut.c. */
/*
 * store_replace_broken_blocks - before a checkpoint: copies each block whose write has failed to a new block.
 */
enum result store_replace_broken_blocks(struct store *);
/* cut_one - captures a changed stream's unwritten data in a job for the checkpoint thread.
 * cut_set_commit - puts the number of the checkpoint's last commit into all these jobs. */
void cut_one(struct stream *);
void cut_set_commit(struct store *);

/* Defined in cut_store.c. */
/*
 * cut_store - queues the checkpoint's last job, which writes the list of streams and the committed
 * outbox position.  Does nothing if neither needs writing.
 */
void cut_store(struct store *);

/* reserve_errand - returns work for the checkpoint thread that moves data from the reserve to the
 * files where it belongs, or NULL if none can start now. */
struct errand *reserve_errand(struct store *, struct mono now);
/*
 * probes_errand - trial writes for unwritable streams; with `all`, even if their retry is not due.
 */
struct errand *probes_errand(struct store *, struct mono now, bool all);
void stream_failed(struct stream *, const struct err *, struct mono now);

/* Defined in state_file.c. */
/* state_follow_pattern - if the wildcard pattern that covers the stream's subjects has changed,
 * notes that a secure erase must rewrite the state file: the old pattern in it may be a message's
 * subject.  Call it before state_encode. */
void state_follow_pattern(struct stream *);
/*
 * state_encode - appends this checkpoint's records for the state file to the job.  -1: no memory.
 * state_set_commit - puts the commit number into those records.
 * state_fill - on the checkpoint thread: encodes the keys and values, for which state_encode left
 *	gaps.
 */
int state_encode(struct stream *, struct stream_job *);
void state_set_commit(struct stream_job *, uint64_t commit);
enum result state_fill(struct stream_job *);
/* state_identity - reads the record that names the stream from its state file.  Its strings point
 * into *data, which the caller frees.  Returns 0 or -1. */
int state_identity(struct store *, int folder, uint64_t uid, struct record *, uint8_t **data);
/* state_load - reads the stream's state file.  Returns 0 or -1; err->sys is ENOENT if there is
 * none. */
int state_load(struct stream *, int folder, struct dropped_batch *, struct err *);

/* Defined in catalogue.c. */
enum entry_kind { ENTRY_STREAM, ENTRY_DELETED, ENTRY_HIDDEN, ENTRY_YOUNG };

struct catalogue_entry {
	enum entry_kind what;
	int64_t used;
	struct store_entry e;
};

/* catalogue_read - calls fn with each stream's entry, valid during the call.  Returns 0 or -1. */
int catalogue_read(struct disk *, int top, uint64_t *id,
    int (*fn)(void *, const struct catalogue_entry *, struct err *), void *arg, struct err *);
/*
 * catalogue_encode - encodes the entries of this store's streams.  -1: no memory.
 * catalogue_begin - does that for every store of the directory, at opening.
 * catalogue_write - on the checkpoint thread: rewrites the file with these entries, which it takes
 *	over, in place of the store's previous ones.
 */
int catalogue_encode(const struct store *, struct catalogue_part *);
int catalogue_begin(struct store_shared *);
int catalogue_write(struct store *, struct catalogue_part *, struct err *);

/* catalogue_remember - copies a stream's subjects and the time of its last message from its
 * catalogue entry, for use while the stream's own files are unread.  -1: no memory. */
int catalogue_remember(struct stream *, const struct catalogue_entry *);
void catalogue_forget(struct stream *);

#endif
