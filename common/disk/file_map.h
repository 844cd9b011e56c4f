/*
 * file_map - bytes of a file in the page cache, read without a system call.
 *
 * A page that cannot be read, or that was cut off meanwhile, is a SIGBUS: file_map_copy() answers -1 instead, and
 * the caller asks pread(2), which says what is wrong.  The handler is the process's; a SIGBUS that is not ours
 * goes to whoever had it before, or ends the process as ever.  It also answers -1 for a page that is not in the
 * cache (residency.h), since nothing bounds the wait in a page fault.
 *
 * One thread at a time may copy; the file may be written meanwhile, which shows as it does in pread().
 */
#ifndef COMMON_FILE_MAP_H
#define COMMON_FILE_MAP_H

#include <stddef.h>
#include <stdint.h>

#include "common/disk/residency.h"

struct file_map {
	const uint8_t *at; /* NULL: none */
	size_t bytes;
	struct residency pages;
};

/* file_map_open - the first n bytes of the file; 0, -1 with errno.  file_map_close - none is fine. */
int file_map_open(struct file_map *, int fd, size_t n);
void file_map_close(struct file_map *);

/* file_map_copy - exactly these bytes, which lie within the map; -1: they cannot be had in this way. */
int file_map_copy(struct file_map *, void *to, size_t n, uint64_t at, struct mono now);

#endif
