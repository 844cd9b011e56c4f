/*
 * The "base" of the subject index: an LMDB file with the recently changed per-subject counts
 * (store/FORMAT, section 6).  Static functions that return an int return an LMDB error code.
 */
#include "config.h"

#include <limits.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/disk/bounded_read.h"
#include "natsd-js/store/subject/sums_base.h"

#define DATA "data.mdb"
#define NEXT_DATA "data.new"
/* A damaged LMDB file can crash the process.  To count such crashes, the file of this name grows by
 * a byte whenever the index is opened, and is removed once the index has proved usable. */
#define LIVES "lives"
#define KEY_HEAD 9u    /* a key begins with the stream's uid (8 bytes) and an enum tag */
#define PAIR_BYTES 96u /* about what an entry takes in an LMDB page beyond its encoded size */
#define WORDS_MAX 4u
#define SPARE_PAGES 16u /* extra pages allocated for a transaction, for LMDB's own lists */
#define FILTER_WORDS 2048u

/*
 * LMDB reads through a mapping.  Where mappings do not see write(2), it must write through it too.
 */
#define FLAGS (MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOTLS | MDB_NORDAHEAD | (COHERENT_MMAP ? 0 : MDB_WRITEMAP))
/* The map is small where MDB_WRITEMAP is needed: LMDB 0.9 then syncs the whole map at each commit,
 * and OpenBSD visits each of its pages. */
#define MAP_BYTES (COHERENT_MMAP ? (size_t)64 << 30 : (size_t)128 << 20)
/* Limit for the table of per-stream records.  The map needs room for several copies, since a commit
 * copies pages and LMDB reuses them only two commits later. */
#define POINTS_BYTES_MAX (MAP_BYTES / 8)

enum tag { TAG_POINT, TAG_SUM, TAG_HEAD };
/* Positions of the 64-bit words in the record that describes the whole LMDB file.  Words 0 and 1
 * are kept for earlier releases. */
enum { HEAD_DIGEST = 2, HEAD_RUN };

struct base_view {
	struct sums_base *base;
	MDB_txn *txn; /* may be NULL; LMDB calls then return an error */
	MDB_dbi points, sums;
};

struct sums_base {
	struct disk *disk;
	MDB_env *env;
	int fd;
	size_t page_bytes, bytes, published_bytes;
	size_t allocated_bytes; /* with MDB_WRITEMAP: up to here the sparse file has no hole */
	uint64_t head[WORDS_MAX];
	struct base_view views[BASE_USERS];
	void *watched; /* A mapping of the file that is never touched; it shows which pages are in memory. */
	struct residency resident;
	_Atomic bool is_worn;
	bool is_good, was_emptied;
	/* A Bloom filter of the keys, which spares most lookups the search.  A key's bit is set
	 * before readers can see the key. */
	_Atomic uint64_t filter[FILTER_WORDS];
	char folder[];
};

static int
report(int error, const char *what, struct err *err)
{
	return (error == 0 ? 0 : err_set(err, "index: %s: %s", what, mdb_strerror(error)));
}

static enum result
result_for(int error)
{
	return (error == MDB_NOTFOUND ? RESULT_NONE : result_of(error));
}

/* ---- records: a value is some 64-bit words and a checksum ---- */

struct key_room {
	uint8_t bytes[KEY_HEAD + SUMS_KEY_MAX + 1];
};

static MDB_val
key_make(struct key_room *room, uint64_t uid, enum tag tag, struct str text)
{
	uid = htobe64(uid);
	memcpy(room->bytes, &uid, sizeof(uid));
	room->bytes[sizeof(uid)] = (uint8_t)tag;
	if (text.n > 0)
		memcpy(room->bytes + KEY_HEAD, text.p, text.n);
	return ((MDB_val){ .mv_size = KEY_HEAD + text.n, .mv_data = room->bytes });
}

/* The stream uid in an LMDB key; 0 for the records that belong to no stream. */
static uint64_t
uid_of(const MDB_val *key)
{
	uint64_t uid = 0;

	if (key->mv_size >= KEY_HEAD)
		memcpy(&uid, key->mv_data, sizeof(uid));
	return (be64toh(uid));
}

