#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define HANDLES 4096

unsigned rig_damage;
char rig_report[256];

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (!damage)
		return;
	rig_damage++;
	snprintf(rig_report, sizeof(rig_report), "%s", text);
}

struct store_options
rig_options(void)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 16u << 10;
	o.journal.segments = 6;
	o.block_bytes = 4096;
	o.large_bytes = 1500;
	o.thread = false;
	o.report = report;
	o.write_age_ns = 3600 * NS_PER_S;
	return (o);
}

struct store *
rig_open(struct disk *d)
{
	struct store_options o = rig_options();
	struct store *store;
	struct err err;

	store_test_coding(&o);
	rig_damage = 0;
	store = store_open(d, &o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

struct stream *
rig_make(struct store *store, const char *name)
{
	struct stream_identity c = { .account = STR("A"), .name = str_of(name), .created = 77 };
	struct stream *s;

	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	return (s);
}

struct stream *
rig_find(struct store *store, const char *name)
{
	struct stream *s = stream_find(store, STR("A"), str_of(name));

	ck_assert_ptr_nonnull(s);
	return (s);
}

void
rig_checkpoint(struct store *store)
{
	struct err err;

	if (store_checkpoint(store, &err) != RESULT_OK)
		ck_abort_msg("%s", err.text);
	store_run(store);
}

/* What the n-th message says. */
static struct str
payload(uint64_t seq, char text[80])
{
	return ((struct str){ .p = text, .n = (size_t)snprintf(text, 80,
	    "the payload of sequence %" PRIu64 ", of some length", seq) });
}

uint64_t
rig_put(struct store *store, struct stream *s)
{
	struct stream_state st;
	struct store_message m;
	char text[80];

	stream_state(s, &st);
	m = (struct store_message){ .subject = STR("s"), .time = 1,
		.payload = payload(st.last_seq + 1, text) };
	if (stream_append(s, &m, NULL) != RESULT_OK || store_wait(store, NULL) != RESULT_OK)
		return (0);
	return (m.seq);
}

bool
rig_load(struct stream *s, uint64_t seq)
{
	struct store_message m;
	char text[80];

	return (stream_load(s, seq, &m, NULL) == RESULT_OK && m.seq == seq &&
	    str_eq(m.payload, payload(seq, text)));
}

/* ---- the disk ---- */

struct rig_disk {
	struct disk disk;
	struct disk *below;
	char folders[200];
	int error;
	char deadly[DISK_NAME_MAX + 1];
	unsigned refused;
	char names[HANDLES][DISK_NAME_MAX + 1]; /* of folders, by handle; of a file that of its folder */
};

static struct rig_disk *
rig_of(struct disk *d)
{
	return ((struct rig_disk *)d);
}

/* Those of directories of disk_posix have a mark far above it. */
static char *
name_of(struct disk *d, int handle)
{
	return (rig_of(d)->names[handle % HANDLES]);
}

static bool
refuse(struct disk *d, int handle)
{
	struct rig_disk *x = rig_of(d);

	if (x->error == 0 || handle < 0 ||
	    name_of(d, handle)[0] == '\0' || strstr(x->folders, name_of(d, handle)) == NULL)
		return (false);
	x->refused++;
	errno = x->error;
	return (true);
}

#define BELOW (rig_of(d)->below)

static int
rig_disk_open(struct disk *d, int dir, const char *name, enum disk_open how)
{
	int handle;

	if (how != DISK_DIR && dir > 0 && rig_of(d)->deadly[0] != '\0' &&
	    strcmp(name_of(d, dir), rig_of(d)->deadly) == 0)
		(void)raise(SIGKILL);
	if (disk_open_creates(how) && refuse(d, dir))
		return (-1);
	handle = BELOW->ops->open(BELOW, dir, name, how);
	if (handle >= 0)
		snprintf(name_of(d, handle), DISK_NAME_MAX + 1, "%s",
		    how == DISK_DIR ? name : name_of(d, dir));
	return (handle);
}

static int
rig_disk_close(struct disk *d, int handle)
{
	return (BELOW->ops->close(BELOW, handle));
}

static ssize_t
rig_disk_pread(struct disk *d, int handle, void *p, size_t n, uint64_t at)
{
	return (BELOW->ops->pread(BELOW, handle, p, n, at));
}

static ssize_t
rig_disk_pwritev(struct disk *d, int handle, const struct iovec *iov, int n, uint64_t at)
{
	return (refuse(d, handle) ? -1 : BELOW->ops->pwritev(BELOW, handle, iov, n, at));
}

static int
rig_disk_sync(struct disk *d, int handle)
{
	return (refuse(d, handle) ? -1 : BELOW->ops->sync(BELOW, handle));
}

static int
rig_disk_truncate(struct disk *d, int handle, uint64_t bytes)
{
	return (refuse(d, handle) ? -1 : BELOW->ops->truncate(BELOW, handle, bytes));
}

static int
rig_disk_size(struct disk *d, int handle, uint64_t *bytes)
{
	return (BELOW->ops->size(BELOW, handle, bytes));
}

static int
rig_disk_rename(struct disk *d, int from_dir, const char *from, int to_dir, const char *to)
{
	return (refuse(d, to_dir) ? -1 : BELOW->ops->rename(BELOW, from_dir, from, to_dir, to));
}

static int
rig_disk_unlink(struct disk *d, int dir, const char *name, bool is_dir)
{
	return (refuse(d, dir) ? -1 : BELOW->ops->unlink(BELOW, dir, name, is_dir));
}

static int
rig_disk_mkdir(struct disk *d, int dir, const char *name)
{
	return (BELOW->ops->mkdir(BELOW, dir, name));
}

static int
rig_disk_list(struct disk *d, int dir, disk_list_fn *fn, void *arg)
{
	return (BELOW->ops->list(BELOW, dir, fn, arg));
}

static int
rig_disk_lock(struct disk *d, int handle)
{
	return (BELOW->ops->lock(BELOW, handle));
}

static int
rig_disk_space(struct disk *d, int dir, uint64_t *bytes)
{
	return (BELOW->ops->space(BELOW, dir, bytes));
}

static const struct disk_ops rig_ops = { .open = rig_disk_open, .close = rig_disk_close,
	.pread = rig_disk_pread, .pwritev = rig_disk_pwritev, .sync = rig_disk_sync,
	.truncate = rig_disk_truncate, .size = rig_disk_size, .rename = rig_disk_rename,
	.unlink = rig_disk_unlink, .mkdir = rig_disk_mkdir, .list = rig_disk_list,
	.lock = rig_disk_lock, .space = rig_disk_space };

struct rig_disk *
rig_disk(struct disk *below)
{
	struct rig_disk *x = calloc(1, sizeof(*x));

	ck_assert_ptr_nonnull(x);
	x->disk.ops = &rig_ops;
	x->below = below;
	return (x);
}

void
rig_disk_free(struct rig_disk *x)
{
	free(x);
}

struct disk *
rig_disk_of(struct rig_disk *x)
{
	return (&x->disk);
}

void
rig_disk_spoil(struct rig_disk *x, const char *folders, int error)
{
	snprintf(x->folders, sizeof(x->folders), "%s", folders);
	x->error = error;
}

void
rig_disk_deadly(struct rig_disk *x, const char *folder)
{
	snprintf(x->deadly, sizeof(x->deadly), "%s", folder);
}

unsigned
rig_disk_refused(const struct rig_disk *x)
{
	return (x->refused);
}
