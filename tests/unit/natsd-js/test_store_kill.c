/*
 * A real process with the store's threads, on real files, is killed (SIGKILL) at its n-th call that
 * changes something: before it, in the middle of a write, and after it.  The next one finds all that was
 * acknowledged, and of the change on its way all or nothing.
 */
#include "config.h"

#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define STEPS 90u
#define LARGE 20000u

enum moment { BEFORE, HALF, AFTER, MOMENTS };

/* ---- a disk that kills us ---- */

static struct {
	struct disk disk, *below;
	_Atomic uint64_t calls;
	uint64_t nth;
	enum moment moment;
} killer;

[[noreturn]] static void
die(void)
{
	for (;;)
		(void)kill(getpid(), SIGKILL);
}

/* Is this the call?  Then it does not go on, unless it is killed behind it. */
static bool
is_it(void)
{
	bool yes = atomic_fetch_add(&killer.calls, 1) + 1 == killer.nth;

	if (yes && killer.moment == BEFORE)
		die();
	return (yes);
}

#define OPS killer.below->ops

#define KILLING(call)                                                                              \
	do {                                                                                       \
		bool it_ = is_it();                                                                \
		int result_ = (call);                                                              \
                                                                                                   \
		(void)disk;                                                                        \
		if (it_)                                                                           \
			die();                                                                     \
		return (result_);                                                                  \
	} while (0)

static int
killer_open(struct disk *disk, int dir, const char *name, enum disk_open how)
{
	if (!disk_open_creates(how))
		return (OPS->open(killer.below, dir, name, how));
	KILLING(OPS->open(killer.below, dir, name, how));
}

static int
killer_close(struct disk *disk, int handle)
{
	(void)disk;
	return (OPS->close(killer.below, handle));
}

static ssize_t
killer_pread(struct disk *disk, int handle, void *p, size_t n, uint64_t at)
{
	(void)disk;
	return (OPS->pread(killer.below, handle, p, n, at));
}

static ssize_t
killer_pwritev(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	bool it = is_it();
	struct iovec half = iov[0];
	ssize_t put;

	(void)disk;
	half.iov_len = half.iov_len / 2 + 1;
	put = it && killer.moment == HALF ? OPS->pwritev(killer.below, handle, &half, 1, at) :
	    OPS->pwritev(killer.below, handle, iov, n, at);
	if (it)
		die();
	return (put);
}

static int
killer_sync(struct disk *disk, int handle)
{
	KILLING(OPS->sync(killer.below, handle));
}

static int
killer_truncate(struct disk *disk, int handle, uint64_t bytes)
{
	KILLING(OPS->truncate(killer.below, handle, bytes));
}

static int
killer_size(struct disk *disk, int handle, uint64_t *bytes)
{
	(void)disk;
	return (OPS->size(killer.below, handle, bytes));
}

static int
killer_rename(struct disk *disk, int from_dir, const char *from, int to_dir, const char *to)
{
	KILLING(OPS->rename(killer.below, from_dir, from, to_dir, to));
}

static int
killer_unlink(struct disk *disk, int dir, const char *name, bool is_dir)
{
	KILLING(OPS->unlink(killer.below, dir, name, is_dir));
}

static int
killer_mkdir(struct disk *disk, int dir, const char *name)
{
	KILLING(OPS->mkdir(killer.below, dir, name));
}

static int
killer_list(struct disk *disk, int dir, disk_list_fn *fn, void *arg)
{
	(void)disk;
	return (OPS->list(killer.below, dir, fn, arg));
}

static int
killer_lock(struct disk *disk, int handle)
{
	(void)disk;
	return (OPS->lock(killer.below, handle));
}

static int
killer_space(struct disk *disk, int dir, uint64_t *bytes)
{
	(void)disk;
	return (OPS->space(killer.below, dir, bytes));
}

static const struct disk_ops killer_ops = { .open = killer_open, .close = killer_close,
	.pread = killer_pread, .pwritev = killer_pwritev, .sync = killer_sync,
	.truncate = killer_truncate, .size = killer_size, .rename = killer_rename,
	.unlink = killer_unlink, .mkdir = killer_mkdir, .list = killer_list, .lock = killer_lock,
	.space = killer_space };

/* ---- what is done: step by step, each acknowledged before the next ---- */

struct seen { /* shared with the process that is killed */
	_Atomic uint32_t acked; /* steps */
	_Atomic uint64_t calls;
};

static const char *const names[] = { "even", "odd" };

/* Each third one is a removal, each fifth one state, each tenth one large. */
static bool
is_removal(unsigned step)
{
	return (step % 3 == 2 && step > 10);
}

static bool
is_state(unsigned step)
{
	return (!is_removal(step) && step % 5 == 4);
}

static struct str
payload_of(unsigned step)
{
	static char bytes[LARGE];

	memset(bytes, 'a' + (int)(step % 26), sizeof(bytes));
	return ((struct str){ .p = bytes, .n = step % 10 == 0 ? LARGE : 100 });
}

/* What a stream is after so many steps. */
struct expected {
	uint64_t last, removed; /* sequences up to `removed` are gone */
	unsigned steps[STEPS + 1]; /* which made the sequence */
	unsigned state;
};

