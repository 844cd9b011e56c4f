/*
 * contents - what a block that is full says of itself at its end (FORMAT, section 3, type 11): where
 * its messages are, which of them are dead, and by subject which have it.
 *
 * All of it is read once, and verified.  In memory stay the checks of its pages, 4 bytes for 4 KiB: who asks
 * for a subject reads the one or two pages that say it, however much there is.  Subjects are known
 * by a hash: what is found has to be looked at.  Read by the owner, made by the thread of the jobs.
 */
#ifndef NATSD_JS_STORE_BLOCK_CONTENTS_H
#define NATSD_JS_STORE_BLOCK_CONTENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/keyed_hash.h"
#include "common/subject/subject.h"
#include "natsd-js/store/base/record.h"

#define CONTENTS_STEP 16u /* messages between two places */
#define CONTENTS_HEAD 16u /* bytes of the payload: how many of each */
#define CONTENTS_PAGE 4096u
#define CONTENTS_FEW 4u	     /* messages with one hash */
#define CONTENTS_DISTINCT 4u /* a flag of the record: where a hash has more, they have one subject */

/* subject_tag - the hash that is stored, and above it a keyed one that tells subjects apart when they
 * share the former. */
static inline uint64_t
subject_tag_with(struct str subject, uint32_t keyed)
{
	return ((uint64_t)keyed << 32 | (uint32_t)subject_hash(subject));
}

static inline uint64_t
subject_tag(struct str subject)
{
	return (subject_tag_with(subject, (uint32_t)keyed_hash(subject)));
}

struct block;

struct contents {
	struct block *block;
	uint32_t at, end;			    /* the payload, in the file */
	uint32_t steps, pairs, subjects, messages; /* how many */
	bool distinct;	   /* CONTENTS_DISTINCT */
	bool bad;	   /* some of it could not be read again, or is not what it was; sticky */
	bool late;	   /* ... but only because a read timed out, which is forgotten afterwards */
	uint32_t checks[]; /* of its part of each page of the file */
};

struct contents_page { /* read last */
	uint64_t uid;
	uint32_t number, from, len; /* of the block; in its file */
	uint8_t data[CONTENTS_PAGE];
};

/* What is known of the messages of a block, by their numbers; a message that is not dead is there. */
struct contents_known {
	uint32_t numbers;
	uint64_t *hashes; /* subject_tag() of each */
	uint32_t *steps;  /* the place of the first message of each CONTENTS_STEP; 0: none */
	uint64_t *dead;	  /* a bit a number; behind dead_words none is */
	uint32_t dead_words;
};
void contents_known_free(struct contents_known *); /* with its arrays */

/* contents_make - of what is known, to payload.  contents_collect - of the records of a file, with sequences
 * in first..last.  The flags of the record; -1: no memory, or nothing to be said. */
int contents_make(const struct contents_known *, struct buf *payload);
int contents_collect(const struct record_bytes *, uint64_t first, uint64_t last, struct buf *payload);

/* contents_read - what the block says at its contents_at, to be freed; *next is where the record behind it
 * stands.  NULL: no memory, or nothing that can be used. */
struct contents *contents_read(struct block *, uint32_t *next);
size_t contents_bytes(const struct contents *); /* of memory */

/*
 * What could not be read is 0, and said once, in `bad`.
 *
 * contents_find - where the numbers of the messages with this hash begin, and how many there are.
 * contents_number - one of them; they rise.  contents_from - the first of them that is not below `from`.
 * contents_step - a place; 0: none.  contents_pair - what was dead when it was written.
 */
uint32_t contents_find(struct contents *, uint32_t hash, uint32_t *count);
uint32_t contents_number(struct contents *, uint32_t at);
uint32_t contents_from(struct contents *, uint32_t at, uint32_t count, uint32_t from);
uint32_t contents_step(struct contents *, uint32_t i);
void contents_pair(struct contents *, uint32_t i, uint32_t *first, uint32_t *count);

/* contents_hash_of - the subject hash of one message, by a search of all.  false: it is not listed. */
bool contents_hash_of(struct contents *, uint32_t number, uint32_t *hash);

#endif
