/*
 * checkpoint - from the journal to the files of the streams: blocks, state files and the catalogue.
 */
#ifndef NATSD_JS_STORE_CHECKPOINT_CHECKPOINT_H
#define NATSD_JS_STORE_CHECKPOINT_CHECKPOINT_H

#include "natsd-js/store/checkpoint/job.h"
#include "natsd-js/store/core/errands.h"

#define WIPE_MS 20 /* between checkpoints while the journal waits to be wiped */

enum stuck_records { /* what a checkpoint does with the journal's records of stuck streams */
	STUCK_RECORDS_NONE,
	STUCK_RECORDS_HELD,   /* the journal is not released */
	STUCK_RECORDS_COPIED, /* to natsd/kept/ */
};

struct catalogue_part { /* the entries of one owner, encoded */
	struct buf entries;
	uint32_t count;
};

struct checkpoint {
	struct catalogue_part catalogue; /* The file has these entries of the owner; the shared lock guards them. */
	struct errands *errands;
	struct job_place place;

	/* The running one; its phase is in struct store. */
	struct mono begun_at;
	uint64_t ticket, commit; /* the last ones that it includes */
	struct mono sent_at;	 /* when the thread got its errands */
	enum stuck_records stuck_records;
	bool futile;	   /* streams are stuck, and nothing was committed since the one before */
	bool erasing;	   /* it erases what the journal may have, so that is wiped behind it */
	struct err err;	   /* of its first failure */

	bool catalogue_failing; /* as it was last reported */
	uint64_t cuts;		   /* the number of the last one that succeeded */
	uint64_t wipe, cuts_wiped; /* of the journal: the last one asked for, and the cuts before */

	/* When the next one begins. */
	uint32_t created;	 /* new streams since the last */
	struct mono retry_at;	 /* not before, after a failure */
	uint64_t quiet_ticket;	 /* has been the open one ... */
	struct mono quiet_since; /* ... since then */
	enum result prepared;	 /* how the last slice of its preparation has ended */
	struct mono probe_at;
	uint64_t spilled_after; /* the cut behind which message ids last had the thread */
};

/* Opening: the signs of a later batch than the last one that counts in the state file. */
struct dropped_batch {
	uint64_t commit;   /* as its point or the index says; 0: there is none, or the journal has made up for it */
	uint64_t last_seq; /* as its point says; 0: that is damaged too */
};

struct stream_files {
	bool resync;	   /* what they hold may be in the page cache only */
	unsigned failures; /* jobs in a row */
	struct mono probe_at;
	uint8_t state_serial;		  /* of the state file's last batch */
	uint64_t state_bytes, state_live; /* its size, and that when last written anew, plus live growth */
	uint64_t smalls_peak;		  /* the most bytes of small state since then */
	uint32_t pattern_version;	  /* in its last point */

	/* As the catalogue had them at opening. */
	char *said; /* the subjects; NULL: none */
	uint32_t said_len;
	int64_t used; /* the time of the last message */
};

/*
 * checkpoint_is_due - none runs, one is wanted, and the journal works.
 * checkpoint_begin - a slice of the preparation of one that is due, and at last its cut.
 * checkpoint_tend - in each turn: takes the running one a step further.
 * checkpoint_tend_aside - in each turn: probes stuck streams, drains the reserve and spills ids, between checkpoints.
 * checkpoint_errand - while none runs: the thread takes the errand, if there is one.
 * cut_error - the running checkpoint has failed.
 * checkpoint_track - before each submit.
 * checkpoint_stop - what is on its way is waited for, and forgotten.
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
void checkpoint_start_clock(struct store *, struct mono now); /* The store is open: changes age from now on. */
void checkpoint_count_creation(struct store *);
void stream_resync(struct stream *); /* Its files may be in the page cache only, so its next job syncs the folder. */

/* submit.c */
void larges_check_syncs(struct store *); /* in each turn, and before the jobs of a checkpoint run */
bool store_is_durable(struct store *); /* all its changes are synced in the journal */
void store_sleep(struct store *); /* until something is done, or for a while */

/* cut.c */
/* store_mend_stage - before a checkpoint: rewrites broken blocks. */
enum result store_mend_stage(struct store *);
/* cut_one - makes the job of a dirty stream.  cut_seal - all those jobs learn the checkpoint's commit. */
void cut_one(struct stream *);
void cut_seal(struct store *);

/* cut_store.c */
void cut_store(struct store *); /* adds the checkpoint's last errand, if one is needed */

/* reserve_job.c, probe.c: each returns NULL if there is nothing to do. */
struct errand *reserve_errand(struct store *, struct mono now);
struct errand *probes_errand(struct store *, struct mono now, bool all); /* all: also those that are not due */
void stream_failed(struct stream *, const struct err *, struct mono now);

/* state_file.c */
/* state_encode - the batch of this checkpoint, behind what the job's state holds; -1: no memory.
 * state_seal - its points say the commit.  state_fill - its gaps, as part of the job. */
void state_follow_pattern(struct stream *); /* before state_encode */
int state_encode(struct stream *, struct stream_job *);
void state_seal(struct stream_job *, uint64_t commit);
enum result state_fill(struct stream_job *);
/* state_identity - what the state file says that it belongs to; 0, -1.  Its strings lie in *data,
 * to be freed. */
int state_identity(struct store *, int folder, uint64_t uid, struct record *, uint8_t **data);
/* state_load - 0; -1: it cannot be read; ENOENT in err->sys: there is none. */
int state_load(struct stream *, int folder, struct dropped_batch *, struct err *);

/* catalogue.c */
enum entry_kind { ENTRY_STREAM, ENTRY_DELETED, ENTRY_HIDDEN, ENTRY_YOUNG };

struct catalogue_entry {
	enum entry_kind what;
	int64_t used;
	struct store_entry e;
};

/* catalogue_read - calls fn for each entry, which is borrowed.  0; -1. */
int catalogue_read(struct disk *, int top, uint64_t *id,
    int (*fn)(void *, const struct catalogue_entry *, struct err *), void *arg, struct err *);
/* catalogue_encode - what this owner has; -1: no memory.
 * catalogue_begin - the same of each, when the store is opened.
 * catalogue_write - the file, with this part of the owner instead of the one before, which it takes; on the
 *	thread of its jobs. */
int catalogue_encode(const struct store *, struct catalogue_part *);
int catalogue_begin(struct store_shared *);
int catalogue_write(struct store *, struct catalogue_part *, struct err *);

/* catalogue_remember - the stream keeps its entry, for as long as its files are not read.  -1: no memory. */
int catalogue_remember(struct stream *, const struct catalogue_entry *);
void catalogue_forget(struct stream *);

#endif
