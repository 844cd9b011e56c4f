#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/core/keys_file.h"

#define KEYS_MAGIC "NATSDKEY"
#define KEYS_VERSION 1u
#define KEYS_HEAD 24u
#define KEYS_BYTES (KEYS_HEAD + 8u * STORE_KEYS + 8u)

int
keys_load(struct store *store)
{
	struct store_coding *c = &store->shared->coding;
	uint32_t version, count, cipher;
	struct rd in, check;
	size_t n;
	uint8_t *p = disk_load(store->below, store->top, "keys", KEYS_BYTES, &n);

	if (p == NULL)
		return (-1);
	in = rd_of(p, n);
	check = rd_of(p + (n < 8 ? 0 : n - 8), n < 8 ? 0 : 8);
	if (n < KEYS_HEAD + 8 || memcmp(rd_bytes(&in, 8).p, KEYS_MAGIC, 8) != 0 ||
	    rd_u64(&check) != XXH3_64bits(p, n - 8)) {
		free(p);
		errno = EINVAL;
		return (-1);
	}
	version = rd_u32(&in);
	count = rd_u32(&in);
	cipher = rd_u32(&in);
	(void)rd_u32(&in);
	c->last = (enum cipher)cipher;
	c->count = 0;
	for (uint32_t i = 0; i < count && i < STORE_KEYS; i++)
		c->ids[c->count++] = rd_u64(&in);
	n = rd_left(&in);
	free(p);
	errno = version > KEYS_VERSION ? ENOTSUP : EINVAL;
	return (version == KEYS_VERSION && n == 8 ? 0 : -1);
}

int
keys_save(struct store *store, struct err *err)
{
	const struct store_coding *c = &store->shared->coding;
	uint8_t bytes[KEYS_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_bytes(&out, KEYS_MAGIC, 8);
	wr_u32(&out, KEYS_VERSION);
	wr_u32(&out, c->count);
	wr_u32(&out, store->shared->keys.cipher);
	wr_u32(&out, 0);
	for (unsigned i = 0; i < c->count; i++)
		wr_u64(&out, c->ids[i]);
	wr_u64(&out, XXH3_64bits(bytes, wr_len(&out)));
	return (disk_replace(store->below, store->top, "keys", bytes, wr_len(&out), err));
}

int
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
	/* The first is that of the last life. */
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
