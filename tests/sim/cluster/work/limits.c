/*
 * Streams that live at their limits, while batches, schedules and delete markers add messages of their own.
 * The model does not follow that, so the rules are the limits themselves.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define BURST_MAX 40
#define PAYLOAD_MAX 600
#define ERROR_TOO_LARGE 10054u

struct limited {
	struct client *client;
	struct stream *stream;
	bool has_schedules;
	int64_t max_age_ns, max_message;
};

static struct limited limited;

static int64_t
choose_limit(struct dice *dice, unsigned percent, int64_t least, int64_t most)
{
	return (dice_percent(dice, percent) ? dice_scale(dice, least, most) : 0);
}

static void
create(struct limited *l)
{
	struct dice dice = dice_for(plan.seed, "LIMITED", 0);
	struct stream basics = stream_basics("LIMITED", AD_HOC, &dice);
	int64_t marker_ns;

	basics.keys = (unsigned)dice_scale(&dice, 2, 200);
	basics.history.max_bytes = (unsigned)choose_limit(&dice, 60, 2000, 20000);
	basics.history.max_messages = (unsigned)choose_limit(&dice, 40, 2, 60);
	basics.history.max_per_key = (unsigned)choose_limit(&dice, 60, 1, 3);
	l->max_message = choose_limit(&dice, 20, 40, PAYLOAD_MAX);
	l->max_age_ns = choose_limit(&dice, 75, 1, 2) * SECONDS;
	marker_ns = l->max_age_ns == 0 ? 0 : choose_limit(&dice, 70, 1, 2) * SECONDS;
	if (dice_percent(&dice, 50))
		basics.history.discard = basics.history.max_per_key > 0 && dice_percent(&dice, 35) ? DISCARD_NEW_PER_KEY : DISCARD_NEW;
	l->has_schedules = basics.history.discard == DISCARD_OLD && dice_percent(&dice, 60);
	basics.settings = text_of("'max_msg_size':%" PRId64 ",'max_age':%" PRId64 ",'subject_delete_marker_ttl':%" PRId64
	    ",'allow_msg_schedules':%s,'allow_msg_ttl':true,'allow_rollup_hdrs':true,'allow_atomic':true",
	    l->max_message, l->max_age_ns, marker_ns, l->has_schedules ? "true" : "false");
	l->client = client_new("limited", basics.account);
	l->stream = stream_add(&basics);
	stream_create(l->stream);
}

static const char *
any_subject(const struct limited *l)
{
	return (stream_subject(l->stream, dice_below(&l->client->dice, l->stream->keys)));
}

static struct request *
put(const struct limited *l, const char *subject, const char *headers)
{
	int bytes = (int)dice_scale(&l->client->dice, 1, PAYLOAD_MAX);

	return (client_send(l->client, l->stream->name, subject, headers, str_of(text_of("~%.*d", bytes, 0))));
}

static struct request *
put_batch(const struct limited *l, unsigned count)
{
	static unsigned batches;
	struct request *rq = NULL;

	batches++;
	for (unsigned i = 1; i <= count; i++)
		rq = put(l, any_subject(l), text_of("Nats-Batch-Id: l%u\r\nNats-Batch-Sequence: %u\r\n%s", batches, i,
		    i == count ? "Nats-Batch-Commit: 1\r\n" : ""));
	return (rq);
}

static struct request *
put_schedule(const struct limited *l)
{
	return (put(l, text_of("%s.timer%u", l->stream->prefix, dice_below(&l->client->dice, 8)),
	    text_of("Nats-Schedule: @at %s\r\nNats-Schedule-Target: %s\r\n",
	    wall_text(now() + dice_scale(&l->client->dice, 10 * MS, SECONDS)), any_subject(l))));
}

static void
push(const struct limited *l)
{
	unsigned drawn = dice_below(&l->client->dice, 4), count = (unsigned)dice_scale(&l->client->dice, 2, BURST_MAX);
	struct request *last = NULL;
	const struct reply *r;

	if (drawn == 0 && l->max_message == 0)
		last = put_batch(l, count);
	else if (drawn == 1 && l->has_schedules)
		last = put_schedule(l);
	else
		while (last == NULL || --count > 0)
			last = put(l, any_subject(l), "");
	r = request_next(last, PATIENCE_NS);
	if (r != NULL && (r->error != ERROR_STORE_FAILED || l->stream->history.discard == DISCARD_OLD) &&
	    (r->error != ERROR_TOO_LARGE || l->max_message == 0))
		judge_error(r);
}

/* A removal that has to wait for the disk still counts in the info. */
static void
look(const struct limited *l)
{
	const struct reply *info = api_ask(l->client, l->stream, "STREAM.INFO", json_of("{'subjects_filter':'>'}"));
	const char *excess = succeeded(info) ? limit_exceeded(l->stream, reply_member(info, "state")) : NULL;

	if (succeeded(info))
		JUDGE_UNLESS(request_is_troubled(info->request, CAUSES_ERRORS, info->request->sent_at), RULE_LIMIT,
		    l->stream->name, excess != NULL, "#%u shows %s", info->request->number, excess);
}

void
limits_work_until(int64_t end)
{
	if (limited.stream == NULL) {
		create(&limited);
		limited.client->after_wait = judge_wait;
	}
	while (now() < end) {
		push(&limited);
		fiber_sleep(dice_scale(&limited.client->dice, 20 * MS, 600 * MS));
		if (dice_percent(&limited.client->dice, 30))
			look(&limited);
	}
}

const char *
limit_exceeded(const struct stream *s, json_t *state)
{
	const struct history *h = &s->history;
	json_int_t messages = json_integer_value(json_object_get(state, "messages"));
	json_int_t bytes = json_integer_value(json_object_get(state, "bytes"));
	const char *subject;
	json_t *count;

	if ((h->max_messages > 0 && messages > h->max_messages) || (h->max_bytes > 0 && bytes > h->max_bytes))
		return (text_of("%lld messages and %lld bytes, with limits of %u and %u", messages, bytes, h->max_messages, h->max_bytes));
	json_object_foreach(json_object_get(state, "subjects"), subject, count)
		if (h->max_per_key > 0 && json_integer_value(count) > h->max_per_key)
			return (text_of("%lld messages of %.60s, with a limit of %u", json_integer_value(count), subject, h->max_per_key));
	return (NULL);
}

bool
limits_empty(const struct stream *s)
{
	return (s == limited.stream && limited.max_age_ns > 0);
}

const char *
stream_is_empty(struct client *c, struct stream *s)
{
	struct stored m;

	if (!read_stored(c, s, 1, &m))
		return ("a get is not answered");
	return (m.seq == 0 ? NULL : text_of("sequence %" PRIu64 ", of %.6f, is still there", m.seq, seconds_of(m.time)));
}
