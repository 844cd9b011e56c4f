#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/disk/bounded_read.h"
#include "common/disk/disk_coded_priv.h"

static struct coded *
coded_of(struct disk *disk)
{
	return ((struct coded *)disk);
}

#define BELOW (coded_of(disk)->below)

/* ---- handles ---- */

/* Where the file of a handle is noted; NULL: none of its page ever was coded. */
static _Atomic(struct coded_file *) *
slot_of(struct coded *c, int handle)
{
	unsigned page = (unsigned)handle / HANDLES_PAGE;
	struct handles *h = page < HANDLES_PAGES ?
	    atomic_load_explicit(&c->handles[page], memory_order_acquire) : NULL;

	return (h == NULL ? NULL : &h->of[(unsigned)handle % HANDLES_PAGE]);
}

struct coded_file *
coded_file_of(struct coded *c, int handle)
{
	_Atomic(struct coded_file *) *slot = slot_of(c, handle);

	return (slot == NULL ? NULL : atomic_load_explicit(slot, memory_order_acquire));
}

int
coded_file_put(struct coded *c, int handle, struct coded_file *f)
{
	unsigned page = (unsigned)handle / HANDLES_PAGE;

	if (page >= HANDLES_PAGES) {
		errno = EMFILE;
		return (-1);
	}
	if (slot_of(c, handle) == NULL) {
		struct handles *h = calloc(1, sizeof(*h));

		if (h == NULL)
			return (-1);
		atomic_store(&c->handles[page], h);
	}
	f->serial = ++c->serial;
	atomic_store(slot_of(c, handle), f);
	return (0);
}

void
coded_file_free(struct coded_file *f)
{
	if (f == NULL)
		return;
	view_free(&f->view);
	explicit_bzero(&f->key, sizeof(f->key));
	free(f);
}

/* ---- desks ---- */

static int
desk_furnish(struct desk *d)
{
	if (d->out == NULL)
		d->out = malloc(OUT_ROOM);
	if (d->plain == NULL)
		d->plain = malloc(FRAME_MAX);
	if (d->raw == NULL)
		d->raw = malloc(RAW_BYTES);
	if (d->coder == NULL)
		d->coder = coder_new();
	return (d->out == NULL || d->plain == NULL || d->raw == NULL || d->coder == NULL ? -1 : 0);
}

static void
desk_free(struct desk *d)
{
	coder_free(d->coder);
	free(d->out);
	free(d->plain);
	free(d->raw);
	free(d->frames);
	pthread_mutex_destroy(&d->lock);
}

void
coded_desk_forget(struct desk *d, uint64_t erasures)
{
	d->at = d->run_at = 0;
	d->raw_len = 0;
	d->erasures = erasures;
}

/* That which knows the file, or one that nobody uses. */
struct desk *
desk_take(struct coded *c, const struct coded_file *f)
{
	uint64_t erasures = atomic_load(&c->erasures);
	struct desk *d = NULL;

	for (unsigned i = 0; i < 2 * DESKS && d == NULL; i++) {
		struct desk *try = &c->desks[i % DESKS];

		if (pthread_mutex_trylock(&try->lock) != 0)
			continue;
		if (i < DESKS && try->serial != f->serial)
			pthread_mutex_unlock(&try->lock);
		else
			d = try;
	}
	if (d == NULL) {
		d = &c->desks[0];
		if (bounded_lock(&d->lock) != 0)
			return (NULL);
	}
	if (desk_furnish(d) != 0) {
		pthread_mutex_unlock(&d->lock);
		errno = ENOMEM;
		return (NULL);
	}
	if (d->serial != f->serial || d->erasures != erasures)
		coded_desk_forget(d, erasures);
	d->serial = f->serial;
	return (d);
}

void
desk_give(struct desk *d)
{
	int saved = errno;

	pthread_mutex_unlock(&d->lock);
	errno = saved;
}

/* ---- opening ---- */

