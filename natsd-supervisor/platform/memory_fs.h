/* memory_fs - file systems that can hold memory streams; one implementation for each platform. */
#ifndef SUPERVISOR_MEMORY_FS_H
#define SUPERVISOR_MEMORY_FS_H

#include <stdbool.h>
#include <stdint.h>

/* memory_fs_make - the root of a new one that is mounted nowhere and ends with its last descriptor.
 * -1: this system or this user cannot make one. */
int memory_fs_make(uint64_t bytes);

/* memory_fs_suits - whether the file system of this directory will do instead. */
bool memory_fs_suits(const char *path);

#endif
