/*
 * What is asked about consumers (jetstream-consumers.md 1, 2, 8 and 9).
 */
#include "config.h"

#include <stdio.h>

#include "common/text/header.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/advisory.h"

#define CONSUMERS_DEFAULT 1000 /* of a stream, if neither it, its account nor the server has a limit */

/* For the requests that the consumer's own server answers. */
static struct js_consumer *
find_online(struct api_call *c)
{
	return (loaded_directory.find(c, c->consumer, NEED_CONFIG));
}

/* A client binds to a push consumer whose info lacks push_bound, so that waits for the front's first report. */
int
api_consumer_info(struct api_call *c)
{
	struct js_consumer *o;

	if (!api_is_empty(c->rq->msg.payload) && !diagnosis_is_only_member(c->rq->msg.payload))
		return (api_refuse(c, API_NOT_EMPTY_REQUEST));
	if ((o = find_online(c)) == NULL)
		return (-1);
	if ((watch_awaits_report(&o->push.watch) && request_defer(c->rq, WAIT_PEER)) || request_yield(c->rq, consumer_prepare_info(o)))
		return (0);
	consumer_info_write(c->j, o, CONFIG_WITH_VERSIONS);
	if (diagnosis_is_asked(c->rq))
		consumer_write_diagnosis(c->j, o);
	return (0);
}

/* ---- consumers of mirrors and sources ---- */

static int
check_identity(struct api_call *c, int64_t created)
{
	struct str expected = header_get(c->rq->msg.headers, STR(STREAM_IDENTITY));
	char identity[NAME_SHORT];

	js_stream_identity(created, identity);
	if (expected.n > 0 && !str_eq(expected, str_of(identity)))
		return (api_fail(&c->why, API_CONSUMER_STREAM_IDENTITY_MISMATCH, identity, NULL));
	return (0);
}

/* A stream that removes what was delivered must first know that the copy is stored. */
static void
adapt_sourcing(const struct stream_config *stream, struct consumer_config *config)
{
	char suffix[NAME_SHORT], name[JS_NAME_MAX + 2 * NAME_SHORT];

	if (stream->retention == RETENTION_LIMITS) {
		name_make(suffix);
		snprintf(name, sizeof(name), STR_FMT "-%s", STR_ARG(config->name), suffix);
		config->name = must_copy(&config->memory, str_of(name));
		return;
	}
	config->direct = false;
	config->durable_name = config->name;
	config->ack_policy = ACK_FLOW_CONTROL;
	config->ack_wait = config->max_deliver = config->inactive_threshold = 0;
}

/* ---- create, update, delete ---- */

struct rivals {
	const struct directory *directory;
	const void *self;
};

static bool
is_no_rival(void *rivals, void *other)
{
	const struct rivals *r = rivals;

	return (other == r->self || consumer_is_internal(r->directory->consumer_config(other)));
}

/* A message of a work queue has one consumer. */
static int
check_work_queue(struct api_call *c, const struct stream_entry *s, const struct consumer_config *config, void *self)
{
	struct rivals rivals = { c->directory, self };
	unsigned n;
	const struct str *filters = consumer_filters(config, &n);

	if (s->config->retention != RETENTION_WORKQUEUE || consumer_is_internal(config))
		return (0);
	if (n == 0 && !filter_tree_overlap(s->filters, STR(">"), is_no_rival, &rivals))
		return (api_refuse(c, API_CONSUMER_WQ_MULTIPLE_UNFILTERED));
	for (unsigned i = 0; i < n; i++)
		if (!filter_tree_overlap(s->filters, filters[i], is_no_rival, &rivals))
			return (api_refuse(c, API_CONSUMER_WQ_CONSUMER_NOT_UNIQUE));
	return (0);
}

static bool
is_full(const struct js_account *a, const struct stream_entry *s)
{
	int64_t of_account = js_account_limits(a, s->config->num_replicas)->max_consumers;
	int64_t most = s->config->max_consumers;

	if (of_account > 0 && (most <= 0 || of_account < most))
		most = of_account;
	if (most <= 0 && (most = a->js->options->js_default_max_consumers) == 0)
		most = CONSUMERS_DEFAULT;
	return (most > 0 && s->public_consumers >= (uint64_t)most);
}

