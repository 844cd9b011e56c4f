/*
 * The checkpoint's thread, and its queues of errands.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "natsd-js/store/core/errands.h"

#define REPEAT_STEPS 6400u /* between two errands of one kind, for the disk calls of a group of streams */

struct errands {
	struct doorbell bell;
	struct errand *held;
	unsigned away; /* So many are sent, and have not ended. */
	struct errand *unfinished; /* without a thread: the one in work */
	pthread_mutex_t lock; /* of all below */
	pthread_cond_t more;
	struct errand *waiting;
	struct errand *done, **done_end;
	bool stop, running;
	pthread_t thread;
};

struct errands *
errands_new(void)
{
	struct errands *q = calloc(1, sizeof(*q));

	if (q == NULL)
		return (NULL);
	q->bell = DOORBELL_NONE;
	q->done_end = &q->done;
	pthread_mutex_init(&q->lock, NULL);
	pthread_cond_init(&q->more, NULL);
	return (q);
}

static struct errand *
next_take(struct errands *q)
{
	struct errand *first = q->waiting;

	if (first == NULL)
		return (NULL);
	q->waiting = first->next;
	first->next = NULL;
	return (first);
}

static void
done_put(struct errands *q, struct errand *e)
{
	*q->done_end = e;
	q->done_end = &e->next;
}

static void *
run(void *arg)
{
	struct errands *q = arg;
	struct errand *e;

	pthread_mutex_lock(&q->lock);
	while (!q->stop) {
		e = next_take(q);
		if (e == NULL) {
			pthread_cond_wait(&q->more, &q->lock);
			continue;
		}
		pthread_mutex_unlock(&q->lock);
		(void)e->run(e);
		pthread_mutex_lock(&q->lock);
		done_put(q, e);
		if (q->waiting == NULL)
			doorbell_ring(&q->bell);
	}
	pthread_mutex_unlock(&q->lock);
	return (NULL);
}

int
errands_start(struct errands *q, const struct doorbell *bell, struct err *err)
{
	int error;

	q->bell = *bell;
	error = pthread_create(&q->thread, NULL, run, q);
	if (error != 0) {
		errno = error;
		return (err_sys(err, "start the checkpoint's thread"));
	}
	q->running = true;
	return (0);
}

static void
end_all(struct errands *q, struct errand *e, struct store *store)
{
	for (struct errand *next; e != NULL; e = next) {
		next = e->next;
		q->away -= store != NULL;
		e->end(e, store);
	}
}

void
errands_free(struct errands *q)
{
	if (q == NULL)
		return;
	if (q->running) {
		pthread_mutex_lock(&q->lock);
		q->stop = true;
		pthread_cond_signal(&q->more);
		pthread_mutex_unlock(&q->lock);
		pthread_join(q->thread, NULL);
	}
	if (q->unfinished != NULL)
		STEPS_UNIT((void)q->unfinished->run(q->unfinished));
	end_all(q, q->unfinished, NULL);
	end_all(q, q->waiting, NULL);
	end_all(q, q->done, NULL);
	end_all(q, q->held, NULL);
	pthread_cond_destroy(&q->more);
	pthread_mutex_destroy(&q->lock);
	free(q);
}

void
errands_hold(struct errands *q, struct errand *e, bool last)
{
	struct errand **at = &q->held;

	while (last && *at != NULL)
		at = &(*at)->next;
	e->next = *at;
	*at = e;
}

struct errand *
errands_held(const struct errands *q)
{
	return (q->held);
}

void
errands_send(struct errands *q)
{
	if (q->held == NULL)
		return;
	for (const struct errand *e = q->held; e != NULL; e = e->next)
		q->away++;
	pthread_mutex_lock(&q->lock);
	assert(q->waiting == NULL);
	q->waiting = q->held;
	pthread_cond_signal(&q->more);
	pthread_mutex_unlock(&q->lock);
	q->held = NULL;
}

bool
errands_land(struct errands *q, struct store *store)
{
	struct errand *list;

	pthread_mutex_lock(&q->lock);
	list = q->done;
	q->done = NULL;
	q->done_end = &q->done;
	pthread_mutex_unlock(&q->lock);
	end_all(q, list, store);
	return (q->away == 0);
}

void
errands_run(struct errands *q)
{
	if (q->running)
		return;
	while (q->unfinished != NULL || (q->unfinished = next_take(q)) != NULL) {
		struct errand *e = q->unfinished;

		if (is_unfinished(e->run(e)))
			return;
		done_put(q, e);
		q->unfinished = NULL;
		if (q->waiting == NULL || q->waiting->run != e->run)
			continue;
		steps_take(REPEAT_STEPS);
		if (steps_spent())
			return;
	}
}
