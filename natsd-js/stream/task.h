/*
 * task - work on a stream that may take more than one commit: a purge, erasing a message, applying
 * lowered limits, or removing the messages that no consumer of an interest stream needs.  For a
 * consumer: finding its first message, finishing a reset, or queueing redeliveries after its
 * deliver subject has changed.
 *
 * Most tasks finish at once.  The rest of a long one is stored with the stream and done in slices,
 * so it is completed after any crash.  Meanwhile the stream is busy and all other streams go on.
 * Only some sweeps let their own stream go on as well (task_sweep.c).
 */
#ifndef NATSD_JS_STREAM_TASK_H
#define NATSD_JS_STREAM_TASK_H

#include "natsd-js/stream/proposal.h"

void task_purge(struct js_stream *, const struct proposed_purge *);
/* task_enforce_limits - removes messages beyond the stream's limits.  A NULL subject checks all
 * subjects. */
void task_enforce_limits(struct js_stream *, const struct str *subject);

/* task_covers_message - whether background tasks will apply this message's Nats-Rollup header and
 * the stream's limits, so that the caller must not.  That happens only within an atomic batch; the
 * first call that returns true queues the tasks. */
bool task_covers_message(struct js_stream *, uint64_t seq);

/*
 * A sweep removes the messages that no consumer needs any more.
 * task_sweep - for a client's request.  unwanted: it also removes what no consumer's filter matches.
 * task_sweep_review - of the whole stream, for no request: only its first slice makes the stream busy.
 * task_sweep_between - of the sequences from `from` up to `below`.
 * task_sweep_later - queues a sweep of one message.  Nothing is done at once, because the caller
 *	may be unable to pause.
 * task_extend_sweep - true: the newest task is a sweep that ended near `seq`, and now includes it.
 * task_postpone_sweep - a sweep of one message in the background, for a Raft log that has no room.
 * task_resume_sweeps - background sweeps may have waited for the Raft log, or for the right to remove.
 * task_lead_sweeps - the same when this replica becomes the leader.
 */
void task_sweep(struct js_stream *, struct filter, uint64_t from, bool unwanted);
void task_sweep_review(struct js_stream *, bool unwanted);
void task_sweep_between(struct js_stream *, uint64_t from, uint64_t below);
void task_sweep_later(struct js_stream *, uint64_t seq);
bool task_extend_sweep(struct js_stream *, uint64_t seq);
void task_postpone_sweep(struct js_stream *, uint64_t seq);
void task_resume_sweeps(struct js_stream *);
void task_lead_sweeps(struct js_stream *);

/*
 * A replicated stream's background sweeps are not stored.  Its replica stores and restores one fact about them.
 * task_owes_withdrawal - a sweep has yet to remove messages that a consumer has given up.
 * task_owe_withdrawal - queues such a sweep of the whole stream.
 * task_drop_sweeps - the copy leaves its cluster, and can no longer learn of consumers that it lacks.
 */
bool task_owes_withdrawal(const struct js_stream *);
void task_owe_withdrawal(struct js_stream *);
void task_drop_sweeps(struct js_stream *);

/*
 * A background sweep may be removing the backlog of a deleted consumer.  Until it has made room, a limit
 * would evict messages that other consumers need, or refuse new ones.
 *
 * task_sweep_precedes_limits - WAIT_STREAM: there is such a sweep.  RESULT_ERROR: a disk fault stops it.
 *	RESULT_OK: there is none that this server may run.  The request, if any, does not wait for sweeps
 *	that are queued after it, so that many deletions cannot hold it up for ever.  Only sweeps from
 *	the first seconds of a leadership hold up older requests too.
 * task_sweep_delays_update - there is one, and this configuration may remove messages, or forbids that.
 */
enum result task_sweep_precedes_limits(const struct js_stream *, const struct request *);
bool task_sweep_delays_update(const struct js_stream *, const struct stream_config *);

