#include "config.h"

#include "common/base/cursor.h"
#include "common/base/mono.h"
#include "common/base/must.h"
#include "natsd-js/core/memos.h"

#define FILE_MAX ((size_t)512 << 20)
#define GROWTH_BYTES ((size_t)256 << 10)

/*
 * The file is a sequence of memos, each with a 32-bit length; a crash may cut the last one short.
 */
static void
encode(struct buf *to, struct str memo)
{
	size_t bytes = sizeof(uint32_t) + memo.n;
	struct wr out = wr_of(must_have(buf_room(to, bytes)), bytes);

	wr_str32(&out, memo);
	to->len += bytes;
}

static int64_t
track_expiry(struct memos *all, struct str memo)
{
	int64_t until;

	memcpy(&until, memo.p, sizeof(until));
	if (until > all->last_expiry)
		all->last_expiry = until;
	return (until);
}

/* Calls `read`, unless NULL, for each unexpired record, and rewrites the file without the
 * others. */
void
memos_load(struct memos *all, memo_reader *read, void *arg)
{
	size_t bytes = 0;
	uint8_t *file = disk_load(all->disk, DISK_ROOT, all->file, FILE_MAX, &bytes);
	int64_t now = all->has_own_clock ? all->clock : mono_now().ns, until;
	struct buf kept = BUF_UNBOUNDED;
	struct str memo;
	struct err err;

	if (file == NULL)
		return;
	for (struct rd in = rd_of(file, bytes); (memo = rd_str32(&in)).n >= sizeof(until);) {
		until = track_expiry(all, memo);
		if (until > now)
			encode(&kept, memo);
		if (until > now && read != NULL)
			read(arg, memo);
	}
	if (kept.len == 0 ||
	    disk_replace(all->disk, DISK_ROOT, all->file, kept.data, kept.len, &err) != 0) {
		(void)disk_unlink(all->disk, DISK_ROOT, all->file);
		kept.len = 0;
	}
	all->bytes = all->compacted_bytes = kept.len;
	buf_free(&kept);
	free(file);
}

void
memos_add(struct memos *all, struct str memo)
{
	int file = disk_open(all->disk, DISK_ROOT, all->file, DISK_WRITE);
	struct buf record = BUF_UNBOUNDED;
	struct err err;

	if (file < 0)
		file = disk_open(all->disk, DISK_ROOT, all->file, DISK_CREATE);
	(void)track_expiry(all, memo);
	encode(&record, memo);
	if (file >= 0 && disk_write_all(all->disk, file, record.data, record.len, all->bytes) == 0) {
		all->bytes += record.len;
	} else {
		err_sys(&err, "JetStream cannot write to its volatile store");
		log_warn("%s", err.text);
		if (file >= 0)
			(void)disk_truncate(all->disk, file, all->bytes);
	}
	disk_close(all->disk, file);
	buf_free(&record);
	if (all->bytes > 2 * all->compacted_bytes + GROWTH_BYTES)
		memos_load(all, NULL, NULL);
}

void
memos_advance(struct memos *all, int64_t clock)
{
	all->clock = clock;
	if (all->bytes > 0 && all->last_expiry <= clock && disk_unlink(all->disk, DISK_ROOT, all->file) == 0)
		all->bytes = all->compacted_bytes = 0;
}
