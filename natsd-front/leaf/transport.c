/*
 * The steps of a dialled leaf connection before the first INFO: HTTP proxy, TLS, WebSocket upgrade.
 */
#include "config.h"

#include "common/text/base64.h"
#include "natsd-front/base/http_request.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/tls/tls.h"

#define REQUEST_MAX 16384u

static void
fail(struct leaf *l, enum reason reason, const char *what, struct str why)
{
	conn_log(leaf_conn(l), LOG_LVL_ERROR, "%s: " STR_FMT, what, STR_ARG(why));
	conn_close(leaf_conn(l), reason);
}

static void
wait_for(struct leaf *l, enum leaf_phase phase, int64_t ns)
{
	leaf_own(l)->phase = phase;
	leaf_conn(l)->kind = phase == LEAF_FIRST_INFO ? &leaf_kind : &leaf_http_kind;
	leaf_own(l)->greeting->head_seen = leaf_own(l)->greeting->head_end = 0;
	link_deadline(leaf_link(l), ns);
}

/* Sends and frees the request.  `made` is the result of building it: not 0 if memory ran out. */
static void
send_request(struct leaf *l, struct buf *request, int made)
{
	if (made == 0)
		link_put(leaf_link(l), buf_str(request));
	else
		conn_no_memory(leaf_conn(l), REASON_WRITE_ERROR, "an HTTP request");
	buf_free(request);
}

/* The value of the Host header.  It omits the IPv6 zone, which means nothing to the other end. */
static const char *
http_host(const struct remote *r, char out[LINK_ADDRESS_MAX])
{
	return (link_address(out, str_of(r->url.host), r->url.port));
}

/* ---- the steps of connecting, in reverse order: WebSocket, TLS, proxy ---- */

static void
after_tls(struct leaf *l)
{
	const struct leaf_remote *config = leaf_own(l)->remote->config;
	struct ws_offer *offer = &leaf_own(l)->greeting->offer;
	struct server_url_parts url = remote_url_parts(leaf_own(l)->remote);
	struct buf request = BUF_INIT(REQUEST_MAX);
	char host[LINK_ADDRESS_MAX];

	if (!leaf_url_is_websocket(config->urls)) {
		wait_for(l, LEAF_FIRST_INFO, config->first_info_timeout);
		return;
	}
	offer->mode = (struct ws_mode){ .deflate = config->ws_compression,
		.unmasked = config->ws_no_masking };
	send_request(l, &request,
	    ws_leaf_request(offer, http_host(leaf_own(l)->remote, host), url.path, url.query, &request));
	wait_for(l, LEAF_UPGRADE_RESPONSE, config->first_info_timeout);
}

static void
after_proxy(struct leaf *l)
{
	const struct leaf_remote *config = leaf_own(l)->remote->config;

	if (str_eq(remote_url_parts(leaf_own(l)->remote).scheme, STR("wss")) ||
	    (config->tls != NULL && (config->tls->first || leaf_url_is_websocket(config->urls))))
		leaf_start_tls(l, LEAF_FIRST_TLS);
	else
		after_tls(l);
}

static int
add_proxy_login(struct buf *request, const struct leaf_remote *config)
{
	struct buf login = BUF_INIT(REQUEST_MAX);
	uint8_t *to = NULL;

	if (config->proxy_user.n == 0)
		return (0);
	if (buf_addf(&login, "%s:%s", config->proxy_user.p, config->proxy_password.p) == 0 &&
	    buf_add_str(request, STR("Proxy-Authorization: Basic ")) == 0 &&
	    (to = buf_room(request, BASE64_STD_TEXT(login.len))) != NULL)
		request->len += base64_encode_std((char *)to, buf_str(&login));
	buf_free(&login);
	return (to == NULL ? -1 : buf_add_str(request, STR("\r\n")));
}

static void
ask_proxy(struct leaf *l)
{
	const struct remote *r = leaf_own(l)->remote;
	struct buf request = BUF_INIT(REQUEST_MAX);
	int rc = buf_addf(&request, "CONNECT %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: natsd\r\n",
	    r->address, r->address);

	rc |= add_proxy_login(&request, r->config);
	send_request(l, &request, rc | buf_add_str(&request, STR("\r\n")));
	wait_for(l, LEAF_PROXY_RESPONSE, r->config->proxy_timeout);
}

void
leaf_transport_begin(struct leaf *l)
{
	struct str proxy = leaf_own(l)->remote->config->proxy_url;

	if (str_starts(proxy, STR("https:")))
		leaf_start_tls(l, LEAF_PROXY_TLS);
	else if (proxy.n != 0)
		ask_proxy(l);
	else
		after_proxy(l);
}

/* ---- TLS ---- */

/*
 * The TLS context and options for the remote server or the proxy.  If the context is NULL, `e` has
 * the reason.
 */
static struct tls_terms
terms_of(struct remote *r, bool to_proxy, struct err *e)
{
	const struct tls_options *options = to_proxy ? r->config->proxy_tls : r->config->tls;
	struct tls_context **context = to_proxy ? &r->proxy_tls : &r->tls;

	if (options == NULL) {
		options = leaves_settings(r->all)->o.leaf.default_tls;
		context = &leaves_control(r->all)->default_tls;
	}
	if (*context == NULL)
		*context = tls_context_new(options, e);
	return ((struct tls_terms){ *context, options });
}

