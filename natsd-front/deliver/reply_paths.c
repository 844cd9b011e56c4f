#include "config.h"

#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "common/base/id_table.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/worker/call.h"

struct entry {
	TAILQ_ENTRY(entry) link;
	uint64_t key;
	struct mono until;
	struct reply_path path;
};

struct account_paths {
	LIST_ENTRY(account_paths) link;
	struct id_table by_key;
	TAILQ_HEAD(, entry) by_use;
	struct mono until; /* of the newest */
	uint32_t account, count;
};

struct reply_paths {
	struct id_table by_account;
	LIST_HEAD(, account_paths) accounts;
	uint64_t seed; /* random, so that no client can aim at the key of another */
};

static uint64_t
key_of(const struct reply_paths *all, const struct conn *c, struct str subject)
{
	uint64_t owner = c != NULL ? c->cid : 0;

	return (XXH3_64bits_withSeed(subject.p, subject.n,
	    XXH3_64bits_withSeed(&owner, sizeof(owner), all->seed)));
}

/* Made on first use.  NULL: no memory. */
static struct account_paths *
paths_of(struct worker *w, const struct account *a)
{
	struct account_paths *paths;

	if (w->reply_paths == NULL) {
		if ((w->reply_paths = calloc(1, sizeof(*w->reply_paths))) == NULL)
			return (NULL);
		w->reply_paths->seed = w->random;
	}
	if ((paths = id_table_get(&w->reply_paths->by_account, a->id)) != NULL)
		return (paths);
	if ((paths = calloc(1, sizeof(*paths))) == NULL ||
	    id_table_put(&w->reply_paths->by_account, a->id, paths) != 0) {
		free(paths);
		return (NULL);
	}
	paths->account = a->id;
	TAILQ_INIT(&paths->by_use);
	LIST_INSERT_HEAD(&w->reply_paths->accounts, paths, link);
	return (paths);
}

/* The least recently used is taken again if possible, so a steady load allocates nothing.  NULL: no memory. */
static struct entry *
spare_entry(struct account_paths *paths, struct mono now)
{
	struct entry *e = TAILQ_FIRST(&paths->by_use);

	if (e == NULL || (paths->count < REPLY_PATHS_MAX && mono_before(now, e->until))) {
		e = malloc(sizeof(*e));
		paths->count += e != NULL;
		return (e);
	}
	TAILQ_REMOVE(&paths->by_use, e, link);
	if (id_table_get(&paths->by_key, e->key) == e)
		id_table_remove(&paths->by_key, e->key);
	return (e);
}

static void
insert(struct account_paths *paths, struct mono now, uint64_t key, struct mono until, const struct reply_path *path)
{
	struct entry *e = spare_entry(paths, now);

	if (e == NULL)
		return;
	e->key = key;
	e->until = until;
	paths->until = mono_add_ms(now, REPLY_PATH_MS);
	e->path = *path;
	TAILQ_INSERT_TAIL(&paths->by_use, e, link);
	(void)id_table_put(&paths->by_key, e->key, e);
}

static void
add(struct worker *w, const struct account *a, const struct conn *receiver, struct str reply, const struct reply_path *path)
{
	struct account_paths *paths;

	if (path->outlet.handle.life != 0 && (paths = paths_of(w, a)) != NULL)
		insert(paths, w->now, key_of(w->reply_paths, receiver, reply), mono_add_ms(w->now, REPLY_PATH_MS), path);
}

void
reply_paths_add(const struct delivery *d, const struct conn *receiver)
{
	add(d->w, d->account, receiver, d->msg->reply, d->msg->reply_path);
}

static void
add_for_role(struct worker *w, const struct call *call)
{
	struct reply_path path;

	memcpy(&path, call->texts[0].p, sizeof(path));
	add(w, accounts_get(&w->shared->accounts, (uint32_t)call->number), NULL, call->texts[1], &path);
}

void
reply_paths_add_for_role(const struct delivery *d)
{
	(void)call_on(d->w, ROUTE_WORKER, &(struct call){ .fn = add_for_role, .number = d->account->id,
	    .texts = { { (const char *)d->msg->reply_path, sizeof(struct reply_path) }, d->msg->reply } });
}

