/*
 * Adds the records of stream changes to the journal's open commit, decides whether a change is
 * admitted, and counts the changes that wait for a checkpoint.
 */
#include "config.h"

#include <errno.h>

#include "common/base/killpoint.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/commit/keep.h"

/* Estimated memory overhead of a change other than a message, until a checkpoint writes it. */
#define LOOSE_BYTES 64u

/* A failing journal refuses new work.  Work that store_has_room has admitted may finish, and is
 * committed when the journal works again. */
static enum result
journal_admits(struct store *store, struct err *err)
{
	struct err why;

	if (store->commit->room_promised || !journal_error(store->journal, &why))
		return (RESULT_OK);
	if (err != NULL)
		*err = why;
	return (is_no_space(&why) ? RESULT_FULL : RESULT_ERROR);
}

static enum result
stream_admits_change(struct stream *s, bool data, struct err *err)
{
	if (stream_is_offline(s) || (data && s->fence[0] != '\0')) {
		err_set(err, "%s", s->fence);
		return (stream_is_offline(s) ? RESULT_ERROR : RESULT_FULL);
	}
	return ((data && space_refuses(s->store, err)) || keep_is_full(s, err) ? RESULT_FULL : RESULT_OK);
}

static uint8_t *
record_begin(struct stream *s, size_t n, enum result *result, struct err *err)
{
	uint8_t *p;

	stream_before_change(s);
	*result = WAIT_ROOM;
	/* Wait even while checkpoints fail: the journal must not overflow, since a checkpoint can
	 * begin only after all earlier records are committed. */
	if (stream_must_wait(s)) {
		err_set(err, "the journal waits for a checkpoint");
		return (NULL);
	}
	p = journal_begin(s->store->writer, n + MARK_ROOM);
	if (p == NULL && errno != EAGAIN) {
		err_sys(err, "journal");
		*result = RESULT_ERROR;
	}
	return (p);
}

uint8_t *
store_begin(struct stream *s, size_t n, bool data, enum result *result, struct err *err)
{
	*result = journal_admits(s->store, err);
	if (*result == RESULT_OK)
		*result = stream_admits_change(s, data, err);
	return (*result == RESULT_OK ? record_begin(s, n, result, err) : NULL);
}

enum result
store_begin_delete(struct stream *s, struct err *err)
{
	enum result result = journal_admits(s->store, err);

	return (result == RESULT_OK && record_begin(s, 0, &result, err) != NULL ? RESULT_OK : result);
}

void
store_end(struct stream *s, enum store_journal type, size_t n)
{
	steps_take_bytes(n);
	/*
	 * Consecutive messages may share one journal record, and are then replayed together.  Later
	 * messages must not join a record that precedes this one, or replay would reorder them.
	 * That order does not matter for message ids and removals.
	 */
	if (type != STORE_J_ID && type != STORE_J_REMOVE)
		bundle_allow_series(s, false);
	journal_end(s->store->writer, (uint16_t)type, s->uid, n);
	stream_move_point(s);
	s->store->commit->loose_bytes += LOOSE_BYTES + n;
	stream_touch(s);
}

void
store_count_expiry(struct store *store, size_t n)
{
	store->commit->expiry_bytes += LOOSE_BYTES + n;
}

void
commit_close(struct store *store)
{
	struct submit submit = { .mark_before = store->commit->mark };

	mark_put(store);
	submit.bytes = journal_staged(store->writer);
	if (KILLPOINT_BUILD && submit.bytes > 0)
		store_check(store);
	if (submit.bytes > 0)
		store->commit->submits[journal_ticket(store->writer) % JOURNAL_STAGES] = submit;
	store->commit->room_promised = false;
	store->commit->carried_bytes = store->commit->bundle_bytes = 0;
	store->commit->bundle_is_full = false;
}

void
commit_count_bundle(struct stream *s, size_t bytes)
{
	s->store->commit->bundle_bytes += bytes;
	s->store->commit->bundle_is_full |= s->blocks->inflow.bytes >= bundle_bytes(s->store);
}

bool
store_wants_submit(const struct store *store)
{
	return (store->commit->bundle_is_full || journal_staged(store->writer) > store->options.journal.segment_bytes / 2);
}

void
commit_cut(struct store *store)
{
	store->commit->loose_bytes = store->commit->expiry_bytes = 0;
	store->commit->sums_over = false;
}

bool
store_changed(const struct store *store)
{
	for (unsigned i = 0; store->options.journal.joint && i < store->shared->count; i++)
		if (journal_staged(store->shared->owners[i]->writer) > 0)
			return (true);
	return (journal_staged(store->writer) > 0);
}

uint64_t
store_cached_bytes(const struct store *store)
{
	return (store->blocks->tail_bytes);
}

const char *
store_failure(struct store *store)
{
	return (journal_error(store->journal, &store->commit->failure) ? store->commit->failure.text : NULL);
}

void
store_watch_journal(struct store *store)
{
	struct store_commit *c = store->commit;
	unsigned faults = journal_faults(store->journal);
	struct err why;
	bool failing = journal_error(store->journal, &why);
	bool faulted = faults != c->journal_faults;

	c->journal_faults = faults;
	if (faulted && store->options.journal.policy == JOURNAL_INTERVAL)
		(void)store_cut_soon(store);
	if (store->number != 0)
		return;
	if (failing && !c->journal_failing)
		store_report_fault(store, "the journal", why.text);
	else if (!failing && c->journal_failing)
		store_report(store, false, "the journal is written again");
	else if (!failing && faulted)
		store_report(store, false, "a write or sync of the journal failed, and goes to another file");
	c->journal_failing = failing;
}
