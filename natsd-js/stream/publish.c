#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <strings.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/schedule/schedule.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/counter.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define IDS_UNREADABLE_NS (5 * NS_PER_S)
#define STORED_SUBJECT_MAX 65535u
#define HEADERS_MAX 65535u
#define FILE_MESSAGE_MAX ((uint64_t)32 << 20) /* what nats-server can restore from a backup */

static int
store_refuses(struct publish *p, const char *why)
{
	return (api_fail(&p->why, API_STREAM_STORE_FAILED, why, NULL));
}

static bool
is_copied(const struct publish *p)
{
	return (p->origin >= FROM_SOURCE);
}

/* As nats-server counts it. */
static uint64_t
stored_bytes(const struct publish *p)
{
	const struct store_message *m = &p->proposed.m;

	if (p->stream->config->storage == STORAGE_FILE)
		return (store_message_bytes(m));
	return (16 + m->subject.n + m->headers.n + m->payload.n);
}

/* The last earlier message of its atomic batch on that subject; NULL: none. */
static const struct publish *
in_flight_on(const struct publish *p, struct str subject)
{
	return (p->before == NULL ? NULL : name_list_find(&p->before->subjects, subject));
}

/* *seq is 0 when no message matches. */
static int
last_seq_of(struct publish *p, struct filter filter, uint64_t *seq)
{
	struct err err = { .text = "the last message of the subject cannot be read" };
	struct store_message last;
	enum result r;

	if (filter_is_literal(filter))
		STEPS_UNIT(r = message_last_on(p->stream->stored, filter.text, &last, &err));
	else if (is_unfinished(r = message_last(p->stream->stored, p->rq, filter, &last, &err)) && p->rq != NULL)
		p->search = r;
	*seq = r == RESULT_OK ? last.seq : 0;
	return (r == RESULT_OK || r == RESULT_NONE ? 0 : store_refuses(p, err.text));
}

/* ---- the message itself ---- */

static int
check_size(struct publish *p)
{
	const struct stream_config *c = p->stream->config;
	const struct store_message *m = &p->proposed.m;

	if (c->storage == STORAGE_FILE && store_message_bytes(m) > FILE_MESSAGE_MAX)
		return (store_refuses(p, "message too large"));
	/* The store would refuse these too, but in the middle of an atomic batch. */
	if (m->subject.n > STORED_SUBJECT_MAX)
		return (store_refuses(p, "subject too long"));
	if (m->seq > STORE_SEQ_MAX)
		return (store_refuses(p, "no sequence is left"));
	if (c->sealed)
		return (publish_refuse(p, API_STREAM_SEALED));
	if (c->max_msg_size > 0 && m->headers.n + m->payload.n > (uint64_t)c->max_msg_size)
		return (publish_refuse(p, API_STREAM_MESSAGE_EXCEEDS_MAXIMUM));
	return (m->headers.n > HEADERS_MAX ? publish_refuse(p, API_STREAM_HEADER_EXCEEDS_MAXIMUM) : 0);
}

/* A replicated log has 16 bits for each of these lengths, and the checks may have added headers. */
static int
check_log_fields(struct publish *p)
{
	if (p->proposed.m.headers.n > HEADERS_MAX)
		return (publish_refuse(p, API_STREAM_HEADER_EXCEEDS_MAXIMUM));
	if (p->proposed.sent_subject.n > UINT16_MAX || p->proposed.reply.n > UINT16_MAX)
		return (store_refuses(p, "subject too long"));
	return (0);
}

static int
check_storage(struct publish *p)
{
	/* A committed message that no replica can store would stop the stream, its purge included. */
	if (stream_is_replicated(p->stream) &&
	    (store_is_full(p->stream->lane->store) || p->stream->log->status(p->stream).lacks_credit)) {
		advise_out_of_storage(p->stream);
		return (publish_refuse(p, API_INSUFFICIENT_RESOURCES));
	}
	if (stream_is_replicated(p->stream) && stream_fenced(p->stream->stored) != NULL)
		return (store_refuses(p, stream_fenced(p->stream->stored)));
	if (tasks_block_subject(p->stream, p->proposed.m.subject))
		return (store_refuses(p, TASKS_BLOCKED_TEXT));
	return (0);
}

