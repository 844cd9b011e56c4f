/*
 * What is asked about consumers (jetstream-consumers.md 1, 2, 8 and 9).
 */
#include "config.h"

#include <inttypes.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/jetstream/advisory.h"

#define NAMES_PAGE 1024u
#define LIST_PAGE 256u
#define CONSUMERS_MAX 1000u /* of a stream without a limit of its own */
#define REFUSE(c, error) api_fail(&(c)->why, error, NULL, NULL)

/* ---- whom it is about ---- */

static struct str
token_at(struct str subject, unsigned at)
{
	struct subject_iter rest = subject_iter(subject);
	struct str token = STR_NONE;

	for (unsigned i = 0; i <= at; i++)
		if (!subject_next(&rest, &token))
			return (STR_NONE);
	return (token);
}

/* The last two tokens of the subject, but for a filter behind them: $JS.API.CONSUMER.<verb>.<stream>.<consumer> */
static struct js_consumer *
find(struct api_call *c)
{
	struct js_stream *s = js_stream_find(c->account, token_at(c->rq->msg.subject, 4));
	struct js_consumer *o;

	if (s == NULL) {
		REFUSE(c, API_STREAM_NOT_FOUND);
		return (NULL);
	}
	o = js_consumer_find(s, token_at(c->rq->msg.subject, 5));
	if (o == NULL)
		REFUSE(c, API_CONSUMER_NOT_FOUND);
	return (o);
}

/* ---- what a consumer says of itself ---- */

static void
write_position(struct json_out *j, const char *key, const struct position *p, int64_t last)
{
	json_key(j, key);
	json_object_begin(j);
	json_ku64(j, "consumer_seq", p->number);
	json_ku64(j, "stream_seq", p->seq);
	if (last != 0)
		json_ktime(j, "last_active", (struct wall){ .ns = last }, false);
	json_object_end(j);
}

static int64_t
pause_left(const struct js_consumer *o)
{
	const struct json_when *until = &o->config->pause_until;
	int64_t end = until->said ? json_when_ns(until) : 0, now = wall_now().ns;

	return (end > now ? end - now : 0);
}

/* Only the first group has a pin. */
static void
write_group(struct json_out *j, const struct js_consumer *o)
{
	json_key(j, "priority_groups");
	json_array_begin(j);
	json_object_begin(j);
	json_kstr(j, "group", o->config->priority_groups.list[0]);
	json_kstr_oe(j, "pinned_client_id", str_of(o->pin.id));
	json_ktime(j, "pinned_ts", o->pin.since == 0 ? JSON_TIME_ZERO : (struct wall){ .ns = o->pin.since }, false);
	json_object_end(j);
	json_array_end(j);
}

static void
write_info(struct json_out *j, struct jetstream *js, struct js_consumer *o, bool told)
{
	int64_t paused = pause_left(o);

	(void)consumer_pulls_look(js, o, mono_now().ns, false);
	json_kstr(j, "stream_name", o->stream->config->name);
	json_kstr(j, "name", str_of(o->name));
	json_ktime(j, "created", (struct wall){ .ns = o->created }, false);
	json_key(j, "config");
	consumer_config_write(j, o->config, told);
	write_position(j, "delivered", &o->delivered, o->delivered_at);
	write_position(j, "ack_floor", &o->floor, o->acked_at);
	json_ku64(j, "num_ack_pending", o->open.open);
	json_ku64(j, "num_redelivered", o->config->max_deliver == 1 ? 0 : o->open.repeated);
	json_ku64(j, "num_waiting", o->waiting);
	json_ku64(j, "num_pending", consumer_left(o));
	json_kbool_oe(j, "push_bound", o->push.heard);
	json_kbool_oe(j, "paused", paused > 0);
	json_ki64_oe(j, "pause_remaining", paused);
	json_ktime(j, "ts", wall_now(), false);
	if (o->config->priority_groups.n > 0)
		write_group(j, o);
}

int
api_consumer_info(struct api_call *c)
{
	struct js_consumer *o;

	if (!api_is_empty(c->rq->msg.payload))
		return (REFUSE(c, API_NOT_EMPTY_REQUEST));
	if ((o = find(c)) == NULL)
		return (-1);
	write_info(c->j, c->js, o, true);
	return (0);
}

/* ---- made, changed, gone ---- */

/* A message of a work queue has one consumer. */
static int
fits_queue(struct api_call *c, const struct js_stream *s, const struct consumer_config *config, const struct js_consumer *self)
{
	unsigned n;

	if (s->config->retention != RETENTION_WORKQUEUE)
		return (0);
	(void)consumer_filters(config, &n);
	for (const struct js_consumer *o = s->consumers; o != NULL; o = o->next)
		if (o != self && n == 0 && self == NULL)
			return (REFUSE(c, API_CONSUMER_WQ_MULTIPLE_UNFILTERED));
	for (const struct js_consumer *o = s->consumers; o != NULL; o = o->next)
		if (o != self && n > 0 && consumer_config_meets(o->config, config))
			return (REFUSE(c, API_CONSUMER_WQ_CONSUMER_NOT_UNIQUE));
	return (0);
}

