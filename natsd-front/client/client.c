#include "config.h"

#include <string.h>

#include "common/text/quote.h"
#include "common/subject/subject.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/client/client.h"
#include "natsd-front/client/client_image.h"
#include "natsd-front/client/client_priv.h"
#include "natsd-front/client/connect.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/client/info.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/deliver/confirm.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/base/text.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/event/slow_event.h"
#include "natsd-front/import/import.h"
#include "natsd-front/account/sub_log.h"

#define QUOTED_MAX (TEXT_ERR_MAX - 128)

#define SUBS_LOG_NS (2 * NS_PER_S) /* the line about too many subscriptions, at most this often */

/* Subscriptions cost more than messages: many of them at once are spread over turns, so that a turn
 * stays short for everybody else. */
static enum parser_next
client_next_sub(const struct conn *c)
{
	struct worker *w = c->worker;

	if (w->subs_left > 0)
		w->subs_left--;
	if (w->subs_left == 0 && c->state == CONN_OPEN)
		return (PARSER_PAUSE);
	return (client_next(c));
}

static const char *
quoted(char out[QUOTED_MAX], struct str s)
{
	quote_into(out, QUOTED_MAX, s);
	return (out);
}

/* ---- SUB, UNSUB ---- */

/* In words as the peer's: with the queue where there is one. */
static void
violation(struct conn *c, struct str subject, struct str queue, struct str sid)
{
	char subj[QUOTED_MAX], q[QUOTED_MAX];

	quoted(subj, subject);
	if (queue.n == 0) {
		conn_errf(c, "Permissions Violation for Subscription to %s", subj);
		conn_log(c, LOG_LVL_ERROR, "Subscription Violation - Subject %s, SID " STR_FMT, subj,
		    STR_ARG(sid));
		return;
	}
	conn_errf(c, "Permissions Violation for Subscription to %s using queue %s", subj,
	    quoted(q, queue));
	conn_log(c, LOG_LVL_ERROR, "Subscription Violation - Subject %s, Queue: %s, SID " STR_FMT,
	    subj, q, STR_ARG(sid));
}

static bool
may_subscribe(struct conn *c, struct str subject, struct str queue)
{
	return (c->permit == NULL || (permit_subscribe(c->permit, subject, queue) &&
	    grants_subscribed(&c->grants, c->permit, subject, queue) == 0));
}

bool
client_is_permitted(struct conn *c, struct str subject, struct str queue, struct str sid)
{
	if (!str_eq(queue, STR("_sys_")) && may_subscribe(c, subject, queue))
		return (true);
	violation(c, subject, queue, sid);
	return (false);
}

bool
client_may_subscribe(struct conn *c, struct str subject, struct str queue, struct str sid)
{
	const struct settings *s = c->worker->settings;
	struct account *a = c->account;
	char subj[QUOTED_MAX];

	if (!client_is_permitted(c, subject, queue, sid))
		return (false);
	if (s->o.max_sub_tokens > 0 && subject_tokens(subject) > (uint64_t)s->o.max_sub_tokens) {
		conn_errf(c, "Permissions Violation for Subscription to %s, too many tokens",
		    quoted(subj, subject));
		conn_log(c, LOG_LVL_ERROR,
		    "Subscription Violation Too Many Tokens - Subject %s, SID " STR_FMT, subj,
		    STR_ARG(sid));
		return (false);
	}
	if (c->limits->max_subs != SETTINGS_NO_SUBS_LIMIT &&
	    c->subs.count >= c->limits->max_subs) {
		if (shared_may_log(&a->subs_logged_ns, c->worker->now.ns, SUBS_LOG_NS))
			conn_log(c, LOG_LVL_ERROR, "maximum subscriptions exceeded");
		conn_err(c, "maximum subscriptions exceeded");
		return (false);
	}
	return (true);
}

/* Into the books of the worker, the connection and the account; all or nothing. */
struct sub *
client_subscribe(struct conn *c, struct str subject, struct str queue, struct str sid)
{
	struct worker *w = c->worker;
	struct sub *s = sub_new(SUB_CONN, sid, subject, queue);

	if (s == NULL)
		return (NULL);
	s->account = c->account;
	s->conn = c;
	s->worker = (uint16_t)w->index;
	s->number = ++c->subs_made;
	atomic_init(&s->traits, c->permit != NULL && grants_filters(c->grants) ? 0 : SUB_SURE);
	atomic_init(&s->held, queue.n != 0 && throttle_is_behind(c));
	sub_show_permit(w->shared->qsbr, s, c->permit);
	s->handle = slots_add(&w->subs, s);
	if (s->handle.life == 0)
		goto drop;
	if (sub_map_add(&c->subs, s) != 0)
		goto unslot;
	if (trie_insert(c->account->trie, &s->node, subject, queue) != 0)
		goto unmap;
	import_interest_changed(w, c->account, subject, true);
	if (!sub_log_add(w->shared->sub_log, s))
		conn_no_memory(c, REASON_READ_ERROR, "a subscription");
	return (s);
unmap:
	sub_map_remove(&c->subs, s);
unslot:
	slots_remove(&w->subs, s->handle);
drop:
	sub_free(s);
	return (NULL);
}

