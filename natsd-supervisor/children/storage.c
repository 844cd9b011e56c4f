#include "config.h"

#include "natsd-supervisor/children/storage.h"

#include <sys/param.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/disk/disk.h"
#include "common/disk/disk_shm.h"
#include "common/disk/store_user.h"
#include "common/message/ctl.h"
#include "common/ring/shm.h"
#include "natsd-supervisor/children/memory_limit.h"
#include "natsd-supervisor/children/store_dir.h"
#include "natsd-supervisor/children/switching.h"
#include "natsd-supervisor/platform/process.h"

/* Half of a container's memory limit, but at most this much, is withheld from memory streams and
 * left for caches, rings and connections. */
#define OTHER_MEMORY_MAX ((uint64_t)1 << 30)
#define SMALL_LIMIT ((uint64_t)256 << 20)
#define FILE_LIMIT_MIN ((uint64_t)64 << 20)
/* The limit on file sizes (ulimit -f) must be at least this many times max_payload. */
#define FILE_LIMIT_MESSAGES 16u
#define BUDGET_MIN ((uint64_t)2 << 20)
/* Bytes of the volatile store that are set aside for its journal and reserve, on top of the
 * streams' data. */
#define STORE_OVERHEAD ((uint64_t)16 << 20)
#define DEFAULT_DIRS_MAX 1000u

/* The part of a disk or of memory that streams may fill; indexes and framing need the rest. */
static int64_t
share(uint64_t bytes)
{
	return ((int64_t)(MIN(bytes, (uint64_t)INT64_MAX) / 4 * 3));
}

static void
close_dirs(struct storage *st)
{
	int *const dirs[] = { &st->files, &st->logs, &st->claim };

	for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++) {
		if (*dirs[i] != -1)
			close(*dirs[i]);
		*dirs[i] = -1;
	}
}

static int
open_dirs(struct storage *st, struct err *e)
{
	if (switching_check_nats_store(st->store_dir, st->home.path, st->clustered, &st->replaces, e) != 0 ||
	    (st->files = store_dir_open(st->home.path, ROLE_JS, e)) == -1)
		return (-1);
	if (st->clustered && (st->logs = store_dir_open(st->home.path, ROLE_RAFT, e)) == -1)
		return (-1);
	return (0);
}

static int
open_named(struct storage *st, const struct options *o, struct err *e)
{
	snprintf(st->store_dir, sizeof(st->store_dir), "%s", o->store_dir);
	for (size_t n = strlen(st->store_dir); n > 1 && st->store_dir[n - 1] == '/'; n--)
		st->store_dir[n - 1] = '\0';
	return (store_home_find(&st->home, st->store_dir, e) != 0 ? -1 : open_dirs(st, e));
}

enum default_dir {
	DIR_OWN,      /* the directory was last used under this server's name */
	DIR_SPARE,    /* it is missing or unused, or was last used by another standalone server */
	DIR_OF_MEMBER /* it was last used by a cluster member with another name */
};

static enum default_dir
classify(const struct storage *st, struct str name)
{
	char path[PATH_MAX + sizeof("/natsd/" STORE_USER_FILE)], text[STORE_USER_BYTES_MAX];
	struct store_user last;
	ssize_t bytes = 0;
	int fd;

	snprintf(path, sizeof(path), "%s/natsd/" STORE_USER_FILE, st->home.path);
	if ((fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)) != -1) {
		bytes = read(fd, text, sizeof(text));
		close(fd);
	}
	last = store_user_read((struct str){ text, bytes > 0 ? (size_t)bytes : 0 });
	if (str_eq(last.name, name) && access(st->store_dir, F_OK) == 0)
		return (DIR_OWN);
	return (last.clustered ? DIR_OF_MEMBER : DIR_SPARE);
}

/* Locks and opens the first default store directory (<tmp>/nats, <tmp>/nats-2, ...) that is of this
 * `kind` and not locked by another server.  Returns its number from 1, 0 if there is none, or -1 on
 * error. */
static int
open_first(struct storage *st, const char *tmp, struct str name, enum default_dir kind, struct err *e)
{
	for (unsigned number = 1; number <= DEFAULT_DIRS_MAX; number++) {
		if (number == 1)
			snprintf(st->store_dir, sizeof(st->store_dir), "%s/nats", tmp);
		else
			snprintf(st->store_dir, sizeof(st->store_dir), "%s/nats-%u", tmp, number);
		/* An unnamed server looks for its old store only up to the first missing
		 * directory, so that removing <tmp>/nats gives it an empty store. */
		if (name.n == 0 && kind == DIR_OWN && access(st->store_dir, F_OK) != 0)
			break;
		if (store_home_find(&st->home, st->store_dir, e) != 0)
			return (-1);
		if (classify(st, name) != kind)
			continue;
		if ((st->claim = store_dir_claim(st->store_dir, e)) != -1 && open_dirs(st, e) == 0)
			return ((int)number);
		if (e->sys != EWOULDBLOCK)
			return (-1);
		close_dirs(st);
	}
	return (0);
}