static int
check_account(struct publish *p)
{
	uint64_t bytes = p->proposed.skipped ? 0 : stored_bytes(p);

	if (p->before != NULL)
		bytes += p->before->bytes;
	return (js_account_may_store(p->stream->account, p->stream->config, bytes, &p->why));
}

int
publish_admissible(struct publish *p)
{
	return (check_size(p) != 0 || check_storage(p) != 0 ? -1 : check_account(p));
}

/* ---- its headers ---- */

static int
expect_sequence(struct publish *p, struct str expected, uint64_t actual)
{
	uint64_t seq;

	if (num_parse_u64(expected, 0, UINT64_MAX, &seq) == 0 && seq == actual)
		return (0);
	return (api_failf(&p->why, API_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64, actual));
}

static bool
batch_wrote(const struct publish *p, struct filter filter)
{
	if (p->before == NULL || filter_is_literal(filter))
		return (in_flight_on(p, filter.text) != NULL);
	for (uint32_t i = 0; i < p->before->subjects.count; i++)
		if (filter_takes(filter, p->before->subjects.at[i].name))
			return (true);
	return (false);
}

static int
check_subject_sequence(struct publish *p)
{
	struct str given = p->h->expected_subject;
	struct filter filter = given.n > 0 ? filter_parse(given) : filter_only(p->proposed.m.subject);
	uint64_t last;

	if (p->h->expected_subject_seq.n == 0)
		return (given.n == 0 ? 0 :
		    publish_refuse(p, API_STREAM_EXPECTED_LAST_SEQ_PER_SUBJECT_INVALID));
	if (batch_wrote(p, filter))
		return (publish_refuse(p, API_STREAM_WRONG_LAST_SEQUENCE_CONSTANT));
	if (last_seq_of(p, filter, &last) != 0)
		return (-1);
	return (expect_sequence(p, p->h->expected_subject_seq, last));
}

static int
check_expectations(struct publish *p)
{
	const struct js_headers *h = p->h;

	if (h->expected_stream.n > 0 && !str_eq(h->expected_stream, p->stream->name))
		return (publish_refuse(p, API_STREAM_NOT_MATCH));
	if (h->ttl.n > 0 && !p->stream->config->allow_msg_ttl)
		return (publish_refuse(p, API_MESSAGE_TTL_DISABLED));
	if (check_subject_sequence(p) != 0)
		return (-1);
	if (h->expected_seq.n == 0)
		return (0);
	if (expect_sequence(p, h->expected_seq, p->proposed.m.seq - 1) != 0)
		return (-1);
	if (p->before != NULL && p->before->count > 0)
		return (publish_refuse(p, API_STREAM_WRONG_LAST_SEQUENCE_CONSTANT));
	return (0);
}

/* Only a leader searches its ids, so nothing would show that they can be read again. */
static void
track_unreadable_ids(struct js_stream *s)
{
	if (!stream_is_replicated(s) || bounded_reads_are_late())
		return;
	s->ids_unreadable_until = s->js->now + IDS_UNREADABLE_NS;
	stream_count_fault(s->stored);
}

