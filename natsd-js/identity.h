/*
 * identity - a member of a cluster keeps its name.
 *
 * Assignments name a server by the hash of its name.  Under another name it would find all its streams assigned
 * elsewhere and delete them, and it would vote as a second member.
 */
#ifndef NATSD_JS_IDENTITY_H
#define NATSD_JS_IDENTITY_H

#include "common/disk/disk.h"
#include "common/options/options.h"

/* identity_check - before the file store is opened.  0; -1: it is another member's, or cannot be read.
 * identity_record - after that, if *is_outdated was set.  A failure is logged, and the next start tries again. */
int identity_check(struct disk *, const struct options *, bool *is_outdated, struct err *);
void identity_record(struct disk *, const struct options *);

#endif