/* Without a store_dir, opens one of nats, nats-2, nats-3... in the temporary directory, preferring
 * one last used under this server name.  Tests of applications run several servers at once, and
 * restart them in any order. */
static int
open_default(struct storage *st, struct str name, struct err *e)
{
	const char *env = getenv("TMPDIR"), *tmp = env == NULL || env[0] == '\0' ? "/tmp" : env;
	int number;

	log_warn("Temporary storage directory used, data could be lost on system reboot");
	if ((number = open_first(st, tmp, name, DIR_OWN, e)) == 0 && (number = open_first(st, tmp, name, DIR_SPARE, e)) == 0)
		return (err_set(e, "all default storage directories in \"%s\" are in use; set store_dir", tmp));
	if (number > 1)
		log_warn("The default storage directory \"%s/nats\" is in use; using \"%s\"", tmp,
		    st->store_dir);
	return (number > 0 ? 0 : -1);
}

static void
warn_of_home(const struct storage *st)
{
	const char *dir = st->store_dir;

	if (st->home.remark == HOME_BESIDE_VOLUME)
		log_warn("The store \"%s/natsd\" lies beside the volume \"%s/" FOREIGN_STORE_NAME "\", and is lost if only that is kept. "
		    "To move it, stop the server and run: cd \"%s\" && mkdir -p " STORE_HOME_INSIDE " && mv natsd* " STORE_HOME_INSIDE,
		    dir, dir, dir);
	if (st->home.remark == HOME_HIDES_STORE)
		log_warn("The store in \"%s\" is used, and \"%s/natsd\" is not; remove the one that is outdated", st->home.path, dir);
}

static int
open_files(struct storage *st, const struct options *o, struct err *e)
{
	if ((o->store_dir[0] != '\0' ? open_named(st, o, e) : open_default(st, str_of(o->server_name), e)) != 0) {
		if (!disk_is_at_fault(e))
			return (-1);
		st->postponed = true;
		close_dirs(st);
	}
	warn_of_home(st);
	st->default_max_store = share(store_dir_capacity(st->files));
	return (0);
}

/* How many bytes of a container's memory limit the memory streams may use.  On a cluster member
 * with a small limit they get a quarter instead of half, since the Raft logs need a quarter too. */
static uint64_t
streams_part(uint64_t limit, bool clustered)
{
	if (clustered && limit < SMALL_LIMIT)
		return (limit / 4);
	return (limit - MIN(limit / 2, OTHER_MEMORY_MAX));
}

/* Whether this is a cluster member whose store comes from a release before 1.0.0.  It may have
 * memory streams sized for that release's default limit.  A single server cannot, since only in a
 * cluster do memory streams outlast a server's restart. */
