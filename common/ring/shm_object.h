/* shm_object - the objects behind shm.h; one implementation for each platform.  For shm.c only. */
#ifndef COMMON_SHM_OBJECT_H
#define COMMON_SHM_OBJECT_H

#include "common/ring/shm.h"

int shm_object_make(const char *name, struct err *); /* empty; the descriptor, or -1 */

/* shm_object_seal - against resizing, and with `contents` against writing too.
 * shm_object_sealed - checks that.  0; -1. */
int shm_object_seal(int fd, bool contents, struct err *);
int shm_object_sealed(int fd, bool contents, struct err *);

#endif
