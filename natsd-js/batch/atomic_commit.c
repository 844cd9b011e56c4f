/*
 * The commit of an atomic batch.  Its messages are gathered and decided in slices, while the request holds the stream
 * (stream/hold.h).  Only storing them is one piece of work.
 */
#include "config.h"

#include "natsd-js/batch/atomic.h"
#include "natsd-js/stream/hold.h"
#include "natsd-js/stream/task.h"

#define MESSAGE_STEPS 4u

struct atomic_commit {
	struct buf messages; /* as they were staged, and the last one */
	uint32_t pieces;     /* of the batch, that are gathered */
	bool gathered;
	size_t decided_bytes; /* of `messages` */
	struct atomic_size size; /* of those, as they will be stored */
	uint64_t count, decided;
	struct in_flight before;
	struct api_failure why;
	struct publish all[];
};

/* ---- deciding ---- */

/* last: the message of the request itself, which counts unless it only ends the batch. */
static enum result
gather(const struct batch *b, struct atomic_commit *x, const struct publish *last)
{
	if (batch_gather(b, &x->pieces, &x->messages) != RESULT_OK)
		return (RESULT_AGAIN);
	if (x->messages.len != b->staged_bytes) {
		(void)api_fail(&x->why, API_ATOMIC_PUBLISH_INCOMPLETE_BATCH, NULL, NULL);
		return (RESULT_ERROR);
	}
	if (x->count > b->progress.count)
		atomic_encode(&x->messages, &last->proposed.m);
	x->gathered = true;
	return (RESULT_OK);
}

static struct publish *
begin_next(const struct batch *b, struct atomic_commit *x, struct rd *in)
{
	struct store_message m = { .subject = rd_str32(in), .journalled = true };
	struct publish *p = &x->all[x->decided];

	m.headers = rd_str32(in);
	m.payload = rd_str32(in);
	publish_begin(p, b->stream, FROM_CLIENT, &m);
	p->before = &x->before;
	p->proposed.batch = b->id;
	p->proposed.batch_seq = x->decided + 1;
	p->proposed.batch_ends = x->decided + 1 == x->count;
	if (p->proposed.batch_ends && p->h->batch_commit.n == 0)
		p->proposed.m.headers = headers_with(&p->memory, m.headers, "Nats-Batch-Commit", STR("1"));
	steps_take(MESSAGE_STEPS);
	steps_take_bytes(m.headers.n);
	return (p);
}

/* A counter, a transform or an added header can make a message far larger than it was staged. */
static int
check_decided(struct publish *p, struct atomic_commit *x, size_t staged_bytes)
{
	struct atomic_size size = x->size;

	size.staged += atomic_staged_size(&p->proposed.m);
	size.journal += atomic_journal_size(&p->proposed.m);
	size.purges += tasks_purge_bytes(&p->proposed);
	if (atomic_check_size(p, size) != 0 || (size.staged > staged_bytes && atomic_check_memory(p, size.staged - staged_bytes) != 0))
		return (-1);
	x->size = size;
	return (0);
}

/* A message's search is kept in the request's lookup until it is decided. */
static enum result
decide_next(struct request *rq, const struct batch *b, struct atomic_commit *x)
{
	struct rd in = rd_of(x->messages.data + x->decided_bytes, x->messages.len - x->decided_bytes);
	struct publish *p = begin_next(b, x, &in);
	enum result r;

	p->rq = rq;
	r = in.short_ ? result_of(publish_refuse(p, API_ATOMIC_PUBLISH_INCOMPLETE_BATCH)) : publish_decide(p);
	if (r == RESULT_OK)
		r = result_of(check_decided(p, x, x->messages.len - rd_left(&in)));
	if (r != RESULT_OK) {
		x->why = p->why;
		publish_end(p);
		return (r);
	}
	p->rq = NULL;
	request_drop_filter(rq);
	x->decided++;
	x->decided_bytes = x->messages.len - rd_left(&in);
	return (x->decided < x->count && steps_spent() ? RESULT_AGAIN : RESULT_OK);
}

/* ---- storing ---- */

