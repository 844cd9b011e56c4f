/*
 * foreign_store - the directory "jetstream" of a nats-server as seen from outside, and the record of
 * which state of it a natsd store began with.  natsd-store and the supervisor share both.
 */
#ifndef COMMON_DISK_FOREIGN_STORE_H
#define COMMON_DISK_FOREIGN_STORE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

#define FOREIGN_STORE_NAME "jetstream"	  /* in a store_dir */
#define FOREIGN_ORIGIN_NAME "natsd.origin" /* likewise */
/* Empty files in natsd's store: */
#define FOREIGN_FETCHED_NAME "fetched"	 /* the member has got its streams from the peers */
#define FOREIGN_LEFT_OUT_NAME "left-out" /* the import has not taken all of the source */
#define FOREIGN_NAMES_MAX 200u

struct foreign_list {
	unsigned count;
	char names[FOREIGN_NAMES_MAX]; /* the first few, quoted, for a message */
};

struct foreign_store {
	/* Of the names, sizes and contents of the streams' files, but for the contents of message
	 * blocks.  A copy of the directory has the same one. */
	uint64_t fingerprint;
	bool clustered; /* it belonged to a member of a cluster */
	unsigned streams;
	struct foreign_list single_streams;   /* with one replica, or encrypted and so not known */
	struct foreign_list single_consumers; /* durable ones that ask for one replica */
};

/* foreign_store_survey - a missing directory is an empty store.  0; -1: a part cannot be read. */
int foreign_store_survey(const char *path, struct foreign_store *, struct err *);

/* The file is one line: "<fingerprint in hex> all|peers <path>". */
struct foreign_origin {
	uint64_t fingerprint;
	bool from_peers;     /* replicated streams were not imported */
	char path[PATH_MAX]; /* absolute, or relative to the directory of the file */
};

/* foreign_origin_read - 1; 0: there is no such file; -1.  foreign_origin_write - durably.  0; -1. */
int foreign_origin_read(const char *file, struct foreign_origin *, struct err *);
int foreign_origin_write(const char *file, const struct foreign_origin *, struct err *);

#endif
