/* memory_fs - file systems that can hold memory streams; one implementation for each platform. */
#ifndef SUPERVISOR_MEMORY_FS_H
#define SUPERVISOR_MEMORY_FS_H

#include <stdbool.h>

/* memory_fs_suits - whether the file system of this directory will do. */
bool memory_fs_suits(const char *path);

#endif
