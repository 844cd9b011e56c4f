/*
 * Segments: made of zeros, written once, used again.
 */
#include "config.h"

#include <sys/param.h>

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/journal/journal_priv.h"

#define FILL_BYTES (256u << 10)
#define LARGE_COMMIT (128u << 10) /* writing so many zeros costs as much as a sync of the metadata */
#define GROWTH 4u
#define SLACK_MOST (1u << 20)
#define SPARE_SEGMENTS 2u /* of the first size: a start on a full disk needs them */

static const uint8_t zeros[FILL_BYTES];

void
segment_name(char name[JOURNAL_NAME_BYTES], uint32_t slot)
{
	snprintf(name, JOURNAL_NAME_BYTES, "%08x.jnl", slot);
}

static int
hex_digit(char c)
{
	if (c >= '0' && c <= '9')
		return (c - '0');
	if (c >= 'a' && c <= 'f')
		return (c - 'a' + 10);
	return (-1);
}

bool
segment_name_parse(const char *name, uint32_t *slot)
{
	int digit;

	*slot = 0;
	for (unsigned i = 0; i < 8; i++) {
		digit = hex_digit(name[i]);
		if (digit < 0)
			return (false);
		*slot = *slot << 4 | (uint32_t)digit;
	}
	return (strcmp(name + 8, ".jnl") == 0);
}

/* Its file stays until a larger spare exists: another program may take the space that its removal frees. */
static bool
is_too_small(const struct journal *j, const struct segment *s)
{
	return (s->state == SEGMENT_FREE && s->bytes < j->size);
}

void
segment_count_free(struct journal *j)
{
	unsigned files = 0, free_files = 0;
	uint64_t bytes = 0, spare_bytes = 0;

	for (unsigned i = 0; i < j->segment_count; i++) {
		bytes += j->segments[i].state != SEGMENT_NONE ? j->segments[i].bytes : 0;
		spare_bytes += j->segments[i].state == SEGMENT_FREE ? segment_size_for(j, 0) : 0;
		if (is_too_small(j, &j->segments[i]))
			continue;
		files += j->segments[i].state != SEGMENT_NONE;
		free_files += j->segments[i].state == SEGMENT_FREE;
	}
	if (files < j->options.segments && !j->no_room)
		free_files += j->options.segments - files;
	atomic_store(&j->free_segments, free_files);
	atomic_store(&j->bytes, bytes);
	atomic_store(&j->spare_bytes, spare_bytes);
}

static int
write_parts(const struct journal *j, int handle, struct iovec *iov, int n, uint64_t at)
{
	if (journal_writes_directly(j))
		return (disk_writev_direct(j->disk, handle, iov, n, at));
	return (disk_writev_all(j->disk, handle, iov, n, at));
}

/* Copies the last n bytes of the vector that ends at `end`. */
static void
copy_end(uint8_t *to, const struct iovec *end, size_t n)
{
	while (n > 0) {
		const struct iovec *part = --end;
		size_t take = MIN(part->iov_len, n);

		n -= take;
		if (take > 0)
			memcpy(to + n, (const uint8_t *)part->iov_base + part->iov_len - take, take);
	}
}

/*
 * A direct write covers whole pages.  It repeats the earlier commits of its first page unchanged, as the
 * page cache would, so whichever of its sectors a power cut keeps, those commits stay intact.
 */
int
segment_append(struct journal *j, struct iovec *iov, int n)
{
	const struct segment *s = j->active;
	uint64_t at = s->head_due ? 0 : j->at, end = at;
	uint8_t before[DISK_PAGE];

	if (!journal_writes_directly(j))
		return (write_parts(j, s->handle, iov, n, at));
	for (int i = 0; i < n; i++)
		end += iov[i].iov_len;
	iov[-1] = disk_part(memcpy(before, j->page, at % DISK_PAGE), at % DISK_PAGE);
	iov[n] = disk_part(zeros, (size_t)(MIN(journal_pad(end, DISK_PAGE), s->bytes) - end));
	copy_end(j->page, iov + n, end % DISK_PAGE);
	return (write_parts(j, s->handle, iov - 1, n + 2, at - at % DISK_PAGE));
}

static int
fill(const struct journal *j, int handle, uint64_t bytes)
{
	for (uint64_t at = 0; at < bytes; at += FILL_BYTES) {
		struct iovec part = disk_part(zeros, (size_t)MIN(bytes - at, FILL_BYTES));

		if (write_parts(j, handle, &part, 1, at) != 0)
			return (-1);
	}
	return (disk_sync(j->disk, handle));
}

