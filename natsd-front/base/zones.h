/*
 * zones - the offsets of named time zones, from now on.
 *
 * The C library knows one zone per process and would open its file on demand, so the future
 * transitions of all zones are read before the sandbox is entered.  Immutable; any thread.
 */
#ifndef FRONT_BASE_ZONES_H
#define FRONT_BASE_ZONES_H

#include <stdint.h>

#include "common/base/str.h"

struct zones;

/* zones_load - NULL: no memory.  Without tzdata only UTC and the local zone are known. */
struct zones *zones_load(void);
void zones_free(struct zones *);

/* zones_second_of_day - at that time in that zone ("": local); -1: unknown.  zones may be NULL. */
int zones_second_of_day(const struct zones *, struct str name, int64_t unix_time);

#endif
