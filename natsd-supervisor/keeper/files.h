/* files - the keeper's directories, and whole files in them. */
#ifndef SUPERVISOR_KEEPER_FILES_H
#define SUPERVISOR_KEEPER_FILES_H

#include <dirent.h>

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/base/str.h"

/*
 * keeper_dir_open - in the supervisor: a descriptor of the directory, which is created if need be.
 * what: its name in messages.  like: a directory whose owner a new one gets; -1: the keeper's user.
 */
int keeper_dir_open(const char *path, const char *what, int like, struct err *);

/* keeper_dir_list - for readdir(3); the descriptor stays the caller's.  NULL: the reason. */
DIR *keeper_dir_list(int dir, struct err *);

/* keeper_file_read - a missing file reads as empty.  0; -1. */
int keeper_file_read(int dir, const char *name, size_t max, struct str *, struct arena *,
    struct err *);

/* keeper_file_write - replaces the file atomically and durably.  0; -1. */
int keeper_file_write(int dir, const char *name, struct str, struct err *);

#endif
