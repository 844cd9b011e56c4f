#include "config.h"

#include <string.h>
#include <xxhash.h>

#include "natsd-js/store/subject/sums_places.h"

#define TAGS_AT (4u * PLACES_SLOTS)
#define COUNT_AT (TAGS_AT + PLACES_SLOTS)
#define CHECK_AT (COUNT_AT + 1)
#define GOES_ON 128u

unsigned
places_part(uint64_t hash, unsigned parts)
{
	return ((unsigned)((hash >> 32) * parts >> 32));
}

static size_t
bucket_of(uint64_t hash, size_t buckets)
{
	return ((size_t)((hash & UINT32_MAX) * buckets >> 32));
}

bool
places_add(uint8_t *part, size_t buckets, uint64_t hash, int32_t place)
{
	size_t at = bucket_of(hash, buckets);
	uint8_t *b = part + at * PLACES_BUCKET;

	for (size_t i = 0; b[COUNT_AT] % GOES_ON == PLACES_SLOTS; i++) {
		if (i == buckets)
			return (false);
		b[COUNT_AT] |= GOES_ON;
		at = at + 1 == buckets ? 0 : at + 1;
		b = part + at * PLACES_BUCKET;
	}
	memcpy(b + 4 * (b[COUNT_AT] % GOES_ON), &place, sizeof(place));
	b[TAGS_AT + b[COUNT_AT] % GOES_ON] = (uint8_t)hash;
	b[COUNT_AT]++;
	return (true);
}

static uint32_t
check_of(const uint8_t *bucket)
{
	return ((uint32_t)XXH3_64bits(bucket, CHECK_AT) & 0xffffff);
}

void
places_seal(uint8_t *part, size_t buckets)
{
	for (uint8_t *b = part; b < part + buckets * PLACES_BUCKET; b += PLACES_BUCKET) {
		uint32_t check = check_of(b);

		memcpy(b + CHECK_AT, &check, 3);
	}
}

static bool
is_whole(const uint8_t *bucket)
{
	uint32_t check = check_of(bucket);

	return (memcmp(bucket + CHECK_AT, &check, 3) == 0 &&
	    bucket[COUNT_AT] % GOES_ON <= PLACES_SLOTS);
}

const uint8_t *
places_bucket(const struct places *p, uint64_t hash)
{
	return (p->at[places_part(hash, p->parts)] + bucket_of(hash, p->buckets) * PLACES_BUCKET);
}

void
places_near(const struct places *p, uint64_t hash)
{
	if (p->parts > 0)
		__builtin_prefetch(places_bucket(p, hash));
}

int
places_find(const struct places *p, uint64_t hash, bool (*is_it)(void *, int32_t), void *arg)
{
	const uint8_t *part = p->at[places_part(hash, p->parts)], *b;
	size_t at = bucket_of(hash, p->buckets);
	int32_t place;

	for (size_t n = 0; n < p->buckets; n++) {
		b = part + at * PLACES_BUCKET;
		if (!is_whole(b))
			return (-1);
		for (unsigned i = 0; i < b[COUNT_AT] % GOES_ON; i++) {
			if (b[TAGS_AT + i] != (uint8_t)hash)
				continue;
			memcpy(&place, b + 4 * i, sizeof(place));
			if (is_it(arg, place))
				return (1);
		}
		if (b[COUNT_AT] < GOES_ON)
			return (0);
		at = at + 1 == p->buckets ? 0 : at + 1;
	}
	return (0);
}
