#include "config.h"

#include "natsd-front/conn/conn_image.h"

#include <sys/socket.h>

#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/conn/login_audit.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/tls/detach.h"

#define IPV4_BYTES 4U
#define IPV6_BYTES 16U

bool
conn_is_link(const struct conn *c)
{
	return (c->listener == LISTENER_LEAF || (c->flags & CONN_SERVER) != 0);
}

/*
 * Whether this is a link whose handshake is complete: its regular PINGs have begun, and neither of
 * two flags is set.  CONN_RETIRING excludes a link that was marked for closing during its WebSocket
 * upgrade.  CONN_PENDING excludes a gateway that already pings while its password is being checked;
 * after a hand-over, the next front would take that password as verified.
 */
bool
conn_is_established_link(const struct conn *c)
{
	return (c->link != NULL && c->link->pinging && (c->flags & (CONN_RETIRING | CONN_PENDING)) == 0);
}

static bool
is_dialled(const struct conn *c)
{
	return ((c->flags & CONN_DIALLED) != 0);
}

static uint8_t
accepting_listener(const struct conn *c)
{
	return (c->ws != NULL ? LISTENER_WEBSOCKET : c->listener);
}

struct tls_terms
conn_tls_terms(const struct conn *c)
{
	const struct listener_settings *l = &c->worker->settings->listeners[accepting_listener(c)];

	return (is_dialled(c) && c->kind->dial_terms != NULL ? c->kind->dial_terms(c) : (struct tls_terms){ l->tls, l->o.tls });
}

static bool
needs_tls(const struct conn *c)
{
	return (conn_is_link(c) || c->ws != NULL ? conn_tls_terms(c).options != NULL : opening_needs_tls(c));
}

/* Checks the connection against the present TLS options of its listener or remote, as far as that
 * is possible without verifying a signature. */
static enum keeping
judge_tls(const struct conn *c)
{
	struct tls_terms terms = conn_tls_terms(c);
	const struct tls_peer *peer = c->tls != NULL ? c->tls->peer : NULL;

	/* A connection without TLS cannot stay if TLS is now required, since a client certificate
	 * may be the only authentication. */
	if (c->tls == NULL)
		return (needs_tls(c) ? UNKEPT_PLAIN : KEEP_IT);
	if (terms.options == NULL)
		return (KEEP_IT);
	if (terms.options->npins != 0 && !tls_peer_pinned(peer, terms.options))
		return (UNKEPT_PIN);
	if (is_dialled(c) ? terms.options->insecure : tls_context_anchors(terms.context) == NULL)
		return (KEEP_IT);
	if (peer == NULL)
		return (is_dialled(c) || terms.options->verify ? UNKEPT_NO_CERTIFICATE : KEEP_IT);
	return (tls_context_has_anchor(terms.context, peer->anchor) ? KEEP_IT : UNKEPT_AUTHORITY);
}

static bool
is_established(const struct conn *c)
{
	return ((c->state == CONN_OPEN || c->state == CONN_AUTHENTICATING) && (c->flags & CONN_RETIRING) == 0 &&
	    (!conn_is_link(c) || conn_is_established_link(c)));
}

/*
 * Whether a hand-over can keep the connection, or why not.  A link in the middle of a TLS KeyUpdate
 * is reported here, while the hand-over can still be cancelled.  If taking its TLS state out of
 * OpenSSL failed later, all connections would have to be closed.
 */
enum keeping
conn_keeping(const struct conn *c)
{
	enum keeping why;

	if (c->kind->pack == NULL || !is_established(c))
		return (UNKEPT_UNFINISHED);
	if (c->tunnel != NULL)
		return (UNKEPT_TLS_PROXY);
	if (c->tls != NULL && !tls_can_detach(c->tls))
		return (UNKEPT_CIPHER);
	if (c->tls != NULL && conn_is_link(c) && tls_is_amid_message(c->tls))
		return (UNKEPT_KEY_UPDATE);
	if ((why = judge_tls(c)) != KEEP_IT)
		return (why);
	if ((c->flags & (CONN_SERVER | CONN_DIALLED)) == 0 && !auth_survives_handover(c))
		return (UNKEPT_LOGIN);
	return (c->kind->keeping != NULL ? c->kind->keeping(c) : KEEP_IT);
}