void
leaf_start_tls(struct leaf *l, enum leaf_phase phase)
{
	struct remote *r = leaf_own(l)->remote;
	bool to_proxy = phase == LEAF_PROXY_TLS;
	struct server_url proxy;
	struct err e;
	struct tls_terms terms = terms_of(r, to_proxy, &e);

	conn_log(leaf_conn(l), LOG_LVL_DEBUG, "Starting TLS leafnode client handshake");
	leaf_own(l)->phase = phase;
	if (terms.context == NULL ||
	    (to_proxy && server_url_parse(r->config->proxy_url, &proxy, &e) != 0)) {
		fail(l, REASON_TLS_HANDSHAKE, "TLS leafnode handshake error", str_of(e.text));
		return;
	}
	if (conn_tls_nest(leaf_conn(l)))
		opening_start_tls(leaf_conn(l), terms.context, terms.options, to_proxy ? proxy.host : r->tls_name);
}

/*
 * Whether the dialled server's certificate is missing from the pinned_certs of our leaf listener,
 * which apply to dialled connections too.
 */
static bool
is_unpinned(const struct leaf *l)
{
	const struct tls_options *port = leaf_options(l)->leaf_tls;

	return (port != NULL && port->npins != 0 && !tls_peer_pinned(leaf_conn(l)->tls->peer, port));
}

struct tls_terms
leaf_dial_terms(const struct conn *c)
{
	struct remote *r = leaf_own(leaf_of(c))->remote;
	struct str scheme = remote_url_parts(r).scheme;
	struct err unused; /* on failure the context is NULL, which rejects every certificate */

	if (c->tls == NULL && r->config->tls == NULL && !str_eq(scheme, STR("tls")) && !str_eq(scheme, STR("wss")))
		return ((struct tls_terms){ NULL, NULL });
	return (terms_of(r, false, &unused));
}

/*
 * Whether a dialled connection's transport can survive a hand-over.  Only one TLS session per
 * connection is saved, and it is verified as the remote server's, so an HTTPS proxy rules that out.
 */
enum keeping
leaf_transport_keeping(const struct leaf *l)
{
	const struct leaf_remote *config = leaf_own(l)->remote->config;
	const struct conn *c = leaf_conn(l);

	if (str_starts(config->proxy_url, STR("https:")))
		return (UNKEPT_TLS_PROXY);
	if ((c->ws != NULL) != leaf_url_is_websocket(config->urls))
		return (UNKEPT_LEAF_SETTINGS);
	return (c->tls != NULL && is_unpinned(l) ? UNKEPT_PIN : KEEP_IT);
}

void
leaf_tls_done(struct leaf *l)
{
	if (leaf_own(l)->phase == LEAF_PROXY_TLS) {
		ask_proxy(l);
		return;
	}
	leaf_own(l)->greeting->encrypted = true;
	if (is_unpinned(l))
		fail(l, REASON_TLS_HANDSHAKE, "TLS leafnode handshake error",
		    STR("certificate not pinned"));
	else if (leaf_own(l)->phase == LEAF_FIRST_TLS)
		after_tls(l);
	else
		leaf_answer_first_info(l);
}

/* ---- HTTP responses; each returns the bytes it has used ---- */

static size_t
on_proxy_response(struct leaf *l, struct str head)
{
	struct str status = http_response_status(head), rest = status;

	if (str_eq(str_cut(&rest, ' '), STR("200")))
		after_proxy(l);
	else
		fail(l, REASON_READ_ERROR, "proxy CONNECT failed", status);
	return (head.n);
}

static size_t
on_upgrade_response(struct leaf *l, struct str head, struct str frames)
{
	struct ws_offer *offer = &leaf_own(l)->greeting->offer;
	const char *why = ws_check_response(offer, head);

	if (why != NULL) {
		fail(l, REASON_READ_ERROR, "Error soliciting websocket connection", str_of(why));
	} else {
		conn_ws_begin_client(leaf_conn(l), offer->mode, frames);
		wait_for(l, LEAF_FIRST_INFO, leaf_own(l)->remote->config->first_info_timeout);
	}
	return (head.n + frames.n);
}

/*
 * Reads the HTTP response of a proxy or a WebSocket upgrade.  The bytes after it need other
 * decoding (TLS, WebSocket frames).  So a complete response first pauses the parser, which moves
 * the rest of the read out of the lower layers, and is handled in the next call.
 */
size_t
leaf_feed_http(struct conn *c, const uint8_t *p, size_t n, enum parser_end *end)
{
	struct leaf *l = leaf_of(c);
	struct leaf_greeting *g = leaf_own(l)->greeting;
	struct str head = { (const char *)p, g->head_end };

	*end = PARSER_PAUSED;
	if (head.n != 0 && leaf_own(l)->phase == LEAF_PROXY_RESPONSE)
		return (on_proxy_response(l, head));
	if (head.n != 0)
		return (on_upgrade_response(l, head, (struct str){ head.p + head.n, n - head.n }));
	g->head_end = http_head_end((struct str){ head.p, n }, g->head_seen);
	g->head_seen = n;
	if (g->head_end == 0)
		*end = PARSER_MORE;
	if (g->head_end == 0 && n > WS_RESPONSE_MAX)
		fail(l, REASON_READ_ERROR, "HTTP response", STR("too large"));
	return (0);
}
