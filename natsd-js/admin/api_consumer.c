/*
 * What is asked about consumers (jetstream-consumers.md 1, 2, 8 and 9).
 */
#include "config.h"

#include <stdio.h>

#include "common/text/header.h"
#include "natsd-js/admin/api.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/stream/advisory.h"

#define NAMES_PAGE 1024u
#define LIST_PAGE 256u
#define CONSUMERS_DEFAULT 1000 /* of a stream, if neither it, its account nor the server has a limit */
#define IDENTITY "Nats-Stream-Identity"

static struct js_consumer *
find(struct api_call *c)
{
	struct js_stream *s = api_stream(c);
	struct js_consumer *o = s == NULL ? NULL : js_consumer_find(s, c->consumer);

	if (s != NULL && o == NULL)
		api_refuse(c, API_CONSUMER_NOT_FOUND);
	else if (o != NULL)
		consumer_at_work(o, WORK_REQUEST);
	return (o);
}

static int
check_online(struct api_call *c, const struct js_consumer *o)
{
	return (o->offline == NULL ? 0 : api_fail(&c->why, API_CONSUMER_OFFLINE_REASON, o->offline, NULL));
}

static struct js_consumer *
find_online(struct api_call *c)
{
	struct js_consumer *o = find(c);

	return (o == NULL || check_online(c, o) != 0 ? NULL : o);
}

/* ---- a reply that waits for num_pending after its change is made ---- */

/* The request's progress names the consumer, whose name may be the server's choice. */
static bool
yields_for_count(struct api_call *c, struct js_consumer *o)
{
	if (!js_stream_is_busy(o->stream) && consumer_count_for_reply(o))
		return (false);
	o->held_until = c->js->now + REPLY_HOLD_NS;
	request_yield(c->rq, consumer_tag(o));
	return (true);
}

static struct js_consumer *
find_changed(struct api_call *c)
{
	struct js_stream *s = api_stream(c);
	struct js_consumer *found;

	if (s == NULL)
		return (NULL);
	if ((found = consumer_of_tag(s, c->rq->progress)) == NULL)
		api_refuse(c, API_CONSUMER_NOT_FOUND);
	return (found == NULL || check_online(c, found) != 0 ? NULL : found);
}

static struct proposal
proposal_for(struct js_consumer *o, enum proposal_kind kind)
{
	return ((struct proposal){ .kind = kind, .time = o->js->wall, .stream = o->stream, .consumer = o });
}

static int
propose_update(struct api_call *c, struct js_consumer *o, struct consumer_config *config)
{
	struct proposal p = proposal_for(o, PROPOSE_CONSUMER_UPDATE);

	p.definition.config = config;
	p.definition.name = o->name;
	p.definition.id = o->id;
	p.definition.created = o->created_wall;
	return (propose(&p, &c->why));
}

static int
propose_reset(struct api_call *c, struct js_consumer *o, uint64_t seq)
{
	struct proposal p = proposal_for(o, PROPOSE_CONSUMER_RESET);

	p.progress.seq = seq != 0 ? seq : o->floor.seq + 1;
	return (propose(&p, &c->why));
}

int
api_consumer_info(struct api_call *c)
{
	struct js_consumer *o;

	if (!api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_NOT_EMPTY_REQUEST));
	if ((o = find_online(c)) == NULL)
		return (-1);
	if (consumer_info_is_ready(o))
		consumer_info_write(c->j, o, CONFIG_WITH_VERSIONS);
	else
		request_yield(c->rq, 0);
	return (0);
}

/* ---- consumers of mirrors and sources ---- */

static void
reply_with_identity(struct api_call *c, int64_t created, char identity[NAME_SHORT])
{
	js_stream_identity(created, identity);
	snprintf(c->headers, sizeof(c->headers), "NATS/1.0\r\n" IDENTITY ": %s\r\n\r\n", identity);
}

