/*
 * journal_rig - records that say themselves what they are, for the tests of the journal.
 */
#ifndef TESTS_UNIT_JOURNAL_RIG_H
#define TESTS_UNIT_JOURNAL_RIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/journal/journal.h"

#define SEGMENT JOURNAL_SEGMENT_MIN
#define RECORDS_MAX 4096u

extern const struct journal_options journal_small;

/* Record i is made of i: what is read back needs no book.
 * put - appends it; -1: there is no room. */
size_t record_size(uint32_t i);
void record_fill(uint32_t i, uint8_t *);
int put(struct journal_writer *, uint32_t i);

struct found {
	uint32_t list[RECORDS_MAX];
	unsigned count;
	unsigned damage, notes;
	bool verbose;
};

/* open_journal - coded as the environment says; what it finds is in *found.  run_all - until nothing is left. */
struct journal *open_journal(struct disk *, const struct journal_options *, struct found *);
void run_all(struct journal *);

#endif
