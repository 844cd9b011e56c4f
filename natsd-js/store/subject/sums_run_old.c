#include "config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/base/num.h"
#include "natsd-js/store/subject/sums_run_old.h"

#define MAP_BYTES ((size_t)64 << 30) /* of address space, while one is made */
#define COMMIT_BYTES (256u << 10)    /* LMDB keeps them in memory until then */
#define SUFFIX ".run"

static void
path_of(char path[RUN_PATH], const char *folder, uint64_t serial)
{
	snprintf(path, RUN_PATH, "%s/%016" PRIx64 SUFFIX, folder, serial);
}

void
run_unlink(const char *folder, uint64_t serial)
{
	char path[RUN_PATH];

	path_of(path, folder, serial);
	(void)unlink(path);
}

static bool
serial_of(const char *name, uint64_t *serial)
{
	int digit;

	*serial = 0;
	for (unsigned i = 0; i < 16; i++, name++) {
		digit = num_hex_digit(*name);
		if (digit < 0)
			return (false);
		*serial = *serial << 4 | (uint64_t)digit;
	}
	return (strcmp(name, SUFFIX) == 0);
}

void
runs_clean(const char *folder, bool (*is_listed)(void *, uint64_t), void *arg)
{
	DIR *d = opendir(folder);
	struct dirent *e;
	uint64_t serial;

	while (d != NULL && (e = readdir(d)) != NULL)
		if (serial_of(e->d_name, &serial) && !is_listed(arg, serial))
			run_unlink(folder, serial);
	if (d != NULL)
		closedir(d);
}

uint64_t
run_hash(const MDB_val *key)
{
	return (XXH3_64bits(key->mv_data, key->mv_size));
}

/* ---- what it says of itself ---- */

#define OWN_BYTES 40u /* keys, low, high, parts, buckets, check */

static MDB_val
own_key(const uint32_t *part)
{
	MDB_val key = { .mv_size = sizeof(*part) };

	memcpy(&key.mv_data, &part, sizeof(part)); /* only read from */
	return (key);
}

static int
own_read(struct sums_run *r, MDB_dbi own)
{
	uint32_t which = PLACES_PARTS;
	MDB_val key = own_key(&which), value;
	int error = mdb_get(r->txn, own, &key, &value);
	struct rd in;

	if (error != 0)
		return (error);
	in = rd_of(value.mv_data, value.mv_size);
	r->keys = rd_u64(&in);
	r->low = (int32_t)rd_u32(&in);
	r->high = (int32_t)rd_u32(&in);
	r->places.parts = rd_u32(&in);
	(void)rd_u32(&in);
	r->places.buckets = rd_u64(&in);
	if (value.mv_size != OWN_BYTES || r->places.parts > PLACES_PARTS ||
	    rd_u64(&in) != XXH3_64bits(value.mv_data, OWN_BYTES - 8))
		return (MDB_CORRUPTED);
	for (which = 0; which < r->places.parts && error == 0; which++) {
		error = mdb_get(r->txn, own, &key, &value);
		if (error == 0 && value.mv_size != r->places.buckets * PLACES_BUCKET)
			error = MDB_CORRUPTED;
		r->places.at[which] = value.mv_data;
	}
	return (error);
}

static int
own_write(struct run_build *b)
{
	uint32_t which = PLACES_PARTS;
	uint8_t text[OWN_BYTES];
	struct wr out = wr_of(text, sizeof(text));
	MDB_val key = own_key(&which), value = { .mv_size = sizeof(text), .mv_data = text };

	wr_u64(&out, b->keys);
	wr_u32(&out, (uint32_t)b->low);
	wr_u32(&out, (uint32_t)b->high);
	wr_u32(&out, b->places.parts);
	wr_u32(&out, 0);
	wr_u64(&out, b->places.buckets);
	wr_u64(&out, XXH3_64bits(text, OWN_BYTES - 8));
	return (mdb_put(b->txn, b->own, &key, &value, 0));
}

/*
 * In front of a key LMDB has how long its value and it are, and behind it the value.  Where that is not so there is
 * no table.
 */
static void
node_read(const uint8_t *key, MDB_val *k, MDB_val *v)
{
	uint32_t value_n;
	uint16_t n;

	memcpy(&n, key - 2, sizeof(n));
	memcpy(&value_n, key - 8, sizeof(value_n));
	*k = (MDB_val){ .mv_size = n };
	*v = (MDB_val){ .mv_size = value_n };
	memcpy(&k->mv_data, &key, sizeof(key)); /* only read from */
	key += n;
	memcpy(&v->mv_data, &key, sizeof(key));
}

