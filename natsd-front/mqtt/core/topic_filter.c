#include "config.h"

#include "natsd-front/mqtt/core/topic_filter.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/delivery.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/obsolete.h"
#include "natsd-front/mqtt/core/recall.h"
#include "natsd-front/mqtt/core/relay.h"
#include "natsd-front/mqtt/core/share.h"
#include "natsd-front/mqtt/core/streams.h"

/* Most short waits, about a second in all, for a session's previous server to unsubscribe from its
 * consumer. */
#define HANDOVER_WAITS 20u
#define FOREACH_PART(p, f) for ((p) = (f)->parts; (p) < (f)->parts + (f)->nparts; (p)++)

static bool
exists(const struct mqtt_consumer *c)
{
	return (c->name[0] != '\0');
}

static bool
is_shared(const struct mqtt_part *p)
{
	return (p->filter->shared);
}

/* ---- consumers ---- */

void
mqtt_releases_name(struct mqtt_session *s)
{
	(void)stpcpy(stpcpy(s->releases.name, MQTT_RELEASES_CONSUMER_PREFIX), s->hash);
	(void)stpcpy(stpcpy(s->releases.deliver_subject, "$MQTT.deliver.pubrel."), s->hash);
	s->releases.inbox.take = mqtt_take_release;
	s->releases.inbox.ctx = s;
	mqtt_consumer_init(s->tenant, &s->releases);
	if (s->ledger.token == 0)
		s->ledger.token = mqtt_random(s->tenant->broker) | 1u;
}

void
mqtt_releases_drop(struct mqtt_session *s, bool erase)
{
	mqtt_inbox_close(s->tenant, &s->releases.inbox);
	if (erase && exists(&s->releases))
		mqtt_obsolete_add(s, &s->releases);
	s->releases.name[0] = '\0';
}

static int
add_consumer(struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	char unique[MQTT_UNIQUE_CHARS + 1];

	if (!is_shared(p))
		(void)mqtt_unique(s->tenant->broker, unique);
	else
		(void)name_hash(str_of(p->key), unique);
	(void)snprintf(p->consumer.name, MQTT_NAME_MAX, "%.11s_%s",
	    is_shared(p) ? MQTT_SHARE_NAME : s->hash, unique);
	(void)snprintf(p->consumer.deliver_subject, MQTT_NAME_MAX, MQTT_DELIVER_PREFIX "%s", unique);
	p->consumer.inbox = (struct mqtt_inbox){ .ctx = p,
		.take = is_shared(p) ? mqtt_relay_take_stored : mqtt_take_stored };
	mqtt_consumer_init(s->tenant, &p->consumer);
	if (is_shared(p) && mqtt_share_join(p) != 0) {
		p->consumer.name[0] = '\0';
		return (-1);
	}
	s->consumers++;
	return (0);
}

static bool
is_name(struct str name, const char *prefix, unsigned tokens)
{
	return (name.n > 0 && name.n < MQTT_NAME_MAX && str_starts(name, str_of(prefix)) &&
	    subject_is_plain(name) && subject_tokens(name) == tokens);
}

bool
mqtt_consumer_rename(struct mqtt_part *p, struct str name, struct str deliver_subject)
{
	if (is_shared(p) || !is_name(name, "", 1) || !is_name(deliver_subject, MQTT_DELIVER_PREFIX, 3))
		return (false);
	str_terminate(p->consumer.name, MQTT_NAME_MAX, name);
	str_terminate(p->consumer.deliver_subject, MQTT_NAME_MAX, deliver_subject);
	return (true);
}

static void
drop_consumer(struct mqtt_part *p, bool erase)
{
	struct mqtt_session *s = p->filter->session;
	bool last;

	if (!exists(&p->consumer))
		return;
	last = !is_shared(p) || !mqtt_share_leave(p, erase);
	mqtt_inbox_close(s->tenant, &p->consumer.inbox);
	mqtt_flights_disown(p, erase && !last);
	if (erase && !is_shared(p))
		mqtt_obsolete_add(s, &p->consumer);
	p->consumer.name[0] = '\0';
	s->consumers--;
}

