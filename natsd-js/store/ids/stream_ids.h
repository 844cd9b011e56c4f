/*
 * stream_ids - the message ids of a stream, for the other parts of the store.
 */
#ifndef NATSD_JS_STORE_IDS_STREAM_IDS_H
#define NATSD_JS_STORE_IDS_STREAM_IDS_H

#include "natsd-js/store/base/record.h"
#include "natsd-js/store/core/stream.h"
#include "natsd-js/store/ids/ids.h"

struct store_ids {
	uint64_t bytes;	      /* that the tables of all streams take */
	struct mono spill_at; /* after a failure none is moved to a file before */
	struct mono shed_at;  /* the first owner's: no stream is searched for ids to shed before */
	struct buf scratch;   /* holds the record that a copy has read last */
	bool spill_failing;
	bool dropped; /* some stream may have files of parts that are gone */
};

struct ids_erasure {
	struct id_file files[IDS_FILES];
	uint32_t file_count, count;
	uint64_t seqs[];
};

struct ids_job { /* the part of one stream in a checkpoint */
	bool wanted, is_new;
	struct buf bytes; /* for the file of that number, at that place */
	uint32_t number;
	uint64_t at;
	uint32_t unlink_from, unlink_to; /* files that go, but for the last */
	struct ids_erasure *erasure; /* NULL: none */
	int handle;
	bool is_open; /* The handle waits for job_ids_sync. */
};

static inline bool
stream_ids_wanted(const struct stream *s, struct str id)
{
	return (id.n > 0 && (s->ids == NULL || s->ids->window != 0));
}

#define IDS_NAME_BYTES 16
#define IDS_STATE_MAX (8u + 28u * (IDS_FILES + 1))
/* stream_ids_apply - recovery: one entry.  stream_ids_truncate - ids of what goes are void.  -1: no
 * memory.
 * stream_ids_prepare, stream_ids_put - with a message, whose place in the journal was begun with
 *	STREAM_IDS_ROOM more.
 * stream_ids_list - all that count, in the order of a log, to be freed in any case.  Not sliced.
 * stream_ids_cut, stream_ids_landed - as those of the sums.
 * stream_ids_state, stream_ids_load - what the state file says of their files. */
#define STREAM_IDS_ROOM (JOURNAL_RECORD_HEAD + IDS_ENTRY_BYTES + 8u)
int stream_ids_apply(struct stream *, const struct id_entry *);
int stream_ids_truncate(struct stream *, uint64_t last);
enum result stream_ids_admit(struct stream *, struct err *); /* its log has room */
enum result stream_ids_prepare(struct stream *, int64_t time, struct err *);
void stream_ids_put(struct stream *, struct str id, uint64_t seq, int64_t time);
enum result stream_ids_list(struct stream *, struct id_list *, struct err *);
int stream_ids_cut(struct stream *, struct ids_job *);
/* stream_ids_erase - the next checkpoint overwrites the entry of this message in the log.  stream_ids_erase_reserve comes
 * first; -1: no memory. */
int stream_ids_erase_reserve(struct stream *);
/* ids_record_is_being_erased - the record at that offset has such an entry, and is decoded without its check: a power cut may have
 * torn it, which leaves its other entries as they were. */
bool ids_record_is_being_erased(const struct ids *, const struct record_bytes *, size_t at, struct record *);
void stream_ids_erase(struct stream *, uint64_t seq);
void stream_ids_cut_done(struct stream *); /* The state file's batch is encoded. */
void stream_ids_renew(struct stream *);	   /* The next checkpoint moves the log to a new file. */
void stream_ids_landed(struct stream *, const struct ids_job *, bool failed);
size_t stream_ids_state(const struct stream *, uint8_t *to, uint32_t *first);
int stream_ids_load(struct stream *, struct str payload);
void stream_ids_free(struct stream *);
enum result stream_ids_load_log(struct stream *, struct err *); /* into the parts; sliced */
void stream_ids_forget(struct stream *);			      /* the log will be read again */
enum result stream_ids_record(struct stream *, const struct id_entry *, bool promised, struct err *); /* as stream_id_put */
/* stream_ids_encode - as records at the end of that file, behind what `to` holds.  -1: no memory. */
int stream_ids_encode(struct stream *, const struct id_list *, struct id_file *, struct buf *to);

/* ids_copy.c */
/*
 * store_ids_stage - before a checkpoint: copies the logs that get a new file.
 * ids_copy_forget - the copy was taken, or is outdated.
 */
enum result store_ids_stage(struct store *);
void store_ids_free(struct store *);
void ids_copy_forget(struct ids *);

/* ids_shed.c */
/*
 * stream_ids_file_bytes - about what its ids take of the disk.
 * stream_ids_sift - for a copy of the log: moves the entries that stay to the front, and returns how many those are.  So many
 *	bytes of the log follow them.
 */
uint64_t stream_ids_file_bytes(const struct stream *);
uint32_t stream_ids_sift(struct stream *, uint8_t *entries, uint32_t count, uint64_t newer_bytes);

/* ids_spill.c */
/*
 * stream_ids_find - in the parts.  stream_ids_copy - all of them, to be freed in any case.  Both return
 *	RESULT_DAMAGED when a part's file is of no use.
 * stream_ids_drop - so many of the oldest parts.  An errand removes their files.
 * stream_ids_count - the store learns how much memory they take.
 * store_ids_want_errand - files are to be removed, or parts beyond id_cache to be moved to files.
 * store_ids_errand - some of that, while no other errand runs; NULL: nothing can be done now.
 * store_ids_overflow - the parts take half as much again as id_cache, and errands can change that.
 * stream_ids_wait - and this stream has more than its share, so it should get no more ids.
 */
enum result stream_ids_find(struct stream *, const struct id_entry *, uint64_t *seq,
    struct err *);
enum result stream_ids_copy(struct stream *, struct id_list *, struct err *);
enum result stream_ids_page(struct stream *, const struct id_part *, uint32_t page,
    struct id_entry slots[IDS_PAGE_SLOTS], struct err *); /* a copy; results likewise */
void stream_ids_drop(struct stream *, uint32_t parts);
void stream_ids_count(struct stream *);
bool store_ids_want_errand(const struct store *);
struct errand *store_ids_errand(struct store *);
bool store_ids_overflow(const struct store *);
bool stream_ids_wait(const struct stream *);
bool ids_spill_is_named(const char *name);

/* ids_file.c: of the thread of the jobs */
void ids_file_name(char name[IDS_NAME_BYTES], uint32_t number);
int job_ids_write(struct disk *, int folder, struct ids_job *, struct err *);
int job_ids_sync(struct disk *, struct ids_job *, struct err *);
int job_ids_erase(struct disk *, int folder, uint64_t uid, const struct ids_job *, struct err *); /* after the sync */
int job_ids_unlink(struct disk *, int folder, struct ids_job *, struct err *);
void ids_job_free(struct ids_job *);

#endif
