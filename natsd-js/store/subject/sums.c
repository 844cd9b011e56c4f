/*
 * The owner's side of the subject index: keys and values, lookups and walks.
 */
#include "config.h"

#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/steps.h"
#include "common/disk/disk_wait.h"
#include "natsd-js/store/subject/sums_priv.h"

#define SEEK_STEPS 7u
#define BLOOM_MOST (1u << 30)
#define CACHE_LEAST (1u << 20)
#define CACHE_MOST (8u << 20)
#define CACHE_IDLE_MS 10000

/* ---- keys and values ---- */

static struct str
key_of(struct str subject, char room[SUMS_KEY_MAX])
{
	struct wr out = wr_of(room, SUMS_KEY_MAX);

	if (subject.n <= SUMS_TEXT_MAX)
		return (subject.n > 0 ? subject : STR(""));
	wr_bytes(&out, subject.p, SUMS_TEXT_MAX);
	wr_u64(&out, XXH3_64bits(subject.p, subject.n));
	return ((struct str){ room, SUMS_KEY_MAX });
}

struct str
sums_key(struct str subject, char room[SUMS_KEY_MAX])
{
	struct str key = key_of(subject, room);

	return ((struct str){ memmove(room, key.p, key.n), key.n });
}

bool
sums_key_is_of(struct str key, struct str subject)
{
	char room[SUMS_KEY_MAX];

	return (str_eq(key, key_of(subject, room)));
}

uint64_t
sums_key_hash(struct str key)
{
	struct rd in;

	if (key.n != SUMS_KEY_MAX)
		return (XXH3_64bits(key.p, key.n));
	in = rd_of(key.p + SUMS_TEXT_MAX, SUMS_KEY_MAX - SUMS_TEXT_MAX);
	return (rd_u64(&in));
}

int
sums_put(struct buf *b, struct str subject, const struct sum *sum)
{
	char key[SUMS_KEY_MAX], value[RUN_VALUE_MAX];

	assert(sum->count >> 62 == 0);
	steps_take(2);
	return (pair_append(b, (struct sums_pair){ key_of(subject, key), sum_encode(sum, value) }));
}

/* ---- reading ---- */

enum result
sums_point(struct sums *s, uint64_t uid, struct sums_point *p)
{
	struct sums_chain chain;
	enum result result, newer;

	pthread_mutex_lock(&s->lock);
	if ((result = chain_find(&chain, &s->runs, uid)) == RESULT_OK)
		*p = chain.newest->point;
	newer = base_point(s->reader.base, uid, p);
	pthread_mutex_unlock(&s->lock);
	return (result == RESULT_ERROR || newer == RESULT_NONE ? result : newer);
}

/* Takes the lock, whatever it returns. */
static enum result
reading_begin(struct sums *s, uint64_t uid, struct sums_chain *chain)
{
	disk_may_read(true);
	steps_take(SEEK_STEPS);
	s->reader.now = mono_now();
	pthread_mutex_lock(&s->lock);
	if (chain_find(chain, &s->runs, uid) == RESULT_ERROR)
		return (RESULT_ERROR);
	return (base_fetch(s->base, s->reader.now));
}

static enum result
find_key(struct sums *s, const struct sums_chain *chain, struct str key, struct sum *sum)
{
	uint64_t hash = run_hash(&s->folder, key);
	enum result result;
	struct run_cursor c;

	for (unsigned i = 0; i < chain->count; i++)
		run_prefetch(chain->list[i], hash);
	if ((result = base_find(s->reader.base, chain->uid, key, sum)) == RESULT_OK)
		return (sum->count > 0 ? RESULT_OK : RESULT_NONE);
	for (unsigned i = 0; i < chain->count && result == RESULT_NONE; i++)
		if ((result = run_get(&s->reader, &c, chain->list[i], key, hash)) == RESULT_OK)
			return (sum_decode(c.pair.value, sum));
	return (result);
}

enum result
sums_find(struct sums *s, uint64_t uid, struct str subject, struct sum *sum)
{
	char room[SUMS_KEY_MAX];
	struct sums_chain chain;
	enum result result = reading_begin(s, uid, &chain);

	if (result == RESULT_OK)
		result = find_key(s, &chain, key_of(subject, room), sum);
	pthread_mutex_unlock(&s->lock);
	steps_take_time(mono_diff_ns(mono_now(), s->reader.now)); /* Page faults count too. */
	return (result);
}

struct visitor {
	bool (*fn)(void *, struct str, bool, const struct sum *);
	void *arg;
	uint64_t keys_left; /* counts removed subjects too */
};