/*
 * The first write to space that is only allocated changes the file's metadata, which makes its sync slower.
 * Zeros are written to avoid that only where many small commits are synced.
 */
static bool
wants_zeros(const struct journal *j)
{
	return (j->options.policy == JOURNAL_DURABLE && j->usual_bytes < LARGE_COMMIT);
}

/*
 * Gives a new file its space.  A large one gets its zeros later, between commits.
 * One that is needed is written even if it cannot be allocated, since a disk with a reserve then takes it.
 */
static int
provide(const struct journal *j, int handle, uint64_t bytes, bool is_needed, uint64_t *unwritten)
{
	*unwritten = 0;
	if (wants_zeros(j) && bytes <= FILL_BYTES)
		return (fill(j, handle, bytes));
	if (disk_allocate(j->disk, handle, bytes) != 0)
		return (errno == ENOTSUP || (is_needed && (errno == ENOSPC || errno == EDQUOT)) ? fill(j, handle, bytes) : -1);
	*unwritten = bytes;
	return (disk_sync(j->disk, handle));
}

/* Overwrites the part that was used. */
static int
clear(struct journal *j, struct segment *s)
{
	if (fill(j, s->handle, s->bytes - s->zeros) != 0)
		return (-1);
	s->zeros = s->bytes;
	return (0);
}

int
segment_blank_fill(struct journal *j, struct segment *s, struct err *err)
{
	uint32_t size = segment_size_for(j, s->bytes);

	if (s->bytes != size)
		s->zeros = 0;
	s->bytes = size;
	if (clear(j, s) != 0) {
		s->state = SEGMENT_ALIEN;
		return (err_sys(err, "fill journal segment %08x", s->slot));
	}
	s->state = SEGMENT_FREE;
	return (0);
}

static uint32_t
slot_unused(const struct journal *j)
{
	uint32_t slot = 0;

	for (unsigned i = 0; i < j->segment_count;) {
		if (j->segments[i].state != SEGMENT_NONE && j->segments[i].slot == slot) {
			slot++;
			i = 0;
		} else {
			i++;
		}
	}
	return (slot);
}

static void
segment_forget(struct journal *j, struct segment *s)
{
	char name[JOURNAL_NAME_BYTES];

	segment_name(name, s->slot);
	disk_close(j->disk, s->handle);
	s->handle = -1;
	s->state = SEGMENT_BROKEN;
	s->last = 0;
	/* One that stays is tried again; it holds nothing that counts. */
	if (disk_unlink(j->disk, j->dir, name) != 0)
		return;
	s->state = SEGMENT_NONE;
	s->wipe = 0;
}

/* It gets its name when it is filled: a segment without its bytes is damage, not an accident of ours. */
static int
segment_make(struct journal *j, struct segment *s, bool is_needed, struct err *err)
{
	char name[JOURNAL_NAME_BYTES], fresh[JOURNAL_NAME_BYTES];
	uint32_t slot = slot_unused(j);
	uint64_t unwritten;
	int handle;

	segment_name(name, slot);
	snprintf(fresh, sizeof(fresh), "%08x.new", slot);
	if (disk_unlink(j->disk, j->dir, fresh) != 0 && errno != ENOENT)
		return (err_sys(err, "remove journal segment %s", fresh));
	handle = disk_open(j->disk, j->dir, fresh, DISK_CREATE);
	if (handle < 0)
		return (err_sys(err, "create journal segment %s", fresh));
	if (provide(j, handle, j->size, is_needed, &unwritten) != 0 ||
	    disk_rename(j->disk, j->dir, fresh, j->dir, name) != 0 ||
	    disk_sync(j->disk, j->dir) != 0) {
		err_sys(err, "fill journal segment %s", name);
		disk_close(j->disk, handle);
		/* What is left holds nothing that counts. */
		(void)disk_unlink(j->disk, j->dir, fresh);
		(void)disk_unlink(j->disk, j->dir, name);
		return (-1);
	}
	*s = (struct segment){ .state = SEGMENT_FREE, .slot = slot, .handle = handle,
		.bytes = j->size, .zeros = j->size, .unwritten = unwritten };
	return (0);
}

