/*
 * Whether the copies of a stream, and of its consumers, are equal, and agree with what the infos say.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <xxhash.h>

#include "common/base/buf.h"
#include "common/message/frame.h"
#include "tests/sim/cluster/work/work.h"

#define LISTING_BYTES (4u << 20)
#define MIRROR_TRIES 8u /* after which a server is taken to have only the mirror */
#define REPORT_PARTS (QUERY_ACCOUNTS | QUERY_STREAMS | QUERY_CONSUMERS | QUERY_CONFIG)

struct listing {
	struct buf text; /* " <sequence>:<hash of all else>" for each message */
	uint64_t messages, bytes, first_seq;
	int64_t first_time;
	json_t *subjects; /* the count of each */
};

/* ---- messages ---- */

static void
list_message(struct listing *l, const struct stream *s, const struct stored *m)
{
	uint64_t hash = XXH3_64bits_withSeed(m->payload.p, m->payload.n, (uint64_t)m->time);

	hash = XXH3_64bits_withSeed(m->subject, strlen(m->subject), hash);
	hash = XXH3_64bits_withSeed(m->headers, strlen(m->headers), hash);
	(void)buf_addf(&l->text, " %" PRIu64 ":%06" PRIx64, m->seq, hash >> 40);
	if (l->messages++ == 0) {
		l->first_seq = m->seq;
		l->first_time = m->time;
	}
	l->bytes += stored_size(s, m);
	if (l->subjects != NULL)
		(void)json_object_set_new(l->subjects, m->subject,
		    json_integer(json_integer_value(json_object_get(l->subjects, m->subject)) + 1));
}

static bool
is_modelled(const struct stream *s)
{
	return ((s->kind & (PUBLISHED | COPIED)) != 0);
}

/* The consumer has been drained. */
static bool
list_by_leader(struct client *c, struct stream *s, struct listing *l)
{
	struct stored m = { .seq = 0 };
	struct message *found = NULL;

	while (is_modelled(s) ? read_next_stored(c, s, m.seq + 1, &found, &m) : read_stored(c, s, m.seq + 1, &m)) {
		if (m.seq == 0)
			return (true);
		if (s->has_consumer && found != NULL)
			JUDGE(RULE_SKIPPED, s->name, !found->may_be_acknowledged, "m%u, at sequence %" PRIu64
			    ", was delivered %u times and never acknowledged", found->number, m.seq, found->deliveries);
		list_message(l, s, &m);
	}
	return (false);
}

/* "": the server has no copy.  A mirror with `mirror_direct` shares the direct gets of its origin. */
static const char *
list_copy(struct stream *s, struct server *server, struct listing *l)
{
	static unsigned count;
	struct client *c = client_new(text_of("copy%u", ++count), s->account);
	const struct reply *r;
	struct request *rq;
	unsigned tries = 0;

	client_connect(c, server);
	c->stays_local = true;
	do {
		rq = api_send(c, s, "DIRECT.GET", GET_ALL);
		r = request_next(rq, PROGRESS_NS);
	} while (is_from_mirror(s, r) && ++tries < MIRROR_TRIES);
	for (; succeeded(r) && !is_from_mirror(s, r); r = request_next(rq, PROGRESS_NS)) {
		struct stored m = stored_from_direct_get(r);

		if (is_modelled(s))
			(void)stream_recognise(s, &m);
		list_message(l, s, &m);
	}
	client_disconnect(c);
	if (r != NULL && (r->status == STATUS_END_OF_BATCH || r->status == STATUS_NOT_FOUND))
		return (NULL);
	return (is_from_mirror(s, r) || (r != NULL && r->status == STATUS_NO_RESPONDERS) ? "" : "a direct get fails");
}

static const char *
difference(const struct server *server, struct str copy, struct str leader)
{
	size_t same = 0;

	for (size_t i = 0; i < copy.n && i < leader.n && copy.p[i] == leader.p[i]; i++)
		same = copy.p[i] == ' ' ? i : same;
	return (text_of("%s has the sequences ...%.*s where the leader has ...%.*s", server->label,
	    (int)MIN(copy.n - same, 60), copy.p + same, (int)MIN(leader.n - same, 60), leader.p + same));
}

