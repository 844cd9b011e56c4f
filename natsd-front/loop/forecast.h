/*
 * forecast - counts the connections and subscriptions that other settings would affect, and changes none.
 *
 * The main thread makes one and lends it to all workers, which add their counts.
 */
#ifndef FRONT_FORECAST_H
#define FRONT_FORECAST_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct conn;
struct settings;
struct worker;

struct forecast {
	const struct settings *next;
	bool access_changed;
	_Atomic uint64_t closed, rechecked, subscriptions;
	_Atomic uint64_t staying[]; /* clients, for each account of `next` */
};

void forecast_count(struct worker *, struct forecast *);

/* forecast_is_unpinned - new pinned certificates close it; they close clients in clear text too. */
bool forecast_is_unpinned(const struct conn *, const struct settings *next, const bool new_pins[]);

/* forecast_new_pins - for each listener: whether the next settings pin other certificates. */
void forecast_new_pins(const struct settings *old, const struct settings *next, bool new_pins[]);

#endif
