/*
 * Checks the messages of an atomic batch, and collects them until the last one starts the batch's
 * commit.  Each has the headers Nats-Batch-Id and Nats-Batch-Sequence; the last also has
 * Nats-Batch-Commit.
 */
#include "config.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "natsd-js/batch/atomic.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/hold.h"
#include "natsd-js/stream/task.h"

#define MESSAGES_DEFAULT 1000
#define STAGED_MAX ((size_t)64 << 20)
#define ALL_STAGED_MAX (UINT64_C(1) << 30)
/* Store changes for one message: its append, its id, and the removal of an older message. */
#define CHANGES_PER_MESSAGE 3u

size_t
atomic_staged_size(const struct store_message *m)
{
	return (3 * sizeof(uint32_t) + m->subject.n + m->headers.n + m->payload.n);
}

size_t
atomic_journal_size(const struct store_message *m)
{
	return (atomic_staged_size(m) + (size_t)CHANGES_PER_MESSAGE * STORE_CHANGE_BYTES);
}

void
atomic_encode(struct buf *to, const struct store_message *m)
{
	struct wr out = wr_of(must_have(buf_room(to, atomic_staged_size(m))), atomic_staged_size(m));

	wr_str32(&out, m->subject);
	wr_str32(&out, m->headers);
	wr_str32(&out, m->payload);
	to->len += wr_len(&out);
}

static void
stage(struct batch *b, const struct store_message *m)
{
	atomic_encode(&b->unstored, m);
	b->progress.count++;
	b->progress.journal_bytes += atomic_journal_size(m);
	batch_changed(b, atomic_staged_size(m));
}

/* ---- one message ---- */

static int
check_count(struct publish *p, uint64_t count)
{
	int64_t most = p->stream->js->options->js_max_batch_size;

	most = most > 0 ? most : MESSAGES_DEFAULT;
	return (count <= (uint64_t)most ? 0 :
	    api_failf(&p->why, API_ATOMIC_PUBLISH_TOO_LARGE_BATCH, "%" PRId64, most));
}

/* Returns -1 with an API error if the atomic batch is too large for one commit.  size.journal is
 * the bytes of its messages; size.purges is the bytes that record which scheduled messages it
 * cancels. */
int
atomic_check_size(struct publish *p, struct atomic_size size)
{
	if (size.purges > TASKS_PURGE_BYTES_MAX)
		return (api_failf(&p->why, API_ATOMIC_PUBLISH_TOO_LARGE_BATCH, "%zu bytes of cancelled schedules", TASKS_PURGE_BYTES_MAX));
	if (size.journal + size.purges <= store_commit_max(p->stream->lane->store))
		return (0);
	return (api_failf(&p->why, API_ATOMIC_PUBLISH_TOO_LARGE_BATCH, "%zu bytes as stored", store_commit_max(p->stream->lane->store)));
}

static int
check_bytes(struct publish *p, const struct batch *b)
{
	if (b->staged_bytes + atomic_staged_size(&p->proposed.m) > STAGED_MAX)
		return (api_failf(&p->why, API_ATOMIC_PUBLISH_TOO_LARGE_BATCH, "%zu bytes", STAGED_MAX));
	return (atomic_check_size(p, (struct atomic_size){ .journal = b->progress.journal_bytes + atomic_journal_size(&p->proposed.m) }));
}

/* Refuses the publish, with -1, if `bytes` more for open batches would exceed the account's share
 * of memory.  An account may use no more of the budget than remains free for others. */
int
atomic_check_memory(struct publish *p, size_t bytes)
{
	const struct js_account *a = p->stream->account;
	uint64_t own = a->staged_bytes[STORAGE_FILE] + a->staged_bytes[STORAGE_MEMORY];
	uint64_t most = options_budget(a->js->options, ALL_STAGED_MAX, 8);

	if (a->js->staged_bytes + own + 2 * bytes <= most)
		return (0);
	return (publish_refuse(p, API_ATOMIC_PUBLISH_TOO_MANY_INFLIGHT));
}

