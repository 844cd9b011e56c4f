/* A worker that lacks a processor: its publishers wait, instead of filling the rings with more than its receivers may hold. */
#include "config.h"

#include <sys/ioctl.h>
#include <sys/socket.h>

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/unit.h"

#define BODY_BYTES ((size_t)128 << 10)
#define MAX_PENDING ((size_t)16 << 20)
#define WINDOW (MAX_PENDING / 16)
#define GATE (MAX_PENDING / 4 * 3)
#define LINE "PUB bulk 131072\r\n"
#define QUIET "{\"verbose\":false}"
#define QUIET_MS 200
#define PUBLISHERS 3

static int frozen[2], thawed[2];
static char message[sizeof(LINE) - 1 + BODY_BYTES + 2];

static void
freeze(int signal_number)
{
	char byte = (char)signal_number;

	if (write(frozen[1], &byte, 1) != 1 || read(thawed[0], &byte, 1) != 1)
		_exit(1);
}

static void
freeze_readers(struct rig *r)
{
	char byte;

	while (atomic_load(&r->shared->pub[0].asleep_since) == 0)
		usleep(1000);
	ck_assert_int_eq(pthread_kill(r->threads[0], SIGUSR1), 0);
	ck_assert_int_eq(read(frozen[0], &byte, 1), 1);
}

static void
thaw_readers(void)
{
	ck_assert_int_eq(write(thawed[1], "", 1), 1);
}

static void
patient(struct options *o)
{
	o->max_pending = (int64_t)MAX_PENDING;
	o->write_deadline = 600 * NS_PER_S;
}

/* Returns a subscriber on worker 0, which never reads.  Publishers go on the other workers. */
static int
start(struct rig *r)
{
	int reader;

	memcpy(message, LINE, sizeof(LINE) - 1);
	message[sizeof(message) - 2] = '\r';
	message[sizeof(message) - 1] = '\n';
	ck_assert(pipe(frozen) == 0 && pipe(thawed) == 0);
	ck_assert_int_eq(sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = freeze }, NULL), 0);
	rig_start(r, 1 + PUBLISHERS, patient);
	reader = rig_connect(r, 0, QUIET);
	rig_send(reader, "SUB bulk 1\r\n");
	rig_sync(reader);
	return (reader);
}

static void
fill_backlog(struct rig *r, int reader, size_t backlog)
{
	int publisher = rig_connect(r, 0, QUIET), in_socket = 0;

	for (size_t sent = 0; sent < backlog + (size_t)in_socket; sent += BODY_BYTES) {
		rig_send_bytes(publisher, message, sizeof(message));
		rig_sync(publisher);
		ck_assert_int_eq(ioctl(reader, FIONREAD, &in_socket), 0);
	}
	close(publisher);
}

/* One message, and then as much as the server takes.  On a busy machine that is less, never more. */
static void
publish_until_blocked(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLOUT };
	ssize_t n;

	rig_send_bytes(fd, message, sizeof(message));
	for (size_t at = 0; poll(&p, 1, QUIET_MS) == 1; at %= sizeof(message))
		if ((n = send(fd, message + at, sizeof(message) - at, MSG_DONTWAIT)) > 0)
			at += (size_t)n;
}

/* The messages that the publishers get on their way while the reader's worker stands still. */
static size_t
messages_on_their_way(struct rig *r)
{
	int publishers[PUBLISHERS];
	size_t bytes;

	for (unsigned i = 0; i < PUBLISHERS; i++)
		rig_sync(publishers[i] = rig_connect(r, 1 + i, QUIET));
	freeze_readers(r);
	for (unsigned i = 0; i < PUBLISHERS; i++)
		publish_until_blocked(publishers[i]);
	bytes = atomic_load(&r->shared->pub[0].on_their_way);
	thaw_readers();
	for (unsigned i = 0; i < PUBLISHERS; i++)
		close(publishers[i]);
	return (bytes / BODY_BYTES);
}

