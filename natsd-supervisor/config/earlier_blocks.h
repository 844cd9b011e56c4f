/*
 * earlier_blocks - options of a natsd block that another one follows.
 *
 * Releases up to commit b2547ad6 read only the last block, so files exist whose earlier ones are wrong.
 * Such a file still starts: each option that stands in the way is ignored, with a warning.
 */
#ifndef SUPERVISOR_EARLIER_BLOCKS_H
#define SUPERVISOR_EARLIER_BLOCKS_H

#include "natsd-supervisor/config/options_load.h"

/* Whether the tree, without its ignored items, gives valid options.  0; -1. */
typedef int earlier_trial(void *ctx, struct err *);

/* earlier_blocks_sift - marks the items that must be ignored, and reports them.  It marks none if the
 * file is wrong without them too. */
void earlier_blocks_sift(struct conf *, earlier_trial *, void *ctx, struct report *);

/* earlier_blocks_guard - an ignored Unix-domain socket still refuses logins by name alone. */
void earlier_blocks_guard(struct options *, const struct report *);

/* earlier_blocks_check_reload - a mistake must not take a setting from a running server, so a reload may
 * ignore only the keys that the running configuration does.  0; -1. */
int earlier_blocks_check_reload(const struct buf *ignored, const struct report *next, struct err *);

#endif
