/*
 * stream_ids - keeps a stream's message ids (Nats-Msg-Id) for duplicate detection, in hash tables
 * and in a log on disk.  Internal to the store.
 */
#ifndef NATSD_JS_STORE_IDS_STREAM_IDS_H
#define NATSD_JS_STORE_IDS_STREAM_IDS_H

#include "natsd-js/store/base/record.h"
#include "natsd-js/store/core/stream.h"
#include "natsd-js/store/ids/ids.h"

struct store_ids {
	uint64_t bytes;	      /* memory that the id tables of all streams take */
	struct mono spill_at; /* after a failure: earliest time to move ids to files again */
	/* On a full disk: the earliest time to search again for deduplication ids to drop.  The
	 * stores of one directory all use the first store's value.  [1] applies while the shortfall
	 * is provisional. */
	struct mono shed_at[2];
	struct buf scratch;   /* holds the record last read while a log of message ids is copied */
	bool spill_failing;
	/* some stream may have discarded hash tables of message ids whose files are yet to be
	 * deleted */
	bool dropped;
};

struct ids_erasure {
	struct id_file files[IDS_FILES];
	uint32_t file_count, count;
	uint64_t seqs[];
};

struct ids_job { /* what a checkpoint writes to one stream's log of message ids */
	bool wanted, is_new;
	bool renews; /* the log's move to a new file was asked for before this checkpoint began */
	struct buf bytes; /* to be written to file `number` at offset `at` */
	uint32_t number;
	uint64_t at;
	uint32_t unlink_from, unlink_to; /* files to delete; unlink_to is excluded */
	struct ids_erasure *erasure; /* ids to overwrite; NULL: none */
	int handle;
	bool is_open; /* `handle` stays open until job_ids_sync */
};

static inline bool
stream_ids_wanted(const struct stream *s, struct str id)
{
	return (id.n > 0 && (s->ids == NULL || s->ids->window != 0));
}

#define IDS_NAME_BYTES 16
#define IDS_STATE_MAX (8u + 28u * (IDS_FILES + 1))
/*
 * stream_ids_apply - adds one id during replay.  -1: no memory.
 * stream_ids_truncate - revokes the ids of the messages after `last`.  -1: no memory.
 * stream_ids_prepare, stream_ids_put - allocate for a message's id, and add it.  The message's
 *	store_begin must have reserved STREAM_IDS_ROOM more bytes.
 * stream_ids_list - lists all valid ids in log order, without slices.  Free the list even on
 *	failure.
 * stream_ids_cut, stream_ids_landed - capture the new ids for a checkpoint, and apply its result.
 * stream_ids_state, stream_ids_load - encode and decode the list of id files, for the state file.
 */
#define STREAM_IDS_ROOM (JOURNAL_RECORD_HEAD + IDS_ENTRY_BYTES + 8u)
int stream_ids_apply(struct stream *, const struct id_entry *);
int stream_ids_truncate(struct stream *, uint64_t last);
enum result stream_ids_admit(struct stream *, struct err *); /* RESULT_FULL: the id log is full */
enum result stream_ids_prepare(struct stream *, int64_t time, struct err *);
void stream_ids_put(struct stream *, struct str id, uint64_t seq, int64_t time);
enum result stream_ids_list(struct stream *, struct id_list *, struct err *);
int stream_ids_cut(struct stream *, struct ids_job *);
/* stream_ids_erase - has the next checkpoint overwrite this message's id in the stream's id files.
 * stream_ids_erase_reserve - allocates for that beforehand.  -1: no memory. */
int stream_ids_erase_reserve(struct stream *);
/*
 * ids_record_is_being_erased - whether the record at this offset has an id that is being erased.
 * If so, it is decoded without its checksum: a power cut may have torn the overwrite, which leaves
 * the other ids intact.
 */
bool ids_record_is_being_erased(const struct ids *, const struct record_bytes *, size_t at, struct record *);
void stream_ids_erase(struct stream *, uint64_t seq);
/* stream_ids_cut_done - marks the stream's list of message id files as unchanged, once a checkpoint
 * has captured it for the state file. */
