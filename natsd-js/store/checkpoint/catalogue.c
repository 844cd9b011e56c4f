/*
 * The catalogue: the file that says which streams there are.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"

#define CATALOGUE_MAGIC "NATSDCAT"
#define CATALOGUE_VERSION 1u
#define CATALOGUE_HEAD 32u
#define CATALOGUE_MAX ((size_t)1 << 30)

static int
entry_put(struct buf *b, const struct catalogue_entry *x)
{
	const struct store_entry *e = &x->e;
	size_t n = 8 + 8 + 8 + 1 + 4 + 4 + e->account.n + e->name.n + e->subjects.n;
	uint8_t *p = buf_room(b, n);
	struct wr out = wr_of(p, p == NULL ? 0 : n);

	wr_u64(&out, e->uid);
	wr_u64(&out, (uint64_t)e->created);
	wr_u64(&out, (uint64_t)x->used);
	wr_u8(&out, (uint8_t)x->what);
	wr_u16(&out, (uint16_t)e->account.n);
	wr_u16(&out, (uint16_t)e->name.n);
	wr_u32(&out, (uint32_t)e->subjects.n);
	wr_bytes(&out, e->account.p, e->account.n);
	wr_bytes(&out, e->name.p, e->name.n);
	wr_bytes(&out, e->subjects.p, e->subjects.n);
	if (wr_end(&out) != 0)
		return (-1);
	b->len += n;
	return (0);
}

static uint64_t
check_of(const uint8_t *p, size_t n)
{
	return (XXH3_64bits_withSeed(p + CATALOGUE_HEAD, n - CATALOGUE_HEAD, XXH3_64bits(p, 24)));
}

static enum entry_kind
kind_of(const struct stream *s)
{
	if (s->hidden)
		return (ENTRY_HIDDEN);
	return (stream_has_folder(s) ? ENTRY_STREAM : ENTRY_YOUNG);
}

int
catalogue_remember(struct stream *s, const struct catalogue_entry *x)
{
	struct str subjects = x->e.subjects;

	s->files->used = x->used;
	if (subjects.n == 0)
		return (0);
	s->files->said = malloc(subjects.n);
	if (s->files->said == NULL)
		return (-1);
	memcpy(s->files->said, subjects.p, subjects.n);
	s->files->said_len = (uint32_t)subjects.n;
	return (0);
}

void
catalogue_forget(struct stream *s)
{
	free(s->files->said);
}

/* Of one whose files cannot be read, it goes on saying what it said. */
static struct catalogue_entry
entry_of(struct stream *s)
{
	bool known = !stream_is_offline(s);
	struct catalogue_entry x = { .what = kind_of(s), .used = known ? s->last_time : s->files->used, .e = { .uid = s->uid, .created = s->created,
		.account = s->account, .name = s->name } };

	if (!known)
		x.e.subjects = (struct str){ .p = s->files->said, .n = s->files->said_len };
	else
		(void)stream_get(s, STORE_SUBJECTS, &x.e.subjects);
	return (x);
}

static int
tombstones_put(const struct store *store, struct catalogue_part *part)
{
	for (unsigned i = 0; i < STORE_TOMBSTONES; i++) {
		struct catalogue_entry x = { .what = ENTRY_DELETED,
			.e = { .uid = store->tombstones[(store->tombstones_added + i) % STORE_TOMBSTONES], .created = 1 } };

		if (x.e.uid != 0 && entry_put(&part->entries, &x) != 0)
			return (-1);
		part->count += x.e.uid != 0;
	}
	return (0);
}

static int
encode(const struct store *store, bool all, struct catalogue_part *part)
{
	int result = 0;

	*part = (struct catalogue_part){ .entries = BUF_INIT(CATALOGUE_MAX) };
	for (struct stream *s = store->all; s != NULL && result == 0; s = s->next_all) {
		const struct catalogue_entry x = entry_of(s);

		if (!all && !stream_has_folder(s) && !s->keep->kept)
			continue;
		result = entry_put(&part->entries, &x);
		part->count++;
	}
	for (struct dead_stream *d = store->dead; d != NULL && result == 0; d = d->next) {
		result = entry_put(&part->entries,
		    &(struct catalogue_entry){ .what = ENTRY_DELETED, .e = { .uid = d->uid } });
		part->count++;
	}
	if (result == 0)
		result = tombstones_put(store, part);
	if (result != 0)
		buf_free(&part->entries);
	return (result);
}

