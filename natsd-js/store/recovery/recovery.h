/*
 * recovery - from the files and the journal back to streams in memory.
 */
#ifndef NATSD_JS_STORE_RECOVERY_RECOVERY_H
#define NATSD_JS_STORE_RECOVERY_RECOVERY_H

#include "natsd-js/store/base/record.h"
#include "natsd-js/store/base/seqset.h"
#include "natsd-js/store/core/stream.h"

struct revival {
	bool wanted; /* a stream may be offline */
	struct mono at;
	uint64_t failed_uid, readable_uid; /* the last streams with these results; 0: none */
};

struct recovery {
	struct revival revival;
	struct seqset twins; /* the uids of folders whose streams have the name of another */
	bool rotating; /* The first owner has yet to report the end of a key rotation. */
	struct mono report_at;
	bool catalogue_damaged, journal_damaged;
	uint64_t failed_uid, failed_seq; /* the previous record of the journal was this failed message */
};

struct stream_recovery {
	uint64_t dropped_commit, dropped_seq; /* These begin as state_load's struct dropped_batch. */
	uint32_t synced_block; /* the last one whose payloads the replay has synced */
	char *read_up_to; /* The files of an offline stream can be read again up to this name; may be NULL. */
};

/* streams.c */
struct stream *stream_new(struct store *, uint64_t uid, int64_t created, struct str account,
    struct str name); /* known to the store; NULL: no memory */
void stream_free(struct stream *); /* and no longer known */

/* catalogue_load.c */
int catalogue_load(struct store *, struct err *);
/* catalogue_is_dead - of a stream of any owner: it was deleted, its folder may still be there. */
bool catalogue_is_dead(const struct store *, uint64_t uid);
/* catalogue_is_twin - a folder of this uid was found, and another stream of its name.
 * catalogue_settle - after the journal. */
bool catalogue_is_twin(const struct store *, uint64_t uid);
/* catalogue_strays - after the journal: folders of no stream go to quarantine. */
void catalogue_strays(struct store *);
/* store_quarantine - sets a file or folder aside under a new name. */
int store_quarantine(struct store *, int dir, const char *name, const char *as, struct err *);
void catalogue_settle(struct store *);
/* catalogue_rebuild - from the folders of the streams; damaged: there was one. */
int catalogue_rebuild(struct store *, bool damaged, struct err *);

/* keys.c */
/* store_coding_settle - when the coding is another one what comes goes to new files. */
void store_coding_settle(struct store *);
/* store_rotation_tend - in each turn: reports how far a change of key is, and forgets the old keys at its end. */
void store_rotation_tend(struct store *, struct mono now);

/* format.c */
/* format_tend - in each turn: raises the store's format once this owner wants to write series.
 * format_lower - at the end, when the files of all streams hold everything.  0; -1. */
void format_tend(struct store *);
int format_lower(struct store *, struct err *);

/* restore.c */
/* restore_replay - what the journal says of it: it began, or (s) it is all there.
 * store_forget_hidden - opening: what was not ended goes. */
int restore_replay(struct store *, struct stream *, const struct journal_entry *, struct err *);
void store_forget_hidden(struct store *);

/* offline_probe.c */
void revival_tend(struct store *, struct mono now);

/* payloads.c */
bool large_holds(struct store *, const struct journal_entry *); /* as journal_replay wants it */
int replay_large(struct stream *, const struct journal_entry *, struct err *);
int replay_series(struct stream *, const struct journal_entry *, struct err *);

/* recover.c */
void stream_offline(struct stream *, const struct err *);
int stream_recover(struct stream *, struct err *); /* from its files */
void stream_settle(struct stream *);		   /* after the journal */
void stream_replays(struct stream *, uint64_t commit); /* the journal has a record of it */
void replay_report(void *shared, bool damage, const char *text);
void recovery_free(struct store *);
int store_replay(struct store *, const struct journal_entry *, struct err *);
void replay_gap(struct stream *, uint64_t seq); /* damage has swallowed the messages before this one */
/* owner_of_entry - whose stream the record is about.
 * keep_replay - the files of natsd/kept/, before the journal.  carry_replay - options.carry, after it. */
struct store *owner_of_entry(struct store_shared *, const struct journal_entry *);
int keep_replay(struct store *, struct err *);
int carry_replay(struct store *, struct err *);

#endif
