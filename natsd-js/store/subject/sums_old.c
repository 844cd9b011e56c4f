#include "config.h"

#include <assert.h>
#include <errno.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/base/mono.h"
#include "common/base/steps.h"
#include "common/disk/disk_wait.h"
#include "natsd-js/store/subject/sums_priv_old.h"

#define MAP_BYTES ((size_t)64 << 30) /* of address space; nothing is written through it */
#define VALUE_BYTES 32u
#define SEEK_STEPS 10u
#define SEAL_STEPS 15u /* to seal or open a value */
#define CODING_BYTES 32u /* how the table is sealed: cipher, key and salt; of stream 0 */

static int
failed(struct err *err, const char *what, int error)
{
	return (err_set(err, "index: %s: %s", what, mdb_strerror(error)));
}

/* ---- keys and values ---- */

size_t
sums_key_begin(uint8_t *key, uint64_t uid, enum sums_tag tag)
{
	for (unsigned i = 0; i < 8; i++)
		key[i] = (uint8_t)(uid >> (56 - 8 * i));
	key[8] = (uint8_t)tag;
	return (9);
}

/* Behind them the subject or its beginning and hash. */
static size_t
key_make(struct sums *s, uint8_t *key, uint64_t uid, struct str subject)
{
	size_t n = subject.n < KEY_TEXT_MAX ? subject.n : KEY_TEXT_MAX;
	uint64_t hash;

	(void)sums_key_begin(key, uid, TAG_WHOLE);
	if (s->seal != NULL)
		return (9 + sums_seal_subject(s->seal, subject, key + 9));
	if (n > 0)
		memcpy(key + 9, subject.p, n);
	if (subject.n <= KEY_TEXT_MAX)
		return (9 + n);
	/* A long one stands in order with its beginning; its tag is in the value. */
	hash = XXH3_64bits(subject.p, subject.n);
	memcpy(key + 9 + n, &hash, sizeof(hash));
	return (9 + n + sizeof(hash));
}

uint64_t
sums_check(const MDB_val *key, const void *value, size_t n)
{
	return (XXH3_64bits_withSeed(value, n, XXH3_64bits(key->mv_data, key->mv_size)));
}

/* count holds two flags at its top.  How many bytes; 0: it cannot be sealed. */
static size_t
value_make(struct sums *s, uint8_t *value, const MDB_val *key, struct str subject,
    const struct sum *sum)
{
	uint8_t plain[SUM_BYTES + KEY_TEXT_MAX];
	struct wr out = wr_of(s->seal == NULL ? value : plain, SUM_BYTES + KEY_TEXT_MAX);

	assert(sum->count >> 62 == 0);
	wr_u64(&out, sum->first);
	wr_u64(&out, sum->last);
	wr_u64(&out,
	    sum->count | (uint64_t)sum->first_old << 63 | (uint64_t)sum->last_old << 62);
	if (s->seal == NULL) {
		wr_u64(&out, sums_check(key, value, SUM_BYTES));
		return (VALUE_BYTES);
	}
	if (subject.n <= KEY_TEXT_MAX)
		wr_bytes(&out, subject.p, subject.n);
	atomic_fetch_add_explicit(&s->seals, 1, memory_order_relaxed);
	return (sums_seal_value(s->seal, (struct str){ key->mv_data, key->mv_size }, plain,
	    wr_len(&out), value));
}

int
sums_value_read(struct sums *s, const MDB_val *key, const MDB_val *value, struct sum *sum,
    struct str *text)
{
	struct str k = { .p = key->mv_data, .n = key->mv_size };
	struct rd in = rd_of(value->mv_data, value->mv_size);
	uint64_t count;