/* The head of a file that is new or was emptied, with a salt of its own. */
int
coded_head_make(struct coded *c, int handle, struct coded_file *f)
{
	uint8_t bytes[CODED_START] = { 0 };

	f->head.cipher = c->keys.cipher;
	f->head.key = c->keys.cipher == CIPHER_NONE ? 0 : c->keys.list[0].id;
	if (coding_chance(f->head.salt, sizeof(f->head.salt)) != 0 ||
	    coding_file_key(&c->keys, f->head.cipher, f->head.key, f->head.salt, &f->key) != 0)
		return (-1);
	f->check = coded_check(&f->head);
	f->view.end = 0;
	coded_head_encode(bytes, &f->head);
	memcpy(bytes + CODED_COPY, bytes, CODED_HEAD);
	return (disk_write_all(c->below, handle, bytes, sizeof(bytes), 0));
}

/* 1: the file is coded; 0: not; -1: errno. */
static int
head_read(struct disk *below, int handle, struct coded_head *h)
{
	static const uint64_t places[] = { 0, CODED_COPY };
	uint8_t bytes[CODED_HEAD];
	ssize_t got;

	for (unsigned i = 0; i < 2; i++) {
		got = disk_read(below, handle, bytes, sizeof(bytes), places[i]);
		if (got < 0)
			return (-1);
		if (got == sizeof(bytes) && coded_head_decode(bytes, h) == 0)
			return (1);
	}
	return (0);
}

static int
open_known(struct coded *c, int handle, bool creates, bool packed)
{
	struct coded_file *f = calloc(1, sizeof(*f));
	int result = f == NULL ? -1 : 1;

	if (result == 1 && creates) {
		f->head.packed = packed;
		result = coded_head_make(c, handle, f) == 0 ? 1 : -1;
	} else if (result == 1) {
		result = head_read(c->below, handle, &f->head);
	}
	if (result == 1 && !creates &&
	    coding_file_key(&c->keys, f->head.cipher, f->head.key, f->head.salt, &f->key) != 0)
		result = -1;
	if (result == 1) {
		f->check = coded_check(&f->head);
		f->view.erasures = atomic_load(&c->erasures);
		result = coded_file_put(c, handle, f) == 0 ? 1 : -1;
	}
	if (result != 1)
		coded_file_free(f);
	return (result < 0 ? -1 : 0);
}

static int
coded_open(struct disk *disk, int dir, const char *name, enum disk_open how)
{
	struct coded *c = coded_of(disk);
	bool creates = disk_open_creates(how), packed = how == DISK_CREATE_PACKED;
	int handle, saved;

	if (how == DISK_DIR || !atomic_load(&c->looks) ||
	    (creates && !packed && c->keys.cipher == CIPHER_NONE))
		return (c->below->ops->open(c->below, dir, name, how));
	if (bounded_lock(&c->append) != 0)
		return (-1);
	handle = c->below->ops->open(c->below, dir, name, creates ? DISK_CREATE : how);
	if (handle >= 0 && open_known(c, handle, creates, packed) != 0) {
		saved = errno;
		c->below->ops->close(c->below, handle);
		/* One without its head would be taken for another kind. */
		if (creates)
			(void)c->below->ops->unlink(c->below, dir, name, false);
		handle = -1;
		errno = saved;
	}
	pthread_mutex_unlock(&c->append);
	return (handle);
}

static int
coded_close(struct disk *disk, int handle)
{
	struct coded *c = coded_of(disk);
	struct coded_file *f = coded_file_of(c, handle);

	if (f != NULL)
		atomic_store(slot_of(c, handle), NULL);
	coded_file_free(f);
	return (c->below->ops->close(c->below, handle));
}

int
disk_coded_peek(struct disk *below, int dir, const char *name, uint64_t *key)
{
	int handle = disk_open(below, dir, name, DISK_READ), result;
	struct coded_head h;

	if (handle < 0)
		return (-1);
	result = head_read(below, handle, &h);
	if (result == 1)
		*key = h.key;
	disk_close(below, handle);
	return (result);
}

/* ---- reading ---- */

struct reading {
	struct coded *c;
	struct desk *d;
	int handle;
	struct coded_file *f;
	uint64_t limit; /* of what was found in the desk's run: behind it newer frames count */
	bool damaged;
	uint64_t erasures; /* of the disk, when this try began */
};

