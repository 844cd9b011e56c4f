#include "config.h"

#include "natsd-front/conn/throttle.h"

#include <stdlib.h>

#include "natsd-front/account/rate_limit.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_jwt.h"

#define CONTEND_MS (2 * WHEEL_TICK_MS) /* after a hold, for so long it counts as a contender */

struct throttle_part { /* for one limit */
	struct rate_share share; /* its limit is NULL if there is none of this kind */
	bool charged;		 /* for the next message, */
	struct mono allowed;	 /* which may pass then */
};

struct throttle {
	struct throttle_part parts[RATE_KINDS];
	struct mono wake;     /* end of the hold, or of contending; 0: neither */
	struct mono held_at;  /* start of the hold; 0: it is not held */
	struct mono released; /* end of the last one; 0: there was none */
	int64_t held_ns;
	bool peer_closed;
};

/* ---- holding ---- */

static void
hold(struct conn *c, struct mono until)
{
	struct throttle *t = c->throttle;

	t->held_at = c->worker->now;
	t->wake = until;
	for (struct throttle_part *p = t->parts; p < t->parts + RATE_KINDS; p++)
		rate_contend(&p->share, mono_before(t->held_at, p->allowed));
	conn_pause(c, CONN_PAUSE_RATE, (struct mono){ 0 });
	conn_set_timer(c);
}

static void
release(struct conn *c)
{
	struct throttle *t = c->throttle;
	struct mono now = c->worker->now;
	int64_t ns = mono_diff_ns(now, t->held_at);

	if (t->held_at.ns == 0)
		return;
	for (struct throttle_part *p = t->parts; p < t->parts + RATE_KINDS; p++)
		if (p->share.contends)
			atomic_fetch_add_explicit(&p->share.limit->held_us, (uint64_t)(ns / NS_PER_US),
			    memory_order_relaxed);
	t->held_ns += ns;
	t->held_at = (struct mono){ 0 };
	t->released = c->active_in = now;
	t->wake = mono_add_ms(now, CONTEND_MS);
	conn_resume(c, CONN_PAUSE_RATE);
}

static void
stop_contending(struct throttle *t)
{
	for (struct throttle_part *p = t->parts; p < t->parts + RATE_KINDS; p++)
		rate_contend(&p->share, false);
	t->wake = (struct mono){ 0 };
}

static void
set_charged(struct throttle *t, bool charged)
{
	for (struct throttle_part *p = t->parts; p < t->parts + RATE_KINDS; p++)
		p->charged = charged;
}

bool
throttle_admit(struct conn *c, uint32_t bytes)
{
	struct throttle *t = c->throttle;
	struct mono now = c->worker->now, until = now;

	for (struct throttle_part *p = t->parts; p < t->parts + RATE_KINDS; p++) {
		if (p->share.limit != NULL && !p->charged)
			p->allowed = rate_charge(&p->share, bytes, now);
		if (mono_before(until, p->allowed))
			until = p->allowed;
	}
	set_charged(t, until.ns != now.ns);
	if (until.ns == now.ns)
		return (true);
	hold(c, until);
	return (false);
}

void
throttle_defer(struct conn *c)
{
	if (c->throttle != NULL)
		set_charged(c->throttle, true);
}

/* ---- its timer ---- */

struct mono
throttle_wake(const struct conn *c)
{
	return (c->throttle == NULL ? (struct mono){ 0 } : c->throttle->wake);
}

/* Queue groups would go on choosing a member that is gone.  Removing one may move another. */
static void
drop_subs(struct conn *c)
{
	for (uint32_t i = 0; c->subs.used != 0; i = (i + 1) & (c->subs.size - 1))
		if (c->subs.at[i] != NULL)
			c->kind->drop_sub(c, c->subs.at[i]);
}

void
throttle_on_timer(struct conn *c)
{
	struct throttle *t = c->throttle;

	if (!throttle_is_behind(c) || mono_before(c->worker->now, t->wake))
		return;
	if (t->peer_closed && c->kind->drop_sub != NULL)
		drop_subs(c);
	if (t->held_at.ns != 0)
		release(c);
	else
		stop_contending(t);
}

/* ---- which limits ---- */

static struct str
user_name(const struct conn *c)
{
	const struct login *l = auth_jwt_login(c);

	if (l != NULL && l->by_callout) /* its key is new at each login */
		return (str_of(auth_shown(c)));
	return (c->user != NULL ? c->user->name : conn_listener(c)->auth.user);
}

/* A message that waits keeps its place in the queue of a limit that stays. */
static void
set_limit(struct conn *c, enum rate_kind kind, struct rate_limit *limit)
{
	struct throttle_part *p = &c->throttle->parts[kind];

	if (p->share.limit == limit)
		return;
	release(c);
	rate_contend(&p->share, false);
	*p = (struct throttle_part){ .share.limit = limit };
	if (c->throttle->wake.ns != 0)
		conn_set_timer(c);
}

void
throttle_bind(struct conn *c)
{
	const struct rate_limits *all = &c->worker->settings->rates;
	struct rate_limit *of_user = NULL, *of_account = NULL;

	if (all->rules.n > 0 && c->state != CONN_CLOSING && c->kind->source == MSG_FROM_CLIENT) {
		of_user = rate_limits_find(all, RATE_USER, user_name(c));
		of_account = rate_limits_find(all, RATE_ACCOUNT, str_of(c->account->name));
	}
	if (of_user == NULL && of_account == NULL) {
		throttle_end(c);
		return;
	}
	if (c->throttle == NULL && (c->throttle = calloc(1, sizeof(*c->throttle))) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its rate limit");
		return;
	}
	set_limit(c, RATE_USER, of_user);
	set_limit(c, RATE_ACCOUNT, of_account);
}

void
throttle_end(struct conn *c)
{
	if (c->throttle == NULL)
		return;
	release(c);
	stop_contending(c->throttle);
	free(c->throttle);
	c->throttle = NULL;
}

/* ---- for others ---- */

bool
throttle_is_behind(const struct conn *c)
{
	return (throttle_wake(c).ns != 0);
}

bool
throttle_held_within(const struct conn *c, int64_t ns)
{
	const struct throttle *t = c->throttle;

	return (t != NULL && (t->held_at.ns != 0 ||
	    (t->released.ns != 0 && mono_diff_ns(c->worker->now, t->released) < ns)));
}

bool
throttle_peer_closed(struct conn *c)
{
	if (!throttle_held_within(c, INT64_MAX))
		return (false);
	c->throttle->peer_closed = true;
	return (true);
}

struct throttle_report
throttle_report(const struct conn *c)
{
	const struct throttle *t = c->throttle;

	if (t == NULL)
		return ((struct throttle_report){ .limited = false });
	return ((struct throttle_report){ .limited = true, .behind = throttle_is_behind(c),
	    .held_ns = t->held_ns + (t->held_at.ns != 0 ? mono_diff_ns(c->worker->now, t->held_at) : 0) });
}
