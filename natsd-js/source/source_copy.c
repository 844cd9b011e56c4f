#include "config.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/api/ack_subject.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/publish.h"

/* The origin's heartbeats name the flow control request that it wants answered.  If this many in a
 * row name the same one, our replies are not arriving, and an error is reported. */
#define STALLS_REPORTED 3u

/* Returns the origin sequence up to which messages are copied.  For a mirror that is its own last
 * sequence, which a purge may move ahead of the origin. */
uint64_t
source_copied_seq(struct source *src)
{
	if (src->mirror)
		src->seq = src->stream->log->last_seq(src->stream);
	return (src->seq);
}

/* ---- heartbeats and flow control ---- */

static void
answer_flow(const struct source *src, struct str subject)
{
	struct js_stream *s = src->stream;
	struct buf *headers = &s->lane->scratch;

	if (!str_starts(subject, STR("$JS.FC.")) || !subject_valid_publish(subject))
		return;
	headers_begin(headers, STR_NONE);
	headers_add_number(headers, "Nats-Last-Consumer", src->number);
	headers_add_number(headers, "Nats-Last-Stream", src->seq);
	gate_publish(s->gate, s->lane,
	    &(struct frame_pub){ .account = s->account->id, .subject = subject,
	    .headers = headers_end(headers) });
}

/* Counts the origin's heartbeats that ask for the same flow control reply, and reports an error if
 * the replies evidently do not arrive.  `subject` is where the reply is due; empty: none is. */
static void
track_stall(struct source *src, struct str subject)
{
	uint64_t hash = subject.n == 0 ? 0 : subject_hash(subject);

	if (hash != src->stalled_on) {
		src->stalled_on = hash;
		src->stalls = 0;
		source_set_error(src, STR_NONE);
	}
	if (subject.n == 0 || ++src->stalls != STALLS_REPORTED)
		return;
	log_warn("JetStream %s \"" STR_FMT "\" for stream " STREAM_FMT " is stalled on flow control, "
		 "replies are not reaching the consumer", src->mirror ? "mirror" : "source",
	    STR_ARG(src->config->name), STREAM_ARG(src->stream));
	source_fail(src, API_SOURCE_CONSUMER_FLOW_CONTROL_STALLED, NULL);
}

static void
take_heartbeat(struct source *src, struct str headers)
{
	struct str stalled = header_get(headers, STR("Nats-Consumer-Stalled"));
	uint64_t last;

	if (num_parse_u64(header_get(headers, STR("Nats-Last-Consumer")), 1, UINT64_MAX, &last) == 0 &&
	    last != src->number) {
		source_restart(src);
		return;
	}
	(void)num_parse_u64(header_get(headers, STR("Nats-Last-Stream")), 0, STORE_SEQ_MAX, &src->passed_seq);
	if (stalled.n == 0 && src->lag == 0)
		src->silences = 0;
	/* The origin sends heartbeats only when idle.  If it does not wait for flow control, it has
	 * nothing left to send, so a new mirror has caught up: any messages still counted as lag
	 * were removed from the origin. */
	if (stalled.n == 0 && src->filling)
		source_set_lag(src, 0);
	track_stall(src, stalled);
	answer_flow(src, stalled);
}

/* ---- messages ---- */

static struct str
copied_headers(const struct source *src, const struct frame_msg *from, uint64_t seq,
    struct arena *memory)
{
	/* Headers that are stripped from a copy.  A mirror keeps Nats-Stream-Source. */
	static const char *const dropped[] = { "Nats-Stream-Source:", "Nats-Expected-", "Nats-Batch-",
		NULL };
	struct str kept = headers_without(memory, from->headers, dropped + src->mirror);
	struct buf *out = &src->stream->lane->scratch;

	if (src->mirror)
		return (kept);
	headers_begin(out, kept);
	must(buf_addf(out, "Nats-Stream-Source: " STR_FMT " %" PRIu64 " " STR_FMT " " STR_FMT "%s%s\r\n",
	    STR_ARG(src->origin), seq, STR_ARG(src->mapping), STR_ARG(from->subject),
	    src->identity[0] == '\0' ? "" : " ", src->identity));
	return (must_copy(memory, headers_end(out)));
}

