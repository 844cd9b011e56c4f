/*
 * ids - which ids the messages of a stream had of late, so that a second one with the same id is
 * found out (FORMAT, section 8).
 *
 * An id is known from its message on for the window, whatever becomes of the message: 128 bits of
 * its hash, with sequence and time.  On the disk that is a log, whose files go when all they say is
 * over.  The id of an erased message leaves the log, so it is known only until the store is closed.
 * The log is read when somebody asks for the first time after the store was opened.
 *
 * Ids are looked up in parts: hash tables of a fixed size, filled one after the other and dropped
 * whole, so that nothing is ever rehashed.  A Bloom filter of each part answers most lookups, also
 * when its table has been moved to a file (ids_spill.c).
 *
 * A part is no id_table, since its slots hold the entries themselves, and are written to that file and searched there as
 * they are.  A full part takes 43 bytes an id, where an id_table of allocated entries was measured at 80.
 *
 * Owner: that of the stream.
 */
#ifndef NATSD_JS_STORE_IDS_IDS_H
#define NATSD_JS_STORE_IDS_IDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/buf.h"
#include "common/base/cursor.h"
#include "common/base/str.h"
#include "natsd-js/store/base/deferred_free.h"

#define IDS_ENTRY_BYTES 32u
#define IDS_PAGE_SLOTS 64u /* read from a file and checked together; the smallest part has as many */
#define IDS_FILES 16u
#define IDS_RECORD_MAX 4096u /* entries of a record that is written; those that are read may have 32,768 */
#define IDS_NOT_SAID (-1)
#define IDS_UNKNOWN INT64_MIN /* a time: the id is not known, whatever was said before */

/* What happened: an id was put; or, with a hash of 0, all ids of sequences above seq are void. */
struct id_entry {
	uint64_t hash[2];
	uint64_t seq;
	int64_t time;
};

struct id_file { /* a piece of the log */
	uint32_t number, bytes;
	int64_t first_time, last_time;
};

struct id_list {
	struct id_entry *list;
	uint32_t count, room;
};

struct id_part {
	struct id_entry *slots; /* hash 0: free; NULL: they are in its file */
	uint64_t *filter;
	uint32_t size, used; /* a power of two */
	bool closed;	     /* its slots do not change any more */
	uint64_t last_seq;   /* ids of higher sequences are void */
	int64_t first_time, last_time;
	bool lent;	  /* its slots belong to the errand that writes them */
	uint32_t file;	  /* its number, 0: none; they rise with the parts */
	uint32_t *checks; /* of each page of the file */
};

struct id_key { /* where an id is looked for; keyed, since clients can choose the stored hash */
	uint64_t place, bits;
};

struct ids_reading { /* how far the log has been read */
	uint32_t file; /* those with lower numbers are done */
	uint64_t offset;
	size_t lost;	 /* bytes of that file */
	uint32_t listed; /* entries that are in no file */
};

struct ids_copy { /* the log, encoded for the file that replaces it */
	enum { COPY_NONE, COPY_RUNNING, COPY_COMPLETE, COPY_FAILED } state;
	struct id_file to;
	struct buf bytes;
	uint32_t from, offset; /* index of the file that is read, and the place in it */
};

struct ids {
	size_t counted; /* bytes of the table that the store knows of */
	int64_t window; /* ns; 0: none are kept; IDS_NOT_SAID */
	int64_t now;	/* by the clock, or by the last id if that is older */
	int64_t latest; /* no id counts from a later time */
	struct id_part *parts; /* the oldest first */
	uint32_t part_count, part_room;
	uint64_t parts_dropped; /* since the store was opened */
	uint32_t part_slots_max;
	size_t bytes, lent;  /* of the slots in memory; of those that are being written */
	uint32_t last_spill; /* number of a part's file; never used again */
	uint32_t spills_dropped, spills_removed; /* up to these numbers the parts are gone; their files too */
	bool known;	     /* the whole log is in the parts */
	struct ids_reading reading;
	struct id_list fresh, flight; /* the end of the log: not in a file yet; on its way there */
	uint64_t *erased; /* sequences whose entries have to leave the files; the parts keep them */
	uint32_t erased_count, erased_room;
	struct id_file files[IDS_FILES];
	uint32_t file_count;
	uint32_t last_file; /* number; never used again */
	uint32_t unlink_from; /* files from this number on up to the first may still be there */
	bool changed; /* the state file says something else */
	bool rotate;  /* the last file has ids from the future, so its last_time must not rise */
	bool renew;   /* a file failed: what it should hold goes to another one */
	bool sheds;   /* that copy leaves out the ids of removed messages */
	struct ids_copy copy;
	bool is_writing;
	bool alone; /* and there will be no other file */
	struct id_file writing; /* the last file, when what is on its way is in it */
};

struct id_entry ids_entry(struct str id, uint64_t seq, int64_t time);

/* ids_is_ahead - an id of that time is from a wrong clock, and would be known for more than twice the window.
 * ids_set_clock - the ids that are so far ahead count from now on, so that they end and hold up no others. */
bool ids_is_ahead(const struct ids *, int64_t time, int64_t now);
void ids_set_clock(struct ids *, int64_t now);

/* ids_reserve - the next ids_add needs no memory.  -1: none.
 * ids_add - the next entry of the log, and its effect. */
int ids_reserve(struct ids *);
void ids_add(struct ids *, const struct id_entry *);

/* ids_apply - the effect alone: of what is read back.  -1: no memory. */
int ids_apply(struct ids *, const struct id_entry *);

/* ids_slot - where the id is among the slots, or would go, searching from `at` up to `end`; NULL: beyond.
 * ids_counts - an entry of the part is neither void nor over. */
struct id_key ids_key(const struct id_entry *);
struct id_entry *ids_slot(struct id_entry *at, const struct id_entry *end, const struct id_entry *);
bool ids_counts(const struct ids *, const struct id_part *, const struct id_entry *);

static inline bool
ids_is_free(const struct id_entry *e)
{
	return (e->hash[0] == 0 && e->hash[1] == 0);
}

#define IDS_FILTER_SLOTS 4u /* for each word of a filter: 21 bits an id */

static inline uint64_t *
ids_filter_word(const struct id_part *p, struct id_key key)
{
	return (&p->filter[key.place >> 32 & (p->size / IDS_FILTER_SLOTS - 1)]);
}

/* ids_over - how many of the oldest parts hold only ids that are over.  ids_drop - frees so many. */
uint32_t ids_over(const struct ids *);
void ids_drop(struct ids *, uint32_t parts);

/* ids_log_bytes - of its files from that index on.  ids_drop_files - so many of the oldest; the next checkpoint removes them. */
uint64_t ids_log_bytes(const struct ids *, uint32_t from);
void ids_drop_files(struct ids *, uint32_t files);

void ids_free(struct ids *, struct discarded **);

void id_list_free(struct id_list *);
void ids_entry_put(struct wr *, const struct id_entry *);
struct id_entry ids_entry_get(struct rd *);

#endif
