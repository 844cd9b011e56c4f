/*
 * Submits the store's commits to the journal, and handles their completion, including failed writes
 * of large messages.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/checkpoint/checkpoint.h"

#define WAIT_MS 100 /* longest sleep without a wake-up, so that a journal error is noticed */

static void
owner_prepare(struct store *store)
{
	checkpoint_track(store);
	commit_close(store);
}

static void
submit_prepare(struct store *store)
{
	if (!store->options.journal.joint)
		owner_prepare(store);
	else
		for (unsigned i = 0; i < store->shared->count; i++)
			owner_prepare(store->shared->owners[i]);
}

uint64_t
store_submit(struct store *store)
{
	submit_prepare(store);
	return (journal_submit(store->writer));
}

uint64_t
store_submit_quietly(struct store *store)
{
	submit_prepare(store);
	return (journal_submit_quietly(store->writer));
}

void
store_run_here(struct store *store)
{
	journal_run_here(store->journal);
}

bool
store_is_light(struct store *store)
{
	return (journal_is_light(store->writer));
}

/*
 * Called when writing or syncing messages straight to a block file has failed.  A checkpoint that
 * is about to write the stream assumes that those messages are on disk, so its work for this stream
 * is marked as failed.  Another checkpoint is requested.
 */
static void
large_void_job(struct stream *s, const struct err *err)
{
	if (s->job != NULL && !checkpoint_writes(s->store))
		job_fail(&s->job->job, err);
	(void)store_cut_soon(s->store);
	stream_touch(s);
}

/* Checks whether a sync of messages written straight to block files has failed.  The kernel may
 * then never write them, so the next checkpoint copies them from the page cache to new files. */
void
larges_check_syncs(struct store *store)
{
	struct err err;

	if ((errno = larges_sync_error(store->blocks->larges)) == 0)
		return;
	err_sys(&err, "sync a block with large messages");
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		for (uint32_t i = 0; i < s->blocks->count; i++) {
			struct block *b = s->blocks->list[i];

			if (b->extent_count > 0) {
				block_break(b);
				stream_fence(s, &err);
				large_void_job(s, &err);
			}
		}
}

/* Handles a failed write of messages straight to a block file; they have gone into the journal
 * instead.  That file is never written again: the next checkpoint moves the block to a new one. */
static void
large_failed(struct store *store, const struct large *l)
{
	struct stream *s = store_by_uid(store, l->uid);

	if (s == NULL)
		return;
	stream_before_change(s);
	if (l->is_bundle && l->block != NULL && !l->block->broken)
		store_report(store, false, "stream %016" PRIx64 ": a block is replaced: %s", s->uid, l->err.text);
	/*
	 * A write straight to a block file has failed, so its messages go into the journal instead.
	 * Each commit leaves room there for batches of small messages (is_bundle), so after such a
	 * batch the stream carries on.  After a single large message, it refuses further messages.
	 */
	if (!l->is_bundle)
		stream_fence(s, &l->err);
	large_void_job(s, &l->err);
	block_break(l->block);
	store_handles_drop(store, l->uid, l->number);
}

uint64_t
store_done(struct store *store)
{
	uint64_t done = journal_done(store->writer);
	struct large *l;

	while ((l = large_take(store, done)) != NULL) {
		if (l->failed)
			large_failed(store, l);
		large_release(store, l);
	}
	return (done);
}

bool
store_all_done(struct store *store)
{
	for (unsigned i = 0; i < store->shared->count; i++) {
		struct store *owner = store->shared->owners[i];

		if (store_done(owner) + 1 < journal_ticket(owner->writer))
			return (false);
	}
	return (true);
}

enum journal_ran
store_run(struct store *store)
{
	return (journal_run(store->journal));
}

/* Whether the last submitted commit is both written and synced.  With sync_interval a commit counts
 * as done before it is synced, so the sync is checked separately. */
static bool
settled(struct store *store)
{
	uint64_t ticket = journal_ticket(store->writer) - 1;

	if (store_done(store) < ticket || (store->options.journal.joint && !store_all_done(store)))
		return (false);
	return (ticket == 0 ||
	    journal_synced(store->journal) >= journal_done_commit(store->writer, ticket));
}

bool
store_sync(struct store *store)
{
	if (store->options.journal.policy != JOURNAL_INTERVAL || settled(store))
		return (true);
	journal_want_commit(store->journal);
	return (false);
}

bool
store_has_lost_sync(const struct store *store)
{
	return (journal_has_lost_commits(store->journal));
}

bool
store_is_durable(struct store *store)
{
	if (store->options.journal.policy == JOURNAL_INTERVAL)
		journal_want_commit(store->journal);
	return (!store_changed(store) && settled(store));
}

void
store_sleep(struct store *store)
{
	const struct doorbell *bell = store_bell(store);
	struct pollfd fd = { .fd = bell->wait, .events = POLLIN };

	(void)poll(&fd, 1, fd.fd < 0 ? 1 : WAIT_MS);
	doorbell_clear(bell);
}

enum result
store_wait(struct store *store, struct err *err)
{
	enum result result = RESULT_OK;

	store_submit(store);
	while (!settled(store)) {
		if (store->options.journal.policy == JOURNAL_INTERVAL)
			journal_want_commit(store->journal);
		if (!store->options.thread)
			(void)store_run(store);
		else
			store_sleep(store);
		if (journal_error(store->journal, err)) {
			result = err != NULL && is_no_space(err) ? RESULT_FULL : RESULT_ERROR;
			break;
		}
	}
	/* store_sleep() has cleared the bell on which the caller's event loop waits for finished
	 * commits, so ring it again. */
	if (store->options.done.ring >= 0)
		doorbell_ring(&store->options.done);
	return (result);
}
