#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/core/keys_file.h"

#define PREVIOUS "keys.previous"
#define KEYS_MAGIC "NATSDKEY"
#define KEYS_FORMAT_AT 8u
#define FORMAT_OF_OVERFLOW UINT32_MAX
#define KEYS_HEAD 24u
#define KEYS_BYTES (KEYS_HEAD + 8u * STORE_KEYS + 8u)

static bool
verifies(const uint8_t *p, size_t n)
{
	struct rd check = rd_of(p + (n < 8 ? 0 : n - 8), n < 8 ? 0 : 8);

	return (n >= KEYS_HEAD + 8 && memcmp(p, KEYS_MAGIC, 8) == 0 && rd_u64(&check) == XXH3_64bits(p, n - 8));
}

/*
 * Reads the file `keys`.  With -1, errno is ENOENT: it is missing; EINVAL: damaged; ENOTSUP: of a
 * later format; ENODATA: it is a placeholder, which says that part of the store is in the file
 * `overflow`.
 */
static int
keys_load(struct store *store)
{
	struct store_coding *c = &store->shared->coding;
	uint32_t version, count, cipher;
	struct rd in;
	size_t n;
	uint8_t *p = disk_load(store->below, store->top, "keys", KEYS_BYTES, &n);

	if (p == NULL)
		return (-1);
	if (!verifies(p, n)) {
		free(p);
		errno = EINVAL;
		return (-1);
	}
	in = rd_of(p + KEYS_FORMAT_AT, n - KEYS_FORMAT_AT);
	version = rd_u32(&in);
	count = rd_u32(&in);
	cipher = rd_u32(&in);
	c->rotating = rd_u32(&in) != 0;
	c->last = (enum cipher)cipher;
	c->count = 0;
	for (uint32_t i = 0; i < count && i < STORE_KEYS; i++)
		c->ids[c->count++] = rd_u64(&in);
	n = rd_left(&in);
	free(p);
	errno = version == FORMAT_OF_OVERFLOW ? ENODATA : version > STORE_FORMAT_LATEST ? ENOTSUP : EINVAL;
	if (version < STORE_FORMAT_FIRST || version > STORE_FORMAT_LATEST || n != 8)
		return (-1);
	c->format = version;
	return (0);
}

