/*
 * Small state: keys and values beside the messages of a stream.
 */
#include "config.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "common/base/log.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/commit/commit.h"

#define KEY_STEPS 2u /* to find one */

struct remains { /* that the stream no longer needs */
	struct small *replaced;
	struct tree trees[3]; /* the keys deleted before a checkpoint; for a freed stream also later deletions and live keys */
	unsigned tree_count;
};

struct small_hold {
	struct smalls *of; /* NULL: the stream is gone */
	struct store *store;
	struct remains remains;
	struct small *list[];
};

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

bool
small_is_in_catalogue(struct str key)
{
	return (str_eq(key, STORE_SUBJECTS));
}

struct record
small_record(const struct small *m, bool gone)
{
	return ((struct record){ .type = RECORD_SMALL, .subject = m->key, .payload = gone ? STR_NONE : m->value });
}

static size_t
record_bytes(const struct small *m, bool gone)
{
	struct record r = small_record(m, gone);

	return (record_length(&r));
}

/* ---- the list ---- */

static void
move_to(struct smalls *all, struct small *m, uint32_t place)
{
	struct small *other = all->list[place];

	all->list[other->place = m->place] = other;
	all->list[m->place = place] = m;
}

static void
list_as_changed(struct smalls *all, struct small *m)
{
	if (m->place >= all->changed_from)
		return;
	move_to(all, m, --all->changed_from);
	all->changed_bytes += record_bytes(m, false);
}

static void
list_as_gone(struct smalls *all, struct small *m)
{
	list_as_changed(all, m);
	move_to(all, m, --all->gone_from);
	all->live_bytes -= record_bytes(m, false);
	all->changed_bytes -= record_bytes(m, false) - record_bytes(m, true);
}

static void
list_add(struct smalls *all, struct small *m)
{
	all->list[m->place = all->count++] = m;
	move_to(all, m, all->gone_from++);
	all->live_bytes += record_bytes(m, false);
	all->changed_bytes += record_bytes(m, false);
}

static void
list_remove(struct smalls *all, struct small *m)
{
	if (m->place < all->gone_from)
		list_as_gone(all, m);
	move_to(all, m, --all->count);
	all->changed_bytes -= record_bytes(m, true);
}

/* ---- changes ---- */

static bool
is_held(const struct smalls *all, const struct small *m)
{
	return (all->hold != NULL && m->born != all->holds);
}

static bool
is_written(const struct smalls *all, const struct small *m)
{
	return (m->place < all->changed_from);
}

static void
take_out(struct smalls *all, struct small *m)
{
	tree_remove(m->place >= all->gone_from ? &all->gone : &all->live, &m->key, by_key);
	list_remove(all, m);
	if (is_held(all, m)) {
		m->next = all->hold->remains.replaced;
		all->hold->remains.replaced = m;
	} else {
		free(m);
	}
}

/* A value of the same size is overwritten, unless a snapshot or a checkpoint holds it. */
int
small_set(struct stream *s, struct str key, struct str value)
{
	struct smalls *all = s->smalls;
	struct small *old = find(&all->live, key), *m = old;

	steps_take(KEY_STEPS);
	if (old != NULL && is_written(all, old))
		residue_add_small(s, key, old->value);
	if (old == NULL || old->value.n != value.n || is_held(all, old)) {
		if (ARRAY_RESERVE(all->list, all->room, all->count + 1) != 0 ||
		    (m = malloc(sizeof(*m) + key.n + value.n)) == NULL)
			return (-1);
		*m = (struct small){ .key = { m->text, key.n }, .value = { m->text + key.n, value.n },
			.born = all->holds };
		memcpy(m->text, key.p, key.n);
	}
	if (value.n > 0)
		memmove(m->text + key.n, value.p, value.n);
	if (m == old) {
		list_as_changed(all, m);
		return (0);
	}
	if (old != NULL || (old = find(&all->gone, m->key)) != NULL)
		take_out(all, old);
	list_add(all, m);
	tree_add(&all->live, &m->node, &m->key, by_key);
	return (0);
}

void
small_unset(struct stream *s, struct str key)
{
	struct small *m = find(&s->smalls->live, key);

	steps_take(KEY_STEPS);
	if (m == NULL)
		return;
	/* The record of the removal has the key in any case. */
	residue_add_small(s, key, is_written(s->smalls, m) ? m->value : STR_NONE);
	tree_remove(&s->smalls->live, &key, by_key);
	tree_add(&s->smalls->gone, &m->node, &key, by_key);
	list_as_gone(s->smalls, m);
}

/* ---- freeing ---- */

static bool
drop_one(void *state)
{
	struct remains *r = state;
	struct small *m = r->replaced;

	while (r->tree_count > 0 && r->trees[r->tree_count - 1].root == NULL)
		r->tree_count--;
	if (m != NULL) {
		r->replaced = m->next;
	} else if (r->tree_count > 0) {
		m = (struct small *)r->trees[r->tree_count - 1].root;
		tree_remove(&r->trees[r->tree_count - 1], &m->key, by_key);
	} else {
		return (true);
	}
	free(m);
	steps_take(KEY_STEPS);
	return (false);
}

static void
drop_tree(struct stream *s, struct tree *t)
{
	struct remains now = { .trees[0] = *t, .tree_count = 1 };
	struct remains *later = s->smalls->hold == NULL ? NULL : &s->smalls->hold->remains;

	if (later == NULL)
		discard(store_discards(s->store), drop_one, &now, sizeof(now));
	else if (later->tree_count < sizeof(later->trees) / sizeof(*later->trees))
		later->trees[later->tree_count++] = *t;
	else
		bug("store: two checkpoints of one stream");
	t->root = NULL;
}