void
conn_log_unkept(const struct conn *c, enum keeping why)
{
	bool is_named = c->link != NULL && c->link->name[0] != '\0';

	conn_log(c, LOG_LVL_WARN, "This connection cannot be handed over: %s%s%s", keeping_text(why),
	    is_named ? " - Remote: " : "", is_named ? c->link->name : "");
}

/* ---- packing ---- */

static struct str
address_of(uint8_t family, const uint8_t *address)
{
	return ((struct str){ (const char *)address, family == AF_INET ? IPV4_BYTES : family == AF_INET6 ? IPV6_BYTES : 0 });
}

/* Saves the unsent output.  A buffer that several connections share is saved only once. */
static void
pack_output(const struct out *queue, struct image_out *out)
{
	for (const struct out_seg *seg = queue->head; seg != NULL; seg = seg->next) {
		const char *data = (const char *)seg->blob->data;

		if (seg->end > seg->start && atomic_load_explicit(&seg->blob->users, memory_order_relaxed) > 1)
			image_put_part(out, (struct str){ data, seg->blob->size }, seg->start, seg->end - seg->start);
		else
			image_put_output(out, &(struct image_output){ { data + seg->start, seg->end - seg->start } });
	}
}

void
conn_pack(const struct conn *c, enum image_kind kind, struct image_out *out)
{
	struct image_conn r = { .kind = (uint8_t)kind, .worker = c->worker->index, .cid = c->cid,
		.listener = is_dialled(c) ? IMAGE_DIALLED : accepting_listener(c),
		.address = address_of(c->family, c->addr), .port = c->port,
		.started = c->started, .active_in = c->active_in, .ping_at = c->ping_at, .rtt_from = c->rtt_from,
		.start_wall_ns = c->start_wall_ns, .last_wall_ns = c->last_wall_ns, .rtt_ns = c->rtt_ns, .pings_out = c->pings_out,
		.in_msgs = c->in_msgs, .in_bytes = c->in_bytes, .out_msgs = c->out_msgs, .out_bytes = c->out_bytes,
		.stalls = c->stalls };

	if (c->proxied != NULL) {
		r.proxied_address = address_of(c->proxied->family, c->proxied->addr);
		r.proxied_port = c->proxied->port;
	}
	image_put_conn(out, &r);
	pack_output(&c->out, out);
	conn_tls_pack(c, out);
	conn_s2_pack(c, out);
	conn_ws_pack(c, out);
}

void
conn_pack_input(const struct conn *c, struct image_out *out)
{
	char begun[PARSER_BEGUN_MAX];

	image_put_input(out, &(struct image_input){ .verb = parser_begun(&c->parser, begun), .rest = conn_held(c),
	    .line_is_checked = parser_wants(&c->parser) != 0 });
	conn_ws_pack_input(c, out);
}

/* ---- unpacking ---- */

/* Copies a binary IPv4 or IPv6 address, and sets *family by its length.  Does nothing if `from` has
 * another length. */
static void
take_address(struct str from, uint8_t *family, uint8_t address[IPV6_BYTES])
{
	if (from.n != IPV4_BYTES && from.n != IPV6_BYTES)
		return;
	*family = from.n == IPV4_BYTES ? AF_INET : AF_INET6;
	memcpy(address, from.p, from.n);
}

static int
take_proxied(struct conn *c, const struct image_conn *r)
{
	if (r->proxied_address.n == 0)
		return (0);
	if ((c->proxied = calloc(1, sizeof(*c->proxied))) == NULL)
		return (-1);
	take_address(r->proxied_address, &c->proxied->family, c->proxied->addr);
	c->proxied->port = r->proxied_port;
	return (0);
}

static struct conn *
adopt(struct worker *w, const struct local_adopt *a, bool was_dialled)
{
	struct conn *c;

	if (a->listener != LISTENER_ROUTE && a->listener != LISTENER_GATEWAY)
		return (was_dialled ? conn_adopt_dialled(w, a) : conn_adopt_inherited(w, a));
	if ((c = conn_adopt_server(w, a)) == NULL)
		close(a->fd);
	else if (was_dialled)
		c->flags |= CONN_DIALLED;
	return (c);
}

