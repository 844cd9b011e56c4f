/*
 * What the files of the reserve share.
 *
 * One thread at a time is *at work*: it alone changes the reserve.  It holds `view`, except while it waits for a sync, so that other
 * threads can read held files meanwhile.  `names` is held only briefly, and is taken second.  It guards the handles, and the members of
 * a held file that say so; those change only under both locks, except `users` and `real` when a handle is closed.
 */
#ifndef NATSD_COMMON_RESERVE_RESERVE_PRIV_H
#define NATSD_COMMON_RESERVE_RESERVE_PRIV_H

#include <sys/queue.h>

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/id_table.h"
#include "common/reserve/reserve.h"

#define RESERVE_PATH_BYTES (4 * (DISK_NAME_MAX + 1))

struct reserve_path { /* beneath the top folder, which is "" */
	char text[RESERVE_PATH_BYTES];
};

/* The "real" file is the one of the same path on the disk below.  FORMAT has these numbers. */
enum held_kind {
	HELD_NOTHING, /* It is not in the table, and its open handles use the real file. */
	HELD_PAGES,   /* The real file has the other pages. */
	HELD_WHOLE,   /* A real file is outdated, and the other pages are zeros. */
	HELD_FOLDER,
	HELD_REMOVED, /* The real file is outdated, and is still to be removed. */
};

struct held_file {
	/* Guarded by `names`. */
	TAILQ_ENTRY(held_file) link;
	struct reserve_path path;
	bool has_name;	/* false: it was removed or replaced, and stays only for its open handles */
	unsigned users; /* handles, and calls at work */
	int real;	/* open while it has users; -1: not yet, or there is none */

	enum held_kind kind;
	bool is_folder;	 /* also after the real folder was made */
	uint64_t size;	 /* with HELD_PAGES, the real file may be longer */
	uint32_t *slots; /* by page of the file: the page of the reserve that has it; 0: none */
	uint32_t slots_room, pages;
	bool is_unsynced;
	int sync_error; /* for its next sync: that of another file has failed, and may have lost its pages too */
};

struct reserve_handle {
	int number;
	struct reserve_path path;
	bool has_name;
	struct held_file *file; /* NULL: `number` is the real file */
};

enum slot_state { SLOT_FREE, SLOT_FRESH /* no durable table has it yet */, SLOT_TAKEN,
	SLOT_RELEASED /* free once a table without it is durable */ };

struct reserve {
	struct disk disk;
	struct disk *below;
	int top;
	struct reserve_options options;
	pthread_mutex_t view, names;
	pthread_cond_t turn;
	uint64_t tickets, serving; /* of the threads that want to work */

	struct id_table handles; /* by their number plus 1 */
	TAILQ_HEAD(, held_file) files;
	_Atomic unsigned file_count;
	_Atomic uint64_t renewals; /* times that a path has got another real file, or lost it */
	_Atomic uint64_t bytes, free_bytes, used_bytes;

	int handle;	       /* of its file while it is in use; -1 */
	uint8_t *states;       /* enum slot_state, by page of that file */
	uint32_t page_count;
	uint32_t table_bytes;  /* that each of the two copies may take */
	uint64_t serial;       /* of the last table */
	unsigned durable_copy; /* has the last table that is known to be durable */
	bool is_table_outdated;
	_Atomic bool owes_commit; /* the next sync makes it */
	bool is_guarded;       /* The real guard file is known to bar other programs. */
};

static inline struct reserve *
reserve_of(struct disk *disk)
{
	return ((struct reserve *)disk);
}

static inline bool
is_lack_of_space(int error)
{
	return (error == ENOSPC || error == EDQUOT);
}

static inline int
fail_with(int error)
{
	errno = error;
	return (-1);
}

static inline bool
held_is_listed(const struct held_file *f)
{
	return (f != NULL && f->has_name && f->kind != HELD_NOTHING);
}

/* Unless stated otherwise, the caller is at work, and a failure is -1 or NULL with errno.  What only reads needs no more than `view`. */

/* locks.c */
/*
 * work_end, view_end - return `result`, and preserve errno.
 * view_begin - waits no longer than a bounded read.
 * sync_below - disk_sync on the disk below.  Readers must find the held files as they should see them.
 */
void work_begin(struct reserve *);
int work_end(struct reserve *, int result);
int view_begin(struct reserve *);
int view_end(struct reserve *, int result);
int sync_below(struct reserve *, int handle);

/* held_files.c: which files and handles there are.  These functions take `names` by themselves. */
/*
 * handle_path - the path of `name` in an open folder.  false: the reserve does not serve that folder.  Without a lock.
 * handle_add - notes an open handle, and its held file if the path has one.  1: `renewals`, unless it is NULL, is outdated, so the
 *	caller has to open the file again.  Without a lock.
 * handle_file - its held file, or NULL.  Without a lock; the file stays until the handle is closed.
 * handle_forget - before it is closed.  Without a lock.
 * handles_move - a real file or folder was renamed, or with NULL is about to be removed.  true: some were open.  Without a lock.
 */
bool handle_path(struct reserve *, int dir, const char *name, struct reserve_path *);
int handle_add(struct reserve *, int number, const struct reserve_path *, const uint64_t *renewals);
struct held_file *handle_file(struct reserve *, int number);
void handle_forget(struct reserve *, int number);
bool handles_move(struct reserve *, const struct reserve_path *from, const struct reserve_path *to);

