/*
 * Reads and writes files that are partly in the reserve.  A page in the reserve overrides the same
 * page of the real file.
 *
 * A page is copied to the reserve with its current content, and synced before the table lists it.
 * The reserve is a file set aside for writes on a full disk (reserve.h).
 */
#include "config.h"

#include <sys/param.h>

#include <stdlib.h>
#include <string.h>

#include "common/reserve/reserve_priv.h"

static uint32_t
slot_at(const struct held_file *f, uint64_t at)
{
	return (at / DISK_PAGE < f->slots_room ? f->slots[at / DISK_PAGE] : 0);
}

static uint64_t
place_of(const struct held_file *f, uint64_t at)
{
	return ((uint64_t)slot_at(f, at) * DISK_PAGE + at % DISK_PAGE);
}

/* How many of the n bytes at `at` one read or write can cover: they are either contiguous in the
 * reserve, or all outside it. */
static size_t
run_bytes(const struct held_file *f, uint64_t at, size_t n)
{
	size_t run = DISK_PAGE - at % DISK_PAGE;

	while (run < n && (slot_at(f, at) == 0 ? slot_at(f, at + run) == 0 : place_of(f, at + run) == place_of(f, at) + run))
		run += DISK_PAGE;
	return (MIN(run, n));
}

/* ---- reading ---- */

int
held_size(struct reserve *r, struct held_file *f, uint64_t *bytes)
{
	int real;

	*bytes = f->size;
	if (f->kind == HELD_WHOLE)
		return (0);
	if ((real = held_real(r, f)) < 0)
		return (errno == ENOENT ? 0 : -1);
	if (disk_size(r->below, real, bytes) != 0)
		return (-1);
	*bytes = MAX(*bytes, f->size);
	return (0);
}

/* Reads from the file on the underlying disk; bytes that it lacks read as zeros. */
static int
read_real(struct reserve *r, struct held_file *f, uint8_t *to, size_t n, uint64_t at)
{
	int real = f->kind == HELD_WHOLE ? fail_with(ENOENT) : held_real(r, f);
	ssize_t got = real >= 0 ? disk_read(r->below, real, to, n, at) : errno == ENOENT ? 0 : -1;

	if (got < 0)
		return (-1);
	memset(to + got, 0, n - (size_t)got);
	return (0);
}

ssize_t
held_read(struct reserve *r, struct held_file *f, void *to, size_t n, uint64_t at)
{
	uint64_t size;

	if (held_size(r, f, &size) != 0)
		return (-1);
	n = (size_t)MIN(n, size - MIN(at, size));
	for (size_t done = 0, run; done < n; done += run) {
		uint8_t *part = (uint8_t *)to + done;

		run = run_bytes(f, at + done, n - done);
		if ((slot_at(f, at + done) == 0 ? read_real(r, f, part, run, at + done) :
		    disk_read_all(r->below, r->handle, part, run, place_of(f, at + done))) != 0)
			return (-1);
	}
	return ((ssize_t)n);
}

/* ---- taking and releasing pages ---- */

static int
make_room_for_slots(struct held_file *f, uint32_t count)
{
	uint32_t room = MAX(count, 2 * f->slots_room), *slots;

	if (count <= f->slots_room)
		return (0);
	if ((slots = reallocarray(f->slots, room, sizeof(*slots))) == NULL)
		return (-1);
	memset(slots + f->slots_room, 0, (room - f->slots_room) * sizeof(*slots));
	f->slots = slots;
	f->slots_room = room;
	return (0);
}

int
held_set_slot(struct reserve *r, struct held_file *f, uint32_t page, uint32_t slot)
{
	if (make_room_for_slots(f, page + 1) != 0)
		return (-1);
	f->slots[page] = slot;
	f->pages++;
	r->states[slot] = SLOT_FRESH;
	return (0);
}

void
held_release_pages(struct reserve *r, struct held_file *f, uint32_t from)
{
	for (uint32_t page = from; page < f->slots_room; page++)
		if (f->slots[page] != 0) {
			r->states[f->slots[page]] = SLOT_RELEASED;
			f->slots[page] = 0;
			f->pages--;
		}
}

static uint32_t
next_free_slot(const struct reserve *r, uint32_t after)
{
	uint32_t slot = MAX(after + 1, 2 * r->table_bytes / DISK_PAGE);

	while (slot < r->page_count && r->states[slot] != SLOT_FREE)
		slot++;
	return (slot);
}

/* Copies the range's pages that are not yet in the reserve to its first free slots, in order.  The
 * caller then assigns the same slots. */
static int
copy_pages(struct reserve *r, struct held_file *f, uint64_t from, uint64_t end)
{
	uint8_t page[DISK_PAGE];
	uint32_t slot = 0;

	for (uint64_t at = from; at < end; at += DISK_PAGE) {
		if (slot_at(f, at) != 0)
			continue;
		slot = next_free_slot(r, slot);
		if (read_real(r, f, page, sizeof(page), at) != 0)
			return (-1);
		if (disk_write_all(r->below, r->handle, page, sizeof(page), (uint64_t)slot * DISK_PAGE) != 0) {
			reserve_give_back(r);
			return (-1);
		}
	}
	return (0);
}

