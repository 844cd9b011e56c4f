/*
 * reserve - a wrapper for a struct disk that keeps writes working on a full file system, by
 * diverting them into a preallocated file.
 *
 * Deleting that file to make room would not work: the freed space may go to another program at
 * once, or on ext4 to root.  So the file is overwritten in place.  It has two states:
 *
 *	unused	The file is called `reserve`, and may be deleted.  Every call passes through to
 *		the underlying disk.
 *	in use	A write, or the creation of a file or folder, has failed for lack of space.  The
 *		file is now called `overflow`, and holds the pages that found no room, with a
 *		table of the files that they belong to.  Readers see whole files.
 *
 * Pages leave the reserve in two ways.  reserve_drain() moves them to their files when the file
 * system has room.  Also, the space of a removed or replaced file A is reused for a file B that has
 * pages in the reserve and is no larger: A is overwritten with B's content, and renamed to B.  So
 * replacing a file by a smaller one takes no lasting space in the reserve, and only the difference
 * in size goes back to the file system.
 *
 * disk.h's rules on durability hold in both states.  The first sync after writes that needed new
 * pages costs two extra syncs.  disk_allocate() never takes from the reserve.  disk_space() does
 * not count the reserve, and reports 0 while the reserve is in use.  A folder cannot be renamed
 * while the reserve holds a part of it.  natsd-js/store/FORMAT, section 12, gives the layout.
 *
 * A copy-on-write file system needs space even to overwrite a file, so there the unused end of the
 * reserve is freed.
 *
 * Any thread may use the disk.  Reads never wait for a sync.  While the reserve is in use, two
 * kinds of call run one at a time: changes of names, and writes to files that have had data in the
 * reserve.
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
 * reserve_new - returns a disk that adds a reserve to `below`.  The caller frees the new disk
 * first, then `below`.  NULL: no memory.
 *
 * reserve_open - makes the reserve cover all that is opened beneath the folder `top`, which must
 * stay open.  Call it once, before other threads use the disk.  -1: the reserve is in use but
 * unreadable, so the folder's files are incomplete.
 *
 * reserve_status - returns the reserve's size and usage; never blocks.
 *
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
