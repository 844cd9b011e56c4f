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
 * disk.h's rules on durability hold in both states.  The first sync after writes that needed new pages takes two more.  disk_allocate() never
 * takes from the reserve.  disk_space() does not count it, and is 0 while it is in use.  A folder cannot be renamed while the
 * reserve holds a part of it.
 * natsd-js/store/FORMAT, section 12, has the bytes.
 *
 * A copy-on-write file system needs space even to overwrite a file.  There the unused end of the reserve is given back.
 *
 * Any thread.  Reads never wait for a sync.  While it is in use, changes of names and of files that it has held take turns.
 */
#ifndef NATSD_COMMON_RESERVE_RESERVE_H
#define NATSD_COMMON_RESERVE_RESERVE_H

#include "common/base/str.h"
#include "common/disk/disk.h"

#define RESERVE_FILE "reserve"
#define RESERVE_FILE_IN_USE "overflow"

struct reserve_options {
	bool read_only;
	bool keeps_unsynced; /* A write that has returned outlives a killed process, for two syncs each.  Otherwise new pages may not. */
	/*
	 * A program that does not know the reserve would read incomplete files.  So while it is in use, the file `guard` of the same
	 * folder holds `refusal`, which must make that program refuse the folder; without one, a folder takes its place.  Its own content is
	 * then in the reserve.  The file must exist, and both contents must fit into a sector.  Both members are borrowed until disk_free().
	 */
	const char *guard;
	struct str refusal;
};

struct reserve_status {
	uint64_t bytes; /* of its file; 0: there is none */
	uint64_t free;	/* that writes can still take */
	uint64_t used;	/* 0: it is not in use */
};

/*
 * reserve_new - `below` stays the caller's, and must outlive it.  NULL: no memory.
 * reserve_open - from now on the reserve serves what is opened beneath that folder, whose handle must stay open.  Once, and before
 *	other threads use the disk.  -1: the reserve is in use, but cannot be read; the folder is then incomplete.
 * reserve_status - never waits.
 * reserve_size_for - the size of a file that has so many free bytes while it is unused.
 */
struct disk *reserve_new(struct disk *below);
int reserve_open(struct disk *, int top, const struct reserve_options *, struct err *);
struct reserve_status reserve_status(struct disk *);
uint64_t reserve_size_for(uint64_t free_bytes);

/*
 * reserve_resize - makes, enlarges or cuts its file.  A reserve in use stays as it is.  Where space cannot be
 *	allocated without writing it, one call adds at most RESERVE_PIECE_BYTES.
 * reserve_drain - moves all pages to their files, so that it is unused again.  -1: some are left.
 */
#define RESERVE_PIECE_BYTES (1u << 20)
int reserve_resize(struct disk *, uint64_t bytes, struct err *);
int reserve_drain(struct disk *, struct err *);

#endif
