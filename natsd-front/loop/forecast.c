#include "config.h"

#include "natsd-front/loop/forecast.h"

#include <stdlib.h>
#include <string.h>

#include "common/options/tls_options.h"
#include "natsd-front/auth/auth_table.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/tls/tls.h"

void
forecast_new_pins(const struct settings *old, const struct settings *next, bool new_pins[])
{
	for (size_t i = 0; i < LISTENER_COUNT; i++) {
		const struct tls_options *tls = next->listeners[i].o.tls;

		new_pins[i] = tls != NULL && tls->npins != 0 && tls_pins_differ(old->listeners[i].o.tls, tls);
	}
}

bool
forecast_is_unpinned(const struct conn *c, const struct settings *next, const bool new_pins[])
{
	size_t listener = c->ws != NULL ? LISTENER_WEBSOCKET : c->listener; /* also of MQTT over WebSocket */

	if (!new_pins[listener] || c->link != NULL || c->state == CONN_CLOSING)
		return (false);
	return ((c->flags & CONN_TLS_READY) == 0 || !tls_peer_pinned(c->tls->peer, next->listeners[listener].o.tls));
}

static uint64_t
forbidden_subs(const struct conn *c, const struct permit *permit)
{
	const struct sub *s;
	uint64_t n = 0;

	for (size_t at = 0; permit != NULL && (s = id_table_next(&c->subs, &at)) != NULL;)
		n += permit_subscribe(permit, sub_subject(s), sub_queue(s)) ? 0 : 1;
	return (n);
}

/* The filters of an MQTT session and the interest of a leaf node follow rules of their own. */
static void
count_rebound(struct forecast *f, const struct conn *c, const struct auth_user *u)
{
	size_t account = u == NULL ? 0 : u->said->account;
	const struct permit *permit = auth_permit(c, f->next, u);
	uint64_t forbidden = c->mqtt == NULL && c->link == NULL ? forbidden_subs(c, permit) : 0;
	uint64_t most = f->next->accounts[account].max_subs;

	if (most != SETTINGS_NO_SUBS_LIMIT && c->subs.count - forbidden >= most) {
		f->closed++;
		return;
	}
	f->subscriptions += forbidden;
	if (permit != NULL && (c->mqtt != NULL || c->link != NULL))
		f->rechecked++;
	if (c->listener != LISTENER_LEAF)
		f->staying[account]++;
}

static bool
ends_leaf_link(const struct conn *c, const struct options *old, const struct options *next)
{
	const struct leaf_remote *r;
	struct leaf_report *report;
	uint32_t remote;

	if (!leaf_is_established(c))
		return (false);
	if (strcmp(old->js_domain, next->js_domain) != 0)
		return (true);
	remote = (report = leaf_report(c)) == NULL ? UINT32_MAX : report->remote;
	free(report);
	return (remote < old->leaf.nremotes && ((r = leaf_options_find(&next->leaf, &old->leaf.remotes[remote])) == NULL || r->disabled));
}

void
forecast_count(struct worker *w, struct forecast *f)
{
	bool new_pins[LISTENER_COUNT];

	forecast_new_pins(w->settings, f->next, new_pins);
	for (uint32_t i = 0; i < w->conns.size; i++) {
		const struct conn *c = slots_at(&w->conns, i);
		struct auth_forecast a;

		if (c == NULL || c->state == CONN_CLOSING || (c->flags & CONN_LEFTOVER) != 0)
			continue;
		a = auth_forecast(c, f->next, f->access_changed);
		if (a.fate == AUTH_CLOSED || forecast_is_unpinned(c, f->next, new_pins) ||
		    ends_leaf_link(c, &w->settings->o, &f->next->o))
			f->closed++;
		else if (a.fate == AUTH_RECHECKED)
			f->rechecked++;
		else if (a.fate == AUTH_REBOUND)
			count_rebound(f, c, a.user);
	}
}
