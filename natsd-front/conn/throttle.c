#include "config.h"

#include "natsd-front/conn/throttle.h"

#include <poll.h>
#include <stdlib.h>
#ifndef POLLRDHUP
#include <sys/event.h>
#include <unistd.h>
#endif

#include "natsd-front/account/rate_limit.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/image/members.h"

/* how often a connection that waits for its rate limit is checked for a closed peer */
#define PEER_CHECK_MS 100

struct throttle MEMBERS(
	DERIVED(struct rate_publisher publisher)
	TRANSIENT(uint32_t bytes) /* size of the message that waits for the rate limit */
	/* the next message has already been counted against the limits */
	KEPT(bool admitted, throttle.is_charged)
	KEPT(bool write_failed, throttle.peer_has_closed)
	/* when to retry the message that waits for the rate limit or, if none waits, to stop
	 * counting this connection among the publishers that share the limit; 0: neither is due */
	TRANSIENT(struct mono wake)
	TRANSIENT(struct mono held_at) /* when the present wait began; 0: no message waits */
	DERIVED(struct mono released) /* end of the last wait; 0: there was none */
	TRANSIENT(struct mono peer_checked)
	KEPT(int64_t held_ns, throttle.held_ns)
);

/* ---- making a publisher wait ---- */

static void
end_wait(struct conn *c)
{
	struct throttle *t = c->throttle;
	struct rate_limit *holder = t->publisher.shares[t->publisher.holder].limit;
	int64_t ns = mono_diff_ns(c->worker->now, t->held_at);

	atomic_fetch_add_explicit(&holder->held_us, (uint64_t)(ns / NS_PER_US), memory_order_relaxed);
	t->held_ns += ns;
	t->held_at = (struct mono){ 0 };
	t->released = c->active_in = c->worker->now;
}

static void
mark_members(struct conn *c, bool held)
{
	struct sub *s;

	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL;) {
		if (s->queue_n != 0)
			atomic_store_explicit(&s->held, held, memory_order_relaxed);
	}
}

/* True: the rate limits admit the message now.  Otherwise the caller must set the connection's
 * timer. */
static bool
attempt(struct conn *c)
{
	struct throttle *t = c->throttle;
	bool was_behind = throttle_is_behind(c);

	if (rate_admit(&t->publisher, t->bytes, c->worker->now, &t->wake))
		return (true);
	t->held_at = c->worker->now;
	if (!was_behind)
		mark_members(c, true);
	return (false);
}

bool
throttle_admit(struct conn *c, uint32_t bytes)
{
	struct throttle *t = c->throttle;

	if (t->admitted) {
		t->admitted = false;
		return (true);
	}
	t->bytes = bytes;
	if (attempt(c))
		return (true);
	conn_pause(c, CONN_PAUSE_RATE, (struct mono){ 0 });
	conn_set_timer(c);
	return (false);
}

void
throttle_defer(struct conn *c)
{
	if (c->throttle != NULL)
		c->throttle->admitted = true;
}

/* ---- a peer that has closed ---- */

static void
count_leftover(struct conn *c, bool counts)
{
	struct worker *w = c->worker;

	if (counts == ((c->flags & CONN_LEFTOVER) != 0))
		return;
	c->flags ^= CONN_LEFTOVER;
	if (counts) {
		c->account->leftovers++;
		w->shared->pub[w->index].leftovers++;
	} else {
		c->account->leftovers--;
		w->shared->pub[w->index].leftovers--;
	}
}

static void
become_leftover(struct conn *c)
{
	if ((c->flags & CONN_LEFTOVER) != 0 || c->state == CONN_CLOSING)
		return;
	if (c->account->leftovers >= THROTTLE_LEFTOVERS_MAX) {
		conn_log_seldom(c, LOG_LVL_WARN, "Discarding the unread input of a closed connection: "
		    "%u others are waiting for their rate limit", THROTTLE_LEFTOVERS_MAX);
		conn_close(c, REASON_CLIENT_CLOSED);
		return;
	}
	count_leftover(c, true);
	auth_unbind(c);
	c->kind->peer_closed(c);
	conn_arm(c);
}

void
throttle_leave_account(struct conn *c)
{
	count_leftover(c, false);
}

#ifdef POLLRDHUP
static bool
peer_has_closed(int fd)
{
	struct pollfd socket = { .fd = fd, .events = POLLRDHUP };

	return (poll(&socket, 1, 0) == 1);
}
#else
/* Whether the peer has closed the socket, even if input is still unread.  It asks kqueue directly,
 * since libevent does not pass on EV_EOF. */
static bool
peer_has_closed(int fd)
{
	struct kevent change = { .ident = (uintptr_t)fd, .filter = EVFILT_READ, .flags = EV_ADD }, event;
	int queue = kqueue();
	bool closed;

	if (queue == -1)
		return (false);
	closed = kevent(queue, &change, 1, &event, 1, &(struct timespec){ 0 }) == 1 &&
	    (event.flags & EV_EOF) != 0;
	close(queue);
	return (closed);
}
#endif

/* When to poll for a closed peer; 0: no need.  A socket that waits for its rate limit is not read,
 * so the close would go unnoticed. */
static struct mono
next_peer_check(const struct conn *c)
{
	if ((c->paused & CONN_PAUSE_RATE) == 0 || c->state != CONN_OPEN || (c->flags & CONN_LEFTOVER) != 0)
		return ((struct mono){ 0 });
	return (mono_add_ms(c->throttle->peer_checked, PEER_CHECK_MS));
}

