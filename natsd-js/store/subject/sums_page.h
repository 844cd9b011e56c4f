/*
 * sums_page - the bytes of a page of the subject index (FORMAT, section 6).
 *
 * A page has a checksum, or is sealed with the key of its file.  Pages are sealed here and not by
 * disk_coded, which has to search for a frame and takes many times as long as a lookup may.
 * The readers are safe for any bytes.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PAGE_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PAGE_H

#include "common/base/cursor.h"
#include "natsd-js/store/subject/sums.h"

#define SUMS_PAGE 1024u
#define SUMS_BODY (SUMS_PAGE - CODING_SEALED)

enum page_kind { PAGE_LEAF = 1, PAGE_BRANCH, PAGE_SECTIONS, PAGE_END }; /* a body's first byte */

struct page_coding {
	uint64_t seed; /* is different for each file */
	struct file_key key;
};

/*
 * These return 0 or -1.  Without a cipher they need no coder.
 * page_seal - turns the body at the start of a page into the bytes for its place in the file.
 * page_open - does the reverse, and fails for a damaged page.
 */
int page_coding_init(struct page_coding *, const struct coding_keys *, const uint8_t *salt);
int page_seal(const struct page_coding *, struct coder *, uint32_t number, uint8_t *page);
int page_open(const struct page_coding *, struct coder *, uint32_t number, uint8_t *page);

/* ---- leaves and branches: sorted pairs, whose keys share a prefix ---- */

struct sums_pair {
	struct str key, value;
};

/* A sum without messages is an empty value, for which sum_decode returns RESULT_NONE. */
#define RUN_VALUE_MAX 30u
struct str sum_encode(const struct sum *, char room[RUN_VALUE_MAX]);
enum result sum_decode(struct str value, struct sum *);

/* In memory, pairs follow each other in a buffer.  pair_append returns -1 without memory. */
int pair_append(struct buf *, struct sums_pair);
struct sums_pair pair_read(struct rd *);
size_t pair_count(const struct buf *);

struct page_draft { /* is empty when zeroed */
	struct buf pairs;
	unsigned count;
	size_t prefix_n, last_at;
};

/*
 * draft_add - returns 0, 1 if the page is full, or -1 without memory.  Two pairs always fit.
 * draft_separator - returns the shortest beginning of `next` that is above the draft's keys.
 * draft_finish - encodes the body, and empties the draft.
 */
int draft_add(struct page_draft *, struct sums_pair);
struct str draft_separator(const struct page_draft *, struct str next);
void draft_finish(struct page_draft *, enum page_kind, uint8_t *page);

/*
 * page_pair - returns a pair whose key lacks the prefix.  key.p is NULL if it is malformed.
 * page_search - returns the number of keys below this one.
 */
static inline unsigned
page_count(const uint8_t *page)
{
	return (page[1]);
}
struct str page_prefix(const uint8_t *page);
struct sums_pair page_pair(const uint8_t *page, unsigned i);
unsigned page_search(const uint8_t *page, struct str key, bool *found);

/* ---- Bloom filters: all bits of a key are in one line, which has its own checksum ---- */

#define BLOOM_LINE 32u
#define BLOOM_PAGE_KEYS 448u /* lets about one absent key in 300 pass */

static inline uint64_t
bloom_offset(uint64_t hash, uint32_t pages)
{
	return (((hash >> 32) * pages * (SUMS_PAGE / BLOOM_LINE) >> 32) * BLOOM_LINE);
}

/* `place` is the file's seed plus the line's offset.  A damaged line excludes nothing. */
void bloom_add(uint8_t *line, uint64_t hash);
void bloom_finish(uint8_t *line, uint64_t place);
bool bloom_excludes(const uint8_t *line, uint64_t place, uint64_t hash);

#endif
