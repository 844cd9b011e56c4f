#include "config.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/checksum.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/consumer_config.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/publish.h"

#define REPLY_WAIT_NS (5 * NS_PER_S)
/* Least time without a message or heartbeat after which a source takes its consumer on the origin
 * stream to be gone. */
#define SILENCE_NS (10 * NS_PER_S)
#define SILENCE_DOUBLINGS 5u
/* Delay before a source asks its origin stream for a consumer again; it doubles with each
 * failure. */
#define RETRY_NS (250 * NS_PER_MS)
#define RETRY_DOUBLINGS 6u	   /* most doublings of RETRY_NS, which gives 16 s */

/* The JetStream API levels that a request for a consumer may require of the origin.  If the origin
 * refuses one, the request is repeated with the next lower. */
enum { LEVEL_PLAIN = 3, LEVEL_SOURCING = 4, LEVEL_IDENTITY = 5 };

static void take_reply(struct request *, void *);

/* Formats a string as printf does, and returns it in the arena. */
static struct str __attribute__((format(printf, 2, 3)))
format(struct arena *memory, const char *fmt, ...)
{
	struct str copy;
	va_list args;
	char *text;

	va_start(args, fmt);
	must(vasprintf(&text, fmt, args) < 0);
	va_end(args);
	copy = must_copy(memory, str_of(text));
	free(text);
	return (copy);
}

/* Returns a NUL-terminated copy of the subject prefix without a trailing dot, or `standard` if the
 * prefix is empty. */
static const char *
prefix_or(struct arena *memory, struct str prefix, const char *standard)
{
	if (prefix.n > 0 && prefix.p[prefix.n - 1] == '.')
		prefix.n--;
	return (prefix.n == 0 ? standard : must_copy(memory, prefix).p);
}

/* <API prefix>.CONSUMER.<verb>.<origin>[.<rest>] */
static struct str
api_subject(const struct source *src, struct arena *memory, const char *verb, struct str rest)
{
	const struct source_external *external = src->config->external;

	return (format(memory, "%s.CONSUMER.%s." STR_FMT "%s" STR_FMT,
	    prefix_or(memory, external == NULL ? STR_NONE : external->api, "$JS.API"), verb,
	    STR_ARG(src->config->name), rest.n > 0 ? "." : "", STR_ARG(rest)));
}

void
source_listen(struct source *src, struct str subject, const struct endpoint_ops *ops)
{
	struct js_stream *s = src->stream;
	struct endpoint_owner owner = { .account = s->account, .stream = s, .lane = s->lane, .ops = ops, .arg = src,
		.id = XXH3_64bits_withSeed(src->name.p, src->name.n, s->id) };

	endpoints_close(&src->endpoints);
	endpoint_open(&src->endpoints, &owner, subject);
}

/* ---- the consumer that it asks for ---- */

/* The name of the consumer that a source or mirror creates on its origin stream.  It must equal
 * nats-server's choice, since an origin with interest retention keeps a durable consumer of that
 * name. */
static struct str
consumer_name(const struct source *src, struct arena *memory)
{
	const struct js_stream *s = src->stream;
	const char *domain = s->js->options->js_domain;
	char hash[NAME_SHORT], suffix[NAME_SHORT + 1] = "";
	const struct source *other;
	bool shared = false;

	name_hash(format(memory, "%s %s%s%s", s->name.p, s->account->name.p,
	    domain[0] == '\0' ? "" : " ", domain), hash);
	NAME_LIST_FOREACH(other, &s->sources)
		shared |= other != src && str_eq(other->config->name, src->config->name);
	if (!src->mirror)
		name_hash(shared ? format(memory, "%s %s", hash, src->name.p) : str_of(hash), hash);
	if (src->api_level == LEVEL_PLAIN) {
		suffix[0] = '_';
		name_make(suffix + 1);
	}
	return (format(memory, "JS_%s_%s%s", src->mirror ? "MIRROR" : "SRC", hash, suffix));
}