static uint64_t
check_of(const MDB_val *key, const void *value, size_t n)
{
	return (XXH3_64bits_withSeed(value, n, XXH3_64bits(key->mv_data, key->mv_size)));
}

/* Converts the words to little-endian in place, and appends a checksum as words[count]. */
static MDB_val
value_make(const MDB_val *key, uint64_t *words, size_t count)
{
	for (size_t i = 0; i < count; i++)
		words[i] = htole64(words[i]);
	words[count] = htole64(check_of(key, words, 8 * count));
	return ((MDB_val){ .mv_size = 8 * (count + 1), .mv_data = words });
}

static int
value_read(const MDB_val *key, const MDB_val *value, uint64_t *words, size_t count)
{
	struct rd in = rd_of(value->mv_data, value->mv_size);

	for (size_t i = 0; i < count; i++)
		words[i] = rd_u64(&in);
	if (value->mv_size != 8 * (count + 1) || rd_u64(&in) != check_of(key, value->mv_data, 8 * count))
		return (MDB_CORRUPTED);
	return (0);
}

static int
sum_read(const MDB_val *key, const MDB_val *value, struct sum *sum)
{
	uint64_t words[3] = { 0 };
	int error = value->mv_size == 0 ? 0 : value_read(key, value, words, 3);

	*sum = (struct sum){ .first = words[0], .last = words[1], .count = words[2] << 2 >> 2,
		.first_old = words[2] >> 63 != 0, .last_old = (words[2] >> 62 & 1) != 0 };
	return (key->mv_size > KEY_HEAD + SUMS_KEY_MAX ? MDB_CORRUPTED : error);
}

static void
filter_add(struct sums_base *b, const MDB_val *key)
{
	uint64_t hash = XXH3_64bits(key->mv_data, key->mv_size);

	b->filter[hash % FILTER_WORDS] |= UINT64_C(1) << (hash >> 58);
}

static bool
filter_has(struct sums_base *b, const MDB_val *key)
{
	uint64_t hash = XXH3_64bits(key->mv_data, key->mv_size);

	return ((b->filter[hash % FILTER_WORDS] >> (hash >> 58) & 1) != 0);
}

/* ---- reading ---- */

struct base_view *
base_view(struct sums_base *b, enum base_user user)
{
	return (&b->views[user]);
}

enum result
base_fetch(struct sums_base *b, struct mono now)
{
	if (b == NULL || !bounded_reads_apply() || residency_is_whole(&b->resident, now))
		return (RESULT_OK);
	return (residency_fetch(&b->resident, b->fd, 0, b->bytes, now) == 0 ? RESULT_OK : WAIT_READ);
}

enum result
base_point_from(struct base_view *v, uint64_t *uid, struct sums_point *p)
{
	struct key_room room;
	MDB_val key = key_make(&room, *uid, TAG_POINT, STR_NONE), value;
	uint64_t words[WORDS_MAX];
	MDB_cursor *at;
	int error = v == NULL ? MDB_NOTFOUND : mdb_cursor_open(v->txn, v->points, &at);

	if (error != 0)
		return (result_for(error));
	error = mdb_cursor_get(at, &key, &value, MDB_SET_RANGE);
	while (error == 0 && uid_of(&key) == 0)
		error = mdb_cursor_get(at, &key, &value, MDB_NEXT);
	mdb_cursor_close(at);
	if (error != 0)
		return (result_for(error));
	if (uid_of(&key) < *uid || value_read(&key, &value, words, WORDS_MAX) != 0) {
		/* The damage may be in the stream's id, so the index is unreliable for every
		 * stream. */
		v->base->is_worn = true;
		return (RESULT_ERROR);
	}
	*uid = uid_of(&key);
	*p = (struct sums_point){ .commit = words[0], .subjects = words[1], .life = words[2] };
	return (RESULT_OK);
}