	if (s->seal != NULL)
		in = rd_of(s->open, value->mv_size > VALUE_MAX ? 0 :
		    sums_open_value(s->seal, k, value->mv_data, value->mv_size, s->open));
	sum->first = rd_u64(&in);
	sum->last = rd_u64(&in);
	count = rd_u64(&in);
	*text = (struct str){ .p = k.p + 9, .n = k.n - 9 };
	if (s->seal != NULL)
		*text = rd_bytes(&in, rd_left(&in));
	else if (value->mv_size != VALUE_BYTES ||
	    rd_u64(&in) != sums_check(key, value->mv_data, SUM_BYTES))
		return (-1);
	sum->count = count & (UINT64_MAX >> 2);
	sum->first_old = (count >> 63 & 1) != 0;
	sum->last_old = (count >> 62 & 1) != 0;
	return (in.short_ || sum->count == 0 || sum->first == 0 || sum->last < sum->first ? -1 : 0);
}

int
sums_put(struct sums *s, struct buf *b, uint64_t uid, struct str subject, const struct sum *sum)
{
	uint8_t bytes[KEY_MAX], value[VALUE_MAX];
	MDB_val key = { .mv_size = key_make(s, bytes, uid, subject), .mv_data = bytes };
	struct sums_pair pair = { .key = bytes, .n = key.mv_size, .value = value };

	steps_take(s->seal == NULL ? 2 : 2 * SEAL_STEPS);
	if (sum->count > 0) {
		pair.value_n = value_make(s, value, &key, subject, sum);
		if (pair.value_n == 0)
			return (-1);
	}
	return (sums_pairs_add(b, &pair));
}

/* ---- opening ---- */

/* Reading beyond its end would kill us. */
static int
size_check(MDB_env *env, const char *path, size_t *page)
{
	MDB_envinfo info;
	MDB_stat stat_;
	struct stat st;

	if (mdb_env_info(env, &info) != 0 || mdb_env_stat(env, &stat_) != 0)
		return (-1);
	*page = stat_.ms_psize;
	if (stat(path, &st) != 0)
		return (-1);
	return ((uint64_t)st.st_size < (info.me_last_pgno + 1) * stat_.ms_psize ? -1 : 0);
}

static uint64_t
seals_load(struct sums *s, MDB_txn *txn)
{
	uint8_t bytes[9];
	MDB_val key = { .mv_size = sums_key_begin(bytes, 0, TAG_SEALS), .mv_data = bytes }, value;
	struct rd in;

	if (mdb_get(txn, s->table, &key, &value) != 0)
		return (0);
	in = rd_of(value.mv_data, value.mv_size);
	return (rd_u64(&in));
}

/* How the table is sealed stands in it: other, when that is another way than it has to be. */
static int
seal_open(struct sums *s, MDB_txn *txn, const struct coding_keys *keys, bool *other)
{
	uint8_t bytes[9], coding[CODING_BYTES] = { 0 };
	struct wr out = wr_of(coding, sizeof(coding));
	MDB_val key = { .mv_size = sums_key_begin(bytes, 0, TAG_POINT), .mv_data = bytes }, value;
	MDB_val fresh = { .mv_size = sizeof(coding), .mv_data = coding };
	int error = mdb_get(txn, s->table, &key, &value);
	MDB_stat stat_;

	if (error != 0 && error != MDB_NOTFOUND)
		return (error);
	*other = error == 0;
	if (keys->cipher == CIPHER_NONE)
		return (0);
	wr_u64(&out, keys->cipher);
	wr_u64(&out, keys->list[0].id);
	if (error == MDB_NOTFOUND) {
		error = mdb_stat(txn, s->table, &stat_);
		*other = error == 0 && stat_.ms_entries > 0;
		if (*other)
			return (0);
		if (error == 0 && coding_chance(coding + 16, CODING_SALT) != 0)
			error = errno;
		if (error == 0)
			error = mdb_put(txn, s->table, &key, &fresh, 0);
		if (error != 0)
			return (error);
	} else if (value.mv_size != sizeof(coding) || memcmp(value.mv_data, coding, 16) != 0) {
		return (0);
	} else {
		memcpy(coding, value.mv_data, sizeof(coding));
	}
	*other = false;
	s->seals = seals_load(s, txn);
	s->seal = sums_seal_new(keys, coding + 16);
	return (s->seal == NULL ? ENOMEM : 0);
}

