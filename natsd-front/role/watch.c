#include "config.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/subject/filter_tree.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/role/watch.h"
#include "natsd-front/worker/worker.h"

struct watch {
	LIST_ENTRY(watch) link;
	struct filter_entry *entry;
	struct account *account;
	uint64_t id, life;
	bool heard, matching;
	uint32_t subject_n, queue_n;
	char text[]; /* subject, queue */
};

struct watches {
	_Atomic uint32_t count;
	pthread_mutex_t lock;
	uint64_t changes;
	LIST_HEAD(, watch) list;
	struct id_table by_id;
	struct filter_tree by_subject;
};

struct watches *
watches_new(void)
{
	struct watches *all = calloc(1, sizeof(*all));

	if (all != NULL)
		pthread_mutex_init(&all->lock, NULL);
	return (all);
}

static struct str
watch_subject(const struct watch *x)
{
	return ((struct str){ x->text, x->subject_n });
}

/* NULL is fine. */
static void
watch_drop(struct watches *all, struct watch *x)
{
	if (x == NULL)
		return;
	LIST_REMOVE(x, link);
	id_table_remove(&all->by_id, x->id);
	filter_tree_remove(&all->by_subject, &x->entry);
	free(x);
	atomic_fetch_sub(&all->count, 1);
}

static void
drop_older(struct watches *all, uint64_t life)
{
	for (struct watch *x = LIST_FIRST(&all->list), *next; x != NULL; x = next) {
		next = LIST_NEXT(x, link);
		if (x->life < life)
			watch_drop(all, x);
	}
}

void
watches_free(struct watches *all)
{
	if (all == NULL)
		return;
	drop_older(all, UINT64_MAX);
	id_table_free(&all->by_id);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

/* ---- is anybody there ---- */

static bool
look(struct worker *w, const struct watch *x)
{
	struct interest_query query = { .subject = watch_subject(x),
		.queue = { x->text + x->subject_n, x->queue_n }, .exact = !x->matching };

	return (deliver_has_interest(w, x->account, &query));
}

/* A request can come through a gateway before the subscription to its reply subject. */
static bool
is_on_its_way(struct worker *w, const struct watch *x)
{
	return (x->matching && reply_paths_find(w, x->account, NULL, watch_subject(x)) != NULL);
}

static void
tell(struct worker *w, const struct account *a, uint64_t id, bool heard)
{
	struct frame_heard f = { .account = a->id, .id = id, .change = ++w->shared->watches->changes, .heard = heard };

	peer_send_heard(w, &f);
}

struct touch {
	struct worker *worker;
	const struct account *account;
};

static bool
look_again(void *arg, void *item)
{
	const struct touch *t = arg;
	struct watch *x = item;

	if (x->account == t->account && look(t->worker, x) != x->heard) {
		x->heard = !x->heard;
		tell(t->worker, x->account, x->id, x->heard);
	}
	return (true);
}

/* Not a plain load: a watch that begins meanwhile either is seen here, or sees the subscription. */
bool
watches_any(struct watches *all)
{
	return (atomic_fetch_add(&all->count, 0) != 0);
}

void
watches_review(struct worker *w)
{
	struct watches *all = w->shared->watches;
	struct watch *x;

	pthread_mutex_lock(&all->lock);
	LIST_FOREACH(x, &all->list, link)
		(void)look_again(&(struct touch){ w, x->account }, x);
	pthread_mutex_unlock(&all->lock);
}

void
watch_touched(struct worker *w, struct account *a, struct str subject)
{
	struct watches *all = w->shared->watches;

	if (!watches_any(all))
		return;
	pthread_mutex_lock(&all->lock);
	(void)filter_tree_overlap(&all->by_subject, subject, look_again, &(struct touch){ w, a });
	pthread_mutex_unlock(&all->lock);
}

/* ---- what natsd-js says ---- */

/* NULL: no memory. */
static struct watch *
watch_add(struct watches *all, uint64_t life, struct account *a, const struct frame_watch *f)
{
	struct watch *x = calloc(1, sizeof(*x) + f->subject.n + f->queue.n);

	if (x == NULL)
		return (NULL);
	x->account = a;
	x->id = f->id;
	x->life = life;
	x->matching = (f->flags & FRAME_WATCH_MATCHING) != 0;
	x->subject_n = (uint32_t)f->subject.n;
	x->queue_n = (uint32_t)f->queue.n;
	memcpy(x->text, f->subject.p, f->subject.n);
	if (f->queue.n > 0)
		memcpy(x->text + f->subject.n, f->queue.p, f->queue.n);
	LIST_INSERT_HEAD(&all->list, x, link);
	atomic_fetch_add(&all->count, 1);
	if (id_table_put(&all->by_id, x->id, x) == 0 && filter_tree_add(&all->by_subject, f->subject, x, &x->entry) == 0)
		return (x);
	watch_drop(all, x);
	return (NULL);
}

int
watch_begin(struct worker *w, uint64_t life, struct account *a, const struct frame_watch *f)
{
	struct watches *all = w->shared->watches;
	bool presumes = (f->flags & FRAME_WATCH_MATCHING) != 0 && (f->flags & FRAME_WATCH_DOUBTS) == 0;
	bool heard = presumes; /* requests in natsd-js wait for the answer, so it is also sent without memory */
	struct watch *x;

	pthread_mutex_lock(&all->lock);
	watch_drop(all, id_table_get(&all->by_id, f->id));
	if ((x = watch_add(all, life, a, f)) != NULL)
		heard = x->heard = look(w, x) || is_on_its_way(w, x);
	if (!heard || !presumes)
		tell(w, a, f->id, heard);
	pthread_mutex_unlock(&all->lock);
	return (x != NULL ? 0 : -1);
}

void
watch_end(struct worker *w, const struct frame_unwatch *f)
{
	struct watches *all = w->shared->watches;

	pthread_mutex_lock(&all->lock);
	watch_drop(all, id_table_get(&all->by_id, f->id));
	pthread_mutex_unlock(&all->lock);
}

void
watches_synced(struct worker *w, uint64_t life)
{
	struct watches *all = w->shared->watches;

	pthread_mutex_lock(&all->lock);
	drop_older(all, life);
	pthread_mutex_unlock(&all->lock);
}

/* ---- in an image; only watches_pack may run beside the workers ---- */

uint64_t
watches_last_heard(struct watches *all)
{
	return (all->changes);
}

void
watches_resume(struct watches *all, uint64_t last_heard)
{
	all->changes = last_heard;
}

void
watches_pack(struct watches *all, struct image_out *out)
{
	const struct watch *x;

	pthread_mutex_lock(&all->lock);
	LIST_FOREACH(x, &all->list, link)
		image_put_watch(out, &(struct image_watch){ .account = x->account->id, .life = x->life, .id = x->id,
		    .subject = watch_subject(x), .queue = { x->text + x->subject_n, x->queue_n }, .matching = x->matching,
		    .heard = x->heard });
	pthread_mutex_unlock(&all->lock);
}

int
watch_unpack(struct watches *all, struct account *a, const struct image_watch *r)
{
	const struct frame_watch f = { .id = r->id, .flags = r->matching ? FRAME_WATCH_MATCHING : 0, .subject = r->subject,
		.queue = r->queue };
	struct watch *x;

	watch_drop(all, id_table_get(&all->by_id, r->id));
	if ((x = watch_add(all, r->life, a, &f)) == NULL)
		return (-1);
	x->heard = r->heard;
	return (0);
}
