#include "config.h"

#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <unistd.h>

#include "common/disk/bounded_read.h"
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

UNIT_MAIN("bounded_read",
    tcase_add_test(tc, a_lock_that_stays_held_counts_as_a_stuck_disk);
    tcase_add_test(tc, an_abandoned_call_has_ended_when_the_reader_is_no_longer_stuck);)
