#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/str.h"
#include "common/disk/disk_wait.h"
#include "natsd-js/store/subject/sums_run_old.h"

#define SEEK_KEYS 128u /* of a probe; about two pages */
#define STEP_KEYS 1024u

/* LMDB does not say where it has mapped a file, but each page begins with its number.  A damaged number only
 * makes the answers about residency wrong. */
void
sums_pages_open(struct sums_pages *p, MDB_env *env, const void *inside, size_t page, size_t bytes)
{
	const uint8_t *head = (const uint8_t *)inside - (uintptr_t)inside % page;
	size_t number;

	memcpy(&number, head, sizeof(number));
	*p = (struct sums_pages){ .fd = -1 };
	if (mdb_env_get_fd(env, &p->fd) == 0)
		(void)residency_open(&p->resident, (uintptr_t)head - number * page, bytes);
}

void
sums_pages_grow(struct sums_pages *p, size_t bytes)
{
	uintptr_t map = p->resident.map;

	if (map == 0 || bytes <= p->resident.bytes)
		return;
	residency_close(&p->resident);
	(void)residency_open(&p->resident, map, bytes);
}

void
sums_pages_close(struct sums_pages *p)
{
	residency_close(&p->resident);
}

bool
sums_pages_fetch(struct sums_pages *p, const void *at, size_t n, struct mono now)
{
	return (!bounded_reads_apply() || residency_fetch(&p->resident, p->fd, (uintptr_t)at - p->resident.map, n, now) == 0);
}

bool
sums_pages_fetch_all(struct sums_pages *p, struct mono now)
{
	return (!bounded_reads_apply() || residency_is_whole(&p->resident, now) ||
	    residency_fetch(&p->resident, p->fd, 0, p->resident.bytes, now) == 0);
}

/* ---- probes ---- */

struct probe {
	struct sums_run *run; /* held */
	unsigned keys;
	struct probe_key from, to;
};

static void
key_copy(struct probe_key *to, const MDB_val *key)
{
	to->n = key->mv_size;
	memcpy(to->bytes, key->mv_data, to->n);
}

static int
key_compare(const MDB_val *a, const struct probe_key *b)
{
	return (str_cmp((struct str){ a->mv_data, a->mv_size }, (struct str){ (const char *)b->bytes, b->n }));
}

/* On the reader's thread.  An error counts as the end of the run; the owner meets it again. */
static void
probe_run(void *arg)
{
	struct probe *x = arg;
	MDB_val key = { .mv_size = x->from.n, .mv_data = x->from.bytes }, value;
	MDB_cursor *at;
	MDB_txn *txn;

	if (mdb_txn_begin(x->run->env, NULL, MDB_RDONLY, &txn) != 0)
		return;
	if (mdb_cursor_open(txn, x->run->table, &at) == 0) {
		int error = mdb_cursor_get(at, &key, &value, MDB_SET_RANGE);

		for (unsigned i = 0; error == 0 && i < x->keys; i++)
			error = mdb_cursor_get(at, &key, &value, MDB_NEXT);
		if (error == 0 && key.mv_size <= PROBE_KEY_MAX)
			key_copy(&x->to, &key);
		mdb_cursor_close(at);
	}
	mdb_txn_abort(txn);
}

static void
probe_free(void *arg)
{
	struct probe *x = arg;

	run_drop(x->run);
	free(x);
}

static bool
is_probed(const struct sums_pages *p, const MDB_val *key, struct mono now)
{
	return (mono_before(now, p->probed_until) && key_compare(key, &p->from) >= 0 &&
	    (p->to.n == 0 || key_compare(key, &p->to) < 0));
}

static bool
reach(struct sums_run *r, const MDB_val *key, unsigned keys, struct mono now)
{
	struct sums_pages *p = &r->pages;
	struct probe *x;

	disk_may_read(true);
	if (mono_before(now, p->resident.whole_until) || !bounded_reads_apply() || key->mv_size > PROBE_KEY_MAX ||
	    is_probed(p, key, now) || residency_is_whole(&p->resident, now) || (x = malloc(sizeof(*x))) == NULL)
		return (true);
	*x = (struct probe){ .run = r, .keys = keys };
	key_copy(&x->from, key);
	run_hold(r);
	if (bounded_call(probe_run, probe_free, x) != 0)
		return (false);
	p->from = x->from;
	p->to = x->to;
	p->probed_until = mono_add_ms(now, RESIDENCY_MS);
	probe_free(x);
	return (true);
}

bool
sums_pages_seek(struct sums_run *r, const MDB_val *key, struct mono now)
{
	return (reach(r, key, SEEK_KEYS, now));
}

bool
sums_pages_step(struct sums_run *r, const MDB_val *key, struct mono now)
{
	return (reach(r, key, STEP_KEYS, now));
}