static void
expect(struct expected *e, unsigned which, unsigned steps)
{
	memset(e, 0, sizeof(*e));
	for (unsigned i = which; i < steps; i += 2) {
		if (is_removal(i))
			e->removed += e->removed < e->last;
		else if (is_state(i))
			e->state = i;
		else
			e->steps[++e->last] = i;
	}
}

static void
do_step(struct store *store, unsigned i)
{
	struct stream *s = rig_find(store, names[i % 2]);
	struct store_message m = { .subject = STR("s"), .time = 1, .payload = payload_of(i) };
	enum result result;
	struct expected e;
	uint64_t purged;
	char text[20];

	expect(&e, i % 2, i);
	do {
		store_turn(store, mono_now());
		if (is_removal(i))
			result = e.removed < e.last ? stream_purge_below(s, e.removed + 2, &purged, NULL) :
			    RESULT_OK;
		else if (is_state(i))
			result = stream_put(s, STR("state"), (struct str){ .p = text,
			    .n = (size_t)snprintf(text, sizeof(text), "%u", i) }, NULL);
		else
			result = stream_append(s, &m, NULL);
		if (is_unfinished(result))
			(void)store_wait(store, NULL);
	} while (is_unfinished(result));
	if (result != RESULT_OK || store_wait(store, NULL) != RESULT_OK)
		_exit(3);
}

[[noreturn]] static void
victim(const char *dir, struct seen *seen)
{
	struct store_options o = rig_options();
	struct store *store;
	struct err err;

	o.thread = true;
	o.write_age_ns = NS_PER_MS;
	killer.disk.ops = &killer_ops;
	killer.below = store_dir_open(dir);
	store = store_open(&killer.disk, &o, &err);
	if (store == NULL)
		_exit(2);
	for (unsigned i = 0; i < 2; i++)
		(void)rig_make(store, names[i]);
	if (store_wait(store, NULL) != RESULT_OK)
		_exit(3);
	for (unsigned i = 0; i < STEPS; i++) {
		do_step(store, i);
		atomic_store(&seen->acked, i + 1);
	}
	if (store_close(store, NULL) != 0)
		_exit(4);
	atomic_store(&seen->calls, atomic_load(&killer.calls));
	_exit(0);
}

/* ---- and what is found ---- */

static bool
is_as(struct stream *s, const struct expected *e)
{
	struct stream_state st;
	struct store_message m;
	struct str value = STR("0");
	char text[20];

	stream_state(s, &st);
	if (st.last_seq != e->last || st.lost != 0 || st.messages != e->last - e->removed)
		return (false);
	for (uint64_t seq = e->removed + 1; seq <= e->last; seq++)
		if (stream_load(s, seq, &m, NULL) != RESULT_OK ||
		    !str_eq(m.payload, payload_of(e->steps[seq])))
			return (false);
	(void)stream_get(s, STR("state"), &value);
	return (str_eq(value, (struct str){ .p = text,
	    .n = (size_t)snprintf(text, sizeof(text), "%u", e->state) }));
}

static void
check(const char *dir, unsigned acked)
{
	struct disk *d = store_dir_open(dir);
	struct store *store = rig_open(d);
	struct expected before, after;

	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	for (unsigned i = 0; i < 2 && acked > 0; i++) {
		struct stream *s = rig_find(store, names[i]);

		expect(&before, i, acked);
		expect(&after, i, acked + 1);
		ck_assert_msg(is_as(s, &before) || is_as(s, &after),
		    "call %" PRIu64 ", moment %d: %s after %u steps", killer.nth,
		    (int)killer.moment, names[i], acked);
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
	disk_free(d);
}

/* One life and death; how it ended. */
static int
live(struct seen *seen)
{
	char dir[] = STORE_DIR_INIT;
	int status;
	pid_t pid;

	ck_assert_ptr_nonnull(store_dir_make(dir));
	atomic_store(&seen->acked, 0);
	pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid == 0)
		victim(dir, seen);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_msg(WIFSIGNALED(status) || WEXITSTATUS(status) == 0, "exit status %d",
	    WEXITSTATUS(status));
	check(dir, atomic_load(&seen->acked));
	store_dir_remove(dir);
	return (status);
}

START_TEST(killed_at_each_call)
{
	struct seen *seen = mmap(NULL, sizeof(*seen), PROT_READ | PROT_WRITE,
	    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	unsigned step = getenv("NATSD_LONG") != NULL ? 1 : 11, killed = 0;
	uint64_t calls;

	ck_assert(seen != MAP_FAILED);
	killer.nth = 0;
	ck_assert(WIFEXITED(live(seen)));
	calls = atomic_load(&seen->calls);
	ck_assert_uint_gt(calls, 2 * STEPS);
	killer.moment = (enum moment)_i;
	for (killer.nth = 1 + (uint64_t)_i; killer.nth < calls; killer.nth += step)
		killed += WIFSIGNALED(live(seen));
	ck_assert_uint_gt(killed, 10);
	munmap(seen, sizeof(*seen));
}
END_TEST

UNIT_MAIN("store_kill",
    tcase_add_loop_test(tc, killed_at_each_call, 0, MOMENTS);)