const struct reply_path *
reply_paths_find(struct worker *w, const struct account *a, const struct conn *c, struct str subject)
{
	const struct reply_paths *all = w->reply_paths;
	struct account_paths *paths;
	struct entry *e;

	if (all == NULL || (paths = id_table_get(&all->by_account, a->id)) == NULL)
		return (NULL);
	e = id_table_get(&paths->by_key, key_of(all, c, subject));
	if (e == NULL || !mono_before(w->now, e->until))
		return (NULL);
	TAILQ_REMOVE(&paths->by_use, e, link);
	TAILQ_INSERT_TAIL(&paths->by_use, e, link);
	return (&e->path);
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

uint64_t
reply_paths_count(const struct worker *w)
{
	const struct account_paths *paths;
	uint64_t n = 0;

	if (w->reply_paths != NULL)
		LIST_FOREACH(paths, &w->reply_paths->accounts, link)
			n += paths->count;
	return (n);
}

static void
paths_free(struct reply_paths *all, struct account_paths *paths)
{
	for (struct entry *e = TAILQ_FIRST(&paths->by_use), *next; e != NULL; e = next) {
		next = TAILQ_NEXT(e, link);
		free(e);
	}
	id_table_free(&paths->by_key);
	id_table_remove(&all->by_account, paths->account);
	LIST_REMOVE(paths, link);
	free(paths);
}

static void
expire_before(struct worker *w, struct mono when)
{
	struct reply_paths *all = w->reply_paths;

	if (all == NULL)
		return;
	for (struct account_paths *paths = LIST_FIRST(&all->accounts), *next; paths != NULL;
	    paths = next) {
		next = LIST_NEXT(paths, link);
		if (mono_before(paths->until, when))
			paths_free(all, paths);
	}
	if (all->by_account.count > 0)
		return;
	id_table_free(&all->by_account);
	free(all);
	w->reply_paths = NULL;
}

void
reply_paths_expire(struct worker *w)
{
	expire_before(w, w->now);
}

void
reply_paths_free(struct worker *w)
{
	expire_before(w, (struct mono){ INT64_MAX });
}

/* ---- in an image ---- */

void
reply_paths_pack(const struct worker *w, struct image_out *out)
{
	const struct account_paths *paths;
	const struct entry *e;

	if (w->reply_paths == NULL)
		return;
	LIST_FOREACH(paths, &w->reply_paths->accounts, link)
		TAILQ_FOREACH(e, &paths->by_use, link)
			if (mono_before(w->now, e->until))
				image_put_reply_path(out, &(struct image_reply_path){ .worker = w->index, .account = paths->account,
				    .seed = w->reply_paths->seed, .key = e->key, .until = e->until,
				    .prefix = { e->path.prefix, REPLY_PREFIX_BYTES }, .outlet_worker = e->path.outlet.worker,
				    .outlet_slot = e->path.outlet.handle.slot, .outlet_life = e->path.outlet.handle.life });
}

static bool
carries(const struct shared *sh, struct outlet outlet, const struct account *a)
{
	const struct sub *s = slots_find(&sh->pub[outlet.worker].worker->subs, outlet.handle);

	if (outlet_eq(outlet, OUTLET_OF_PREFIX))
		return (sh->gateways != NULL);
	return (s != NULL && s->conn != NULL && s->conn->link != NULL &&
	    (s->conn->listener == LISTENER_GATEWAY || (s->conn->listener == LISTENER_LEAF && s->conn->account == a)));
}

int
reply_paths_unpack(struct shared *sh, const struct image_reply_path *r, struct err *e)
{
	struct reply_path path = { .outlet = { { r->outlet_slot, r->outlet_life }, r->outlet_worker } };
	const struct account *a = accounts_get(&sh->accounts, r->account);
	struct account_paths *paths;
	struct worker *w;
	struct mono latest;

	if (r->worker >= sh->nworkers || r->outlet_worker >= sh->nworkers || r->prefix.n != REPLY_PREFIX_BYTES ||
	    !str_starts(r->prefix, STR("_GR_.")))
		return (err_set(e, "it is invalid"));
	if (a == NULL || !parser_is_word(r->prefix) || !carries(sh, path.outlet, a))
		return (0);
	w = sh->pub[r->worker].worker;
	if ((paths = paths_of(w, a)) == NULL)
		return (err_set(e, "no memory"));
	w->reply_paths->seed = r->seed;
	memcpy(path.prefix, r->prefix.p, REPLY_PREFIX_BYTES);
	latest = mono_add_ms(w->now, REPLY_PATH_MS);
	insert(paths, w->now, r->key, mono_before(r->until, latest) ? r->until : latest, &path);
	return (0);
}
