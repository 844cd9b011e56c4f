/*
 * The table at the start of the reserve, the file that takes writes on a full disk, says which
 * pages belong to which file (natsd-js/store/FORMAT, section 12).
 *
 * There are two copies.  A commit writes the copy that may be outdated, syncs it, and then writes
 * the other, so a power cut leaves a whole table and damage to one copy loses nothing.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/reserve/reserve_priv.h"

#define MAGIC "NATSDOVF"
#define TABLE_VERSION 1u
#define HEAD_BYTES 32u
#define CHECK_BYTES 8u
#define FILE_BYTES 15u /* size of a file's entry without its path and pages */
#define PAGE_BYTES 8u
#define TABLE_PART 128u /* each copy of the table gets at least 1/128 of the reserve */
#define TABLE_BYTES_MAX (64u << 20)
#define FILE_PAGES_MAX (1u << 20) /* no file of a store exceeds 4 GiB */

uint32_t
table_bytes_for(uint64_t reserve_bytes)
{
	uint32_t bytes = DISK_PAGE;

	while (bytes < reserve_bytes / TABLE_PART && bytes < TABLE_BYTES_MAX)
		bytes *= 2;
	return (bytes);
}

static size_t
encoded_bytes(const struct reserve *r)
{
	size_t bytes = HEAD_BYTES + CHECK_BYTES;
	const struct held_file *f;

	TAILQ_FOREACH(f, &r->files, link)
		if (held_is_in_table(f))
			bytes += FILE_BYTES + strlen(f->path.text) + (size_t)f->pages * PAGE_BYTES;
	return (bytes);
}

/* Returns how many more pages the reserve's table can list.  Keeps back room for two more file
 * entries, which a rename may add. */
uint32_t
table_room(const struct reserve *r)
{
	size_t bytes = encoded_bytes(r) + 2 * (size_t)(FILE_BYTES + RESERVE_PATH_BYTES);

	return (bytes > r->table_bytes ? 0 : (uint32_t)((r->table_bytes - bytes) / PAGE_BYTES));
}

/* ---- writing ---- */

static void
encode_file(struct wr *out, const struct held_file *f)
{
	wr_u8(out, (uint8_t)f->kind);
	wr_str16(out, str_of(f->path.text));
	wr_u64(out, f->size);
	wr_u32(out, f->pages);
	for (uint32_t page = 0; page < f->slots_room; page++)
		if (f->slots[page] != 0) {
			wr_u32(out, page);
			wr_u32(out, f->slots[page]);
		}
}

static void
encode(struct reserve *r, uint8_t *to, size_t n)
{
	struct wr out = wr_of(to, n);
	const struct held_file *f;

	wr_bytes(&out, MAGIC, 8);
	wr_u32(&out, TABLE_VERSION);
	wr_u32(&out, r->table_bytes);
	wr_u64(&out, ++r->serial);
	wr_u64(&out, n);
	TAILQ_FOREACH(f, &r->files, link)
		if (held_is_in_table(f))
			encode_file(&out, f);
	wr_u64(&out, XXH3_64bits(to, wr_len(&out)));
}

/* A failed sync may mark pages clean without having written them.  Newly copied pages are made
 * dirty again, since they will override bytes that were durable in the real files. */
static void
write_fresh_pages_again(struct reserve *r)
{
	uint8_t page[DISK_PAGE];

	for (uint32_t slot = 0; slot < r->page_count; slot++)
		if (r->states[slot] == SLOT_FRESH && disk_read_all(r->below, r->handle, page, sizeof(page), (uint64_t)slot * DISK_PAGE) == 0)
			(void)disk_write_all(r->below, r->handle, page, sizeof(page), (uint64_t)slot * DISK_PAGE);
}

int
pages_sync(struct reserve *r)
{
	int error = sync_below(r, r->handle) == 0 ? 0 : errno;
	struct held_file *f;

	TAILQ_FOREACH(f, &r->files, link) {
		if (f->is_unsynced && error != 0)
			f->sync_error = error;
		f->is_unsynced = false;
	}
	if (error != 0)
		write_fresh_pages_again(r);
	return (error == 0 ? 0 : fail_with(error));
}

static int
write_copies(struct reserve *r, const uint8_t *table, size_t n)
{
	unsigned first = 1 - r->durable_copy;

	if (disk_write_all(r->below, r->handle, table, n, (uint64_t)first * r->table_bytes) != 0 || pages_sync(r) != 0)
		return (-1);
	(void)disk_write_all(r->below, r->handle, table, n, (uint64_t)r->durable_copy * r->table_bytes);
	r->durable_copy = first;
	return (0);
}

