#include "config.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/ring/doorbell.h"
#include "natsd-supervisor/keeper/signer.h"

struct signer {
	struct keyring *keys;
	enum role asker;
	int channel;
	struct doorbell stop;
	pthread_t thread;
	uint8_t packet[KEY_REQUEST_MAX];
};

/* A reply that does not fit into the socket is dropped: the front is not waiting for it. */
static void
answer(struct signer *s, const struct key_op *op)
{
	struct key_reply reply = { .number = op->number };
	size_t n = sizeof(reply.number) + keyring_execute(s->keys, s->asker, op, reply.output);

	(void)send(s->channel, &reply, n, MSG_NOSIGNAL);
	explicit_bzero(&reply, n);
}

static void
serve_one(struct signer *s)
{
	ssize_t n = recv(s->channel, s->packet, sizeof(s->packet), MSG_PEEK);
	struct key_op op;
	bool valid;

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	valid = n > 0 && key_op_read(&op, s->packet, (size_t)n) == 0;
	if (valid)
		answer(s, &op);
	if (recv(s->channel, s->packet, sizeof(s->packet), 0) != n || !valid)
		fatal("natsd-keeper: a malformed request for a key");
}

static void *
run(void *arg)
{
	struct signer *s = arg;
	struct pollfd fds[] = { { .fd = s->stop.wait, .events = POLLIN },
		{ .fd = s->channel, .events = POLLIN } };

	while (fds[0].revents == 0)
		if (poll(fds, 2, -1) > 0 && fds[1].revents != 0)
			serve_one(s);
	return (NULL);
}

struct signer *
signer_start(struct keyring *keys, enum role asker, int channel, struct err *e)
{
	struct signer *s = calloc(1, sizeof(*s));

	err_set(e, "no memory for a signing thread");
	if (s != NULL && doorbell_make(&s->stop, e) == 0) {
		s->keys = keys;
		s->asker = asker;
		s->channel = channel;
		if (pthread_create(&s->thread, NULL, run, s) == 0)
			return (s);
		doorbell_close(&s->stop);
	}
	free(s);
	return (NULL);
}

void
signer_stop(struct signer *s)
{
	doorbell_ring(&s->stop);
	pthread_join(s->thread, NULL);
	doorbell_close(&s->stop);
	close(s->channel);
	free(s);
}