/* Loads the stream's data that set_start() uses, so that set_start() does not block on the disk.
 * WAIT_READ: the data has not been read yet. */
static enum result
prefetch_start(const struct source *src)
{
	bounded_reads_begin();
	(void)message_last_used(src->stream);
	(void)stream_first_seq(src->stream->stored);
	return (store_tried(RESULT_OK));
}

/* Sets where the source's consumer starts in the origin: after the last copied message, or else as
 * configured.  A source added to a stream that has already had messages may instead start at the
 * timestamp of that stream's last message. */
static void
set_start(const struct source *src, struct consumer_config *c)
{
	const struct json_when *from = &src->config->opt_start_time;
	struct js_stream *s = src->stream;
	int64_t last;

	c->opt_start_seq = src->seq > 0 ? src->seq + 1 : src->config->opt_start_seq;
	if (c->opt_start_seq > 0) {
		c->deliver_policy = DELIVER_BY_START_SEQUENCE;
		return;
	}
	last = message_last_time(s);
	c->opt_start_time = *from;
	if (!src->mirror && !src->recreated && src->identity[0] == '\0' && last > 0 &&
	    (from->said ? last > json_when_ns(from) : stream_first_seq(s->stored) > 1))
		c->opt_start_time = (struct json_when){ .said = true,
			.seconds = last / NS_PER_S, .ns = (uint32_t)(last % NS_PER_S) };
	c->deliver_policy = c->opt_start_time.said ? DELIVER_BY_START_TIME : DELIVER_ALL;
}

static void
set_filters(const struct stream_source *from, struct consumer_config *c, struct arena *memory)
{
	unsigned n = from->subject_transforms.n;

	c->filter_subject = n == 1 ? source_transform_at(from, 0)->src : from->filter_subject;
	if (n < 2)
		return;
	c->filter_subjects = (struct json_strs){ must_have(arena_get(memory, n * sizeof(struct str))), n };
	for (unsigned i = 0; i < n; i++)
		c->filter_subjects.list[i] = source_transform_at(from, i)->src;
}

static void
set_metadata(const struct source *src, struct json_pairs *pairs, struct arena *memory)
{
	const struct js_stream *s = src->stream;
	const char *const rows[][2] = { { "acc", s->account->name.p },
		{ "domain", s->js->options->js_domain }, { "stream", s->name.p } };

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
		if (rows[i][1][0] != '\0')
			must(json_pairs_set(pairs, memory, format(memory, "_nats.%s.%s",
			    src->mirror ? "mirror" : "src", rows[i][0]), str_of(rows[i][1])));
}

static void
write_create(const struct source *src, struct str name, struct frame_pub *pub, struct arena *memory)
{
	const struct source_external *external = src->config->external;
	struct consumer_config c = { .name = name, .ack_policy = ACK_NONE, .max_deliver = 1,
		.ack_wait = NS_PER_S * 22 * 3600, .idle_heartbeat = NS_PER_S, .flow_control = true,
		.direct = true, .sourcing = src->api_level >= LEVEL_SOURCING,
		.inactive_threshold = SILENCE_NS };
	struct buf *body = &src->stream->lane->scratch;
	char token[NAME_SHORT];
	struct json_out j;

	name_make(token);
	c.deliver_subject = format(memory, "%s.%c.%s",
	    prefix_or(memory, external == NULL ? STR_NONE : external->deliver, "$JS"),
	    src->mirror ? 'M' : 'S', token);
	set_start(src, &c);
	set_filters(src->config, &c, memory);
	set_metadata(src, &c.metadata, memory);
	body->len = 0;
	json_begin(&j, body, 0);
	json_object_begin(&j);
	json_kstr(&j, "stream_name", src->config->name);
	json_key(&j, "config");
	consumer_config_write(&j, &c, false);
	json_kstr(&j, "action", STR(""));
	json_object_end(&j);
	must(json_end(&j));
	pub->payload = buf_str(body);
	pub->subject = api_subject(src, memory, "CREATE", c.filter_subject.n == 0 ? STR("") :
	    format(memory, "%s." STR_FMT, name.p, STR_ARG(c.filter_subject)));
}