struct conn *
conn_unpack(struct worker *w, struct local_adopt a, const struct image_conn *r, struct err *e)
{
	struct conn *c;

	if (a.family == AF_UNSPEC) {
		take_address(r->address, &a.family, a.addr);
		a.port = r->port;
	}
	a.cid = r->cid;
	err_set(e, "no memory");
	if ((c = adopt(w, &a, r->listener == IMAGE_DIALLED)) == NULL)
		return (NULL);
	w->not_upgraded += conn_awaits_upgrade(c);
	c->waits_write = true; /* keeps output off the socket until conn_inherited_begin() */
	c->started = r->started;
	c->active_in = r->active_in;
	c->ping_at = r->ping_at;
	c->rtt_from = r->rtt_from;
	c->start_wall_ns = r->start_wall_ns;
	c->last_wall_ns = r->last_wall_ns;
	c->rtt_ns = r->rtt_ns;
	c->pings_out = r->pings_out;
	conn_arm(c);
	return (take_proxied(c, r) == 0 ? c : NULL);
}

/*
 * Closes a restored connection if the options do not allow keeping it.  The previous front has made
 * the same decision with the same options.  It is repeated because the state that was handed over
 * is not trusted.
 */
static void
close_unless_kept(struct conn *c)
{
	enum keeping why;

	if (c->tls != NULL && c->tls->peer != NULL)
		tls_context_rename_anchor(conn_tls_terms(c).context, c->tls->peer->anchor);
	if ((why = conn_keeping(c)) == KEEP_IT)
		return;
	conn_log_unkept(c, why);
	conn_close(c, why >= UNKEPT_LOGIN ? REASON_AUTH_FAILURE : REASON_TLS_HANDSHAKE);
}

/* Finishes restoring a connection after a hand-over.  The counters are restored only after the
 * login, so that they count for the right account. */
int
conn_unpack_end(struct conn *c, const struct image_conn *r, struct err *e)
{
	c->in_msgs = r->in_msgs;
	c->in_bytes = r->in_bytes;
	c->out_msgs = r->out_msgs;
	c->out_bytes = r->out_bytes;
	c->stalls = r->stalls;
	if (c->state == CONN_CLOSING)
		return (0);
	if (conn_is_link(c) && !conn_is_established_link(c))
		return (err_set(e, "the link before it lacks its greeting"));
	if (is_dialled(c) && c->tls != NULL && c->tls->expected_name == NULL)
		return (err_set(e, "the link before it lacks the name of its server"));
	close_unless_kept(c);
	if (c->state == CONN_CLOSING)
		return (0);
	if (conn_awaits_upgrade(c))
		return (err_set(e, "the connection before it lacks its WebSocket"));
	return (login_audit_add_certificate(c) == 0 ? 0 : err_set(e, "no memory"));
}

static enum parser_next
hold_message(void *ctx, const struct parser_pub *p)
{
	(void)ctx;
	(void)p;
	return (PARSER_HOLD);
}

/*
 * Parses the line of a half-received PUB or HPUB again, so that it passes this front's checks too.
 * Pedantic mode is off meanwhile, since the previous front has sent any warning about the subject.
 */
static void
check_line_again(struct conn *c)
{
	const struct parser_ops line_only = { .op_pub_line = c->kind->ops->op_pub_line, .op_pub = hold_message,
		.op_fault = c->kind->ops->op_fault };
	uint32_t pedantic = c->flags & CONN_PEDANTIC;
	struct str held = conn_held(c);
	enum parser_end end;

	c->flags &= ~pedantic;
	conn_held_skip(c, parser_feed(&c->parser, &line_only, c, (const uint8_t *)held.p, held.n, &end));
	c->flags |= pedantic;
}

int
conn_unpack_input(struct conn *c, const struct image_input *r, struct err *e)
{
	if ((c->kind->ops == NULL && r->verb.n > 0) || parser_resume(&c->parser, r->verb) != 0)
		return (err_set(e, "no permitted operation begins like that"));
	if (conn_held_append(c, r->rest) != 0)
		return (err_set(e, "no memory"));
	if (r->line_is_checked && r->rest.n > 0 && (str_eq(r->verb, STR("pub ")) || str_eq(r->verb, STR("hpub "))))
		check_line_again(c);
	return (0);
}

void
conn_inherited_begin(struct conn *c)
{
	c->waits_write = false;
	if (c->tls != NULL)
		tls_inherited_begin(c->tls);
	if (c->state == CONN_OPEN && (c->flags & CONN_SERVER) == 0)
		auth_inherited_begin(c);
	conn_arm(c);
	if (c->state == CONN_CLOSING)
		return;
	if (conn_unwritten(c))
		conn_mark_dirty(c);
	conn_note_backlog(c);
	conn_set_timer(c);
	if (c->at == NULL)
		conn_list_add(&c->worker->resume, c);
}
