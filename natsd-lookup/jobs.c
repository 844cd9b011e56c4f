#include "config.h"

#include <sys/queue.h>

#include <event2/event.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "common/ring/doorbell.h"
#include "natsd-lookup/host_name.h"
#include "natsd-lookup/http.h"
#include "natsd-lookup/jobs.h"

#define STACK_BYTES ((size_t)512 << 10)

struct job {
	LIST_ENTRY(job) link;
	struct jobs *all;
	void *client; /* who gets the answer; NULL: a timeout was already reported to it */
	struct lookup_msg request;
	struct https *https;
	struct event *deadline;
	pthread_t thread;

	/* The result of the lookup.  The job's thread writes outcome, data and why, and then sets
	 * `ended`, after which the event loop may read them. */
	enum lookup_type outcome;
	struct buf data;
	struct err why;
	atomic_bool ended;

	char bytes[]; /* the terminated text and the data of the request */
};

struct jobs {
	struct event_base *base;
	jobs_answer *answer;
	LIST_HEAD(, job) running;
	unsigned count[LOOKUP_OCSP + 1]; /* by type of request */
	struct doorbell bell;		 /* a thread has ended */
	struct event *rung;
};

/* ---- answers ---- */

/* Replies that a lookup has failed.  Unprintable bytes in `why` are replaced, since it may quote a
 * remote server. */
static void
answer_failure(struct jobs *all, void *client, uint64_t id, enum lookup_type type, const char *why)
{
	char text[LOOKUP_REASON_MAX];
	size_t n;

	for (n = 0; n < sizeof(text) && why[n] != '\0'; n++)
		text[n] = (char)(why[n] < ' ' || why[n] > '~' ? '?' : why[n]);
	all->answer(client, &(struct lookup_msg){ .type = type, .id = id, .text = { text, n } });
}

static void
answer_outcome(const struct job *j)
{
	if (j->outcome == LOOKUP_FAILED || j->outcome == LOOKUP_REFUSED)
		answer_failure(j->all, j->client, j->request.id, j->outcome, j->why.text);
	else
		j->all->answer(j->client, &(struct lookup_msg){ .type = j->outcome,
			.id = j->request.id, .data = buf_str(&j->data) });
}

static void
on_deadline(evutil_socket_t fd, short what, void *arg)
{
	struct job *j = arg;

	(void)fd;
	(void)what;
	answer_failure(j->all, j->client, j->request.id, LOOKUP_FAILED, "timeout");
	j->client = NULL;
}

/* ---- one job ---- */

static void *
run(void *arg)
{
	struct job *j = arg;

	if (j->request.type == LOOKUP_HOST)
		j->outcome = host_resolve(j->request.text.p, &j->data, &j->why);
	else
		j->outcome = http_fetch(&j->request, j->https, &j->data, &j->why);
	j->ended = true;
	doorbell_ring(&j->all->bell);
	return (NULL);
}

static struct job *
job_new(struct jobs *all, const struct lookup_msg *rq, struct https *https, void *client)
{
	struct job *j = malloc(sizeof(*j) + rq->text.n + 1 + rq->data.n);

	if (j == NULL)
		return (NULL);
	*j = (struct job){ .all = all, .client = client, .request = *rq, .https = https_hold(https),
		.deadline = evtimer_new(all->base, on_deadline, j), .data = BUF_INIT(INT32_MAX) };
	str_terminate(j->bytes, rq->text.n + 1, rq->text);
	j->request.text.p = j->bytes;
	j->request.data.p = memcpy(j->bytes + rq->text.n + 1, rq->data.p, rq->data.n);
	return (j);
}

static void
job_free(struct job *j)
{
	if (j == NULL)
		return;
	if (j->deadline != NULL)
		event_free(j->deadline);
	https_release(j->https);
	buf_free(&j->data);
	free(j);
}

static bool
launch(struct job *j)
{
	struct timeval timeout = { .tv_sec = j->request.timeout_ms / 1000,
		.tv_usec = (suseconds_t)(j->request.timeout_ms % 1000) * 1000 };
	pthread_attr_t attributes;
	bool launched;

	if (j->deadline == NULL || event_add(j->deadline, &timeout) != 0 ||
	    pthread_attr_init(&attributes) != 0)
		return (false);
	launched = pthread_attr_setstacksize(&attributes, STACK_BYTES) == 0 &&
	    pthread_create(&j->thread, &attributes, run, j) == 0;
	pthread_attr_destroy(&attributes);
	return (launched);
}

void
jobs_start(struct jobs *all, const struct lookup_msg *rq, struct https *https, void *client)
{
	struct job *j = all->count[rq->type] < JOBS_MAX ? job_new(all, rq, https, client) : NULL;

	if (j == NULL || !launch(j)) {
		job_free(j);
		answer_failure(all, client, rq->id, LOOKUP_REFUSED, "too many requests at once");
		return;
	}
	LIST_INSERT_HEAD(&all->running, j, link);
	all->count[rq->type]++;
}

/* ---- all of them ---- */

static void
collect_ended(evutil_socket_t fd, short what, void *arg)
{
	struct jobs *all = arg;

	(void)fd;
	(void)what;
	doorbell_clear(&all->bell);
	for (struct job *j = LIST_FIRST(&all->running), *next; j != NULL; j = next) {
		next = LIST_NEXT(j, link);
		if (!j->ended)
			continue;
		pthread_join(j->thread, NULL);
		if (j->client != NULL)
			answer_outcome(j);
		LIST_REMOVE(j, link);
		all->count[j->request.type]--;
		job_free(j);
	}
}

struct jobs *
jobs_new(struct event_base *base, jobs_answer *answer, struct err *e)
{
	struct jobs *all = malloc(sizeof(*all));

	err_set(e, "out of memory");
	if (all == NULL)
		return (NULL);
	*all = (struct jobs){ .base = base, .answer = answer, .bell = DOORBELL_NONE };
	if (doorbell_make(&all->bell, e) == 0)
		all->rung = event_new(base, all->bell.wait, EV_READ | EV_PERSIST, collect_ended, all);
	if (all->rung != NULL && event_add(all->rung, NULL) == 0)
		return (all);
	jobs_free(all);
	return (NULL);
}

bool
jobs_abandon(struct jobs *all)
{
	struct job *j;

	LIST_FOREACH(j, &all->running, link)
		pthread_detach(j->thread);
	return (!LIST_EMPTY(&all->running));
}

void
jobs_free(struct jobs *all)
{
	if (all->rung != NULL)
		event_free(all->rung);
	doorbell_close(&all->bell);
	free(all);
}
