/*
 * chance - random numbers that follow from a seed (SplitMix64).
 *
 * Each thing that needs some has a generator of its own, so that leaving out one client or one
 * fault does not change what the others draw.
 */
#ifndef SIM_CLUSTER_CHANCE_H
#define SIM_CLUSTER_CHANCE_H

#include <stdbool.h>
#include <stdint.h>

struct dice {
	uint64_t state;
};

static inline uint64_t
dice_next(struct dice *d)
{
	uint64_t x = d->state += UINT64_C(0x9e3779b97f4a7c15);

	x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
	x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
	return (x ^ x >> 31);
}

/* dice_for - the generator of a seed for one purpose, and of that the one with this number. */
static inline struct dice
dice_for(uint64_t seed, const char *purpose, uint64_t number)
{
	struct dice d = { seed };

	for (; *purpose != '\0'; purpose++)
		d.state = dice_next(&d) + (uint8_t)*purpose;
	d.state = dice_next(&d) + number;
	d.state = dice_next(&d);
	return (d);
}

/* dice_below - from 0 to n - 1. */
static inline unsigned
dice_below(struct dice *d, unsigned n)
{
	return ((unsigned)(dice_next(d) % n));
}

/* dice_between - from least to most. */
static inline int64_t
dice_between(struct dice *d, int64_t least, int64_t most)
{
	uint64_t count = (uint64_t)(most - least + 1), drawn = dice_next(d);

	return (least + (int64_t)(count > 1 ? drawn % count : 0));
}

/* dice_scale - like dice_between, but each order of magnitude is about as likely; least > 0. */
static inline int64_t
dice_scale(struct dice *d, int64_t least, int64_t most)
{
	int64_t doublings = 63 - __builtin_clzll((uint64_t)(most / least));
	int64_t top = most >> dice_between(d, 0, doublings);

	return (dice_between(d, top / 2 > least ? top / 2 : least, top));
}

static inline bool
dice_percent(struct dice *d, unsigned percent)
{
	return (percent != 0 && dice_below(d, 100) < percent);
}

#endif
