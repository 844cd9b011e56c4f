#include "config.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/id_table.h"
#include "natsd-front/deliver/reply_paths.h"

struct entry {
	uint64_t key;
	struct mono until;
	struct reply_path path;
};

struct reply_paths {
	struct id_table by_key;
	struct mono until; /* of the newest */
	uint64_t seed;	   /* random, so that no client can aim at the key of another */
	uint64_t added;
	struct entry ring[REPLY_PATHS_MAX];
};

static uint64_t
key_of(const struct reply_paths *all, const struct account *a, const struct conn *c,
    struct str subject)
{
	uint64_t owner = (c != NULL ? c->cid : 0) * ACCOUNTS_MAX + a->id;

	return (XXH3_64bits_withSeed(subject.p, subject.n,
	    XXH3_64bits_withSeed(&owner, sizeof(owner), all->seed)));
}

void
reply_paths_add(const struct delivery *d, const struct conn *receiver)
{
	struct worker *w = d->w;
	struct reply_paths *all = w->reply_paths;
	struct entry *e;

	if (d->msg->reply_path->outlet.life == 0 || d->streamed)
		return;
	if (all == NULL) {
		if ((all = w->reply_paths = calloc(1, sizeof(*all))) == NULL)
			return;
		all->seed = w->random;
	}
	e = &all->ring[all->added++ % REPLY_PATHS_MAX];
	if (id_table_get(&all->by_key, e->key) == e)
		id_table_remove(&all->by_key, e->key);
	e->key = key_of(all, d->account, receiver, d->msg->reply);
	e->until = all->until = mono_add_ms(w->now, REPLY_PATH_MS);
	e->path = *d->msg->reply_path;
	(void)id_table_put(&all->by_key, e->key, e);
}

const struct reply_path *
reply_paths_find(struct worker *w, const struct account *a, const struct conn *c, struct str subject)
{
	const struct reply_paths *all = w->reply_paths;
	const struct entry *e;

	if (all == NULL)
		return (NULL);
	e = id_table_get(&all->by_key, key_of(all, a, c, subject));
	return (e != NULL && mono_before(w->now, e->until) ? &e->path : NULL);
}

bool
reply_paths_send(struct worker *w, struct account *a, const struct msg *m, struct conn *publisher)
{
	struct str to = msg_to(m);
	const struct reply_path *path = reply_paths_find(w, a, publisher, to);
	size_t n = REPLY_PREFIX_BYTES + to.n;
	struct msg prefixed = *m;
	struct blob *text;

	if (path == NULL || m->origin != NULL || (text = blob_new(w->mem.blobs, n)) == NULL)
		return (false);
	memcpy(mempcpy(text->data, path->prefix, REPLY_PREFIX_BYTES), to.p, to.n);
	msg_set_to(&prefixed, (struct str){ (const char *)text->data, n });
	deliver_to_outlet(w, a, &prefixed, publisher, path->outlet);
	blob_drop(w->mem.blobs, text);
	return (true);
}

void
reply_paths_expire(struct worker *w)
{
	if (w->reply_paths != NULL && mono_before(w->reply_paths->until, w->now))
		reply_paths_free(w);
}

void
reply_paths_free(struct worker *w)
{
	if (w->reply_paths != NULL)
		id_table_free(&w->reply_paths->by_key);
	free(w->reply_paths);
	w->reply_paths = NULL;
}
