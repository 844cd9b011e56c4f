/* What the main thread says to a worker. */
#include "config.h"

#include <string.h>

#include "natsd-front/client/info.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/move.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/link/dial.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/event/event.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/loop/forecast.h"
#include "natsd-front/loop/retire.h"
#include "natsd-front/loop/turn.h"
#include "natsd-front/monitor/problem/problem_log.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/role/early.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/request/request.h"
#include "natsd-front/role/watch.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/request/server_reports.h"

#define STOP_LINGER_MS 100 /* for the output of connections that are closed at the end */

static void
each_conn(struct worker *w, void (*fn)(struct conn *))
{
	uint32_t i;

	for (i = 0; i < w->conns.size; i++)
		if (slots_at(&w->conns, i) != NULL)
			fn(slots_at(&w->conns, i));
}

static void
refuse(struct conn *c)
{
	if (conn_awaits_upgrade(c))
		conn_close(c, REASON_MAX_CONNECTIONS);
	else if ((c->flags & CONN_LEFTOVER) == 0)
		c->kind->refuse(c);
}

/* For a reload that adds the first leaf remote.  Subscriptions made since the log exists are in it. */
static void
announce_subs(struct worker *w)
{
	for (uint32_t i = 0; i < w->subs.size; i++) {
		struct sub *s = slots_at(&w->subs, i);

		if (s != NULL && !s->announced && !sub_log_add(w->shared->sub_log, s))
			fatal("no memory to announce the subscriptions");
	}
}

static void
begin_links(struct worker *w)
{
	struct shared *sh = w->shared;
	struct links *links;
	struct err e;

	if ((links = links_new(w, &e)) == NULL || interest_announce(sh->interest, sh) != 0 ||
	    server_reports_listen(sh->census) != 0)
		fatal("no memory for links to other servers");
	links_control(links)->may_not_connect = true;
	sh->links = links;
	interest_swap_imports(w, NULL, NULL, w->settings->imports);
	for (uint32_t id = 1; w->claimed_imports != NULL && id <= sh->accounts.highest; id++)
		interest_swap_imports(w, accounts_get(&sh->accounts, id), NULL, w->claimed_imports[id]);
}

/* The server had no leafnodes block so far. */
static void
begin_leaves(struct worker *w, const struct settings *old)
{
	struct err e;

	if (!options_have_links(&old->o))
		announce_subs(w);
	if (w->index != ROUTE_WORKER)
		return;
	if (w->shared->links == NULL)
		begin_links(w);
	w->shared->leaves = leaves_new(w, &e);
	if (w->shared->leaves == NULL)
		fatal("%s", e.text);
	if (w->lame || w->stopping)
		leaves_stop(w->shared->leaves);
}

static void
on_settings(struct worker *w, const struct local_settings *m)
{
	const struct settings *old = w->settings;
	struct conn *c;
	uint32_t i;
	bool pins[LISTENER_COUNT];

	interest_swap_imports(w, NULL, old->imports, m->settings->imports);
	w->settings = m->settings;
	forecast_new_pins(old, w->settings, pins);
	if (w->mqtt != NULL && (m->access_changed || old->o.mqtt_isolation != w->settings->o.mqtt_isolation))
		mqtt_users_changed(w, NULL);
	w->reloading = true;
	for (i = 0; i < w->conns.size; i++) {
		if ((c = slots_at(&w->conns, i)) == NULL)
			continue;
		auth_reload(c, old, m->access_changed);
		throttle_bind(c);
		c->kind->reloaded(c);
		if (forecast_is_unpinned(c, w->settings, pins)) {
			atomic_fetch_add(&w->shared->unpinned, 1);
			conn_close(c, REASON_TLS_HANDSHAKE);
		}
	}
	w->reloading = false;
	if (w->settings->o.leaf.given && !old->o.leaf.given)
		begin_leaves(w, old);
	else
		leaves_reload(w, old);
	gateways_reload(gateways_of(w), old);
	cluster_reload(w, old);
	for (i = 0; i < m->close_random; i++)
		conn_close_random(w, refuse);
	worker_say_main(w, LOCAL_SETTINGS_USED, NULL, 0);
}