static int
make_or_change(struct api_call *c, struct js_stream *s, struct consumer_config *config, struct js_consumer **o)
{
	const struct consumer_around around = { .stream = s->config, .standalone = true };
	int64_t most = s->config->max_consumers;
	bool same;

	*o = config->name.n > 0 ? js_consumer_find(s, config->name) : NULL;
	if (*o != NULL)
		config->pause_until = (*o)->config->pause_until;
	if (consumer_config_check(config, &around, &c->why) != 0)
		return (-1);
	if (*o == NULL) {
		if (config->action == CONSUMER_UPDATE)
			return (REFUSE(c, API_CONSUMER_DOES_NOT_EXIST));
		if (s->consumer_count >= (most > 0 ? (uint64_t)most : CONSUMERS_MAX))
			return (REFUSE(c, API_MAXIMUM_CONSUMERS_LIMIT));
		if (fits_queue(c, s, config, NULL) != 0)
			return (-1);
		return (consumer_make(c->js, s, config, c->rq->link, o, &c->why));
	}
	same = consumer_config_same((*o)->config, config);
	if (config->action == CONSUMER_CREATE && !same)
		return (REFUSE(c, API_CONSUMER_ALREADY_EXISTS));
	if (fits_queue(c, s, config, *o) != 0)
		return (-1);
	if (!same && consumer_config_may_replace((*o)->config, config, &c->why) != 0)
		return (-1);
	return (consumer_change(c->js, *o, config, c->rq->link, &c->why));
}

int
api_consumer_create(struct api_call *c)
{
	struct consumer_config *config = consumer_config_read(c->rq->msg.payload, true, &c->why);
	struct js_consumer *o = NULL;
	struct js_stream *s;
	int rc;

	if (config == NULL)
		return (-1);
	rc = consumer_config_placed(config, c->rq->msg.subject, &c->why);
	s = rc != 0 ? NULL : js_stream_find(c->account, config->stream_name);
	if (rc == 0 && s == NULL)
		rc = REFUSE(c, API_STREAM_NOT_FOUND);
	if (rc == 0)
		rc = make_or_change(c, s, config, &o);
	if (rc != 0) {
		consumer_config_free(config);
		return (-1);
	}
	write_info(c->j, c->js, o, true);
	return (0);
}

int
api_consumer_delete(struct api_call *c)
{
	struct js_consumer *o;

	if (!api_is_empty(c->rq->msg.payload))
		return (REFUSE(c, API_NOT_EMPTY_REQUEST));
	if ((o = find(c)) == NULL)
		return (-1);
	consumer_end(c->js, o, c->rq->link);
	json_kbool(c->j, "success", true);
	return (0);
}

/* ---- paused ---- */

struct pause {
	struct json_when pause_until;
};
static const struct json_field pause_fields[] = { ALWAYS(pause, TIME, pause_until) };
static const struct json_record pause_record = JSON_RECORD("JSApiConsumerPauseRequest", pause_fields);

int
api_consumer_pause(struct api_call *c)
{
	struct pause pause = { .pause_until = { .said = false } };
	char why[JSON_RECORD_WHY_MAX];
	struct json_when before;
	struct js_consumer *o;
	struct err err;

	if (c->rq->msg.payload.n > 0 && json_record_take(c->rq->msg.payload, &pause_record, &pause, NULL, true, why) != 0)
		return (api_fail(&c->why, API_INVALID_JSON, why, NULL));
	if ((o = find(c)) == NULL)
		return (-1);
	before = o->config->pause_until;
	pause.pause_until.zone = 0;
	o->config->pause_until = pause.pause_until;
	if (consumer_keep_config(c->js, o, &err) != 0) {
		o->config->pause_until = before;
		return (api_fail(&c->why, API_CONSUMER_CREATE, err.text, NULL));
	}
	consumer_wake(c->js, o);
	consumer_clock(c->js, o, mono_now().ns);
	advise_pause(c->js, o);
	json_kbool(c->j, "paused", consumer_is_paused(o));
	json_key(c->j, "pause_until");
	write_when(c->j, &pause.pause_until);
	json_ki64_oe(c->j, "pause_remaining", pause_left(o));
	return (0);
}

/* ---- unpinned ---- */

struct unpin {
	struct str group;
};
static const struct json_field unpin_fields[] = { ALWAYS(unpin, STR, group) };
static const struct json_record unpin_record = JSON_RECORD("JSApiConsumerUnpinRequest", unpin_fields);

