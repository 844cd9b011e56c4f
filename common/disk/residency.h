/*
 * residency - which pages of a mapped file can be touched without waiting for the disk.
 *
 * Nothing bounds the wait in a page fault, so a reader asks here first.  The system is asked for 64 pages at a time
 * (mincore(2)), and its answer is believed for RESIDENCY_MS.  Where it cannot tell, only pages that were fetched
 * count.  The mapping itself is never touched.  One thread at a time.
 */
#ifndef NATSD_COMMON_DISK_RESIDENCY_H
#define NATSD_COMMON_DISK_RESIDENCY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/mono.h"

#define RESIDENCY_MS 500

struct residency { /* zeroed: of no bytes */
	uintptr_t map;
	size_t bytes;
	unsigned page_bits;
	struct resident_pages *chunks;
	struct mono whole_until; /* all pages are resident */
};

/* residency_open - of the first bytes of a file, which are mapped at `map`.  -1: no memory; it is then of no bytes. */
int residency_open(struct residency *, uintptr_t map, size_t bytes);
void residency_close(struct residency *);

/* Bytes beyond the end count as resident.  residency_is_whole is false for a file that is too large to look at. */
bool residency_has(struct residency *, size_t at, size_t n, struct mono now);
bool residency_is_whole(struct residency *, struct mono now);

/* residency_fetch - reads the missing pages with bounded_pread().  -1: that has timed out. */
int residency_fetch(struct residency *, int fd, size_t at, size_t n, struct mono now);

#endif