static bool
is_node(const MDB_val *key, const MDB_val *value)
{
	MDB_val k, v;

	node_read(key->mv_data, &k, &v);
	return (k.mv_size == key->mv_size && v.mv_size == value->mv_size &&
	    v.mv_data == value->mv_data);
}

/* ---- reading ---- */

void
run_lengthen(MDB_env *env)
{
	MDB_envinfo info;
	MDB_stat stat_;
	struct stat st;
	off_t want;
	int fd;

	if (mdb_env_info(env, &info) != 0 || mdb_env_stat(env, &stat_) != 0 ||
	    mdb_env_get_fd(env, &fd) != 0 || fstat(fd, &st) != 0)
		return;
	want = (off_t)((info.me_last_pgno + 1) * stat_.ms_psize);
	if (st.st_size < want && ftruncate(fd, want) != 0)
		return; /* the next life makes it again */
}

/* Reading beyond its end would kill us. */
static int
is_cut(struct sums_run *r, const struct stat *st)
{
	MDB_envinfo info;
	MDB_stat stat_;

	if (mdb_env_info(r->env, &info) != 0 || mdb_env_stat(r->env, &stat_) != 0)
		return (MDB_CORRUPTED);
	r->page = stat_.ms_psize;
	return ((uint64_t)st->st_size < (info.me_last_pgno + 1) * r->page ? MDB_CORRUPTED : 0);
}

/* Its tables: whoever ends a txn well keeps them open. */
static int
tables_open(MDB_env *env, unsigned flags, MDB_dbi *table, MDB_dbi *own)
{
	MDB_txn *txn;
	int error = mdb_txn_begin(env, NULL, flags & MDB_RDONLY, &txn);

	if (error != 0)
		return (error);
	error = mdb_dbi_open(txn, "keys", flags & MDB_CREATE, table);
	if (error == 0)
		error = mdb_dbi_open(txn, "own", flags & MDB_CREATE, own);
	if (error == 0)
		return (mdb_txn_commit(txn));
	mdb_txn_abort(txn);
	return (error);
}

static int
first_find(struct sums_run *r)
{
	MDB_val key = { .mv_size = 0 }, value;
	MDB_cursor *at;
	int error = mdb_cursor_open(r->txn, r->table, &at);

	if (error != 0)
		return (error);
	error = mdb_cursor_get(at, &key, &value, MDB_FIRST);
	mdb_cursor_close(at);
	r->first = key.mv_data;
	return (error == MDB_NOTFOUND ? 0 : error);
}

static int
try_open(struct sums_run *r, const char *path)
{
	struct stat st;
	MDB_dbi own = 0;
	int error = stat(path, &st) != 0 ? errno : mdb_env_create(&r->env);

	if (error == 0)
		error = mdb_env_set_mapsize(r->env, (size_t)st.st_size);
	if (error == 0)
		error = mdb_env_set_maxdbs(r->env, 2);
	if (error == 0)
		error = mdb_env_open(r->env, path, MDB_NOSUBDIR | MDB_RDONLY | MDB_NOLOCK |
		    MDB_NOTLS | MDB_NORDAHEAD, 0600);
	if (error == 0)
		error = is_cut(r, &st);
	if (error == 0)
		error = tables_open(r->env, MDB_RDONLY, &r->table, &own);
	if (error == 0)
		error = mdb_txn_begin(r->env, NULL, MDB_RDONLY, &r->txn);
	if (error == 0)
		error = first_find(r);
	if (error == 0 && r->first != NULL)
		sums_pages_open(&r->pages, r->env, r->first, r->page, (size_t)st.st_size);
	return (error != 0 ? error : own_read(r, own));
}

struct asking {
	struct sums_run *run;
	const MDB_val *key;
	MDB_val *value;
	struct mono now;
	bool late;
};

static bool
is_it(void *arg, int32_t place)
{
	struct asking *x = arg;
	const uint8_t *at;
	MDB_val k;

	if (place < x->run->low || place > x->run->high)
		return (false);
	at = x->run->first + 2 * (ptrdiff_t)place;
	if ((x->late = !sums_pages_fetch(&x->run->pages, at, 1, x->now)))
		return (true);
	node_read(at, &k, x->value);
	return (k.mv_size == x->key->mv_size &&
	    memcmp(k.mv_data, x->key->mv_data, k.mv_size) == 0);
}

