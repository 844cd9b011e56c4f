/*
 * sums_places - where the keys of a run are: who has that needs no search, and learns at once of most that are
 * not there.
 *
 * A table in parts, each of so many buckets of 64 bytes: 12 places (u32), 12 tags (u8) of the keys there, how many
 * there are (u8; 128: they go on in the next bucket), 24 bits of a check of all that.  A place is half the distance
 * of the key from the first one of the run.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PLACES_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PLACES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PLACES_PARTS 4u
#define PLACES_BUCKET 64u
#define PLACES_SLOTS 12u
#define PLACES_FILL 8u /* keys for which there is a bucket */

struct places {
	unsigned parts;	 /* 0: there is none */
	size_t buckets; /* of each */
	const uint8_t *at[PLACES_PARTS];
};

/* places_part - which part has the keys with this hash.
 * places_add - to a part in memory, which was zeros; false: it is full.
 * places_seal - when all are there. */
unsigned places_part(uint64_t hash, unsigned parts);
bool places_add(uint8_t *part, size_t buckets, uint64_t hash, int32_t place);
void places_seal(uint8_t *part, size_t buckets);

/* places_bucket - where places_find begins; it rarely reads more than PLACES_REACH bytes.
 * places_near - the processor begins to fetch what places_find will read.
 * places_find - asks `is_it` of each that may be it until that says yes.  1: it did; 0: there is no such key; -1: the
 * table is damaged there. */
#define PLACES_REACH (4u * PLACES_BUCKET)
const uint8_t *places_bucket(const struct places *, uint64_t hash);
void places_near(const struct places *, uint64_t hash);
int places_find(const struct places *, uint64_t hash, bool (*is_it)(void *, int32_t place), void *arg);

#endif