static int
find_or_open(struct publish *p, struct batch **b, uint64_t *seq)
{
	if (publish_admissible(p) != 0)
		return (-1);
	if (!p->stream->config->allow_atomic)
		return (publish_refuse(p, API_ATOMIC_PUBLISH_DISABLED));
	if (p->h->batch_id.n > BATCH_ID_MAX)
		return (publish_refuse(p, API_ATOMIC_PUBLISH_INVALID_BATCH_ID));
	if (num_parse_u64(p->h->batch_seq, 0, INT64_MAX, seq) != 0)
		return (publish_refuse(p, API_ATOMIC_PUBLISH_MISSING_SEQ));
	if (*b == NULL && *seq != 1)
		return (check_count(p, *seq) != 0 ? -1 :
		    publish_refuse(p, API_ATOMIC_PUBLISH_INCOMPLETE_BATCH));
	if (*b == NULL && (*b = batch_open(p->stream, BATCH_ATOMIC, p->h->batch_id)) == NULL)
		return (publish_refuse(p, API_ATOMIC_PUBLISH_TOO_MANY_INFLIGHT));
	return (0);
}

/* Discards the batch, and publishes an advisory unless `reason` is NULL.  Always returns -1. */
static int
abandon(struct batch *b, const char *reason)
{
	if (reason != NULL)
		advise_batch_abandoned(b->stream, b->id, reason);
	batch_close(b);
	return (-1);
}

/* Checks the next message of a batch; on failure, discards the batch and returns -1.  The header
 * "Nats-Batch-Commit: eob" commits the batch without this message. */
static int
admit(struct publish *p, struct batch *b, uint64_t seq)
{
	bool eob = str_eq(p->h->batch_commit, STR("eob"));

	if (p->h->batch_commit.p != NULL && !eob && !str_eq(p->h->batch_commit, STR("1"))) {
		(void)publish_refuse(p, API_ATOMIC_PUBLISH_INVALID_BATCH_COMMIT);
		return (abandon(b, NULL));
	}
	if (batch_strip_level(p) != 0)
		return (abandon(b, "unsupported"));
	if (seq != b->progress.count + 1 || (eob && seq == 1)) {
		(void)publish_refuse(p, API_ATOMIC_PUBLISH_INCOMPLETE_BATCH);
		return (abandon(b, "incomplete"));
	}
	/* Check for a full disk here.  The messages of an open batch are saved as the stream's
	 * metadata, which the store accepts even when it has no space for messages. */
	if (lane_lacks_space_for(p->stream->lane, USE_MESSAGE)) {
		(void)publish_refuse(p, API_INSUFFICIENT_RESOURCES);
		return (abandon(b, "incomplete"));
	}
	if (check_count(p, seq - eob) != 0 || (!eob && check_bytes(p, b) != 0))
		return (abandon(b, "large"));
	if (p->h->batch_commit.p == NULL && atomic_check_memory(p, atomic_staged_size(&p->proposed.m)) != 0)
		return (abandon(b, "large"));
	return (0);
}

/* A commit that has had to release its stream does not hold it again before the sweep ends, which a hold would stop. */
static bool
awaits_sweep(struct request *rq, const struct batch *b)
{
	return (b != NULL && b->commit != NULL && !hold_is_own(rq) && request_defer(rq, task_sweep_precedes_limits(rq->stream, rq)));
}

void
batch_take_atomic(struct request *rq, struct publish *p)
{
	struct batch *b = batch_find(rq->stream, BATCH_ATOMIC, p->h->batch_id);
	bool commits = p->h->batch_commit.p != NULL;
	uint64_t seq = 0;

	if (commits && (awaits_sweep(rq, b) || !hold_may_begin(rq)))
		return;
	if (hold_is_own(rq)) {
		(void)batch_strip_level(p);
		atomic_commit_continue(rq, b, p);
	} else if (find_or_open(p, &b, &seq) != 0) {
		publish_nak(rq, &p->why);
		if (b != NULL && commits && p->why.error == API_ACCOUNT_RESOURCES_EXCEEDED)
			/* An open batch would use up the account's quota until it times out. */
			batch_close(b);
	} else if (admit(p, b, seq) != 0) {
		publish_nak(rq, &p->why);
	} else if (commits) {
		atomic_commit_begin(rq, b, p, !str_eq(p->h->batch_commit, STR("eob")));
	} else {
		stage(b, &p->proposed.m);
		if (!rq->stream->config->no_ack)
			request_reply(rq, STR_NONE, STR_NONE);
	}
}