int
run_get(struct sums_run *r, uint64_t hash, MDB_val *key, MDB_val *value, struct mono now)
{
	struct asking x = { .run = r, .key = key, .value = value, .now = now };
	int found = -1;

	if (r->places.parts > 0) {
		if (!sums_pages_fetch(&r->pages, places_bucket(&r->places, hash), PLACES_REACH, now))
			return (ETIMEDOUT);
		found = places_find(&r->places, hash, is_it, &x);
	}
	if (x.late || (found < 0 && !sums_pages_seek(r, key, now)))
		return (ETIMEDOUT);
	if (found < 0)
		return (mdb_get(r->txn, r->table, key, value));
	return (found > 0 ? 0 : MDB_NOTFOUND);
}

struct sums_run *
run_open(const char *folder, uint64_t serial)
{
	struct sums_run *r = calloc(1, sizeof(*r));
	char path[RUN_PATH];

	if (r == NULL)
		return (NULL);
	r->serial = serial;
	r->holders = 1;
	path_of(path, folder, serial);
	if (try_open(r, path) == 0)
		return (r);
	run_drop(r);
	return (NULL);
}

void
run_hold(struct sums_run *r)
{
	atomic_fetch_add_explicit(&r->holders, 1, memory_order_relaxed);
}

void
run_drop(struct sums_run *r)
{
	if (atomic_fetch_sub_explicit(&r->holders, 1, memory_order_acq_rel) != 1)
		return;
	if (r->txn != NULL)
		mdb_txn_abort(r->txn);
	if (r->env != NULL)
		mdb_env_close(r->env);
	sums_pages_close(&r->pages);
	free(r);
}

/* ---- making one ---- */

static int
txn_next(struct run_build *b)
{
	int error = mdb_txn_begin(b->env, NULL, 0, &b->txn);

	b->waits = 0;
	return (error != 0 ? error : mdb_cursor_open(b->txn, b->table, &b->at));
}

