/*
 * sums_run - reads a *run*: a file of the subject index, which only an erasure changes once it has its name.
 *
 * A run has a *section* for each stream that it concerns: sorted pairs in leaves, a tree of
 * branches over them, and a Bloom filter.  An empty value removes the key from older runs.
 * Only the list of sections stays in memory.  Threads share a run, each with a reader of its own.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_RUN_H
#define NATSD_JS_STORE_SUBJECT_SUMS_RUN_H

#include "common/base/id_table.h"
#include "natsd-js/store/subject/sums_page.h"

#define RUN_MAGIC "NATSDRUN\1\0\0\0\0\0\0" /* includes the version; the salt follows */
#define RUN_UNFINISHED (UINT64_C(1) << 63) /* is added to the serial in a temporary name */
#define SECTIONS_IN_PAGE 17u

struct run_folder {
	struct disk *disk; /* has the runs in its root */
	const struct coding_keys *keys;
	uint8_t hash_key[16]; /* keeps the Bloom filters of an encrypted index from telling subjects */
	size_t bloom_max;     /* bytes */
	_Atomic uint64_t *drafted; /* the bytes of its unfinished runs */
};

/* All kinds but the first make the stream's older sections void. */
enum section_kind { SECTION_CHANGES, SECTION_WHOLE, SECTION_REMOVED, SECTION_DAMAGED };

struct run_section {
	struct sums_run *run;
	uint64_t uid;
	struct sums_point point;
	uint64_t keys;
	uint32_t root; /* is the last page of the tree; the Bloom filter follows */
	uint32_t bloom_pages;
	enum section_kind kind;
};

struct sums_run {
	uint64_t serial, previous; /* The next older run has a lower serial; 0 is none. */
	uint64_t keys;
	uint32_t pages;
	uint32_t count, room;
	struct run_section *sections; /* are sorted by uid */
	struct disk *disk;
	int handle;
	struct page_coding coding;
	struct file_map map;
	const uint8_t *edited; /* stands for the page of this number while that is written (sums_prune.h); may be NULL */
	uint32_t edited_number;
	struct sums_run *next_retired;
};

struct run_reader {
	struct base_view *base; /* is the same thread's view, or NULL */
	struct coder *coder;
	struct id_table cache; /* holds verified branches, and is emptied when it is full */
	size_t cache_max;      /* The one reader with a cache also uses the runs' mappings. */
	struct mono now;       /* is set by that reader's caller */
};

struct run_name {
	char text[24];
};

struct run_name run_name(uint64_t serial);
uint64_t run_hash(const struct run_folder *, struct str key);

/* run_open returns NULL with errno.  run_close leaves the file. */
struct sums_run *run_open(const struct run_folder *, struct coder *, uint64_t name);
void run_close(struct sums_run *);
void run_cache_clear(struct run_reader *);

/*
 * run_read_page - verifies the page, and decrypts it.
 * branch_child - returns the number of the page below a branch that would have the key, or 0.  *link is its pair.
 */
enum result run_read_page(struct run_reader *, struct sums_run *, uint32_t number, uint8_t *page);
uint32_t branch_child(const uint8_t *branch, struct str key, unsigned *link);

/* run_section_from - returns the first section with at least this uid, or NULL. */
const struct run_section *run_section_from(const struct sums_run *, uint64_t uid);

struct run_cursor {
	struct sums_pair pair; /* points into the cursor */
	const struct run_section *section;
	uint32_t number;
	unsigned next;
	size_t prefix_n;
	char key[SUMS_KEY_MAX];
	uint8_t page[SUMS_PAGE];
};

/*
 * run_prefetch - lets the processor load the line of the Bloom filter that run_get will read.
 * run_get - moves the cursor to the pair with this key.
 * run_seek - moves it in front of the first key that is not lower, which run_next then reads.
 * RESULT_NONE means that there is no such pair.
 */
void run_prefetch(const struct run_section *, uint64_t hash);
enum result run_get(struct run_reader *, struct run_cursor *, const struct run_section *,
    struct str key, uint64_t hash);
enum result run_seek(struct run_reader *, struct run_cursor *, const struct run_section *,
    struct str key);
enum result run_next(struct run_reader *, struct run_cursor *);

#endif
