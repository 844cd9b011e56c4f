/*
 * Which streams there are: in memory, and in the file that says so.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/store_priv.h"

#define CATALOGUE_MAGIC "NATSDCAT"
#define CATALOGUE_VERSION 1u
#define CATALOGUE_HEAD 32u
#define CATALOGUE_MAX ((size_t)1 << 30)

static struct stream **
uid_bucket(struct store *store, uint64_t uid)
{
	return (&store->by_uid[uid % STORE_BUCKETS]);
}

static struct stream **
name_bucket(struct store *store, struct str account, struct str name)
{
	return (&store->by_name[(keyed_hash(account) * 31 + keyed_hash(name)) % STORE_BUCKETS]);
}

struct stream *
store_by_uid(struct store *store, uint64_t uid)
{
	struct stream *s = *uid_bucket(store, uid);

	while (s != NULL && s->uid != uid)
		s = s->next_uid;
	return (s);
}

struct stream *
stream_find(struct store *store, struct str account, struct str name)
{
	struct stream *s = *name_bucket(store, account, name);

	while (s != NULL && (s->hidden || !(str_eq(s->name, name) && str_eq(s->account, account))))
		s = s->next_name;
	if (s != NULL && s->unread)
		stream_read(s);
	return (s);
}

static void
link_in(struct store *store, struct stream *s)
{
	struct stream **bucket = uid_bucket(store, s->uid);

	s->next_uid = *bucket;
	*bucket = s;
	bucket = name_bucket(store, s->account, s->name);
	s->next_name = *bucket;
	*bucket = s;
	s->next_all = store->all;
	if (store->all != NULL)
		store->all->prev_all = s;
	store->all = s;
	store->stream_count++;
}

static void
link_out(struct store *store, struct stream *s)
{
	struct stream **at;

	for (at = uid_bucket(store, s->uid); *at != s; at = &(*at)->next_uid)
		;
	*at = s->next_uid;
	for (at = name_bucket(store, s->account, s->name); *at != s; at = &(*at)->next_name)
		;
	*at = s->next_name;
	if (s->prev_all != NULL)
		s->prev_all->next_all = s->next_all;
	else
		store->all = s->next_all;
	if (s->next_all != NULL)
		s->next_all->prev_all = s->prev_all;
	store->stream_count--;
	if (!s->dirty)
		return;
	*s->prev_dirty = s->next_dirty;
	if (s->next_dirty != NULL)
		s->next_dirty->prev_dirty = s->prev_dirty;
}

struct stream *
stream_new(struct store *store, uint64_t uid, int64_t created, struct str account,
    struct str name)
{
	struct stream *s = calloc(1, sizeof(*s));
	char *text = malloc(account.n + name.n + 1);

	if (s == NULL || text == NULL) {
		free(s);
		free(text);
		return (NULL);
	}
	if (account.n > 0)
		memcpy(text, account.p, account.n);
	if (name.n > 0)
		memcpy(text + account.n, name.p, name.n);
	s->store = store;
	s->uid = uid;
	s->created = created;
	s->account = (struct str){ .p = text, .n = account.n };
	s->name = (struct str){ .p = text + account.n, .n = name.n };
	link_in(store, s);
	return (s);
}

void
stream_free(struct stream *s)
{
	struct dead_stream *dead = s->store->dead;
	char *text;

	snapshots_end(s);
	purge_forget(s);
	over_forget(s);
	pages_forget(s);
	if (dead != NULL && dead->uid == s->uid)
		dead->kept = keep_bury(s);
	keep_done(s);
	stream_unstick(s);
	link_out(s->store, s);
	if (s->job != NULL)
		s->job->stream = NULL;
	store_handles_drop(s->store, s->uid, 0);
	if (s->store->wheel != NULL)
		wheel_stop(s->store->wheel, &s->timer);
	for (uint32_t i = 0; i < s->block_count; i++)
		block_free(s->store, s->blocks[i]);
	free(s->blocks);
	free(s->gone);
	free(s->erasures);
	seqset_free(&s->removed);
	seqset_free(&s->removed_fresh);
	seqset_free(&s->lost);
	for (unsigned i = 0; i < EXPIRE_WHILES; i++)
		seqset_free(&s->refused[i]);
	subjects_clear(&s->subjects, &s->store->discarded);
	buf_free(&s->staged);
	free(s->digests);
	expiry_forget(s);
	stream_ids_free(s);
	small_free(s);
	memcpy(&text, &s->account.p, sizeof(text));
	free(text);
	free(s->said);
	free(s);
}

int
store_dead_add(struct store *store, uint64_t uid, bool named)
{
	struct dead_stream *d = malloc(sizeof(*d));

	if (d == NULL)
		return (-1);
	*d = (struct dead_stream){ .uid = uid, .next = store->dead, .named = named };
	store->dead = d;
	return (0);
}

/* ---- the file ---- */