static void
track_refusal(struct source *src, uint64_t seq, const char *why)
{
	free(src->refusal);
	src->refusal = must_have(strdup(why));
	if (src->refused_seq == seq)
		return;
	src->refused_seq = seq;
	src->refused_wall = src->stream->js->wall;
	log_warn("stream " STREAM_FMT " refuses message %" PRIu64 " of \"" STR_FMT "\": %s",
	    STREAM_ARG(src->stream), seq, STR_ARG(src->config->name), why);
}

static enum result
store_copy(struct source *src, struct request *rq, const struct ack_subject *of)
{
	const struct frame_msg *from = &rq->msg;
	struct store_message m = { .subject = from->subject, .payload = from->payload };
	struct arena memory = ARENA_INIT;
	struct publish p;
	enum result r;

	m.headers = copied_headers(src, from, of->seq, &memory);
	for (unsigned i = 0; i < src->transform_count; i++)
		if (src->transforms[i] != NULL && js_transform(src->transforms[i], &m.subject, &memory))
			break;
	if (src->mirror) {
		m.seq = of->seq;
		(void)num_parse_i64(of->time, 0, INT64_MAX, &m.time);
	}
	publish_begin(&p, src->stream, src->mirror ? FROM_MIRROR : FROM_SOURCE, &m);
	p.rq = rq;
	if (!is_unfinished(r = overflow_make_room(src->stream)))
		r = src->stream->log->defers(&p) ? WAIT_PEER : publish_now(&p);
	if (!request_defer(rq, r) && r != RESULT_OK)
		track_refusal(src, of->seq, p.why.text);
	publish_end(&p);
	arena_free(&memory);
	return (r);
}

/* Stores a copy of a message that the origin has delivered.  A gap in the deliveries, or a refused
 * copy, starts a new consumer at the missing message. */
static void
take_message(struct source *src, struct request *rq)
{
	struct ack_subject of;
	uint64_t pending;

	if (!ack_subject_read(rq->msg.reply, &of) || of.delivery != 1 || of.seq > STORE_SEQ_MAX ||
	    !str_eq(of.consumer, str_of(src->consumer)))
		return;
	if (of.seq <= source_copied_seq(src)) {
		src->number += of.number == src->number + 1;
	} else if (of.number == src->number + 1 && store_copy(src, rq, &of) == RESULT_OK) {
		src->number++;
		src->seq = of.seq;
	} else if (request_is_deferred(rq)) {
		return; /* change nothing: the message is not stored yet, and a commit would retry it at once */
	} else {
		src->failures = 2; /* back off, or a full stream would retry in a tight loop */
		source_restart(src);
		return;
	}
	if (num_parse_u64(of.pending, 0, UINT64_MAX, &pending) == 0)
		source_set_lag(src, pending);
	if (src->lag == 0)
		src->silences = 0;
	track_stall(src, STR_NONE);
	source_changed(src);
}

static void
take(struct request *rq, void *arg)
{
	const struct frame_msg *m = &rq->msg;
	struct source *src = arg;

	src->heard_at = rq->js->now;
	if (m->payload.n > 0 || !str_starts(m->headers, STR("NATS/1.0 100")))
		take_message(src, rq);
	else if (m->reply.n > 0)
		answer_flow(src, m->reply);
	else
		take_heartbeat(src, m->headers);
}

void
source_copy_from(struct source *src, struct str deliver_subject)
{
	static const struct endpoint_ops deliveries = { .take = take, .takes_deliveries = true };

	source_listen(src, deliver_subject, &deliveries);
	src->state = SOURCE_COPYING;
	src->heard_at = src->stream->js->now;
	timer_set(&src->stream->lane->timers, &src->timer, src->heard_at + NS_PER_S);
}

void
source_skip_to(struct source *src, uint64_t seq)
{
	struct proposed_message gap = { .m.seq = seq, .skipped = true };
	struct proposal p = { .kind = PROPOSE_MESSAGE, .stream = src->stream, .message = &gap };
	struct api_failure why;

	if (seq > source_copied_seq(src) && seq < STORE_SEQ_MAX && propose(&p, &why) == 0)
		src->seq = seq;
}