enum result
base_point(struct base_view *v, uint64_t uid, struct sums_point *p)
{
	struct sums_point found;
	uint64_t next = uid;
	enum result result = base_point_from(v, &next, &found);

	if (result == RESULT_OK && next == uid)
		*p = found;
	return (next == uid ? result : RESULT_NONE);
}

enum result
base_find(struct base_view *v, uint64_t uid, struct str text, struct sum *sum)
{
	struct key_room room;
	MDB_val key = key_make(&room, uid, TAG_SUM, text), value;
	int error = v == NULL || !filter_has(v->base, &key) ? MDB_NOTFOUND :
	    mdb_get(v->txn, v->sums, &key, &value);

	return (result_for(error != 0 ? error : sum_read(&key, &value, sum)));
}

enum result
base_seek(struct base_view *v, struct base_cursor *c, uint64_t uid, struct str from)
{
	*c = (struct base_cursor){ .uid = uid, .from = from };
	return (v == NULL ? RESULT_OK : result_of(mdb_cursor_open(v->txn, v->sums, &c->at)));
}

static int
cursor_move(struct base_cursor *c, MDB_val *key, MDB_val *value)
{
	struct key_room room;
	MDB_val found = key_make(&room, c->uid, TAG_SUM, c->from);
	int error = c->at == NULL ? MDB_NOTFOUND :
	    mdb_cursor_get(c->at, &found, value, c->from.p != NULL ? MDB_SET_RANGE : MDB_NEXT);

	c->from = STR_NONE;
	if (error != 0)
		return (error);
	*key = found;
	return (uid_of(key) == c->uid ? 0 : MDB_NOTFOUND);
}

enum result
base_next(struct base_cursor *c, struct sums_pair *pair)
{
	MDB_val key, value;
	struct sum sum;
	int error = cursor_move(c, &key, &value);

	if (error == 0 && (error = sum_read(&key, &value, &sum)) == 0)
		*pair = (struct sums_pair){ { (char *)key.mv_data + KEY_HEAD, key.mv_size - KEY_HEAD },
			sum_encode(&sum, c->value) };
	return (result_for(error));
}

void
base_end(struct base_cursor *c)
{
	mdb_cursor_close(c->at);
	c->at = NULL;
}

/* ---- writing ---- */

struct change {
	struct base_view view;
	uint64_t head[WORDS_MAX];
};

static size_t
used_bytes(const struct sums_base *b)
{
	MDB_envinfo info;

	return (mdb_env_info(b->env, &info) == 0 ? (info.me_last_pgno + 1) * b->page_bytes : 0);
}

/* Writes zeros to allocate `bytes` more of the file, where LMDB writes through its mapping: on a
 * full disk, a write to a hole would raise SIGBUS.  Returns 0 or an errno. */
static int
allocate_ahead(struct sums_base *b, size_t bytes)
{
	static const char zeros[4096];
	size_t end = COHERENT_MMAP ? 0 : MIN(used_bytes(b) + bytes + SPARE_PAGES * b->page_bytes, MAP_BYTES);

	b->allocated_bytes = MAX(b->allocated_bytes, used_bytes(b));
	while (b->allocated_bytes < end) {
		ssize_t n = pwrite(b->fd, zeros, MIN(sizeof(zeros), end - b->allocated_bytes), (off_t)b->allocated_bytes);

		if (n <= 0)
			return (n < 0 ? errno : ENOSPC);
		b->allocated_bytes += (size_t)n;
	}
	return (0);
}

static size_t
table_bytes(const struct base_view *v, MDB_dbi table)
{
	MDB_stat st;

	return (mdb_stat(v->txn, table, &st) == 0 ? (st.ms_branch_pages + st.ms_leaf_pages) * v->base->page_bytes : 0);
}

/* Begins a write transaction.  With MDB_WRITEMAP it allocates file space for the worst case: every
 * page is copied, and new pages stay half empty. */