static int
check_identity(struct api_call *c, int64_t created)
{
	struct str expected = header_get(c->rq->msg.headers, STR(IDENTITY));
	char identity[NAME_SHORT];

	reply_with_identity(c, created, identity);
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

static bool
is_no_rival(void *self, void *item)
{
	const struct js_consumer *other = item;

	return (other == self || consumer_is_internal(other->config));
}

/* A message of a work queue has one consumer. */
static int
check_work_queue(struct api_call *c, const struct consumer_config *config, struct js_consumer *self)
{
	const struct js_stream *s = c->rq->stream;
	unsigned n;
	const struct str *filters = consumer_filters(config, &n);

	if (s->config->retention != RETENTION_WORKQUEUE || consumer_is_internal(config))
		return (0);
	if (n == 0 && !filter_tree_overlap(&s->filters, STR(">"), is_no_rival, self))
		return (api_refuse(c, API_CONSUMER_WQ_MULTIPLE_UNFILTERED));
	for (unsigned i = 0; i < n; i++)
		if (!filter_tree_overlap(&s->filters, filters[i], is_no_rival, self))
			return (api_refuse(c, API_CONSUMER_WQ_CONSUMER_NOT_UNIQUE));
	return (0);
}

int64_t
api_consumer_limit(const struct js_account *a, const struct stream_config *stream)
{
	int64_t of_account = js_account_limits(a, stream->num_replicas)->max_consumers;
	int64_t most = stream->max_consumers;

	if (of_account > 0 && (most <= 0 || of_account < most))
		most = of_account;
	if (most <= 0 && (most = a->js->options->js_default_max_consumers) == 0)
		most = CONSUMERS_DEFAULT;
	return (most);
}

static bool
is_full(const struct js_stream *s)
{
	int64_t most = api_consumer_limit(s->account, s->config);

	return (most > 0 && s->consumers.count - s->exempt_consumers >= most);
}

int
api_consumer_check_name(struct api_call *c, struct str name)
{
	if (name.n > JS_NAME_MAX)
		return (api_failf(&c->why, API_CONSUMER_NAME_TOO_LONG, "%u", JS_NAME_MAX));
	if (name.n > 0 && memchr(name.p, '\0', name.n) != NULL)
		return (api_refuse(c, API_CONSUMER_BAD_DURABLE_NAME));
	return (0);
}

static int
create(struct api_call *c, struct consumer_config *config, struct js_consumer **made)
{
	struct proposal p = { .kind = PROPOSE_CONSUMER_CREATE, .time = wall_now().ns,
		.stream = c->rq->stream,
		.definition = { .config = config, .name = config->name, .id = random_u64() } };
	char name[NAME_SHORT];

	if (config->action == CONSUMER_UPDATE)
		return (api_refuse(c, API_CONSUMER_DOES_NOT_EXIST));
	if (!consumer_is_internal(config) && is_full(p.stream))
		return (api_refuse(c, API_MAXIMUM_CONSUMERS_LIMIT));
	if (check_work_queue(c, config, NULL) != 0 || api_consumer_check_name(c, config->name) != 0)
		return (-1);
	while (p.definition.name.n == 0 || js_consumer_find(p.stream, p.definition.name) != NULL) {
		name_make(name);
		p.definition.name = str_of(name);
	}
	p.definition.created = p.time;
	if (propose(&p, &c->why) != 0)
		return (-1);
	*made = p.consumer;
	return (0);
}

static int
update(struct api_call *c, struct js_consumer *o, struct consumer_config *config)
{
	bool same = consumer_config_same(o->config, config);

	if (config->action == CONSUMER_CREATE && !same)
		return (api_refuse(c, API_CONSUMER_ALREADY_EXISTS));
	if (check_work_queue(c, config, o) != 0 ||
	    (!same && consumer_config_may_replace(o->config, config, &c->why) != 0))
		return (-1);
	if ((o->push.bound || o->push.fresh) && !config->sourcing &&
	    !str_eq(o->config->deliver_subject, config->deliver_subject))
		return (api_refuse(c, API_CONSUMER_NAME_EXIST));
	/* A mirror or source that asks again has lost what it did not acknowledge. */
	if (config->sourcing && propose_reset(c, o, 0) != 0)
		return (-1);
	return (propose_update(c, o, config));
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

int
api_consumer_adapt(struct api_call *c, struct consumer_config *config,
    const struct stream_config *stream, int64_t stream_created)
{
	if (consumer_is_internal(config) && check_identity(c, stream_created) != 0)
		return (-1);
	if (config->direct && config->sourcing && config->name.n > 0)
		adapt_sourcing(stream, config);
	return (0);
}

int
api_consumer_check(struct api_call *c, struct consumer_config *config,
    const struct stream_config *stream, const struct consumer_config *old)
{
	const struct access_limits *limits = js_account_limits(c->account, stream->num_replicas);
	const struct consumer_around around = { .stream = stream, .standalone = c->js->cluster == NULL,
		.max_ack_pending = c->js->options->js_max_ack_pending,
		.account_max_ack_pending = limits->max_ack_pending,
		.max_request_batch = c->js->options->js_max_request_batch };

	if (old != NULL)
		inherit(config, old);
	if (consumer_config_check(config, &around, &c->why) != 0)
		return (-1);
	return (consumer_extension_check(config, &c->why));
}

static int
create_or_update(struct api_call *c, struct consumer_config *config, struct js_consumer **o)
{
	struct js_stream *s;

	if (consumer_config_placed(config, c->rq->msg.subject, &c->why) != 0 ||
	    (s = api_stream(c)) == NULL ||
	    api_consumer_adapt(c, config, s->config, js_stream_created(s)) != 0)
		return (-1);
	if ((*o = js_consumer_find(s, config->name)) != NULL && (*o)->replica != NULL)
		return (api_refuse(c, API_CONSUMER_NAME_EXIST)); /* only the meta leader changes it */
	if ((*o != NULL && check_online(c, *o) != 0) ||
	    api_consumer_check(c, config, s->config, *o == NULL ? NULL : (*o)->config) != 0)
		return (-1);
	return (*o == NULL ? create(c, config, o) : update(c, *o, config));
}

int
api_consumer_created(struct api_call *c, struct js_consumer *o)
{
	char identity[NAME_SHORT];

	if (o->config->sourcing && o->delivered.number > 0 && propose_reset(c, o, 0) != 0)
		return (-1);
	if (consumer_is_internal(o->config))
		reply_with_identity(c, js_stream_created(o->stream), identity);
	(void)consumer_count(o);
	consumer_info_write(c->j, o, CONFIG_WITH_VERSIONS);
	return (0);
}

static struct js_consumer *
change(struct api_call *c)
{
	struct consumer_config *config =
	    consumer_config_read(c->rq->msg.payload, c->js->options->js_strict, &c->why);
	struct js_consumer *o = NULL;

	if (config == NULL || create_or_update(c, config, &o) != 0) {
		consumer_config_free(config);
		c->headers[0] = '\0';
		return (NULL);
	}
	if (consumer_pause_left(o) > 0)
		advise_pause(o);
	return (o);
}

int
api_consumer_create(struct api_call *c)
{
	struct js_consumer *o = c->rq->progress == 0 ? change(c) : find_changed(c);
	char identity[NAME_SHORT];

	if (o == NULL || yields_for_count(c, o))
		return (-1);
	if (consumer_is_internal(o->config))
		reply_with_identity(c, js_stream_created(o->stream), identity);
	consumer_info_write(c->j, o, CONFIG_WITH_VERSIONS);
	return (0);
}

int
api_consumer_delete(struct api_call *c)
{
	struct js_consumer *o;
	struct proposal p;

	if (!api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_NOT_EMPTY_REQUEST));
	if ((o = find(c)) == NULL)
		return (-1);
	p = proposal_for(o, PROPOSE_CONSUMER_DELETE);
	json_kbool(c->j, "success", true);
	return (propose(&p, &c->why));
}

/* ---- paused ---- */

struct pause {
	struct json_when pause_until;
};
static const struct json_field pause_fields[] = { ALWAYS(pause, TIME, pause_until) };
static const struct json_record pause_record = JSON_RECORD("JSApiConsumerPauseRequest", pause_fields);

static int
read_pause(struct api_call *c, struct pause *pause)
{
	*pause = (struct pause){ .pause_until = { .said = false } };
	return (c->rq->msg.payload.n == 0 ? 0 : api_read(c, &pause_record, pause, NULL));
}

struct consumer_config *
api_consumer_paused(struct api_call *c, const struct consumer_config *old)
{
	struct consumer_config changed = *old;
	struct buf *text = &c->js->scratch;
	struct pause pause;
	int64_t end;

	if (read_pause(c, &pause) != 0)
		return (NULL);
	changed.pause_until = pause.pause_until;
	changed.pause_until.said = json_when_is_set(&pause.pause_until);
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
	struct consumer_config *config;
	struct js_consumer *o;
	struct pause pause;

	if (read_pause(c, &pause) != 0 || (o = find_online(c)) == NULL ||
	    (config = api_consumer_paused(c, o->config)) == NULL)
		return (-1);
	if (propose_update(c, o, config) != 0) {
		consumer_config_free(config);
		return (-1);
	}
	advise_pause(o);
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
	    &err) != STORE_OK || seq < first ? "below start time" : NULL);
}

