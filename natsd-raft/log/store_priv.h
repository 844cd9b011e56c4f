/* store_priv - shared by the files of the store. */
#ifndef RAFT_LOG_STORE_PRIV_H
#define RAFT_LOG_STORE_PRIV_H

#include "natsd-raft/log/log_reserve.h"
#include "natsd-raft/log/store.h"

#define STORE_VERSION 1u
#define PIECE_HEAD 5u
#define IMAGE_FRAME 256u /* rough bytes of a saved group beside its snapshot and entries */
#define FIRST_SEGMENT_BYTES (256u << 10)

enum { RECORD_IMAGE = 16, RECORD_IMAGE_END, RECORD_DELETE, RECORD_STARTED, RECORD_SUSPENDED, RECORD_TAKEOVER, RECORD_RESUMED };
enum { PIECE_FIRST = 1, PIECE_LAST = 2 };
enum { IMAGE_IN_MEMORY = 1 };

/* Cuts records into pieces that fit the journal, and queues those for which it has no room yet. */
struct spool {
	struct journal *journal;
	struct journal_writer *writer;
	STAILQ_HEAD(, piece) waiting;
	/* Bytes accepted, and bytes passed to the journal, since the start. */
	uint64_t written, staged;
	/* The byte position at which each journal commit in flight ends, indexed by the commit's
	 * number modulo JOURNAL_STAGES. */
	uint64_t submitted[JOURNAL_STAGES];
	/* The disk is nearly full.  Commits are then kept small, so that little space is left
	 * unused at the end of each journal segment. */
	bool is_cramped;
};

void spool_free(struct spool *);
uint64_t spool_write(struct spool *, uint16_t type, uint64_t owner, uint32_t *serial, struct str);
/* Like spool_write(), but completes a partly written record: the journal already ends with its
 * first `from` bytes. */
uint64_t spool_write_from(struct spool *, uint16_t type, uint64_t owner, uint32_t *serial, struct str, size_t from);
/* Commits the queued records.  quietly: the journal's thread is not woken, because the caller syncs
 * with journal_run_here(). */
void spool_submit(struct spool *, bool quietly);
bool spool_is_light(struct spool *); /* Whether only one small journal commit waits to be synced. */
uint64_t spool_synced(struct spool *);

struct raft_store {
	struct raft_host *host;
	struct raft_store_options options;
	struct log_reserve reserve;
	struct spool spool;
	struct id_table by_key;
	TAILQ_HEAD(, stored_group) groups; /* ordered by when each was last written in full */
	bool suspending;
	uint64_t key_id;       /* identifies the encryption key of new records; 0: none */
	/* Id of the key with which all journal files were encrypted at the last orderly restart; 0:
	 * unknown.  If it is not the current key, the old records are wiped. */
	uint64_t wiped_key_id;
	int64_t review_at; /* when the journal's size is next checked */
	uint64_t reviewed; /* spool.written at the last check of the journal's size */

	struct {
		uint64_t number;
		/* Journal byte positions at which the current rewrite of all groups began, and
		 * which it has reached. */
		uint64_t start, end;
		uint64_t image_bytes;
		/* The last journal commit before the current rewrite of all groups began.  Once the
		 * rewrite is durable, the journal is freed up to this commit. */
		uint64_t releases;
		/* The rewrite of all groups is durable, or was given up for lack of space. */
		bool has_ended;
		/* This process is continuing the journal of an earlier one, because it has had no
		 * disk space to start afresh with a full copy of all groups. */
		bool is_inherited;
	} generation;
};

/* store.c */
struct stored_group *store_group_new(struct raft_store *, struct str name);
void store_group_free(struct stored_group *); /* for a group not in the store's list, or NULL */
void store_list(struct stored_group *);
void store_drop(struct stored_group *); /* unlists and frees the group; NULL is fine */
/* Writes a journal record that consists of `words` and belongs to the whole store, not to one
 * group. */
void store_write_mark(struct raft_store *, uint16_t type, const uint64_t *words, size_t count);
void store_write_image(struct stored_group *); /* writes the group in full */
/* Writes the record that ends a full copy of the group in the journal. */
void store_end_image(struct stored_group *);

/* disk_room.c */
uint64_t room_held_bytes(const struct raft_store *); /* the size of a full copy of all groups */
/* Whether the journal is large compared with the free space.  It should then shrink, because the
 * streams' space was granted on the assumption of a small journal. */
bool room_is_crowded(const struct raft_store *);
uint64_t room_in_reserve(const struct raft_store *); /* the bytes of the reserve that new entries may take */
bool room_to_rewrite(const struct raft_store *); /* a rewrite of all groups may begin */
/* Whether the disk has room to finish an interrupted rewrite of all Raft logs, which has
 * `missing_bytes` left to write. */
bool room_to_finish(const struct raft_store *, uint64_t missing_bytes);
bool room_to_suspend(struct raft_store *); /* the logs of memory streams can be saved for a restart */
/* Whether the journal should be compacted now, by rewriting all groups: that would free space, and
 * the disk will soon have no room for it.  `generation_bytes` were written since the last rewrite
 * began. */
bool room_runs_out(const struct raft_store *, uint64_t generation_bytes);

struct replay_outcome {
	bool suspended; /* the last record is that of an orderly restart */
	/* Records are missing from the journal.  A replay would ignore records appended now, unless
	 * their group is first written in full again. */
	bool damaged;
	struct stored_group *image; /* the journal ends in this unfinished copy of a group; or NULL */
	struct buf record;	    /* the first bytes of an unfinished last record; or empty */
};

/* replay.c: opens the journal, and restores the groups from it. */
struct journal *store_replay(struct raft_store *, struct disk *, struct replay_outcome *, struct err *);
void replay_outcome_free(struct replay_outcome *);

/* resume.c */
/* Writes the first journal records after natsd-raft starts, if the disk has no room for the usual
 * rewrite of all groups. */
void resume_generation(struct raft_store *, const struct replay_outcome *);
/* After a start without room to rewrite all groups, saves only what the start has changed: each
 * group's flags, and the logs of memory streams. */
void resume_save_groups(struct raft_store *);

#endif
