/*
 * disk_coded - another disk, on which files are compressed and sealed (coding.h).
 *
 * Who uses it goes on with the offsets that he knows.  Whether a file is coded, and how, says the file
 * itself: one without our head is as it is below.  So a store may hold both, and a change of key or
 * cipher concerns files made from then on, or emptied; what is appended goes on as the file began.
 *
 * What is written is appended to the file as frames; where frames say something of the same bytes the
 * last one counts.  What is found damaged reads as zeros, and the rest is as it was: the readers of
 * these files have checks of their own.  Damage costs a frame.  Each write, and each part of a vector,
 * begins one, so that of what stands twice, in two of them, one stays.  natsd-js/store/FORMAT, section
 * 10, draws the bytes.
 *
 * A power cut leaves of what was not synced anything, as on any disk, but for disk_erase, which is as
 * a whole or not at all, and syncs.
 *
 * Handles are those of the disk below, which may be used beside this one for files that are not to be
 * coded, and for directories.  Any thread.
 */
#ifndef COMMON_DISK_CODED_H
#define COMMON_DISK_CODED_H

#include "common/crypto/coding.h"
#include "common/disk/disk.h"

/*
 * disk_coded - over `below`, which stays the caller's and must live longer; the keys are copied.  A file
 *	made with DISK_CREATE is coded when they have a cipher, one made with DISK_CREATE_PACKED always.
 *	NULL: no memory.
 * disk_coded_look - files may be coded.  Until it is told so, and as long as the keys have no cipher,
 *	the disk takes all of them as they are, and costs nothing.
 */
struct disk *disk_coded(struct disk *below, const struct coding_keys *);
void disk_coded_keys(struct disk *, const struct coding_keys *); /* more of them, before other threads use it */
void disk_coded_look(struct disk *);

/* disk_coded_peek - is the file of `below` coded, and with which key (0: not sealed)?  1: it is; 0: not;
 * -1 with errno: it cannot be read. */
int disk_coded_peek(struct disk *below, int dir, const char *name, uint64_t *key);

#endif