static int
keys_save(struct store *store, struct err *err)
{
	const struct store_coding *c = &store->shared->coding;
	uint8_t bytes[KEYS_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_bytes(&out, KEYS_MAGIC, 8);
	wr_u32(&out, c->format);
	wr_u32(&out, c->count);
	wr_u32(&out, store->shared->keys.cipher);
	wr_u32(&out, c->rotating);
	for (unsigned i = 0; i < c->count; i++)
		wr_u64(&out, c->ids[i]);
	wr_u64(&out, XXH3_64bits(bytes, wr_len(&out)));
	return (disk_replace(store->below, store->top, "keys", bytes, wr_len(&out), err));
}

struct str
keys_placeholder(uint8_t bytes[static 32])
{
	struct wr out = wr_of(bytes, KEYS_HEAD + 8);

	wr_bytes(&out, KEYS_MAGIC, 8);
	wr_u32(&out, FORMAT_OF_OVERFLOW);
	for (unsigned i = 0; i < 3; i++)
		wr_u32(&out, 0);
	wr_u64(&out, XXH3_64bits(bytes, KEYS_HEAD));
	return ((struct str){ .p = (const char *)bytes, .n = wr_len(&out) });
}

static int
keys_name(struct store *store, uint64_t id, struct err *err)
{
	struct store_coding *c = &store->shared->coding;
	unsigned i = 0;

	while (i < c->count && c->ids[i] != id)
		i++;
	if (i == c->count && c->count == STORE_KEYS)
		return (err_set(err, "the store has files of %u keys", STORE_KEYS));
	if (i == c->count)
		c->ids[c->count++] = id;
	/* Move the id to the front, where the next start looks for the key used last. */
	memmove(c->ids + 1, c->ids, i * sizeof(*c->ids));
	c->ids[0] = id;
	return (keys_save(store, err));
}

int
keys_allow_packing(struct store *store, struct err *err)
{
	struct store_shared *shared = store->shared;
	int result = 0;

	if (atomic_load(&shared->coding.packs))
		return (0);
	pthread_mutex_lock(&shared->lock);
	if (!atomic_load(&shared->coding.packs) && (result = keys_name(store, 0, err)) == 0) {
		disk_coded_look(shared->disk);
		atomic_store(&shared->coding.packs, true);
	}
	pthread_mutex_unlock(&shared->lock);
	return (result);
}

/* Changes the format version in the file `keys`, and syncs it.  The file lies within one sector, so
 * it is overwritten in one piece, and that takes no space. */
static int
format_overwrite(struct store *store, int handle, enum store_format format)
{
	uint8_t bytes[KEYS_BYTES];
	ssize_t n = disk_read(store->below, handle, bytes, sizeof(bytes), 0);
	struct wr out = wr_of(bytes + KEYS_FORMAT_AT, sizeof(uint32_t));

	if (n < 0)
		return (-1);
	if (!verifies(bytes, (size_t)n)) {
		errno = EBADMSG;
		return (-1);
	}
	wr_u32(&out, format);
	out = wr_of(bytes + n - 8, 8);
	wr_u64(&out, XXH3_64bits(bytes, (size_t)n - 8));
	if (disk_write_all(store->below, handle, bytes, (size_t)n, 0) != 0)
		return (-1);
	/* An earlier process may have replaced the file without syncing its name. */
	return (disk_sync(store->below, handle) == 0 ? disk_sync(store->below, store->top) : -1);
}

int
keys_set_format(struct store *store, enum store_format format, struct err *err)
{
	int handle, result = 0;

	pthread_mutex_lock(&store->shared->lock);
	store->shared->coding.format = format;
	handle = disk_open(store->below, store->top, "keys", DISK_WRITE);
	if (handle < 0 || format_overwrite(store, handle, format) != 0)
		result = err_sys(err, "write format %u into the file keys", (unsigned)format);
	disk_close(store->below, handle);
	pthread_mutex_unlock(&store->shared->lock);
	return (result);
}

/* ---- finding the keys in use by scanning all files ---- */

struct looking {
	struct store *store;
	int dir;
	uint64_t ids[STORE_KEYS]; /* ids of the keys found so far */
	unsigned count;
	bool unsealed; /* some file with stream data is not encrypted */
	int error; /* errno of a failure; 0: none */
};

static void
found(struct looking *x, uint64_t id)
{
	for (unsigned i = 0; i < x->count; i++)
		if (x->ids[i] == id)
			return;
	if (x->count < STORE_KEYS)
		x->ids[x->count++] = id;
	else
		x->error = E2BIG;
}

/* Whether the file is not empty, and of a kind that an encrypted store must encrypt. */
static bool
holds_stream_data(const struct looking *x, const char *name)
{
	struct disk *disk = x->store->below;
	struct str s = str_of(name);
	uint64_t bytes;
	int handle;
	bool holds;

	if (!str_ends(s, STR(".blk")) && !str_ends(s, STR(".ids")) && !str_eq(s, STR("state")) &&
	    !str_eq(s, STR("catalogue")))
		return (false);
	handle = disk_open(disk, x->dir, name, DISK_READ);
	holds = handle < 0 ? errno != ENOENT : disk_size(disk, handle, &bytes) != 0 || bytes > 0;
	disk_close(disk, handle);
	return (holds);
}

static bool
look_at(void *arg, const char *name, bool is_dir)
{
	struct looking *x = arg;
	struct disk *disk = x->store->below;
	struct looking inner = *x;
	uint64_t id = 0;
	int coded;

	/* Skip quarantined files and the file of old keys: neither is a reason to keep a key. */
	if (strlen(name) > DISK_NAME_MAX || str_starts(str_of(name), STR("quarantine")) ||
	    str_starts(str_of(name), STR(PREVIOUS)))
		return (true);
	if (is_dir) {
		inner.dir = disk_open(disk, x->dir, name, DISK_DIR);
		if (inner.dir < 0 || disk_list(disk, inner.dir, look_at, &inner) != 0)
			inner.error = errno;
		disk_close(disk, inner.dir);
		inner.dir = x->dir;
		*x = inner;
	} else {
		coded = disk_coded_peek(disk, x->dir, name, &id);
		if (coded < 0 && errno != ENOENT)
			x->error = errno;
		else if (coded > 0)
			found(x, id);
		if (coded >= 0 && id == 0 && !x->unsealed)
			x->unsealed = holds_stream_data(x, name);
	}
	return (x->error == 0);
}

static int
no_record(void *arg, const struct journal_entry *e, struct err *err)
{
	(void)arg;
	(void)e;
	(void)err;
	return (0);
}

/* Checks by a trial replay that the available keys can decrypt the journal. */
static int
journal_readable(struct store *store, struct err *err)
{
	struct journal_options options = store->options.journal;
	struct journal_replay replay = { .apply = no_record };
	int dir = disk_open(store->below, store->top, "journal", DISK_DIR);
	struct journal *j;

	if (dir < 0)
		return (errno == ENOENT ? 0 : err_sys(err, "open directory journal"));
	options.read_only = true;
	options.id = 0;
	options.keys = &store->shared->keys;
	j = journal_open(store->below, dir, &options, &replay, err);
	journal_free(j);
	disk_close(store->below, dir);
	return (j == NULL ? -1 : 0);
}

static int
files_look(struct store *store, struct err *err)
{
	struct looking x = { .store = store, .dir = store->top };
	struct store_coding *c = &store->shared->coding;

	if (disk_list(store->below, store->top, look_at, &x) != 0)
		x.error = errno;
	errno = x.error;
	if (x.error != 0)
		return (err_sys(err, "look for the keys of the store's files"));
	memcpy(c->ids, x.ids, sizeof(c->ids));
	c->count = x.count;
	c->unsealed = x.unsealed;
	return (0);
}

/* ---- old keys, encrypted with the new one while files still need them ---- */

static uint64_t
current_id(const struct store *store)
{
	return (store->shared->keys.cipher == CIPHER_NONE ? 0 : store->shared->keys.list[0].id);
}

static bool
has_old_keys(const struct store *store)
{
	const struct store_coding *c = &store->shared->coding;

	for (unsigned i = 0; i < c->count; i++)
		if (c->ids[i] != 0 && c->ids[i] != current_id(store))
			return (true);
	return (false);
}

/* Adds the old keys from the file keys.previous.  false: it is missing, or cannot be decrypted. */
static bool
previous_load(struct store *store)
{
	struct coding_keys *keys = &store->shared->keys;
	size_t n = 0;
	uint8_t *p;

	if (keys->count == 0)
		return (false);
	if (store->shared->coding.count > 0)
		disk_coded_look(store->disk);
	p = disk_load(store->disk, store->top, PREVIOUS, sizeof(keys->list), &n);
	if (p == NULL)
		return (false);
	for (struct rd in = rd_of(p, n); rd_left(&in) >= 8 + CODING_SECRET && keys->count < CODING_KEYS_MAX;) {
		struct coding_key *key = &keys->list[keys->count];

		key->id = rd_u64(&in);
		memcpy(key->secret, rd_bytes(&in, CODING_SECRET).p, CODING_SECRET);
		keys->count += key->id != 0 && coding_keys_find(keys, key->id) == NULL;
	}
	explicit_bzero(p, n);
	free(p);
	disk_coded_keys(store->disk, keys);
	return (true);
}

static int
previous_save(struct store *store, struct err *err)
{
	const struct coding_keys *keys = &store->shared->keys;
	uint8_t bytes[sizeof(keys->list)];
	struct wr out = wr_of(bytes, sizeof(bytes));
	int result;

	for (unsigned i = 1; i < keys->count; i++) {
		wr_u64(&out, keys->list[i].id);
		wr_bytes(&out, keys->list[i].secret, CODING_SECRET);
	}
	result = disk_replace(store->disk, store->top, PREVIOUS, bytes, wr_len(&out), err);
	explicit_bzero(bytes, sizeof(bytes));
	return (result);
}

/* ---- opening ---- */

/* The id of a key that files need but that was not given; 0: none is missing. */
static uint64_t
key_missing(const struct store *store)
{
	const struct store_coding *c = &store->shared->coding;

	for (unsigned i = 0; i < c->count; i++)
		if (c->ids[i] != 0 && coding_keys_find(&store->shared->keys, c->ids[i]) == NULL)
			return (c->ids[i]);
	return (0);
}

/* Guesses the previous cipher when the file `keys` is lost.  If any file is encrypted, it returns a
 * value that matches no cipher, so that the cipher counts as changed. */
static enum cipher
last_guess(const struct store_coding *c)
{
	for (unsigned i = 0; i < c->count; i++)
		if (c->ids[i] != 0)
			return ((enum cipher)CIPHERS);
	return (CIPHER_NONE);
}

/* A store is new if it has no journal folder.  The file `keys` is written before that folder, so
 * any other store without the file has lost it. */
static bool
is_new(const struct store *store)
{
	int dir = disk_open(store->below, store->top, "journal", DISK_DIR);
	bool none = dir < 0 && errno == ENOENT;

	disk_close(store->below, dir);
	return (none);
}

int
store_coding_open(struct store *store, struct err *err)
{
	struct store_coding *c = &store->shared->coding;
	bool sealed = store->shared->keys.cipher != CIPHER_NONE, there = keys_load(store) == 0, save = !there;
	uint64_t id = sealed ? store->shared->keys.list[0].id : 0, unknown;
	int error = errno;
	bool kept;

	if (!there)
		c->format = STORE_FORMAT_FIRST;
	if (sealed && store->shared->keys.count == 0)
		return (err_set(err, "the store is to be encrypted, but no key was given"));
	if (!there && error == ENODATA)
		return (err_set(err, "the file overflow is missing, which held parts of the store while its disk was full"));
	if (!there && error == ENOTSUP)
		return (err_set(err, "the store was written by a later release of natsd, in a "
		    "format that this one cannot read"));
	if (!there && error != ENOENT && error != EINVAL && error != EFBIG)
		return (err_sys(err, "read the names of the keys"));
	kept = previous_load(store);
	if ((!there && (error != ENOENT || !is_new(store))) || key_missing(store) != 0) {
		if (files_look(store, err) != 0 || journal_readable(store, err) != 0)
			return (-1);
		unknown = key_missing(store);
		errno = EKEYREJECTED;
		if (unknown != 0)
			return (err_sys(err, "the store has files that are sealed with key %016" PRIx64
			    ", which was not given", unknown));
		if (!there)
			c->last = last_guess(c);
		save = true;
	}
	c->packs = c->count > 0;
	c->changed = sealed ? c->last != store->shared->keys.cipher || c->count == 0 || c->ids[0] != id :
	    c->last != CIPHER_NONE;
	/* Decide whether a change of encryption key is unfinished.  That includes the case that the
	 * file of old keys still exists (`kept`), since deleting it is the last step. */
	c->rotating = !store->options.read_only &&
	    (c->rotating || kept || has_old_keys(store) || (c->changed && !is_new(store)));
	if (!store->options.read_only && (c->changed || (store->options.packed && !c->packs))) {
		if (keys_name(store, id, err) != 0)
			return (-1);
		c->packs = true;
	} else if (!store->options.read_only && save && keys_save(store, err) != 0) {
		return (-1);
	}
	if (c->packs)
		disk_coded_look(store->disk);
	/* During a change of key, store the old keys in keys.previous.  Skip that if an earlier
	 * process has done so for the same new key, since the write could fail on a full disk. */
	save = c->rotating && sealed && has_old_keys(store) && (c->changed || !kept);
	c->changed |= c->rotating;
	return (save ? previous_save(store, err) : 0);
}

bool
keys_forget_old(struct store *store)
{
	struct store_coding *c = &store->shared->coding;
	uint64_t ids[STORE_KEYS];
	unsigned count;
	bool done;

	pthread_mutex_lock(&store->shared->lock);
	memcpy(ids, c->ids, sizeof(ids));
	count = c->count;
	done = files_look(store, NULL) == 0 && !has_old_keys(store) && (current_id(store) == 0 || !c->unsealed);
	/*
	 * `rotating` makes checkpoints sync their deletions of files.  It stays set during
	 * files_look(), or a file with an old key that the scan saw as gone could be back after a
	 * power cut.
	 */
	c->rotating = !done;
	done = done && keys_name(store, current_id(store), NULL) == 0 &&
	    (disk_unlink(store->disk, store->top, PREVIOUS) == 0 || errno == ENOENT);
	if (!done) {
		memcpy(c->ids, ids, sizeof(ids));
		c->count = count;
		c->rotating = true;
	}
	pthread_mutex_unlock(&store->shared->lock);
	return (done);
}
