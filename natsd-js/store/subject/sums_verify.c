/*
 * Is all of the index there that its point says, and is it found?
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/subject/sums_priv_old.h"

#define LATE (-2) /* beside -1 for damage: a bounded read has timed out */

void
sums_walk_end(struct sums *s)
{
	if (s->walk_uid == 0)
		return;
	merge_end(&s->walk_merge);
	sums_set_drop(&s->walk_runs);
	buf_free(&s->walk_fresh);
	free(s->walk_pairs);
	s->walk_pairs = NULL;
	s->walk_uid = 0;
}

/* The walk outlasts the reader's snapshot, so it takes a copy of the fresh keys.  A search must find each. */
static int
fresh_copy(struct sums *s)
{
	const struct merge_part *p;
	struct sums_merge m;
	int error = 0;

	merge_begin(&m, s->walk_prefix, sizeof(s->walk_prefix));
	merge_add(&m, UINT64_MAX, s->reader, s->fresh);
	while (error == 0 && (p = merge_next(&m)) != NULL) {
		MDB_val key = p->key, found;

		if (key.mv_size > KEY_MAX || p->value.mv_size > VALUE_MAX ||
		    mdb_get(s->reader, s->fresh, &key, &found) != 0 || found.mv_data != p->value.mv_data)
			error = -1;
		else
			error = sums_pairs_add(&s->walk_fresh, &(struct sums_pair){ .key = key.mv_data,
			    .n = key.mv_size, .value = found.mv_data, .value_n = found.mv_size });
	}
	merge_end(&m);
	return (error != 0 || m.error != 0 ? -1 : 0);
}

/* Within sums_read_begin(), which has returned `error`. */
static int
walk_begin(struct sums *s, uint64_t uid, int error, struct mono now)
{
	uint8_t bytes[9];
	MDB_val key = { .mv_size = sums_key_begin(bytes, uid, TAG_POINT), .mv_data = bytes };
	struct sums_merge *m = &s->walk_merge;
	uint64_t since;
	MDB_val value;
	size_t count;

	if (error != 0)
		return (-1);
	if (!sums_table_fetch(s, now))
		return (LATE);
	s->walk_fresh = BUF_INIT((size_t)1 << 30);
	sums_set_hold(&s->walk_runs, sums_runs_see(s));
	merge_begin(m, s->walk_prefix, sums_key_begin(s->walk_prefix, uid, TAG_WHOLE));
	s->walk_uid = uid;
	s->walk_seen = 0;
	memset(s->walk_last, 0, sizeof(s->walk_last));
	if (mdb_get(s->reader, s->table, &key, &value) != 0 ||
	    sums_point_read(&key, &value, &s->walk_point, &since) != 0 || fresh_copy(s) != 0)
		return (-1);
	s->walk_pairs = sums_pairs_sort(&(struct sums_batch){ .uid = uid, .sums = &s->walk_fresh }, 1, &count);
	if (s->walk_pairs == NULL)
		return (-1);
	merge_add_pairs(m, s->walk_pairs, count);
	for (unsigned i = 0; i < s->walk_runs.count; i++) {
		struct sums_run *r = s->walk_runs.list[i];

		if (r->serial >= since && !merge_add_run(m, r, now)) {
			sums_walk_end(s);
			return (LATE);
		}
	}
	return (0);
}

/* Does the search for the key that was seen last in this part lead to it? */
static bool
is_found(struct sums *s, const struct merge_part *p)
{
	struct merge_seen *last = &s->walk_last[p - s->walk_merge.parts];
	MDB_val found;

	return (last->key.mv_size == 0 || p->cursor == NULL ||
	    (mdb_get(p->txn, mdb_cursor_dbi(p->cursor), &last->key, &found) == 0 &&
		found.mv_data == last->value.mv_data));
}

static bool
same_page(const struct sums *s, const MDB_val *a, const MDB_val *b)
{
	return ((uintptr_t)a->mv_data / s->page == (uintptr_t)b->mv_data / s->page);
}

/*
 * The next key of the stream; 1: there is none; -1: damage.  A search compares: when it finds the first and the
 * last key of a page, and those between them are in order, it finds them, too.
 */
static int
walk_one(struct sums *s)
{
	struct sums_merge *m = &s->walk_merge;
	const struct merge_part *p = merge_next(m);
	struct merge_seen *last;
	struct sum sum;
	struct str text;
	bool first, turned;

	if (p == NULL) {
		for (unsigned i = 0; i < m->count; i++)
			if (!is_found(s, &m->parts[i]))
				return (-1);
		return (m->error == 0 ? 1 : -1);
	}
	last = &s->walk_last[p - m->parts];
	first = last->key.mv_size == 0;
	if ((p->value.mv_size > 0 && sums_value_read(s, &p->key, &p->value, &sum, &text) != 0) ||
	    (!first && p->cursor != NULL &&
		mdb_cmp(p->txn, mdb_cursor_dbi(p->cursor), &last->key, &p->key) >= 0))
		return (-1);
	turned = first || !same_page(s, &last->value, &p->value);
	if (turned && !is_found(s, p))
		return (-1);
	s->walk_seen += p->value.mv_size > 0;
	*last = (struct merge_seen){ .key = p->key, .value = p->value };
	return (!turned || is_found(s, p) ? 0 : -1);
}

enum sums_result
sums_verify(struct sums *s, uint64_t uid, unsigned n)
{
	struct mono now = mono_now();
	int ended = 0;

	if (s->walk_uid != uid) {
		sums_walk_end(s);
		ended = walk_begin(s, uid, sums_read_begin(s), now);
		sums_read_end(s);
	}
	while (n-- > 0 && ended == 0)
		ended = merge_can_move(&s->walk_merge, now) ? walk_one(s) : LATE;
	if (ended == 0 || ended == LATE)
		return (ended == 0 ? SUMS_OK : SUMS_LATE);
	/* One of several parts (commit 0) counts more than is there yet. */
	if (ended > 0 && s->walk_point.commit != 0 && s->walk_seen != s->walk_point.subjects)
		ended = -1;
	sums_walk_end(s);
	return (ended > 0 ? SUMS_NONE : SUMS_ERROR);
}

void
sums_settled(struct sums *s)
{
	atomic_store_explicit(&s->settled, true, memory_order_relaxed);
}
