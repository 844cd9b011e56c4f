/*
 * Sends replies and deliveries without waiting for the file store's commit, if the state that they
 * change need only survive a crash of natsd-js, not of the whole server.
 *
 * The changes join the open commit as usual.  A copy of them is also kept in shared memory
 * (memos.h), by the lane of the memory streams:
 *
 *	i64 time, u64 the stream's uid, u64 the copy's number, u64 the end of the file lane's
 *	outbox, str16 account, str16 stream, and the changes as stream_copy_keys writes them
 *
 * A stream's copies are numbered, and the last number is stored under BYPASS_KEY in the same commit
 * as the changes.  So after a crash, exactly the copies with higher numbers are restored.  A copy
 * is ignored if the store has a commit with a later outbox position.  Either that commit has the
 * changes, or an older natsd that does not read such copies has run in between, so the copy is
 * outdated.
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

/*
 * Whether a file stream's output may go through the outbox of the memory streams, and so skip the
 * wait for the file store's commit.
 *
 * The stream's earlier output must have been sent, or it would be overtaken.  A lane sends output
 * in numbered batches, and `part` is the last batch with output of this stream.  The memory
 * streams' outbox must also have no backlog, since the file store cannot commit until the diverted
 * output is sent.
 */
static bool
may_bypass_commit(struct lane *l, uint64_t part)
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

	if (b->active || !may_bypass_commit(l, part))
		return (false);
	*b = (struct bypass){ .active = true, .held = l->held.len, .staged = store_staged(l->store),
		.dirty_bytes = l->dirty_bytes, .promises = l->promises, .start.flush = flush_nothing };
	lane_dirty(l, &b->start, 0);
	return (true);
}

/* Saves to the store the objects that have changed since lane_begin_bypass.  false: not all could
 * be saved. */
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

/* Queues a copy of the store changes made since lane_begin_bypass, so that they can be restored if
 * natsd-js crashes before the commit.  false: more than this stream's key-value state has changed,
 * or the store failed. */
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

/* ---- recovery after a restart ---- */

/* Stores a key and value recovered after a crash; an empty value removes the key.  The recovered
 * changes may fill the journal, so it retries once after a checkpoint. */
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