int
mqtt_filter_set(struct mqtt_filter *f, uint8_t options, uint32_t identifier)
{
	struct mqtt_session *s = f->session;
	struct mqtt_part *p;

	s->dirty |= f->options != options || f->identifier != identifier;
	s->no_local |= (options & MQTT_NO_LOCAL) != 0;
	s->tenant->keeps_retain_flag |= (options & MQTT_RETAIN_AS_PUBLISHED) != 0;
	f->options = options;
	f->identifier = identifier;
	if (MQTT_MAX_QOS(options) == 2)
		mqtt_releases_name(s);
	FOREACH_PART(p, f) {
		if (MQTT_MAX_QOS(options) == 0 && !is_shared(p))
			drop_consumer(p, true);
		else if (!exists(&p->consumer) && add_consumer(p) != 0)
			return (-1);
	}
	return (0);
}

void
mqtt_filter_create(struct mqtt_filter *f, const struct mqtt_call *call)
{
	struct mqtt_session *s = f->session;
	struct mqtt_part *p;

	FOREACH_PART(p, f) {
		if (is_shared(p))
			mqtt_share_announce(p, call);
		if (exists(&p->consumer))
			mqtt_consumer_create(s->tenant, MQTT_MESSAGES, mqtt_config(s, p), call);
	}
}

/* ---- subscriptions ---- */

static int
listen_to(struct mqtt_session *s, struct mqtt_consumer *c, bool shared)
{
	if (!exists(c))
		return (0);
	return (mqtt_inbox_open(s->tenant, &c->inbox, str_of(c->deliver_subject),
	    shared ? str_of(c->name) : STR_NONE));
}

/* Subscribes to one NATS subject of a topic filter, and to its consumer's deliveries.  A shared
 * subscription uses the consumer's name as its queue group, since in MQTT one share name with
 * different filters makes distinct groups. */
static enum mqtt_code
start_part(struct mqtt_device *d, struct mqtt_part *p)
{
	struct str queue = is_shared(p) ? str_of(p->consumer.name) : STR_NONE;
	enum mqtt_code code = p->live == NULL ? d->broker->env->subscribe(d, p, queue) : MQTT_OK;

	if (code != MQTT_OK)
		return (code);
	if (exists(&p->consumer) && !mqtt_permits(d, MQTT_MAY_RECEIVE, str_of(p->consumer.deliver_subject)))
		return (MQTT_NOT_AUTHORIZED);
	if (is_shared(p) && (mqtt_share_open_presence(p) != 0 || mqtt_relay_listen(p) != 0))
		return (MQTT_FAILED);
	return (listen_to(p->filter->session, &p->consumer, is_shared(p)) == 0 ? MQTT_OK : MQTT_FAILED);
}

static void
stop(struct mqtt_filter *f)
{
	struct mqtt_tenant *t = f->session->tenant;
	struct mqtt_part *p;

	FOREACH_PART(p, f) {
		if (p->live != NULL)
			t->broker->env->unsubscribe(p->live);
		p->live = NULL;
		mqtt_inbox_close(t, &p->consumer.inbox);
		mqtt_inbox_close(t, &p->presence);
		mqtt_inbox_close(t, &p->relay);
	}
}

enum mqtt_code
mqtt_filter_start(struct mqtt_filter *f)
{
	struct mqtt_session *s = f->session;
	enum mqtt_code code = listen_to(s, &s->releases, false) == 0 ? MQTT_OK : MQTT_FAILED;

	if (f->shared && s->device->peer_closed)
		return (code);
	for (size_t i = 0; i < f->nparts && code == MQTT_OK; i++)
		code = start_part(s->device, &f->parts[i]);
	if (code != MQTT_OK)
		stop(f);
	return (code);
}

/* ---- one filter ---- */

bool
mqtt_filter_key_is_valid(struct str key)
{
	struct str subject = str_cut(&key, ' ');

	return (subject_valid(subject) && !str_starts(subject, STR("$MQTT.")) &&
	    (key.p == NULL || (str_starts(key, STR(MQTT_SHARE)) && key.n > strlen(MQTT_SHARE) &&
		memchr(key.p, ' ', key.n) == NULL && mqtt_topic_fault(key, false) == NULL)));
}

static int
init_part(struct mqtt_filter *f, size_t i, struct str subject, struct str share)
{
	struct mqtt_part *p = &f->parts[i];
	size_t size = subject.n + share.n + sizeof(" fwc");

	if ((p->key = malloc(size)) == NULL)
		return (-1);
	(void)snprintf(p->key, size, STR_FMT STR_FMT "%s", STR_ARG(subject), STR_ARG(share),
	    i == 1 ? " fwc" : "");
	p->filter = f;
	p->subject = (struct str){ p->key, subject.n };
	f->nparts++;
	return (0);
}