static int
check_duplicate(struct publish *p)
{
	struct store_message *m = &p->proposed.m;
	enum result r;
	struct err err;

	p->proposed.id = p->h->id;
	if (p->h->id.n == 0 || p->stream->config->duplicate_window <= 0)
		return (0);
	m->id = p->h->id;
	if (p->origin >= FROM_MIRROR)
		return (0);
	if (p->rq == NULL)
		STEPS_UNIT(r = stream_id(p->stream->stored, m->id, m->time, &p->duplicate, &err));
	else if (is_unfinished(r = stream_id(p->stream->stored, m->id, m->time, &p->duplicate, &err)))
		p->search = r;
	if (r != RESULT_OK)
		p->duplicate = 0;
	if (r == RESULT_ERROR)
		track_unreadable_ids(p->stream);
	if (p->before != NULL && (r == RESULT_OK || name_list_find(&p->before->ids, m->id) != NULL))
		return (publish_refuse(p, API_ATOMIC_PUBLISH_CONTAINS_DUPLICATE_MESSAGE));
	return (r == RESULT_OK || r == RESULT_NONE ? 0 : store_refuses(p, err.text));
}

static int
check_last_id(struct publish *p)
{
	struct str last;

	if (p->h->expected_id.n == 0)
		return (0);
	if (p->before != NULL)
		return (api_fail(&p->why, API_ATOMIC_PUBLISH_UNSUPPORTED_HEADER_BATCH,
		    "Nats-Expected-Last-Msg-Id", NULL));
	last = buf_str(&message_last_used(p->stream)->id);
	if (str_eq(p->h->expected_id, last))
		return (0);
	return (api_fail(&p->why, API_STREAM_WRONG_LAST_MSG_ID, must_copy(&p->memory, last).p, NULL));
}

static int
check_rollup(struct publish *p)
{
	const struct stream_config *c = p->stream->config;
	bool allowed = c->allow_rollup_hdrs && !c->deny_purge;
	struct str value = p->h->rollup;

	if (value.n == 0 || (!allowed && is_copied(p)))
		return (0);
	if (!allowed)
		return (api_fail(&p->why, API_STREAM_ROLLUP_FAILED, "rollup not permitted", NULL));
	if (value.n == 3 && strncasecmp(value.p, "sub", 3) == 0)
		p->proposed.rollup = ROLLUP_SUBJECT;
	else if (value.n == 3 && strncasecmp(value.p, "all", 3) == 0)
		p->proposed.rollup = ROLLUP_ALL;
	else
		return (api_failf(&p->why, API_STREAM_ROLLUP_FAILED,
		    "rollup value invalid: \"" STR_FMT "\"", STR_ARG(value)));
	if (p->proposed.rollup == ROLLUP_SUBJECT && in_flight_on(p, p->proposed.m.subject) != NULL)
		return (api_fail(&p->why, API_STREAM_ROLLUP_FAILED, "batch rollup sub invalid", NULL));
	if (p->proposed.rollup == ROLLUP_ALL && p->before != NULL && p->before->count > 0)
		return (api_fail(&p->why, API_STREAM_ROLLUP_FAILED, "batch rollup all invalid", NULL));
	return (0);
}

/* See LITERAL_HEADER.  A copy cannot be refused, so it loses its roll-up. */
static int
check_literal_purge(struct publish *p)
{
	static const char *const roll_up[] = { "Nats-Rollup:", NULL };
	struct proposed_message *pm = &p->proposed;

	if (!stream_is_replicated(p->stream) ||
	    !((pm->rollup == ROLLUP_SUBJECT && subject_has_wildcard(pm->m.subject)) || subject_has_wildcard(pm->ends_schedule)) ||
	    headers_purge_key(pm->m.headers))
		return (0);
	if (p->stream->js->purges_literally) {
		pm->m.headers = headers_with(&p->memory, pm->m.headers, LITERAL_HEADER, STR("1"));
	} else if (is_copied(p)) {
		pm->m.headers = headers_without(&p->memory, pm->m.headers, roll_up);
		pm->rollup = ROLLUP_NONE;
	} else {
		return (api_fail(&p->why, API_STREAM_ROLLUP_FAILED,
		    "a server of the cluster may take the subject's token * or > for a wildcard", NULL));
	}
	return (0);
}

/* No message expires before a delete marker of its subject would.  A copy keeps its TTL also in a
 * stream that does not allow them yet. */
