#include "config.h"

#include <sys/socket.h>

#include <check.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/options/access.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/client/client.h"
#include "natsd-front/link/links.h"
#include "natsd-front/loop/assembly.h"
#include "natsd-front/loop/turn.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/unit.h"

static struct settings *
make_settings(void (*change)(struct options *))
{
	struct options o;
	struct settings *s;
	struct err e = { .text = "" };
	uint8_t *p;
	size_t n;

	ck_assert_int_eq(options_init(&o, &e), 0);
	if (change != NULL)
		change(&o);
	ck_assert_int_eq(options_encode(&o, ROLE_FRONT, &p, &n, &e), 0);
	s = settings_new(p, n, &e);
	ck_assert_msg(s != NULL, "%s", e.text);
	free(p);
	options_free(&o);
	return (s);
}

/* Nothing is dialled, since nobody answers the requests for sockets. */
static void
make_links(struct rig *r)
{
	struct err e = { .text = "" };

	r->shared->sub_log = sub_log_new(&e);
	ck_assert_msg(r->shared->sub_log != NULL && assembly_links_new(r->workers[ROUTE_WORKER], &e) == 0, "%s", e.text);
	links_control(r->shared->links)->may_not_connect = true;
}

static void
rig_make(struct rig *r, unsigned n, void (*change)(struct options *))
{
	struct err e = { .text = "" };
	unsigned i, j;

	*r = (struct rig){ .n = n, .settings = make_settings(change) };
	r->shared = assembly_shared_new(n, 1, 100);
	ck_assert_ptr_nonnull(r->shared);
	ck_assert_msg(settings_bind(r->settings, &r->shared->accounts, &e) == 0, "%s", e.text);
	r->shared->helpers = helpers_new(r->shared, 2, 1, &e);
	ck_assert_msg(r->shared->helpers != NULL, "%s", e.text);
	ck_assert_int_eq(doorbell_make(&r->main_bell, &e), 0);
	for (i = 0; i < n; i++) {
		ck_assert_int_eq(doorbell_make(&r->bells[i], &e), 0);
		r->shared->pub[i].bell = r->bells[i];
		r->workers[i] = assembly_worker_new(r->shared, i, r->settings, &e);
		ck_assert_msg(r->workers[i] != NULL, "%s", e.text);
	}
	for (i = 0; i < n; i++) {
		ck_assert_int_eq(link_make(&r->links[i], &r->main_bell, &r->workers[i]->main,
		    &r->bells[i], LOCAL_RING_BYTES_MAIN, &e), 0);
		for (j = i + 1; j < n; j++)
			ck_assert_int_eq(worker_link(r->workers[i], r->workers[j], &e), 0);
	}
	if (options_have_links(&r->settings->o))
		make_links(r);
}

static void
rig_run(struct rig *r)
{
	struct err e = { .text = "" };
	unsigned i;

	ck_assert_int_eq(helpers_start(r->shared->helpers, &e), 0);
	for (i = 0; i < r->n; i++)
		ck_assert_int_eq(pthread_create(&r->threads[i], NULL, turn_loop,
		    r->workers[i]), 0);
}

void
rig_start(struct rig *r, unsigned n, void (*change)(struct options *))
{
	rig_make(r, n, change);
	rig_run(r);
}

void
rig_start_prepared(struct rig *r, unsigned n, void (*change)(struct options *), void (*prepare)(struct rig *))
{
	rig_make(r, n, change);
	prepare(r);
	rig_run(r);
}

void
rig_start_gathered(struct rig *r, unsigned n, gather_choice *choose, int64_t window_ns)
{
	rig_make(r, n, NULL);
	r->workers[0]->gather = gather_new(r->workers[0], choose, window_ns);
	ck_assert_ptr_nonnull(r->workers[0]->gather);
	rig_run(r);
}

/* Until every worker said that it changed over. */
static void
wait_used(struct rig *r)
{
	struct pollfd p = { .fd = r->main_bell.wait, .events = POLLIN };
	struct ring_rec rec;
	unsigned i, used = 0;

	while (used < r->n) {
		for (i = 0; i < r->n; i++)
			while (ring_peek(r->links[i].from, &rec) == 1) {
				used += rec.type == LOCAL_SETTINGS_USED;
				ring_next(r->links[i].from, &rec);
				ring_release(r->links[i].from, rec.end);
			}
		for (i = 0; used < r->n && i < r->n; i++)
			if (!ring_sleep(r->links[i].from))
				break;
		if (used < r->n && i == r->n)
			ck_assert_int_eq(poll(&p, 1, 10000), 1);
		doorbell_clear(&r->main_bell);
		for (i = 0; i < r->n; i++)
			ring_wake(r->links[i].from);
	}
}

void
rig_reload(struct rig *r, void (*change)(struct options *))
{
	struct settings *old = r->settings;
	struct err e = { .text = "" };
	struct local_settings m = { .settings = NULL };
	unsigned i;

	r->settings = make_settings(change);
	ck_assert_msg(settings_bind(r->settings, &r->shared->accounts, &e) == 0, "%s", e.text);
	m.settings = r->settings;
	m.access_changed = !access_equal(old->o.access, r->settings->o.access);
	for (i = 0; i < r->n; i++) {
		ck_assert(local_say(&r->links[i], LOCAL_SETTINGS, &m, sizeof(m)));
		link_flush(&r->links[i]);
	}
	wait_used(r);
	for (i = 0; m.access_changed && i < r->n; i++) {
		ck_assert(local_say(&r->links[i], LOCAL_SETTLE, NULL, 0));
		link_flush(&r->links[i]);
	}
	if (m.access_changed)
		wait_used(r);
	settings_release(old);
}