static void
filter_free(struct mqtt_filter *f)
{
	struct mqtt_part *p;

	FOREACH_PART(p, f)
		free(p->key);
	free(f);
}

struct mqtt_filter *
mqtt_filter_new(struct mqtt_session *s, struct str key)
{
	struct str rest = key, subject = str_cut(&rest, ' ');
	struct str share = { key.p + subject.n, key.n - subject.n };
	bool parent = str_ends(subject, STR(".>"));
	struct mqtt_filter *f = calloc(1, sizeof(*f) + (parent ? 2 : 1) * sizeof(f->parts[0]));

	if (f == NULL)
		return (NULL);
	if (init_part(f, 0, subject, share) != 0 ||
	    (parent && init_part(f, 1, (struct str){ subject.p, subject.n - 2 }, share) != 0) ||
	    name_list_add(&s->filters, str_of(f->parts[0].key), f) != 0) {
		filter_free(f);
		return (NULL);
	}
	f->session = s;
	f->shared = share.n > 0;
	s->dirty = true;
	return (f);
}

void
mqtt_filter_remove(struct mqtt_filter *f, bool erase)
{
	struct mqtt_part *p;

	stop(f);
	FOREACH_PART(p, f) {
		drop_consumer(p, erase);
		mqtt_backlog_drop(p);
	}
	name_list_remove(&f->session->filters, str_of(f->parts[0].key));
	f->session->dirty = true;
	filter_free(f);
}

/* ---- all filters ---- */

static void
on_repaired(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL && r->code != MQTT_JS_CONSUMER_EXISTS)
		mqtt_session_fail(call->session, "restoring a consumer", r->error);
}

static void inspect(struct mqtt_session *, struct str config, uint64_t attempt);

static void
on_waited(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	inspect(call->session, call->context->json.text, call->tag + 1);
}

/* Starts a short wait, and returns true, if the consumer may still be delivering to the server that
 * had the session before.  Redelivery is requested only after the wait, so that it includes the
 * messages sent there; otherwise newer ones would overtake them. */
static bool
waits_for_peer(const struct mqtt_call *call, struct json_value info)
{
	const struct mqtt_session *s = call->session;

	if (!pick_bool(info, "push_bound") || !mqtt_has_peers(s->tenant) ||
	    pick(call->context->json, "deliver_group").kind != JSON_NULL || call->tag == HANDOVER_WAITS ||
	    s->device == NULL || s->save_conflicted || s->failed)
		return (false);
	mqtt_wait(s->tenant, &(struct mqtt_call){ .done = on_waited, .session = call->session,
	    .context = call->context, .tag = call->tag, .brief = true });
	return (true);
}

/* Whether a resumed session must ask JetStream to redeliver the consumer's `pending` unacknowledged
 * messages.  Not for a shared subscription.  Nor if the session has that many deliveries in memory
 * that are certainly still unacknowledged, since mqtt_flights_recall() requests those individually.
 * Always for the consumer of PUBRELs: those sent to an earlier connection would otherwise count
 * against its max_ack_pending until ack_wait is over. */
static bool
needs_recall(const struct mqtt_session *s, struct str consumer, uint64_t pending)
{
	const struct mqtt_part *p = mqtt_part_of(s, consumer);
	const struct mqtt_flight *f;
	uint64_t covered = 0;

	if (p == NULL || is_shared(p))
		return (p == NULL);
	for (size_t at = 0; (f = id_table_next(&p->flights, &at)) != NULL;)
		covered += !f->released && !f->restored;
	return (pending > covered);
}

static void
on_inspected(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct str name = mqtt_json_text(call->tenant, call->context->json, "durable_name");
	struct mqtt_session *s = call->session;
	uint64_t done = UINT64_MAX;

	if (waits_for_peer(call, r->json))
		return;
	if (r->code == MQTT_JS_NO_CONSUMER)
		mqtt_consumer_create(s->tenant, mqtt_consumer_stream(name), call->context->json.text,
		    &(struct mqtt_call){ .done = on_repaired, .session = s });
	else
		on_repaired(call, r);
	if (mqtt_json_number(r->json, "num_ack_pending") > 0)
		done = mqtt_json_number(pick(r->json, "ack_floor"), "stream_seq");
	if (s->failed)
		return;
	mqtt_flights_forget(s, name, done);
	if (done != UINT64_MAX && str_eq(mqtt_json_text(call->tenant, r->json, "name"), name) &&
	    needs_recall(s, name, mqtt_json_number(r->json, "num_ack_pending")))
		mqtt_recall(s, r->json);
}

