/*
 * snapshot - the messages of a stream as they were at one moment, read while the stream goes on.
 *
 * Blocks that go, or are written anew, stay for the snapshot, and of a block from which something is removed it keeps
 * what was dead.  But it leaves out what is erased (stream_erase) or lost meanwhile, and it ends with its stream
 * or by stream_release_garbage.
 *
 * Memory: 32 bytes a block, a bit a message for blocks that change before they were read,
 * and what waited for its file in blocks that went.  The files that stay for it take space
 * on the disk until it was read past them or ended.  Any number at once.  Owner: that of the store.
 */
#ifndef NATSD_JS_STORE_SNAPSHOT_H
#define NATSD_JS_STORE_SNAPSHOT_H

#include "natsd-js/store/store.h"

struct snapshot;

/* snapshot_begin - costs by the blocks.  RESULT_ERROR: the stream is offline, or no memory.
 * snapshot_end - also after its store was closed; NULL is fine. */
enum result snapshot_begin(struct stream *, struct snapshot **, struct err *);
void snapshot_end(struct snapshot *);

/* snapshot_next - the next message, borrowed.  Damaged ones are left out.
 * RESULT_NONE: that was all; RESULT_ERROR: it was ended, a block cannot be read, or a loss awaits repair. */
enum result snapshot_next(struct snapshot *, struct store_message *, struct err *);

#endif