/* The newest run before `before` that may have the byte, and where it ends.  Those that begin behind
 * it limit what is said of it.  1; 0: there is none; -1: errno. */
static int
run_find(struct reading *r, uint64_t at, uint64_t before, struct run *run, uint64_t *end)
{
	const struct view *v = &r->f->view;
	bool found = false;

	if (bounded_lock(&r->c->append) != 0)
		return (-1);
	for (unsigned i = v->count; i > 0 && !found; i--) {
		const struct run *x = &v->runs[i - 1];

		if (x->at >= before)
			continue;
		found = x->from <= at && x->to > at;
		*run = *x;
		*end = i < v->count ? v->runs[i].at : v->end;
		if (!found && x->from > at && x->from < r->limit)
			r->limit = x->from;
	}
	pthread_mutex_unlock(&r->c->append);
	return (found);
}

/* The newest of the first `upto` frames of the desk's run that says something of the byte; NULL. */
static const struct frame *
frame_find(const struct desk *d, uint64_t at, unsigned upto, uint64_t *limit)
{
	unsigned low = 0, high = upto, mid;

	if (d->in_order) {
		while (low < high) {
			mid = low + (high - low) / 2;
			if (d->frames[mid].from <= at)
				low = mid + 1;
			else
				high = mid;
		}
		if (low < upto && d->frames[low].from < *limit)
			*limit = d->frames[low].from;
		return (low > 0 && frame_to(&d->frames[low - 1]) > at ? &d->frames[low - 1] : NULL);
	}
	for (unsigned i = upto; i > 0; i--) {
		const struct frame *f = &d->frames[i - 1];

		if (f->from <= at && frame_to(f) > at)
			return (f);
		if (f->from > at && f->from < *limit)
			*limit = f->from;
	}
	return (NULL);
}

/* 1: the bytes of the frame are on the desk; 0: they are damaged; -1: errno. */
static int
frame_load(struct reading *r, const struct frame *f)
{
	struct desk *d = r->d;
	const uint8_t *stored;

	if (d->at == f->at)
		return (1);
	d->at = 0;
	stored = raw_get(r->c, d, r->handle, f->at + FRAME_HEAD, f->stored);
	if (stored == NULL && errno != 0)
		return (-1);
	if (stored == NULL || frame_open(d->coder, r->f, f, stored, d->plain) != 0) {
		r->damaged = true;
		return (0);
	}
	d->at = f->at;
	return (1);
}

/* Bytes from `at` on, as far as one frame of the desk's run has them; 0: none does. */
static ssize_t
run_read(struct reading *r, uint8_t *to, size_t n, uint64_t at)
{
	uint64_t limit = r->limit;
	const struct frame *f;
	int got;

	for (f = frame_find(r->d, at, r->d->frame_count, &limit); f != NULL;
	     f = frame_find(r->d, at, (unsigned)(f - r->d->frames), &limit)) {
		got = f->kind == FRAME_VOID ? 0 : frame_load(r, f);
		if (got < 0)
			return (-1);
		if (got == 0 && f->kind == FRAME_COPY)
			continue;
		if (limit > frame_to(f))
			limit = frame_to(f);
		if (n > limit - at)
			n = (size_t)(limit - at);
		if (got == 0)
			memset(to, 0, n);
		else
			memcpy(to, r->d->plain + (at - f->from), n);
		return ((ssize_t)n);
	}
	r->limit = limit;
	return (0);
}

/* The same, wherever they are; what nobody wrote is zeros. */
static ssize_t
piece_read(struct reading *r, uint8_t *to, size_t n, uint64_t at)
{
	uint64_t before = UINT64_MAX, end = 0;
	struct run run = { .at = 0 };
	ssize_t got;
	int found;

	r->limit = UINT64_MAX;
	while ((found = run_find(r, at, before, &run, &end)) != 0) {
		if (found < 0 || run_load(r->c, r->d, r->handle, r->f, run.at, end) != 0)
			return (-1);
		got = run_read(r, to, n, at);
		if (got != 0)
			return (got);
		before = run.at;
	}
	if (n > r->limit - at)
		n = (size_t)(r->limit - at);
	memset(to, 0, n);
	return ((ssize_t)n);
}