int
api_consumer_reset(struct api_call *c)
{
	struct reset reset = { .seq = 0 };
	char why[JSON_RECORD_WHY_MAX], identity[NAME_SHORT];
	const char *refusal;
	struct js_consumer *o;

	if (c->rq->msg.payload.n > 0 && json_record_take(c->rq->msg.payload, &reset_record, &reset, NULL, false, why) != 0)
		return (api_fail(&c->why, API_INVALID_JSON, why, NULL));
	if (c->rq->msg.reply.n == 0 || (o = find(c)) == NULL) {
		c->silent = c->rq->progress == 0; /* each consumer listens for this itself */
		return (-1);
	}
	if (check_online(c, o) != 0)
		return (-1);
	if (c->rq->progress == 0 && (refusal = reset_refusal(o, reset.seq)) != NULL)
		return (api_fail(&c->why, API_CONSUMER_INVALID_RESET, refusal, NULL));
	if ((c->rq->progress == 0 && propose_reset(c, o, reset.seq) != 0) || yields_for_count(c, o))
		return (-1);
	if (header_get(c->rq->msg.headers, STR(IDENTITY)).p != NULL)
		reply_with_identity(c, js_stream_created(o->stream), identity);
	consumer_info_write(c->j, o, CONFIG_WITH_VERSIONS);
	json_ku64(c->j, "reset_seq", o->next_seq);
	return (0);
}