static enum result
visit(struct sums_scan *scan, struct sums_cursor *cursor, struct visitor v)
{
	for (const struct sums_pair *p; (p = scan_next(scan)) != NULL;) {
		bool whole = p->key.n > 0 && p->key.n <= SUMS_TEXT_MAX;
		struct sum sum;
		enum result result = sum_decode(p->value, &sum);

		steps_take(1);
		if (result == RESULT_ERROR)
			return (result);
		if ((result == RESULT_NONE ? !steps_spent() : v.fn(v.arg, p->key, whole, &sum)) &&
		    --v.keys_left > 0)
			continue;
		cursor->ended = false;
		memcpy(cursor->key, p->key.p, p->key.n);
		cursor->key[p->key.n] = '\0'; /* This is the lowest key above it. */
		cursor->n = p->key.n + 1;
		break;
	}
	return (scan->result);
}

static enum result
walk(struct sums *s, uint64_t uid, struct str prefix, struct sums_cursor *cursor, struct visitor v)
{
	struct sums_chain chain;
	struct sums_scan scan;
	enum result result = reading_begin(s, uid, &chain);

	cursor->ended = true;
	if (result == RESULT_OK) {
		scan_begin(&scan, &s->reader, s->reader.base, &chain, prefix,
		    cursor->n > 0 ? (struct str){ cursor->key, cursor->n } : prefix);
		result = visit(&scan, cursor, v);
		scan_end(&scan);
	}
	pthread_mutex_unlock(&s->lock);
	return (result);
}

enum result
sums_each_from(struct sums *s, uint64_t uid, struct str prefix, struct sums_cursor *cursor,
    bool (*fn)(void *, struct str, bool, const struct sum *), void *arg)
{
	char text[SUMS_TEXT_MAX]; /* fn may change the caller's prefix. */
	struct str copy = { text, MIN(prefix.n, sizeof(text)) };

	if (copy.n > 0)
		memcpy(text, prefix.p, copy.n);
	return (walk(s, uid, copy, cursor, (struct visitor){ fn, arg, UINT64_MAX }));
}

void
sums_rewind(struct sums_cursor *cursor, bool ended)
{
	cursor->n = 0;
	cursor->ended = ended;
}

void
sums_skip(struct str prefix, struct sums_cursor *cursor)
{
	assert(prefix.n > 0 && prefix.n <= SUMS_TEXT_MAX);
	memcpy(cursor->key, prefix.p, prefix.n);
	cursor->n = prefix.n;
	cursor->key[cursor->n - 1]++;
}

/* ---- upkeep ---- */

static bool
count_subject(void *arg, struct str text, bool whole, const struct sum *sum)
{
	(void)text;
	(void)whole;
	(void)sum;
	++*(uint64_t *)arg;
	return (true);
}

static enum result
verify_some(struct sums *s, struct sums_verification *v, unsigned n)
{
	struct visitor counter = { count_subject, &v->subjects, n };
	bool is_first = v->cursor.n == 0;
	enum result result = walk(s, v->uid, STR(""), &v->cursor, counter);
	struct sums_point point;

	if (result != RESULT_OK)
		return (result);
	if (sums_point(s, v->uid, &point) != RESULT_OK)
		return (RESULT_ERROR);
	if (is_first)
		v->point = point;
	else if (point.commit != v->point.commit || point.subjects != v->point.subjects)
		v->point.commit = 0;
	if (!v->cursor.ended)
		return (RESULT_AGAIN);
	/* A point without a commit also counts subjects that are not written yet. */
	return (v->point.commit == 0 || v->subjects == point.subjects ? RESULT_OK : RESULT_ERROR);
}

enum result
sums_verify(struct sums *s, uint64_t uid, unsigned n)
{
	struct sums_verification v = { .uid = uid };
	enum result result;

	if (s->verification.uid == uid && !s->verification.cursor.ended)
		v = s->verification;
	pthread_mutex_lock(&s->lock); /* The keys and the point must be of one moment. */
	if ((result = verify_some(s, &v, n)) != WAIT_READ)
		s->verification = v;
	pthread_mutex_unlock(&s->lock);
	return (result);
}

/* While many keys come, their batches do the merging. */
bool
sums_is_untidy(struct sums *s)
{
	uint64_t before = s->asked_keys;

	pthread_mutex_lock(&s->lock);
	s->asked_keys = sums_key_count(&s->runs);
	pthread_mutex_unlock(&s->lock);
	if (mono_before(mono_add_ms(s->reader.now, CACHE_IDLE_MS), mono_now()))
		run_cache_clear(&s->reader);
	return (s->asked_keys < before + VOID_KEPT / 4 &&
	    (s->has_leftovers || (s->changed && s->asked_keys > VOID_KEPT)));
}

static uint64_t
beyond_drafts(const struct sums *s, uint64_t bytes)
{
	uint64_t drafted = s->drafted;

	return (bytes - MIN(drafted, bytes));
}