static int
create(struct api_call *c, const struct stream_entry *s, struct consumer_config **config)
{
	struct str name = (*config)->name;
	char made[NAME_SHORT];
	int rc;

	if ((*config)->action == CONSUMER_UPDATE)
		return (api_refuse(c, API_CONSUMER_DOES_NOT_EXIST));
	if (!consumer_is_internal(*config) && is_full(c->account, s))
		return (api_refuse(c, API_MAXIMUM_CONSUMERS_LIMIT));
	STEPS_UNIT(rc = check_work_queue(c, s, *config, NULL));
	if (rc != 0)
		return (-1);
	if (name.n > JS_NAME_MAX)
		return (api_failf(&c->why, API_CONSUMER_NAME_TOO_LONG, "%u", JS_NAME_MAX));
	if (name.n > 0 && memchr(name.p, '\0', name.n) != NULL)
		return (api_refuse(c, API_CONSUMER_BAD_DURABLE_NAME));
	while (name.n == 0 || c->directory->find(c, name, NEED_NAME) != NULL) {
		name_make(made);
		name = str_of(made);
	}
	return (DIRECTORY_COMMIT(c, CREATE_CONSUMER, .name = name, .consumer_config = config));
}

static int
update(struct api_call *c, const struct stream_entry *s, void *consumer, struct consumer_config **taken)
{
	const struct consumer_config *old = c->directory->consumer_config(consumer), *config = *taken;
	bool same = consumer_config_same(old, config);
	int rc;

	if (config->action == CONSUMER_CREATE && !same)
		return (api_refuse(c, API_CONSUMER_ALREADY_EXISTS));
	STEPS_UNIT(rc = check_work_queue(c, s, config, consumer));
	if (rc != 0 || (!same && consumer_config_may_replace(old, config, &c->why) != 0))
		return (-1);
	/* A push consumer is not taken from its subscriber. */
	if (!config->sourcing && !str_eq(old->deliver_subject, config->deliver_subject) &&
	    c->directory->has_interest(c, consumer))
		return (api_refuse(c, API_CONSUMER_NAME_EXIST));
	return (request_is_deferred(c->rq) ? -1 :
	    DIRECTORY_COMMIT(c, UPDATE_CONSUMER, .consumer = consumer, .consumer_config = taken));
}

/* What a request cannot change. */
static void
inherit(struct consumer_config *config, const struct consumer_config *old)
{
	config->pause_until = old->pause_until;
	if (config->sourcing && old->sourcing) {
		config->deliver_policy = old->deliver_policy;
		config->opt_start_seq = old->opt_start_seq;
		config->opt_start_time = old->opt_start_time;
	}
}

static int
check_config(struct api_call *c, struct consumer_config *config,
    const struct stream_config *stream, const struct consumer_config *old)
{
	const struct consumer_around around = js_account_consumer_limits(c->account, stream);

	if (old != NULL)
		inherit(config, old);
	if (consumer_config_check(config, &around, &c->why) != 0)
		return (-1);
	return (consumer_extension_check(config, &c->why));
}

static int
create_or_update(struct api_call *c, struct consumer_config **taken)
{
	const struct directory *d = c->directory;
	struct consumer_config *config = *taken;
	struct stream_entry s;
	void *old = NULL;

	if (consumer_config_placed(config, c->rq->msg.subject, &c->why) != 0 || directory_find_stream(c, NEED_CONFIG, &s) != 0 ||
	    (consumer_is_internal(config) && check_identity(c, s.created) != 0))
		return (-1);
	if (config->direct && config->sourcing && config->name.n > 0)
		adapt_sourcing(s.config, config);
	if (config->name.n > 0 && d->find(c, config->name, NEED_NAME) != NULL &&
	    (old = d->find(c, config->name, NEED_CONFIG)) == NULL)
		return (-1);
	if (check_config(c, config, s.config, old == NULL ? NULL : d->consumer_config(old)) != 0)
		return (-1);
	if (!c->js->standalone && config->direct && consumer_natsd_only(config) != NULL)
		return (api_failf(&c->why, API_CONSUMER_CREATE, "%s is not supported for a direct consumer in a cluster",
		    consumer_natsd_only(config)));
	return (old == NULL ? create(c, &s, taken) : update(c, &s, old, taken));
}