static int
change_begin(struct sums_base *b, struct change *c, size_t added_bytes)
{
	struct base_view *v = &c->view;
	int error;

	*v = b->views[BASE_WRITER];
	v->txn = NULL;
	memcpy(c->head, b->head, sizeof(c->head));
	if ((error = b->is_worn ? MDB_PANIC : mdb_txn_begin(b->env, NULL, 0, &v->txn)) != 0 || COHERENT_MMAP)
		return (error);
	return (allocate_ahead(b, 2 * (table_bytes(v, v->points) + table_bytes(v, v->sums) + added_bytes)));
}

static bool
is_cut(const struct sums_base *b)
{
	struct stat st;

	return (fstat(b->fd, &st) == 0 && st.st_size < (off_t)used_bytes(b));
}

static int
change_end(struct sums_base *b, struct change *c, int error)
{
	struct key_room room;
	uint64_t words[WORDS_MAX + 1];
	MDB_val key = key_make(&room, 0, TAG_HEAD, STR_NONE), value;

	memcpy(words, c->head, sizeof(c->head));
	value = value_make(&key, words, HEAD_RUN + (c->head[HEAD_RUN] != 0));
	if (error != 0 || (error = mdb_put(c->view.txn, c->view.points, &key, &value, 0)) != 0) {
		mdb_txn_abort(c->view.txn);
		if (error == MDB_CORRUPTED)
			b->is_worn = true;
		return (error);
	}
	if ((error = mdb_txn_commit(c->view.txn)) != 0)
		return (error);
	b->was_emptied = c->head[HEAD_RUN] != b->head[HEAD_RUN];
	memcpy(b->head, c->head, sizeof(b->head));
	/* LMDB may count final pages that it never wrote.  Extend the file, or the next start takes
	 * it for truncated and rebuilds the index. */
	if (is_cut(b))
		(void)!ftruncate(b->fd, (off_t)used_bytes(b));
	return (0);
}

static int
remove_stream(struct change *c, uint64_t uid)
{
	struct key_room room;
	struct base_cursor cursor;
	MDB_val key, value, point = key_make(&room, uid, TAG_POINT, STR_NONE);
	int error = base_seek(&c->view, &cursor, uid, STR("")) == RESULT_OK ? 0 : ENOMEM;

	while (error == 0 && (error = cursor_move(&cursor, &key, &value)) == 0) {
		c->head[HEAD_DIGEST] ^= check_of(&key, value.mv_data, value.mv_size);
		error = mdb_cursor_del(cursor.at, 0);
	}
	base_end(&cursor);
	if (error == MDB_NOTFOUND)
		error = mdb_del(c->view.txn, c->view.points, &point, NULL);
	return (error == MDB_NOTFOUND ? 0 : error);
}

static int
put_sum(struct change *c, uint64_t uid, struct sums_pair pair)
{
	struct key_room room;
	uint64_t words[WORDS_MAX] = { 0 };
	MDB_val key = key_make(&room, uid, TAG_SUM, pair.key), value = { .mv_data = words }, old;
	bool exists = mdb_get(c->view.txn, c->view.sums, &key, &old) == 0;
	struct sum sum = { .count = 0 };

	if (exists)
		c->head[HEAD_DIGEST] ^= check_of(&key, old.mv_data, old.mv_size);
	if (sum_decode(pair.value, &sum) != RESULT_NONE) {
		words[0] = sum.first;
		words[1] = sum.last;
		words[2] = sum.count | (uint64_t)sum.first_old << 63 | (uint64_t)sum.last_old << 62;
		value = value_make(&key, words, 3);
	} else if (c->head[HEAD_RUN] == 0) {
		return (exists ? mdb_del(c->view.txn, c->view.sums, &key, NULL) : 0);
	}
	c->head[HEAD_DIGEST] ^= check_of(&key, value.mv_data, value.mv_size);
	filter_add(c->view.base, &key);
	return (mdb_put(c->view.txn, c->view.sums, &key, &value, 0));
}

