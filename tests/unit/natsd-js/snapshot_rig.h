/*
 * snapshot_rig - what the tests of snapshots and of restoring repeat: a store with small files, a snapshot in memory, and
 * a stream made of one.
 */
#ifndef TESTS_UNIT_SNAPSHOT_RIG_H
#define TESTS_UNIT_SNAPSHOT_RIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/disk/disk.h"
#include "natsd-js/store/restore.h"
#include "natsd-js/store/snapshot.h"

/* How often damage was reported, and the last of these sentences. */
extern unsigned snap_damage;
extern char snap_report[256];

/* snap_open - blocks of 4 KiB, and checkpoints only when asked for; _with an index, or a thread; _large: of 1 MiB.
 * The test fails when it cannot be opened. */
struct store *snap_open(struct disk *);
struct store *snap_open_with(struct disk *, bool thread, const char *index);
struct store *snap_open_large(struct disk *);

void snap_must(enum result, const struct err *); /* be RESULT_OK */
bool snap_is_long(void);

/* Streams of the account ACC.  snap_fill - n different messages.  snap_blocks - files of blocks on that disk. */
struct stream *snap_make(struct store *, struct str name);
void snap_put(struct store *, struct stream *, const char *text);
void snap_fill(struct store *, struct stream *, unsigned n);
unsigned snap_blocks(struct disk *);

/* ---- a snapshot in memory ---- */

#define TAKEN_MAX (4u << 20)

struct taken {
	struct snapshot *snap;
	uint8_t *bytes;
	size_t n;
	int64_t created; /* 0: it is only a part, so a restore stays incomplete */
	uint64_t last_seq;
};

/* taken_some - about `room` bytes more; RESULT_NONE: that was all. */
void taken_begin(struct taken *, struct stream *);
enum result taken_some(struct taken *, size_t room);
void taken_all(struct taken *, struct stream *);
void taken_free(struct taken *);

/* snap_restore - in pieces of up to `piece` bytes; the result of the first call that is neither OK nor BUSY.
 * snap_finish - makes it a stream.  snap_restored - both, which have to succeed. */
enum result snap_restore(struct store *, struct str name, const struct taken *, size_t piece,
    struct restore **, struct err *);
enum result snap_finish(struct store *, struct restore **, struct stream **, struct err *);
struct stream *snap_restored(struct store *, struct str name, const struct taken *, size_t piece);

#endif
