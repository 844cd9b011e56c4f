/* Deliveries between workers: a cause arrives before its effect, and nothing is lost. */
#include "config.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/unit.h"

#define QUIET "{\"verbose\":false,\"pedantic\":false,\"headers\":true}"
#define WAIT_MS 20000

/* A publisher of worker 0 and a subscriber of worker 1. */
static void
start_pair(struct rig *r, int *pub, int *sub)
{
	rig_start(r, 2, NULL);
	*pub = rig_connect(r, 0, QUIET);
	*sub = rig_connect(r, 1, QUIET);
	rig_send(*sub, "SUB a 1\r\n");
	rig_sync(*sub);
	rig_sync(*pub);
}

START_TEST(test_full_socket_is_left_to_its_owner)
{
	static char message[4200], want[4200];
	enum { MESSAGES = 200, BYTES = 4000 };
	struct rig r;
	unsigned i;
	int pub, sub;

	start_pair(&r, &pub, &sub);
	for (i = 0; i < MESSAGES; i++) {
		snprintf(message, sizeof(message), "PUB a %u\r\n%0*u\r\n", BYTES, BYTES, i);
		rig_send(pub, message);
		rig_sync(pub);
	}
	for (i = 0; i < MESSAGES; i++) {
		snprintf(want, sizeof(want), "MSG a 1 %u\r\n%0*u\r\n", BYTES, BYTES, i);
		rig_expect(sub, want);
	}
	rig_sync(sub);
	close(pub);
	close(sub);
	rig_stop(&r);
}
END_TEST

START_TEST(test_limit_is_kept)
{
	struct rig r;
	int pub, sub;

	start_pair(&r, &pub, &sub);
	rig_send(sub, "UNSUB 1 2\r\n");
	rig_sync(sub);
	rig_send(pub, "PUB a 1\r\n1\r\n");
	rig_expect(sub, "MSG a 1 1\r\n1\r\n");
	rig_send(pub, "PUB a 1\r\n2\r\nPUB a 1\r\n3\r\n");
	rig_expect(sub, "MSG a 1 1\r\n2\r\n");
	rig_sync(pub);
	rig_sync(sub);
	close(pub);
	close(sub);
	rig_stop(&r);
}
END_TEST

START_TEST(test_broken_connection_is_closed_by_its_owner)
{
	struct mono until = mono_add_ms(mono_now(), WAIT_MS);
	struct rig r;
	int pub, sub;

	start_pair(&r, &pub, &sub);
	close(sub);
	while (atomic_load(&r.shared->pub[1].conns) != 0) {
		ck_assert(mono_before(mono_now(), until));
		rig_send(pub, "PUB a 2\r\nhi\r\n");
		rig_sync(pub);
	}
	close(pub);
	rig_stop(&r);
}
END_TEST

START_TEST(test_messages_keep_their_order)
{
	enum { ROUNDS = 3000 };
	char text[64];
	struct rig r;
	unsigned i, k;
	int pub, sub;

	start_pair(&r, &pub, &sub);
	for (i = 0; i < ROUNDS; i++) {
		for (k = 0; k <= i % 3; k++) {
			snprintf(text, sizeof(text), "PUB a 6\r\n%04u.%u\r\n", i, k);
			rig_send(pub, text);
		}
		if (i % 2 == 0)
			rig_sync(pub);
		for (k = 0; k <= i % 3; k++) {
			snprintf(text, sizeof(text), "MSG a 1 6\r\n%04u.%u\r\n", i, k);
			rig_expect(sub, text);
		}
		if (i % 2 == 1)
			rig_sync(pub);
		if (i % 5 == 0)
			rig_sync(sub);
	}
	close(pub);
	close(sub);
	rig_stop(&r);
}
END_TEST

static const unsigned worker_counts[] = { 2, 3, 4, 8 };

/* $NATSD_ORDER_ROUNDS makes a long run of it. */
static uint64_t
order_rounds(void)
{
	const char *text = getenv("NATSD_ORDER_ROUNDS");

	return (text == NULL ? 2000 : strtoull(text, NULL, 10));
}

static int
subscriber(struct rig *r, unsigned worker, const char *line)
{
	int fd = rig_connect(r, worker, QUIET);

	rig_send(fd, line);
	rig_sync(fd);
	return (fd);
}

/* A publishes to t and then to go; B gets go and publishes to t; C must get A's message first. */
START_TEST(test_cause_before_effect)
{
	unsigned n = worker_counts[_i / 2];
	struct rig r;
	int a, b, c;

	if (_i % 2 == 0)
		rig_start(&r, n, NULL);
	else
		rig_start_gathered(&r, n, seating_next, SEATING_WINDOW_NS);
	b = subscriber(&r, 0, "SUB go 1\r\n");
	c = subscriber(&r, n - 2, "SUB t 1\r\n");
	a = rig_connect(&r, n - 1, QUIET);
	for (uint64_t left = order_rounds(); left > 0; left--) {
		rig_send(a, "PUB t 1\r\na\r\nPUB go 0\r\n\r\n");
		rig_expect(b, "MSG go 1 0\r\n\r\n");
		rig_send(b, "PUB t 1\r\nb\r\n");
		rig_expect(c, "MSG t 1 1\r\na\r\nMSG t 1 1\r\nb\r\n");
	}
	close(a);
	close(b);
	close(c);
	rig_stop(&r);
}
END_TEST

/* The cause goes to so many queue groups of C that it fills the ring several times. */
START_TEST(test_cause_that_overflows_its_ring)
{
	enum { GROUPS = 1000, BYTES = 4000 };
	static char message[BYTES + 64], text[BYTES + 64];
	struct rig r;
	int a, b, c;

	rig_start(&r, 3, NULL);
	b = subscriber(&r, (unsigned)_i, "SUB cause 1\r\n");
	c = subscriber(&r, 1, "SUB effect e\r\n");
	a = rig_connect(&r, 2, QUIET);
	for (unsigned i = 0; i < GROUPS; i++) {
		snprintf(text, sizeof(text), "SUB cause g%u %u\r\n", i, i);
		rig_send(c, text);
	}
	rig_sync(c);
	snprintf(message, sizeof(message), "%0*u\r\n", BYTES, 0u);
	for (unsigned round = 0; round < 5; round++) {
		rig_send(a, "PUB cause 4000\r\n");
		rig_send(a, message);
		rig_expect(b, "MSG cause 1 4000\r\n");
		rig_send(b, "PUB effect 0\r\n\r\n");
		rig_expect(b, message);
		for (unsigned i = 0; i < GROUPS; i++) {
			rig_line(c, text, sizeof(text));
			ck_assert_msg(strncmp(text, "MSG cause ", 10) == 0, "%u: %s", i, text);
			rig_expect(c, message);
		}
		rig_expect(c, "MSG effect e 0\r\n\r\n");
	}
	close(a);
	close(b);
	close(c);
	rig_stop(&r);
}
END_TEST

UNIT_MAIN("order",
    signal(SIGPIPE, SIG_IGN);
    tcase_add_loop_test(tc, test_cause_before_effect, 0, 8);
    tcase_add_loop_test(tc, test_cause_that_overflows_its_ring, 0, 3);
    tcase_add_test(tc, test_full_socket_is_left_to_its_owner);
    tcase_add_test(tc, test_limit_is_kept);
    tcase_add_test(tc, test_broken_connection_is_closed_by_its_owner);
    tcase_add_test(tc, test_messages_keep_their_order);)