static int
put_batch(struct change *c, const struct sums_batch *batch)
{
	struct key_room room;
	uint64_t words[WORDS_MAX + 1] = { batch->point.commit, batch->point.subjects, batch->point.life };
	MDB_val key = key_make(&room, batch->uid, TAG_POINT, STR_NONE);
	MDB_val value = value_make(&key, words, WORDS_MAX);
	int error = batch->clear ? remove_stream(c, batch->uid) : 0;

	if (batch->sums == NULL)
		return (error);
	for (struct rd in = rd_of(batch->sums->data, batch->sums->len); error == 0 && rd_left(&in) > 0;)
		error = put_sum(c, batch->uid, pair_read(&in));
	return (error != 0 ? error : mdb_put(c->view.txn, c->view.points, &key, &value, 0));
}

static size_t
batch_bytes(const struct sums_batch *batches, unsigned n)
{
	size_t bytes = 0;

	for (unsigned i = 0; i < n; i++)
		if (batches[i].sums != NULL)
			bytes += batches[i].sums->len + PAIR_BYTES * pair_count(batches[i].sums);
	return (bytes);
}

bool
base_fits(struct sums_base *b, const struct sums_batch *batches, unsigned n, size_t bytes)
{
	const struct base_view *v = &b->views[BASE_WRITER];
	size_t added = batch_bytes(batches, n);

	if ((size_t)n * PAIR_BYTES + table_bytes(v, v->points) > POINTS_BYTES_MAX)
		return (false);
	return (added == 0 || added + table_bytes(v, v->sums) <= bytes);
}

int
base_write(struct sums_base *b, const struct sums_batch *batches, unsigned n, struct err *err)
{
	struct change c;
	int error = change_begin(b, &c, COHERENT_MMAP ? 0 : batch_bytes(batches, n) + (size_t)n * PAIR_BYTES);

	for (unsigned i = 0; i < n && error == 0; i++)
		error = put_batch(&c, &batches[i]);
	return (report(change_end(b, &c, error), "write", err));
}

static int
remove_points(struct base_view *v)
{
	MDB_cursor *at = NULL;
	MDB_val key, value;
	int error = mdb_cursor_open(v->txn, v->points, &at);

	while (error == 0 && (error = mdb_cursor_get(at, &key, &value, MDB_NEXT)) == 0)
		if (uid_of(&key) != 0)
			error = mdb_cursor_del(at, 0);
	mdb_cursor_close(at);
	return (error == MDB_NOTFOUND ? 0 : error);
}

int
base_empty(struct sums_base *b, uint64_t run, struct err *err)
{
	struct change c;
	int error = change_begin(b, &c, 0);

	if (error == 0)
		error = mdb_drop(c.view.txn, c.view.sums, 0);
	c.head[HEAD_DIGEST] = 0;
	c.head[HEAD_RUN] = run;
	if (error == 0)
		error = remove_points(&c.view);
	return (report(change_end(b, &c, error), "write", err));
}

static void
unwatch_pages(struct sums_base *b)
{
	residency_close(&b->resident);
	if (b->watched != NULL)
		munmap(b->watched, b->bytes);
	b->watched = NULL;
}

/* Maps the file a second time to see which pages are in memory, since LMDB hides its own mapping.
 * If this fails, lookups may block on the disk. */
static void
watch_pages(struct sums_base *b)
{
	void *map;

	unwatch_pages(b);
	b->bytes = used_bytes(b);
	if ((map = mmap(NULL, b->bytes, PROT_READ, MAP_SHARED, b->fd, 0)) == MAP_FAILED)
		return;
	b->watched = map;
	(void)residency_open(&b->resident, (uintptr_t)map, b->bytes);
}

void
base_publish(struct sums_base *b)
{
	for (unsigned i = 0; i < BASE_USERS; i++) {
		mdb_txn_reset(b->views[i].txn);
		if (mdb_txn_renew(b->views[i].txn) != 0)
			b->is_worn = true;
	}
	for (unsigned i = 0; b->was_emptied && i < FILTER_WORDS; i++)
		b->filter[i] = 0;
	b->was_emptied = false;
	b->published_bytes = used_bytes(b);
	if (b->published_bytes > b->bytes)
		watch_pages(b);
}

size_t
base_file_bytes(const struct sums_base *b)
{
	return (b->published_bytes);
}

