/*
 * Shared by the reserve's source files.
 *
 * Only the thread between work_begin() and work_end() changes the reserve.  It holds the mutex
 * `view`, except while it waits for a sync, so that other threads can read meanwhile.  The mutex
 * `names` is held only briefly, and is taken second.  It guards the handles and the first members
 * of struct held_file.  Those members change only under both locks, except `users` and `real` when
 * a handle is closed.
 */
#ifndef NATSD_COMMON_RESERVE_RESERVE_PRIV_H
#define NATSD_COMMON_RESERVE_RESERVE_PRIV_H

#include <sys/queue.h>

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/id_table.h"
#include "common/reserve/reserve.h"

#define RESERVE_PATH_BYTES (4 * (DISK_NAME_MAX + 1))

struct reserve_path { /* relative to the top folder, whose own path is "" */
	char text[RESERVE_PATH_BYTES];
};

/* What the reserve holds of a file.  The "real" file is the one with the same path on the
 * underlying disk.  These values are stored on disk (natsd-js/store/FORMAT). */
enum held_kind {
	HELD_NOTHING, /* The file is not in the reserve's table; its handles use the real file. */
	HELD_PAGES,   /* Some pages are in the reserve, and the rest in the real file. */
	HELD_WHOLE,   /* Any real file is outdated; pages not in the reserve read as zeros. */
	HELD_FOLDER,
	HELD_REMOVED, /* The real file is outdated, and is still to be removed. */
};

struct held_file {
	/* The following members are protected by the mutex `names` of struct reserve. */
	TAILQ_ENTRY(held_file) link;
	struct reserve_path path;
	bool has_name;	/* false: it was removed or replaced, and stays only for its open handles */
	unsigned users; /* references: open handles and running calls */
	int real; /* handle of the real file while users > 0; -1: not opened, or none exists */

	enum held_kind kind;
	/* The path is a folder.  `kind` does not always tell, since it is HELD_FOLDER only until
	 * the folder exists on the underlying disk. */
	bool is_folder;
	/* In bytes; if only some pages are in the reserve (HELD_PAGES), the file on the underlying
	 * disk may be longer. */
	uint64_t size;
	uint32_t *slots; /* by page of the file: the page of the reserve that has it; 0: none */
	uint32_t slots_room, pages;
	bool is_unsynced;
	/* An errno for this file's next sync: a sync of the reserve has failed, perhaps for another
	 * file, and may have lost this file's pages. */
	int sync_error;
};

struct reserve_handle {
	int number;
	struct reserve_path path;
	bool has_name;
	struct held_file *file; /* NULL: `number` is a plain handle of the underlying disk */
};

enum slot_state { /* the state of one page of the reserve file */
	SLOT_FREE,     /* available for new data */
	SLOT_FRESH,    /* in use, but in no durable table yet */
	SLOT_TAKEN,    /* in use, and a table on disk may refer to it */
	SLOT_RELEASED, /* no longer in use; free once a table without it is durable */
};

struct reserve {
	struct disk disk;
	struct disk *below;
	int top;
	struct reserve_options options;
	pthread_mutex_t view, names;
	pthread_cond_t turn;
	uint64_t tickets, serving; /* ticket lock of work_begin(): next and current ticket */

	struct id_table handles; /* open handles, keyed by their number plus 1 */
	TAILQ_HEAD(, held_file) files;
	_Atomic unsigned file_count;
	/* Counts replacements and removals of real files, so that an open that raced with one is
	 * repeated. */
	_Atomic uint64_t renewals;
	_Atomic uint64_t bytes, free_bytes, used_bytes;