/*
 * The same for a follower that sweeps its own copy (task_follower.c).  On any other stream these do nothing.
 *
 * task_follower_sweep_before - a logged message is to be stored.  If it would reach a limit, runs the sweeps first.
 *	Any result but RESULT_OK is unfinished.
 * task_follower_sweep_after - it has been stored.
 * task_follower_awaits_sweep - a change that counts the stream's messages has to wait.  No event signals the end.
 * task_follower_delays_update - so has this configuration.
 * task_follower_consumer_changes - a consumer is deleted, or applies an item of its log.  It may give up messages that
 *	a newer consumer needs, so the queued sweeps wait for pending assignments again.
 */
enum result task_follower_sweep_before(struct js_stream *, const struct store_message *);
void task_follower_consumer_changes(struct js_stream *);
void task_follower_sweep_after(struct js_stream *, uint64_t seq);
bool task_follower_awaits_sweep(struct js_stream *);
bool task_follower_delays_update(struct js_stream *, const struct stream_config *);

/* task_find_start - searches for a new consumer's first message, and keeps the stream unchanged
 * meanwhile. */
void task_find_start(struct js_consumer *);

/* task_finish_reset - starts a background task that drops the consumer's unacknowledged deliveries
 * from before its reset.  The consumer delivers nothing until that is done. */
void task_finish_reset(struct js_consumer *);

/* task_requeue - queues all unacknowledged messages of a push consumer for redelivery.  The
 * consumer delivers nothing until that is done. */
void task_requeue(struct js_consumer *);

/* task_defers_reply - true: the purge, message deletion or stream update has left a task, which
 * replies to the request when it ends. */
bool task_defers_reply(struct api_call *);

/* removal_defers_reply - whether the reply to a purge or message deletion is sent later: when its
 * background task ends or, for a replicated stream, when the removal is applied from the Raft
 * log. */
bool removal_defers_reply(struct api_call *);

/* tasks_admit_removal - whether the stream is idle, or busy only with tasks that a disk fault
 * blocks.  Reads, an unfiltered purge and the stream's deletion may overtake such tasks. */
bool tasks_admit_removal(const struct js_stream *);

/*
 * A task that fails by a disk fault is *blocked*, and is retried twice a second (task_blocked.c).
 *
 * removal_may_succeed_later - whether a removal's error is such a fault.
 *
 * disk_retry_soon - schedules a WAIT_READ signal, since no event marks the end of such a fault.
 *
 * removal_await_disk - does that, and returns WAIT_READ.
 *
 * tasks_block_subject - whether a blocked task forbids new messages on this subject.
 *
 * tasks_block_limits - whether a task that enforces the stream's limits is blocked.  No message may
 * expire or be deleted then: that would make room for an old message that the task should remove.
 *
 * tasks_block_message - whether a blocked task may have to remove this stored message.
 */
#define TASKS_BLOCKED_TEXT "older messages cannot be removed until the stream's files work again"
bool removal_may_succeed_later(const struct js_stream *, const struct err *);
void disk_retry_soon(struct jetstream *);
enum result removal_await_disk(const struct js_stream *);
bool tasks_block_subject(const struct js_stream *, struct str subject);
bool tasks_block_limits(const struct js_stream *);
bool tasks_block_message(const struct js_stream *, const struct store_message *);

/*
 * tasks_purge_bytes - the stored size of the purge task that a published message needs, or 0.  It
 * needs one only if it cancels a message schedule and, for lack of consumer interest, is not stored
 * itself.  The sum for one commit must stay within TASKS_PURGE_BYTES_MAX.
 */
#define TASKS_PURGE_BYTES_MAX ((size_t)STORE_SLACK_BYTES)
size_t tasks_purge_bytes(const struct proposed_message *);

/* tasks_store_cleanup - stores tasks that make a restored or imported stream apply its limits and
 * retention when it is loaded. */
enum result tasks_store_cleanup(struct stream *, const struct stream_config *, struct err *);

/* tasks_may_quote - whether a stored task list may contain bytes of a message, such as its subject
 * in a filter or request.  Erasing the message has to destroy those too. */
bool tasks_may_quote(struct str stored);

void tasks_load(struct js_stream *);
void tasks_drop_filter(struct js_stream *);
void tasks_free(struct js_stream *);

#endif
