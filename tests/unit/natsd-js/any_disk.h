/*
 * any_disk - the disk that a test of the store works on; NATSD_DISK says which body of disk.h it has.
 *
 *	memory	disk_memory: a power cut leaves any of what it may leave.  The default
 *	posix	the machine's files, in a folder of their own, which goes with the disk
 *	short	disk_faulty over the body that the test is written for, where no read or write is done at
 *		once: each does half of what is left
 *	late	in memory, but now and then a change takes its time: threads meet in orders that they have
 *		once in a thousand runs
 *
 * An image of the machine's files is what a killed process leaves: all that it wrote.
 */
#ifndef TESTS_UNIT_ANY_DISK_H
#define TESTS_UNIT_ANY_DISK_H

#include "tests/support/disk_memory.h"

struct disk *any_disk(uint64_t capacity_bytes);

/* any_disk_in - the files beneath the folder, which stays; never in memory. */
struct disk *any_disk_in(const char *folder);

/* As those of disk_memory.h, for each body. */
struct disk *any_disk_image(struct disk *, struct choice *);
struct disk *any_disk_copy(struct disk *);
void any_disk_each(struct disk *, void (*fn)(void *, const char *path, uint8_t *, size_t), void *arg);
void any_disk_on_change(struct disk *, void (*fn)(void *, struct disk *), void *arg);
void any_disk_set_capacity(struct disk *, uint64_t bytes);

/* any_disk_cuts - do images differ in what a power cut left? */
bool any_disk_cuts(void);

/* any_disk_calls - the most calls that it takes to read or write so many bytes. */
unsigned any_disk_calls(size_t bytes);

/* any_disk_remove_reserve - of the store on it, so that a write fails when the disk is full. */
void any_disk_remove_reserve(struct disk *);

#endif
