/* A route as a connection: its operations, pings and end. */
#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/route/route.h"

#define LINE_FACTOR 16u /* times max_control_line */
#define GREETING_NS (10 * NS_PER_S)
#define PING_INTERVAL_MAX_NS (30 * NS_PER_S)
#define PUT_BYTES 4096u
#define MESSAGE_MAX_LEAST (64u << 20)

void
route_put(struct route *r, struct str s)
{
	for (size_t at = 0; at < s.n; at += PUT_BYTES)
		conn_put(r->conn, s.p + at, s.n - at < PUT_BYTES ? s.n - at : PUT_BYTES);
}

static enum parser_next
next(const struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return (PARSER_CLOSE);
	return (c->worker->subs_left == 0 || c->worker->receivers_left == 0 ? PARSER_PAUSE
									    : PARSER_GO);
}

static bool
require_registered(struct conn *c)
{
	if (c->route->outlet == NULL)
		conn_close(c, REASON_PROTOCOL);
	return (c->state != CONN_CLOSING);
}

static enum parser_next
op_connect(void *ctx, struct str json)
{
	struct conn *c = ctx;

	route_on_connect(c->route, json);
	return (next(c));
}

static enum parser_next
op_info(void *ctx, struct str json)
{
	struct conn *c = ctx;

	route_on_info(c->route, json);
	return (next(c));
}

static enum parser_next
op_interest(void *ctx, bool added, struct str line)
{
	struct conn *c = ctx;

	if (c->worker->subs_left > 0)
		c->worker->subs_left--;
	if (require_registered(c))
		route_on_interest(c->route, added, line);
	return (next(c));
}

/* Servers may differ in max_payload, so the only limit is one on memory. */
static enum parser_next
op_pub_line(void *ctx, const struct parser_pub *p)
{
	struct conn *c = ctx;

	if (p->size > MESSAGE_MAX_LEAST && p->size > c->worker->settings->max_pending)
		conn_close(c, REASON_MAX_PAYLOAD);
	return (require_registered(c) ? PARSER_GO : PARSER_CLOSE);
}

static enum parser_next
op_pub(void *ctx, const struct parser_pub *p)
{
	struct conn *c = ctx;

	route_on_msg(c->route, p);
	return (next(c));
}

static enum parser_next
op_ping(void *ctx)
{
	struct conn *c = ctx;

	cluster_announce(c->route->cluster, NULL);
	conn_put(c, "PONG\r\n", 6);
	return (next(c));
}

static enum parser_next
op_pong(void *ctx)
{
	struct conn *c = ctx;

	if (c->pings_out != 0)
		c->rtt_ns = mono_diff_ns(mono_now(), c->rtt_from);
	c->pings_out = 0;
	return (next(c));
}

static enum parser_next
op_err(void *ctx, struct str text)
{
	conn_log(ctx, LOG_LVL_ERROR, "Route Error " STR_FMT, STR_ARG(text));
	conn_close(ctx, REASON_PARSE_ERROR);
	return (PARSER_CLOSE);
}

static void
op_fault(void *ctx, const struct parser_trouble *t)
{
	static const struct {
		const char *text;
		enum reason reason;
	} faults[] = {
		[PARSER_FAULT_PROTOCOL] = { "Unknown Protocol Operation", REASON_PROTOCOL },
		[PARSER_FAULT_ARGS] = { NULL, REASON_PROTOCOL },
		[PARSER_FAULT_LINE] = { "maximum control line exceeded", REASON_MAX_CONTROL_LINE },
		[PARSER_FAULT_AUTH] = { "Authorization Violation", REASON_AUTH_FAILURE },
	};

	if (faults[t->fault].text != NULL)
		conn_err(ctx, faults[t->fault].text);
	conn_close(ctx, faults[t->fault].reason);
}

static const struct parser_ops route_ops = {
	.op_connect = op_connect,
	.op_pub_line = op_pub_line,
	.op_pub = op_pub,
	.op_interest = op_interest,
	.op_ping = op_ping,
	.op_pong = op_pong,
	.op_info = op_info,
	.op_err = op_err,
	.op_fault = op_fault,
};

/* Until the route is registered, ping_at is the deadline for that. */
static void
ping_due(struct conn *c)
{
	const struct options *o = &c->worker->settings->o;
	int64_t interval = conn_listener(c)->o.ping_interval_ns;

	if (c->parser.connect_only && o->cluster_user[0] != '\0') {
		conn_err(c, "Authentication Timeout");
		conn_close(c, REASON_AUTH_TIMEOUT);
	} else if (c->route->outlet == NULL ||
	    c->pings_out >= (o->cluster_ping_max > 0 ? o->cluster_ping_max : o->ping_max)) {
		c->worker->stats.stale_conns++;
		c->worker->stats.routed.stale++;
		conn_err(c, "Stale Connection");
		conn_close(c, REASON_STALE);
	} else {
		conn_put(c, "PING\r\n", 6);
		c->pings_out++;
		c->rtt_from = c->worker->now;
		c->ping_at = mono_add_ns(c->worker->now,
		    interval < PING_INTERVAL_MAX_NS ? interval : PING_INTERVAL_MAX_NS);
	}
}

static void
count_slow(struct conn *c)
{
	c->worker->stats.routed.slow++;
}

static void
end(struct conn *c)
{
	struct route *r = c->route;

	conn_log(c, LOG_LVL_INFO, "Router connection closed: %s%s%s", reason_text(c->reason),
	    r->name[0] != '\0' ? " - Remote: " : "", r->name);
	cluster_unlink(r);
	if (r->outlet != NULL) {
		route_drop_interest(r);
		slots_remove(&c->worker->subs, r->outlet->handle);
		sub_free(r->outlet);
		urls_update(r->cluster);
	}
	dials_route_ended(r);
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		buf_free(&r->urls[i]);
	free(r);
	c->route = NULL;
}

static const struct conn_kind route_kind = {
	.name = "Router",
	.source = MSG_FROM_ROUTE,
	.verbs = PARSER_ROUTE,
	.ops = &route_ops,
	.write_msg = route_write_msg,
	.ping_due = ping_due,
	.slow = count_slow,
	.end = end,
};

struct route *
route_new(struct cluster *cl, const struct local_adopt *socket)
{
	const struct settings *s = cl->w->settings;
	struct route *r = calloc(1, sizeof(*r));
	struct local_adopt a = *socket;
	struct conn *c;

	a.kind = &route_kind;
	a.listener = LISTENER_ROUTE;
	a.cid = ++cl->last_rid;
	if (r == NULL || cl->w->stopping || (c = conn_adopt_server(cl->w, &a)) == NULL) {
		close(a.fd);
		free(r);
		return (NULL);
	}
	*r = (struct route){ .cluster = cl, .conn = c,
		.urls = { BUF_INIT(ROUTE_URLS_MAX), BUF_INIT(ROUTE_URLS_MAX) } };
	cluster_link(&cl->opening, r);
	c->route = r;
	c->parser.connect_only = true;
	if (s->max_control_line < UINT32_MAX / LINE_FACTOR)
		c->parser.line_max = c->parser.connect_max = s->max_control_line * LINE_FACTOR;
	c->ping_at = mono_add_ns(cl->w->now, s->o.cluster_user[0] != '\0' &&
	    s->o.cluster_auth_timeout > 0 ? s->o.cluster_auth_timeout : GREETING_NS);
	conn_arm(c);
	conn_set_timer(c);
	return (r);
}