uint64_t
sums_merge_bytes(struct sums *s)
{
	return (beyond_drafts(s, s->merge_bytes));
}

uint64_t
sums_copy_bytes(struct sums *s)
{
	return (beyond_drafts(s, s->copy_bytes));
}

bool
sums_is_merging(struct sums *s)
{
	return (s->merging);
}

uint64_t
sums_stream_bytes(struct sums *s, uint64_t uid, bool with_copy)
{
	uint64_t bytes = with_copy ? s->copy_bytes : s->drafted, own = 0, keys;
	struct sums_chain chain;

	pthread_mutex_lock(&s->lock);
	for (unsigned i = 0; i < s->runs.count; i++)
		bytes += (uint64_t)s->runs.list[i]->pages * SUMS_PAGE;
	bytes += s->base == NULL ? 0 : base_file_bytes(s->base);
	keys = sums_key_count(&s->runs);
	if (chain_find(&chain, &s->runs, uid) == RESULT_OK)
		for (unsigned i = 0; i < chain.count; i++)
			own += chain.list[i]->keys;
	pthread_mutex_unlock(&s->lock);
	return (own == 0 ? 0 : (uint64_t)((double)bytes * (double)own / (double)keys));
}

bool
sums_worn(struct sums *s)
{
	return (s->base != NULL && base_is_worn(s->base));
}

void
sums_good(struct sums *s)
{
	if (s->base != NULL)
		base_good(s->base);
}

/* ---- opening ---- */

static int
prepare_cipher(struct sums *s)
{
	struct run_folder *f = &s->folder;

	s->reader.coder = coder_new();
	s->writer.reader.coder = coder_new();
	if (s->reader.coder == NULL || s->writer.reader.coder == NULL)
		return (-1);
	return (coding_derive((struct str){ (const char *)f->keys->list[0].secret, CODING_SECRET },
	    STR_NONE, STR("natsd at rest: subjects"), f->hash_key, sizeof(f->hash_key)));
}

/* Returns NULL with errno. */
static struct disk *
disk_of_folder(const char *path)
{
	struct disk *disk = NULL;
	int fd;

	if (mkdir(path, 0700) != 0 && errno != EEXIST)
		return (NULL);
	fd = openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0 && (disk = disk_posix(fd)) == NULL)
		close(fd);
	return (disk);
}

static int
open_files(struct sums *s, const char *path, struct err *err)
{
	if (s->folder.disk == NULL)
		s->folder.disk = s->own_disk = disk_of_folder(path);
	if (s->folder.disk == NULL)
		return (err_sys(err, "make the folder of the index"));
	if (s->keys.cipher != CIPHER_NONE) {
		if (prepare_cipher(s) != 0)
			return (err_set(err, "index: its cipher is not available"));
	} else if (path != NULL) {
		if ((s->base = base_open(s->folder.disk, path, err)) == NULL)
			return (-1);
		s->reader.base = base_view(s->base, BASE_OWNER);
		s->writer.reader.base = base_view(s->base, BASE_WRITER);
	}
	return (sums_load(s, err));
}

struct sums *
sums_open(const struct sums_options *o, struct err *err)
{
	struct sums *s = calloc(1, sizeof(*s));
	pthread_mutexattr_t recursive;

	if (s == NULL) {
		err_set(err, "index: out of memory");
		return (NULL);
	}
	pthread_mutexattr_init(&recursive);
	pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
	pthread_mutex_init(&s->lock, &recursive);
	pthread_mutexattr_destroy(&recursive);
	pthread_mutex_init(&s->writer.lock, NULL);
	s->keys = *o->keys;
	s->base_bytes = o->base_bytes != 0 ? o->base_bytes : SUMS_BASE_BYTES;
	s->reader.cache_max = MIN(MAX(o->memory / 8, CACHE_LEAST), CACHE_MOST) / SUMS_PAGE;
	s->folder = (struct run_folder){ .disk = o->disk, .keys = &s->keys,
		.bloom_max = MIN(o->memory, BLOOM_MOST), .drafted = &s->drafted };
	if (open_files(s, o->folder, err) == 0)
		return (s);
	sums_close(s);
	return (NULL);
}

void
sums_close(struct sums *s)
{
	if (s == NULL)
		return;
	sums_unload(s);
	base_close(s->base);
	run_cache_clear(&s->reader);
	coder_free(s->reader.coder);
	coder_free(s->writer.reader.coder);
	disk_free(s->own_disk);
	pthread_mutex_destroy(&s->lock);
	pthread_mutex_destroy(&s->writer.lock);
	explicit_bzero(s, sizeof(*s));
	free(s);
}