static struct str
reply_subject(const struct source *src, struct str consumer, struct arena *memory)
{
	const struct options *o = src->stream->js->options;
	char token[NAME_SHORT];

	name_make(token);
	if (!o->js_api_reply_v2)
		return (format(memory, "$JSC.R.%s", token));
	return (format(memory, "$JSC.R.%s.%s." STR_FMT "." STR_FMT ".%s",
	    o->js_domain[0] == '\0' ? "_" : o->js_domain, src->stream->account->hash,
	    STR_ARG(src->config->name), STR_ARG(consumer), token));
}

/* Asks the origin stream to create the consumer from which this mirror or source reads.  If the
 * configuration names a consumer of the user's, asks to reset that one instead. */
static void
ask(struct source *src)
{
	static const struct endpoint_ops replies = { .take = take_reply };
	const struct source_consumer *given = src->config->consumer;
	struct js_stream *s = src->stream;
	struct frame_pub pub = { .account = s->account->id };
	struct arena memory = ARENA_INIT;
	struct str name = given != NULL ? given->name : consumer_name(src, &memory);

	(void)source_copied_seq(src);
	if (given != NULL)
		pub.subject = api_subject(src, &memory, "RESET", name);
	else
		write_create(src, name, &pub, &memory);
	if (src->api_level == LEVEL_IDENTITY)
		pub.headers = format(&memory, "NATS/1.0\r\nNats-Required-Api-Level: 5\r\n" STREAM_IDENTITY
		    ": %s\r\n\r\n", src->identity);
	else if (src->api_level == LEVEL_SOURCING && given == NULL)
		pub.headers = STR("NATS/1.0\r\nNats-Required-Api-Level: 4\r\n\r\n");
	pub.reply = reply_subject(src, name, &memory);
	source_listen(src, pub.reply, &replies);
	lane_publish(s->lane, &pub);
	arena_free(&memory);
	src->state = SOURCE_ASKING;
	src->asked_at = s->js->now;
	timer_set(&s->lane->timers, &src->timer, s->js->now + REPLY_WAIT_NS * (src->failures + 1));
}

void
source_delete_consumer(const struct source *src)
{
	struct frame_pub pub = { .account = src->stream->account->id };
	struct arena memory = ARENA_INIT;

	if (src->config->consumer != NULL || src->consumer[0] == '\0' || src->stream->standby)
		return;
	pub.subject = api_subject(src, &memory, "DELETE", str_of(src->consumer));
	pub.reply = reply_subject(src, str_of(src->consumer), &memory);
	lane_publish(src->stream->lane, &pub);
	arena_free(&memory);
}

/* ---- trying again ---- */

void
source_restart(struct source *src)
{
	endpoints_close(&src->endpoints);
	if (src->state == SOURCE_COPYING)
		source_changed(src);
	src->state = SOURCE_WAITING;
	timer_set(&src->stream->lane->timers, &src->timer, src->asked_at + (RETRY_NS << src->failures));
}

static void
back_off(struct source *src)
{
	src->failures += src->failures < RETRY_DOUBLINGS;
	source_restart(src);
}

static void
setup_failed(struct source *src, const char *text)
{
	source_fail(src, src->mirror ? API_MIRROR_CONSUMER_SETUP_FAILED :
	    API_SOURCE_CONSUMER_SETUP_FAILED, text);
	back_off(src);
}

/* Called when the JetStream API subject of an external origin stream gains or loses its
 * subscribers.  If they are back, a broken link has reconnected.  The source then restarts, since
 * its consumer on the origin may have been deleted meanwhile. */
static void
on_origin_api(struct watch *w, bool interest)
{
	struct source *src = OWNER_OF(w, struct source, origin_api);

	if (interest && src->cut_off && src->state != SOURCE_SEARCHING) {
		src->failures = 0;
		source_restart(src);
	}
	src->cut_off = !interest;
}

