/*
 * member_identity - records a clustered server's name in its store, and checks at startup that the
 * name has not changed.
 *
 * Assignments identify a server by the hash of its name.  A renamed server would find all its
 * streams assigned elsewhere and delete them, and it would vote as a second member.
 */
#ifndef NATSD_JS_CLUSTER_MEMBER_IDENTITY_H
#define NATSD_JS_CLUSTER_MEMBER_IDENTITY_H

#include "common/disk/disk.h"
#include "common/options/options.h"

enum identity {
	IDENTITY_RECORDED,
	IDENTITY_OUTDATED, /* this server's name has to be written to the store once that is open */
	/* The store predates 1.0.0 and has no server name.  The present name is recorded once the
	 * meta group's log is found not to contradict it. */
	IDENTITY_UNPROVEN,
};

/*
 * identity_check - compares the server's name with the one recorded in the file store, before that
 * is opened.  Returns 0, or -1 if the store belongs to another cluster member or the name cannot be
 * read.
 *
 * identity_record - records the server's name in the store.  A failure is logged, and the next
 * start tries again.
 */
int identity_check(struct disk *, const struct options *, enum identity *, struct err *);
void identity_record(struct disk *, const struct options *);
/* Records the server's name in an old store that had none (IDENTITY_UNPROVEN). */
void identity_confirm(struct disk *, const struct options *);

#endif
