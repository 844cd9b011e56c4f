/*
 * Atomic batches: the headers Nats-Batch-Id, Nats-Batch-Sequence and, on the last, Nats-Batch-Commit.
 */
#include "config.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "natsd-js/batch/batch.h"
#include "natsd-js/stream/advisory.h"

#define MESSAGES_DEFAULT 1000
#define STAGED_MAX ((size_t)64 << 20)
#define CHANGES_PER_MESSAGE 3u /* itself, its id, and what it displaces */

static size_t
staged_size(const struct store_message *m)
{
	return (3 * sizeof(uint32_t) + m->subject.n + m->headers.n + m->payload.n);
}

static size_t
journal_size(const struct publish *p)
{
	return (staged_size(&p->proposed.m) + (size_t)CHANGES_PER_MESSAGE * STORE_CHANGE_BYTES);
}

static void
stage(struct batch *b, const struct publish *p)
{
	const struct store_message *m = &p->proposed.m;
	struct wr out = wr_of(must_have(buf_room(&b->staged, staged_size(m))), staged_size(m));

	wr_str32(&out, m->subject);
	wr_str32(&out, m->headers);
	wr_str32(&out, m->payload);
	b->staged.len += wr_len(&out);
	b->progress.count++;
	b->progress.journal_bytes += journal_size(p);
}

/* ---- the commit ---- */

/* Begins all of them, whatever the result. */
static int
decide_all(const struct batch *b, struct publish *all, struct request *rq, struct api_failure *why)
{
	struct rd in = rd_of(b->staged.data, b->staged.len);
	struct publish *end = all + b->progress.count, *p;
	struct in_flight before = { .count = 0 };

	for (p = all; p < end; p++) {
		struct store_message m = { .subject = rd_str32(&in), .journalled = true };

		m.headers = rd_str32(&in);
		m.payload = rd_str32(&in);
		publish_begin(p, b->stream, FROM_CLIENT, &m);
		if (p + 1 == end && p->h->batch_commit.n == 0)
			p->proposed.m.headers =
			    headers_with(&p->memory, m.headers, "Nats-Batch-Commit", STR("1"));
	}
	if (rd_end(&in) != 0)
		return (api_fail(why, API_ATOMIC_PUBLISH_INCOMPLETE_BATCH, NULL, NULL));
	for (p = all; p < end; p++) {
		p->before = &before;
		p->proposed.batch = b->id;
		p->proposed.batch_seq = before.count + 1;
		if ((p->proposed.batch_ends = p + 1 == end))
			p->proposed.reply = rq->msg.reply;
		if (publish_decide(p) != 0) {
			rq->deferred = p->late;
			*why = p->why;
			break;
		}
	}
	name_list_free(&before.subjects);
	name_list_free(&before.ids);
	return (p == end ? 0 : -1);
}

/* What the store would refuse in the middle is refused before the first message. */
static int
reserve_all(const struct publish *all, uint64_t count, struct api_failure *why)
{
	struct js_stream *s = all->stream;
	size_t bytes = 0, ids = 0;
	struct err err;

	for (const struct publish *p = all; p < all + count; p++) {
		bytes += journal_size(p);
		ids += p->proposed.m.id.n > 0;
	}
	if (stream_can_take(s->stored, bytes, ids, &err) != STORE_OK)
		return (api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
	s->batch_bytes = bytes;
	s->batch_messages = count;
	return (0);
}

static int
propose_all(struct publish *all, struct pub_ack *ack, struct api_failure *why)
{
	struct js_stream *s = all->stream;

	if (reserve_all(all, ack->count, why) != 0)
		return (-1);
	for (struct publish *p = all; p < all + ack->count; p++) {
		if (publish_propose(p) != 0) {
			if (p > all) /* no memory, or an unreadable file: exiting takes all back */
				fatal("an atomic batch is stored in part, and its commit abandoned: %s",
				    p->why.text);
			*why = p->why;
			s->batch_bytes = 0;
			return (-1);
		}
		s->batch_bytes -= journal_size(p);
		ack->seq = p->proposed.m.seq;
		ack->total = p->total;
	}
	return (0);
}

static void
commit(struct request *rq, struct batch *b)
{
	struct pub_ack ack = { .batch = b->id, .count = b->progress.count };
	struct publish *all = must_have(reallocarray(NULL, ack.count, sizeof(*all)));
	struct api_failure why;
	bool stored;

	STEPS_UNIT(stored = decide_all(b, all, rq, &why) == 0 && propose_all(all, &ack, &why) == 0);
	if (!stored && !rq->deferred)
		publish_nak(rq, &why);
	else if (stored && !stream_is_replicated(b->stream))
		publish_ack(rq, &ack);
	for (uint64_t i = 0; i < ack.count; i++)
		publish_end(&all[i]);
	free(all);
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

/* All of it has to fit into one commit. */
static int
check_bytes(struct publish *p, const struct batch *b)
{
	if (b->staged.len + staged_size(&p->proposed.m) <= STAGED_MAX &&
	    b->progress.journal_bytes + journal_size(p) <= store_commit_max(p->stream->lane->store))
		return (0);
	return (api_failf(&p->why, API_ATOMIC_PUBLISH_TOO_LARGE_BATCH, "%zu bytes", STAGED_MAX));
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

/* reason: for the advisory; NULL: none.  -1. */
static int
abandon(struct batch *b, const char *reason)
{
	if (reason != NULL)
		advise_batch_abandoned(b->stream, b->id, reason);
	batch_close(b);
	return (-1);
}

/* "eob" commits the batch without this message. */
static int
add(struct publish *p, struct batch *b, uint64_t seq)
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
	if (check_count(p, seq - eob) != 0 || (!eob && check_bytes(p, b) != 0))
		return (abandon(b, "large"));
	if (!eob)
		stage(b, p);
	return (0);
}

/* A request that is deferred will add its message again. */
static void
commit_or_unstage(struct request *rq, struct publish *p, struct batch *b, uint64_t seq)
{
	commit(rq, b);
	if (!rq->deferred || seq == 1) {
		batch_close(b);
	} else if (b->progress.count == seq) {
		b->staged.len -= staged_size(&p->proposed.m);
		b->progress.count--;
		b->progress.journal_bytes -= journal_size(p);
	}
}

void
batch_take_atomic(struct request *rq, struct publish *p)
{
	struct batch *b = batch_find(rq->stream, BATCH_ATOMIC, p->h->batch_id);
	bool commits = p->h->batch_commit.p != NULL;
	uint64_t seq = 0;

	if (b != NULL && commits &&
	    !request_needs_room(rq, b->progress.journal_bytes + journal_size(p)))
		return;
	if (find_or_open(p, &b, &seq) != 0 || add(p, b, seq) != 0) {
		publish_nak(rq, &p->why);
	} else if (commits) {
		commit_or_unstage(rq, p, b, seq);
	} else {
		batch_changed(b, staged_size(&p->proposed.m));
		if (!rq->stream->config->no_ack)
			request_reply(rq, STR_NONE, STR_NONE);
	}
}
