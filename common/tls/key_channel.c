#include "config.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/base/log.h"
#include "common/base/mono.h"
#include "common/tls/key_channel.h"

/* How long a call waits for the keeper.  Shorter than the supervisor's watchdog timeout, because
 * the front's main and monitoring threads make such calls too. */
#ifdef NATSD_SANITIZED
#define WAIT_MS 15000
#else
#define WAIT_MS 3000
#endif

static struct {
	pthread_mutex_t lock;
	pthread_cond_t returned;
	int idle[KEY_CHANNELS_MAX];
	unsigned nidle, count;
} pool = { .lock = PTHREAD_MUTEX_INITIALIZER, .returned = PTHREAD_COND_INITIALIZER };

/* The keeper has missed a deadline.  Until it answers, calls hold up their threads only briefly. */
static _Atomic bool overdue;

static void
give_back(int fd)
{
	pthread_mutex_lock(&pool.lock);
	pool.idle[pool.nidle++] = fd;
	pthread_cond_signal(&pool.returned);
	pthread_mutex_unlock(&pool.lock);
}

static int
borrow(void)
{
	int fd;

	pthread_mutex_lock(&pool.lock);
	while (pool.nidle == 0 && pool.count > 0)
		pthread_cond_wait(&pool.returned, &pool.lock);
	fd = pool.nidle == 0 ? -1 : pool.idle[--pool.nidle];
	pthread_mutex_unlock(&pool.lock);
	return (fd);
}

int
key_channel_add(int fd)
{
	bool fits;

	pthread_mutex_lock(&pool.lock);
	fits = pool.count < KEY_CHANNELS_MAX;
	pool.count += fits;
	pthread_mutex_unlock(&pool.lock);
	if (!fits)
		return (-1);
	give_back(fd);
	return (0);
}

/* Sends a request for a private key operation to the keeper.  Its number is taken from the clock,
 * so that a late reply to an earlier front on this socket cannot match it. */
static int
send_request(int fd, struct key_op *op)
{
	size_t n = KEY_HEAD_BYTES + op->input.n;
	uint8_t *packet = n > KEY_REQUEST_MAX ? NULL : malloc(n);
	static _Atomic uint64_t calls;
	ssize_t sent;

	if (packet == NULL)
		return (-1);
	op->number = (uint64_t)mono_now().ns + calls++;
	key_op_write_head(op, packet);
	memcpy(packet + KEY_HEAD_BYTES, op->input.p, op->input.n);
	sent = send(fd, packet, n, MSG_NOSIGNAL);
	free(packet);
	return (sent < 0 ? -1 : 0);
}

/* Waits for the keeper's reply to request `number`, skipping replies to earlier requests. */
static size_t
await_reply(int fd, uint64_t number, struct key_reply *reply)
{
	struct pollfd readable = { .fd = fd, .events = POLLIN };
	struct mono start = mono_now();
	int64_t left_ms;
	ssize_t n;

	while ((left_ms = (overdue ? WAIT_MS / 100 : WAIT_MS) -
	    mono_diff_ns(mono_now(), start) / NS_PER_MS) > 0) {
		if (poll(&readable, 1, (int)left_ms) != 1)
			continue;
		if ((n = recv(fd, reply, sizeof(*reply), 0)) <= 0 && (readable.revents & POLLHUP) != 0)
			return (0); /* the keeper has ended and will not be restarted */
		if (n < (ssize_t)sizeof(reply->number))
			continue;
		overdue = false;
		if (reply->number == number)
			return ((size_t)n - sizeof(reply->number));
	}
	if (!atomic_exchange(&overdue, true))
		log_error("natsd-keeper does not answer; TLS handshakes fail until it does");
	return (0);
}

size_t
key_channel_call(struct key_op *op, uint8_t *output, size_t room)
{
	struct key_reply reply;
	int fd = borrow();
	size_t n;

	if (fd == -1)
		return (0);
	n = send_request(fd, op) == 0 ? await_reply(fd, op->number, &reply) : 0;
	give_back(fd);
	if (n == 0 || n > room)
		return (0);
	memcpy(output, reply.output, n);
	explicit_bzero(reply.output, n);
	return (n);
}