static int
check_ttl(struct publish *p)
{
	const struct stream_config *c = p->stream->config;
	struct store_message *m = &p->proposed.m;
	int64_t ns, least = c->subject_delete_marker_ttl / NS_PER_S;
	char text[20];

	if (p->h->ttl.n == 0)
		return (0);
	if (ttl_parse(p->h->ttl, &ns) != 0)
		return (is_copied(p) ? 0 : publish_refuse(p, API_MESSAGE_TTL_INVALID));
	if (ns < least * NS_PER_S && c->max_msgs_per_subject != 1) {
		ns = least * NS_PER_S;
		m->headers = headers_with(&p->memory, m->headers, "Nats-TTL",
		    (struct str){ text, num_put_u64(text, (uint64_t)least) });
	}
	m->expires = later(m->time, ns);
	return (0);
}

static int
check_headers(struct publish *p)
{
	/* As in nats-server, only a replicated stream looks for a duplicate first. */
	bool replicated = stream_is_replicated(p->stream);

	if (replicated && check_duplicate(p) != 0)
		return (-1);
	if (p->duplicate == 0 && !is_copied(p) &&
	    (counter_check(p) != 0 || check_expectations(p) != 0 || schedule_check(p) != 0))
		return (-1);
	if (p->origin == FROM_CLIENT && p->h->source.n > 0)
		return (publish_refuse(p, API_MESSAGE_SOURCE_HDR_NOT_ALLOWED));
	if (!replicated && check_duplicate(p) != 0)
		return (-1);
	if (p->duplicate != 0)
		return (0);
	return (check_last_id(p) != 0 || check_rollup(p) != 0 || check_literal_purge(p) != 0 || check_ttl(p) != 0 ? -1 : 0);
}

/* ---- the stream's limits ---- */

/* Sets p->on_subject. */
static int
count_subject(struct publish *p)
{
	const struct publish *earlier = in_flight_on(p, p->proposed.m.subject);
	struct filter_state found = { .messages = 0 };
	struct stream_filter *f;
	enum result r;
	struct err err;

	if (earlier != NULL) {
		p->on_subject = earlier->on_subject + 1;
		return (0);
	}
	f = must_have(stream_filter_new(p->stream->stored, FILTERS_OF(filter_only(p->proposed.m.subject))));
	r = stream_filtered(f, 0, &found, &err);
	stream_filter_free(f);
	p->on_subject = found.messages + 1;
	return (r == RESULT_OK ? 0 : -1);
}

/* What stream_admits says, with the earlier messages of the batch counted. */
static const char *
batch_refusal(struct publish *p, const struct stream_limits *l)
{
	struct stream *stored = p->stream->stored;

	if (l->max_per_subject > 0 && count_subject(p) != 0)
		return ("the messages of the subject cannot be counted");
	if (l->max_per_subject > 0 && p->on_subject > l->max_per_subject) {
		if (l->discard_new_per_subject)
			return ("maximum messages per subject exceeded");
	} else if (l->max_msgs > 0 && stream_messages(stored) + ++p->before->added > l->max_msgs) {
		return ("maximum messages exceeded");
	}
	if (l->max_bytes > 0 &&
	    stream_bytes(stored) + p->before->bytes + stored_bytes(p) > l->max_bytes)
		return ("maximum bytes exceeded");
	return (NULL);
}

static int
check_discard(struct publish *p)
{
	struct stream_limits limits = p->stream->limits;
	const char *refusal;

	if (!limits.discard_new || p->proposed.skipped)
		return (0);
	if (p->proposed.rollup != ROLLUP_NONE)
		limits.discard_new_per_subject = false;
	if (p->origin == FROM_SERVER && limits.max_bytes > 0) /* other messages near the limit wait for those in flight */
		limits.max_bytes -= MIN(p->stream->log->status(p->stream).bytes_in_flight, limits.max_bytes - 1);
	refusal = p->before != NULL ? batch_refusal(p, &limits) :
				      stream_admits(p->stream->stored, &limits, &p->proposed.m);
	return (refusal == NULL ? 0 : store_refuses(p, refusal));
}