/* ---- listed ---- */

struct paged {
	int64_t offset;
};
static const struct json_field paged_fields[] = { ALWAYS(paged, INT, offset) };
static const struct json_record paged_record = JSON_RECORD("JSApiConsumersRequest", paged_fields);

/* The page's consumers, by name: a part of the stream's list. */
static int
read_page(struct api_call *c, unsigned limit, struct name_list *page)
{
	struct paged asked = { .offset = 0 };
	struct js_stream *s;

	if (api_read_optional(c, &paged_record, &asked, NULL) != 0 || (s = api_stream(c)) == NULL)
		return (-1);
	*page = api_cut_page(c->j, &s->listed_consumers, asked.offset, limit);
	return (0);
}

static void
write_names(struct json_out *j, const char *key, const struct name_list *list)
{
	const struct js_consumer *o;

	json_key(j, key);
	json_array_begin(j);
	NAME_LIST_FOREACH(o, list)
		json_str(j, o->name);
	json_array_end(j);
}

int
api_consumer_names(struct api_call *c)
{
	struct name_list page = { .at = NULL };
	int rc;

	STEPS_UNIT(if ((rc = read_page(c, NAMES_PAGE, &page)) == 0) write_names(c->j, "consumers", &page));
	return (rc);
}

static void
write_offline(struct json_out *j, const struct name_list *offline)
{
	const struct js_consumer *o;

	write_names(j, "missing", offline);
	json_key(j, "offline");
	json_object_begin(j);
	NAME_LIST_FOREACH(o, offline) {
		json_key_str(j, o->name);
		json_str(j, str_of(o->offline));
	}
	json_object_end(j);
}

static void
write_infos(struct json_out *j, const struct name_list *page)
{
	struct name_list offline = { .at = NULL };
	struct js_consumer *o;

	json_key(j, "consumers");
	json_array_begin(j);
	NAME_LIST_FOREACH(o, page) {
		if (o->offline != NULL) {
			must(name_list_add(&offline, o->name, o));
			continue;
		}
		json_object_begin(j);
		consumer_info_write(j, o, CONFIG_STORED);
		json_object_end(j);
	}
	json_array_end(j);
	if (offline.count > 0)
		write_offline(j, &offline);
	name_list_free(&offline);
}

int
api_consumer_list(struct api_call *c)
{
	struct name_list page = { .at = NULL };
	struct js_consumer *o;
	bool ready = true;
	int rc;

	rc = read_page(c, LIST_PAGE, &page);
	NAME_LIST_FOREACH(o, &page)
		ready &= consumer_info_is_ready(o);
	if (!ready)
		request_yield(c->rq, 0);
	else if (rc == 0)
		STEPS_UNIT(write_infos(c->j, &page));
	return (rc);
}
