/*
 * The owner's mark: the last record of a commit, and a small file once the journal forgets it.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "natsd-js/store/commit/commit.h"

#define MARK_FILE "mark"
#define MARK_MAGIC "NATSDMRK"
#define MARK_CHECKED 32u
#define MARK_FILE_BYTES (MARK_CHECKED + 8u)

void
store_mark(struct store *store, uint64_t life, uint64_t position)
{
	assert(store->number == 0);
	store->commit->mark_next = (struct store_mark){ .life = life, .position = position };
}

uint64_t
store_marked(const struct store *store, uint64_t life)
{
	uint64_t done = store->writer == NULL ? 0 : journal_done(store->writer);
	const struct store_mark *mark = &store->commit->mark;

	if (store->writer != NULL && done + 1 < journal_ticket(store->writer))
		mark = &store->commit->submits[(done + 1) % JOURNAL_STAGES].mark_before;
	if (store->commit->mark_carried.life == life && (mark->life != life ||
	    mark->position < store->commit->mark_carried.position))
		mark = &store->commit->mark_carried;
	return (mark->life == life ? mark->position : 0);
}

void
mark_put(struct store *store)
{
	const struct store_mark *next = &store->commit->mark_next;
	struct wr out;
	uint8_t *p;

	if (next->life == store->commit->mark.life && next->position == store->commit->mark.position)
		return;
	/* Every change leaves room for the mark, so this fails only for a mark without changes. */
	p = journal_begin(store->writer, MARK_BYTES);
	if (p == NULL)
		return;
	out = wr_of(p, MARK_BYTES);
	wr_u64(&out, next->life);
	wr_u64(&out, next->position);
	journal_end(store->writer, STORE_J_MARK, 0, MARK_BYTES);
	store->commit->mark = *next;
	store->commit->mark_dirty = true;
}

void
mark_saved(struct store *store, bool saved)
{
	store->commit->mark_dirty = !saved;
}

static void
mark_read(struct store *store, struct rd *in)
{
	store->commit->mark.life = rd_u64(in);
	store->commit->mark.position = rd_u64(in);
	store->commit->mark_next = store->commit->mark;
}

void
mark_replay(struct store *store, const struct journal_entry *e)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);

	mark_read(store, &in);
	store->commit->mark_dirty = true;
}

int
mark_write(const struct store *store, struct store_mark mark, uint64_t commit, struct err *err)
{
	uint8_t bytes[MARK_FILE_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_bytes(&out, MARK_MAGIC, 8);
	wr_u64(&out, mark.life);
	wr_u64(&out, mark.position);
	wr_u64(&out, commit);
	wr_u64(&out, XXH3_64bits(bytes, MARK_CHECKED));
	return (disk_replace(store->below, store->top, MARK_FILE, bytes, sizeof(bytes), err));
}

static bool
verifies(const uint8_t *bytes, size_t n)
{
	struct rd in = rd_of(bytes, n);

	if (n != MARK_FILE_BYTES || !str_eq(rd_bytes(&in, 8), STR(MARK_MAGIC)))
		return (false);
	(void)rd_bytes(&in, MARK_CHECKED - 8);
	return (rd_u64(&in) == XXH3_64bits(bytes, MARK_CHECKED));
}

int
mark_load(struct store *store, uint64_t *commit, struct err *err)
{
	size_t n = 0;
	uint8_t *bytes = disk_load(store->below, store->top, MARK_FILE, MARK_FILE_BYTES, &n);
	struct rd in;

	*commit = 0;
	if (bytes == NULL && errno != EFBIG)
		return (errno == ENOENT ? 0 : err_sys(err, "read the file " MARK_FILE));
	if (bytes != NULL && verifies(bytes, n)) {
		in = rd_of(bytes + 8, n - 8);
		mark_read(store, &in);
		*commit = rd_u64(&in);
	} else {
		store_report(store, false, "the file " MARK_FILE " is damaged and is ignored");
	}
	free(bytes);
	return (0);
}