/*
 * held_exists - the path has a held file.  Without a lock.
 * held_find - that file, or NULL.
 * held_use - the same, or a new one that holds nothing, which the path's handles then use.  held_use_handle - by a handle.
 * held_enter, held_leave - the caller uses it, as after held_use, or no longer.  NULL is fine for the latter.
 * held_unname - the path no longer has it.
 * held_rename - it has another path, which no other has.
 * held_replace_real - the path has got another real file.  Takes the handle.
 * held_sweep - frees those that nobody can reach, and releases their pages.
 */
bool held_exists(struct reserve *, const struct reserve_path *);
struct held_file *held_find(struct reserve *, const struct reserve_path *);
struct held_file *held_use(struct reserve *, const struct reserve_path *);
struct held_file *held_use_handle(struct reserve *, int number);
void held_enter(struct reserve *, struct held_file *);
void held_leave(struct reserve *, struct held_file *);
void held_unname(struct reserve *, struct held_file *);
void held_rename(struct reserve *, struct held_file *, const struct reserve_path *);
void held_replace_real(struct reserve *, struct held_file *, int handle);
void held_sweep(struct reserve *);

/* real_paths.c: the disk below, by path. */
/*
 * reserve_path_beneath - the rest of a path that lies in that folder or deeper; NULL.
 * reserve_path_join - false: it is too long.
 * reserve_path_move - what the path becomes by that rename.  false: it is not concerned, or too long.
 * real_parent - opens the folder of the path, and gives its last name.  `make`: also the folders on the way.  real_parent_close ends it.
 * real_open - a file or folder.
 * real_sync_parent - syncs the folder of the path.
 * held_real - the real file of one that the caller uses.  -1 with ENOENT: there is none, or it bars other programs.
 */
const char *reserve_path_beneath(const struct reserve_path *, const struct reserve_path *folder);
bool reserve_path_join(struct reserve_path *to, const struct reserve_path *folder, const char *name);
bool reserve_path_move(struct reserve_path *moved, const struct reserve_path *, const struct reserve_path *from, const struct reserve_path *to);
int real_parent(struct reserve *, const struct reserve_path *, bool make, const char **name);
void real_parent_close(struct reserve *, int parent);
int real_open(struct reserve *, const struct reserve_path *, enum disk_open);
int real_sync_parent(struct reserve *, const struct reserve_path *);
int held_real(struct reserve *, struct held_file *);

/* table.c */
/*
 * table_bytes_for - the room for one copy in a reserve of that size.
 * table_begin - an empty one, in a file that is about to be in use.
 * table_load - the held files and their slots.  -1 with EILSEQ: neither copy verifies.
 * table_room - how many more pages it can list.  Unless that is 0, it can also list one more file.
 * table_commit - makes all pages and the table durable, and frees the released pages.  It fails while the disk does, and may be repeated.
 * table_commit_soon - with the next sync of any file or folder; at once with options.keeps_unsynced.
 * table_drop - these files hold nothing any more, durably.  After a failure they are as before.
 * pages_sync - makes the pages durable.
 */
uint32_t table_bytes_for(uint64_t reserve_bytes);
int table_begin(struct reserve *);
int table_load(struct reserve *);
uint32_t table_room(const struct reserve *);
int table_commit(struct reserve *);
int table_commit_soon(struct reserve *);
#define DROP_MOST 32u
int table_drop(struct reserve *, struct held_file *const *, unsigned count);
int pages_sync(struct reserve *);

/* held_pages.c: the content of a file that the caller uses. */
/*
 * held_take_pages - the pages of that range move to the reserve, with their content.  The caller commits.
 * held_set_slot - -1: no memory.
 * held_release_pages - from that one on.
 * The others are those of struct disk_ops.
 */
int held_take_pages(struct reserve *, struct held_file *, uint64_t at, uint64_t bytes);
int held_set_slot(struct reserve *, struct held_file *, uint32_t page, uint32_t slot);
void held_release_pages(struct reserve *, struct held_file *, uint32_t from);
int held_size(struct reserve *, struct held_file *, uint64_t *bytes);
ssize_t held_read(struct reserve *, struct held_file *, void *, size_t n, uint64_t at);
ssize_t held_write(struct reserve *, struct held_file *, const struct iovec *, int n, uint64_t at);
int held_truncate(struct reserve *, struct held_file *, uint64_t bytes);
int held_sync(struct reserve *, struct held_file *);

/* held_names.c: those of struct disk_ops, for paths that the reserve has to look at. */
int names_open(struct reserve *, const struct reserve_path *, enum disk_open);
int names_mkdir(struct reserve *, const struct reserve_path *);
int names_unlink(struct reserve *, const struct reserve_path *, bool is_dir);
int names_rename(struct reserve *, const struct reserve_path *from, const struct reserve_path *to);

/* drain.c */
/*
 * drain_one - the real file gets all that the reserve holds of it.
 * drain_target - the file that would gain most by moving into a real one of that size; NULL: none fits.
 * drain_removed - removes the real file of a HELD_REMOVED, or with `may_reuse` gives it to such a target.
 */
int drain_one(struct reserve *, struct held_file *);
struct held_file *drain_target(struct reserve *, uint64_t bytes);
int drain_removed(struct reserve *, struct held_file *, bool may_reuse);

/* reserve_file.c */
/*
 * reserve_begin_use - before a file gets into the table.  -1 with ENOSPC: there is no reserve, or its table is full.
 * reserve_end_use - if the table has nothing but the guard file.  -1 with EBUSY: it has more.
 * reserve_give_back - after a write to its file has failed: cuts off its unused end if that lacked space.  Preserves errno.
 * reserve_publish - updates the status.
 */
int reserve_begin_use(struct reserve *);
int reserve_end_use(struct reserve *);
void reserve_give_back(struct reserve *);
void reserve_publish(struct reserve *);
bool is_guard_path(const struct reserve *, const struct reserve_path *);

#endif
