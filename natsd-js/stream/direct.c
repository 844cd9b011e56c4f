/*
 * Messages read directly: they come as they are, with headers that say which they are (jetstream-streams.md 11).
 *
 * A get of several messages sees the state at the end of its search, which the store keeps up to date.  From then on
 * it holds the stream.  After a crash it searches again, and goes on only if the part that was sent is unchanged.
 */
#include "config.h"

#include <xxhash.h>

#include "common/base/log.h"
#include "common/json/json_in.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/hold.h"
#include "natsd-js/stream/message_get.h"

#define SUBJECTS_MAX 1024u
#define BATCH_MAX (INT64_C(1) << 23) /* so that the count fits into a request's progress */
#define CHANGED "500 the stream has changed during a restart"
#define BACKLOG_MAX ((uint64_t)80 << 20) /* of the outbox, whatever max_bytes says */

enum stage { STAGE_NEW, STAGE_COUNTING, STAGE_SENDING };

struct reading {
	struct js_stream *s;
	struct request *rq;
	struct message_get get;
	struct lookup *l; /* of several messages: how many are left, the last one sent, the totals sent */
};

static void
status(struct reading *r, const char *text)
{
	request_status(r->rq, text);
}

/* The message's own headers, and behind them which one it is; of several also how many follow. */
static void
reply_with(struct reading *r, const struct store_message *m, bool several)
{
	struct buf *out = &r->s->lane->scratch;

	if (r->get.no_hdr && r->get.multi_last.n == 0) {
		request_reply(r->rq, STR_NONE, m->payload);
		return;
	}
	headers_begin(out, m->headers);
	headers_add_place(out, r->s->name, m);
	if (several) {
		headers_add_number(out, "Nats-Num-Pending", r->l->left);
		headers_add_number(out, "Nats-Last-Sequence", r->l->last);
	}
	request_reply(r->rq, headers_end(out), m->payload);
}

/* ---- several ---- */

/* is_new: no earlier natsd-js has sent it.  -1: no more than this one: what is left is asked for again. */
static int
say(struct reading *r, const struct store_message *m, bool is_new)
{
	int64_t most = r->get.max_bytes > 0 ? r->get.max_bytes : r->s->js->options->max_pending;
	uint64_t backlog = options_budget(r->s->js->options, BACKLOG_MAX, 8);

	if (is_new)
		reply_with(r, m, true);
	r->l->last = m->seq;
	r->l->bytes += (int64_t)(m->subject.n + m->headers.n + m->payload.n);
	r->l->sent++;
	return (r->l->bytes >= most || (is_new && lane_backlog(r->rq->lane) >= backlog) ? -1 : 0);
}

static void
say_end(struct reading *r, uint64_t up_to)
{
	struct buf *out = &r->s->lane->scratch;

	headers_begin(out, STR("NATS/1.0 204 EOB\r\n\r\n"));
	headers_add_number(out, "Nats-Num-Pending", r->l->left);
	headers_add_number(out, "Nats-Last-Sequence", r->l->last);
	if (up_to != 0)
		headers_add_number(out, "Nats-UpTo-Sequence", up_to);
	request_reply(r->rq, headers_end(out), STR_NONE);
}

static enum result
count_batch(struct reading *r, struct err *err)
{
	const struct json_when *start = &r->get.start_time;
	struct filter_state st = { .messages = 0 };
	struct lookup *l = r->l;
	enum result result;

	if (l->stage == STAGE_NEW) {
		l->seq = r->get.seq;
		if (start->said &&
		    is_unfinished(result = STORE_TRY(stream_at_time(r->s->stored, json_when_ns(start), &l->seq, err))))
			return (result);
		l->stage = STAGE_COUNTING;
	}
	if ((result = STORE_TRY(stream_filtered(l->filter, l->seq, &st, err))) != RESULT_OK ||
	    (result = message_vouch_gap(r->s, filter_parse(r->get.next_by_subj), l->seq, UINT64_MAX, err)) != RESULT_OK)
		return (result);
	l->stage = STAGE_SENDING;
	l->left = st.messages;
	if (st.messages > 0)
		return (RESULT_OK);
	return (stream_lost_among(r->s->stored, FILTERS_OF(filter_parse(r->get.next_by_subj)), l->seq, UINT64_MAX, err) != 0 ?
	    RESULT_DAMAGED : RESULT_NONE);
}

/* How many messages were sent, and the last one.  Messages below that can only go, so after a crash the same two
 * numbers show that what was sent also begins the reply in the present state. */
static uint64_t
progress_of_batch(const struct lookup *l)
{
	return ((uint64_t)l->sent << 32 | (uint32_t)l->last);
}