/* ---- opening ---- */

/* Adds the keys of all per-subject entries in the LMDB file to the Bloom filter.  Returns false if
 * the file is damaged: a lookup by key must find every entry, and the XOR of the entries' checksums
 * must equal `digest`.  The second test also detects pages that are intact but outdated. */
static bool
load_sums(struct base_view *v, uint64_t digest)
{
	struct sums_point point;
	enum result result = RESULT_OK;

	for (uint64_t uid = 1; uid != 0 && (result = base_point_from(v, &uid, &point)) == RESULT_OK; uid++) {
		struct base_cursor c;
		MDB_val key, value;

		(void)base_seek(v, &c, uid, STR(""));
		while (cursor_move(&c, &key, &value) == 0 && mdb_get(v->txn, v->sums, &key, &value) == 0) {
			digest ^= check_of(&key, value.mv_data, value.mv_size);
			filter_add(v->base, &key);
		}
		base_end(&c);
	}
	return (result != RESULT_ERROR && digest == 0);
}

static int
read_contents(struct sums_base *b, struct base_view *v)
{
	struct key_room room;
	MDB_val key = key_make(&room, 0, TAG_HEAD, STR_NONE), value;
	int error = mdb_get(v->txn, v->points, &key, &value);
	MDB_stat st;

	if (error == 0 && value.mv_size > sizeof(b->head) + 8)
		/* A longer header record means that the file has an earlier release's format. */
		return (MDB_VERSION_MISMATCH);
	if (error == 0)
		error = value_read(&key, &value, b->head, HEAD_RUN + (value.mv_size > sizeof(b->head)));
	else if (mdb_stat(v->txn, v->points, &st) == 0 && st.ms_entries == 1)
		error = 0; /* a new, empty file has no head record yet */
	/* An earlier release marked an encrypted file with this key; such a file is rejected. */
	key = key_make(&room, 0, TAG_POINT, STR_NONE);
	if (error != 0 || mdb_get(v->txn, v->points, &key, &value) == 0 || !load_sums(v, b->head[HEAD_DIGEST]))
		return (MDB_CORRUPTED);
	watch_pages(b);
	return (0);
}

static int
open_tables(struct sums_base *b)
{
	struct base_view v = { .base = b };
	bool is_new = used_bytes(b) <= 2 * b->page_bytes;
	int error = is_new ? allocate_ahead(b, 0) : 0;

	if (error == 0 && (error = mdb_txn_begin(b->env, NULL, 0, &v.txn)) == 0 && (error = mdb_dbi_open(v.txn, NULL, 0, &v.points)) == 0 &&
	    (error = mdb_dbi_open(v.txn, "fresh", MDB_CREATE, &v.sums)) == 0)
		error = mdb_txn_commit(v.txn);
	else
		mdb_txn_abort(v.txn);
	for (unsigned i = 0; i < BASE_USERS && error == 0; i++)
		if ((error = mdb_txn_begin(b->env, NULL, MDB_RDONLY, &v.txn)) == 0)
			b->views[i] = v;
	return (error != 0 ? error : read_contents(b, &v));
}

static void
close_file(struct sums_base *b)
{
	for (unsigned i = 0; i < BASE_USERS; i++)
		mdb_txn_abort(b->views[i].txn);
	mdb_env_close(b->env);
	unwatch_pages(b);
	memset(b->views, 0, sizeof(b->views));
	memset(b->head, 0, sizeof(b->head));
	b->env = NULL;
	b->allocated_bytes = 0;
	b->is_worn = true;
}

static int
open_file(struct sums_base *b, const char *name)
{
	char path[PATH_MAX];
	MDB_stat st;
	int error = mdb_env_create(&b->env);

	(void)snprintf(path, sizeof(path), "%s/%s", b->folder, name);
	if (error == 0 && (error = mdb_env_set_mapsize(b->env, MAP_BYTES)) == 0 &&
	    (error = mdb_env_set_maxdbs(b->env, 1)) == 0 &&
	    (error = mdb_env_open(b->env, path, FLAGS, 0600)) == 0 &&
	    (error = mdb_env_get_fd(b->env, &b->fd)) == 0 && (error = mdb_env_stat(b->env, &st)) == 0) {
		b->page_bytes = st.ms_psize;
		error = is_cut(b) ? MDB_CORRUPTED : open_tables(b);
	}
	b->is_worn = false;
	if (error != 0)
		close_file(b);
	return (error);
}