enum entry_kind { ENTRY_STREAM, ENTRY_DELETED, ENTRY_HIDDEN, ENTRY_YOUNG };

struct entry {
	enum entry_kind what;
	int64_t used;
	struct store_entry e;
};

static int
entry_put(struct buf *b, const struct entry *x)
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
	return (s->has_folder ? ENTRY_STREAM : ENTRY_YOUNG);
}

/* Of one whose files cannot be read, or were not yet, it goes on saying what it said. */
static struct entry
entry_of(struct stream *s)
{
	bool known = !s->offline && !s->unread;
	struct entry x = { .what = kind_of(s), .used = known ? s->last_time : s->used, .e = { .uid = s->uid, .created = s->created,
		.account = s->account, .name = s->name } };

	if (!known)
		x.e.subjects = (struct str){ .p = s->said, .n = s->said_len };
	else
		(void)stream_get(s, STORE_SUBJECTS, &x.e.subjects);
	return (x);
}

static int
encode(const struct store *store, bool all, struct catalogue_part *part)
{
	int result = 0;

	*part = (struct catalogue_part){ .entries = BUF_INIT(CATALOGUE_MAX) };
	for (struct stream *s = store->all; s != NULL && result == 0; s = s->next_all) {
		const struct entry x = entry_of(s);

		if (!all && !s->has_folder && !s->kept)
			continue;
		result = entry_put(&part->entries, &x);
		part->count++;
	}
	for (struct dead_stream *d = store->dead; d != NULL && result == 0; d = d->next) {
		result = entry_put(&part->entries,
		    &(struct entry){ .what = ENTRY_DELETED, .e = { .uid = d->uid } });
		part->count++;
	}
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
		if (encode(shared->owners[i], false, &shared->catalogue[i]) != 0)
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
		const struct catalogue_part *part = &shared->catalogue[i];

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
	old = shared->catalogue[store->number];
	shared->catalogue[store->number] = *part;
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
entry_get(struct rd *in, struct entry *x, struct err *err)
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

static int
said_keep(struct stream *s, struct str subjects)
{
	if (subjects.n == 0)
		return (0);
	s->said = malloc(subjects.n);
	if (s->said == NULL)
		return (-1);
	memcpy(s->said, subjects.p, subjects.n);
	s->said_len = (uint32_t)subjects.n;
	return (0);
}

static int
entry_load(void *arg, const struct entry *x, struct err *err)
{
	const struct store_entry *e = &x->e;
	struct store *store = store_owner(arg, e->account, e->name);
	struct stream *s;

	if (store_by_uid(store, e->uid) != NULL)
		return (err_set(err, "catalogue: entry %016" PRIx64 " stands twice", e->uid));
	if (x->what == ENTRY_DELETED) {
		store->catalogue_dirty = true;
		return (store_dead_add(store, e->uid, true) == 0 ? 0 :
		    err_set(err, "catalogue: out of memory"));
	}
	if (x->what != ENTRY_HIDDEN && stream_find(store, e->account, e->name) != NULL)
		return (err_set(err, "catalogue: a name stands twice"));
	s = stream_new(store, e->uid, e->created, e->account, e->name);
	if (s == NULL || said_keep(s, e->subjects) != 0)
		return (err_set(err, "catalogue: out of memory"));
	s->hidden = x->what == ENTRY_HIDDEN;
	s->young = x->what == ENTRY_YOUNG;
	s->used = x->used;
	s->has_folder = true;
	return (0);
}

static int
entries_read(struct disk *disk, int top, uint64_t *id,
    int (*fn)(void *, const struct entry *, struct err *), void *arg, struct err *err)
{
	size_t n;
	uint8_t *p = disk_load(disk, top, "catalogue", CATALOGUE_MAX, &n);
	struct entry x;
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

int
catalogue_load(struct store *store, struct err *err)
{
	return (entries_read(store->disk, store->top, &store->id, entry_load, store, err));
}

/* ---- for who opens no stream ---- */

struct listing {
	void (*fn)(void *, const struct store_entry *);
	void *arg;
};

static int
entry_list(void *arg, const struct entry *x, struct err *err)
{
	struct listing *l = arg;

	(void)err;
	if (x->what == ENTRY_STREAM || x->what == ENTRY_YOUNG)
		l->fn(l->arg, &x->e);
	return (0);
}

int
store_catalogue(struct disk *below, const struct coding_keys *keys,
    void (*fn)(void *, const struct store_entry *), void *arg, struct err *err)
{
	const struct coding_keys none = { .cipher = CIPHER_NONE };
	struct disk *disk = disk_coded(below, keys == NULL ? &none : keys);
	struct listing l = { .fn = fn, .arg = arg };
	int top, result;
	uint64_t id;

	if (disk == NULL)
		return (err_set(err, "out of memory"));
	disk_coded_look(disk);
	top = disk_open(disk, DISK_ROOT, "natsd", DISK_DIR);
	result = top < 0 ? err_sys(err, "open directory natsd") :
	    entries_read(disk, top, &id, entry_list, &l, err);
	disk_close(disk, top);
	disk_free(disk);
	return (result);
}

/* ---- without the file ---- */

static bool
uid_parse(const char *name, uint64_t *uid)
{
	char again[20];
	char *end;

	*uid = 0;
	for (end = again; *name != '\0' && end < again + 16; name++, end++) {
		if (*name >= '0' && *name <= '9')
			*uid = *uid << 4 | (uint64_t)(*name - '0');
		else if (*name >= 'a' && *name <= 'f')
			*uid = *uid << 4 | (uint64_t)(*name - 'a' + 10);
		else
			return (false);
	}
	return (end == again + 16 && *name == '\0' && *uid != 0);
}

static void
twin_report(struct store *store, uint64_t uid)
{
	store_report(store, true, "folder %016" PRIx64 ": another stream has its name", uid);
}

/* One of the two was deleted, if all is well: the journal says which. */
static void
twin_add(struct store *store, uint64_t uid)
{
	struct dead_stream *d = malloc(sizeof(*d));

	if (d == NULL) {
		twin_report(store, uid);
		return;
	}
	*d = (struct dead_stream){ .uid = uid, .next = store->twins };
	store->twins = d;
}

static bool
is_in(const struct dead_stream *list, uint64_t uid)
{
	while (list != NULL && list->uid != uid)
		list = list->next;
	return (list != NULL);
}

bool
catalogue_is_dead(const struct store *store, uint64_t uid)
{
	const struct store_shared *shared = store->shared;

	for (unsigned i = 0; i < shared->count; i++)
		if (is_in(shared->owners[i]->dead, uid))
			return (true);
	return (false);
}

bool
catalogue_is_twin(const struct store *store, uint64_t uid)
{
	return (is_in(store->twins, uid));
}

void
catalogue_settle(struct store *store)
{
	struct dead_stream *d;

	while ((d = store->twins) != NULL) {
		store->twins = d->next;
		if (store_by_uid(store, d->uid) == NULL && !catalogue_is_dead(store, d->uid))
			twin_report(store, d->uid);
		free(d);
	}
}

/* ---- folders that are nobody's ---- */

int
store_quarantine(struct store *store, int dir, const char *name, const char *as, struct err *err)
{
	int quarantine = disk_open_dir(store->disk, store->top, "quarantine", err), result;
	char beside[DISK_NAME_MAX + 1];

	if (quarantine < 0)
		return (-1);
	result = disk_rename(store->disk, dir, name, quarantine, as);
	disk_close(store->disk, quarantine);
	/* Landlock before Linux 5.19 refuses every rename between two directories. */
	if (result != 0 && errno == EXDEV) {
		snprintf(beside, sizeof(beside), "quarantine.%s", as);
		result = disk_rename(store->disk, dir, name, dir, beside);
	}
	return (result == 0 ? 0 : err_sys(err, "move %s to quarantine", name));
}

struct strays {
	struct store *store;
	char (*names)[20];
	unsigned count, room;
};

static bool
is_known(const struct store_shared *shared, uint64_t uid)
{
	for (unsigned i = 0; i < shared->count; i++)
		if (store_by_uid(shared->owners[i], uid) != NULL)
			return (true);
	return (catalogue_is_dead(shared->owners[0], uid));
}

static bool
stray_found(void *arg, const char *name, bool is_dir)
{
	struct strays *x = arg;
	char (*names)[20];
	uint64_t uid;

	if (!is_dir || !uid_parse(name, &uid) || is_known(x->store->shared, uid))
		return (true);
	if (x->count == x->room) {
		names = reallocarray(x->names, x->room * 2 + 4, sizeof(*names));
		if (names == NULL)
			return (false);
		x->names = names;
		x->room = x->room * 2 + 4;
	}
	snprintf(x->names[x->count++], sizeof(*x->names), "%s", name);
	return (true);
}

/*
 * Neither the catalogue nor the journal knows them: one of the two is an older copy, or lost something, or
 * somebody else put them there.  They are no streams, because they may have been deleted, and they are not
 * removed, because they may have not.
 */
void
catalogue_strays(struct store *store)
{
	struct strays x = { .store = store };
	bool move = disk_list(store->disk, store->streams_dir, stray_found, &x) == 0 &&
	    !store->options.read_only;

	for (unsigned i = 0; i < x.count; i++) {
		bool moved = move &&
		    store_quarantine(store, store->streams_dir, x.names[i], x.names[i], NULL) == 0;

		store_report(store, true, "folder %s belongs to no stream that is known%s",
		    x.names[i], moved ? ": it is in quarantine" : "");
	}
	free(x.names);
}

/* ---- all of them ---- */

static bool
folder_found(void *arg, const char *name, bool is_dir)
{
	struct store *store = arg, *owner;
	struct stream *s = NULL;
	struct record r;
	uint8_t *data;
	uint64_t uid;
	int folder;

	if (!is_dir || !uid_parse(name, &uid))
		return (true);
	folder = disk_open(store->disk, store->streams_dir, name, DISK_DIR);
	if (folder < 0 || state_identity(store, folder, uid, &r, &data) != 0) {
		store_report(store, store->catalogue_damaged,
		    "folder %s does not say which stream it is", name);
		disk_close(store->disk, folder);
		return (true);
	}
	disk_close(store->disk, folder);
	owner = store_owner(store, r.subject, r.headers);
	if (r.payload.n > 0 || stream_find(owner, r.subject, r.headers) == NULL)
		s = stream_new(owner, uid, r.time, r.subject, r.headers);
	else
		twin_add(owner, uid);
	if (s != NULL) {
		s->has_folder = true;
		s->hidden = r.payload.n > 0;
	}
	free(data);
	return (true);
}

int
catalogue_rebuild(struct store *store, bool damaged, struct err *err)
{
	store->catalogue_damaged = damaged;
	store->catalogue_dirty = true;
	if (disk_list(store->disk, store->streams_dir, folder_found, store) != 0)
		return (err_sys(err, "list the streams"));
	return (0);
}