/* Before an upgrade, the progress may have been just the last sequence. */
static bool
was_sent(const struct reading *r, uint64_t seq)
{
	uint64_t count = r->rq->progress >> 32;

	return (count == 0 ? seq <= r->rq->progress : (uint64_t)r->l->sent < count);
}

static bool
differs_from_sent(const struct reading *r)
{
	return ((uint64_t)r->l->sent <= r->rq->progress >> 32 && progress_of_batch(r->l) != r->rq->progress);
}

static enum result
send_batch(struct reading *r, struct err *err)
{
	struct lookup *l = r->l;
	struct store_message m;
	enum result result;

	while ((result = STORE_TRY(stream_next(l->filter, l->seq, &m, err))) == RESULT_OK &&
	    (result = message_vouch(r->s, &m, err)) == RESULT_OK) {
		l->seq = m.seq + 1;
		l->left -= l->left > 0 && !r->get.no_hdr;
		if (say(r, &m, !was_sent(r, m.seq)) != 0 || l->sent == r->get.batch || l->sent == BATCH_MAX ||
		    (!was_sent(r, m.seq) && differs_from_sent(r)))
			break;
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (result == RESULT_NONE ? RESULT_OK : result);
}

static void
read_batch(struct reading *r)
{
	enum result result = RESULT_OK;
	struct err err;

	if (!hold_may_begin(r->rq))
		return;
	r->l = request_lookup(r->rq, FILTERS_OF(filter_parse(r->get.next_by_subj)));
	if (r->l->stage != STAGE_SENDING)
		result = count_batch(r, &err);
	if (result == RESULT_OK)
		result = send_batch(r, &err);
	if (is_unfinished(result) && r->l->stage != STAGE_SENDING && r->rq->progress == 0)
		request_yield_search(r->rq, result);
	else if (is_unfinished(result))
		hold_stream(r->rq, result, was_sent(r, r->l->seq) ? 0 : progress_of_batch(r->l));
	else if (differs_from_sent(r))
		status(r, CHANGED);
	else if (result == RESULT_OK)
		say_end(r, 0);
	else
		status(r, result == RESULT_NONE ? "404 Message Not Found" : "500 it cannot be read");
}

/* ---- the last ones of several subjects ---- */

/* UINT64_MAX: the last sequence when the search ends.  RESULT_NONE: there is nothing. */
static enum result
up_to(struct reading *r, uint64_t *seq)
{
	const struct json_when *when = &r->get.up_to_time;
	struct stream_state st;
	struct err err;

	stream_state(r->s->stored, &st);
	*seq = r->get.up_to_seq > 0 ? r->get.up_to_seq : UINT64_MAX;
	if (!when->said)
		return (RESULT_OK);
	if (stream_at_time(r->s->stored, json_when_ns(when), seq, &err) != RESULT_OK ||
	    *seq <= st.first_seq)
		return (RESULT_NONE);
	(*seq)--;
	return (RESULT_OK);
}

static uint32_t
digest_of_lasts(const struct lookup *l)
{
	return ((uint32_t)XXH3_64bits(l->seqs, l->count * sizeof(*l->seqs)));
}

/* The place in the list, and its digest: after a crash the reply may go on only with the same list. */
static uint64_t
progress_of_lasts(const struct lookup *l)
{
	return (l->sent == 0 ? 0 : (uint64_t)l->at << 32 | digest_of_lasts(l));
}

static void
send_lasts(struct reading *r)
{
	struct lookup *l = r->l;
	struct store_message m;
	struct err err;

	while (l->at < l->count) {
		uint64_t seq = l->seqs[l->at];
		enum result result = seq < r->get.seq ? RESULT_NONE :
		    STORE_TRY(stream_load(r->s->stored, seq, &m, &err));

		if (is_unfinished(result)) {
			hold_stream(r->rq, result, progress_of_lasts(l));
			return;
		}
		l->left = l->count - ++l->at;
		if (seq >= r->get.seq && (result != RESULT_OK || message_vouch(r->s, &m, &err) != RESULT_OK)) {
			status(r, "500 it cannot be read");
			return;
		}
		if (result == RESULT_OK && (say(r, &m, l->at > r->rq->progress >> 32) != 0 || l->sent == r->get.batch))
			break;
		if (l->at < l->count && steps_spent()) {
			hold_stream(r->rq, RESULT_AGAIN, progress_of_lasts(l));
			return;
		}
	}
	say_end(r, r->get.up_to_seq > 0 || r->get.up_to_time.said ? l->seq : stream_last_seq(r->s->stored));
}

/* A message that arrives now would count, but lie beyond the sequence that up_to() has chosen. */
static bool
has_future_bound(const struct reading *r)
{
	return (r->get.up_to_time.said && json_when_ns(&r->get.up_to_time) >= r->s->js->wall);
}

/* false: the request has been answered, or goes on later. */
static bool
list_lasts(struct reading *r)
{
	struct lookup *l = r->l;
	struct stream_lasts found = { .count = 0 };
	enum result result = l->stage == STAGE_NEW ? STORE_TRY(up_to(r, &l->seq)) : RESULT_OK;
	struct err err;

	if (result == RESULT_OK) {
		l->stage = STAGE_COUNTING;
		result = STORE_TRY(stream_lasts(l->filter, l->seq, SUBJECTS_MAX, &found, &err));
	}
	for (size_t i = 0; i < r->get.multi_last.n && result == RESULT_OK; i++)
		result = message_vouch_gap(r->s, filter_parse(r->get.multi_last.list[i]), 0, l->seq, &err);
	free(l->seqs);
	l->seqs = found.seqs;
	l->count = found.count;
	if (is_unfinished(result) && (has_future_bound(r) || hold_is_own(r->rq) || r->rq->progress != 0))
		hold_stream(r->rq, result, 0);
	else if (is_unfinished(result))
		request_yield_search(r->rq, result);
	else if (result != RESULT_OK && result != RESULT_NONE)
		status(r, "500 it cannot be read");
	else if (l->count > SUBJECTS_MAX)
		status(r, "413 Too Many Results");
	else if (l->count == 0)
		status(r, "404 No Results");
	else if (r->rq->progress != 0 && (uint32_t)r->rq->progress != digest_of_lasts(l))
		status(r, CHANGED);
	else
		l->stage = STAGE_SENDING;
	return (l->stage == STAGE_SENDING);
}

static void
read_lasts(struct reading *r)
{
	if (!hold_may_begin(r->rq))
		return;
	r->l = request_lookup(r->rq, filters_parse(r->get.multi_last.list, r->get.multi_last.n));
	if (r->l->stage == STAGE_SENDING || list_lasts(r))
		send_lasts(r);
}

/* ---- one ---- */

static void
read_one(struct reading *r)
{
	struct store_message m;
	struct err err;
	enum result found = message_find(r->rq, &r->get, &m, &err);

	if (found == RESULT_OK)
		reply_with(r, &m, false);
	else if (!is_unfinished(found))
		status(r, found == RESULT_NONE ? "404 Message Not Found" : "500 it cannot be read");
}

/* ---- the request ---- */

static bool
says_nothing(const struct message_get *g)
{
	return (g->seq == 0 && g->last_by_subj.n == 0 && g->next_by_subj.n == 0 && g->multi_last.n == 0 && !g->start_time.said);
}

static bool
contradicts_itself(const struct message_get *g)
{
	bool last = g->last_by_subj.n > 0, next = g->next_by_subj.n > 0, multi = g->multi_last.n > 0;
	bool start = g->start_time.said;

	return ((g->seq > 0 && (last || start)) || (start && last) || (last && (next || g->batch > 0 || multi)) ||
	    (next && multi) || (g->up_to_seq > 0 && g->up_to_time.said));
}

/* What is wrong with it; NULL: nothing. */
static const char *
read_request(struct reading *r, struct str subject, struct arena *memory)
{
	struct str body = r->rq->msg.payload;
	struct message_get *g = &r->get;
	char why[JSON_RECORD_WHY_MAX];

	if (api_level_asked(header_get(r->rq->msg.headers, STR("Nats-Required-Api-Level"))))
		return ("412 Required Api Level");
	if (body.n == 0 && subject.n == 0)
		return ("408 Empty Request");
	if (body.n > 0 && (json_in_check(body, why) != 0 ||
	    json_record_take(body, &message_get_record, g, memory, false, why) != 0))
		return ("408 Malformed Request");
	if (subject.n > 0) {
		if (!says_nothing(g) || g->batch != 0 || g->up_to_seq != 0 || g->up_to_time.said)
			return ("408 Bad Request");
		g->last_by_subj = subject;
		return (NULL);
	}
	return (says_nothing(g) ? "408 Empty Request" : contradicts_itself(g) ? "408 Bad Request" : NULL);
}

void
direct_get(struct request *rq, struct str subject)
{
	struct reading r = { .s = rq->stream, .rq = rq };
	struct arena memory = ARENA_INIT;
	const char *wrong;

	wrong = rq->msg.reply.n == 0 ? "" : read_request(&r, subject, &memory);
	if (wrong != NULL)
		status(&r, wrong);
	else if (r.get.multi_last.n > 0)
		read_lasts(&r);
	else if (r.get.batch > 0)
		read_batch(&r);
	else
		read_one(&r);
	arena_free(&memory);
}