static void
check_peer(struct conn *c)
{
	struct mono due = next_peer_check(c);

	if (due.ns == 0 || mono_before(c->worker->now, due))
		return;
	c->throttle->peer_checked = c->worker->now;
	if (peer_has_closed(c->fd))
		become_leftover(c);
}

/*
 * Called when a write finds that the peer has closed.  If a rate limit has ever held this
 * connection back, input may still be unread, so this returns true and the caller must not close
 * the connection.  Its timer handles the peer's close instead, since the write may be part of a
 * delivery, during which no subscription may be removed.
 */
bool
throttle_write_failed(struct conn *c)
{
	if (!throttle_held_within(c, INT64_MAX))
		return (false);
	c->throttle->write_failed = true;
	conn_set_timer(c);
	return (true);
}

/* ---- the connection's timer ---- */

struct mono
throttle_wake(const struct conn *c)
{
	const struct throttle *t = c->throttle;
	struct mono check;

	if (t == NULL)
		return ((struct mono){ 0 });
	if (t->write_failed && (c->flags & CONN_LEFTOVER) == 0)
		return (c->worker->now);
	check = next_peer_check(c);
	return (check.ns != 0 && mono_before(check, t->wake) ? check : t->wake);
}

void
throttle_on_timer(struct conn *c)
{
	struct throttle *t = c->throttle;

	if (t != NULL && t->write_failed)
		become_leftover(c);
	else if (t != NULL)
		check_peer(c);
	if (c->state == CONN_CLOSING || !throttle_is_behind(c) || mono_before(c->worker->now, t->wake))
		return;
	if (t->held_at.ns != 0) {
		end_wait(c);
		if (!(t->admitted = attempt(c)))
			return;
		conn_resume(c, CONN_PAUSE_RATE);
	}
	t->wake = rate_rest(&t->publisher, c->worker->now);
	if (!throttle_is_behind(c))
		mark_members(c, false);
}

/* ---- choosing the limits of a connection ---- */

static struct str
user_name(const struct conn *c)
{
	const struct login *l = auth_jwt_login(c);

	/* a user from an auth callout has a new key at each login, so its name is used */
	if (l != NULL && l->by_callout)
		return (str_of(auth_shown(c)));
	return (c->user != NULL ? c->user->name : conn_listener(c)->auth.user);
}

/* Replaces the user's or the account's limit.  A waiting message is tried again, and keeps its
 * place in the queue of the other limit. */
static void
set_limit(struct conn *c, enum rate_kind kind, struct rate_limit *limit)
{
	struct throttle *t = c->throttle;

	if (t->publisher.shares[kind].limit == limit)
		return;
	if (t->held_at.ns != 0) {
		end_wait(c);
		conn_resume(c, CONN_PAUSE_RATE);
	}
	rate_set_limit(&t->publisher, kind, limit);
	if (t->wake.ns != 0) {
		t->wake = mono_add_ns(c->worker->now, RATE_LINGER_NS);
		conn_set_timer(c);
	}
}

static void
drop_limits(struct conn *c)
{
	if (c->throttle == NULL)
		return;
	set_limit(c, RATE_USER, NULL);
	set_limit(c, RATE_ACCOUNT, NULL);
	mark_members(c, false);
	free(c->throttle);
	c->throttle = NULL;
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
		drop_limits(c);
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
	drop_limits(c);
	count_leftover(c, false);
}

/* ---- queries, and saving in a hand-over ---- */

bool
throttle_is_behind(const struct conn *c)
{
	return (c->throttle != NULL && c->throttle->wake.ns != 0);
}

bool
throttle_held_within(const struct conn *c, int64_t ns)
{
	const struct throttle *t = c->throttle;

	return (t != NULL && (t->held_at.ns != 0 ||
	    (t->released.ns != 0 && mono_diff_ns(c->worker->now, t->released) < ns)));
}

struct throttle_report
throttle_report(const struct conn *c)
{
	const struct throttle *t = c->throttle;

	if (t == NULL)
		return ((struct throttle_report){ .limited = false });
	return ((struct throttle_report){ .limited = true, .behind = throttle_is_behind(c),
	    .holder = t->publisher.holder,
	    .held_ns = t->held_ns + (t->held_at.ns != 0 ? mono_diff_ns(c->worker->now, t->held_at) : 0) });
}

void
throttle_pack(const struct conn *c, struct image_out *out)
{
	const struct throttle *t = c->throttle;

	if (t != NULL)
		image_put_throttle(out, &(struct image_throttle){ .held_ns = throttle_report(c).held_ns, .is_charged = t->admitted,
		    .peer_has_closed = t->write_failed || (c->flags & CONN_LEFTOVER) != 0 });
}

/* Restores the rate limit state after a hand-over.  If the peer had closed its socket, that is
 * recorded as a failed write.  The connection's timer then switches it to only reading its
 * remaining input. */
void
throttle_unpack(struct conn *c, const struct image_throttle *r)
{
	struct throttle *t = c->throttle;

	if (t == NULL)
		return;
	t->held_ns = r->held_ns;
	t->admitted = r->is_charged;
	t->write_failed = r->peer_has_closed;
	if (r->held_ns > 0 || r->peer_has_closed)
		t->released = c->worker->now;
}