void
client_drop_sub(struct conn *c, struct sub *s)
{
	if (!c->worker->stopping)
		trace_drop_sub(c, sub_sid(s));
	sub_map_remove(&c->subs, s);
	slots_remove(&c->worker->subs, s->handle);
	trie_remove(s->account->trie, &s->node);
	sub_log_remove(c->worker->shared->sub_log, s);
	import_interest_changed(c->worker, s->account, sub_subject(s), false);
	sub_retire(c->worker->shared->qsbr, s);
}

static enum parser_next
op_sub(void *ctx, struct str subject, struct str queue, struct str sid)
{
	struct conn *c = ctx;

	trace_args(c, "SUB", subject.p, sid.p);
	client_active(c);
	if ((c->flags & CONN_LEFTOVER) != 0 || !client_may_subscribe(c, subject, queue, sid))
		return (client_next_sub(c));
	if (sub_map_find(&c->subs, sid) != NULL) {
		conn_ok(c);
	} else if (!subject_valid_sub(subject)) {
		conn_err(c, "Invalid Subject");
	} else if (client_subscribe(c, subject, queue, sid) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "a subscription");
	} else {
		conn_ok(c);
	}
	return (client_next_sub(c));
}

/* Other workers have not said yet whether somebody took what it published: the answer that nobody did
 * is due to the subscriptions that stood then. */
static bool
may_hear_503(const struct conn *c, const struct sub *s)
{
	return (s->queue_n == 0 && (c->flags & CONN_TRUSTED) != 0 &&
	    (c->flags & CONN_NO_RESPONDERS) != 0);
}

static enum parser_next
op_unsub(void *ctx, struct str sid, int32_t max)
{
	struct conn *c = ctx;
	struct sub *s = sub_map_find(&c->subs, sid);

	trace_args(c, "UNSUB", sid.p, sid.p);
	client_active(c);
	if (s != NULL && max > 0 && (uint64_t)max > s->delivered) {
		sub_set_max(s, (uint64_t)max);
		s = NULL;
	}
	if (s != NULL && may_hear_503(c, s) && confirm_begin(c)) {
		c->leaving = s->handle;
		return (client_next_sub(c));
	}
	conn_ok(c);
	if (s != NULL)
		client_drop_sub(c, s);
	return (client_next_sub(c));
}

/* ---- the rest ---- */

static void
pong(struct conn *c)
{
	conn_put(c, "PONG\r\n", 6);
	trace_out(c, "PONG");
	if ((c->flags & (CONN_CONNECTED | CONN_FIRST_PONG)) == CONN_CONNECTED) {
		c->flags |= CONN_FIRST_PONG;
		if (c->protocol >= 1)
			info_send(c, INFO_CONNECTED);
	}
}

static void
client_confirmed(struct conn *c)
{
	struct sub *s;

	c->flags &= ~(uint32_t)CONN_TRUSTED;
	if (c->leaving.life == 0) {
		pong(c);
		return;
	}
	conn_ok(c);
	if ((s = slots_find(&c->worker->subs, c->leaving)) != NULL)
		client_drop_sub(c, s);
	c->leaving = HANDLE_NONE;
}

static enum parser_next
op_ping(void *ctx)
{
	struct conn *c = ctx;

	trace_op(c, "PING", STR_NONE);
	c->active_in = c->worker->now;
	if ((c->flags & CONN_TRUSTED) == 0 || !confirm_begin(c))
		client_confirmed(c);
	return (client_next(c));
}

static enum parser_next
op_pong(void *ctx)
{
	struct conn *c = ctx;

	trace_op(c, "PONG", STR_NONE);
	c->pings_out = 0;
	if ((c->flags & CONN_RTT_STARTED) != 0) {
		c->rtt_ns = mono_diff_ns(mono_now(), c->rtt_from);
		if (c->rtt_ns < 1)
			c->rtt_ns = 1;
	}
	return (client_next(c));
}

static enum parser_next
op_info(void *ctx, struct str json)
{
	struct conn *c = ctx;
	char why[CONNECT_WHY_MAX];

	if (connect_json_check_info(json, why) != 0) {
		conn_log(c, LOG_LVL_ERROR, "%s", why);
		conn_close(c, REASON_PROTOCOL);
	}
	return (client_next(c));
}

static enum parser_next
op_err(void *ctx, struct str text)
{
	struct conn *c = ctx;

	conn_log(c, LOG_LVL_ERROR, "Client Error " STR_FMT, STR_ARG(text));
	conn_close(c, REASON_PARSE_ERROR);
	return (PARSER_CLOSE);
}

#define SNIPPET_MAX 32 /* bytes of the input that the log shows */