static int
unpin(struct api_call *c, struct str group)
{
	struct js_consumer *o;

	if (group.n == 0)
		return (api_fail(&c->why, API_INVALID_JSON, "consumer group not specified", NULL));
	if (!priority_group_valid(group))
		return (REFUSE(c, API_CONSUMER_INVALID_GROUP_NAME));
	if ((o = find(c)) == NULL)
		return (-1);
	for (unsigned i = 0; i < o->config->priority_groups.n; i++)
		if (str_eq(o->config->priority_groups.list[i], group)) {
			consumer_unpin(c->js, o, group, "admin");
			return (0);
		}
	return (REFUSE(c, API_CONSUMER_INVALID_PRIORITY_GROUP));
}

int
api_consumer_unpin(struct api_call *c)
{
	struct unpin u = { .group = STR_NONE };
	struct arena memory = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	int rc = json_record_take(c->rq->msg.payload, &unpin_record, &u, &memory, false, why) == 0 ? unpin(c, u.group) :
	    api_fail(&c->why, API_INVALID_JSON, why, NULL);

	arena_free(&memory);
	return (rc);
}

/* ---- begun anew ---- */

struct reset {
	uint64_t seq;
};
static const struct json_field reset_fields[] = { ALWAYS(reset, UINT64, seq) };
static const struct json_record reset_record = JSON_RECORD("JSApiConsumerResetRequest", reset_fields);

/* Why it may not begin there; NULL: it may. */
static const char *
reset_refusal(const struct js_consumer *o, uint64_t seq)
{
	const struct consumer_config *c = o->config;
	uint64_t first;
	struct err err;

	if (seq == 0 || c->deliver_policy == DELIVER_ALL)
		return (NULL);
	if (c->deliver_policy == DELIVER_BY_START_SEQUENCE)
		return (seq < c->opt_start_seq ? "below start seq" : NULL);
	if (c->deliver_policy != DELIVER_BY_START_TIME)
		return ("not allowed");
	return (stream_at_time(o->stream->stored, json_when_ns(&c->opt_start_time), &first,
	    &err) != STORE_OK || seq < first ? "below start time" : NULL);
}

int
api_consumer_reset(struct api_call *c)
{
	struct reset reset = { .seq = 0 };
	char why[JSON_RECORD_WHY_MAX];
	const char *refusal;
	struct js_consumer *o;

	if (c->rq->msg.payload.n > 0 && json_record_take(c->rq->msg.payload, &reset_record, &reset, NULL, false, why) != 0)
		return (api_fail(&c->why, API_INVALID_JSON, why, NULL));
	if ((o = find(c)) == NULL) {
		c->unheard = true; /* each consumer listens for this itself */
		return (-1);
	}
	refusal = reset_refusal(o, reset.seq);
	if (refusal != NULL)
		return (api_fail(&c->why, API_CONSUMER_INVALID_RESET, refusal, NULL));
	if (reset.seq == 0)
		reset.seq = o->floor.seq + 1;
	consumer_reset(c->js, o, reset.seq);
	write_info(c->j, c->js, o, true);
	json_ku64(c->j, "reset_seq", reset.seq);
	return (0);
}

/* ---- listed ---- */

struct paged {
	int64_t offset;
};
static const struct json_field paged_fields[] = { ALWAYS(paged, INT, offset) };
static const struct json_record paged_record = JSON_RECORD("JSApiConsumersRequest", paged_fields);

static int
list(struct api_call *c, unsigned limit, void (*write)(struct api_call *, struct js_consumer *))
{
	struct paged asked = { .offset = 0 };
	struct js_stream *s;
	uint64_t offset, i = 0;

	if (api_read_optional(c, &paged_record, &asked, NULL) != 0 || (s = api_stream(c)) == NULL)
		return (-1);
	offset = asked.offset < 0 ? 0 : (uint64_t)asked.offset;
	offset = offset < s->consumer_count ? offset : s->consumer_count;
	json_ku64(c->j, "total", s->consumer_count);
	json_ku64(c->j, "offset", offset);
	json_ku64(c->j, "limit", limit);
	json_key(c->j, "consumers");
	json_array_begin(c->j);
	for (struct js_consumer *o = s->consumers; o != NULL; o = o->next)
		if (i++ >= offset && i <= offset + limit)
			write(c, o);
	json_array_end(c->j);
	return (0);
}

static void
write_name(struct api_call *c, struct js_consumer *o)
{
	json_str(c->j, str_of(o->name));
}

static void
write_entry(struct api_call *c, struct js_consumer *o)
{
	json_object_begin(c->j);
	write_info(c->j, c->js, o, false);
	json_object_end(c->j);
}

int
api_consumer_names(struct api_call *c)
{
	return (list(c, NAMES_PAGE, write_name));
}

int
api_consumer_list(struct api_call *c)
{
	return (list(c, LIST_PAGE, write_entry));
}
