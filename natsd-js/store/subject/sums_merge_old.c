#include "config.h"

#include <assert.h>
#include <string.h>

#include "natsd-js/store/subject/sums_merge_old.h"

void
merge_begin(struct sums_merge *m, const uint8_t *prefix, size_t n)
{
	static const uint8_t first[8] = { 0, 0, 0, 0, 0, 0, 0, 1 };
	const uint8_t *from = n > 0 ? prefix : first;

	m->from.mv_size = n > 0 ? n : sizeof(first);
	memcpy(&m->from.mv_data, &from, sizeof(from)); /* only read from */
	m->count = 0;
	m->error = 0;
	m->prefix = prefix;
	m->prefix_n = n;
}

static bool
has_prefix(const struct sums_merge *m, const MDB_val *key)
{
	return (key->mv_size >= m->prefix_n &&
	    (m->prefix_n == 0 || memcmp(key->mv_data, m->prefix, m->prefix_n) == 0));
}

static void
cursor_move(struct sums_merge *m, struct merge_part *p, MDB_cursor_op how)
{
	int error = mdb_cursor_get(p->cursor, &p->key, &p->value, how);

	p->ended = error != 0 || !has_prefix(m, &p->key);
	if (error != 0 && error != MDB_NOTFOUND)
		m->error = error;
}

static void
pairs_move(struct merge_part *p)
{
	const struct sums_pair *pair = p->pairs;

	p->ended = p->left == 0;
	if (p->ended)
		return;
	p->key.mv_size = pair->n;
	memcpy(&p->key.mv_data, &pair->key, sizeof(pair->key)); /* only read from */
	p->value.mv_size = pair->value_n;
	memcpy(&p->value.mv_data, &pair->value, sizeof(pair->value));
	p->pairs++;
	p->left--;
}

static struct merge_part *
part_new(struct sums_merge *m, uint64_t serial)
{
	struct merge_part *p = &m->parts[m->count++];

	assert(m->count <= sizeof(m->parts) / sizeof(m->parts[0]));
	*p = (struct merge_part){ .serial = serial };
	return (p);
}

void
merge_add(struct sums_merge *m, uint64_t serial, MDB_txn *txn, MDB_dbi table)
{
	struct merge_part *p = part_new(m, serial);
	int error = mdb_cursor_open(txn, table, &p->cursor);

	p->txn = txn;
	if (error != 0) {
		p->cursor = NULL;
		p->ended = true;
		m->error = error;
		return;
	}
	p->key = m->from;
	cursor_move(m, p, MDB_SET_RANGE);
}

void
merge_add_pairs(struct sums_merge *m, const struct sums_pair *pairs, size_t n)
{
	struct merge_part *p = part_new(m, UINT64_MAX);

	p->pairs = pairs;
	p->left = n;
	pairs_move(p);
}

bool
merge_add_run(struct sums_merge *m, struct sums_run *r, struct mono now)
{
	if (!sums_pages_seek(r, &m->from, now))
		return (false);
	merge_add(m, r->serial, r->txn, r->table);
	m->parts[m->count - 1].run = r;
	return (true);
}

bool
merge_can_move(const struct sums_merge *m, struct mono now)
{
	for (const struct merge_part *p = m->parts; p < m->parts + m->count; p++)
		if (p->same && p->run != NULL && !sums_pages_step(p->run, &p->key, now))
			return (false);
	return (true);
}

static int
compare(const MDB_val *a, const MDB_val *b)
{
	size_t n = a->mv_size < b->mv_size ? a->mv_size : b->mv_size;
	int c = memcmp(a->mv_data, b->mv_data, n);

	return (c != 0 ? c : (a->mv_size > b->mv_size) - (a->mv_size < b->mv_size));
}

/* The lowest key, of the newest part that has it; all that have it are marked. */
static struct merge_part *
lowest(struct sums_merge *m)
{
	struct merge_part *best = NULL, *p;
	int c;

	for (p = m->parts; p < m->parts + m->count; p++) {
		p->same = false;
		if (p->ended)
			continue;
		c = best == NULL ? -1 : compare(&p->key, &best->key);
		if (c < 0) {
			for (struct merge_part *q = best; q != NULL && q < p; q++)
				q->same = false;
			best = p;
		}
		p->same = c <= 0;
	}
	return (best);
}

const struct merge_part *
merge_next(struct sums_merge *m)
{
	for (struct merge_part *p = m->parts; p < m->parts + m->count; p++) {
		if (!p->same)
			continue;
		if (p->cursor != NULL)
			cursor_move(m, p, MDB_NEXT);
		else
			pairs_move(p);
	}
	return (m->error != 0 ? NULL : lowest(m));
}

void
merge_end(struct sums_merge *m)
{
	for (unsigned i = 0; i < m->count; i++)
		if (m->parts[i].cursor != NULL)
			mdb_cursor_close(m->parts[i].cursor);
	m->count = 0;
}