void stream_ids_cut_done(struct stream *);
/* stream_ids_renew - has the next checkpoint move the log of message ids to a new file. */
void stream_ids_renew(struct stream *);
void stream_ids_landed(struct stream *, const struct ids_job *, bool failed);
size_t stream_ids_state(const struct stream *, uint8_t *to, uint32_t *first);
int stream_ids_load(struct stream *, struct str payload);
void stream_ids_free(struct stream *);
/* stream_ids_load_log - reads the id log into the hash tables, one slice for each call. */
enum result stream_ids_load_log(struct stream *, struct err *);
void stream_ids_forget(struct stream *); /* drops the hash tables; the log will be read again */
/* stream_ids_record - adds a duplicate-detection id that comes without a message, and writes it to
 * the journal.  A disk too full for messages refuses the id too, unless `promised` is set. */
enum result stream_ids_record(struct stream *, const struct id_entry *, bool promised, struct err *);
/* stream_ids_encode - appends the ids to `to`, as records for the end of the given file.  -1: no
 * memory. */
int stream_ids_encode(struct stream *, const struct id_list *, struct id_file *, struct buf *to);

/* Defined in ids_copy.c. */
/*
 * store_ids_stage - before a checkpoint: copies the id logs that have to move to a new file.
 * ids_copy_forget - discards such a copy, once it is used or outdated.
 */
enum result store_ids_stage(struct store *);
void store_ids_free(struct store *);
void ids_copy_forget(struct ids *);

/* Defined in ids_shed.c. */
/*
 * stream_ids_file_bytes - the approximate disk space of the stream's message ids.
 * stream_ids_sift - while the id log is copied: moves the entries to keep to the front, and returns
 *	their count.  `newer_bytes` is the size of the log after these entries.
 */
uint64_t stream_ids_file_bytes(const struct stream *);
uint32_t stream_ids_sift(struct stream *, uint8_t *entries, uint32_t count, uint64_t newer_bytes);

/* Defined in ids_spill.c. */
/*
 * A stream's id table consists of parts, each in memory or in a spill file.
 * stream_ids_find - looks an id up.  RESULT_DAMAGED: a spill file is missing or damaged.
 * stream_ids_copy - lists all ids, and fails in the same way.  Free the list even on failure.
 * stream_ids_drop - drops the oldest parts; the checkpoint thread removes their files later.
 * stream_ids_count - updates the store's total of memory for ids.
 * store_ids_want_errand - whether spill files have to be written or removed.
 * store_ids_errand - returns such work for the idle checkpoint thread; NULL: none is possible now.
 * store_ids_overflow - whether ids take over 1.5 times id_cache, and spilling can reduce that.
 * stream_ids_wait - whether that is so, and this stream has more than its share and must wait.
 */
enum result stream_ids_find(struct stream *, const struct id_entry *, uint64_t *seq,
    struct err *);
enum result stream_ids_copy(struct stream *, struct id_list *, struct err *);
/* stream_ids_page - copies one page of an id table.  RESULT_DAMAGED: its file is missing or
 * damaged. */
enum result stream_ids_page(struct stream *, const struct id_part *, uint32_t page,
    struct id_entry slots[IDS_PAGE_SLOTS], struct err *);
void stream_ids_drop(struct stream *, uint32_t parts);
void stream_ids_count(struct stream *);
bool store_ids_want_errand(const struct store *);
struct errand *store_ids_errand(struct store *);
bool store_ids_overflow(const struct store *);
bool stream_ids_wait(const struct stream *);
bool ids_spill_is_named(const char *name);

/* ids_file.c names and writes the files that hold a stream's message ids for duplicate detection.
 * The job_ids_* functions run on the checkpoint thread. */
void ids_file_name(char name[IDS_NAME_BYTES], uint32_t number);
int job_ids_write(struct disk *, int folder, struct ids_job *, struct err *);
int job_ids_sync(struct disk *, struct ids_job *, struct err *);
/* job_ids_erase - overwrites the ids of erased messages.  Call it after job_ids_sync. */
int job_ids_erase(struct disk *, int folder, uint64_t uid, const struct ids_job *, struct err *);
int job_ids_unlink(struct disk *, int folder, struct ids_job *, struct err *);
void ids_job_free(struct ids_job *);

#endif