START_TEST(test_publisher_waits_for_a_late_worker)
{
	struct rig r;
	int reader = start(&r);

	ck_assert_uint_le(messages_on_their_way(&r), WINDOW / BODY_BYTES + PUBLISHERS);
	rig_expect(reader, "MSG bulk 1 131072\r\n");
	close(reader);
	rig_stop(&r);
}
END_TEST

/* Just below the gate, and above it.  On the reader's own worker, too, each publisher would be held after one message. */
START_TEST(test_no_window_beyond_the_gate)
{
	struct rig r;
	int reader = start(&r);

	fill_backlog(&r, reader, _i == 0 ? GATE - WINDOW / 2 : GATE + WINDOW / 2);
	ck_assert_uint_le(messages_on_their_way(&r), PUBLISHERS);
	close(reader);
	rig_stop(&r);
}
END_TEST

/* A publisher that waited for the frozen worker would let the test run out of time. */
START_TEST(test_window_stays_open_for_other_receivers)
{
	struct rig r;
	int stalled = start(&r), other = rig_connect(&r, 0, QUIET), publisher = rig_connect(&r, 1, QUIET);

	fill_backlog(&r, stalled, GATE);
	rig_send(other, "SUB hulk 1\r\n");
	rig_sync(other);
	rig_sync(publisher);
	message[strlen("PUB ")] = 'h';
	freeze_readers(&r);
	for (size_t i = 0; i < WINDOW / BODY_BYTES / 2; i++)
		rig_send_bytes(publisher, message, sizeof(message));
	while (atomic_load(&r.shared->pub[0].on_their_way) < WINDOW / 2)
		usleep(1000);
	thaw_readers();
	close(publisher);
	close(other);
	close(stalled);
	rig_stop(&r);
}
END_TEST

/* The reader catches up, or leaves. */
START_TEST(test_window_opens_again)
{
	struct rig r;
	int reader = start(&r);
	static char discarded[BODY_BYTES];

	fill_backlog(&r, reader, GATE);
	ck_assert_uint_ne(atomic_load(&r.shared->pub[0].near_gate), 0);
	if (_i == 0)
		for (size_t left = GATE / 2; left > 0; left -= sizeof(discarded))
			ck_assert_int_eq(recv(reader, discarded, sizeof(discarded), MSG_WAITALL), sizeof(discarded));
	else
		ck_assert_int_eq(shutdown(reader, SHUT_WR), 0);
	while (atomic_load(&r.shared->pub[0].near_gate) != 0)
		usleep(1000);
	close(reader);
	rig_stop(&r);
}
END_TEST

/* A second link that draws at the same time costs nothing. */
START_TEST(pauses_hold_for_a_sixth_of_the_time)
{
	struct hold_credit credit = { 0 };
	int64_t held_ms = 0, first_refusal_ms = 0;

	for (int64_t ms = 0; ms < 660000; ms++) {
		struct mono now = { (ms + 1) * NS_PER_MS }, until = hold_credit_draw(&credit, now);

		(void)hold_credit_draw(&credit, now);
		if (!mono_before(now, until) && first_refusal_ms == 0)
			first_refusal_ms = ms;
		held_ms += mono_before(now, until);
		if (ms == 60000)
			held_ms = 0;
	}
	ck_assert_int_eq(first_refusal_ms / 1000, 12);
	ck_assert_int_eq((held_ms + 500) / 1000, 100);
}
END_TEST

UNIT_MAIN("stall",
    signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, test_publisher_waits_for_a_late_worker);
    tcase_add_test(tc, pauses_hold_for_a_sixth_of_the_time);
    tcase_add_loop_test(tc, test_no_window_beyond_the_gate, 0, 2);
    tcase_add_test(tc, test_window_stays_open_for_other_receivers);
    tcase_add_loop_test(tc, test_window_opens_again, 0, 2);)