/*
 * What nats-server shows of a read: from the wrong byte on, without the last byte of the read where
 * the snippet would reach beyond it.  Its index counts from where that read began.
 */
static void
log_unknown(struct conn *c, const struct parser_trouble *t)
{
	size_t old = c->worker->feed_old, n = t->text.n;
	char text[SNIPPET_MAX * 4 + 3];

	if (n < SNIPPET_MAX)
		n--;
	else
		n = SNIPPET_MAX;
	quote_into(text, sizeof(text), (struct str){ t->text.p, n });
	conn_log(c, LOG_LVL_ERROR, "Client parser ERROR, state=%u, i=%zu: proto='%s...'", t->state,
	    t->at > old ? t->at - old : 0, text);
}

static void
log_bad_args(struct conn *c, const struct parser_trouble *t)
{
	char text[TEXT_ERR_MAX];

	trace_op(c, t->verb, t->text);
	quote_into(text, sizeof(text), t->text);
	if (strcmp(t->verb, "HPUB") == 0 && (c->flags & CONN_HEADERS) == 0)
		conn_log(c, LOG_LVL_ERROR, "message headers not supported");
	else
		conn_log(c, LOG_LVL_ERROR, "%s: %s", t->what, text);
}

static void
op_fault(void *ctx, const struct parser_trouble *t)
{
	struct conn *c = ctx;

	switch (t->fault) {
	case PARSER_FAULT_PROTOCOL:
		conn_err(c, "Unknown Protocol Operation");
		log_unknown(c, t);
		conn_close(c, REASON_PROTOCOL);
		return;
	case PARSER_FAULT_ARGS:
		log_bad_args(c, t);
		conn_close(c, REASON_PROTOCOL);
		return;
	case PARSER_FAULT_LINE:
		conn_err(c, "maximum control line exceeded");
		conn_close(c, REASON_MAX_CONTROL_LINE);
		conn_log(c, LOG_LVL_ERROR, "maximum control line exceeded");
		return;
	case PARSER_FAULT_AUTH:
		auth_refuse(c);
		return;
	}
}

static enum parser_next
op_connect(void *ctx, struct str json)
{
	struct conn *c = ctx;

	client_connect(c, json);
	return (client_next(c));
}

static enum parser_next
op_pub_line(void *ctx, const struct parser_pub *p)
{
	return (client_pub_line(ctx, p));
}

static enum parser_next
op_pub(void *ctx, const struct parser_pub *p)
{
	return (client_pub(ctx, p));
}

static const struct parser_ops client_ops = {
	.op_connect = op_connect,
	.op_pub_line = op_pub_line,
	.op_pub = op_pub,
	.op_sub = op_sub,
	.op_unsub = op_unsub,
	.op_ping = op_ping,
	.op_pong = op_pong,
	.op_info = op_info,
	.op_err = op_err,
	.op_fault = op_fault,
};

static void
client_refuse(struct conn *c)
{
	conn_err(c, "maximum connections exceeded");
	conn_log_seldom(c, LOG_LVL_ERROR, "maximum connections exceeded");
	conn_close(c, REASON_MAX_CONNECTIONS);
}

static void
client_opened(struct conn *c)
{
	auth_expect(c);
	c->ping_at = mono_add_ns(c->worker->now, conn_listener(c)->o.ping_interval_ns);
	if (!c->parser.connect_only) /* it may publish without a CONNECT */
		throttle_bind(c);
}

static void
client_greet(struct conn *c)
{
	info_send(c, INFO_FIRST);
}

void
client_drop_subs(struct conn *c)
{
	struct sub *s;

	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL; at--)
		client_drop_sub(c, s);
}

static void
client_end(struct conn *c)
{
	client_event_end(c);
	client_drop_subs(c);
}

static void
client_settings(struct conn *c)
{
	c->parser.line_max = c->worker->settings->max_control_line;
	c->parser.connect_max = c->worker->settings->max_connect_line;
}

static void
client_slow(struct conn *c)
{
	slow_event_count(c->worker, c->account);
}

static void
client_lame_duck(struct conn *c)
{
	if (info_takes_lame(c))
		info_send(c, INFO_LAME_DUCK);
}

const struct conn_kind client_kind = {
	.name = "Client",
	.source = MSG_FROM_CLIENT,
	.verbs = PARSER_CLIENT,
	.ops = &client_ops,
	.greet = client_greet,
	.refuse = client_refuse,
	.opened = client_opened,
	.authenticated = client_event_connect,
	.connected = client_connected,
	.write_msg = client_write_msg,
	.write_no_responders = client_write_no_responders,
	.drop_sub = client_drop_sub,
	.confirmed = client_confirmed,
	.ping_due = client_ping_due,
	.slow = client_slow,
	.permit_moved = client_permit_moved,
	.reloaded = client_settings,
	.peer_closed = client_drop_subs,
	.lame_duck = client_lame_duck,
	.end = client_end,
	.pack = client_pack,
};
