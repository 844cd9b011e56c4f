#include "config.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "common/base/killpoint.h"
#include "common/disk/disk.h"
#include "common/disk/disk_wait.h"
#include "tests/unit/unit.h"

struct hung_read {
	int fd;
	atomic_bool answers; /* relaxed, so that it orders nothing for ThreadSanitizer */
	ssize_t got;
	unsigned discards;
};

static void
read_late(void *arg)
{
	struct hung_read *x = arg;
	char byte;

	while (!atomic_load_explicit(&x->answers, memory_order_relaxed))
		(void)poll(NULL, 0, 1);
	x->got = pread(x->fd, &byte, 1, 0);
}

static void
count_discard(void *arg)
{
	((struct hung_read *)arg)->discards++;
}

START_TEST(an_abandoned_call_has_ended_when_the_reader_is_no_longer_stuck)
{
	struct hung_read first = { .fd = open("/dev/zero", O_RDONLY | O_CLOEXEC) }, second = { .fd = -1 };

	ck_assert_int_ge(first.fd, 0);
	bounded_reads_begin();
	ck_assert_int_eq(bounded_call(read_late, count_discard, &first), -1);
	ck_assert_int_eq(bounded_call(read_late, count_discard, &second), -1);
	ck_assert(bounded_reads_end());
	ck_assert(bounded_reads_are_stuck());
	ck_assert_uint_eq(second.discards, 1);
	atomic_store_explicit(&first.answers, true, memory_order_relaxed);
	while (bounded_reads_are_stuck())
		(void)poll(NULL, 0, 1);
	(void)close(first.fd);
	ck_assert_int_eq(first.got, 1);
	ck_assert_uint_eq(first.discards, 1);
}
END_TEST

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void *
fail_to_lock(void *stuck)
{
	bounded_reads_begin();
	for (unsigned i = 0; i < 10 && !*(bool *)stuck; i++)
		*(bool *)stuck = bounded_lock(&mutex) != 0 && bounded_reads_are_stuck();
	(void)bounded_reads_end();
	return (NULL);
}

START_TEST(a_lock_that_stays_held_counts_as_a_stuck_disk)
{
	bool stuck = false;
	pthread_t thread;

	pthread_mutex_lock(&mutex);
	ck_assert_int_eq(pthread_create(&thread, NULL, fail_to_lock, &stuck), 0);
	pthread_join(thread, NULL);
	pthread_mutex_unlock(&mutex);
	ck_assert(stuck);
	ck_assert_int_eq(bounded_lock(&mutex), 0);
	pthread_mutex_unlock(&mutex);
	ck_assert(!bounded_reads_are_stuck());
}
END_TEST

static struct disk *
banned_disk(void)
{
	struct disk *disk = disk_posix(open("/dev", O_RDONLY | O_DIRECTORY | O_CLOEXEC));

	(void)disk_waits_ban(true);
	return (disk);
}

START_TEST(bounded_and_exempt_calls_pass_the_ban)
{
	struct disk *disk = banned_disk();
	char byte;
	int file;

	DISK_WAIT("a test", (void)disk_sync(disk, DISK_ROOT));
	bounded_reads_begin();
	if ((file = disk_open(disk, DISK_ROOT, "zero", DISK_READ)) >= 0)
		(void)disk_read(disk, file, &byte, 1, 0);
	(void)bounded_reads_end();
	ck_assert(disk_waits_ban(false) == KILLPOINT_BUILD);
	disk_close(disk, file);
	disk_free(disk);
}
END_TEST

START_TEST(an_unbounded_open_aborts_a_test_build)
{
	struct disk *disk = banned_disk();

	ck_assert_int_eq(disk_open(disk, DISK_ROOT, "absent", DISK_READ), -1);
	disk_free(disk);
}
END_TEST

START_TEST(a_sync_aborts_a_test_build_even_among_bounded_reads)
{
	struct disk *disk = banned_disk();

	bounded_reads_begin();
	(void)disk_sync(disk, DISK_ROOT);
	(void)bounded_reads_end();
	disk_free(disk);
}
END_TEST

UNIT_MAIN("bounded_read",
    tcase_add_test(tc, bounded_and_exempt_calls_pass_the_ban);
    tcase_add_test_raise_signal(tc, an_unbounded_open_aborts_a_test_build, KILLPOINT_BUILD ? SIGABRT : 0);
    tcase_add_test_raise_signal(tc, a_sync_aborts_a_test_build_even_among_bounded_reads, KILLPOINT_BUILD ? SIGABRT : 0);
    tcase_add_test(tc, a_lock_that_stays_held_counts_as_a_stuck_disk);
    tcase_add_test(tc, an_abandoned_call_has_ended_when_the_reader_is_no_longer_stuck);)
