/*
 * tar - the backup format of nats-server up to 2.14: a PAX archive of the stream's directory.
 *
 * Nothing is unpacked to files.  Members may come in any order, except that blocks must rise.
 */
#ifndef NATSD_JS_ARCHIVE_TAR_H
#define NATSD_JS_ARCHIVE_TAR_H

#include "natsd-js/archive/blocks.h"

#define TAR_PATH_MAX 512u

struct tar { /* a reader; zeroed, but for blocks.loader */
	struct blocks blocks;
	char path[TAR_PATH_MAX]; /* of the next member, from an extended header; or empty */
	struct saved_consumer *consumer; /* whose state is partly decoded; NULL: none */
	struct saved_decoding decoding;
	bool has_meta;
};

/* tar_step - loads a member at the front of *in, or one record of it, and advances *in.  The bytes
 * must stay where they are until it returns WAIT_PEER. */
enum result tar_step(struct tar *, struct str *in, struct err *);

#endif
