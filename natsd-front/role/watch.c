#include "config.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/role/watch.h"
#include "natsd-front/worker/worker.h"

#define BUCKETS 1024u

struct watch {
	struct watch *next;
	struct account *account;
	uint64_t id, life;
	bool heard;
	uint32_t subject_n, queue_n;
	char text[]; /* subject, queue */
};

struct watches {
	_Atomic uint32_t count;
	pthread_mutex_t lock;
	uint64_t changes;
	struct watch *buckets[BUCKETS]; /* by subject */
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

static struct watch **
bucket_of(struct watches *all, struct str subject)
{
	return (&all->buckets[subject_hash(subject) % BUCKETS]);
}

static void
watch_drop(struct watches *all, struct watch **at)
{
	struct watch *x = *at;

	*at = x->next;
	free(x);
	atomic_fetch_sub(&all->count, 1);
}

/* All of those that fn says yes to. */
static void
drop_those(struct watches *all, bool (*fn)(const struct watch *, const void *), const void *arg)
{
	for (unsigned i = 0; i < BUCKETS; i++)
		for (struct watch **at = &all->buckets[i]; *at != NULL;)
			if (fn(*at, arg))
				watch_drop(all, at);
			else
				at = &(*at)->next;
}

static bool
any(const struct watch *x, const void *arg)
{
	(void)x;
	(void)arg;
	return (true);
}

void
watches_free(struct watches *all)
{
	if (all == NULL)
		return;
	drop_those(all, any, NULL);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

/* ---- is anybody there ---- */

/* Wildcards do not count, nor, without a group, members of one. */
static bool
look(const struct watch *x)
{
	struct str subject = watch_subject(x), queue = { x->text + x->subject_n, x->queue_n };
	struct trie_result r = { .subs = NULL };
	bool found = false;

	if (trie_match(x->account->trie, subject, &r) == 0)
		for (uint32_t i = 0; i < r.total && !found; i++) {
			const struct sub *s = (const struct sub *)r.subs[i];

			found = s->kind == SUB_CONN && str_eq(sub_subject(s), subject) &&
			    str_eq(sub_queue(s), queue);
		}
	trie_result_free(&r);
	return (found);
}

static void
tell(struct worker *w, struct watch *x)
{
	struct frame_heard f = { .account = x->account->id, .id = x->id,
		.change = ++w->shared->watches->changes, .heard = x->heard };

	peer_send_heard(w, &f);
}

void
watch_touched(struct worker *w, struct account *a, struct str subject)
{
	struct watches *all = w->shared->watches;
	bool heard;

	/* Not a plain load: who begins to watch meanwhile either is seen here, or sees the subscription. */
	if (atomic_fetch_add(&all->count, 0) == 0)
		return;
	pthread_mutex_lock(&all->lock);
	for (struct watch *x = *bucket_of(all, subject); x != NULL; x = x->next) {
		if (x->account != a || !str_eq(watch_subject(x), subject) || (heard = look(x)) == x->heard)
			continue;
		x->heard = heard;
		tell(w, x);
	}
	pthread_mutex_unlock(&all->lock);
}

/* ---- what natsd-js says ---- */

static bool
is_that(const struct watch *x, const void *arg)
{
	const struct frame_unwatch *f = arg;

	return (x->id == f->id && x->account->id == f->account);
}

static bool
is_older(const struct watch *x, const void *arg)
{
	const uint64_t *life = arg;

	return (x->life < *life);
}

int
watch_begin(struct worker *w, uint64_t life, struct account *a, const struct frame_watch *f)
{
	struct watches *all = w->shared->watches;
	struct frame_unwatch before = { .account = f->account, .id = f->id };
	struct watch *x = calloc(1, sizeof(*x) + f->subject.n + f->queue.n), **at;

	if (x == NULL)
		return (-1);
	x->account = a;
	x->id = f->id;
	x->life = life;
	x->subject_n = (uint32_t)f->subject.n;
	x->queue_n = (uint32_t)f->queue.n;
	memcpy(x->text, f->subject.p, f->subject.n);
	if (f->queue.n > 0)
		memcpy(x->text + f->subject.n, f->queue.p, f->queue.n);
	pthread_mutex_lock(&all->lock);
	drop_those(all, is_that, &before);
	at = bucket_of(all, f->subject);
	x->next = *at;
	*at = x;
	atomic_fetch_add(&all->count, 1);
	x->heard = look(x);
	tell(w, x);
	pthread_mutex_unlock(&all->lock);
	return (0);
}

void
watch_end(struct worker *w, const struct frame_unwatch *f)
{
	struct watches *all = w->shared->watches;

	pthread_mutex_lock(&all->lock);
	drop_those(all, is_that, f);
	pthread_mutex_unlock(&all->lock);
}

void
watches_synced(struct worker *w, uint64_t life)
{
	struct watches *all = w->shared->watches;

	pthread_mutex_lock(&all->lock);
	drop_those(all, is_older, &life);
	pthread_mutex_unlock(&all->lock);
}
