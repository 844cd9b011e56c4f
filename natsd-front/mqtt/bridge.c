#include "config.h"

#include "natsd-front/mqtt/bridge.h"

#include <sodium.h>

#include "natsd-front/client/client.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/agent.h"
#include "natsd-front/mqtt/choice.h"
#include "natsd-front/mqtt/client.h"
#include "natsd-front/mqtt/siblings.h"
#include "natsd-front/mqtt/terms.h"
#include "natsd-front/route/cluster.h"

/* ---- connections ---- */

static struct mqtt_link
link_of(const struct mqtt_device *d)
{
	const struct conn *c = mqtt_conn(d);

	return ((struct mqtt_link){ .unsent = c->out.pending, .max_payload = c->max_payload,
	    .closing = c->state == CONN_CLOSING, .congested = (c->flags & CONN_GATED) != 0 });
}

static void
put(struct mqtt_device *d, const void *data, size_t n)
{
	conn_put(mqtt_conn(d), data, n);
}

static void
close_no_memory(struct mqtt_device *d, const char *what)
{
	conn_no_memory(mqtt_conn(d), REASON_WRITE_ERROR, what);
}

/* ---- subscriptions and messages ---- */

static enum mqtt_code
subscribe(struct mqtt_device *d, struct mqtt_part *p, struct str queue)
{
	struct conn *c = mqtt_conn(d);
	struct sub *sub;

	if (!client_may_subscribe(c, p->subject, STR_NONE, str_of(p->key)))
		return (c->subs.count >= c->limits->max_subs ? MQTT_QUOTA_EXCEEDED : MQTT_NOT_AUTHORIZED);
	if ((sub = client_subscribe(c, p->subject, queue, str_of(p->key))) == NULL)
		return (MQTT_FAILED);
	sub->owner = p;
	p->live = sub;
	return (MQTT_OK);
}

static void
unsubscribe(void *handle)
{
	struct sub *sub = handle;

	client_drop_sub(sub->conn, sub);
}

static bool
must_wait(struct mqtt_device *d, struct str subject)
{
	return (client_waits_for_role(mqtt_conn(d), subject));
}

static int
deliver_now(struct mqtt_device *d, const struct mqtt_message *from, struct str headers)
{
	struct msg m = { .source = MSG_FROM_CLIENT, .subject = from->subject };
	struct conn *c = mqtt_conn(d);
	struct worker *w = c->worker;

	if (msg_compose(&m, w->mem.blobs, from->reply, headers, from->payload) != 0)
		return (-1);
	(void)deliver(w, c->account, &m, c);
	blob_drop(w->mem.blobs, m.blob);
	if (w->congested)
		conn_pause(c, CONN_PAUSE_RING, (struct mono){ 0 });
	return (0);
}

/* ---- the server ---- */

static unsigned
count_servers(const struct mqtt_broker *b)
{
	return (cluster_size(mqtt_worker(b)->shared->cluster));
}

static void
fill_random(struct mqtt_broker *b, void *to, size_t n)
{
	(void)b;
	randombytes_buf(to, n);
}

static void
count(struct mqtt_broker *b, struct mqtt_device *d, enum mqtt_count what, struct str subject, size_t bytes)
{
	struct worker *w = mqtt_worker(b);

	switch (what) {
	case MQTT_COUNT_IN:
		mqtt_conn(d)->in_msgs++;
		mqtt_conn(d)->in_bytes += bytes;
		w->stats.in_msgs++;
		w->stats.in_bytes += bytes;
		break;
	case MQTT_COUNT_OUT:
		mqtt_conn(d)->out_msgs++;
		mqtt_conn(d)->out_bytes += bytes;
		break;
	case MQTT_COUNT_DENIED:
		discard(w, DISCARD_SUBSCRIBER_DENIED, mqtt_conn(d)->account, subject);
		break;
	case MQTT_COUNT_UNFIT:
		discard(w, DISCARD_UNFIT_FOR_MQTT, mqtt_conn(d)->account, subject);
		break;
	case MQTT_COUNT_LOST:
		delivery_lost(w, NULL);
		break;
	}
}

static void
log_line(const struct mqtt_tenant *t, const struct mqtt_device *d, enum log_level level, bool seldom,
    const char *text)
{
	if (seldom)
		conn_log_seldom(d != NULL ? mqtt_conn(d) : &((struct mqtt_agent *)t->ctx)->conn, level, "%s",
		    text);
	else if (d != NULL)
		conn_log(mqtt_conn(d), level, "%s", text);
	else
		log_bytes(level, text, strlen(text));
}

static void
on_evicted(struct mqtt_broker *b, void *token, enum mqtt_eviction result)
{
	struct worker *w = mqtt_worker(b);

	w->hooks->task_done(w, token, (int)result);
}

const struct mqtt_env mqtt_bridge = {
	.link = link_of,
	.write = put,
	.accept = mqtt_client_accept,
	.pause = mqtt_client_pause,
	.close = mqtt_client_close,
	.starve = close_no_memory,
	.user_name = mqtt_user_name,
	.permits = mqtt_user_may,
	.admits = mqtt_user_is_admitted,
	.may_respond = mqtt_user_may_respond,
	.denies = mqtt_user_is_denied,
	.standing = mqtt_user_standing,
	.subscribe = subscribe,
	.listen = mqtt_agent_listen,
	.unsubscribe = unsubscribe,
	.map = mqtt_map,
	.must_wait = must_wait,
	.deliver = deliver_now,
	.choose_shares = mqtt_choose_shares,
	.list_queues = mqtt_list_queues,
	.publish = mqtt_agent_publish,
	.tally = mqtt_siblings_tally,
	.is_home = mqtt_is_home,
	.pass_review = mqtt_pass_review,
	.retaining = mqtt_number_retained,
	.lock_contests = mqtt_lock_contests,
	.unlock_contests = mqtt_unlock_contests,
	.earlier_retained_are_sent = mqtt_earlier_retained_are_sent,
	.servers = count_servers,
	.random = fill_random,
	.count = count,
	.log = log_line,
	.evicted = on_evicted,
};
