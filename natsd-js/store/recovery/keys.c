/*
 * Which keys the files of the store need: the file `keys` names all that may have sealed any, before
 * they do.  So that a store is not touched by who lacks one.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/core/keys_file.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/recovery/recovery.h"

#define PREVIOUS "keys.previous"
#define REPORT_MS 10000

/* ---- which are needed, file by file: when one is not there ---- */

struct looking {
	struct store *store;
	int dir;
	uint64_t ids[STORE_KEYS]; /* found */
	unsigned count;
	int error; /* errno; 0 */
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

static bool
look_at(void *arg, const char *name, bool is_dir)
{
	struct looking *x = arg;
	struct disk *disk = x->store->below;
	struct looking inner = *x;
	uint64_t id;
	int coded;

	/* What was set aside is not needed, and the old keys are needed only by other files. */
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

/* What the journal still has to give must be readable with the keys that are there. */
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
	return (0);
}

/* ---- old keys, sealed with the new one while files still need them ---- */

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

/* false: there is no such file that these keys open. */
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

/* One that is not there; 0: all are. */
static uint64_t
key_missing(const struct store *store)
{
	const struct store_coding *c = &store->shared->coding;

	for (unsigned i = 0; i < c->count; i++)
		if (c->ids[i] != 0 && coding_keys_find(&store->shared->keys, c->ids[i]) == NULL)
			return (c->ids[i]);
	return (0);
}

/* Without the file: none of the ciphers there are, when any may have been used. */
static enum cipher
last_guess(const struct store_coding *c)
{
	for (unsigned i = 0; i < c->count; i++)
		if (c->ids[i] != 0)
			return ((enum cipher)CIPHERS);
	return (CIPHER_NONE);
}

/* The file is written before the journal has its folder: without it a store that is not new has lost it. */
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

	if (sealed && store->shared->keys.count == 0)
		return (err_set(err, "the store is to be encrypted, but no key was given"));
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
	/* A crash at the end of a rotation can leave the old keys behind when `keys` names them no more. */
	c->rotating = !store->options.read_only && (kept || has_old_keys(store) || (c->changed && !is_new(store)));
	if (!store->options.read_only && (c->changed || (store->options.packed && !c->packs))) {
		if (keys_name(store, id, err) != 0)
			return (-1);
		c->packs = true;
	} else if (!store->options.read_only && save && keys_save(store, err) != 0) {
		return (-1);
	}
	if (c->packs)
		disk_coded_look(store->disk);
	/* A later start within a rotation writes nothing here, since the disk may be full. */
	save = c->rotating && sealed && has_old_keys(store) && (c->changed || !kept);
	c->changed |= has_old_keys(store);
	return (save ? previous_save(store, err) : 0);
}

void
store_coding_settle(struct store *store)
{
	/* The file `keys` does not tell whether blocks from before the first key are left. */
	if (!store->options.read_only && (store->shared->coding.rotating || current_id(store) != 0))
		rekey_begin(store, (struct mono){ .ns = 0 });
	if (store->number == 0 && store->shared->coding.rotating) {
		store_report(store, false, "key rotation has begun: stored data is rewritten in the background");
		store->recovery->rotating = true;
		store->recovery->report_at = mono_add_ms(mono_now(), REPORT_MS);
	}
	if (!store->shared->coding.changed || store->options.read_only)
		return;
	for (struct stream *s = store->all; s != NULL; s = s->next_all) {
		struct block *b = block_last(s);

		if (stream_is_offline(s) || s->hidden || stream_is_unread(s))
			continue;
		stream_renew_state(s);
		if (b != NULL && !block_is_new(b))
			block_seal(b);
		stream_ids_renew(s);
		stream_touch(s);
	}
	store->catalogue_dirty = true;
	if (store->number == 0)
		journal_wipe(store->journal);
}

/* ---- the end of a rotation ---- */

struct forgetting {
	struct errand errand;
	struct store *store;
	bool done; /* false: some file still has an old key, or cannot be looked at */
};

static bool
old_keys_forget(struct errand *errand)
{
	struct forgetting *x = (struct forgetting *)errand;
	struct store *store = x->store;
	struct store_coding *c = &store->shared->coding;
	uint64_t ids[STORE_KEYS];
	unsigned count;

	pthread_mutex_lock(&store->shared->lock);
	memcpy(ids, c->ids, sizeof(ids));
	count = c->count;
	x->done = files_look(store, NULL) == 0 && !has_old_keys(store) &&
	    keys_name(store, current_id(store), NULL) == 0 &&
	    (disk_unlink(store->disk, store->top, PREVIOUS) == 0 || errno == ENOENT);
	if (!x->done) {
		memcpy(c->ids, ids, sizeof(ids));
		c->count = count;
	}
	pthread_mutex_unlock(&store->shared->lock);
	return (true);
}

static void
rotation_end(struct errand *errand, struct store *store)
{
	struct forgetting *x = (struct forgetting *)errand;

	if (store != NULL && x->done) {
		store->recovery->rotating = false;
		store_report(store, false, "key rotation is complete after %" PRIu64 " MiB: "
		    "no file needs the previous key", atomic_load(&store->reclaim->rekeyed_bytes) >> 20);
	} else if (store != NULL) {
		rekey_begin(store, mono_add_ms(mono_now(), 6 * REPORT_MS));
	}
	free(x);
}

void
store_rotation_tend(struct store *store, struct mono now)
{
	struct recovery *c = store->recovery;
	uint64_t mib = atomic_load(&store->reclaim->rekeyed_bytes) >> 20;
	struct forgetting *x;

	if (store->reclaim->rekey.state == REKEY_WRITING)
		rekey_finish(store, store_cuts(store));
	if (!c->rotating)
		return;
	if (mono_diff_ns(now, c->report_at) >= 0) {
		store_report(store, false, "key rotation has rewritten %" PRIu64 " MiB so far", mib);
		c->report_at = mono_add_ms(now, 6 * REPORT_MS);
	}
	if (atomic_load(&store->reclaim->rekeying) > 0 || journal_wiping(store->journal) || checkpoint_runs(store) ||
	    (x = malloc(sizeof(*x))) == NULL)
		return;
	*x = (struct forgetting){ .errand = { .run = old_keys_forget, .end = rotation_end }, .store = store };
	checkpoint_errand(store, &x->errand);
}
