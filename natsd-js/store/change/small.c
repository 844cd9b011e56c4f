/*
 * Small state: keys and values beside the messages of a stream.
 */
#include "config.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/commit/commit.h"

#define KEY_STEPS 2u /* to find one */

static int
by_key(const void *key, const struct tree_node *node)
{
	return (str_cmp(*(const struct str *)key, ((const struct small *)node)->key));
}

static struct small *
find(const struct tree *t, struct str key)
{
	return ((struct small *)tree_find(t, &key, by_key));
}

void
small_drop(struct small *m)
{
	if (--m->holders == 0)
		free(m);
}

bool
small_is_listed(struct str key)
{
	return (str_eq(key, STORE_SUBJECTS));
}

static void
mark_changed(struct stream *s, struct small *m)
{
	if (!m->changed)
		LIST_INSERT_HEAD(&s->smalls->changed, m, change);
	m->changed = true;
}

static void
take_out(struct stream *s, struct small *m)
{
	tree_remove(m->gone ? &s->smalls->gone : &s->smalls->live, &m->key, by_key);
	if (m->changed)
		LIST_REMOVE(m, change);
	small_drop(m);
}

/* A value of the same size is overwritten, unless a snapshot holds it. */
int
small_set(struct stream *s, struct str key, struct str value)
{
	struct small *old = find(&s->smalls->live, key), *m = old;

	steps_take(KEY_STEPS);
	if (old == NULL || old->value.n != value.n || old->holders > 1) {
		m = malloc(sizeof(*m) + key.n + value.n);
		if (m == NULL)
			return (-1);
		*m = (struct small){ .key = { m->text, key.n }, .value = { m->text + key.n, value.n },
			.holders = 1 };
		memcpy(m->text, key.p, key.n);
	}
	if (value.n > 0)
		memmove(m->text + key.n, value.p, value.n);
	mark_changed(s, m);
	if (m == old)
		return (0);
	if (old != NULL || (old = find(&s->smalls->gone, m->key)) != NULL)
		take_out(s, old);
	tree_add(&s->smalls->live, &m->node, &m->key, by_key);
	return (0);
}

void
small_unset(struct stream *s, struct str key)
{
	struct small *m = find(&s->smalls->live, key);

	steps_take(KEY_STEPS);
	if (m == NULL)
		return;
	tree_remove(&s->smalls->live, &key, by_key);
	tree_add(&s->smalls->gone, &m->node, &key, by_key);
	m->gone = true;
	mark_changed(s, m);
}

void
small_written(struct stream *s)
{
	struct small *next;

	for (struct small *m = LIST_FIRST(&s->smalls->changed); m != NULL; m = next) {
		next = LIST_NEXT(m, change);
		m->changed = false;
		if (m->gone)
			small_drop(m);
	}
	LIST_INIT(&s->smalls->changed);
	s->smalls->gone.root = NULL;
}

static bool
drop_root(void *state)
{
	struct tree *t = state;
	struct small *m = (struct small *)t->root;

	if (m == NULL)
		return (true);
	tree_remove(t, &m->key, by_key);
	small_drop(m);
	steps_take(KEY_STEPS);
	return (false);
}

void
small_free(struct stream *s)
{
	small_written(s);
	discard(&s->store->discarded, drop_root, &s->smalls->live, sizeof(s->smalls->live));
}

/* ---- the API ---- */

static enum store_result
journal_small(struct stream *s, struct str key, struct str value, struct err *err)
{
	size_t n = 2 + key.n + value.n;
	enum store_result result;
	uint8_t *p;
	struct wr out;

	if (key.n == 0 || key.n > SMALL_KEY_MAX || value.n > SMALL_VALUE_MAX) {
		err_set(err, "a key or value of this size is not kept");
		return (STORE_ERROR);
	}
	p = store_begin(s, n, false, &result, err);
	if (p == NULL)
		return (result);
	out = wr_of(p, n);
	wr_str16(&out, key);
	wr_bytes(&out, value.p, value.n);
	s->store->catalogue_dirty |= small_is_listed(key);
	return (STORE_OK);
}

enum store_result
stream_put(struct stream *s, struct str key, struct str value, struct err *err)
{
	enum store_result result;

	if (value.n == 0) {
		err_set(err, "an empty value is not kept");
		return (STORE_ERROR);
	}
	/* A stream that is being restored goes to its files without the journal. */
	if (s->hidden && key.n > 0 && key.n <= SMALL_KEY_MAX && value.n <= SMALL_VALUE_MAX) {
		stream_touch(s);
		return (small_set(s, key, value) == 0 ? STORE_OK : store_no_memory(err));
	}
	result = journal_small(s, key, value, err);
	if (result != STORE_OK)
		return (result);
	if (small_set(s, key, value) != 0)
		return (store_no_memory(err));
	store_end(s, STORE_J_SMALL, 2 + key.n + value.n);
	return (STORE_OK);
}

enum store_result
stream_unset(struct stream *s, struct str key, struct err *err)
{
	enum store_result result = stream_ready(s, err);

	if (result == STORE_OK)
		result = stream_get(s, key, &(struct str){ .n = 0 });
	if (result != STORE_OK)
		return (result);
	result = journal_small(s, key, STR_NONE, err);
	if (result != STORE_OK)
		return (result);
	store_end(s, STORE_J_SMALL, 2 + key.n);
	small_unset(s, key);
	return (STORE_OK);
}

enum store_result
stream_get(struct stream *s, struct str key, struct str *value)
{
	const struct small *m = find(&s->smalls->live, key);

	steps_take(KEY_STEPS);
	if (stream_is_offline(s)) /* what the journal has on top of it was not applied */
		return (STORE_ERROR);
	if (m == NULL)
		return (STORE_NONE);
	*value = m->value;
	return (STORE_OK);
}

struct listing {
	struct str prefix;
	struct stream_keys_cursor *cursor;
	bool (*fn)(void *, struct str, struct str);
	void *arg;
	uint64_t began;
	enum store_result result;
};

static bool
list_key(void *arg, struct tree_node *node)
{
	const struct small *m = (const struct small *)node;
	struct listing *x = arg;

	if (m->key.n < x->prefix.n || !str_eq((struct str){ m->key.p, x->prefix.n }, x->prefix))
		return (false);
	if (x->cursor != NULL && slice_is_over(x->began)) {
		x->result = STORE_BUSY;
		return (false);
	}
	if (x->cursor != NULL && m->key.n <= SMALL_KEY_MAX) {
		memcpy(x->cursor->key, m->key.p, m->key.n);
		x->cursor->n = m->key.n;
	}
	steps_take(1);
	return (x->fn(x->arg, m->key, m->value));
}

enum store_result
stream_keys_from(struct stream *s, struct str prefix, struct stream_keys_cursor *cursor,
    bool (*fn)(void *, struct str, struct str), void *arg)
{
	struct listing x = { prefix, cursor, fn, arg, steps_taken(), STORE_OK };
	bool resumed = cursor != NULL && cursor->n > 0;
	struct str from = resumed ? (struct str){ cursor->key, cursor->n } : prefix;

	steps_take(KEY_STEPS);
	(void)tree_each(&s->smalls->live, tree_rank(&s->smalls->live, &from, by_key, resumed), list_key, &x);
	return (x.result);
}

void
stream_keys(struct stream *s, bool (*fn)(void *, struct str, struct str), void *arg)
{
	(void)stream_keys_from(s, STR_NONE, NULL, fn, arg);
}