/* It may have missed a reload on its way.  Before a login, only the pins of its listener concern it. */
static void
on_move(struct worker *w, const struct local_move *m)
{
	struct conn *c = conn_arrive(w, m);
	bool pins[LISTENER_COUNT];

	if (c != NULL && m->settings != w->settings) {
		forecast_new_pins(m->settings, w->settings, pins);
		if (forecast_is_unpinned(c, w->settings, pins))
			conn_close(c, REASON_TLS_HANDSHAKE);
	}
	settings_release(m->settings);
}

static void
review(struct conn *c)
{
	struct local_account m = { .id = c->account->id, .cid = c->cid };

	if (auth_jwt_login(c) != NULL)
		auth_jwt_review(c);
	if (c->listener == LISTENER_LEAF)
		c->kind->reloaded(c);
	if (c->state != CONN_CLOSING && (c->flags & CONN_LEFTOVER) == 0 && c->limits->max_conns >= 0 &&
	    c->account->conns + c->account->remote_conns > c->limits->max_conns)
		worker_say_main(c->worker, LOCAL_CONNECTED, &m, sizeof(m));
}

/* Calls fn for the account's connections from m->cid on, and reports back. */
static void
each_in_account(struct worker *w, const struct local_account *m, void (*fn)(struct conn *))
{
	const struct account *a = accounts_get(&w->shared->accounts, m->id);

	for (uint32_t i = 0; i < w->conns.size && a->conns + a->leftovers > 0; i++) {
		struct conn *c = slots_at(&w->conns, i);

		if (c != NULL && c->account == a && c->cid >= m->cid && c->state != CONN_CLOSING)
			fn(c);
	}
	worker_say_main(w, LOCAL_REVIEWED, m, sizeof(*m));
}

static void
on_imports(struct worker *w, const struct local_account *m)
{
	interest_swap_imports(w, accounts_get(&w->shared->accounts, m->id),
	    w->claimed_imports[m->id], m->imports);
	w->claimed_imports[m->id] = m->imports;
	if (w->index == 0)
		watches_review(w);
	worker_say_main(w, LOCAL_REVIEWED, m, sizeof(*m));
}

static void
shut_down(struct conn *c)
{
	conn_close(c, REASON_SHUTDOWN);
}

static void
tell_lame(struct conn *c)
{
	if (conn_awaits_upgrade(c))
		shut_down(c);
	else
		c->kind->lame_duck(c);
}

static void
on_stop(struct worker *w)
{
	if (w->index == ROUTE_WORKER && w->shared->links != NULL && w->retire.step <= RETIRE_COUNT)
		event_of_server(w, "SHUTDOWN");
	sequencer_flush(w);
	w->stopping = true;
	w->stop_by = mono_add_ms(w->now, STOP_LINGER_MS);
	leaves_stop(leaves_of(w));
	conn_close_all(w, REASON_SHUTDOWN);
	cluster_stop(w);
	gateways_stop(gateways_of(w));
}

