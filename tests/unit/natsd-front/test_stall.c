/* A worker that lacks a processor: its publishers wait, instead of filling the rings with more than its receivers may hold. */
#include "config.h"

#include <sys/socket.h>

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/unit.h"

#define LINE "PUB bulk 1048576\r\n"
#define BODY_BYTES ((size_t)1 << 20)
#define QUIET_MS 200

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
sixteen_messages(struct options *o)
{
	o->max_pending = 16 * (int64_t)BODY_BYTES;
}

/* One message, and then as much as the server takes. */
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

START_TEST(test_publisher_waits_for_a_late_worker)
{
	struct rig r;
	int publisher, reader;
	size_t on_their_way;
	char byte;

	memcpy(message, LINE, sizeof(LINE) - 1);
	message[sizeof(message) - 2] = '\r';
	message[sizeof(message) - 1] = '\n';
	ck_assert(pipe(frozen) == 0 && pipe(thawed) == 0);
	ck_assert_int_eq(sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = freeze }, NULL), 0);
	rig_start(&r, 2, sixteen_messages);
	publisher = rig_connect(&r, 0, "{\"verbose\":false}");
	reader = rig_connect(&r, 1, "{\"verbose\":false}");
	rig_send(reader, "SUB bulk 1\r\n");
	rig_sync(reader);
	while (atomic_load(&r.shared->pub[1].asleep_since) == 0)
		usleep(1000);
	ck_assert_int_eq(pthread_kill(r.threads[1], SIGUSR1), 0);
	ck_assert_int_eq(read(frozen[0], &byte, 1), 1);

	publish_until_blocked(publisher);
	on_their_way = atomic_load(&r.shared->pub[1].on_their_way);
	ck_assert_int_eq(write(thawed[1], &byte, 1), 1);
	ck_assert_uint_lt(on_their_way, 2 * BODY_BYTES);
	rig_expect(reader, "MSG bulk 1 1048576\r\n");
	close(publisher);
	close(reader);
	rig_stop(&r);
}
END_TEST

UNIT_MAIN("stall",
    signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, test_publisher_waits_for_a_late_worker);)
