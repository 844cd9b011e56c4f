#include "config.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>

#include "common/base/err.h"
#include "natsd-js/core/crew.h"
#include "natsd-js/core/must.h"

struct member {
	struct crew *crew;
	pthread_t thread;
	sem_t start, done;
};

struct crew {
	void (*work)(void *, unsigned); /* NULL: the threads are to end */
	void *arg;
	unsigned count;
	struct member members[CREW_MAX];
};

static void
wait_for(sem_t *semaphore)
{
	while (sem_wait(semaphore) != 0)
		; /* interrupted */
}

static void *
serve(void *arg)
{
	struct member *m = arg;
	const struct crew *c = m->crew;

	for (wait_for(&m->start); c->work != NULL; wait_for(&m->start)) {
		c->work(c->arg, (unsigned)(m - c->members));
		sem_post(&m->done);
	}
	return (NULL);
}

struct crew *
crew_new(unsigned count, void (*work)(void *, unsigned), void *arg)
{
	struct crew *c = must_alloc(sizeof(*c));
	struct err err;

	assert(count <= CREW_MAX);
	*c = (struct crew){ .work = work, .arg = arg, .count = count };
	for (struct member *m = c->members + 1; m < c->members + count; m++) {
		m->crew = c;
		must(sem_init(&m->start, 0, 0) | sem_init(&m->done, 0, 0));
		if ((errno = pthread_create(&m->thread, NULL, serve, m)) != 0) {
			err_sys(&err, "JetStream cannot start a thread");
			fatal("%s", err.text);
		}
	}
	return (c);
}

void
crew_free(struct crew *c)
{
	c->work = NULL;
	for (struct member *m = c->members + 1; m < c->members + c->count; m++) {
		sem_post(&m->start);
		pthread_join(m->thread, NULL);
		sem_destroy(&m->start);
		sem_destroy(&m->done);
	}
	free(c);
}

void
crew_run(struct crew *c, unsigned members)
{
	for (unsigned i = 1; i < c->count; i++)
		if (members & 1u << i)
			sem_post(&c->members[i].start);
	if (members & 1u)
		c->work(c->arg, 0);
	for (unsigned i = 1; i < c->count; i++)
		if (members & 1u << i)
			wait_for(&c->members[i].done);
}