void
worker_from_main(struct worker *w, const struct ring_rec *rec)
{
	union {
		struct local_adopt adopt;
		struct local_move move;
		struct local_session session;
		struct local_settings settings;
		struct local_number number;
		struct local_account account;
		struct local_peer_state state;
		struct local_peer_rings rings;
		struct local_creds creds;
		struct local_dial dial;
		struct forecast *forecast;
		struct local_retire retire;
		int fd;
	} m;

	memcpy(&m, rec->data, rec->len < sizeof(m) ? rec->len : sizeof(m));
	switch ((enum local_type)rec->type) {
	case LOCAL_ADOPT:
		if (m.adopt.listener == LISTENER_ROUTE)
			cluster_accept(cluster_of(w), &m.adopt);
		else if (m.adopt.listener == LISTENER_GATEWAY)
			gateways_accept(gateways_of(w), &m.adopt);
		else
			conn_adopt(w, &m.adopt);
		return;
	case LOCAL_MOVE:
		on_move(w, &m.move);
		return;
	case LOCAL_URLS:
		each_conn(w, info_send_update);
		return;
	case LOCAL_SETTINGS:
		on_settings(w, &m.settings);
		return;
	case LOCAL_FORECAST:
		forecast_count(w, m.forecast);
		worker_say_main(w, LOCAL_FORECAST, NULL, 0);
		return;
	case LOCAL_SETTLE:
		each_conn(w, auth_limit);
		if (w->index == 0)
			watches_review(w);
		worker_say_main(w, LOCAL_SETTINGS_USED, NULL, 0);
		return;
	case LOCAL_LAME:
		w->lame = true;
		if (w->index == 0)
			event_of_server(w, "LAMEDUCK");
		cluster_lame_duck(cluster_of(w));
		leaves_stop(leaves_of(w));
		each_conn(w, tell_lame);
		return;
	case LOCAL_ANNOUNCE:
		request_announce(w);
		server_reports_tick(w);
		return;
	case LOCAL_CLOSE_ANY:
		conn_close_random(w, shut_down);
		return;
	case LOCAL_TURN:
		worker_say_main(w, LOCAL_TURNED, &m.number, sizeof(m.number));
		problem_log_tick(w);
		return;
	case LOCAL_PEER_STATE:
		peer_state(w, &m.state);
		early_update(w, false);
		leaves_announce_jetstream(w);
		return;
	case LOCAL_SYNCED:
		early_update(w, true);
		leaves_announce_jetstream(w);
		return;
	case LOCAL_PEER_RINGS:
		peer_fresh_rings(w, &m.rings);
		return;
	case LOCAL_LOOKUP_SOCKET:
		lookup_link_connect(links_control(w->shared->links)->hosts, m.fd);
		return;
	case LOCAL_CREDS:
		leaves_take_credentials(leaves_of(w), &m.creds);
		return;
	case LOCAL_DIAL:
		dial_take_socket(w->shared->links, &m.dial);
		return;
	case LOCAL_MQTT_REVIEW:
		mqtt_review(w, &m.session);
		return;
	case LOCAL_MQTT_STOP:
		if (w->mqtt != NULL)
			mqtt_stop(w);
		return;
	case LOCAL_RETIRE:
		retire_enter(w, &m.retire);
		return;
	case LOCAL_HALT:
		w->stopped = true;
		worker_say_main(w, LOCAL_STOPPED, NULL, 0);
		return;
	case LOCAL_STOP:
		on_stop(w);
		return;
	case LOCAL_CLAIMS:
		peer_account_changed(w, m.account.id);
		gateways_add_account(gateways_of(w), accounts_get(&w->shared->accounts, m.account.id));
		server_reports_ask(w, accounts_get(&w->shared->accounts, m.account.id));
		if (w->mqtt != NULL)
			mqtt_users_changed(w, accounts_get(&w->shared->accounts, m.account.id));
		each_in_account(w, &m.account, review);
		return;
	case LOCAL_IMPORTS:
		on_imports(w, &m.account);
		return;
	case LOCAL_TRIM:
		each_in_account(w, &m.account, auth_limit);
		return;
	case LOCAL_ERRAND:
	case LOCAL_OCSP:
	case LOCAL_LOOKUP_ASK:
	case LOCAL_CREDS_ASK:
	case LOCAL_DIAL_ASK:
	case LOCAL_CONNECTED:
	case LOCAL_REVIEWED:
	case LOCAL_JS_SERVES:
	case LOCAL_JS_WANTS:
	case LOCAL_DELIVER:
	case LOCAL_QUEUE:
	case LOCAL_NOBODY:
	case LOCAL_MARK:
	case LOCAL_MARKED:
	case LOCAL_HOLD:
	case LOCAL_RELEASE:
	case LOCAL_CROWDED:
	case LOCAL_CALL:
	case LOCAL_TURNED:
	case LOCAL_SETTINGS_USED:
	case LOCAL_PEER_FAULT:
	case LOCAL_MQTT_STOPPED:
	case LOCAL_COUNTED:
	case LOCAL_RETIRED:
	case LOCAL_STOPPED:
		break;
	}
	bug("main said record %u to a worker", rec->type);
}
