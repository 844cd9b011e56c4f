/*
 * tree_diff - the settings in which two parsed files differ.
 *
 * Elements of a list are paired by their user, public nkey or name, or else by their index.  Values are
 * compared and never passed on, since some are secrets.
 */
#ifndef SUPERVISOR_TREE_DIFF_H
#define SUPERVISOR_TREE_DIFF_H

#include "common/conf/conf.h"

enum tree_edit { TREE_CHANGED, TREE_ADDED, TREE_REMOVED };

/* path: as in accounts.A.users[bob].password; valid during the call.  The place of a removed setting is in the old file. */
typedef void tree_diff_fn(void *ctx, const char *path, enum tree_edit, struct conf_pos);

/* tree_diff - 0; -1: no memory. */
int tree_diff(const struct conf *old, const struct conf *next, tree_diff_fn *, void *ctx);

#endif
