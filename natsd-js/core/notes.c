#include "config.h"

#include "common/base/cursor.h"
#include "common/base/mono.h"
#include "natsd-js/core/must.h"
#include "natsd-js/core/notes.h"

#define NOTES_FILE "notes" /* a row of str32; a crash may cut the last one short */
#define FILE_MAX ((size_t)512 << 20)
#define GROWTH_BYTES ((size_t)256 << 10)

static void
encode(struct buf *to, struct str note)
{
	size_t bytes = sizeof(uint32_t) + note.n;
	struct wr out = wr_of(must_have(buf_room(to, bytes)), bytes);

	wr_str32(&out, note);
	to->len += bytes;
}

/* Also rewrites the file without the expired notes; `read` may be NULL. */
void
notes_load(struct notes *all, note_reader *read, void *arg)
{
	size_t bytes = 0;
	uint8_t *file = disk_load(all->disk, DISK_ROOT, NOTES_FILE, FILE_MAX, &bytes);
	int64_t now = mono_now().ns, until;
	struct buf kept = BUF_UNBOUNDED;
	struct str note;
	struct err err;

	if (file == NULL)
		return;
	for (struct rd in = rd_of(file, bytes); (note = rd_str32(&in)).n >= sizeof(until);) {
		memcpy(&until, note.p, sizeof(until));
		if (until > now)
			encode(&kept, note);
		if (until > now && read != NULL)
			read(arg, note);
	}
	if (kept.len == 0 ||
	    disk_replace(all->disk, DISK_ROOT, NOTES_FILE, kept.data, kept.len, &err) != 0) {
		(void)disk_unlink(all->disk, DISK_ROOT, NOTES_FILE);
		kept.len = 0;
	}
	all->bytes = all->compacted_bytes = kept.len;
	buf_free(&kept);
	free(file);
}

void
notes_add(struct notes *all, struct str note)
{
	int file = disk_open(all->disk, DISK_ROOT, NOTES_FILE, DISK_WRITE);
	struct buf record = BUF_UNBOUNDED;
	struct err err;

	if (file < 0)
		file = disk_open(all->disk, DISK_ROOT, NOTES_FILE, DISK_CREATE);
	encode(&record, note);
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
		notes_load(all, NULL, NULL);
}