static void
watch_origin(struct source *src)
{
	const struct source_consumer *given = src->config->consumer;

	if (src->config->external == NULL || src->origin_api.id != 0)
		return;
	src->origin_api = (struct watch){ .changed = on_origin_api, .matching = true };
	watch_begin(src->stream->account, &src->origin_api, given != NULL ?
	    api_subject(src, &src->memory, "RESET", given->name) :
	    api_subject(src, &src->memory, "CREATE", STR_NONE), STR_NONE);
}

/* Replaces the source's consumer, which has sent nothing for `silence` ns.  The next one gets twice
 * the time, up to a limit, since on a slow link a single message can take that long. */
static void
give_up_on_silence(struct source *src, int64_t silence)
{
	if (src->silences > 0)
		log_warn("JetStream %s \"" STR_FMT "\" for stream " STREAM_FMT " has sent nothing for %llds",
		    src->mirror ? "mirror" : "source", STR_ARG(src->config->name), STREAM_ARG(src->stream),
		    (long long)(silence / NS_PER_S));
	src->silences += src->silences < SILENCE_DOUBLINGS;
	source_restart(src);
}

void
source_on_timer(struct timer *t)
{
	struct source *src = OWNER_OF(t, struct source, timer);
	struct js_stream *s = src->stream;
	int64_t silence = (src->heartbeat > SILENCE_NS / 3 ? 3 * src->heartbeat : SILENCE_NS) << src->silences;
	enum result result;

	js_stream_at_work(s, WORK_TIMER);
	watch_origin(src);
	switch (src->state) {
	case SOURCE_SEARCHING:
		/* Scan one range of this stream's messages for the last one copied from the source.
		 * STEPS_UNIT lets the scan finish even if the slice runs out, since an interrupted
		 * range has to be read again. */
		STEPS_UNIT(result = source_search(src));
		js_stream_resume(s, t, result);
		break;
	case SOURCE_WAITING:
		src->api_level = src->mirror ? LEVEL_SOURCING : LEVEL_IDENTITY;
		/* Until the front has our subscriptions, a request to a local origin is lost. */
		if ((result = s->log->status(s).pauses || !s->js->announced ? WAIT_PEER : prefetch_start(src)) != RESULT_OK)
			js_stream_resume(s, t, result);
		else if (!s->config->sealed && !s->standby)
			ask(src);
		break;
	case SOURCE_ASKING:
		setup_failed(src, SOURCE_TIMEOUT);
		break;
	case SOURCE_COPYING:
		if (s->js->now - src->heard_at >= silence)
			give_up_on_silence(src, silence);
		else
			timer_set(&s->lane->timers, t, src->heard_at + silence);
		break;
	}
}

/* ---- the reply ---- */

/* The origin's reply with consumer info or an error, with the nested JSON objects flattened. */
struct reply {
	int64_t code, err_code, idle_heartbeat;
	uint64_t consumer_seq, stream_seq, num_pending;
	struct str description, name, deliver_subject, ack_policy;
};
#define PART(key, part) { .name = (key), .type = JSON_TYPE_PART, .at = 0, .record = &(part) }

static const struct json_field error_fields[] = { ALWAYS(reply, INT, code),
	ALWAYS(reply, INT, err_code), ALWAYS(reply, STR, description) };
static const struct json_field config_fields[] = { ALWAYS(reply, STR, deliver_subject),
	ALWAYS(reply, STR, ack_policy), ALWAYS(reply, INT, idle_heartbeat) };
static const struct json_field delivered_fields[] = { ALWAYS(reply, UINT64, consumer_seq),
	ALWAYS(reply, UINT64, stream_seq) };
static const struct json_record error_record = JSON_RECORD("ApiError", error_fields),
				config_record = JSON_RECORD("ConsumerConfig", config_fields),
				delivered_record = JSON_RECORD("SequenceInfo", delivered_fields);
