/*
 * store_rig - what the tests of the store repeat: a small store, its streams, and a disk on which
 * nothing beneath one folder can be written.
 */
#ifndef TESTS_UNIT_STORE_RIG_H
#define TESTS_UNIT_STORE_RIG_H

#include <stdbool.h>
#include <stdint.h>

#include "common/disk/disk.h"
#include "natsd-js/store/store.h"

/* What was reported since rig_open: how often damage, and the last of these sentences. */
extern unsigned rig_damage;
extern char rig_report[256];

/* rig_options - segments of 16 KiB, six of them; blocks of 4 KiB; checkpoints only when asked for.
 * rig_open - with these; the test fails when it cannot be opened. */
struct store_options rig_options(void);
struct store *rig_open(struct disk *);

struct stream *rig_make(struct store *, const char *name);
struct stream *rig_find(struct store *, const char *name); /* it has to be there */
void rig_checkpoint(struct store *); /* which has to succeed */

/* rig_put - a message, acknowledged; its sequence, 0: it was not taken.
 * rig_load - the message of that sequence is what rig_put made of it. */
uint64_t rig_put(struct store *, struct stream *);
bool rig_load(struct stream *, uint64_t seq);

/* ---- a disk over another one ---- */

struct rig_disk;
struct rig_disk *rig_disk(struct disk *below); /* below stays the caller's */
void rig_disk_free(struct rig_disk *);
struct disk *rig_disk_of(struct rig_disk *);
/* rig_disk_spoil - nothing beneath folders of these names can be written: errno; 0: it can again. */
void rig_disk_spoil(struct rig_disk *, const char *folders, int error);
/* rig_disk_deadly - opening anything beneath the folder of this name ends the process. */
void rig_disk_deadly(struct rig_disk *, const char *folder);
unsigned rig_disk_refused(const struct rig_disk *); /* calls */

#endif