static size_t
used_bytes(const struct sums *s)
{
	MDB_envinfo info;

	return (mdb_env_info(s->env, &info) == 0 ? (info.me_last_pgno + 1) * s->page : 0);
}

/* The main table always has the entry of `fresh`. */
static void
table_pages_open(struct sums *s)
{
	char name[] = "fresh";
	MDB_val value;

	s->bytes = used_bytes(s);
	if (mdb_get(s->reader, s->table, &(MDB_val){ .mv_size = strlen(name), .mv_data = name }, &value) == 0)
		sums_pages_open(&s->pages, s->env, value.mv_data, s->page, s->bytes);
}

static int
try_open(struct sums *s, const char *folder, const struct coding_keys *keys, bool *other,
    struct err *err)
{
	char path[512];
	MDB_txn *txn;
	int error = mdb_env_create(&s->env);

	if (error != 0)
		return (failed(err, "make", error));
	error = mdb_env_set_mapsize(s->env, MAP_BYTES);
	if (error == 0)
		error = mdb_env_set_maxdbs(s->env, 1);
	if (error == 0)
		error = mdb_env_open(s->env, folder, SUMS_WRITER_FLAGS | MDB_NOLOCK, 0600);
	if (error != 0)
		return (failed(err, "open", error));
	snprintf(path, sizeof(path), "%s/data.mdb", folder);
	if (size_check(s->env, path, &s->page) != 0)
		return (err_set(err, "index: the file is cut"));
	error = mdb_txn_begin(s->env, NULL, 0, &txn);
	if (error != 0)
		return (failed(err, "begin", error));
	error = mdb_dbi_open(txn, NULL, 0, &s->table);
	if (error == 0)
		error = seal_open(s, txn, keys, other);
	if (error == 0 && !*other)
		error = mdb_dbi_open(txn, "fresh", MDB_CREATE, &s->fresh);
	if (error == 0 && !*other)
		error = sums_runs_load(s, txn);
	if (error == 0 && *other) {
		mdb_txn_abort(txn);
		return (err_set(err, "index: it is sealed in another way"));
	}
	if (error == 0)
		error = mdb_txn_commit(txn);
	else
		mdb_txn_abort(txn);
	if (error == 0)
		error = mdb_txn_begin(s->env, NULL, MDB_RDONLY, &s->reader);
	if (error != 0)
		return (failed(err, "open its table", error));
	s->reader_error = 0;
	table_pages_open(s);
	return (0);
}

static void
env_close(struct sums *s)
{
	sums_walk_end(s);
	sums_merges_end(s);
	sums_set_drop(&s->runs);
	sums_set_drop(&s->seen);
	sums_retired_drop(s, true);
	sums_pages_close(&s->pages);
	if (s->reader != NULL)
		mdb_txn_abort(s->reader);
	if (s->env != NULL)
		mdb_env_close(s->env);
	sums_seal_free(s->seal);
	s->seal = NULL;
	s->reader = NULL;
	s->env = NULL;
}

/* It holds nothing that cannot be made again, but is an operator's to look at. */
static void
set_aside(const char *folder)
{
	char from[512], to[520];

	snprintf(from, sizeof(from), "%s/data.mdb", folder);
	snprintf(to, sizeof(to), "%s.damaged", from);
	(void)rename(from, to);
}

/* Nobody is to read it any more. */
static void
throw_away(const char *folder)
{
	static const char *const names[] = { "data.mdb", "data.mdb.damaged", "lock.mdb" };
	char path[RUN_PATH];

	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		snprintf(path, sizeof(path), "%s/%s", folder, names[i]);
		(void)remove(path);
	}
}

/* A file of one byte a life that has not come to a good end yet; how many there were before. */
static unsigned
deaths_count(struct sums *s, const char *folder)
{
	struct stat st;
	FILE *f;

	snprintf(s->deaths, sizeof(s->deaths), "%s/lives", folder);
	if (stat(s->deaths, &st) != 0)
		st.st_size = 0;
	f = fopen(s->deaths, "ae");
	if (f != NULL) {
		fputc('.', f);
		fclose(f);
	}
	return (st.st_size > SUMS_DEATHS ? SUMS_DEATHS : (unsigned)st.st_size);
}

