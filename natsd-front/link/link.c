#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "natsd-front/base/text.h"
#include "natsd-front/conn/pending_links.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/link.h"
#include "natsd-front/link/pause.h"

#define LINE_FACTOR 16u /* a link's lines may be this many times max_control_line */
#define PUT_BYTES 4096u
#define MESSAGE_MAX_LEAST (64u << 20)
#define DEADLINE_MAX_NS (3600 * NS_PER_S)

void
link_put(struct server_link *l, struct str s)
{
	for (size_t at = 0; at < s.n; at += PUT_BYTES)
		conn_put(l->conn, s.p + at, s.n - at < PUT_BYTES ? s.n - at : PUT_BYTES);
}

void
link_refuse(struct server_link *l, enum reason reason, const char *fmt, ...)
{
	char text[TEXT_ERR_MAX];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	text[strcspn(text, "\r\n")] = '\0';
	conn_err(l->conn, text);
	conn_log(l->conn, LOG_LVL_ERROR, "%s", text);
	conn_close(l->conn, reason);
}

/* ---- handlers of protocol operations ---- */

static enum parser_next
next(const struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return (PARSER_CLOSE);
	if (c->state != CONN_OPEN || c->paused != 0 || c->worker->subs_left == 0 ||
	    c->worker->receivers_left == 0)
		return (PARSER_PAUSE);
	return (PARSER_GO);
}

static enum parser_next
op_connect(void *ctx, struct str json)
{
	struct conn *c = ctx;

	c->link->kind->connect(c->link, json);
	return (next(c));
}

static enum parser_next
op_info(void *ctx, struct str json)
{
	struct conn *c = ctx;

	link_read_info(c->link, json, c->link->kind->info);
	return (next(c));
}

static enum parser_next
op_interest(void *ctx, bool added, struct str line)
{
	struct conn *c = ctx;

	if (c->worker->subs_left > 0)
		c->worker->subs_left--;
	if (log_traces())
		conn_log(c, LOG_LVL_TRACE, "<<- [%s%c " STR_FMT "]",
		    parser_letter(&c->parser) == 'l' ? "LS" : "RS", added ? '+' : '-', STR_ARG(line));
	c->link->kind->interest(c->link, added, line);
	return (next(c));
}

/*
 * Checks a message's size before its payload is read.  Servers may differ in max_payload, so the
 * limit common to all links only protects memory: max_pending, but at least MESSAGE_MAX_LEAST.
 */
static enum parser_next
op_pub_line(void *ctx, const struct parser_pub *p)
{
	struct conn *c = ctx;

	if (c->link->kind->msg_line != NULL)
		c->link->kind->msg_line(c->link, p);
	if (p->size > MESSAGE_MAX_LEAST && p->size > c->worker->settings->max_pending)
		conn_close(c, REASON_MAX_PAYLOAD);
	return (c->state == CONN_CLOSING ? PARSER_CLOSE : PARSER_GO);
}

static enum parser_next
op_pub(void *ctx, const struct parser_pub *p)
{
	struct conn *c = ctx;

	if (c->link->kind->holds_msg != NULL && c->link->kind->holds_msg(c->link, p))
		return (PARSER_HOLD);
	c->link->kind->msg(c->link, p);
	if (c->worker->congested)
		conn_pause(c, CONN_PAUSE_RING, (struct mono){ 0 });
	return (next(c));
}

static enum parser_next
op_ping(void *ctx)
{
	struct conn *c = ctx;

	link_pause_on_ping(c->link, c->parser.remark);
	if (c->link->kind->ping != NULL)
		c->link->kind->ping(c->link, c->parser.remark);
	interest_update(c->worker);
	conn_put(c, "PONG\r\n", 6);
	return (next(c));
}

static void
note_answer(struct server_link *l)
{
	if (l->pings.len == 0)
		return;
	memcpy(&l->pinged, l->pings.data, sizeof(l->pinged));
	buf_drop_front(&l->pings, sizeof(l->pinged));
	if (l->pings.len == 0)
		buf_free(&l->pings);
}

static enum parser_next
op_pong(void *ctx)
{
	struct conn *c = ctx;

	note_answer(c->link);
	link_pause_answered(c->link);
	if (c->pings_out != 0)
		c->rtt_ns = mono_diff_ns(mono_now(), c->rtt_from);
	c->pings_out = 0;
	if (c->link->kind->pong != NULL)
		c->link->kind->pong(c->link);
	return (next(c));
}