static bool
state_fits(const struct stream *s, const struct reply *info, const struct listing *l)
{
	if (reply_number(info, "state.messages") != l->messages || reply_number(info, "state.bytes") != l->bytes ||
	    reply_number(info, "state.num_subjects") != json_object_size(l->subjects) ||
	    reply_number(info, "state.last_seq") < s->highest_seq)
		return (false);
	return (l->messages == 0 || (reply_number(info, "state.first_seq") == l->first_seq &&
	    wall_parse(reply_text(info, "state.first_ts")) == l->first_time &&
	    json_equal(reply_member(info, "state.subjects"), l->subjects)));
}

static const char *
info_agrees(struct client *c, struct stream *s, const struct listing *l)
{
	const struct reply *info = api_ask(c, s, "STREAM.INFO", json_of("{'subjects_filter':'>'}"));
	const char *excess;

	if (!succeeded(info))
		return ("the stream's info fails");
	s->replicas = (unsigned)reply_number(info, "config.num_replicas"); /* the info in the recovery may have been behind */
	if (!state_fits(s, info, l))
		return (text_of("the leader has %" PRIu64 " messages of %" PRIu64 " bytes and %zu subjects from %" PRIu64 " at %s, and the state %s",
		    l->messages, l->bytes, json_object_size(l->subjects), l->first_seq, wall_text(l->first_time),
		    json_dumps(reply_member(info, "state"), JSON_COMPACT)));
	excess = limit_exceeded(s, reply_member(info, "state"));
	JUDGE(RULE_LIMIT, s->name, excess != NULL, "at rest it has %s", excess);
	return (NULL);
}

/* ---- what each server reports ---- */

static json_t *
element_named(json_t *array, const char *name)
{
	for (size_t i = 0; i < json_array_size(array); i++)
		if (strcmp(json_string_value(json_object_get(json_array_get(array, i), "name")), name) == 0)
			return (json_array_get(array, i));
	return (NULL);
}

static json_t *
stream_in(json_t *report, const struct stream *s)
{
	json_t *account = element_named(json_object_get(report, "account_details"), account_name(s->account));

	return (element_named(json_object_get(account, "stream_detail"), s->name));
}

static const char *
first_difference(json_t *a, json_t *b, const char *const *paths)
{
	for (; *paths != NULL; paths++) {
		json_t *x = member_at(a, *paths), *y = member_at(b, *paths);

		if (x != y && !json_equal(x, y))
			return (text_of("%s is %s and %s", *paths, x == NULL ? "absent" : json_dumps(x, JSON_COMPACT | JSON_ENCODE_ANY),
			    y == NULL ? "absent" : json_dumps(y, JSON_COMPACT | JSON_ENCODE_ANY)));
	}
	return (NULL);
}

static const char *
compare_streams(json_t *a, json_t *b)
{
	static const char *const paths[] = { "config", "created", "state.messages", "state.bytes", "state.first_seq",
		"state.last_seq", "state.num_subjects", "state.num_deleted", NULL };

	return (first_difference(a, b, paths));
}

static const char *
compare_consumers(json_t *a, json_t *b)
{
	static const char *const paths[] = { "config", "created", "delivered.consumer_seq", "delivered.stream_seq",
		"ack_floor.consumer_seq", "ack_floor.stream_seq", "num_ack_pending", "num_redelivered", NULL };
	json_t *consumers = json_object_get(a, "consumer_detail");

	for (size_t i = 0; i < json_array_size(consumers); i++) {
		json_t *one = json_array_get(consumers, i);
		const char *name = json_string_value(json_object_get(one, "name")), *wrong;
		json_t *other = element_named(json_object_get(b, "consumer_detail"), name);

		if (other != NULL && (wrong = first_difference(one, other, paths)) != NULL)
			return (text_of("for the consumer %s, %s", name, wrong));
	}
	return (NULL);
}

static const char *
deleted_consumer_in(json_t *stream, const struct stream *s)
{
	json_t *consumers = json_object_get(stream, "consumer_detail");

	for (size_t i = 0; s->deleted_consumers != NULL && i < json_array_size(consumers); i++) {
		const char *name = json_string_value(json_object_get(json_array_get(consumers, i), "name"));

		if (strstr(s->deleted_consumers, text_of(" %s ", name)) != NULL)
			return (text_of("%s", name));
	}
	return (NULL);
}