static bool
is_early_member(const struct storage *st)
{
	int dir = st->clustered && st->files != -1 ? openat(st->files, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	struct disk *disk = dir == -1 ? NULL : disk_posix_unbounded(dir);
	bool is_early = disk != NULL && store_user_is_early(disk);

	if (disk == NULL && dir != -1)
		close(dir);
	disk_free(disk);
	return (is_early);
}

/*
 * Creates the volatile store, and sets the default for max_memory_store.
 *
 * In a container, unless that option is set, the store gets only part of the memory, to leave room
 * for the programs; natsd-js can extend it for streams that need more.  A cluster member whose
 * files date from before 1.0.0 is not restricted, since its memory streams may rely on the larger
 * default of those releases.
 */
static int
open_memory(struct storage *st, const struct options *o, struct err *e)
{
	uint64_t limit = st->memory_limit = memory_limit(&st->contained), room;
	uint64_t part = streams_part(limit, st->clustered);
	bool is_lower;

	if (limit < SMALL_LIMIT)
		process_avoid_huge_pages();
	if (volatile_make(&st->memory, limit + STORE_OVERHEAD, e) != 0)
		return (-1);
	room = st->memory.room - MIN(st->memory.room, STORE_OVERHEAD);
	is_lower = st->contained && o->js_max_memory < 0 && part < room;
	if (is_lower && is_early_member(st)) {
		log_warn("This member keeps the default max_memory_store of releases before 1.0.0, %lld MB, with which the container "
		    "may run out of memory; set that option, at best to %lld MB", (long long)(share(MIN(limit, room)) >> 20),
		    (long long)(share(part) >> 20));
	} else if (is_lower) {
		if (disk_shm_withhold(st->memory.fd, part) != 0)
			return (err_sys(e, "shared memory for memory streams"));
		room = part;
	}
	st->default_max_memory = share(MIN(limit, room));
	return (0);
}

/* Creates the shared memory of natsd-js's outbox.  If the limit on file sizes makes it smaller than
 * usual, JetStream's memory budgets are reduced as if the server had only that much memory. */
static int
open_outbox(struct storage *st, const struct options *o, struct err *e)
{
	uint64_t bytes = MIN(shm_size_max(), HUB_KEPT_BYTES);
	uint64_t least = MAX(FILE_LIMIT_MIN, FILE_LIMIT_MESSAGES * MIN((uint64_t)o->max_payload, FILE_LIMIT_MIN));

	if (bytes < least)
		return (err_set(e, "the limit on file sizes (ulimit -f, LimitFSIZE) is %llu MB, and must be at least %llu MB",
		    (unsigned long long)(bytes >> 20), (unsigned long long)(least >> 20)));
	if (bytes < HUB_KEPT_BYTES) {
		st->budget = MIN(st->memory_limit, bytes);
		log_info("The limit on file sizes is %llu MB; JetStream sizes itself by it", (unsigned long long)(bytes >> 20));
	} else if (st->contained) {
		st->budget = st->memory_limit;
	}
	st->outbox = shm_make("natsd-outbox", (size_t)bytes, e);
	return (st->outbox == -1 ? -1 : 0);
}

int
storage_open(struct storage *st, const struct options *o, struct err *e)
{
	*st = STORAGE_CLOSED;
	st->clustered = o->js_cluster_size > 0;
	if (o->jetstream)
		log_info("Starting JetStream");
	if ((o->jetstream && open_files(st, o, e) != 0) || open_memory(st, o, e) != 0 ||
	    open_outbox(st, o, e) != 0) {
		storage_close(st);
		return (err_wrap(e, "Can't start JetStream"));
	}
	return (0);
}

int
storage_complete(struct storage *st, struct err *e)
{
	if (st->postponed && open_dirs(st, e) != 0) {
		close_dirs(st);
		return (-1);
	}
	st->postponed = false;
	return (0);
}

void
storage_take_dirs(struct storage *st, struct storage *copy)
{
	if (!st->postponed || strcmp(st->store_dir, copy->store_dir) != 0) {
		close_dirs(copy);
		return;
	}
	st->files = copy->files;
	st->logs = copy->logs;
	st->replaces = copy->replaces;
	st->postponed = false;
}

void
storage_close(struct storage *st)
{
	volatile_remove(&st->memory);
	if (st->outbox != -1)
		close(st->outbox);
	close_dirs(st);
	*st = STORAGE_CLOSED;
}

/* Halves a size that the configuration does not set, until it is within its part of the memory. */
static void
fit(const struct options *o, int64_t *bytes, const char *option, uint64_t part)
{
	if (option_is_set(o, options_row(option)))
		return;
	while ((uint64_t)*bytes > MAX(part, BUDGET_MIN))
		*bytes /= 2;
}

/* The most bytes that the subject cache or the write cache gets by default under this memory limit.
 * The fraction is smaller under a small limit, of which code, socket buffers and large messages
 * take a larger part. */
static uint64_t
cache_part(uint64_t limit)
{
	return (limit / (limit < SMALL_LIMIT ? 32 : 16));
}

bool
storage_fills_memory(const struct storage *st)
{
	return (volatile_bytes(&st->memory) > st->memory_limit / 4);
}

int
storage_resolve(const struct storage *st, struct options *o, struct err *e)
{
	if (st->outbox == -1)
		return (0);
	if (o->js_max_memory > st->default_max_memory)
		log_warn("max_memory_store is above the %lld MB that memory streams have room for in "
		    "shared memory; lower it, or provide more memory there",
		    (long long)(st->default_max_memory >> 20));
	if (o->js_max_memory < 0)
		o->js_max_memory = st->default_max_memory;
	if (o->js_max_store < 0 || (st->files == -1 && !st->postponed))
		o->js_max_store = st->default_max_store;
	fit(o, &o->subject_cache, "subject_cache", cache_part(st->memory_limit));
	fit(o, &o->write_cache, "write_cache", cache_part(st->memory_limit));
	fit(o, &o->ring_bytes, "ring_bytes", (st->budget != 0 ? st->budget : st->memory_limit) / 16);
	/* In a container, the default max_pending is halved until it is within a bound.  That bound
	 * is at least twice max_payload, so that halving never takes max_pending below
	 * max_payload. */
	if (st->contained)
		fit(o, &o->max_pending, "max_pending", MAX(st->memory_limit / 8, 2 * (uint64_t)o->max_payload));
	o->memory_limit = (int64_t)st->budget;
	o->js_replaces = st->replaces;
	return (option_set_string(o, options_row("store_dir"), str_of(st->home.path), e));
}