void
small_written(struct stream *s)
{
	struct smalls *all = s->smalls;

	all->changed_from = all->count = all->gone_from;
	all->changed_bytes = 0;
	drop_tree(s, &all->gone);
}

void
small_free(struct stream *s)
{
	small_written(s);
	drop_tree(s, &s->smalls->live);
	free(s->smalls->list);
	seqset_free(&s->smalls->residue.seqs);
	if (s->smalls->hold != NULL)
		s->smalls->hold->of = NULL;
}

/* ---- for a checkpoint ---- */

struct small_batch
small_batch(const struct stream *s, bool whole)
{
	const struct smalls *all = s->smalls;
	uint32_t from = all->changed_from;

	if (whole)
		return ((struct small_batch){ all->list, all->gone_from, all->gone_from, all->live_bytes });
	return ((struct small_batch){ from == 0 ? all->list : all->list + from, all->gone_from - from, all->count - from,
	    all->changed_bytes });
}

struct small_hold *
small_hold(struct stream *s, struct small_batch *batch)
{
	size_t bytes = batch->count * sizeof(struct small *);
	struct small_hold *h = s->smalls->hold != NULL ? NULL : malloc(sizeof(*h) + bytes);

	if (h == NULL)
		return (NULL);
	*h = (struct small_hold){ .of = s->smalls, .store = s->store };
	batch->list = memcpy(h->list, batch->list, bytes);
	steps_take_bytes(bytes);
	s->smalls->hold = h;
	s->smalls->holds++;
	return (h);
}

void
small_release(struct small_hold *h)
{
	if (h == NULL)
		return;
	if (h->of != NULL)
		h->of->hold = NULL;
	discard(store_discards(h->store), drop_one, &h->remains, sizeof(h->remains));
	free(h);
}

/* ---- the API ---- */

static enum result
journal_small(struct stream *s, struct str key, struct str value, struct err *err)
{
	size_t n = 2 + key.n + value.n;
	enum result result;
	uint8_t *p;
	struct wr out;

	if (key.n == 0 || key.n > SMALL_KEY_MAX || value.n > SMALL_VALUE_MAX) {
		err_set(err, "a key or value of this size is not kept");
		return (RESULT_ERROR);
	}
	p = store_begin(s, n, false, &result, err);
	if (p == NULL)
		return (result);
	out = wr_of(p, n);
	wr_str16(&out, key);
	wr_bytes(&out, value.p, value.n);
	residue_journal_small(s, key, value);
	if (small_is_in_catalogue(key))
		store_touch_catalogue(s->store);
	return (RESULT_OK);
}

enum result
stream_put(struct stream *s, struct str key, struct str value, struct err *err)
{
	enum result result;

	if (value.n == 0) {
		err_set(err, "an empty value is not kept");
		return (RESULT_ERROR);
	}
	/* A stream that is being restored goes to its files without the journal. */
	if (s->hidden && key.n > 0 && key.n <= SMALL_KEY_MAX && value.n <= SMALL_VALUE_MAX) {
		stream_touch(s);
		return (small_set(s, key, value) == 0 ? RESULT_OK : store_no_memory(err));
	}
	result = journal_small(s, key, value, err);
	if (result != RESULT_OK)
		return (result);
	if (small_set(s, key, value) != 0)
		return (store_no_memory(err));
	store_end(s, STORE_J_SMALL, 2 + key.n + value.n);
	return (RESULT_OK);
}

enum result
stream_unset(struct stream *s, struct str key, struct err *err)
{
	enum result result = stream_ready(s, err);

	if (result == RESULT_OK)
		result = stream_get(s, key, &(struct str){ .n = 0 });
	if (result != RESULT_OK)
		return (result);
	result = journal_small(s, key, STR_NONE, err);
	if (result != RESULT_OK)
		return (result);
	store_end(s, STORE_J_SMALL, 2 + key.n);
	small_unset(s, key);
	return (RESULT_OK);
}

enum result
stream_get(struct stream *s, struct str key, struct str *value)
{
	const struct small *m = find(&s->smalls->live, key);

	steps_take(KEY_STEPS);
	if (stream_is_offline(s)) /* what the journal has on top of it was not applied */
		return (RESULT_ERROR);
	if (m == NULL)
		return (RESULT_NONE);
	*value = m->value;
	return (RESULT_OK);
}

struct listing {
	struct str prefix;
	struct stream_keys_cursor *cursor;
	bool (*fn)(void *, struct str, struct str);
	void *arg;
	uint64_t began;
	enum result result;
};

static bool
list_key(void *arg, struct tree_node *node)
{
	const struct small *m = (const struct small *)node;
	struct listing *x = arg;

	if (m->key.n < x->prefix.n || !str_eq((struct str){ m->key.p, x->prefix.n }, x->prefix))
		return (false);
	if (x->cursor != NULL && slice_is_over(x->began)) {
		x->result = RESULT_AGAIN;
		return (false);
	}
	if (x->cursor != NULL && m->key.n <= SMALL_KEY_MAX) {
		memcpy(x->cursor->key, m->key.p, m->key.n);
		x->cursor->n = m->key.n;
	}
	steps_take(1);
	return (x->fn(x->arg, m->key, m->value));
}

enum result
stream_keys_from(struct stream *s, struct str prefix, struct stream_keys_cursor *cursor,
    bool (*fn)(void *, struct str, struct str), void *arg)
{
	struct listing x = { prefix, cursor, fn, arg, steps_taken(), RESULT_OK };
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
