/*
 * task - removals that may take more than one commit: a purge, an erasure, lowered limits, a sweep
 * of an interest stream.  Also the search for a new consumer's first message, the end of a reset, and the
 * redeliveries to a new deliver subject.
 *
 * Most are finished at once.  The rest of a long one is stored with the stream and done in slices, so
 * it is completed after any crash.  Meanwhile the stream is busy and all other streams go on.
 */
#ifndef NATSD_JS_STREAM_TASK_H
#define NATSD_JS_STREAM_TASK_H

#include "natsd-js/stream/proposal.h"

void task_purge(struct js_stream *, const struct proposed_purge *);
void task_enforce_limits(struct js_stream *, const struct str *subject); /* NULL: of all subjects */
void task_sweep(struct js_stream *, struct filter, uint64_t from, bool unwanted);
void task_sweep_between(struct js_stream *, uint64_t from, uint64_t below);

/* task_covers_message - true: it is of an atomic batch, and tasks will read from it which purges and limits it causes. */
bool task_covers_message(struct js_stream *, uint64_t seq);

/* task_sweep_later - of one message.  Nothing is done at once, because the caller may be unable to pause.
 * task_extend_sweep - true: the newest task is a sweep that ended near the message, and now includes it. */
void task_sweep_later(struct js_stream *, uint64_t seq);
bool task_extend_sweep(struct js_stream *, uint64_t seq);

/* task_find_start - of a new consumer, while its stream does not change. */
void task_find_start(struct js_consumer *);

/* task_finish_reset - drops the consumer's deliveries; it makes no new ones meanwhile. */
void task_finish_reset(struct js_consumer *);

/* task_requeue - queues all open deliveries of a push consumer; it delivers nothing meanwhile. */
void task_requeue(struct js_consumer *);

/* task_defers_reply - true: the purge, message deletion or stream update has left a task, which
 * replies to the request when it ends. */
bool task_defers_reply(struct api_call *);

/* removal_defers_reply - the same, or the replicated log has taken the proposal, and replies. */
bool removal_defers_reply(struct api_call *);

/* tasks_admit_removal - the stream is not busy, or only with tasks that are blocked.
 * Reads, a purge without a filter and its deletion overtake those. */
bool tasks_admit_removal(const struct js_stream *);

/*
 * A task that fails by a fault of the disk is *blocked*, and is tried again twice a second (task_blocked.c).
 * removal_may_succeed_later - the error of a removal is such a fault.
 * disk_retry_soon - has WAIT_READ signalled soon: nothing tells when such a fault ends.
 * removal_await_disk - does that, and returns WAIT_READ.
 * tasks_block_subject - a message on that subject has to be refused meanwhile.
 * tasks_block_limits - nothing may expire or be deleted meanwhile, or a displaced message would stay in its place.
 * tasks_block_message - the stored message may be one that should be gone.
 */
#define TASKS_BLOCKED_TEXT "older messages cannot be removed until the stream's files work again"
bool removal_may_succeed_later(const struct js_stream *, const struct err *);
void disk_retry_soon(struct jetstream *);
enum result removal_await_disk(const struct js_stream *);
bool tasks_block_subject(const struct js_stream *, struct str subject);
bool tasks_block_limits(const struct js_stream *);
bool tasks_block_message(const struct js_stream *, const struct store_message *);

/* tasks_purge_bytes - what a message that ends a schedule, but is not stored itself, may add to the stored list.  Those of
 * one commit must stay within TASKS_PURGE_BYTES_MAX. */
#define TASKS_PURGE_BYTES_MAX ((size_t)STORE_SLACK_BYTES)
size_t tasks_purge_bytes(const struct proposed_message *);

/* tasks_store_cleanup - a stream from elsewhere applies its limits and retention when it is loaded. */
enum result tasks_store_cleanup(struct stream *, const struct stream_config *, struct err *);

/* tasks_may_quote - a stored list has a filter, or a request other than that of an erasure. */
bool tasks_may_quote(struct str stored);

void tasks_load(struct js_stream *);
void tasks_drop_filter(struct js_stream *);
void tasks_free(struct js_stream *);

#endif
