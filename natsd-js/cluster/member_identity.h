/*
 * member_identity - a member of a cluster keeps its name.
 *
 * Assignments name a server by the hash of its name.  Under another name it would find all its streams assigned
 * elsewhere and delete them, and it would vote as a second member.
 */
#ifndef NATSD_JS_CLUSTER_MEMBER_IDENTITY_H
#define NATSD_JS_CLUSTER_MEMBER_IDENTITY_H

#include "common/disk/disk.h"
#include "common/options/options.h"

enum identity {
	IDENTITY_RECORDED,
	IDENTITY_OUTDATED, /* it is to be recorded when the store is open */
	IDENTITY_UNPROVEN, /* a store from before 1.0.0 names no member: it is recorded once the meta group's log has not contradicted it */
};

/* identity_check - before the file store is opened.  0; -1: it is another member's, or cannot be read.
 * identity_record - a failure is logged, and the next start tries again. */
int identity_check(struct disk *, const struct options *, enum identity *, struct err *);
void identity_record(struct disk *, const struct options *);
void identity_confirm(struct disk *, const struct options *); /* records an unproven one */

#endif