int
segment_replace(struct journal *j, struct segment *s, const uint8_t *data, size_t n, struct err *err)
{
	char name[JOURNAL_NAME_BYTES], fresh[JOURNAL_NAME_BYTES];
	int handle;

	segment_name(name, s->slot);
	snprintf(fresh, sizeof(fresh), "%08x.new", s->slot);
	(void)disk_unlink(j->disk, j->dir, fresh);
	handle = disk_open(j->disk, j->dir, fresh, DISK_CREATE);
	if (handle < 0)
		return (err_sys(err, "create journal segment %s", fresh));
	if (fill(j, handle, s->bytes) != 0 || disk_write_all(j->disk, handle, data, n, 0) != 0 ||
	    disk_sync(j->disk, handle) != 0 || disk_rename(j->disk, j->dir, fresh, j->dir, name) != 0 ||
	    disk_sync(j->disk, j->dir) != 0) {
		err_sys(err, "copy journal segment %s", name);
		disk_close(j->disk, handle);
		(void)disk_unlink(j->disk, j->dir, fresh);
		return (-1);
	}
	disk_close(j->disk, s->handle);
	s->handle = handle;
	s->zeros = s->bytes - n;
	return (0);
}

static struct segment *
table_extend(struct journal *j)
{
	ptrdiff_t active = j->active == NULL ? -1 : j->active - j->segments;
	struct segment *table = calloc(j->segment_count + 1, sizeof(*table));

	if (table == NULL)
		return (NULL);
	memcpy(table, j->segments, j->segment_count * sizeof(*table));
	free(j->segments);
	j->segments = table;
	j->active = active < 0 ? NULL : &table[active];
	return (&table[j->segment_count++]);
}

/* Writers count each spare as room for a commit, so the files must not outnumber the segments that may be in use. */
static void
forget_replaced(struct journal *j)
{
	unsigned files = 0;

	for (unsigned i = 0; i < j->segment_count; i++)
		files += j->segments[i].state != SEGMENT_NONE;
	for (unsigned i = 0; i < j->segment_count && files > j->options.segments; i++)
		if (is_too_small(j, &j->segments[i])) {
			segment_forget(j, &j->segments[i]);
			files--;
		}
}

/* The owner's margin is meant for segments of the smallest size. */
static bool
disk_has_room(const struct journal *j)
{
	uint64_t room, margin = j->size > segment_size_for(j, 0) ? atomic_load(&j->leave_free) : 0;

	return (disk_space(j->disk, j->dir, &room) != 0 || room >= j->size + margin);
}

/*
 * A file more, if the options allow one; or one in place of a spare that is too small.  On a full disk it is only tried if it
 * `is_needed`, and the journal then makes do with as few as it can.
 */
static struct segment *
segment_grow(struct journal *j, unsigned extra, bool is_needed, struct err *err)
{
	bool is_made;
	struct segment *none = NULL;
	unsigned files = 0;

	for (unsigned i = 0; i < j->segment_count; i++) {
		if (j->segments[i].state == SEGMENT_NONE)
			none = &j->segments[i];
		else
			files += !is_too_small(j, &j->segments[i]);
	}
	if (files >= j->options.segments + extra) {
		errno = ENOSPC;
		err_sys(err, "all %u journal segments are in use", files);
		return (NULL);
	}
	if (none == NULL && (none = table_extend(j)) == NULL) {
		err_sys(err, "add a journal segment");
		return (NULL);
	}
	j->no_room = !disk_has_room(j);
	errno = ENOSPC;
	err_sys(&j->no_room_why, "add a journal segment");
	is_made = (!j->no_room || is_needed) && segment_make(j, none, is_needed, &j->no_room_why) == 0;
	j->no_room |= !is_made;
	if (!is_made && err != NULL)
		*err = j->no_room_why;
	if (is_made)
		forget_replaced(j);
	return (is_made ? none : NULL);
}

static struct segment *
segment_free_one(struct journal *j)
{
	for (unsigned i = 0; i < j->segment_count; i++)
		if (j->segments[i].state == SEGMENT_FREE &&
		    j->segments[i].bytes >= j->size)
			return (&j->segments[i]);
	return (NULL);
}