static int
write_table(struct reserve *r)
{
	size_t n = encoded_bytes(r);
	uint8_t *table;
	int result;

	if (n > r->table_bytes)
		return (fail_with(ENOSPC));
	if ((table = malloc(n)) == NULL)
		return (-1);
	encode(r, table, n);
	result = write_copies(r, table, n);
	free(table);
	if (result != 0)
		reserve_give_back(r);
	return (result);
}

static int
clear_page(struct reserve *r, uint32_t slot)
{
	static const uint8_t zeros[DISK_PAGE];

	return (disk_write_all(r->below, r->handle, zeros, sizeof(zeros), (uint64_t)slot * DISK_PAGE));
}

/*
 * Updates the states of the reserve's pages once a new table is durable.  Released pages are zeroed
 * and become free; they may hold an erased message, or one that is not encrypted with the current
 * key.
 */
static void
settle_slots(struct reserve *r)
{
	for (uint32_t slot = 0; slot < r->page_count; slot++)
		if (r->states[slot] == SLOT_RELEASED) {
			(void)clear_page(r, slot);
			r->states[slot] = SLOT_FREE;
		} else if (r->states[slot] == SLOT_FRESH) {
			r->states[slot] = SLOT_TAKEN;
		}
}

int
table_commit(struct reserve *r)
{
	int result = 0;

	held_sweep(r);
	if (r->handle < 0)
		return (0);
	if (r->is_table_outdated && (result = pages_sync(r)) == 0)
		result = write_table(r);
	r->owes_commit = result != 0;
	if (result == 0) {
		r->is_table_outdated = false;
		settle_slots(r);
	}
	reserve_update_status(r);
	return (result);
}

int
table_commit_soon(struct reserve *r)
{
	if (r->options.keeps_unsynced && r->is_table_outdated)
		return (table_commit(r));
	r->owes_commit |= r->is_table_outdated;
	reserve_update_status(r);
	return (0);
}

int
table_drop(struct reserve *r, struct held_file *const *files, unsigned count)
{
	enum held_kind before[DROP_MOST];
	int result;

	for (unsigned i = 0; i < count; i++) {
		before[i] = files[i]->kind;
		files[i]->kind = HELD_NOTHING;
		r->is_table_outdated = true;
	}
	result = table_commit(r);
	for (unsigned i = 0; i < count; i++)
		if (result != 0) {
			files[i]->kind = before[i];
		} else {
			held_release_pages(r, files[i], 0);
			files[i]->size = 0;
		}
	return (result != 0 ? -1 : table_commit(r));
}

/* Writes an empty table into the reserve.  The space for both copies of the table is zeroed first,
 * since it may still hold a table from an earlier use. */
int
table_begin(struct reserve *r)
{
	for (uint32_t slot = 0; slot < 2 * r->table_bytes / DISK_PAGE; slot++)
		if (clear_page(r, slot) != 0) {
			reserve_give_back(r);
			return (-1);
		}
	r->is_table_outdated = false;
	return (write_table(r));
}

/* ---- reading ---- */

struct copy {
	uint8_t *data; /* NULL: this copy of the table is missing or damaged */
	uint64_t bytes, serial;
	uint32_t table_bytes;
};

static bool
decode_head(const uint8_t head[HEAD_BYTES], struct copy *c)
{
	struct rd in = rd_of(head, HEAD_BYTES);
	bool is_known = str_eq(rd_bytes(&in, 8), STR(MAGIC)) && rd_u32(&in) == TABLE_VERSION;

	c->table_bytes = rd_u32(&in);
	c->serial = rd_u64(&in);
	c->bytes = rd_u64(&in);
	return (is_known && c->table_bytes >= DISK_PAGE && c->table_bytes <= TABLE_BYTES_MAX && c->table_bytes % DISK_PAGE == 0 &&
	    c->bytes >= HEAD_BYTES + CHECK_BYTES && c->bytes <= c->table_bytes);
}

static bool
verifies(const struct copy *c)
{
	struct rd in = rd_of(c->data + c->bytes - CHECK_BYTES, CHECK_BYTES);

	return (rd_u64(&in) == XXH3_64bits(c->data, (size_t)c->bytes - CHECK_BYTES));
}