int
api_consumer_create(struct api_call *c)
{
	struct consumer_config *config;
	int rc;

	if (c->rq->progress != 0)
		return (loaded_reply_consumer(c));
	config = consumer_config_read(c->rq->msg.payload, c->js->options->js_strict, &c->why);
	rc = config == NULL ? -1 : create_or_update(c, &config);
	consumer_config_free(config);
	return (rc);
}

int
api_consumer_delete(struct api_call *c)
{
	void *consumer;

	if (!api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_NOT_EMPTY_REQUEST));
	consumer = c->directory->find(c, c->consumer, NEED_NAME);
	return (consumer == NULL ? -1 : DIRECTORY_COMMIT(c, DELETE_CONSUMER, .consumer = consumer));
}

/* ---- paused ---- */

struct pause {
	struct json_when pause_until;
};
static const struct json_field pause_fields[] = { ALWAYS(pause, TIME, pause_until) };
static const struct json_record pause_record = JSON_RECORD("JSApiConsumerPauseRequest", pause_fields);

/* Writes the reply, and returns the new configuration.  NULL: call->why. */
static struct consumer_config *
pause_until(struct api_call *c, const struct consumer_config *old, const struct json_when *until)
{
	struct consumer_config changed = *old;
	struct buf *text = &c->js->scratch;
	int64_t end;

	changed.pause_until = *until;
	changed.pause_until.said = json_when_is_set(until);
	changed.pause_until.zone = 0;
	end = json_when_ns(&changed.pause_until);
	json_kbool(c->j, "paused", end > c->js->wall);
	json_key(c->j, "pause_until");
	write_when(c->j, &changed.pause_until);
	json_ki64_oe(c->j, "pause_remaining", end > c->js->wall ? end - c->js->wall : 0);
	text->len = 0;
	STEPS_UNIT(must(consumer_config_encode(text, &changed)));
	return (consumer_config_read(buf_str(text), false, &c->why));
}

/* A malformed body is reported before a missing consumer. */
int
api_consumer_pause(struct api_call *c)
{
	struct pause pause = { .pause_until = { .said = false } };
	const struct directory *d = c->directory;
	struct consumer_config *config;
	void *consumer;
	int rc;

	if ((c->rq->msg.payload.n > 0 && api_read(c, &pause_record, &pause, NULL) != 0) ||
	    (consumer = d->find(c, c->consumer, NEED_CONFIG)) == NULL ||
	    (config = pause_until(c, d->consumer_config(consumer), &pause.pause_until)) == NULL)
		return (-1);
	rc = DIRECTORY_COMMIT(c, PAUSE_CONSUMER, .consumer = consumer, .consumer_config = &config);
	consumer_config_free(config);
	return (rc);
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
		return (api_refuse(c, API_CONSUMER_INVALID_GROUP_NAME));
	if ((o = find_online(c)) == NULL)
		return (-1);
	for (unsigned i = 0; i < o->config->priority_groups.n; i++)
		if (str_eq(o->config->priority_groups.list[i], group)) {
			consumer_unpin(o, group, "admin");
			return (0);
		}
	return (api_refuse(c, API_CONSUMER_INVALID_PRIORITY_GROUP));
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
	    &err) != RESULT_OK || seq < first ? "below start time" : NULL);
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
	if (c->rq->msg.reply.n == 0 || loaded_directory.find(c, c->consumer, NEED_NAME) == NULL) {
		c->silent = c->rq->progress == 0; /* each consumer listens for this itself */
		return (-1);
	}
	if ((o = find_online(c)) == NULL)
		return (-1);
	bounded_reads_begin();
	refusal = c->rq->progress == 0 ? reset_refusal(o, reset.seq) : NULL;
	if (request_defer(c->rq, store_tried(RESULT_OK)))
		return (0);
	if (refusal != NULL)
		return (api_fail(&c->why, API_CONSUMER_INVALID_RESET, refusal, NULL));
	if ((c->rq->progress == 0 && consumer_propose_reset(o, reset.seq, &c->why) != 0) || loaded_awaits_count(c, o))
		return (-1);
	if (header_get(c->rq->msg.headers, STR(STREAM_IDENTITY)).p != NULL)
		api_reply_identity(c, o->stream->log->describe(o->stream).created);
	consumer_info_write(c->j, o, CONFIG_WITH_VERSIONS);
	json_ku64(c->j, "reset_seq", o->progress.next_seq);
	return (0);
}
