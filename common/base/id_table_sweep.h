/*
 * id_table_sweep - a pass over an id_table that sees no item twice and misses none, however the table changes between the calls.
 *
 * Each id has a position below ID_TABLE_END, which never moves.
 */
#ifndef COMMON_BASE_ID_TABLE_SWEEP_H
#define COMMON_BASE_ID_TABLE_SWEEP_H

#include "common/base/id_table.h"

#define ID_TABLE_END (UINT64_C(1) << 32)

uint64_t id_table_position(uint64_t id);

/* id_table_sweep - calls fn for up to about `most` items from a position on, and returns the position to go on from.
 * fn may not change the table. */
uint64_t id_table_sweep(const struct id_table *, uint64_t from, size_t most, void (*fn)(void *arg, void *item), void *arg);

#endif
