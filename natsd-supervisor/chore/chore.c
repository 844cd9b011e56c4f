#include "config.h"

#include "natsd-supervisor/chore/chore.h"

#include <assert.h>
#include <event2/event.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mono.h"

#define STACK_BYTES ((size_t)4 << 20) /* the parser of the configuration is recursive */

struct chores {
	int finished[2]; /* a pipe of pointers to chores whose work has ended */
	struct event *readable;
	unsigned busy;
};

int
chore_thread(pthread_t *thread, void *(*run)(void *), void *arg)
{
	sigset_t all, before;
	pthread_attr_t attr;
	int error = pthread_attr_init(&attr);

	if (error != 0)
		return (error);
	(void)pthread_attr_setstacksize(&attr, STACK_BYTES);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(thread, &attr, run, arg);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attr);
	return (error);
}

/* The pipe cannot fill up: there are only a few chores, and each is in it once at most. */
static void *
run_chore(void *arg)
{
	const struct chore *c = arg;

	c->work(c->ctx);
	if (write(c->all->finished[1], (const void *)&arg, sizeof(arg)) != (ssize_t)sizeof(arg))
		bug("a chore cannot report its end");
	return (NULL);
}

void
chore_start(struct chores *all, struct chore *c, chore_fn *work, chore_fn *done, void *ctx)
{
	assert(!c->busy);
	*c = (struct chore){ .busy = true, .all = all, .work = work, .done = done, .ctx = ctx };
	all->busy++;
	c->has_thread = chore_thread(&c->thread, run_chore, c) == 0;
	if (!c->has_thread)
		(void)run_chore(c);
}

static void
complete_one(struct chores *all)
{
	struct chore *c;
	void *arg;

	if (read(all->finished[0], (void *)&arg, sizeof(arg)) != (ssize_t)sizeof(arg))
		return;
	c = arg;
	if (c->has_thread)
		pthread_join(c->thread, NULL);
	c->busy = false;
	all->busy--;
	c->done(c->ctx);
}

static void
on_readable(evutil_socket_t fd, short what, void *all)
{
	(void)fd;
	(void)what;
	complete_one(all);
}

static void
chores_free(struct chores *all)
{
	if (all->readable != NULL)
		event_free(all->readable);
	close(all->finished[0]);
	close(all->finished[1]);
	free(all);
}

struct chores *
chores_new(struct event_base *base, struct err *e)
{
	struct chores *all = calloc(1, sizeof(*all));

	if (all == NULL || pipe2(all->finished, O_CLOEXEC | O_NONBLOCK) != 0) {
		err_sys(e, "pipe for file I/O");
		free(all);
		return (NULL);
	}
	all->readable = event_new(base, all->finished[0], EV_READ | EV_PERSIST, on_readable, all);
	if (all->readable == NULL || event_add(all->readable, NULL) != 0) {
		err_set(e, "pipe for file I/O: out of memory");
		chores_free(all);
		return (NULL);
	}
	return (all);
}

bool
chores_finish(struct chores *all, int64_t ms)
{
	struct pollfd p = { .fd = all->finished[0], .events = POLLIN };
	struct mono deadline = mono_add_ms(mono_now(), ms);

	while (all->busy > 0) {
		int64_t left = mono_diff_ns(deadline, mono_now()) / NS_PER_MS;

		if (left <= 0)
			return (false);
		if (poll(&p, 1, (int)left) == 1)
			complete_one(all);
	}
	chores_free(all);
	return (true);
}
