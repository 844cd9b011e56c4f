#include "config.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/cores.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/worker/shared.h"

struct press {
	pthread_mutex_t lock; /* guards facts */
	struct facts_source source;
	struct facts facts;
};

struct press *
press_new(struct shared *shared, struct status *status)
{
	struct press *p = calloc(1, sizeof(*p));

	if (p == NULL)
		return (NULL);
	pthread_mutex_init(&p->lock, NULL);
	p->source = (struct facts_source){ .shared = shared, .status = status };
	p->facts.cores = cores_usable();
	p->facts.threads = shared->nworkers;
	return (p);
}

void
press_free(struct press *p)
{
	if (p == NULL)
		return;
	pthread_mutex_destroy(&p->lock);
	free(p);
}

const struct facts_source *
press_source(const struct press *p)
{
	return (&p->source);
}

void
press_count(struct press *p, enum facts_page page)
{
	if (page == FACTS_UNCOUNTED)
		return;
	pthread_mutex_lock(&p->lock);
	p->facts.requests[page]++;
	pthread_mutex_unlock(&p->lock);
}

int
press_order(struct press *p, uint64_t cid, int (*fn)(struct conn *))
{
	int rc;

	pthread_mutex_lock(&p->lock);
	rc = snapshot_order(p->source.shared, cid, fn, FACTS_PATIENCE_MS);
	pthread_mutex_unlock(&p->lock);
	return (rc);
}

int
press_task(struct press *p, snapshot_task_fn *fn, struct account *account, struct str text, int timeout_ms)
{
	void *task;

	pthread_mutex_lock(&p->lock);
	task = snapshot_task_begin(p->source.shared, fn, account, text, FACTS_PATIENCE_MS);
	pthread_mutex_unlock(&p->lock);
	return (task != NULL ? snapshot_task_end(task, timeout_ms) : -1);
}

int
press_make(struct press *p, struct page_call *call, struct buf *out, struct err *e)
{
	struct facts_needs needs = { .workers = false };
	int rc;

	if (call->page->needs != NULL)
		call->page->needs(call, &needs);
	pthread_mutex_lock(&p->lock);
	rc = facts_gather(&p->facts, &p->source, &needs, e);
	if (rc == 0 && (rc = call->page->build(call, &p->facts, out)) != 0)
		err_set(e, "no memory");
	facts_forget(&p->facts);
	pthread_mutex_unlock(&p->lock);
	return (rc);
}
