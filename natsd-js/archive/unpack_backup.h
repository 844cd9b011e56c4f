/*
 * unpack_backup - reads a backup of nats-server as it arrives: an S2 stream that holds a NATSARC1 or a
 * tar archive.  Memory: the input that was not read yet, and the largest entry.
 */
#ifndef NATSD_JS_ARCHIVE_UNPACK_BACKUP_H
#define NATSD_JS_ARCHIVE_UNPACK_BACKUP_H

#include "natsd-js/archive/stream_loader.h"

struct unpack;

struct unpack *unpack_new(struct loader *); /* NULL: no memory */
void unpack_free(struct unpack *);	    /* NULL is fine */

/* unpack_add - more of the backup, which is copied.  -1: too much input is waiting. */
int unpack_add(struct unpack *, struct str, struct err *);

/* unpack_slice - works for a millisecond or two.  With `ended`, no more input will come, and a
 * backup that needs more has failed. */
enum result unpack_slice(struct unpack *, bool ended, struct err *);

#endif