void
rig_stop(struct rig *r)
{
	unsigned i;

	for (i = 0; i < r->n; i++) {
		ck_assert(local_say(&r->links[i], LOCAL_STOP, NULL, 0));
		link_flush(&r->links[i]);
	}
	for (i = 0; i < r->n; i++)
		pthread_join(r->threads[i], NULL);
	do
		helpers_stop(r->shared->helpers); /* on a busy machine once is not enough */
	while (helpers_stuck(r->shared->helpers));
	assembly_links_free(r->shared);
	gather_free(r->workers[0]->gather);
	for (i = 0; i < r->n; i++) {
		assembly_worker_free(r->workers[i]);
		link_free(&r->links[i]);
		doorbell_close(&r->bells[i]);
	}
	doorbell_close(&r->main_bell);
	helpers_free(r->shared->helpers);
	assembly_shared_free(r->shared);
	settings_release(r->settings);
}

int
rig_connect_info(struct rig *r, unsigned worker, char *line, size_t size)
{
	struct local_adopt a = { .cid = ++r->cid, .family = AF_INET, .port = 1,
		.addr = { 127, 0, 0, 1 }, .kind = &client_kind };
	int fds[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
	ck_assert_int_ne(fcntl(fds[0], F_SETFL, O_NONBLOCK), -1);
	a.fd = fds[0];
	atomic_fetch_add(&r->shared->pub[worker].conns, 1);
	ck_assert(local_say(&r->links[worker], LOCAL_ADOPT, &a, sizeof(a)));
	link_flush(&r->links[worker]);
	rig_line(fds[1], line, size);
	ck_assert_int_eq(strncmp(line, "INFO {", 6), 0);
	return (fds[1]);
}

int
rig_connect(struct rig *r, unsigned worker, const char *connect)
{
	char line[2048];
	int fd = rig_connect_info(r, worker, line, sizeof(line));

	if (connect != NULL) {
		rig_send(fd, "CONNECT ");
		rig_send(fd, connect);
		rig_send(fd, "\r\n");
	}
	return (fd);
}

void
rig_send_bytes(int fd, const void *p, size_t n)
{
	const char *at = p;
	ssize_t done;

	while (n > 0) {
		done = send(fd, at, n, MSG_NOSIGNAL);
		ck_assert_int_gt(done, 0);
		at += done;
		n -= (size_t)done;
	}
}

void
rig_send(int fd, const char *text)
{
	rig_send_bytes(fd, text, strlen(text));
}

/* The server's own PING comes two seconds after a connection: on a busy machine between any two lines. */
static const char ping[] = "PING\r\n";

/* Drops PINGs that stand where a line of the text should; how many bytes are missing. */
static size_t
missing(char *got, size_t *have, const char *text)
{
	size_t ping_n = sizeof(ping) - 1, same, line, part;

	for (;;) {
		for (same = 0; same < *have && got[same] == text[same]; same++)
			;
		if (same == *have)
			return (strlen(text) - same);
		for (line = same; line > 0 && got[line - 1] != '\n'; line--)
			;
		part = *have - line < ping_n ? *have - line : ping_n;
		ck_assert_msg(memcmp(got + line, ping, part) == 0, "got <%.*s>, want <%.2000s>",
		    (int)*have, got, text);
		if (part < ping_n)
			return (ping_n - part);
		*have -= ping_n;
		memmove(got + line, got + line + ping_n, *have - line);
	}
}

void
rig_expect(int fd, const char *text)
{
	size_t have = 0, want;
	char got[4200];
	ssize_t n;

	ck_assert_uint_lt(strlen(text) + sizeof(ping), sizeof(got));
	while ((want = missing(got, &have, text)) > 0) {
		n = read(fd, got + have, want);
		ck_assert_msg(n > 0, "end after <%.*s>, want <%.2000s>", (int)have, got, text);
		have += (size_t)n;
	}
}

void
rig_expect_end(int fd)
{
	char got[sizeof(ping)] = "";
	ssize_t n;

	while ((n = recv(fd, got, sizeof(ping) - 1, MSG_WAITALL)) > 0)
		ck_assert_msg(strcmp(got, ping) == 0, "got <%s>, want the end", got);
	ck_assert_int_eq(n, 0);
}

void
rig_any_line(int fd, char *line, size_t size)
{
	size_t n = 0;
	char c = '\0';

	while (c != '\n') {
		ck_assert_int_eq(read(fd, &c, 1), 1);
		ck_assert_uint_lt(n + 1, size);
		line[n++] = c;
	}
	while (n > 0 && (line[n - 1] == '\n' || line[n - 1] == '\r'))
		n--;
	line[n] = '\0';
}

void
rig_line(int fd, char *line, size_t size)
{
	do
		rig_any_line(fd, line, size);
	while (strcmp(line, "PING") == 0);
}

void
rig_sync(int fd)
{
	rig_send(fd, "PING\r\n");
	rig_expect(fd, "PONG\r\n");
}