/* Requests the info of the consumer that the JSON `config` names, in order to restore it.  An empty
 * `config` means that the caller could not build it. */
static void
inspect(struct mqtt_session *s, struct str config, uint64_t attempt)
{
	struct str name = mqtt_json_text(s->tenant, pick_document(config), "durable_name");
	struct mqtt_context *context = mqtt_context_new(config);

	if (context == NULL)
		mqtt_session_fail(s, "restoring a consumer", "out of memory");
	else
		mqtt_consumer_info(s->tenant, mqtt_consumer_stream(name), name.p, &(struct mqtt_call){
		    .done = on_inspected, .session = s, .context = context, .tag = attempt });
	mqtt_context_release(context);
}

static void
repair(struct mqtt_session *s, const struct mqtt_part *p)
{
	if (is_shared(p))
		mqtt_share_announce(p, &(struct mqtt_call){ .done = on_repaired, .session = s });
	if (exists(&p->consumer))
		inspect(s, mqtt_config(s, p), 0);
}

void
mqtt_filters_repair(struct mqtt_session *s)
{
	struct mqtt_filter *f;
	struct mqtt_part *p;

	if (exists(&s->releases))
		inspect(s, mqtt_config(s, NULL), 0);
	NAME_LIST_FOREACH(f, &s->filters)
		FOREACH_PART(p, f)
			repair(s, p);
}

/* Subscribes to the topic filters of a resumed session.  A filter that the user's permissions
 * forbid stays in the session, but gets no messages. */
void
mqtt_filters_resume(struct mqtt_session *s)
{
	bool starved = listen_to(s, &s->releases, false) != 0;
	struct mqtt_filter *f;
	struct mqtt_part *p;

	NAME_LIST_FOREACH(f, &s->filters) {
		starved |= mqtt_filter_start(f) == MQTT_FAILED;
		FOREACH_PART(p, f)
			if (p->live == NULL)
				mqtt_flights_disown(p, false);
	}
	if (starved)
		mqtt_close_no_memory(s->device, "a subscription");
}

bool
mqtt_filters_continue(struct mqtt_session *s)
{
	struct mqtt_filter *f;

	NAME_LIST_FOREACH(f, &s->filters)
		if (f->was_started && mqtt_filter_start(f) != MQTT_OK)
			return (false);
	return (listen_to(s, &s->releases, false) == 0);
}

void
mqtt_filters_suspend(struct mqtt_session *s)
{
	struct mqtt_filter *f;

	mqtt_inbox_close(s->tenant, &s->releases.inbox);
	NAME_LIST_FOREACH(f, &s->filters)
		stop(f);
}

void
mqtt_filters_meet_peers(struct mqtt_session *s)
{
	struct mqtt_filter *f;
	struct mqtt_part *p;

	if (s->shared == 0 || !mqtt_has_peers(s->tenant))
		return;
	NAME_LIST_FOREACH(f, &s->filters)
		FOREACH_PART(p, f) {
			if (!f->shared || p->live == NULL || p->announced)
				continue;
			mqtt_share_announce(p, NULL);
			if (mqtt_share_open_presence(p) != 0 || mqtt_relay_listen(p) != 0)
				mqtt_close_no_memory(s->device, "a subscription");
		}
}

void
mqtt_filters_leave_groups(struct mqtt_session *s)
{
	struct mqtt_filter *f;

	NAME_LIST_FOREACH(f, &s->filters)
		if (f->shared)
			stop(f);
	mqtt_flights_return_shared(s);
}

void
mqtt_filters_review(struct mqtt_session *s)
{
	struct mqtt_filter *f;
	struct mqtt_part *p;

	NAME_LIST_FOREACH(f, &s->filters) {
		FOREACH_PART(p, f)
			if (!mqtt_permits(s->device, MQTT_MAY_SUBSCRIBE, p->subject))
				stop(f);
	}
	mqtt_deliveries_review(s);
}

void
mqtt_filters_clear(struct mqtt_session *s, bool erase)
{
	struct mqtt_filter *f;

	while ((f = name_list_last(&s->filters)) != NULL)
		mqtt_filter_remove(f, erase);
	mqtt_releases_drop(s, erase);
}
