/*
 * recovery - when a store is opened, rebuilds its streams in memory by reading their files and
 * replaying the journal.
 */
#ifndef NATSD_JS_STORE_RECOVERY_RECOVERY_H
#define NATSD_JS_STORE_RECOVERY_RECOVERY_H

#include "natsd-js/store/base/record.h"
#include "natsd-js/store/base/seqset.h"
#include "natsd-js/store/core/stream.h"

struct revival {
	bool wanted; /* some stream may be offline, so its files should be tried again */
	struct mono at;
	/*
	 * A stream is offline if its files could not be read, and the read is retried periodically.
	 * failed_uid is the stream whose retry failed last; the next retry takes the stream after
	 * it.  readable_uid is a stream whose files can all be read again.  0: none.
	 */
	uint64_t failed_uid, readable_uid;
};

struct recovery {
	struct revival revival;
	/* the uids of stream folders that hold a stream with the same account and name as another
	 * folder */
	struct seqset twins;
	/* An encryption key rotation is in progress.  Set only in the first thread's store, which
	 * logs its end. */
	bool rotating;
	struct mono report_at;
	bool catalogue_damaged, journal_damaged;
	/*
	 * During replay: the stream and sequence from a STORE_J_FAILED record, by which earlier
	 * releases noted a failed write of a message.  If that message's id follows, it is skipped.
	 */
	uint64_t failed_uid, failed_seq;
};

struct stream_recovery {
	/*
	 * If the stream's state file ends in a damaged write: the commit number and the stream's
	 * last sequence that the write was to record.  Recovery uses them to tell whether data is
	 * lost.
	 */
	uint64_t dropped_commit, dropped_seq;
	uint32_t synced_block; /* number of the block file that the replay has synced last */
	/* The files of a stream that could not be read are retried in the order of their names.
	 * This is the last name that was read successfully; NULL: none yet. */
	char *read_up_to;
};

/* Defined in streams.c. */
/* stream_new - allocates a stream and adds it to the store.  NULL: no memory. */
struct stream *stream_new(struct store *, uint64_t uid, int64_t created, struct str account,
    struct str name);
void stream_free(struct stream *); /* also removes it from the store's tables */

/* Defined in catalogue_load.c. */
int catalogue_load(struct store *, struct err *);
/* catalogue_is_dead - whether the stream was deleted, though its folder may still exist.  It looks
 * in all stores of the directory. */
bool catalogue_is_dead(const struct store *, uint64_t uid);
/*
 * catalogue_is_twin - whether this uid's folder holds a stream with the same name as another.
 * catalogue_settle - after the replay: reports such duplicates that the journal has not resolved.
 */
bool catalogue_is_twin(const struct store *, uint64_t uid);
/* catalogue_quarantine_strays - after the replay: quarantines the folders that belong to no stream. */
void catalogue_quarantine_strays(struct store *);
/* store_quarantine - sets a file or folder aside under a new name. */
int store_quarantine(struct store *, int dir, const char *name, const char *as, struct err *);
void catalogue_settle(struct store *);
/* catalogue_rebuild - rebuilds the list of streams from their folders.  `damaged`: the catalogue
 * file was damaged, and not just missing. */
int catalogue_rebuild(struct store *, bool damaged, struct err *);

/* Defined in keys.c. */
/* store_coding_settle - at opening: if the key or cipher has changed, directs new data to new
 * files, and starts re-encrypting the old ones. */
void store_coding_settle(struct store *);
/* store_rotation_tend - in each turn: reports how far a change of key is, and forgets the old keys at its end. */
void store_rotation_tend(struct store *, struct mono now);

/* Defined in format.c. */
/*
 * format_tend - in each turn: raises the store's format version once the store wants to write
 *	STORE_J_SERIES records.
 * format_lower - lowers it at closing, when nothing is left to replay.  Returns 0 or -1.
 */
void format_tend(struct store *);
int format_lower(struct store *, struct err *);

/* Defined in restore.c. */
/* restore_replay - replays the start of a restore, if the stream is NULL, or else its completion.
 * store_forget_hidden - at opening: deletes the streams whose restore was not completed. */
int restore_replay(struct store *, struct stream *, const struct journal_entry *, struct err *);
void store_forget_hidden(struct store *);

/* Defined in offline_probe.c. */
void offline_probe_tend(struct store *, struct mono now);

/* Defined in payloads.c. */
/* large_payload_exists - whether the payload to which a journal record refers has reached its block file.
 * false: the commit counts as never made. */
bool large_payload_exists(struct store *, const struct journal_entry *);
int replay_large(struct stream *, const struct journal_entry *, struct err *);
int replay_series(struct stream *, const struct journal_entry *, struct err *);

/* Defined in recover.c. */
void stream_offline(struct stream *, const struct err *);
int stream_recover(struct stream *, struct err *); /* loads the stream from its files */
void stream_settle(struct stream *); /* after the replay: reconciles the stream with its files */
/* stream_replays - notes that the replay has met a record of the stream in this commit. */
void stream_replays(struct stream *, uint64_t commit);
void replay_report(void *shared, bool damage, const char *text);
void recovery_free(struct store *);
int store_replay(struct store *, const struct journal_entry *, struct err *);
/* replay_gap - records the messages between the stream's last one and `seq` as lost. */
void replay_gap(struct stream *, uint64_t seq);
/*
 * owner_of_entry - the store that owns the stream of a journal record.
 * keep_replay - before the journal: replays the records saved in natsd/kept/ for unwritable
 *	streams.
 * carry_replay - after the journal: replays the commit that a crashed process left in shared
 *	memory.
 */
struct store *owner_of_entry(struct store_shared *, const struct journal_entry *);
int keep_replay(struct store *, struct err *);
int carry_replay(struct store *, struct err *);

#endif