int
catalogue_encode(const struct store *store, struct catalogue_part *part)
{
	return (encode(store, true, part));
}

/* What only the journal has yet is said when its files are there: with the first checkpoint of its owner.  What is
 * kept beside the journal makes no stream: that has to be said. */
int
catalogue_begin(struct store_shared *shared)
{
	for (unsigned i = 0; i < shared->count; i++)
		if (encode(shared->owners[i], false, &shared->owners[i]->checkpoint->catalogue) != 0)
			return (-1);
	return (0);
}

/* All that the owners have said last, with the head in front of it. */
static int
assemble(const struct store_shared *shared, struct buf *b)
{
	uint8_t head[CATALOGUE_HEAD] = { 0 };
	struct wr out = wr_of(head, 24);
	uint32_t entries = 0;

	if (buf_add(b, head, sizeof(head)) != 0)
		return (-1);
	for (unsigned i = 0; i < shared->count; i++) {
		const struct catalogue_part *part = &shared->owners[i]->checkpoint->catalogue;

		entries += part->count;
		if (part->entries.len > 0 &&
		    buf_add(b, part->entries.data, part->entries.len) != 0)
			return (-1);
	}
	wr_bytes(&out, CATALOGUE_MAGIC, 8);
	wr_u32(&out, CATALOGUE_VERSION);
	wr_u32(&out, entries);
	wr_u64(&out, shared->owners[0]->id);
	memcpy(b->data, head, 24);
	out = wr_of(b->data + 24, 8);
	wr_u64(&out, check_of(b->data, b->len));
	return (0);
}

int
catalogue_write(struct store *store, struct catalogue_part *part, struct err *err)
{
	struct store_shared *shared = store->shared;
	struct buf b = BUF_INIT(CATALOGUE_MAX);
	struct catalogue_part old;
	int result;

	pthread_mutex_lock(&shared->lock);
	old = store->checkpoint->catalogue;
	store->checkpoint->catalogue = *part;
	*part = old;
	result = assemble(shared, &b);
	if (result == 0)
		result = disk_replace(store->disk, store->top, "catalogue", b.data, b.len, err);
	else
		err_set(err, "catalogue: out of memory");
	pthread_mutex_unlock(&shared->lock);
	buf_free(&b);
	return (result);
}

static int
entry_get(struct rd *in, struct catalogue_entry *x, struct err *err)
{
	struct store_entry *e = &x->e;
	uint16_t account, name;
	uint32_t subjects;

	e->uid = rd_u64(in);
	e->created = (int64_t)rd_u64(in);
	x->used = (int64_t)rd_u64(in);
	x->what = (enum entry_kind)rd_u8(in);
	account = rd_u16(in);
	name = rd_u16(in);
	subjects = rd_u32(in);
	e->account = rd_bytes(in, account);
	e->name = rd_bytes(in, name);
	e->subjects = rd_bytes(in, subjects);
	if (in->short_ || e->uid == 0 || x->what > ENTRY_YOUNG)
		return (err_set(err, "catalogue: entry %016" PRIx64 ", %u, makes no sense", e->uid,
		    (unsigned)x->what));
	return (0);
}

int
catalogue_read(struct disk *disk, int top, uint64_t *id,
    int (*fn)(void *, const struct catalogue_entry *, struct err *), void *arg, struct err *err)
{
	size_t n;
	uint8_t *p = disk_load(disk, top, "catalogue", CATALOGUE_MAX, &n);
	struct catalogue_entry x;
	struct rd in;
	struct str magic;
	uint32_t version, entries;
	int result = 0;

	if (p == NULL)
		return (err_sys(err, "catalogue"));
	in = rd_of(p, n);
	magic = rd_bytes(&in, 8);
	version = rd_u32(&in);
	entries = rd_u32(&in);
	*id = rd_u64(&in);
	if (rd_u64(&in) != (n < CATALOGUE_HEAD ? 0 : check_of(p, n)) || in.short_ ||
	    memcmp(magic.p, CATALOGUE_MAGIC, 8) != 0)
		result = err_set(err, "catalogue: damaged");
	else if (version != CATALOGUE_VERSION)
		result = err_set(err, "catalogue: version %u", version);
	for (uint32_t i = 0; i < entries && result == 0; i++) {
		result = entry_get(&in, &x, err);
		if (result == 0)
			result = fn(arg, &x, err);
	}
	if (result == 0 && rd_end(&in) != 0)
		result = err_set(err, "catalogue: damaged");
	free(p);
	return (result);
}