static const char *
reports_agree(const struct stream *s, const char *(*compare)(json_t *, json_t *))
{
	json_t *reports[SERVERS_MAX] = { NULL };
	const char *wrong = NULL;

	for (unsigned i = 0; i < cluster.servers && wrong == NULL; i++) {
		if ((reports[i] = server_report(&servers[i], REPORT_PARTS)) == NULL)
			wrong = text_of("%s sends no report", servers[i].label);
		else if ((wrong = deleted_consumer_in(stream_in(reports[i], s), s)) != NULL)
			wrong = text_of("%s still has the deleted consumer %s", servers[i].label, wrong);
		for (unsigned k = 0; k < i && wrong == NULL; k++)
			if (stream_in(reports[k], s) != NULL && stream_in(reports[i], s) != NULL &&
			    (wrong = compare(stream_in(reports[k], s), stream_in(reports[i], s))) != NULL)
				wrong = text_of("%s and %s differ: %s", servers[k].label, servers[i].label, wrong);
	}
	for (unsigned i = 0; i < cluster.servers; i++)
		json_decref(reports[i]);
	return (wrong);
}

const char *
has_equal_copies(struct client *c, struct stream *s)
{
	struct listing leader = { .text = BUF_INIT(LISTING_BYTES), .subjects = json_object() };
	const char *wrong = list_by_leader(c, s, &leader) ? NULL : "a get is not answered";
	unsigned copies = 0;

	for (struct server *x = servers; x < servers + cluster.servers && wrong == NULL; x++) {
		struct listing copy = { .text = BUF_INIT(LISTING_BYTES) };

		wrong = list_copy(s, x, &copy);
		copies += wrong == NULL;
		if (wrong == NULL && !str_eq(buf_str(&copy.text), buf_str(&leader.text)))
			wrong = difference(x, buf_str(&copy.text), buf_str(&leader.text));
		else if (wrong != NULL && wrong[0] == '\0')
			wrong = NULL;
		buf_free(&copy.text);
	}
	if (wrong == NULL)
		wrong = info_agrees(c, s, &leader);
	buf_free(&leader.text);
	json_decref(leader.subjects);
	/* "Not found" does not say whether it comes from a copy or from the mirror. */
	if (wrong == NULL && copies != s->replicas && (s->mirror == NULL || leader.messages > 0))
		return (text_of("%u of %u copies answer a direct get", copies, s->replicas));
	return (wrong != NULL ? wrong : reports_agree(s, compare_streams));
}

/* ---- consumers ---- */

static uint64_t
messages_behind(const struct reply *info, uint64_t seq)
{
	uint64_t from = MAX(seq + 1, reply_number(info, "state.first_seq")), end = reply_number(info, "state.last_seq") + 1;
	json_t *deleted = reply_member(info, "state.deleted");
	uint64_t count = end > from && reply_number(info, "state.messages") > 0 ? end - from : 0;

	for (size_t i = 0; i < json_array_size(deleted); i++)
		count -= (uint64_t)json_integer_value(json_array_get(deleted, i)) >= from;
	return (count);
}

/* Only a consumer without replicas may lose deliveries that a client has seen. */
static const char *
consumer_info_agrees(struct client *c, struct stream *s)
{
	const struct reply *info = api_ask(c, s, "CONSUMER.INFO", "");
	const struct reply *stream = api_ask(c, s, "STREAM.INFO", json_of("{'deleted_details':true}"));
	const struct delivery *last = s->consumer->last_delivery;

	if (!succeeded(info) || !succeeded(stream))
		return ("an info fails");
	if (last != NULL && last->number > reply_number(info, "delivered.consumer_seq") &&
	    !(s->was_alone && is_troubled(s->history.scope, 0, TAKES_MEMORY, last->asked_at, now())))
		return (text_of("the consumer has forgotten its delivery %" PRIu64 ": %s", last->number, info->packet->payload.p));
	if (!s->orders_keys && reply_number(info, "num_pending") != messages_behind(stream, reply_number(info, "delivered.stream_seq")))
		return (text_of("the consumer has %" PRIu64 " messages behind %" PRIu64 ", and counts %" PRIu64,
		    messages_behind(stream, reply_number(info, "delivered.stream_seq")), reply_number(info, "delivered.stream_seq"),
		    reply_number(info, "num_pending")));
	return (NULL);
}

const char *
has_equal_consumers(struct client *c, struct stream *s)
{
	const char *wrong = s->has_consumer ? consumer_info_agrees(c, s) : NULL;

	return (wrong != NULL ? wrong : reports_agree(s, compare_consumers));
}
