#include "config.h"

#include "natsd-front/mqtt/core/core.h"

#include <stdio.h>
#include <stdlib.h>

#include "natsd-front/mqtt/core/delivery.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/doubt.h"
#include "natsd-front/mqtt/core/topic_filter.h"
#include "natsd-front/mqtt/core/flapper.h"
#include "natsd-front/mqtt/core/orphan_consumers.h"
#include "natsd-front/mqtt/core/publish.h"
#include "natsd-front/mqtt/core/session_record.h"
#include "natsd-front/mqtt/core/relay.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/session.h"
#include "natsd-front/mqtt/core/sweep.h"
#include "natsd-front/mqtt/core/will.h"

/* ---- tenants: the MQTT state of one account ---- */

static void
tenant_free(struct mqtt_tenant *t)
{
	mqtt_sessions_free(t);
	mqtt_inbox_close(t, &t->replies);
	mqtt_inbox_close(t, &t->saves);
	id_table_free(&t->shares);
	mqtt_flappers_free(t);
	free(t->domain);
	free(t);
}

/*
 * Subscribes to the acknowledgements that JetStream sends when any server stores an MQTT session.
 * They reveal that another server has taken a session over.  A server without links does not
 * subscribe, since each stored session would needlessly wake all its workers.  Returns 0, or -1
 * without memory.
 */
static int
watch_peer_saves(struct mqtt_tenant *t)
{
	return (mqtt_has_peers(t) ? mqtt_inbox_open(t, &t->saves, STR(MQTT_REPLIES "*.SP.*.*"), STR_NONE) : 0);
}

struct mqtt_tenant *
mqtt_tenant_new(struct mqtt_broker *b, struct account *account, const char *name, void *ctx)
{
	struct mqtt_tenant *t = malloc(sizeof(*t));
	char replies[32];

	if (t == NULL)
		return (NULL);
	*t = (struct mqtt_tenant){ .broker = b, .account = account, .name = name, .ctx = ctx,
		.replies = { .take = mqtt_reply_arrived, .ctx = t },
		.saves = { .take = mqtt_record_saved_elsewhere, .ctx = t } };
	TAILQ_INIT(&t->flappers_by_age);
	(void)snprintf(replies, sizeof(replies), MQTT_REPLIES "%s.>", b->name);
	if (mqtt_inbox_open(t, &t->replies, str_of(replies), STR_NONE) != 0 || watch_peer_saves(t) != 0 ||
	    mqtt_doubts_init(t) != 0) {
		tenant_free(t);
		return (NULL);
	}
	/*
	 * Two workers scan the account's stored sessions: worker 0, and the first worker to use the
	 * account (mqtt_doubts_init() sets has_doubt only there).  Worker 0 alone is not enough: it
	 * notices the MQTT streams only if this server sees interest in their subjects.
	 */
	t->reads_records = t->has_doubt || b->index == 0;
	t->swept = !t->reads_records;
	SLIST_INSERT_HEAD(&b->tenants, t, link);
	return (t);
}

void
mqtt_tenant_discover(struct mqtt_tenant *t)
{
	mqtt_sweep(t);
	mqtt_sweep_members(t);
	mqtt_orphans_sweep(t);
}

void
mqtt_tenant_review_users(struct mqtt_tenant *t)
{
	t->swept &= !t->reads_records;
	mqtt_sweep(t);
}

void
mqtt_tenant_review_session(struct mqtt_tenant *t, const char *id)
{
	if (!t->broker->stopping && !t->broker->retiring)
		mqtt_session_review(t, id);
}

void
mqtt_tenant_evict(struct mqtt_tenant *t, const char *id, void *token)
{
	if (id[0] == '\0' || !mqtt_is_client_id(str_of(id), true))
		t->broker->env->evicted(t->broker, token, MQTT_NO_SESSION);
	else
		mqtt_session_evict(t, id, token);
}

/* ---- the broker ---- */

int
mqtt_broker_init(struct mqtt_broker *b)
{
	char place[sizeof(b->node) + sizeof(" 4294967295")];

	b->outbox = b->inbox = b->unplaced = b->lines = b->headers = MQTT_BUF;
	b->packet = b->properties = b->stamped = MQTT_BUF;
	b->retry_at = b->now;
	/* Request ids start at the wall time, so that they exceed those of any earlier process. */
	b->last_call = (uint64_t)b->wall_ns;
	TAILQ_INIT(&b->calls_by_age);
	(void)name_hash(str_of(b->options->server_name), b->node);
	(void)snprintf(place, sizeof(place), "%s %u", b->node, b->index);
	(void)name_hash(str_of(b->index == 0 ? b->options->server_name : place), b->name);
	return ((b->timers = wheel_new(b->now)) == NULL ? -1 : 0);
}

void
mqtt_broker_free(struct mqtt_broker *b)
{
	struct buf *const bufs[] = { &b->outbox, &b->inbox, &b->unplaced, &b->lines, &b->headers,
		&b->packet, &b->properties, &b->stamped };
	struct mqtt_tenant *t;

	mqtt_requests_cancel(b);
	while ((t = SLIST_FIRST(&b->tenants)) != NULL) {
		SLIST_REMOVE_HEAD(&b->tenants, link);
		tenant_free(t);
	}
	for (size_t i = 0; i < sizeof(bufs) / sizeof(bufs[0]); i++)
		buf_free(bufs[i]);
	arena_free(&b->scratch);
	id_table_free(&b->devices);
	wheel_free(b->timers);
}

/* After each finished request, resumes what may have waited for it: deliveries, the session, or the
 * scan of stored sessions. */