void
sums_good(struct sums *s)
{
	disk_may_wait(s->deaths[0] != '\0');
	if (s->deaths[0] != '\0')
		(void)remove(s->deaths);
	s->deaths[0] = '\0';
}

bool
sums_worn(struct sums *s)
{
	int error;

	if (s->env == NULL || s->seals >= SEALS_MAX)
		return (true);
	error = sums_read_begin(s);
	sums_read_end(s);
	return (error == MDB_PANIC);
}

void
sums_renew(struct sums *s, const struct coding_keys *keys)
{
	bool other = false;

	disk_may_wait(true);
	env_close(s);
	throw_away(s->folder);
	if (try_open(s, s->folder, keys, &other, NULL) != 0)
		env_close(s);
}

void
sums_close(struct sums *s)
{
	if (s == NULL)
		return;
	env_close(s);
	sums_good(s);
	pthread_mutex_destroy(&s->lock);
	pthread_mutex_destroy(&s->reading);
	pthread_mutex_destroy(&s->writing);
	free(s);
}

/* ---- runs, as the owner sees them ---- */

void
sums_set_hold(struct sums_set *set, const struct sums_set *from)
{
	*set = *from;
	for (unsigned i = 0; i < set->count; i++)
		run_hold(set->list[i]);
}

void
sums_set_drop(struct sums_set *set)
{
	for (unsigned i = 0; i < set->count; i++)
		run_drop(set->list[i]);
	set->count = 0;
}

const struct sums_set *
sums_runs_see(struct sums *s)
{
	unsigned version = atomic_load_explicit(&s->version, memory_order_acquire);

	if (version == s->seen_version)
		return (&s->seen);
	sums_set_drop(&s->seen);
	pthread_mutex_lock(&s->lock);
	sums_set_hold(&s->seen, &s->runs);
	s->seen_version = atomic_load_explicit(&s->version, memory_order_relaxed);
	pthread_mutex_unlock(&s->lock);
	return (&s->seen);
}

/* ---- reading ---- */

int
sums_read_begin(struct sums *s)
{
	pthread_mutex_lock(&s->reading);
	return (s->reader == NULL ? EINVAL : s->reader_error);
}

void
sums_read_end(struct sums *s)
{
	pthread_mutex_unlock(&s->reading);
}

void
sums_reader_move(struct sums *s)
{
	pthread_mutex_lock(&s->reading);
	mdb_txn_reset(s->reader);
	s->reader_error = mdb_txn_renew(s->reader);
	s->bytes = used_bytes(s);
	pthread_mutex_unlock(&s->reading);
}

bool
sums_table_fetch(struct sums *s, struct mono now)
{
	disk_may_read(true);
	sums_pages_grow(&s->pages, s->bytes);
	return (sums_pages_fetch_all(&s->pages, now));
}

int
sums_point_read(const MDB_val *key, const MDB_val *value, struct sums_point *p, uint64_t *since)
{
	struct rd in = rd_of(value->mv_data, value->mv_size);

	p->commit = rd_u64(&in);
	p->subjects = rd_u64(&in);
	p->life = rd_u64(&in);
	*since = rd_u64(&in);
	if (value->mv_size != POINT_BYTES ||
	    rd_u64(&in) != sums_check(key, value->mv_data, POINT_BYTES - 8))
		return (-1);
	return (0);
}

/* Within a txn of the reader. */
static enum sums_result
point_get(struct sums *s, uint64_t uid, struct sums_point *p, uint64_t *since)
{
	uint8_t bytes[9];
	MDB_val key = { .mv_size = sums_key_begin(bytes, uid, TAG_POINT), .mv_data = bytes };
	MDB_val value;
	int error = mdb_get(s->reader, s->table, &key, &value);

	if (error != 0)
		return (error == MDB_NOTFOUND ? SUMS_NONE : SUMS_ERROR);
	return (sums_point_read(&key, &value, p, since) == 0 ? SUMS_OK : SUMS_ERROR);
}

