/*
 * relay - the least work that serves `load flow -K 1`, as a floor for the rows with large messages.
 *
 * Standard input is a listening socket.  The first connection is the subscriber and the second the
 * publisher.  The loop is one blocking read, one writev of the payloads from where they were read,
 * and one write of the PONGs.  It has no event loop, matches no subject and keeps no queue.
 */
#include "config.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/num.h"

#define BUFFER_BYTES (256u << 10)
#define PAYLOAD_MIN 1024u
#define PIECES_MAX (2 * BUFFER_BYTES / PAYLOAD_MIN)
#define PUB_HEAD "PUB load.00 "
#define PUB_HEAD_BYTES (sizeof(PUB_HEAD) - 1)
#define SUBSCRIBER_PINGS 2 /* after CONNECT and after SUB */

struct output {
	struct iovec pieces[PIECES_MAX];
	unsigned count;
};

struct relay {
	struct output messages, pongs;
	size_t held;
	char buffer[BUFFER_BYTES];
};

static void
must(bool ok, const char *what)
{
	if (!ok) {
		fprintf(stderr, "relay: cannot %s\n", what);
		_exit(1);
	}
}

static void
add(struct output *out, char *p, size_t n)
{
	must(out->count < PIECES_MAX, "queue that much");
	out->pieces[out->count++] = (struct iovec){ p, n };
}

static void
flush(struct output *out, int fd)
{
	must(out->count == 0 || writev(fd, out->pieces, (int)out->count) > 0, "write");
	out->count = 0;
}

/* The length of the operation at p; 0 if it is incomplete. */
static size_t
take_operation(struct relay *r, char *p, size_t have)
{
	static char msg_head[] = "MSG load.00 1 ", pong[] = "PONG\r\n";
	const char *end = memchr(p, '\n', have);
	size_t line = end == NULL ? 0 : (size_t)(end - p) + 1;
	uint64_t size = 0;

	if (str_eq((struct str){ p, line }, STR("PING\r\n")))
		add(&r->pongs, pong, sizeof(pong) - 1);
	if (line < PUB_HEAD_BYTES + 2 || memcmp(p, PUB_HEAD, PUB_HEAD_BYTES) != 0)
		return (line);
	must(num_parse_u64((struct str){ p + PUB_HEAD_BYTES, line - PUB_HEAD_BYTES - 2 },
	    PAYLOAD_MIN, BUFFER_BYTES / 2, &size) == 0, "relay this size");
	if (have < line + size + 2)
		return (0);
	add(&r->messages, msg_head, sizeof(msg_head) - 1);
	add(&r->messages, p + PUB_HEAD_BYTES, line - PUB_HEAD_BYTES + size + 2);
	return (line + size + 2);
}

/* Returns after that many PINGs, or when the connection ends. */
static void
serve(struct relay *r, int from, int subscriber, uint64_t pings)
{
	ssize_t n;

	while (pings > 0 && (n = read(from, r->buffer + r->held, BUFFER_BYTES - r->held)) > 0) {
		size_t at = 0, have = r->held + (size_t)n, taken;

		while ((taken = take_operation(r, r->buffer + at, have - at)) > 0)
			at += taken;
		pings -= r->pongs.count;
		flush(&r->messages, subscriber);
		flush(&r->pongs, from);
		r->held = have - at;
		memmove(r->buffer, r->buffer + at, r->held);
	}
}

static int
greet(void)
{
	int fd = accept(STDIN_FILENO, NULL, NULL), on = 1;

	must(fd != -1 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
	    dprintf(fd, "INFO {}\r\n") > 0, "accept");
	return (fd);
}

int
main(void)
{
	static struct relay relay;
	int subscriber = greet();

	serve(&relay, subscriber, subscriber, SUBSCRIBER_PINGS);
	serve(&relay, greet(), subscriber, UINT64_MAX);
	return (0);
}