/* What the store would refuse in the middle is refused before the first message. */
static int
reserve_all(struct js_stream *s, struct atomic_commit *x)
{
	struct err err;

	if (stream_can_take(s->stored, x->size.journal, x->before.ids.count, &err) != RESULT_OK)
		return (api_fail(&x->why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
	s->batch_bytes = x->size.journal;
	s->batch_end = x->all[0].proposed.m.seq + x->count;
	s->batch_messages = x->count;
	return (0);
}

static enum result
propose_all(struct js_stream *s, struct atomic_commit *x)
{
	for (struct publish *p = x->all; p < x->all + x->count; p++) {
		enum result r = publish_propose(p);

		if (r != RESULT_OK) {
			if (p > x->all) /* no memory, or an unreadable file: exiting takes all back */
				fatal("an atomic batch is stored in part, and its commit abandoned: %s", p->why.text);
			x->why = p->why;
			s->batch_bytes = 0;
			return (r);
		}
		s->batch_bytes -= atomic_journal_size(&p->proposed.m);
	}
	return (RESULT_OK);
}

/* RESULT_NONE: the decisions are outdated, or the hold has ended without a message stored. */
static enum result
store(struct request *rq, const struct batch *b, struct atomic_commit *x)
{
	struct publish *last = &x->all[x->count - 1];
	struct js_stream *s = b->stream;
	enum result r;

	if (x->all[0].proposed.m.seq != s->log->last_seq(s) + 1)
		return (RESULT_NONE);
	if (!lane_has_room(rq->lane, x->size.journal + x->size.purges))
		return (WAIT_ROOM);
	request_drop_lookup(rq);
	last->proposed.reply = rq->msg.reply;
	STEPS_UNIT(r = reserve_all(s, x) == 0 ? propose_all(s, x) : RESULT_ERROR);
	if (r == RESULT_OK && !stream_is_replicated(s))
		publish_ack(rq, &(struct pub_ack){ .seq = last->proposed.m.seq, .total = last->total, .batch = b->id,
		    .count = x->count });
	return (is_unfinished(r) ? RESULT_NONE : r);
}

/* ---- the whole ---- */

/* The checks count the batch's messages themselves, so its staged bytes are left out of the account meanwhile. */
static enum result
slice(struct request *rq, const struct batch *b, const struct publish *last)
{
	uint64_t *staged = &b->stream->account->staged_bytes[b->stream->lane->index];
	struct atomic_commit *x = b->commit;
	enum result result = x->gathered ? RESULT_OK : gather(b, x, last);

	*staged -= b->staged_bytes;
	while (result == RESULT_OK && x->decided < x->count)
		result = decide_next(rq, b, x);
	*staged += b->staged_bytes;
	return (result == RESULT_OK ? store(rq, b, x) : result);
}

/* A hold keeps the messages as they are, but not the leadership, a replica's configuration or the account. */
static bool
is_overtaken(const struct request *rq, const struct batch *b)
{
	const struct js_stream *s = rq->stream;

	return (b == NULL || b->commit == NULL || s->log->status(s).pauses || s->loading != NULL || s->frozen > 0);
}

void
atomic_commit_continue(struct request *rq, struct batch *b, const struct publish *last)
{
	enum result result = is_overtaken(rq, b) ? RESULT_NONE : slice(rq, b, last);

	if (result == RESULT_NONE || result == WAIT_READ || result == WAIT_STREAM) {
		/* It begins anew, and releases the stream meanwhile. */
		request_drop_lookup(rq);
		rq->result = result == RESULT_NONE ? RESULT_AGAIN : result;
	} else if (is_unfinished(result)) {
		hold_stream(rq, result, 0);
	} else {
		if (result != RESULT_OK)
			publish_nak(rq, &b->commit->why);
		batch_close(b);
	}
}

void
atomic_commit_begin(struct request *rq, struct batch *b, const struct publish *last, bool with_last)
{
	uint64_t count = b->progress.count + with_last;

	atomic_commit_free(b->commit);
	b->commit = must_have(malloc(sizeof(*b->commit) + count * sizeof(struct publish)));
	*b->commit = (struct atomic_commit){ .messages = BUF_UNBOUNDED, .count = count };
	(void)must_have(buf_room(&b->commit->messages, b->staged_bytes + atomic_staged_size(&last->proposed.m)));
	atomic_commit_continue(rq, b, last);
}

void
atomic_commit_free(struct atomic_commit *x)
{
	if (x == NULL)
		return;
	for (uint64_t i = 0; i < x->decided; i++)
		publish_end(&x->all[i]);
	name_list_free(&x->before.subjects);
	name_list_free(&x->before.ids);
	buf_free(&x->messages);
	free(x);
}