enum sums_result
sums_point(struct sums *s, uint64_t uid, struct sums_point *p)
{
	enum sums_result result = SUMS_ERROR;
	uint64_t since;

	if (sums_read_begin(s) == 0)
		result = point_get(s, uid, p, &since);
	sums_read_end(s);
	return (result);
}

/* The newest run that has the key says what it is, unless all that the stream had then is void. */
static int
runs_get(struct sums *s, uint64_t uid, MDB_val *key, MDB_val *value, struct mono now)
{
	const struct sums_set *runs = sums_runs_see(s);
	uint64_t hash = runs->count > 0 ? run_hash(key) : 0, since;
	struct sums_point p;
	int error = MDB_NOTFOUND;
	unsigned i;

	/* One wait for memory instead of one for each. */
	for (i = 0; i < runs->count; i++)
		places_near(&runs->list[i]->places, hash);
	for (i = 0; i < runs->count && error == MDB_NOTFOUND; i++)
		error = run_get(runs->list[i], hash, key, value, now);
	if (error != 0 || runs->list[i - 1]->serial >= atomic_load_explicit(&s->since, memory_order_acquire))
		return (error);
	switch (point_get(s, uid, &p, &since)) {
	case SUMS_ERROR:
	case SUMS_LATE:
		return (MDB_CORRUPTED);
	case SUMS_NONE:
		return (MDB_NOTFOUND);
	case SUMS_OK:
		break;
	}
	return (runs->list[i - 1]->serial < since ? MDB_NOTFOUND : 0);
}

enum sums_result
sums_find(struct sums *s, uint64_t uid, struct str subject, struct sum *sum)
{
	uint8_t bytes[KEY_MAX];
	MDB_val key = { .mv_size = key_make(s, bytes, uid, subject), .mv_data = bytes };
	enum sums_result result = SUMS_OK;
	struct str text;
	MDB_val value = { .mv_size = 0 };
	struct mono began = mono_now();
	int error = sums_read_begin(s);

	steps_take(SEEK_STEPS + (s->seal == NULL ? 0 : SEAL_STEPS));
	if (error == 0)
		error = sums_table_fetch(s, began) ? mdb_get(s->reader, s->fresh, &key, &value) : ETIMEDOUT;
	if (error == MDB_NOTFOUND)
		error = runs_get(s, uid, &key, &value, began);
	if (error == ETIMEDOUT)
		result = SUMS_LATE;
	else if (error == MDB_NOTFOUND || (error == 0 && value.mv_size == 0))
		result = SUMS_NONE;
	else if (error != 0 || sums_value_read(s, &key, &value, sum, &text) != 0)
		result = SUMS_ERROR;
	sums_read_end(s);
	steps_take_time(mono_diff_ns(mono_now(), began)); /* its pages may not be in memory */
	return (result);
}

static enum sums_result
each(struct sums *s, struct sums_merge *m, struct sums_cursor *cursor, struct mono now,
    bool (*fn)(void *, struct str, bool, const struct sum *), void *arg)
{
	const struct merge_part *p;
	struct sum sum;
	struct str text;

	while ((p = merge_next(m)) != NULL) {
		bool removed = p->value.mv_size == 0;

		steps_take(removed || s->seal == NULL ? 1 : SEAL_STEPS);
		if (p->key.mv_size > KEY_MAX ||
		    (!removed && sums_value_read(s, &p->key, &p->value, &sum, &text) != 0))
			return (SUMS_ERROR);
		if (removed ? !steps_spent() : fn(arg, text, text.n > 0 && text.n <= KEY_TEXT_MAX, &sum)) {
			if (!merge_can_move(m, now))
				return (SUMS_LATE);
			continue;
		}
		cursor->ended = false;
		memcpy(cursor->key, p->key.mv_data, p->key.mv_size);
		cursor->key[p->key.mv_size] = 0; /* the lowest key above it */
		cursor->n = p->key.mv_size + 1;
		break;
	}
	return (m->error == 0 ? SUMS_OK : SUMS_ERROR);
}