/* It goes to the disk by and by, so that the journal's commits do not wait behind all of it. */
static int
txn_end(struct run_build *b)
{
	MDB_txn *txn = b->txn;
	int error, fd;

	mdb_cursor_close(b->at);
	b->at = NULL;
	b->txn = NULL;
	error = mdb_txn_commit(txn);
#ifdef SYNC_FILE_RANGE_WRITE
	if (error == 0 && mdb_env_get_fd(b->env, &fd) == 0)
		(void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
#else
	(void)fd;
#endif
	return (error);
}

int
run_begin(struct run_build *b, const char *folder, uint64_t serial, size_t memory)
{
	char path[RUN_PATH];
	int error;

	*b = (struct run_build){ .folder = folder, .serial = serial, .memory = memory };
	run_unlink(folder, serial);
	path_of(path, folder, serial);
	error = mdb_env_create(&b->env);
	if (error == 0)
		error = mdb_env_set_mapsize(b->env, MAP_BYTES);
	if (error == 0)
		error = mdb_env_set_maxdbs(b->env, 2);
	if (error == 0)
		error = mdb_env_open(b->env, path,
		    SUMS_WRITER_FLAGS | MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOSYNC, 0600);
	if (error == 0)
		error = tables_open(b->env, MDB_CREATE, &b->table, &b->own);
	return (error != 0 ? error : txn_next(b));
}

int
run_add(struct run_build *b, MDB_val *key, MDB_val *value)
{
	int error = mdb_cursor_put(b->at, key, value, MDB_APPEND);

	if (error != 0)
		return (error);
	b->keys++;
	b->waits += key->mv_size + value->mv_size + 16;
	if (b->waits < COMMIT_BYTES)
		return (0);
	error = txn_end(b);
	return (error != 0 ? error : txn_next(b));
}

/* ---- where its keys are ---- */

/* All keys stand where they will; how large the table is. */
static int
place_begin(struct run_build *b)
{
	size_t buckets = (size_t)(b->keys / PLACES_FILL + 1);
	size_t parts = buckets * PLACES_BUCKET / (b->memory + 1) + 1;
	int error = txn_end(b);

	b->is_full = true;
	b->is_placed = parts > PLACES_PARTS || b->keys == 0;
	if (!b->is_placed)
		b->places = (struct places){ .parts = (unsigned)parts, .buckets = buckets / parts + 1 };
	return (error);
}

static int
part_begin(struct run_build *b, MDB_val *key, MDB_val *value)
{
	int error;

	b->fill = calloc(b->places.buckets, PLACES_BUCKET);
	if (b->fill == NULL)
		return (ENOMEM);
	error = mdb_txn_begin(b->env, NULL, MDB_RDONLY, &b->txn);
	if (error == 0)
		error = mdb_cursor_open(b->txn, b->table, &b->at);
	if (error == 0)
		error = mdb_cursor_get(b->at, key, value, MDB_FIRST);
	b->first = key->mv_data;
	return (error);
}

/* false: this table cannot say it. */
static bool
place_one(struct run_build *b, const MDB_val *key, const MDB_val *value)
{
	ptrdiff_t off = (const uint8_t *)key->mv_data - b->first;
	uint64_t hash = run_hash(key);

	if (off % 2 != 0 || off / 2 > INT32_MAX || off / 2 < INT32_MIN || !is_node(key, value))
		return (false);
	if (places_part(hash, b->places.parts) != b->part)
		return (true);
	b->low = off / 2 < b->low ? (int32_t)(off / 2) : b->low;
	b->high = off / 2 > b->high ? (int32_t)(off / 2) : b->high;
	return (places_add(b->fill, b->places.buckets, hash, (int32_t)(off / 2)));
}

static void
scan_end(struct run_build *b)
{
	mdb_cursor_close(b->at);
	mdb_txn_abort(b->txn);
	b->at = NULL;
	b->txn = NULL;
}

static int
part_end(struct run_build *b)
{
	uint32_t which = b->part++;
	MDB_val key = own_key(&which);
	MDB_val value = { .mv_size = b->places.buckets * PLACES_BUCKET, .mv_data = b->fill };
	int error;

	scan_end(b);
	places_seal(b->fill, b->places.buckets);
	error = mdb_txn_begin(b->env, NULL, 0, &b->txn);
	if (error == 0)
		error = mdb_put(b->txn, b->own, &key, &value, 0);
	if (error == 0) {
		error = mdb_txn_commit(b->txn);
		b->txn = NULL;
	}
	free(b->fill);
	b->fill = NULL;
	b->is_placed = b->part == b->places.parts;
	return (error);
}

int
run_place(struct run_build *b, uint64_t *most)
{
	MDB_val key, value;
	int error = b->is_full ? 0 : place_begin(b);

	for (; error == 0 && !b->is_placed && *most > 0; --*most) {
		error = b->fill == NULL ? part_begin(b, &key, &value) :
		    mdb_cursor_get(b->at, &key, &value, MDB_NEXT);
		if (error == MDB_NOTFOUND) {
			error = part_end(b);
		} else if (error == 0 && !place_one(b, &key, &value)) {
			scan_end(b);
			b->places.parts = 0;
			b->is_placed = true;
		}
	}
	return (error);
}

static int
folder_sync(const char *folder)
{
	int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), error = 0;

	if (fd < 0 || fsync(fd) != 0)
		error = errno;
	if (fd >= 0)
		close(fd);
	return (error);
}

int
run_end(struct run_build *b)
{
	uint64_t most = UINT64_MAX;
	int error = run_place(b, &most);

	if (error == 0)
		error = mdb_txn_begin(b->env, NULL, 0, &b->txn);
	if (error == 0)
		error = own_write(b);
	if (error == 0) {
		error = mdb_txn_commit(b->txn);
		b->txn = NULL;
	}
	if (error == 0)
		run_lengthen(b->env);
	if (error == 0)
		error = mdb_env_sync(b->env, 1);
	if (error == 0)
		error = folder_sync(b->folder);
	if (error != 0)
		return (error);
	mdb_env_close(b->env);
	free(b->fill);
	b->env = NULL;
	b->fill = NULL;
	return (0);
}

void
run_abort(struct run_build *b)
{
	if (b->at != NULL)
		mdb_cursor_close(b->at);
	if (b->txn != NULL)
		mdb_txn_abort(b->txn);
	if (b->env != NULL) {
		mdb_env_close(b->env);
		run_unlink(b->folder, b->serial);
	}
	free(b->fill);
	*b = (struct run_build){ .env = NULL };
}