/* Counts this opening of the index in a file.  Returns how many earlier openings ended, perhaps by
 * a crash, before the index had proved usable (base_good). */
static uint64_t
count_life(struct disk *disk)
{
	int file = disk_open(disk, DISK_ROOT, LIVES, DISK_WRITE);
	uint64_t lives = 0;

	if (file < 0)
		file = disk_open(disk, DISK_ROOT, LIVES, DISK_CREATE);
	if (file >= 0 && disk_size(disk, file, &lives) == 0)
		(void)disk_truncate(disk, file, lives + 1);
	disk_close(disk, file);
	return (lives);
}

static struct sums_base *
base_new(struct disk *disk, const char *folder, struct err *err)
{
	struct sums_base *b = calloc(1, sizeof(*b) + strlen(folder) + 1);

	if (b == NULL) {
		err_set(err, "index: out of memory");
		return (NULL);
	}
	b->disk = disk;
	memcpy(b->folder, folder, strlen(folder) + 1);
	return (b);
}

struct sums_base *
base_open(struct disk *disk, const char *folder, struct err *err)
{
	struct sums_base *b = base_new(disk, folder, err);
	int error;

	if (b == NULL)
		return (NULL);
	error = count_life(disk) < SUMS_DEATHS ? open_file(b, DATA) : MDB_CORRUPTED;
	if (error != 0 && error != MDB_VERSION_MISMATCH)
		(void)disk_rename(disk, DISK_ROOT, DATA, DISK_ROOT, DATA ".damaged");
	if (error == 0 || base_reset(b, err) == 0)
		return (b);
	free(b);
	return (NULL);
}

int
base_reset(struct sums_base *b, struct err *err)
{
	close_file(b);
	if (disk_unlink(b->disk, DISK_ROOT, DATA) != 0 && errno != ENOENT)
		return (err_sys(err, "index: remove " DATA));
	return (report(open_file(b, DATA), "open", err));
}

struct sums_base *
base_successor(struct sums_base *old, struct err *err)
{
	struct sums_base *b = base_new(old->disk, old->folder, err);

	if (b == NULL)
		return (NULL);
	(void)disk_unlink(b->disk, DISK_ROOT, NEXT_DATA);
	if (report(open_file(b, NEXT_DATA), "open", err) == 0 && base_empty(b, base_newest_run(old), err) == 0 &&
	    disk_rename(b->disk, DISK_ROOT, NEXT_DATA, DISK_ROOT, DATA) == 0) {
		(void)disk_unlink(b->disk, DISK_ROOT, DATA ".damaged");
		base_publish(b);
		b->is_good = old->is_good;
		/* Closing an index that is not marked good deletes the file that counts crashes
		 * (LIVES).  The new index carries that count on, so mark `old` as good. */
		old->is_good = true;
		return (b);
	}
	close_file(b);
	(void)disk_unlink(b->disk, DISK_ROOT, NEXT_DATA);
	free(b);
	return (NULL);
}

void
base_good(struct sums_base *b)
{
	if (!b->is_good)
		(void)disk_unlink(b->disk, DISK_ROOT, LIVES);
	b->is_good = true;
}

void
base_close(struct sums_base *b)
{
	if (b == NULL)
		return;
	close_file(b);
	base_good(b);
	free(b);
}

bool
base_is_worn(const struct sums_base *b)
{
	return (b->is_worn);
}

bool
base_owns_file(const char *name)
{
	return (str_starts(str_of(name), STR(DATA)) || strcmp(name, LIVES) == 0);
}

uint64_t
base_newest_run(const struct sums_base *b)
{
	return (b->head[HEAD_RUN]);
}