enum sums_result
sums_each(struct sums *s, uint64_t uid, struct str prefix,
    bool (*fn)(void *, struct str, bool, const struct sum *), void *arg)
{
	return (sums_each_from(s, uid, prefix, &(struct sums_cursor){ .n = 0 }, fn, arg));
}

/* What the keys of all subjects with the prefix begin with. */
static size_t
prefix_key(struct sums *s, uint8_t *key, uint64_t uid, struct str prefix)
{
	if (s->seal != NULL)
		return (sums_key_begin(key, uid, TAG_WHOLE) + sums_seal_prefix(s->seal, prefix, key + 9));
	prefix.n = prefix.n < KEY_TEXT_MAX ? prefix.n : KEY_TEXT_MAX;
	return (key_make(s, key, uid, prefix));
}

void
sums_skip(struct sums *s, uint64_t uid, struct str prefix, struct sums_cursor *cursor)
{
	cursor->n = prefix_key(s, cursor->key, uid, prefix);
	while (cursor->key[cursor->n - 1] == UINT8_MAX) /* the tag is not */
		cursor->n--;
	cursor->key[cursor->n - 1]++;
}

enum sums_result
sums_each_from(struct sums *s, uint64_t uid, struct str prefix, struct sums_cursor *cursor,
    bool (*fn)(void *, struct str, bool, const struct sum *), void *arg)
{
	uint8_t bytes[KEY_MAX];
	size_t n = prefix_key(s, bytes, uid, prefix);
	const struct sums_set *runs;
	struct sums_merge m;
	struct sums_point p;
	enum sums_result result = SUMS_ERROR;
	struct mono now = mono_now();
	uint64_t since;

	cursor->ended = true;
	steps_take(2 * SEEK_STEPS);
	if (sums_read_begin(s) == 0)
		result = sums_table_fetch(s, now) ? point_get(s, uid, &p, &since) : SUMS_LATE;
	if (result == SUMS_OK) {
		runs = sums_runs_see(s);
		merge_begin(&m, bytes, n);
		if (cursor->n > 0)
			m.from = (MDB_val){ .mv_size = cursor->n, .mv_data = cursor->key };
		merge_add(&m, UINT64_MAX, s->reader, s->fresh);
		for (unsigned i = 0; i < runs->count && runs->list[i]->serial >= since && result == SUMS_OK; i++)
			result = merge_add_run(&m, runs->list[i], now) ? SUMS_OK : SUMS_LATE;
		if (result == SUMS_OK)
			result = each(s, &m, cursor, now, fn, arg);
		merge_end(&m);
	}
	sums_read_end(s);
	return (result == SUMS_NONE ? SUMS_OK : result);
}

struct sums *
sums_open(const char *folder, const struct coding_keys *keys, size_t memory, struct err *err)
{
	struct sums *s = calloc(1, sizeof(*s));
	pthread_mutexattr_t recursive;
	bool other = false;

	if (s == NULL) {
		err_set(err, "index: out of memory");
		return (NULL);
	}
	if (mkdir(folder, 0700) != 0 && errno != EEXIST) {
		err_sys(err, "make the folder of the index");
		free(s);
		return (NULL);
	}
	snprintf(s->folder, sizeof(s->folder), "%s", folder);
	s->memory = memory;
	pthread_mutex_init(&s->lock, NULL);
	pthread_mutex_init(&s->writing, NULL);
	pthread_mutexattr_init(&recursive);
	pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
	pthread_mutex_init(&s->reading, &recursive);
	pthread_mutexattr_destroy(&recursive);
	if (deaths_count(s, folder) == SUMS_DEATHS)
		set_aside(folder);
	if (try_open(s, folder, keys, &other, err) == 0)
		return (s);
	env_close(s);
	if (other)
		throw_away(folder);
	else
		set_aside(folder);
	if (try_open(s, folder, keys, &other, err) == 0)
		return (s);
	sums_close(s);
	return (NULL);
}