static int
read_copy(struct reserve *r, uint64_t at, struct copy *c)
{
	uint8_t head[HEAD_BYTES] = { 0 };
	ssize_t got = disk_read(r->below, r->handle, head, sizeof(head), at);

	c->data = NULL;
	if (got < 0)
		return (-1);
	if (!decode_head(head, c) || (at != 0 && at != c->table_bytes))
		return (0);
	if ((c->data = malloc((size_t)c->bytes)) == NULL)
		return (-1);
	got = disk_read(r->below, r->handle, c->data, (size_t)c->bytes, at);
	if ((uint64_t)got != c->bytes || !verifies(c)) {
		free(c->data);
		c->data = NULL;
	}
	return (got < 0 ? -1 : 0);
}

/* Reads both copies of the reserve's table.  The first copy gives the offset of the second.  If it
 * is damaged, every possible offset is tried. */
static int
read_copies(struct reserve *r, struct copy copies[2])
{
	if (read_copy(r, 0, &copies[0]) != 0)
		return (-1);
	if (copies[0].data != NULL)
		return (read_copy(r, copies[0].table_bytes, &copies[1]));
	for (uint64_t at = DISK_PAGE; at <= TABLE_BYTES_MAX && copies[1].data == NULL; at *= 2)
		if (read_copy(r, at, &copies[1]) != 0)
			return (-1);
	return (0);
}

static bool
is_valid_path(struct str path)
{
	size_t begin = 0;

	for (size_t i = 0; i <= path.n; i++) {
		struct str name = { .p = path.p + begin, .n = i - begin };

		if (i < path.n && path.p[i] != '/' && path.p[i] != '\0')
			continue;
		if ((i < path.n && path.p[i] == '\0') || name.n == 0 || name.n > DISK_NAME_MAX || str_eq(name, STR(".")) ||
		    str_eq(name, STR("..")))
			return (false);
		begin = i + 1;
	}
	return (path.n < RESERVE_PATH_BYTES);
}

static int
decode_pages(struct reserve *r, struct held_file *f, struct rd *in)
{
	uint32_t least_page = 0;

	for (uint32_t count = rd_u32(in); count > 0; count--) {
		uint32_t page = rd_u32(in), slot = rd_u32(in);

		if (page < least_page || page >= FILE_PAGES_MAX || slot < 2 * r->table_bytes / DISK_PAGE || slot >= r->page_count ||
		    r->states[slot] != SLOT_FREE)
			return (fail_with(EILSEQ));
		if (held_set_slot(r, f, page, slot) != 0)
			return (-1);
		least_page = page + 1;
	}
	return (in->short_ ? fail_with(EILSEQ) : 0);
}

static int
decode_file(struct reserve *r, struct rd *in)
{
	struct reserve_path path = { "" };
	uint8_t kind = rd_u8(in);
	struct str text = rd_str16(in);
	uint64_t size = rd_u64(in);
	struct held_file *f;
	int result;

	if (in->short_ || kind == HELD_NOTHING || kind > HELD_REMOVED || !is_valid_path(text) ||
	    size > (uint64_t)FILE_PAGES_MAX * DISK_PAGE)
		return (fail_with(EILSEQ));
	memcpy(path.text, text.p, text.n);
	if (held_find(r, &path) != NULL)
		return (fail_with(EILSEQ));
	if ((f = held_use(r, &path)) == NULL)
		return (-1);
	f->kind = (enum held_kind)kind;
	f->is_folder = kind == HELD_FOLDER;
	f->size = size;
	result = decode_pages(r, f, in);
	held_unref(r, f);
	return (result);
}

static int
decode(struct reserve *r, const struct copy *c)
{
	struct rd in = rd_of(c->data + HEAD_BYTES, (size_t)c->bytes - HEAD_BYTES - CHECK_BYTES);

	r->table_bytes = c->table_bytes;
	r->serial = c->serial;
	while (rd_left(&in) > 0)
		if (decode_file(r, &in) != 0)
			return (-1);
	return (0);
}

int
table_load(struct reserve *r)
{
	struct copy copies[2] = { { .data = NULL } };
	int result = read_copies(r, copies);

	r->durable_copy = copies[0].data == NULL || (copies[1].data != NULL && copies[1].serial > copies[0].serial);
	if (result == 0)
		result = copies[r->durable_copy].data == NULL ? fail_with(EILSEQ) : decode(r, &copies[r->durable_copy]);
	free(copies[0].data);
	free(copies[1].data);
	return (result);
}