int
held_take_pages(struct reserve *r, struct held_file *f, uint64_t from, uint64_t bytes)
{
	uint64_t end = from + bytes;
	uint32_t missing = 0, slot = 0;

	from -= from % DISK_PAGE;
	for (uint64_t at = from; at < end; at += DISK_PAGE)
		missing += slot_at(f, at) == 0;
	if (missing == 0)
		return (0);
	reserve_update_status(r);
	/* If space is short, commit the reserve's table: only then can released pages be reused. */
	if ((uint64_t)missing * DISK_PAGE > r->free_bytes && table_commit(r) != 0)
		return (-1);
	if ((uint64_t)missing * DISK_PAGE > r->free_bytes)
		return (fail_with(ENOSPC));
	if (make_room_for_slots(f, (uint32_t)howmany(end, DISK_PAGE)) != 0 || copy_pages(r, f, from, end) != 0)
		return (-1);
	for (uint64_t at = from; at < end; at += DISK_PAGE)
		if (slot_at(f, at) == 0)
			(void)held_set_slot(r, f, (uint32_t)(at / DISK_PAGE), slot = next_free_slot(r, slot));
	if (f->kind == HELD_NOTHING)
		f->kind = HELD_PAGES;
	r->is_table_outdated = true;
	return (0);
}

/* ---- writing ---- */

static int
write_held_pages(struct reserve *r, struct held_file *f, const uint8_t *from, size_t n, uint64_t at)
{
	for (size_t done = 0, run; done < n; done += run) {
		run = run_bytes(f, at + done, n - done);
		if (slot_at(f, at + done) == 0)
			continue;
		f->is_unsynced = true;
		if (disk_write_all(r->below, r->handle, from + done, run, place_of(f, at + done)) != 0) {
			reserve_give_back(r);
			return (-1);
		}
	}
	return (0);
}

/*
 * Writes to the real file on the underlying disk.  Returns the bytes written, -1 on error, or 0
 * (with the reason in errno) if the data must go to the reserve instead.  The result is always 0 if
 * the reserve holds the whole file (HELD_WHOLE).  The outdated real file is written even then, so
 * that erased data does not survive in it.
 */
static ssize_t
write_real(struct reserve *r, struct held_file *f, const struct iovec *iov, int n, uint64_t at)
{
	int real = held_real(r, f);
	ssize_t put = real < 0 ? -1 : r->below->ops->pwritev(r->below, real, iov, n, at);

	if (f->kind == HELD_WHOLE || (put < 0 && (errno == ENOENT || is_lack_of_space(errno))))
		return (0);
	return (put);
}

static int
extend_into_reserve(struct reserve *r, struct held_file *f, uint64_t at, size_t bytes)
{
	if ((f->kind == HELD_NOTHING && reserve_begin_use(r) != 0) || held_take_pages(r, f, at, bytes) != 0)
		return (-1);
	r->is_table_outdated |= at + bytes > f->size;
	f->size = MAX(f->size, at + bytes);
	return (table_commit_soon(r));
}

ssize_t
held_write(struct reserve *r, struct held_file *f, const struct iovec *iov, int n, uint64_t at)
{
	ssize_t put = write_real(r, f, iov, n, at);
	bool exceeds_quota = put == 0 && errno == EDQUOT;
	size_t bytes = 0;

	if (put < 0)
		return (-1);
	for (int i = 0; i < n; i++)
		bytes += iov[i].iov_len;
	if (put > 0)
		bytes = (size_t)put;
	else if (bytes > 0 && extend_into_reserve(r, f, at, bytes) != 0)
		return (exceeds_quota && errno == ENOSPC ? fail_with(EDQUOT) : -1);
	for (size_t done = 0; done < bytes; done += iov->iov_len, iov++)
		if (write_held_pages(r, f, iov->iov_base, MIN(iov->iov_len, bytes - done), at + done) != 0)
			return (-1);
	return ((ssize_t)bytes);
}

static int
truncate_real(struct reserve *r, struct held_file *f, uint64_t bytes)
{
	int real = f->kind == HELD_WHOLE ? fail_with(ENOENT) : held_real(r, f);
	uint64_t size = UINT64_MAX;

	if (real < 0)
		return (errno == ENOENT ? 0 : -1);
	if (f->kind != HELD_NOTHING && disk_size(r->below, real, &size) != 0)
		return (-1);
	return (bytes < size ? disk_truncate(r->below, real, bytes) : 0);
}

int
held_truncate(struct reserve *r, struct held_file *f, uint64_t bytes)
{
	static const uint8_t zeros[DISK_PAGE];

	if (truncate_real(r, f, bytes) != 0)
		return (-1);
	if (f->kind == HELD_NOTHING)
		return (0);
	held_release_pages(r, f, (uint32_t)MIN(howmany(bytes, DISK_PAGE), UINT32_MAX));
	f->size = bytes;
	r->is_table_outdated = true;
	if (table_commit(r) != 0)
		return (-1);
	return (write_held_pages(r, f, zeros, DISK_PAGE - bytes % DISK_PAGE, bytes));
}

int
held_sync(struct reserve *r, struct held_file *f)
{
	int real = held_real(r, f), result, error;

	if (real >= 0 ? sync_below(r, real) != 0 : errno != ENOENT)
		return (-1);
	result = table_commit(r);
	if (f->is_unsynced)
		(void)pages_sync(r);
	error = f->sync_error;
	f->sync_error = 0;
	return (error != 0 ? fail_with(error) : result);
}
