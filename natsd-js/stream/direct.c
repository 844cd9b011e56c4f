/*
 * Messages read directly: they come as they are, with headers that say which they are (jetstream-streams.md 11).
 */
#include "config.h"

#include <stdlib.h>

#include "common/text/header.h"
#include "common/json/json_in.h"
#include "common/base/log.h"
#include "common/subject/subject.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/message_get.h"

#define SUBJECTS_MAX 1024u
#define BACKLOG_MAX ((uint64_t)80 << 20) /* of the outbox, whatever max_bytes says */

struct reading {
	struct js_stream *s;
	const struct request *rq;
	struct message_get get;
	uint64_t left, last; /* messages behind the one that is said, and the one that was said before */
	int64_t sent, bytes;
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
		headers_add_number(out, "Nats-Num-Pending", r->left);
		headers_add_number(out, "Nats-Last-Sequence", r->last);
	}
	request_reply(r->rq, headers_end(out), m->payload);
}

/* ---- several ---- */

/* -1: no more than this one: what is left is asked for again. */
static int
say(struct reading *r, const struct store_message *m)
{
	int64_t most = r->get.max_bytes > 0 ? r->get.max_bytes : r->s->js->options->max_pending;

	reply_with(r, m, true);
	r->last = m->seq;
	r->bytes += (int64_t)(m->subject.n + m->headers.n + m->payload.n);
	r->sent++;
	return (r->bytes >= most || lane_backlog(r->rq->lane) >= BACKLOG_MAX ? -1 : 0);
}

static void
say_end(struct reading *r, uint64_t up_to)
{
	struct buf *out = &r->s->lane->scratch;

	headers_begin(out, STR("NATS/1.0 204 EOB\r\n\r\n"));
	headers_add_number(out, "Nats-Num-Pending", r->left);
	headers_add_number(out, "Nats-Last-Sequence", r->last);
	if (up_to != 0)
		headers_add_number(out, "Nats-UpTo-Sequence", up_to);
	request_reply(r->rq, headers_end(out), STR_NONE);
}

static void
read_batch(struct reading *r)
{
	const struct str *subject = r->get.next_by_subj.n > 0 ? &r->get.next_by_subj : NULL;
	struct stream_filter *f = stream_filter_new(r->s->stored, subject, subject != NULL);
	const struct json_when *start = &r->get.start_time;
	struct filter_state st = { .messages = 0 };
	uint64_t seq = r->get.seq;
	struct store_message m;
	struct err err;

	if (f != NULL && start->said)
		(void)stream_at_time(r->s->stored, json_when_ns(start), &seq, &err);
	if (f == NULL || stream_filtered(f, seq, &st, &err) != STORE_OK || st.messages == 0) {
		status(r, "404 Message Not Found");
		stream_filter_free(f);
		return;
	}
	r->left = st.messages;
	while (r->sent < r->get.batch && stream_next(f, seq, &m, &err) == STORE_OK) {
		seq = m.seq + 1;
		r->left -= r->left > 0 && !r->get.no_hdr;
		if (say(r, &m) != 0)
			break;
	}
	stream_filter_free(f);
	say_end(r, 0);
}

/* ---- the last ones of several subjects ---- */

/* false: there is nothing. */
static bool
up_to(struct reading *r, uint64_t *seq)
{
	const struct json_when *when = &r->get.up_to_time;
	struct stream_state st;
	struct err err;

	stream_state(r->s->stored, &st);
	*seq = r->get.up_to_seq > 0 ? r->get.up_to_seq : st.last_seq;
	if (!when->said)
		return (true);
	if (stream_at_time(r->s->stored, json_when_ns(when), seq, &err) != STORE_OK ||
	    *seq <= st.first_seq)
		return (false);
	(*seq)--;
	return (true);
}

static void
say_lasts(struct reading *r, const uint64_t *seqs, unsigned n, uint64_t most)
{
	struct store_message m;
	struct err err;
	unsigned i = 0;

	while (i < n && seqs[i] < r->get.seq)
		i++;
	r->left = n - i;
	for (; i < n; i++) {
		if (stream_load(r->s->stored, seqs[i], &m, &err) != STORE_OK) {
			status(r, "404 Message Not Found");
			return;
		}
		r->left--;
		if (say(r, &m) != 0 || r->sent == r->get.batch)
			break;
	}
	say_end(r, most);
}

static void
read_lasts(struct reading *r)
{
	struct stream_filter *f = stream_filter_new(r->s->stored, r->get.multi_last.list, r->get.multi_last.n);
	struct stream_lasts found = { .count = 0 };
	uint64_t most;
	struct err err;

	if (f == NULL || !up_to(r, &most))
		status(r, "404 No Results");
	else if (stream_lasts(f, most, SUBJECTS_MAX, &found, &err) != STORE_OK)
		status(r, "500 it cannot be read");
	else if (found.count > SUBJECTS_MAX)
		status(r, "413 Too Many Results");
	else if (found.count == 0)
		status(r, "404 No Results");
	else
		say_lasts(r, found.seqs, (unsigned)found.count, most);
	free(found.seqs);
	stream_filter_free(f);
}

/* ---- one ---- */

static void
read_one(struct reading *r)
{
	const struct message_get *g = &r->get;
	struct store_message m;
	enum store_result found;
	struct err err;

	if (g->last_by_subj.n > 0)
		found = message_last(r->s->stored, g->last_by_subj, &m, &err);
	else if (g->next_by_subj.n > 0)
		found = message_next(r->s->stored, g, &m, &err);
	else if (g->start_time.said)
		found = message_next(r->s->stored, g, &m, &err);
	else
		found = stream_load(r->s->stored, g->seq, &m, &err);
	if (found == STORE_OK)
		reply_with(r, &m, false);
	else
		status(r, found == STORE_NONE ? "404 Message Not Found" : "500 it cannot be read");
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
direct_get(const struct request *rq, struct str subject)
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