static const struct json_field reply_fields[] = { PART("error", error_record),
	PART("config", config_record), PART("delivered", delivered_record), ALWAYS(reply, STR, name),
	ALWAYS(reply, UINT64, num_pending) };
static const struct json_record reply_record = JSON_RECORD("ConsumerInfo", reply_fields);

static void
origin_recreated(struct source *src)
{
	log_warn("JetStream source stream \"" STR_FMT "\" for stream " STREAM_FMT
	    " was recreated, resetting source state", STR_ARG(src->config->name), STREAM_ARG(src->stream));
	src->seq = src->committed_seq = src->refused_seq = src->passed_seq = 0;
	src->identity[0] = '\0';
	src->recreated = true;
	src->failures = 0;
	source_restart(src);
}

static void
refused(struct source *src, const struct reply *r)
{
	struct buf *text = &src->stream->lane->scratch;
	struct json_out j;

	if (r->err_code == API_CONSUMER_STREAM_IDENTITY_MISMATCH && src->identity[0] != '\0') {
		origin_recreated(src);
	} else if ((r->err_code == API_REQUIRED_API_LEVEL || r->err_code == API_INVALID_JSON) &&
	    src->api_level > LEVEL_PLAIN) {
		src->api_level--;
		ask(src);
	} else {
		text->len = 0;
		json_begin(&j, text, 0);
		json_record_write(&j, &error_record, r);
		must(json_end(&j));
		source_set_error(src, buf_str(text));
		back_off(src);
	}
}

/* Records the origin's sequence at which a new source starts, so that a restart or a new leader
 * does not choose another one. */
static void
keep_start(struct source *src, const struct reply *r)
{
	if (src->config->consumer == NULL && r->consumer_seq == 0 && r->stream_seq < STORE_SEQ_MAX)
		src->seq = src->committed_seq = r->stream_seq;
	(void)src->stream->log->propose_note(src->stream, NOTE_POSITIONS);
}

static void
accepted(struct source *src, const struct reply *r, struct str identity)
{
	const struct source_consumer *given = src->config->consumer;

	if (given != NULL && !str_eq(r->ack_policy, STR("flow_control"))) {
		source_fail(src, src->mirror ? API_MIRROR_CONSUMER_REQUIRES_ACK_FC :
		    API_SOURCE_CONSUMER_REQUIRES_ACK_FC, NULL);
		back_off(src);
		return;
	}
	if (!src->mirror && js_name_valid(identity)) {
		if (src->identity[0] != '\0' && !str_eq(identity, str_of(src->identity))) {
			origin_recreated(src);
			return;
		}
		str_terminate(src->identity, sizeof(src->identity), identity);
	}
	str_terminate(src->consumer, sizeof(src->consumer), r->name);
	src->number = given != NULL ? 0 : r->consumer_seq;
	src->heartbeat = earlier_of(r->idle_heartbeat, 60 * NS_PER_S);
	src->failures = 0;
	if (src->mirror)
		source_skip_to(src, r->stream_seq);
	else if (src->seq == 0)
		keep_start(src, r);
	source_set_lag(src, r->num_pending);
	source_set_error(src, STR_NONE);
	source_copy_from(src, given != NULL ? given->deliver_subject : r->deliver_subject);
	source_changed(src);
}

static void
take_reply(struct request *rq, void *src)
{
	struct arena memory = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct reply r = { .code = 0 };

	if (json_record_take(rq->msg.payload, &reply_record, &r, &memory, false, why) != 0)
		setup_failed(src, why);
	else if (r.code != 0)
		refused(src, &r);
	else if (!js_name_valid(r.name) || !subject_valid_publish(r.deliver_subject))
		setup_failed(src, "the reply describes no push consumer");
	else
		accepted(src, &r, header_get(rq->msg.headers, STR(STREAM_IDENTITY)));
	arena_free(&memory);
}
