#include "config.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>

#include "common/base/crew.h"

struct member {
	struct crew *crew;
	pthread_t thread;
	sem_t called;
};

struct crew {
	unsigned parts; /* that have a thread so far */
	void (*work)(void *, unsigned);
	void *arg;
	_Atomic unsigned unfinished; /* parts */
	sem_t finished;		     /* posted by a member that finishes the last part */
	atomic_bool ending;
	struct member members[CREW_MAX]; /* by part; the first is unused */
};

static void
await_post(sem_t *semaphore)
{
	while (sem_wait(semaphore) != 0)
		continue;
}

/* True: no part is left unfinished. */
static bool
do_part(struct crew *crew, unsigned part)
{
	crew->work(crew->arg, part);
	return (atomic_fetch_sub(&crew->unfinished, 1) == 1);
}

void
crew_run(struct crew *crew, unsigned part_bits, void (*work)(void *, unsigned), void *arg)
{
	bool done = part_bits == 0;

	assert(part_bits >> crew->parts == 0);
	crew->work = work;
	crew->arg = arg;
	atomic_store(&crew->unfinished, (unsigned)__builtin_popcount(part_bits));
	for (unsigned i = 1; i < crew->parts; i++)
		if ((part_bits & 1u << i) != 0)
			sem_post(&crew->members[i].called);
	if ((part_bits & 1u) != 0)
		done = do_part(crew, 0);
	if (!done)
		await_post(&crew->finished);
}

static void *
member_run(void *arg)
{
	struct member *m = arg;
	struct crew *crew = m->crew;

	for (await_post(&m->called); !atomic_load(&crew->ending); await_post(&m->called))
		if (do_part(crew, (unsigned)(m - crew->members)))
			sem_post(&crew->finished);
	return (NULL);
}

static int
add_member(struct crew *crew, struct err *e)
{
	struct member *m = &crew->members[crew->parts];
	int rc;

	m->crew = crew;
	if (sem_init(&m->called, 0, 0) != 0)
		return (err_set(e, "no memory for a thread"));
	if ((rc = pthread_create(&m->thread, NULL, member_run, m)) != 0) {
		sem_destroy(&m->called);
		errno = rc;
		return (err_sys(e, "cannot start a thread"));
	}
	crew->parts++;
	return (0);
}

struct crew *
crew_new(unsigned parts, struct err *e)
{
	struct crew *crew = calloc(1, sizeof(*crew));

	assert(parts <= CREW_MAX);
	if (crew == NULL || sem_init(&crew->finished, 0, 0) != 0) {
		free(crew);
		err_set(e, "no memory for threads");
		return (NULL);
	}
	crew->parts = 1;
	while (crew->parts < parts)
		if (add_member(crew, e) != 0) {
			crew_free(crew);
			return (NULL);
		}
	return (crew);
}

void
crew_free(struct crew *crew)
{
	if (crew == NULL)
		return;
	atomic_store(&crew->ending, true);
	for (unsigned i = 1; i < crew->parts; i++) {
		sem_post(&crew->members[i].called);
		pthread_join(crew->members[i].thread, NULL);
		sem_destroy(&crew->members[i].called);
	}
	sem_destroy(&crew->finished);
	free(crew);
}
