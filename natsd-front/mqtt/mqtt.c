#include "config.h"

#include "natsd-front/mqtt/mqtt.h"

#include <stdlib.h>

#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/agent.h"
#include "natsd-front/mqtt/bridge.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/siblings.h"
#include "natsd-front/mqtt/terms.h"
#include "natsd-front/role/peer.h"

/* Delay from the start to the first search for stored MQTT sessions.  The search is repeated at
 * doubling intervals, since an account's streams may become available only later. */
#define DISCOVER_FIRST_MS 200
/* the longest interval between two searches for stored sessions */
#define DISCOVER_NS (300 * NS_PER_S)

int
mqtt_start(struct worker *w)
{
	struct mqtt_host *h;

	if (w->settings->o.mqtt_port == 0 || w->mqtt != NULL)
		return (0);
	if ((w->mqtt = h = calloc(1, sizeof(*h))) == NULL)
		return (-1);
	(void)mqtt_enter(w);
	h->broker.env = &mqtt_bridge;
	h->broker.ctx = w;
	h->broker.index = w->index;
	h->broker.siblings = w->shared->nworkers - 1;
	h->broker.now = h->started = mono_now();
	h->broker.wall_ns = wall_now().ns;
	h->discover_at = mono_add_ms(h->started, DISCOVER_FIRST_MS);
	return (mqtt_broker_init(&h->broker));
}

void
mqtt_stop(struct worker *w)
{
	w->mqtt->broker.stopping = true;
	w->mqtt->discover_at = (struct mono){ 0 };
	for (uint32_t i = 0; i < w->conns.size; i++) {
		struct conn *c = slots_at(&w->conns, i);

		if (c != NULL && c->mqtt != NULL)
			conn_close(c, REASON_SHUTDOWN);
	}
}

bool
mqtt_is_stopping(const struct worker *w)
{
	return (w->mqtt->broker.stopping && !w->mqtt->stopped);
}

void
mqtt_free(struct worker *w)
{
	mqtt_broker_free(mqtt_enter(w));
	mqtt_agents_free(w->mqtt);
	free(w->mqtt);
	w->mqtt = NULL;
}

/* ---- a turn ---- */

/*
 * Starts a scan of the account's stored sessions, if it has MQTT streams.  Worker 0 does so for all
 * accounts.  The others only look at accounts that they already serve, to repeat a scan after a
 * failure of their own.
 */
static void
discover_in(struct account *account, void *worker)
{
	struct worker *w = worker;
	struct mqtt_tenant *t;

	if (w->index != 0 && id_table_get(&w->mqtt->agents, account->id) == NULL)
		return;
	if (mqtt_streams_exist(w, account) && (t = mqtt_tenant_in(w, account)) != NULL)
		mqtt_tenant_discover(t);
}

/* Searches the accounts for stored sessions when that is due, so that after a start their Wills and
 * expiries do not wait for an MQTT client to connect. */
static void
discover(struct worker *w)
{
	struct mqtt_host *h = w->mqtt;
	int64_t age_ns = mono_diff_ns(w->now, h->started);

	if (h->discover_at.ns == 0 || mono_before(w->now, h->discover_at))
		return;
	accounts_each(&w->shared->accounts, discover_in, w);
	h->discover_at = mono_add_ns(w->now, age_ns < DISCOVER_NS ? age_ns : DISCOVER_NS);
}

void
mqtt_take_replies(struct worker *w)
{
	mqtt_broker_run(mqtt_enter(w));
	discover(w);
}

void
mqtt_send_requests(struct worker *w)
{
	struct mqtt_broker *b = mqtt_enter(w);

	mqtt_broker_flush(b);
	mqtt_siblings_update(w);
	if (b->stopping && !w->mqtt->stopped && w->closing.head == NULL &&
	    (mqtt_broker_is_drained(b) || peer_js_has_ended_everywhere(w))) {
		w->mqtt->stopped = true;
		worker_say_main(w, LOCAL_MQTT_STOPPED, NULL, 0);
	}
}

struct mono
mqtt_next_turn(const struct worker *w)
{
	const struct mqtt_host *h = w->mqtt;
	struct mono due = mqtt_broker_due(&h->broker);
	struct mono own = h->broker.stopping && !h->stopped ? mono_add_ms(w->now, 1) : h->discover_at;

	return (due.ns == 0 || (own.ns != 0 && mono_before(own, due)) ? own : due);
}

/* ---- called by the rest of the front ---- */

bool
mqtt_imported(const struct delivery *origin, const struct delivery *arrival)
{
	const struct msg *m = origin->msg;
	bool by_device = m->source == MSG_FROM_ACCOUNT ||
	    (origin->publisher != NULL && origin->publisher->mqtt != NULL);

	if (!by_device || MQTT_QOS(mqtt_headers_flags((struct str){ m->body.p, m->hdr })) == 0 ||
	    reserved_mqtt(m->subject) || arrival->msg->subject.n == 0 ||
	    !mqtt_streams_exist(arrival->w, arrival->account))
		return (false);
	if (mqtt_broker_import(mqtt_enter(origin->w), arrival->account, arrival->msg->subject, arrival->msg->reply, m) != 0)
		delivery_lost(origin->w, origin->publisher);
	return (true);
}

void
mqtt_users_changed(struct worker *w, const struct account *account)
{
	struct mqtt_agent *a;

	(void)mqtt_enter(w);
	for (size_t at = 0; (a = id_table_next(&w->mqtt->agents, &at)) != NULL;)
		if ((account == NULL || a->conn.account == account) && mqtt_terms_changed(a) &&
		    a->tenant != NULL)
			mqtt_tenant_review_users(a->tenant);
}

void
mqtt_review(struct worker *w, const struct local_session *m)
{
	struct mqtt_tenant *t = mqtt_tenant_in(w, m->account);

	if (t != NULL)
		mqtt_tenant_review_session(t, m->id);
	else
		log_error("No memory to review an MQTT session of account %s", m->account->name);
	free(m->id);
}

void
mqtt_evict(struct worker *w, struct account *account, const char *id, void *task)
{
	struct mqtt_tenant *t;

	if (mqtt_session_worker(w, str_of(id)) != w->index)
		w->hooks->task_done(w, task, -1);
	else if ((t = mqtt_tenant_in(w, account)) != NULL)
		mqtt_tenant_evict(t, id, task);
	else
		w->hooks->task_done(w, task, MQTT_EVICTION_FAILED);
}

const char *
mqtt_eviction_error(int result)
{
	if (result == MQTT_EVICTED)
		return (NULL);
	return (result == MQTT_NO_SESSION ? "no such MQTT session" :
	    "the session could not be ended; see the server's log");
}