static ssize_t
read_once(struct reading *r, uint8_t *to, size_t n, uint64_t at)
{
	uint64_t size;
	size_t done = 0;
	ssize_t got;
	int bad;

	if (bounded_lock(&r->c->append) != 0)
		return (-1);
	r->erasures = atomic_load(&r->c->erasures);
	bad = view_refresh(r->c, r->d, r->handle, r->f);
	size = r->f->view.size;
	if (r->f->view.erasures != r->d->erasures)
		coded_desk_forget(r->d, r->f->view.erasures);
	pthread_mutex_unlock(&r->c->append);
	if (bad != 0)
		return (-1);
	if (at >= size)
		return (0);
	if (n > size - at)
		n = (size_t)(size - at);
	r->limit = 0;
	while (done < n) {
		/* Most go on in the same run. */
		got = at + done < r->limit && r->d->run_at != 0 ?
		    run_read(r, to + done, n - done, at + done) : 0;
		if (got == 0)
			got = piece_read(r, to + done, n - done, at + done);
		if (got < 0)
			return (-1);
		done += (size_t)got;
	}
	return ((ssize_t)done);
}

/* While something is erased its frame is neither old nor new: then a copy of it stands at the end. */
ssize_t
coded_read(struct coded *c, struct desk *d, int handle, struct coded_file *f, void *to, size_t n,
    uint64_t at)
{
	struct reading r = { .c = c, .d = d, .handle = handle, .f = f };
	bool again;
	ssize_t got;

	do {
		r.damaged = false;
		got = read_once(&r, to, n, at);
		again = false;
		if (r.damaged || got < 0) {
			if (bounded_reads_are_late() || bounded_lock(&c->append) != 0) {
				errno = ETIMEDOUT;
				return (-1);
			}
			again = atomic_load(&c->erasures) != r.erasures;
			pthread_mutex_unlock(&c->append);
		}
	} while (again);
	return (got);
}

static ssize_t
coded_pread(struct disk *disk, int handle, void *to, size_t n, uint64_t at)
{
	struct coded *c = coded_of(disk);
	struct coded_file *f = coded_file_of(c, handle);
	struct desk *d;
	ssize_t got;

	if (f == NULL)
		return (c->below->ops->pread(c->below, handle, to, n, at));
	d = desk_take(c, f);
	if (d == NULL)
		return (-1);
	got = coded_read(c, d, handle, f, to, n, at);
	desk_give(d);
	return (got);
}

/* ---- the table ---- */

static ssize_t
coded_pwritev_any(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	struct coded *c = coded_of(disk);
	struct coded_file *f = coded_file_of(c, handle);

	if (f == NULL)
		return (c->below->ops->pwritev(c->below, handle, iov, n, at));
	return (coded_write(c, handle, f, iov, n, at));
}

static ssize_t
coded_pwritev_direct(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	if (coded_file_of(coded_of(disk), handle) != NULL || BELOW->ops->pwritev_direct == NULL)
		return (coded_pwritev_any(disk, handle, iov, n, at));
	return (BELOW->ops->pwritev_direct(BELOW, handle, iov, n, at));
}

static int
coded_erase_any(struct disk *disk, int handle, const void *from, size_t n, uint64_t at)
{
	struct coded *c = coded_of(disk);
	struct coded_file *f = coded_file_of(c, handle);

	if (f == NULL)
		return (disk_erase(c->below, handle, from, n, at));
	return (coded_erase(c, handle, f, from, n, at));
}

static int
coded_push(struct disk *disk, int handle)
{
	return (disk_push(BELOW, handle));
}

static int
coded_sync(struct disk *disk, int handle)
{
	return (BELOW->ops->sync(BELOW, handle));
}

