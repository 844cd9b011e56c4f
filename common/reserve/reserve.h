/*
 * reserve - a disk that goes on writing when its file system is full, into space that it set aside before.
 *
 * Space that a file frees may go to another program at once, or on ext4 to root.  So the reserve is never handed back to
 * make room.  It is one file, and is written in place:
 *
 *	unused	The file is called `reserve`.  Every call passes through to the disk below, and the file may be deleted.
 *	in use	A write, a creation or a new folder has failed for lack of space.  The file is now called `overflow`, and holds
 *		the pages that found no room, with a table of the files that they belong to.  Readers see whole files.
 *
 * The reserve gets its pages back in two ways.  reserve_drain() moves them to their files when the file system has room.  And a file
 * that is removed or replaced is overwritten with one that has pages in the reserve, and takes its name.  So replacing a file by a
 * smaller one leaves the reserve as it was, and only the difference goes back to the file system.
 *
 * disk.h's rules on durability hold in both states.  The first sync after writes that needed new
 * pages costs two extra syncs.  disk_allocate() never takes from the reserve.  disk_space() does
 * not count the reserve, and reports 0 while the reserve is in use.  A folder cannot be renamed
 * while the reserve holds a part of it.
 * natsd-js/store/FORMAT, section 12, gives the layout.
 *
 * A copy-on-write file system needs space even to overwrite a file.  There the unused end of the reserve is given back.
 *
 * Any thread.  Reads never wait for a sync.  While the reserve is in use, changes of names and
 * writes to the files that it has held run one at a time.
 */
#ifndef NATSD_COMMON_RESERVE_RESERVE_H
#define NATSD_COMMON_RESERVE_RESERVE_H

#include "common/base/str.h"
#include "common/disk/disk.h"

#define RESERVE_FILE "reserve"
#define RESERVE_FILE_IN_USE "overflow"

struct reserve_options {
	bool read_only;
	/* A completed write survives a killed process even without a sync.  That costs two syncs
	 * for each write that changes the reserve's table. */
	bool keeps_unsynced;
	/*
	 * A program that does not know the reserve would read incomplete files.  So while the
	 * reserve is in use, the file named `guard` in the top folder is overwritten with
	 * `refusal`, which must make such a program refuse the store.  If `refusal` is empty, a
	 * folder replaces the file.  The file's true content is kept in the reserve meanwhile.  The
	 * file must exist, and both contents must fit into a sector.  Both members are borrowed
	 * until disk_free().
	 */
	const char *guard;
	struct str refusal;
};

struct reserve_status {
	uint64_t bytes; /* size of the reserve file; 0: there is none */
	uint64_t free;	/* bytes that writes can still take */
	uint64_t used;	/* bytes taken; 0: the reserve is not in use */
};

/*
 * reserve_new - wraps `below`, which the caller frees after the result.  NULL: no memory.
 * reserve_open - makes the reserve cover all that is opened beneath the folder `top`, which must
 * stay open.  Call it once, before other threads use the disk.  -1: the reserve is in use but
 * unreadable, so the folder's files are incomplete.
 * reserve_status - never blocks.
 * reserve_size_for - the file size at which an unused reserve offers `free_bytes`.
 */
struct disk *reserve_new(struct disk *below);
int reserve_open(struct disk *, int top, const struct reserve_options *, struct err *);
struct reserve_status reserve_status(struct disk *);
uint64_t reserve_size_for(uint64_t free_bytes);

/*
 * reserve_resize - creates, enlarges or shortens the reserve file, unless it is in use.  Where
 * space cannot be allocated without writing it, one call adds at most RESERVE_PIECE_BYTES.
 * reserve_drain - moves all pages to their files, leaving the reserve unused.  -1: some are left.
 */
#define RESERVE_PIECE_BYTES (1u << 20)
int reserve_resize(struct disk *, uint64_t bytes, struct err *);
int reserve_drain(struct disk *, struct err *);

#endif