/* Counts the messages that are proposed but not stored, and the earlier ones of its batch. */
static bool
may_exceed_limit(struct publish *p)
{
	struct js_stream *s = p->stream;
	const struct stream_limits *l = &s->limits;
	uint64_t count = s->log->last_seq(s) - stream_last_seq(s->stored) + 1 + (p->before == NULL ? 0 : p->before->count);
	uint64_t bytes = s->log->status(s).bytes_in_flight + stored_bytes(p) + (p->before == NULL ? 0 : p->before->bytes);

	return ((l->max_per_subject > 0 &&
	    (count_subject(p) != 0 || p->on_subject > l->max_per_subject || s->log->touches(s, p->proposed.m.subject))) ||
	    (l->max_msgs > 0 && stream_messages(s->stored) + count > l->max_msgs) ||
	    (l->max_bytes > 0 && stream_bytes(s->stored) + bytes > l->max_bytes) ||
	    js_account_may_store(s->account, s->config, bytes, &p->why) != 0);
}

static int
await_sweep(struct publish *p)
{
	enum result sweep = task_sweep_precedes_limits(p->stream, p->rq);

	if (sweep == RESULT_OK || p->proposed.skipped || !may_exceed_limit(p))
		return (0);
	if (is_unfinished(sweep))
		p->search = sweep;
	return (store_refuses(p, TASKS_BLOCKED_TEXT));
}

/* ---- the steps ---- */

static int
find_previous(struct publish *p)
{
	const struct publish *earlier = in_flight_on(p, p->proposed.m.subject);

	if (earlier == NULL)
		return (last_seq_of(p, filter_only(p->proposed.m.subject), &p->proposed.previous));
	p->proposed.previous = earlier->proposed.m.seq;
	return (0);
}

static void
join_batch(struct publish *p)
{
	const struct store_message *m = &p->proposed.m;

	p->before->count++;
	p->before->bytes += stored_bytes(p);
	name_list_remove(&p->before->subjects, m->subject);
	must(name_list_add(&p->before->subjects, m->subject, p));
	if (m->id.n > 0)
		must(name_list_add(&p->before->ids, m->id, p));
}

static int
decide(struct publish *p)
{
	struct store_message *m = &p->proposed.m;
	struct js_stream *s = p->stream;

	if (p->origin != FROM_MIRROR)
		m->seq = s->log->last_seq(s) + 1 + (p->before == NULL ? 0 : p->before->count);
	if (s->transform != NULL && p->origin != FROM_SERVER) {
		p->proposed.sent_subject = m->subject;
		(void)js_transform(s->transform, &m->subject, &p->memory);
	}
	if (check_size(p) != 0 || (m->headers.n > 0 && check_headers(p) != 0))
		return (-1);
	if (p->duplicate != 0)
		return (0);
	if (s->config->allow_msg_counter &&
	    (counter_add(p, in_flight_on(p, m->subject)) != 0 || check_size(p) != 0))
		return (-1);
	if (s->log->assigned && check_log_fields(p) != 0)
		return (-1);
	p->proposed.skipped = !retention_takes(s, m->subject);
	if (check_storage(p) != 0 || await_sweep(p) != 0 || check_account(p) != 0 || check_discard(p) != 0 ||
	    (s->republish != NULL && find_previous(p) != 0))
		return (-1);
	if (p->before != NULL)
		join_batch(p);
	return (0);
}

/* Whatever was decided on a read that timed out is void. */
enum result
publish_decide(struct publish *p)
{
	enum result search;
	int rc;

	bounded_reads_begin();
	rc = decide(p);
	if ((search = store_tried(p->search)) == RESULT_OK)
		return (result_of(rc));
	/* The reason is for a caller that cannot wait. */
	(void)store_refuses(p, search == WAIT_STREAM ? "the stream is busy" : "the disk does not answer");
	return (search);
}

