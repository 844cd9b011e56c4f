/*
 * foreign_store - summarises nats-server's store directory "jetstream", and records the state it
 * was in when natsd took over, so that later changes are noticed.  Used by natsd-store and the
 * supervisor.
 */
#ifndef COMMON_DISK_FOREIGN_STORE_H
#define COMMON_DISK_FOREIGN_STORE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

#define FOREIGN_STORE_NAME "jetstream"	  /* nats-server's directory in store_dir */
#define FOREIGN_ORIGIN_NAME "natsd.origin" /* the file that holds a struct foreign_origin */
/* Empty marker files in natsd's store: */
#define FOREIGN_FETCHED_NAME "fetched" /* this server has fetched its streams from its peers */
#define FOREIGN_LEFT_OUT_NAME "left-out" /* the import skipped part of nats-server's store */
#define FOREIGN_NAMES_MAX 200u

struct foreign_list {
	unsigned count;
	char names[FOREIGN_NAMES_MAX]; /* the first few names, quoted, for a log message */
};

struct foreign_store {
	/* A hash of the names, sizes and contents of the streams' files, except the contents of
	 * message blocks.  A copy of the directory has the same hash. */
	uint64_t fingerprint;
	bool clustered; /* the store belonged to a member of a cluster */
	unsigned streams;
	/* Streams with one replica, and encrypted streams, whose replica count cannot be read. */
	struct foreign_list single_streams;
	struct foreign_list single_consumers; /* durable consumers that ask for one replica */
};

/* foreign_store_survey - summarises the store at `path`; a missing directory counts as empty.
 * Returns 0, or -1 if a part cannot be read. */
int foreign_store_survey(const char *path, struct foreign_store *, struct err *);

/* The nats-server store from which natsd took over.  Saved as one line: "<fingerprint in hex>
 * all|peers <path>". */
struct foreign_origin {
	uint64_t fingerprint;
	bool from_peers;     /* replicated streams were not imported */
	char path[PATH_MAX]; /* absolute, or relative to the directory of the file */
};

/* foreign_origin_read - returns 1, 0 if there is no such file, or -1 on error.
 * foreign_origin_write - writes the file durably.  Returns 0 or -1. */
int foreign_origin_read(const char *file, struct foreign_origin *, struct err *);
int foreign_origin_write(const char *file, const struct foreign_origin *, struct err *);

#endif