static unsigned
count_segments(const struct journal *j, uint64_t least, uint64_t most, bool only_free)
{
	unsigned n = 0;

	for (const struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		n += s->bytes >= least && s->bytes <= most && (s->state == SEGMENT_FREE ||
		    (!only_free && (s->state == SEGMENT_ACTIVE || s->state == SEGMENT_FULL)));
	return (n);
}

/* A large segment is ready, or enough small ones. */
static bool
has_spares(struct journal *j)
{
	if (segment_free_one(j) == NULL)
		return (false);
	if (j->no_room)
		return (journal_free_segments(j) >= SPARE_SEGMENTS);
	return (j->size != j->options.first_bytes || j->options.policy == JOURNAL_NONE ||
	    count_segments(j, j->size, UINT64_MAX, true) >= MIN(SPARE_SEGMENTS, journal_free_segments(j)));
}

/* Those that hold nothing, and could not be removed before. */
static void
forget_broken(struct journal *j)
{
	for (struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		if (s->state == SEGMENT_BROKEN && s->last == 0) {
			segment_forget(j, s);
			segment_count_free(j);
		}
}

static void
forget_too_small(struct journal *j)
{
	for (struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		if (is_too_small(j, s)) {
			segment_forget(j, s);
			segment_count_free(j);
		}
}

/* Writes one piece of a spare segment's zeros.  false: none is wanted. */
static bool
fill_piece(struct journal *j, struct segment *s)
{
	size_t bytes = (size_t)MIN(s->unwritten, FILL_BYTES);
	struct iovec piece = disk_part(zeros, bytes);
	uint64_t at = s->bytes - s->unwritten;

	if (bytes == 0 || !wants_zeros(j))
		return (false);
	s->unwritten -= bytes;
	/* After a failure it still reads as zeros, and a lasting fault shows with its first commit. */
	if (write_parts(j, s->handle, &piece, 1, at) != 0 || disk_sync(j->disk, s->handle) != 0)
		s->unwritten = 0;
	return (true);
}

bool
segment_prepare(struct journal *j)
{
	bool made;

	forget_broken(j);
	if (has_spares(j)) {
		forget_too_small(j);
		return (fill_piece(j, segment_free_one(j)));
	}
	if (j->no_room)
		j->size = segment_size_for(j, 0);
	made = segment_grow(j, 0, j->size == segment_size_for(j, 0), NULL) != NULL;
	segment_count_free(j);
	return (made);
}

static bool
frees_another(const struct journal *j)
{
	uint64_t released = atomic_load(&j->released);

	for (unsigned i = 0; i < j->segment_count; i++)
		if (j->segments[i].state != SEGMENT_FREE && j->segments[i].state != SEGMENT_NONE &&
		    j->segments[i].last != 0 && j->segments[i].last <= released)
			return (true);
	return (false);
}

/*
 * Writers cannot foresee that a fault or a restart ends a segment, and release nothing until their commits
 * are done.  Such segments therefore slow them down through journal_free_segments(), but refuse no commit.
 */
static unsigned
count_ended_early(const struct journal *j)
{
	unsigned n = 0;

	for (const struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		n += s->state == SEGMENT_BROKEN || (s->state == SEGMENT_FULL && !s->ours);
	return (n);
}

/* On a full disk: tries for a new segment, and for as many as the spares lack, which a reserve may take. */
static void
restore_spares(struct journal *j, unsigned extra)
{
	while (segment_grow(j, extra, journal_free_segments(j) < SPARE_SEGMENTS, NULL) != NULL) {
		segment_count_free(j);
		if (journal_free_segments(j) >= SPARE_SEGMENTS)
			break;
	}
}

static bool
has_two_left(const struct journal *j, unsigned ended_early)
{
	unsigned used = 0;

	for (const struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		used += s->state != SEGMENT_NONE && s->state != SEGMENT_FREE;
	return (journal_free_segments(j) >= 2 || (!j->no_room && used + 2 <= j->options.segments + ended_early));
}

/* A full disk may have or take a smaller one.  Only then do the spares that cannot hold the commit give up their space. */
static struct segment *
find_or_make(struct journal *j, uint32_t least, unsigned extra, struct err *err)
{
	struct segment *s;

	if ((s = segment_free_one(j)) != NULL || (s = segment_grow(j, extra, false, err)) != NULL || !j->no_room)
		return (s);
	j->size = least;
	if ((s = segment_free_one(j)) != NULL || (s = segment_grow(j, extra, true, err)) != NULL)
		return (s);
	forget_too_small(j);
	return (segment_grow(j, extra, true, err));
}

/* The last free segment is for a commit that says what was released: else that could never be said
 * and the journal were full for good. */
static struct segment *
segment_take(struct journal *j, uint32_t least, struct err *err)
{
	unsigned ended_early;

	forget_broken(j);
	ended_early = count_ended_early(j);
	segment_count_free(j); /* a larger commit may have made the spares too small */
	if (j->no_room)
		restore_spares(j, ended_early);
	segment_count_free(j);
	if (!has_two_left(j, ended_early) && !frees_another(j) && !atomic_load(&j->use_last)) {
		errno = ENOSPC;
		if (!j->no_room)
			err_sys(err, "all %u journal segments are in use", j->options.segments);
		else if (err != NULL) /* there could be more of them */
			*err = j->no_room_why;
		return (NULL);
	}
	return (find_or_make(j, least, ended_early + JOURNAL_EXTRA_SEGMENTS, err));
}

uint32_t
journal_segment_for(uint64_t bytes, uint32_t most)
{
	uint32_t size = JOURNAL_SEGMENT_MIN;

	while (2 * (uint64_t)size <= bytes && 2 * size <= most)
		size *= 2;
	return (size);
}

uint32_t
segment_size_for(const struct journal *j, uint64_t n)
{
	uint32_t most = j->options.segment_bytes;
	uint32_t size = j->options.first_bytes == 0 ? most : j->options.first_bytes;

	while (size < n && size < most)
		size *= GROWTH;
	return (size < most ? size : most);
}

/*
 * A writer leaves room in a segment for the small commits that precede its release, but joint writers do not see each other's
 * stages.  Without that room the next commit, however small, would need yet another segment.
 */
static uint64_t
bytes_for_commit(const struct journal *j, uint64_t n)
{
	uint64_t exact = JOURNAL_SECTOR + n, slack = journal_pad(MIN(n / 3, SLACK_MOST), JOURNAL_SECTOR);

	return (j->options.joint && !j->no_room && exact + slack <= j->options.commit_bytes ? exact + slack : exact);
}

int
segment_next(struct journal *j, uint64_t first, uint64_t n, struct err *err)
{
	uint64_t bytes = bytes_for_commit(j, n);
	uint32_t least = segment_size_for(j, bytes);
	struct segment *s;

	if (j->active != NULL && j->active->state == SEGMENT_ACTIVE) {
		j->active->state = SEGMENT_FULL;
		j->size = segment_size_for(j, (uint64_t)j->size + 1);
		j->shrinking = false;
	}
	if (least < bytes || (j->no_room && bytes > segment_size_for(j, 0)))
		least = (uint32_t)bytes; /* for this commit alone */
	if (j->size < least || j->no_room)
		j->size = least;
	s = segment_take(j, least, err);
	j->size = segment_size_for(j, j->size);
	if (s == NULL)
		return (-1);
	s->state = SEGMENT_ACTIVE;
	s->head_due = s->ours = true;
	s->unwritten = 0;
	s->serial = ++j->serial;
	s->first = first;
	s->released = atomic_load(&j->released);
	s->last = 0;
	j->active = s;
	j->at = JOURNAL_SECTOR;
	j->record_link = 0;
	segment_count_free(j);
	return (0);
}

/*
 * The rest may hold sectors of a commit whose header was never written.  They would verify as parts of the next commit,
 * so they are cleared first.
 */
void
segment_continue(struct journal *j, const struct journal_tail *tail)
{
	struct segment *s = tail->segment;
	uint64_t rest = s->bytes - tail->at;
	struct iovec room[3] = { [1] = disk_part(zeros, (size_t)MIN(rest, FILL_BYTES)) };

	if (s->state != SEGMENT_FULL || rest == 0 || rest > FILL_BYTES)
		return;
	j->active = s;
	j->at = tail->at;
	memcpy(j->page, tail->page, sizeof(j->page));
	if (segment_append(j, room + 1, 1) != 0 || disk_sync(j->disk, s->handle) != 0) {
		j->active = NULL;
		return;
	}
	memcpy(j->page, tail->page, sizeof(j->page));
	j->record_link = tail->record_link;
	s->state = SEGMENT_ACTIVE;
	s->ours = true;
	s->zeros = rest;
}

void
segment_broken(struct journal *j)
{
	struct segment *s = j->active;

	s->state = SEGMENT_BROKEN;
	j->active = NULL;
	atomic_fetch_add(&j->faults, 1);
	/* The commit that failed is the only one it may hold, and goes elsewhere. */
	if (s->last == 0)
		segment_forget(j, s);
	segment_count_free(j);
}

/* What cannot be overwritten is given up: it is never written again, and goes. */
void
segment_wipe_free(struct journal *j)
{
	uint64_t done = j->wipe_seen;

	for (unsigned i = 0; i < j->segment_count; i++) {
		struct segment *s = &j->segments[i];

		if (s->wipe != 0 && s->state != SEGMENT_FREE && s->wipe <= done)
			done = s->wipe - 1;
		if (s->wipe == 0 || s->state != SEGMENT_FREE)
			continue;
		s->wipe = 0;
		if (clear(j, s) == 0)
			continue;
		if (s == j->active)
			j->active = NULL;
		segment_forget(j, s);
	}
	segment_count_free(j);
	atomic_store(&j->wiped, done);
}

void
segment_wipe_all(struct journal *j)
{
	const struct segment *spared;

	j->wipe_seen = atomic_load(&j->wipe);
	/* A segment is continued only if it has no other key. */
	spared = j->wipe_seen == 1 && atomic_load(&j->first_wipe_is_for_keys) ? j->active : NULL;
	for (unsigned i = 0; i < j->segment_count; i++) {
		struct segment *s = &j->segments[i];

		if (s->state != SEGMENT_NONE && s->state != SEGMENT_ALIEN && s->wipe == 0 && s != spared)
			s->wipe = j->wipe_seen;
	}
	/* The next commit goes elsewhere, so that this one becomes free. */
	if (j->active != spared && j->active->state == SEGMENT_ACTIVE)
		j->active->state = j->active->last != 0 ? SEGMENT_FULL : SEGMENT_FREE;
	segment_wipe_free(j);
}

/* Removes the free segments that were made for one large commit, and if the journal `shrinks`, all above the present size. */
static void
forget_oversized(struct journal *j, bool shrinks)
{
	uint64_t most = shrinks ? j->size : j->options.segment_bytes;

	for (struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		if (s->state == SEGMENT_FREE && s->bytes > most &&
		    (shrinks || s->bytes <= j->options.commit_bytes) && s != j->active) {
			segment_forget(j, s);
			segment_count_free(j);
		}
}

void
segment_forget_surplus(struct journal *j)
{
	for (struct segment *s = j->segments; s < j->segments + j->segment_count; s++)
		if (s->state == SEGMENT_FREE && s != j->active && s->wipe == 0 && !j->no_room &&
		    count_segments(j, 0, j->options.commit_bytes, true) > SPARE_SEGMENTS + 1) {
			segment_forget(j, s);
			segment_count_free(j);
		}
}

bool
segment_shrink(struct journal *j, bool even_if_full)
{
	uint32_t small = segment_size_for(j, 0);

	if (j->no_room && disk_has_room(j)) { /* an idle journal would not notice otherwise */
		j->no_room = false;
		segment_count_free(j);
	}
	segment_forget_surplus(j);
	if ((j->no_room && !even_if_full) || count_segments(j, small + 1, UINT64_MAX, false) == 0)
		return (false);
	j->size = small;
	j->shrinking = true;
	/* Neither a spare nor the active one is given up for a file that does not exist yet. */
	while (count_segments(j, small, small, true) < SPARE_SEGMENTS &&
	    segment_grow(j, even_if_full ? SPARE_SEGMENTS : 0, even_if_full, NULL) != NULL)
		;
	even_if_full &= count_segments(j, small, small, true) >= SPARE_SEGMENTS;
	forget_oversized(j, !j->no_room || even_if_full);
	if (j->active != NULL && j->active->state == SEGMENT_ACTIVE && j->active->bytes > small &&
	    j->active->last != 0 &&
	    (count_segments(j, small, small, true) > 0 || segment_grow(j, 0, false, NULL) != NULL))
		j->active->state = SEGMENT_FULL;
	segment_count_free(j);
	return (!j->no_room || even_if_full);
}

/* Under its old name, each later start would report the same damage.  If this fails, the next start tries again. */
static void
rename_damaged(struct journal *j, struct segment *s)
{
	char name[JOURNAL_NAME_BYTES], aside[JOURNAL_NAME_BYTES + sizeof(".damaged")];

	segment_name(name, s->slot);
	snprintf(aside, sizeof(aside), "%s.damaged", name);
	s->is_damaged = false;
	(void)disk_rename(j->disk, j->dir, name, j->dir, aside);
}

void
segment_recycle(struct journal *j, uint64_t released)
{
	for (unsigned i = 0; i < j->segment_count; i++) {
		struct segment *s = &j->segments[i];

		if (s->last > released)
			continue;
		if (s->state == SEGMENT_FULL)
			s->state = SEGMENT_FREE;
		else if (s->state == SEGMENT_BROKEN)
			s->last = 0;
		else if (s->is_damaged)
			rename_damaged(j, s);
	}
	forget_broken(j);
	segment_wipe_free(j);
	forget_oversized(j, j->shrinking && !j->no_room);
}
