#include "config.h"


#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/auth/auth_table.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/tally.h"
#include "natsd-front/conn/throttle.h"

#define SUBS_OVER_MS 20 /* between the error and the end of who has too many subscriptions */
#define SUBS_LOG_NS (2 * NS_PER_S)

/* What the settings say of the user's account; NULL: of $G. */
static const struct account_settings *
limits_of(const struct conn *c, const struct auth_user *u)
{
	const struct settings *s = c->worker->settings;

	return (&s->accounts[u == NULL ? 0 : u->said->account]);
}

void
auth_unbind(struct conn *c)
{
	if ((c->flags & CONN_COUNTED) == 0)
		return;
	atomic_fetch_sub_explicit(&c->account->conns, 1, memory_order_relaxed);
	c->flags &= ~(uint32_t)CONN_COUNTED;
	c->worker->hooks->conns_changed(c->worker, c->account);
}

/* Other servers have no user either, but must be able to forward callout requests. */
const struct permit *
auth_permit(const struct conn *c, const struct settings *s, const struct auth_user *u)
{
	const struct listener_settings *l = &s->listeners[c->listener];

	if (u != NULL)
		return (u->permit);
	if ((l->o.access_type & (ACCESS_STANDARD | ACCESS_WEBSOCKET | ACCESS_MQTT)) == 0)
		return (NULL);
	return (l->auth.single_permit);
}

/* What hangs on the user; the subscriptions that it has are looked at again. */
static void
point_at_user(struct conn *c, const struct auth_user *u)
{
	const struct permit *from = c->permit;
	struct sub *s;

	c->user = u;
	c->permit = auth_permit(c, c->worker->settings, u);
	if (c->state == CONN_CLOSING || c->permit == from)
		return;
	c->kind->permit_moved(c, from);
	for (size_t at = 0; c->link == NULL && (s = id_table_next(&c->subs, &at)) != NULL;)
		sub_show_permit(c->worker->shared->qsbr, s, c->permit);
}

static void
point_at(struct conn *c, const struct account_settings *to, const struct auth_user *u)
{
	c->limits = to;
	if (c->account != to->account) {
		throttle_leave_account(c);
		if (c->account != NULL)
			tally_leave(c);
		c->account = to->account;
		tally_join(c);
	}
	c->max_payload = to->max_payload;
	point_at_user(c, u);
}

/* It has as many as it may have, or more: it goes a little later. */
static void
check_subs(struct conn *c)
{
	struct worker *w = c->worker;

	if (c->limits->max_subs == SETTINGS_NO_SUBS_LIMIT || c->subs.count < c->limits->max_subs)
		return;
	if (shared_may_log(&c->account->subs_logged_ns, w->now.ns, SUBS_LOG_NS))
		conn_log(c, LOG_LVL_ERROR, "maximum subscriptions exceeded");
	conn_err(c, "maximum subscriptions exceeded");
	c->flags |= CONN_SUBS_OVER;
	c->due_at = mono_add_ms(w->now, SUBS_OVER_MS);
	conn_set_timer(c);
}

static void
too_many(struct conn *c)
{
	conn_log_seldom(c, LOG_LVL_ERROR, "maximum account active connections exceeded");
	conn_err(c, "maximum account active connections exceeded");
	conn_close(c, REASON_MAX_ACCOUNT_CONNECTIONS);
}

void
auth_limit(struct conn *c)
{
	int64_t max = c->limits == NULL ? -1 : c->limits->max_conns;
	uint32_t n;

	if (max < 0 || c->state == CONN_CLOSING || (c->flags & CONN_COUNTED) == 0 ||
	    c->listener == LISTENER_LEAF)
		return;
	n = atomic_load_explicit(&c->account->conns, memory_order_relaxed);
	do {
		if (n + c->account->remote_conns <= max)
			return;
	} while (!atomic_compare_exchange_weak(&c->account->conns, &n, n - 1));
	c->flags &= ~(uint32_t)CONN_COUNTED;
	c->worker->hooks->conns_changed(c->worker, c->account);
	too_many(c);
}

bool
auth_bind(struct conn *c, const struct auth_user *u)
{
	return (auth_bind_to(c, limits_of(c, u), u));
}

void
auth_rebind(struct conn *c, const struct account_settings *to, const struct auth_user *u)
{
	point_at(c, to, u);
	if (c->subs.count > to->max_subs || to->max_subs == 0)
		check_subs(c);
}

bool
auth_bind_to(struct conn *c, const struct account_settings *to, const struct auth_user *u)
{
	uint32_t others;

	auth_unbind(c);
	point_at(c, to, u);
	if ((c->flags & CONN_LEFTOVER) != 0) {
		throttle_bind(c);
		return (c->state != CONN_CLOSING);
	}
	others = atomic_fetch_add_explicit(&to->account->conns, 1, memory_order_relaxed);
	c->flags |= CONN_COUNTED;
	if (to->max_conns >= 0 && others + to->account->remote_conns >= to->max_conns &&
	    !c->worker->reloading && c->listener != LISTENER_LEAF) {
		auth_unbind(c);
		too_many(c);
		return (false);
	}
	c->worker->hooks->conns_changed(c->worker, c->account);
	check_subs(c);
	throttle_bind(c);
	return (c->state != CONN_CLOSING);
}

void
auth_bind_global(struct conn *c)
{
	auth_unbind(c);
	point_at(c, limits_of(c, NULL), NULL);
	atomic_fetch_add_explicit(&c->account->conns, 1, memory_order_relaxed);
	c->flags |= CONN_COUNTED;
}

void
auth_repoint(struct conn *c, const struct auth_user *u)
{
	c->limits = limits_of(c, u);
	c->max_payload = c->limits->max_payload;
	point_at_user(c, u);
}

void
auth_repoint_same(struct conn *c, const struct settings *old)
{
	const struct settings *s = c->worker->settings;

	if (c->user != NULL)
		point_at_user(c, &s->auth->users[c->user - old->auth->users]);
	else if (c->permit == old->auth->single_permit)
		point_at_user(c, NULL);
	c->limits = &s->accounts[c->limits - old->accounts];
	c->max_payload = c->limits->max_payload;
}
