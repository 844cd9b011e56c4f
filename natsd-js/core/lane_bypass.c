/*
 * Work that bypasses the commits of the file store (lane.h).
 *
 * Its records are in the open commit as usual, and a copy of them is a memo of the memory lane:
 *
 *	i64 when it was made, u64 the stream's uid, u64 its number, u64 the end of the file lane's outbox,
 *	str16 account, str16 stream, and the changes as stream_copy_keys has written them
 *
 * The copies of a stream are numbered, and BYPASS_KEY has the last number in the same commit as the changes.  So the next
 * process needs exactly the copies that follow the number which it finds.  A commit with a mark beyond that end has the
 * changes too, unless an earlier release made it.  That release has not seen the copy, which is then out of date.
 */
#include "config.h"

#include "common/base/must.h"
#include "natsd-js/core/lane.h"

#define BYPASS_KEY STR("bypassed")
#define COPIES_FILE "bypassed"

static uint64_t
last_number(struct stream *stored)
{
	struct str value;
	struct rd in;

	if (stream_get(stored, BYPASS_KEY, &value) != RESULT_OK)
		return (0);
	in = rd_of(value.p, value.n);
	return (rd_u64(&in));
}

static struct str
number_value(char bytes[sizeof(uint64_t)], uint64_t number)
{
	struct wr out = wr_of(bytes, sizeof(uint64_t));

	wr_u64(&out, number);
	return ((struct str){ bytes, sizeof(uint64_t) });
}

/* ---- one piece of work ---- */

static enum result
flush_nothing(struct dirty *d)
{
	(void)d;
	return (RESULT_OK);
}

/* While the memory lane has a backlog, more of it would keep the file store from committing. */
static bool
is_open(struct lane *l, uint64_t part)
{
	const struct lane *first = l->first, *memory = first->memory;

	return (memory != NULL && first->part_sent != 0 && part <= first->part_sent && l->failure == NULL &&
	    !store_is_full(l->store) && memory->failure == NULL && memory->outbox.released == memory->outbox.committed &&
	    lane_has_room(lane_at(memory, l->owner), 0));
}

bool
lane_begin_bypass(struct lane *l, uint64_t part)
{
	struct bypass *b = &l->bypass;

	if (b->active || !is_open(l, part))
		return (false);
	*b = (struct bypass){ .active = true, .held = l->held.len, .staged = store_staged(l->store),
		.dirty_bytes = l->dirty_bytes, .promises = l->promises, .start.flush = flush_nothing };
	lane_dirty(l, &b->start, 0);
	return (true);
}

/* The state that the work has made dirty.  false: some remains. */
static bool
flush_own(struct lane *l)
{
	struct dirty *d;

	if (!l->bypass.start.listed)
		return (false);
	while ((d = TAILQ_NEXT(&l->bypass.start, link)) != NULL) {
		if (d->flush(d) != RESULT_OK)
			return (false);
		lane_clean(l, d);
	}
	l->dirty_bytes = l->bypass.dirty_bytes;
	return (true);
}

static void
write_head(struct lane *l, struct stream *stored, uint64_t number, int64_t now)
{
	struct buf *to = &l->scratch;
	struct str account = stream_account(stored), name = stream_name(stored);
	size_t bytes = 3 * sizeof(uint64_t) + 2 * sizeof(uint16_t) + account.n + name.n;
	struct wr out;

	must(buf_add(to, &now, sizeof(now)));
	out = wr_of(must_have(buf_room(to, bytes)), bytes);
	wr_u64(&out, stream_uid(stored));
	wr_u64(&out, number);
	wr_u64(&out, l->first->outbox.end);
	wr_str16(&out, account);
	wr_str16(&out, name);
	to->len += bytes;
}

/* Ends the work's output with the copy of its records.  false: they are not all keys of that stream. */
static bool
add_copy(struct lane *l, struct stream *stored, int64_t now)
{
	char bytes[sizeof(uint64_t)];
	uint64_t number;
	struct err err;

	if (store_staged(l->store) == l->bypass.staged)
		return (true);
	number = last_number(stored) + 1;
	l->scratch.len = 0;
	write_head(l, stored, number, now);
	if (!stream_copy_keys(stored, l->bypass.staged, &l->scratch) ||
	    stream_put(stored, BYPASS_KEY, number_value(bytes, number), &err) != RESULT_OK)
		return (false);
	lane_memo_copy(l, buf_str(&l->scratch));
	return (true);
}

bool
lane_end_bypass(struct lane *l, struct stream *stored, int64_t now)
{
	struct bypass *b = &l->bypass;
	bool passes = !b->cancelled && flush_own(l) && add_copy(l, stored, now);

	lane_clean(l, &b->start);
	b->active = false;
	if (!passes) {
		if (!l->forked)
			lane_release_held(l);
		return (false);
	}
	l->has_bypassed |= l->held.len > b->held;
	l->promises = b->promises;
	lane_pass_held(l, b->held, lane_at(l->first->memory, l->owner));
	return (true);
}

/* ---- in the next process ---- */

/* The copies may be of two commits, and the journal may be full. */
static enum result
restore_key(struct lane *l, struct stream *stored, struct str key, struct str value, struct err *err)
{
	enum result result;

	for (bool again = true;; again = false) {
		result = value.n > 0 ? stream_put(stored, key, value, err) : stream_unset(stored, key, err);
		if (!is_unfinished(result) || !again || store_checkpoint(l->store, err) != RESULT_OK)
			return (result == RESULT_NONE ? RESULT_OK : result);
	}
}

static void
restore_copy(void *first, struct str copy)
{
	struct rd in = rd_of(copy.p, copy.n);
	char bytes[sizeof(uint64_t)];
	struct err err = { .sys = 0 };
	enum result result = RESULT_OK;
	struct str account, name;
	uint64_t uid, number, end;
	struct stream *stored;
	struct lane *l;

	(void)rd_bytes(&in, sizeof(int64_t));
	uid = rd_u64(&in);
	number = rd_u64(&in);
	end = rd_u64(&in);
	account = rd_str16(&in);
	name = rd_str16(&in);
	l = lane_of_name(first, account, name);
	stored = stream_find(l->store, account, name);
	if (in.short_ || stored == NULL || stream_uid(stored) != uid || number != last_number(stored) + 1 ||
	    store_marked(l->first->store, l->epoch) > end)
		return;
	while (result == RESULT_OK && rd_left(&in) > 0 && !in.short_) {
		struct str key = rd_str16(&in);

		result = restore_key(l, stored, key, rd_str32(&in), &err);
	}
	if (result != RESULT_OK || restore_key(l, stored, BYPASS_KEY, number_value(bytes, number), &err) != RESULT_OK)
		log_warn("JetStream has lost the last changes of the memory consumers of stream '" STR_FMT " > " STR_FMT "': %s",
		    STR_ARG(account), STR_ARG(name), err.text);
}

void
lane_use_bypass(struct lane *files, struct lane *memory)
{
	files->memory = memory;
	memory->copies = (struct memos){ .disk = memory->disk, .file = COPIES_FILE, .has_own_clock = true };
	memos_load(&memory->copies, restore_copy, files);
	files->memory_end = lane_read_unsent_copies(memory, restore_copy, files);
}