static void
on_finished(const struct mqtt_call *call)
{
	const struct mqtt_device *d;

	/* The session goes first: its events would never get a turn between one ledger write and the next. */
	if (call->session != NULL)
		mqtt_session_proceed(call->session);
	if ((d = mqtt_call_device(call)) != NULL)
		mqtt_deliveries_launch(d->session);
	if (call->tenant->sweep_due)
		mqtt_sweep(call->tenant);
}

/* In every account, starts to watch for other servers that store, and so take over, an MQTT
 * session.  Needed when a reload gives this server its first link. */
static void
watch_all_peer_saves(struct mqtt_broker *b)
{
	struct mqtt_tenant *t;

	b->watches_peer_saves = true;
	SLIST_FOREACH(t, &b->tenants, link)
		b->watches_peer_saves &= watch_peer_saves(t) == 0;
}

void
mqtt_broker_run(struct mqtt_broker *b)
{
	if (b->has_peers && !b->watches_peer_saves)
		watch_all_peer_saves(b);
	mqtt_requests_finish(b, on_finished);
	if (!b->retiring)
		wheel_run(b->timers, b->now, mqtt_session_timer, NULL);
}

void
mqtt_broker_flush(struct mqtt_broker *b)
{
	mqtt_requests_flush(b);
}

struct mono
mqtt_broker_due(const struct mqtt_broker *b)
{
	struct mono when = mqtt_requests_due(b), timer;

	return (!b->retiring && wheel_next(b->timers, &timer) && (when.ns == 0 || mono_before(timer, when)) ? timer : when);
}

bool
mqtt_broker_is_drained(const struct mqtt_broker *b)
{
	return (mqtt_requests_are_drained(b));
}

int
mqtt_broker_import(struct mqtt_broker *b, struct account *account, struct str subject, struct str reply,
    const struct msg *m)
{
	return (mqtt_publish_imported(b, account, subject, reply, m));
}

/* ---- devices: connected MQTT clients ---- */

int
mqtt_device_connect(struct mqtt_device *d, const struct mqtt_packet *p)
{
	d->clean_start = p->connect.clean;
	d->assigned_id = p->connect.client_id.n == 0;
	d->expiry_s = mqtt_property_number(p->properties, MQTT_SESSION_EXPIRY,
	    d->v5 || d->clean_start ? 0 : MQTT_NEVER);
	d->receive_max = (uint16_t)mqtt_property_number(p->properties, MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
	d->packet_max = mqtt_property_number(p->properties, MQTT_MAXIMUM_PACKET, UINT32_MAX);
	d->deferred = BUF_INIT(d->broker->max_pending);
	return (mqtt_will_keep(d, &p->publish));
}

unsigned
mqtt_device_delay(struct mqtt_device *d, struct mqtt_tenant *t)
{
	return (mqtt_flapper_delay(t, d));
}

bool
mqtt_device_join(struct mqtt_device *d, struct mqtt_tenant *t)
{
	if (d->broker->stopping)
		mqtt_close(d, MQTT_END_SHUTDOWN);
	else if (id_table_put(&d->broker->devices, d->number, d) != 0)
		mqtt_close_no_memory(d, "its session");
	else
		return (mqtt_session_join(t, d));
	return (true);
}

static void
on_disconnect(struct mqtt_device *d, const struct mqtt_packet *p)
{
	uint32_t expiry_s = mqtt_property_number(p->properties, MQTT_SESSION_EXPIRY, d->expiry_s);

	if (d->expiry_s == 0 && expiry_s != 0) {
		mqtt_refuse(d, MQTT_PROTOCOL_ERROR, "DISCONNECT cannot make a session persistent");
		return;
	}
	d->expiry_s = expiry_s;
	d->left = p->reason == MQTT_OK;
	mqtt_close(d, MQTT_END_DISCONNECT);
}

bool
mqtt_device_take(struct mqtt_device *d, struct mqtt_packet *p)
{
	if (mqtt_publisher_must_wait(d, p))
		return (false);
	if (p->type == MQTT_PUBLISH)
		return (mqtt_on_publish(d, p));
	if (p->type == MQTT_SUBSCRIBE || p->type == MQTT_UNSUBSCRIBE)
		return (mqtt_session_change(d, p));
	if (p->type == MQTT_PUBREL)
		mqtt_on_pubrel(d, p->id);
	else if (p->type == MQTT_PINGREQ)
		mqtt_write_head(d, MQTT_PINGRESP, STR_NONE, 0);
	else if (p->type == MQTT_DISCONNECT)
		on_disconnect(d, p);
	else
		mqtt_on_ack(d->session, p);
	return (true);
}

void
mqtt_device_review(struct mqtt_device *d)
{
	if (d->accepted && d->session != NULL)
		mqtt_filters_review(d->session);
}

void
mqtt_device_reloaded(struct mqtt_device *d)
{
	if (!d->accepted || mqtt_is_closing(d))
		return;
	mqtt_will_review(d);
	mqtt_filters_meet_peers(d->session);
	mqtt_deliveries_launch(d->session);
}

void
mqtt_device_peer_closed(struct mqtt_device *d)
{
	d->peer_closed = true;
	if (d->accepted && d->session != NULL && d->session->device == d)
		mqtt_filters_leave_groups(d->session);
}

void
mqtt_device_end(struct mqtt_device *d)
{
	mqtt_session_leave(d);
	/* a faulty hand-over may have given two clients the same number */
	if (id_table_get(&d->broker->devices, d->number) == d)
		id_table_remove(&d->broker->devices, d->number);
	mqtt_publisher_end(d);
	mqtt_will_free(d->will);
	buf_free(&d->deferred);
}

ssize_t
mqtt_part_take(const struct mqtt_part *p, const struct msg *m)
{
	return (mqtt_take_live(p, m));
}