	int handle;	       /* the open reserve file while it is in use, else -1 */
	uint8_t *states;       /* an enum slot_state for each page of the reserve file */
	uint32_t page_count;
	uint32_t table_bytes;  /* room for each of the two copies of the table */
	uint64_t serial;       /* serial number of the last table written */
	unsigned durable_copy; /* which copy, 0 or 1, has the last table known to be durable */
	bool is_table_outdated;
	/* The reserve's table has changes that the next sync of any file must make durable. */
	_Atomic bool owes_commit;
	/* The store's file named by options.guard has been made invalid on purpose.  A program
	 * without support for the reserve then refuses the store, instead of reading incomplete
	 * files. */
	bool is_guarded;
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
held_is_in_table(const struct held_file *f)
{
	return (f != NULL && f->has_name && f->kind != HELD_NOTHING);
}

/* Unless stated otherwise, the functions below are called between work_begin() and work_end(), and
 * fail with -1 or NULL and errno.  Those that only read need only view_begin(). */

/* locks.c */
/*
 * work_begin - waits for the exclusive right to change the reserve.
 * view_begin - locks for reading; may time out, like bounded_lock().
 * work_end, view_end - unlock, preserve errno and return `result`.
 * sync_below - syncs on the underlying disk.  Readers run meanwhile, so the held files must be in a
 * consistent state.
 */
void work_begin(struct reserve *);
int work_end(struct reserve *, int result);
int view_begin(struct reserve *);
int view_end(struct reserve *, int result);
int sync_below(struct reserve *, int handle);

/* held_files.c: tracks files and open handles.  These functions lock `names` themselves. */
/*
 * These track the open file and folder handles.  The caller needs no lock.
 *
 * handle_path - the path of `name` in an open folder.  false: the reserve does not cover it.
 *
 * handle_add - registers an open handle.  `renewals`, unless NULL, is the reserve's count of
 * replaced and removed files as read before the open.  If the count has changed, returns 1, and the
 * caller must open the file again.
 *
 * handle_file - the reserve's state for the handle's file, valid until the handle is closed, or
 * NULL.
 *
 * handle_forget - unregisters a handle that is about to be closed.
 *
 * handles_move - updates the handles' paths after a rename, or with `to` NULL before a removal.
 * Returns whether any handle was affected.
 */
bool handle_path(struct reserve *, int dir, const char *name, struct reserve_path *);
int handle_add(struct reserve *, int number, const struct reserve_path *, const uint64_t *renewals);
struct held_file *handle_file(struct reserve *, int number);
void handle_forget(struct reserve *, int number);
bool handles_move(struct reserve *, const struct reserve_path *from, const struct reserve_path *to);

/*
 * held_exists - whether the path has a struct held_file.  The caller needs no lock.
 * held_find - the path's held file, or NULL.
 * held_use, held_use_handle - find or create the held file, and take a reference.
 * held_ref, held_unref - take and release a reference.  held_unref accepts NULL.
 * held_detach_path - detaches the file from its path.
 * held_rename - gives the file a new path, which no other held file may have.
 * held_replace_real - makes `handle` the file's real file, and takes ownership of it.
 * held_sweep - frees the files that are neither referenced nor in the table, and their pages.
 */
bool held_exists(struct reserve *, const struct reserve_path *);
struct held_file *held_find(struct reserve *, const struct reserve_path *);
struct held_file *held_use(struct reserve *, const struct reserve_path *);
struct held_file *held_use_handle(struct reserve *, int number);
void held_ref(struct reserve *, struct held_file *);
void held_unref(struct reserve *, struct held_file *);
void held_detach_path(struct reserve *, struct held_file *);
void held_rename(struct reserve *, struct held_file *, const struct reserve_path *);
void held_replace_real(struct reserve *, struct held_file *, int handle);
void held_sweep(struct reserve *);

/* real_paths.c: access to the underlying disk by path. */
/*
 * reserve_path_beneath - the path relative to `folder`, or NULL if it is not inside.
 * reserve_path_join - false: the result is too long.
 * reserve_path_move - the path after `from` is renamed to `to`.  false: unaffected, or too long.
 * real_parent - opens the path's folder, and sets *name to the last component.  `make`: creates
 * missing folders.  Close the result with real_parent_close().
 * real_open - opens a file or folder.
 * real_sync_parent - syncs the path's folder.
 * held_real - the real file's handle; the caller must hold a reference.  -1 with ENOENT: there is
 * no real file, or it is options.guard and has been replaced.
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
 * The table records which pages of the reserve belong to which file.
 *
 * table_bytes_for - the room for one copy of the table in a reserve of that size.
 *
 * table_begin - writes an empty table into a reserve that is about to be used.
 *
 * table_load - reads the held files and their pages.  -1 with EILSEQ: the table is damaged.
 *
 * table_room - how many more pages the table can list.  Unless 0, one more file fits too.
 *
 * table_commit - makes a changed table and its pages durable, and frees the released pages.  May be
 * repeated after a failure.
 *
 * table_commit_soon - has the next sync of any file commit the table.  Commits at once if unsynced
 * writes must survive a killed process (the option keeps_unsynced).
 *
 * table_drop - durably removes the files from the table.  After a failure they are unchanged.
 *
 * pages_sync - syncs the reserve file.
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

/* held_pages.c: the content of a held file, to which the caller must hold a reference. */
/*
 * held_take_pages - copies the range's pages into the reserve.  The caller commits the table.
 * held_set_slot - records that the file's `page` is in the reserve's page `slot`.  -1: no memory.
 * held_release_pages - releases the file's pages from page number `from` on.
 * The others work like their counterparts in struct disk_ops.
 */
int held_take_pages(struct reserve *, struct held_file *, uint64_t at, uint64_t bytes);
int held_set_slot(struct reserve *, struct held_file *, uint32_t page, uint32_t slot);
void held_release_pages(struct reserve *, struct held_file *, uint32_t from);
int held_size(struct reserve *, struct held_file *, uint64_t *bytes);
ssize_t held_read(struct reserve *, struct held_file *, void *, size_t n, uint64_t at);
ssize_t held_write(struct reserve *, struct held_file *, const struct iovec *, int n, uint64_t at);
int held_truncate(struct reserve *, struct held_file *, uint64_t bytes);
int held_sync(struct reserve *, struct held_file *);

/* held_names.c: operations of struct disk_ops, for paths that involve the reserve. */
int names_open(struct reserve *, const struct reserve_path *, enum disk_open);
int names_mkdir(struct reserve *, const struct reserve_path *);
int names_unlink(struct reserve *, const struct reserve_path *, bool is_dir);
int names_rename(struct reserve *, const struct reserve_path *from, const struct reserve_path *to);

/* drain.c */
/*
 * drain_one - moves the file's pages from the reserve to the real file on the underlying disk.
 *
 * drain_target - of the files no larger than `bytes`, the one with most pages in the reserve; NULL
 * if there is none.
 *
 * drain_removed - deletes the real file of a file that the reserve has marked as removed.  With
 * `may_reuse`, it first tries to reuse the disk space instead, by overwriting that real file with
 * the drain_target() and renaming it.
 */
int drain_one(struct reserve *, struct held_file *);
struct held_file *drain_target(struct reserve *, uint64_t bytes);
int drain_removed(struct reserve *, struct held_file *, bool may_reuse);

/* reserve_file.c */
/*
 * reserve_begin_use - marks the reserve as in use, and checks that its table of files has room for
 * another.  Call it before adding one.  -1 with ENOSPC: there is no reserve, or the table is full.
 *
 * reserve_end_use - marks the reserve as unused.  -1 with EBUSY: it still holds a file other than
 * options.guard, the file that keeps programs unaware of the reserve out of the store.
 *
 * reserve_give_back - call after a failed write to the reserve file.  If space was lacking, it
 * returns the file's unused end to the file system.  Preserves errno.
 *
 * reserve_update_status - updates the numbers that reserve_status() returns.
 */
int reserve_begin_use(struct reserve *);
int reserve_end_use(struct reserve *);
void reserve_give_back(struct reserve *);
void reserve_update_status(struct reserve *);
bool is_guard_path(const struct reserve *, const struct reserve_path *);

#endif