static enum parser_next
op_err(void *ctx, struct str text)
{
	struct conn *c = ctx;

	conn_log(c, LOG_LVL_ERROR, "%s Error " STR_FMT, c->link->kind->name, STR_ARG(text));
	if (c->link->kind->error != NULL)
		c->link->kind->error(c->link, text);
	else
		conn_close(c, REASON_PARSE_ERROR);
	return (next(c));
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

const struct parser_ops link_ops = {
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

/* ---- pings ---- */

static int64_t
ping_interval(const struct server_link *l)
{
	int64_t ns = l->timing.ping_interval_ns, most = l->kind->ping_interval_max_ns;

	if (ns <= 0)
		ns = conn_listener(l->conn)->o.ping_interval_ns;
	return (most != 0 && ns > most ? most : ns);
}

static int64_t
ping_max(const struct server_link *l)
{
	return (l->timing.ping_max > 0 ? l->timing.ping_max : l->conn->worker->settings->o.ping_max);
}

static void
wake_in(struct conn *c, int64_t ns)
{
	c->ping_at = mono_add_ns(c->worker->now, ns);
	conn_set_timer(c);
}

void
link_deadline(struct server_link *l, int64_t ns)
{
	int64_t interval = ping_interval(l), pings = ping_max(l);

	if (ns <= 0)
		ns = interval > 0 && pings >= 0 && pings < DEADLINE_MAX_NS / interval
		    ? interval * (pings + 1) : DEADLINE_MAX_NS;
	l->pinging = false;
	wake_in(l->conn, ns);
}

void
link_start_pings(struct server_link *l)
{
	l->pinging = true;
	l->pinged = mono_now().ns;
	l->conn->flags |= CONN_CONNECTED;
	wake_in(l->conn, ping_interval(l) < NS_PER_S ? ping_interval(l) : NS_PER_S);
}

struct mono
link_count_ping(struct server_link *l)
{
	struct mono now = mono_now();

	if (buf_add(&l->pings, &now.ns, sizeof(now.ns)) != 0)
		conn_no_memory(l->conn, REASON_WRITE_ERROR, "a ping");
	return (now);
}

struct mono
link_send_ping(struct server_link *l, struct str line)
{
	struct mono now = link_count_ping(l);

	conn_put(l->conn, line.p, line.n);
	return (now);
}

void
link_ping(struct server_link *l)
{
	l->conn->pings_out++;
	l->conn->rtt_from = link_send_ping(l, STR("PING\r\n"));
}

void
link_ping_since(struct server_link *l, int64_t time)
{
	int64_t last = l->pinged;

	if (l->pings.len > 0)
		memcpy(&last, l->pings.data + l->pings.len - sizeof(last), sizeof(last));
	if (l->pinging && last < time)
		(void)link_send_ping(l, STR("PING\r\n"));
}

void
link_ping_due(struct conn *c)
{
	struct server_link *l = c->link;

	if (c->parser.connect_only) {
		link_refuse(l, REASON_AUTH_TIMEOUT, "Authentication Timeout");
	} else if (l->pinging && mono_before(c->worker->now, l->paused_until)) {
		wake_in(c, ping_interval(l));
	} else if (!l->pinging || c->pings_out >= ping_max(l)) {
		c->worker->stats.stale_conns++;
		c->worker->stats.linked[c->kind->source].stale++;
		conn_log(c, LOG_LVL_DEBUG, "Stale Client Connection - Closing");
		conn_err(c, "Stale Connection");
		conn_close(c, REASON_STALE);
	} else {
		link_ping(l);
		wake_in(c, ping_interval(l));
	}
}

void
link_count_slow(struct conn *c)
{
	c->worker->stats.linked[c->kind->source].slow++;
}

/* ---- start and end ---- */

void
link_attach(struct server_link *l, const struct link_kind *kind, struct conn *c)
{
	uint32_t line_max = c->worker->settings->max_control_line;

	l->kind = kind;
	l->conn = c;
	l->pings = l->withdrawn = BUF_INIT(INT32_MAX);
	l->reported = c->worker->shared->links->observed;
	c->link = l;
	if (line_max < UINT32_MAX / LINE_FACTOR)
		c->parser.line_max = line_max * LINE_FACTOR;
	if (c->parser.connect_max < c->parser.line_max)
		c->parser.connect_max = c->parser.line_max;
}

bool
link_adopt(struct links *all, struct server_link *l, const struct link_kind *kind,
    const struct local_adopt *socket, bool accepted)
{
	struct conn *c = all->w->stopping ? NULL : conn_adopt_server(all->w, socket);

	if (c == NULL) {
		close(socket->fd);
		return (false);
	}
	if (!accepted) {
		c->cid = ++all->w->shared->last_cid;
		c->flags |= CONN_DIALLED;
	}
	c->parser.connect_only = accepted;
	link_attach(l, kind, c);
	link_deadline(l, 0);
	conn_arm(c);
	if (accepted)
		pending_links_add(c);
	return (true);
}

bool
link_open(struct server_link *l)
{
	struct conn *c = l->conn;
	struct handle former = c->worker->shared->links->is_inheriting ? l->id.handle : HANDLE_NONE;
	struct sub *s;

	if (l->outlet != NULL)
		return (true);
	s = sub_new(SUB_CONN, STR_NONE, STR(""), STR_NONE);
	if (s == NULL || (s->handle = slots_place(&c->worker->subs, former, s)).life == 0) {
		sub_free(s);
		conn_no_memory(c, REASON_READ_ERROR, "a link");
		return (false);
	}
	s->account = c->account;
	s->conn = c;
	s->worker = (uint16_t)c->worker->index;
	l->outlet = s;
	l->id = sub_outlet(s);
	return (true);
}

void
link_shut(struct server_link *l)
{
	struct worker *w = l->conn->worker;

	if (l->outlet == NULL)
		return;
	link_drop_subs(l, NULL, NULL);
	slots_remove(&w->subs, l->outlet->handle);
	sub_retire(w->shared->qsbr, l->outlet);
	l->outlet = NULL;
}

void
link_end(struct server_link *l, const char *host)
{
	struct conn *c = l->conn;
	bool named = l->name[0] != '\0';
	const char *host_label = named ? ", Host: " : " - Host: ";

	conn_log(c, LOG_LVL_INFO, "%s connection closed: %s%s%s%s%s", c->kind->name,
	    reason_text(c->reason), named ? " - Remote: " : "", l->name,
	    host != NULL ? host_label : "", host != NULL ? host : "");
	link_pause_closed(l);
	link_shut(l);
	buf_free(&l->pings);
	c->link = NULL;
}