void
publish_derive(struct publish *p, bool transform)
{
	const struct js_stream *s = p->stream;

	if (transform && s->transform != NULL && p->proposed.m.subject.n > 0)
		(void)js_transform(s->transform, &p->proposed.m.subject, &p->memory);
	(void)check_duplicate(p);
	(void)check_ttl(p);
	if ((p->proposed.fetched = p->origin != FROM_LOG))
		return;
	(void)check_rollup(p);
	if (s->schedules != NULL && str_eq(p->h->schedule_next, STR("purge")) && p->h->source.n == 0)
		p->proposed.ends_schedule = p->h->scheduler;
	if (s->republish != NULL && s->log->status(s).owns_entry)
		(void)find_previous(p);
}

enum result
publish_propose(struct publish *p)
{
	struct proposal proposal = { .kind = PROPOSE_MESSAGE, .time = p->proposed.m.time,
		.stream = p->stream, .message = &p->proposed, .committed = p->origin >= FROM_LOG };

	if (p->duplicate != 0 || propose(&proposal, &p->why) == 0)
		return (RESULT_OK);
	return (is_unfinished(proposal.result) ? proposal.result : RESULT_ERROR);
}

enum result
publish_now(struct publish *p)
{
	enum result r = publish_decide(p);

	return (r == RESULT_OK ? publish_propose(p) : r);
}

bool
publish_reads_wait(struct request *rq, const struct store_message *m)
{
	struct js_stream *s = rq->stream;
	struct publish p;

	if (m->headers.n == 0 && s->republish == NULL && !s->limits.discard_new && task_sweep_precedes_limits(s, rq) == RESULT_OK)
		return (false);
	publish_begin(&p, s, FROM_CLIENT, m);
	p.rq = rq;
	(void)request_defer(rq, publish_decide(&p));
	publish_end(&p);
	return (request_is_deferred(rq));
}

/* The struct is large, and most messages have no headers: only what is read is set. */
void
publish_begin(struct publish *p, struct js_stream *s, enum origin origin,
    const struct store_message *m)
{
	static const char *const internal[] = { "Nats-Request-Info:", NULL };
	static const struct js_headers none;

	p->stream = s;
	p->origin = origin;
	p->before = NULL;
	p->rq = NULL;
	p->search = RESULT_OK;
	p->memory = ARENA_INIT;
	p->h = &none;
	p->proposed = (struct proposed_message){ .m = *m };
	p->proposed.m.journalled |= origin != FROM_CLIENT; /* their commits need no sync of a block */
	p->proposed.m.logged = origin == FROM_LOG;
	p->duplicate = p->on_subject = 0;
	p->total = STR_NONE;
	if (m->time == 0 && origin < FROM_LOG)
		p->proposed.m.time = wall_now().ns;
	if (m->headers.n == 0)
		return;
	headers_read(&p->parsed, m->headers);
	p->h = &p->parsed;
	/* A stored status would look to consumers like one of the server's. */
	if (p->h->request_info.p != NULL ||
	    (str_starts(m->headers, STR("NATS/1.0")) && !str_starts(m->headers, STR("NATS/1.0\r"))))
		p->proposed.m.headers = headers_without(&p->memory, m->headers, internal);
}

void
publish_end(struct publish *p)
{
	arena_free(&p->memory);
}

enum result
publish_own(struct js_stream *s, struct str subject, struct str headers, struct str payload)
{
	struct store_message m = { .subject = subject, .headers = headers, .payload = payload };
	struct publish p;
	enum result r;

	publish_begin(&p, s, FROM_SERVER, &m);
	if ((r = publish_now(&p)) == RESULT_ERROR && !s->has_logged_refusal) {
		s->has_logged_refusal = true;
		log_warn("stream " STREAM_FMT " refuses a message of the server: %s (further refusals are not logged)", STREAM_ARG(s),
		    p.why.text);
	}
	publish_end(&p);
	return (r);
}