static int
coded_truncate_any(struct disk *disk, int handle, uint64_t bytes)
{
	struct coded *c = coded_of(disk);
	struct coded_file *f = coded_file_of(c, handle);

	if (f == NULL && (bytes > 0 || !atomic_load(&c->looks) || c->keys.cipher == CIPHER_NONE))
		return (c->below->ops->truncate(c->below, handle, bytes));
	return (bytes == 0 ? coded_empty(c, handle, f) : coded_truncate(c, handle, f, bytes));
}

static int
coded_size(struct disk *disk, int handle, uint64_t *bytes)
{
	struct coded *c = coded_of(disk);
	struct coded_file *f = coded_file_of(c, handle);
	struct desk *d;
	int result;

	if (f == NULL)
		return (c->below->ops->size(c->below, handle, bytes));
	d = desk_take(c, f);
	if (d == NULL)
		return (-1);
	if ((result = bounded_lock(&c->append)) == 0) {
		result = view_refresh(c, d, handle, f);
		*bytes = f->view.size;
		pthread_mutex_unlock(&c->append);
	}
	desk_give(d);
	return (result);
}

static int
coded_rename(struct disk *disk, int from_dir, const char *from, int to_dir, const char *to)
{
	return (BELOW->ops->rename(BELOW, from_dir, from, to_dir, to));
}

static int
coded_unlink(struct disk *disk, int dir, const char *name, bool is_dir)
{
	return (BELOW->ops->unlink(BELOW, dir, name, is_dir));
}

static int
coded_mkdir(struct disk *disk, int dir, const char *name)
{
	return (BELOW->ops->mkdir(BELOW, dir, name));
}

static int
coded_list(struct disk *disk, int dir, disk_list_fn *fn, void *arg)
{
	return (BELOW->ops->list(BELOW, dir, fn, arg));
}

static int
coded_lock(struct disk *disk, int handle)
{
	return (BELOW->ops->lock(BELOW, handle));
}

static int
coded_space(struct disk *disk, int dir, uint64_t *bytes)
{
	return (BELOW->ops->space(BELOW, dir, bytes));
}

static void
coded_free(struct disk *disk)
{
	struct coded *c = coded_of(disk);

	for (unsigned i = 0; i < DESKS; i++)
		desk_free(&c->desks[i]);
	for (unsigned i = 0; i < HANDLES_PAGES; i++)
		free(atomic_load(&c->handles[i]));
	pthread_mutex_destroy(&c->append);
	coding_keys_wipe(&c->keys);
	free(c);
}

static int
coded_map(struct disk *disk, int handle, size_t n, struct file_map *map)
{
	if (coded_file_of(coded_of(disk), handle) == NULL)
		return (disk_map(BELOW, handle, n, map));
	errno = ENOTSUP;
	return (-1);
}

static const struct disk_ops coded_ops = {
	.open = coded_open,
	.close = coded_close,
	.pread = coded_pread,
	.pwritev = coded_pwritev_any,
	.pwritev_direct = coded_pwritev_direct,
	.erase = coded_erase_any,
	.push = coded_push,
	.sync = coded_sync,
	.truncate = coded_truncate_any,
	.size = coded_size,
	.map = coded_map,
	.rename = coded_rename,
	.unlink = coded_unlink,
	.mkdir = coded_mkdir,
	.list = coded_list,
	.lock = coded_lock,
	.space = coded_space,
	.free = coded_free,
};

struct disk *
disk_coded(struct disk *below, const struct coding_keys *keys)
{
	struct coded *c = calloc(1, sizeof(*c));

	if (c == NULL)
		return (NULL);
	c->disk.ops = &coded_ops;
	c->below = below;
	c->keys = *keys;
	atomic_store(&c->looks, keys->cipher != CIPHER_NONE);
	pthread_mutex_init(&c->append, NULL);
	for (unsigned i = 0; i < DESKS; i++)
		pthread_mutex_init(&c->desks[i].lock, NULL);
	return (&c->disk);
}

void
disk_coded_look(struct disk *disk)
{
	atomic_store(&coded_of(disk)->looks, true);
}

void
disk_coded_keys(struct disk *disk, const struct coding_keys *keys)
{
	coded_of(disk)->keys = *keys;
}
