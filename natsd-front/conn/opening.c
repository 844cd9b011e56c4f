#include "config.h"

#include <sys/socket.h>

#include <assert.h>
#include <errno.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/conn/proxy_header.h"
#include "natsd-front/conn/handshake.h"
#include "common/options/staple.h"

#define FIRST_BYTES 4u /* after that many nobody waits for the end of the delay */
#define SNIFF_BYTES 6u
#define PROXY_WAIT_MS 5000
#define UPGRADE_WAIT_NS (30 * NS_PER_S) /* without handshake_timeout */
#define READ_BYTES 4096u
#define TLS_FIRST_BYTE 0x16

enum opening_phase {
	OPENING_FIRST,
	OPENING_SNIFF,
	OPENING_PROXY_BEGIN,
	OPENING_PROXY,
	OPENING_SNIFF_AGAIN,
	OPENING_HANDSHAKE,
	OPENING_UPGRADE,
};

struct opening {
	uint8_t phase;	/* enum opening_phase */
	bool wants_tls; /* as far as is known: a handshake comes */
	bool first;	/* and INFO behind it */
	bool sniffs;	/* the client decides */
	bool refuse;	/* after the upgrade: there are too many connections */
	struct mono by; /* when the phase is over */
	struct tls_handshake *hs;
	/* Of opening_start_tls(): */
	const struct tls_options *tls;
	const struct settings *settings; /* held, since they may own those options */
};

static void opening_look(struct conn *);
static void opening_wait(struct conn *, enum opening_phase, int64_t ns);
static void begin_sniff(struct conn *);
static void begin_proxy(struct conn *);
static void take_proxy(struct conn *, const struct proxy_header *);
static void begin_last(struct conn *);
static void begin_handshake(struct conn *);
static void opening_over(struct conn *);
static void handshake_input(struct conn *);
static void handshake_go_on(struct conn *);
static void handshake_stepped(struct conn *);

static const struct options *
options_of(const struct conn *c)
{
	return (&c->worker->settings->o);
}

static const struct tls_options *
tls_block(const struct conn *c)
{
	return (c->opening != NULL && c->opening->tls != NULL ? c->opening->tls
							      : conn_listener(c)->o.tls);
}

static bool
allows_plain(const struct conn *c)
{
	return (c->listener != LISTENER_LEAF && options_of(c)->allow_non_tls);
}

bool
opening_needs_tls(const struct conn *c)
{
	const struct tls_options *o = conn_listener(c)->o.tls;

	return (o != NULL && (c->listener == LISTENER_WEBSOCKET || !allows_plain(c) || (o->first && o->first_delay_ns == 0)));
}

static bool
expects_proxy(const struct conn *c)
{
	return (c->listener == LISTENER_CLIENT && options_of(c)->proxy_protocol);
}

/* ---- begin ---- */

/* INFO in clear, now: a handshake must not overtake it. */
static void
say_info(struct conn *c)
{
	c->kind->greet(c);
	if (c->state != CONN_CLOSING)
		conn_flush(c);
}

static void
count_created(struct conn *c)
{
	if (c->listener == LISTENER_LEAF)
		return;
	c->worker->stats.total_conns++;
	conn_log(c, LOG_LVL_DEBUG, "%s connection created", c->kind->name);
}

/* One deadline covers the TLS handshake and the upgrade. */
static void
begin_websocket(struct conn *c, bool refuse)
{
	int64_t ns = options_of(c)->ws_handshake_timeout;

	c->worker->not_upgraded++;
	if ((c->opening = calloc(1, sizeof(*c->opening))) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its opening");
		return;
	}
	c->opening->refuse = refuse;
	c->state = CONN_OPENING;
	if (conn_listener(c)->tls != NULL)
		begin_handshake(c);
	opening_wait(c, c->tls != NULL ? OPENING_HANDSHAKE : OPENING_UPGRADE,
	    ns > 0 ? ns : UPGRADE_WAIT_NS);
}

/* seen: bytes of the request that were looked at before. */
static void
try_upgrade(struct conn *c, size_t seen)
{
	if (!conn_ws_upgrade(c, seen))
		return;
	if (auth_begin(c) != 0) { /* again, since a reload may have changed the rules */
		conn_no_memory(c, REASON_READ_ERROR, "its opening");
		return;
	}
	count_created(c);
	c->kind->greet(c);
	if (c->opening->refuse)
		c->kind->refuse(c);
	if (c->state != CONN_CLOSING)
		opening_over(c);
}

void
opening_begin(struct conn *c, bool refuse)
{
	struct opening *p;

	if (c->listener == LISTENER_WEBSOCKET) {
		begin_websocket(c, refuse);
		return;
	}
	count_created(c);
	if (tls_block(c) == NULL && !expects_proxy(c)) {
		c->kind->greet(c);
		if (refuse)
			c->kind->refuse(c);
		if (c->state != CONN_CLOSING)
			c->kind->opened(c);
		return;
	}
	if ((p = c->opening = calloc(1, sizeof(*p))) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its opening");
		return;
	}
	p->first = c->listener != LISTENER_MQTT && tls_block(c) != NULL && tls_block(c)->first;
	p->wants_tls = p->first || (tls_block(c) != NULL && !allows_plain(c));
	c->state = CONN_OPENING;
	if (!p->first)
		say_info(c);
	if (refuse) {
		c->kind->refuse(c);
		return;
	}
	if (p->first && tls_block(c)->first_delay_ns > 0)
		opening_wait(c, OPENING_FIRST, tls_block(c)->first_delay_ns);
	else
		begin_sniff(c);
}

static void
opening_wait(struct conn *c, enum opening_phase phase, int64_t ns)
{
	c->opening->phase = (uint8_t)phase;
	c->opening->by = mono_add_ns(c->worker->now, ns);
	conn_set_timer(c);
}

bool
opening_reads(const struct conn *c)
{
	return (c->opening->hs == NULL || !c->opening->hs->busy);
}

struct mono
opening_until(const struct conn *c)
{
	return (c->opening->by);
}

void
opening_end(struct conn *c)
{
	struct opening *p = c->opening;

	if (p == NULL)
		return;
	c->opening = NULL;
	if (p->hs != NULL && p->hs->busy)
		c->tls = NULL; /* a helper has it; it is freed when it comes back */
	else
		tls_handshake_free(p->hs, true, c->worker->mem.blobs);
	settings_release(p->settings);
	free(p);
}

/* ---- bytes and time ---- */

static bool
is_proxy_phase(const struct conn *c)
{
	return (c->opening->phase == OPENING_PROXY_BEGIN || c->opening->phase == OPENING_PROXY);
}

void
opening_input(struct conn *c)
{
	uint8_t *to;
	ssize_t n;

	if (c->opening->phase == OPENING_HANDSHAKE) {
		handshake_input(c);
		return;
	}
	if (c->opening->phase == OPENING_UPGRADE) {
		size_t seen = conn_held(c).n;

		conn_ws_receive(c);
		try_upgrade(c, seen);
		return;
	}
	to = conn_held_room(c, READ_BYTES);
	if (to == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		return;
	}
	n = read(c->fd, to, READ_BYTES);
	if (n > 0) {
		conn_held_add(c, (size_t)n);
		opening_look(c);
	} else if (n == 0 && (conn_held(c).n != 0 || is_proxy_phase(c))) {
		opening_late(c); /* no more will come: as if the time were over */
	} else if (n == 0) {
		conn_close(c, REASON_CLIENT_CLOSED);
	} else if (errno != EAGAIN && errno != EINTR) {
		conn_close(c, REASON_READ_ERROR);
	}
}

static bool
starts_like_tls(const struct conn *c)
{
	struct str held = conn_held(c);

	return (held.n != 0 && (uint8_t)held.p[0] == TLS_FIRST_BYTE);
}

static void
proxy_broken(struct conn *c, const char *why)
{
	char ip[CONN_IP_MAX];

	conn_ip(c, ip);
	log_warn(c->family == AF_INET6 ? "Error reading PROXY protocol header from [%s]:%u: %s"
				       : "Error reading PROXY protocol header from %s:%u: %s", ip,
	    c->port, why);
	conn_close(c, REASON_PROTOCOL);
}

static void
look_for_proxy(struct conn *c)
{
	struct str held = conn_held(c);
	struct proxy_header h;
	struct err e = { .text = "" };
	size_t used;

	switch (proxy_header_parse((const uint8_t *)held.p, held.n, &h, &used, &e)) {
	case PROXY_MORE:
		if (c->opening->phase == OPENING_PROXY_BEGIN && held.n >= PROXY_BEGIN_BYTES)
			opening_wait(c, OPENING_PROXY, PROXY_WAIT_MS * NS_PER_MS);
		return;
	case PROXY_NONE:
		begin_last(c);
		return;
	case PROXY_BROKEN:
		proxy_broken(c, e.text);
		return;
	case PROXY_WHOLE:
		conn_held_skip(c, used);
		take_proxy(c, &h);
		return;
	}
}

/* More bytes are there: are they enough for this phase? */
static void
opening_look(struct conn *c)
{
	size_t n = conn_held(c).n;

	switch ((enum opening_phase)c->opening->phase) {
	case OPENING_FIRST:
		if (n >= FIRST_BYTES)
			begin_sniff(c);
		return;
	case OPENING_SNIFF:
		if (n < SNIFF_BYTES)
			return;
		c->opening->wants_tls = starts_like_tls(c);
		begin_proxy(c);
		return;
	case OPENING_PROXY_BEGIN:
	case OPENING_PROXY:
		look_for_proxy(c);
		return;
	case OPENING_SNIFF_AGAIN:
		if (n == 0)
			return;
		c->opening->wants_tls = starts_like_tls(c);
		begin_last(c);
		return;
	case OPENING_HANDSHAKE:
	case OPENING_UPGRADE:
		return;
	}
}

/* Nothing came: the client waits for INFO. */
static void
first_late(struct conn *c)
{
	struct opening *p = c->opening;

	if (conn_held(c).n == 0) {
		p->first = false;
		p->wants_tls = !allows_plain(c);
		say_info(c);
	}
	if (c->state == CONN_OPENING)
		begin_sniff(c);
}

static void
log_handshake_timeout(const struct conn *c)
{
	char ip[CONN_IP_MAX];

	conn_ip(c, ip);
	if (conn_awaits_upgrade(c))
		log_error("websocket: TLS handshake error from %s: timeout", ip);
	else
		conn_log(c, LOG_LVL_DEBUG, "TLS handshake timeout");
}

void
opening_late(struct conn *c)
{
	struct opening *p = c->opening;

	switch ((enum opening_phase)p->phase) {
	case OPENING_FIRST:
		first_late(c);
		return;
	case OPENING_SNIFF:
		p->wants_tls = starts_like_tls(c);
		begin_proxy(c);
		return;
	case OPENING_PROXY_BEGIN:
		if (conn_held(c).n != 0)
			opening_wait(c, OPENING_PROXY, PROXY_WAIT_MS * NS_PER_MS);
		else
			proxy_broken(c, "failed to read protocol version: EOF");
		return;
	case OPENING_PROXY:
		proxy_broken(c, "timeout reading PROXY protocol header");
		return;
	case OPENING_SNIFF_AGAIN:
		p->wants_tls = starts_like_tls(c);
		begin_last(c);
		return;
	case OPENING_UPGRADE:
		conn_log(c, LOG_LVL_ERROR, "websocket handshake error: timeout");
		conn_close(c, REASON_READ_ERROR);
		return;
	case OPENING_HANDSHAKE:
		log_handshake_timeout(c);
		conn_close(c, REASON_TLS_HANDSHAKE);
		return;
	}
}

/* ---- from phase to phase ---- */

static void
begin_sniff(struct conn *c)
{
	struct opening *p = c->opening;

	p->sniffs = !p->first && tls_block(c) != NULL && allows_plain(c);
	if (!p->sniffs) {
		begin_proxy(c);
		return;
	}
	opening_wait(c, OPENING_SNIFF, tls_block(c)->timeout_ns);
	opening_look(c);
}

static void
begin_proxy(struct conn *c)
{
	if (!expects_proxy(c)) {
		begin_last(c);
		return;
	}
	opening_wait(c, conn_held(c).n == 0 ? OPENING_PROXY_BEGIN : OPENING_PROXY,
	    PROXY_WAIT_MS * NS_PER_MS);
	opening_look(c);
}

/* The log goes on to name the proxy; everything else the client. */
static void
take_proxy(struct conn *c, const struct proxy_header *h)
{
	if (h->known && c->proxied == NULL &&
	    (c->proxied = calloc(1, sizeof(*c->proxied))) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its opening");
		return;
	}
	if (h->known) {
		c->proxied->family = h->family;
		c->proxied->port = h->port;
		memcpy(c->proxied->addr, h->addr, sizeof(c->proxied->addr));
	}
	if (!c->opening->sniffs || tls_block(c) == NULL) {
		begin_last(c);
		return;
	}
	opening_wait(c, OPENING_SNIFF_AGAIN, tls_block(c)->timeout_ns);
	opening_look(c);
}

static void
begin_last(struct conn *c)
{
	/* A reload may have taken TLS away meanwhile. */
	if (!c->opening->wants_tls || conn_listener(c)->tls == NULL)
		opening_over(c);
	else
		begin_handshake(c);
}

/* What was read already is the parser's. */
static void
opening_over(struct conn *c)
{
	opening_end(c);
	c->state = CONN_OPEN;
	c->kind->opened(c);
	if (c->state == CONN_OPEN && conn_held(c).n != 0 && conn_input_in_order(c) && c->at == NULL)
		conn_list_add(&c->worker->resume, c);
	if (c->state == CONN_OPEN) {
		conn_arm(c);
		conn_set_timer(c);
	}
}

/* ---- the handshake ---- */

static void
handshake_failed(struct conn *c, enum log_level level, const char *why)
{
	static const char kinds[LISTENER_COUNT][sizeof("leafnode ")] = { [LISTENER_ROUTE] = "route ",
		[LISTENER_LEAF] = "leafnode ", [LISTENER_GATEWAY] = "gateway " };

	conn_log(c, level, "TLS %shandshake error: %s", kinds[c->listener], why);
	conn_close(c, REASON_TLS_HANDSHAKE);
}

static void
step_work(struct helper_job *job)
{
	tls_handshake_step((struct tls_handshake *)job);
}

static void
step_done(struct helper_job *job, struct worker *w)
{
	struct tls_handshake *hs = (struct tls_handshake *)job;
	struct conn *c = slots_find(&w->conns, job->conn);

	w->worked = true;
	hs->busy = false;
	if (c == NULL || c->tls != hs->tls)
		c = slots_find(&w->server_conns, job->conn);
	if (c == NULL || c->opening == NULL || c->opening->hs != hs)
		tls_handshake_free(hs, false, w->mem.blobs);
	else if (c->state == CONN_OPENING)
		handshake_stepped(c);
}

static void
step_drop(struct helper_job *job)
{
	tls_handshake_free((struct tls_handshake *)job, false, NULL);
}

static void
attach_handshake(struct conn *c)
{
	struct tls_handshake *hs = c->opening->hs;

	hs->job = (struct helper_job){ .class = HELPER_QUICK, .conn = c->handle,
		.worker = (uint16_t)c->worker->index, .work = step_work, .done = step_done,
		.drop = step_drop };
	c->tls = hs->tls;
	opening_wait(c, OPENING_HANDSHAKE, tls_block(c)->timeout_ns);
}

void
opening_start_tls(struct conn *c, struct tls_context *context, const struct tls_options *o,
    const char *server_name)
{
	struct opening *p;

	conn_flush(c);
	if (c->state != CONN_OPEN || c->tls != NULL || conn_unwritten(c) ||
	    (p = c->opening = calloc(1, sizeof(*p))) == NULL ||
	    (p->hs = tls_handshake_new(context, server_name != NULL ? TLS_DIAL : TLS_CLIENTS)) == NULL) {
		conn_close(c, REASON_TLS_HANDSHAKE);
		return;
	}
	p->tls = o;
	p->settings = settings_hold(c->worker->settings);
	p->hs->begun = server_name != NULL;
	c->state = CONN_OPENING;
	attach_handshake(c);
	if (server_name == NULL)
		conn_arm(c);
	else if (tls_expect_name(c->tls, server_name) == 0)
		handshake_go_on(c);
	else
		handshake_failed(c, LOG_LVL_ERROR, "tls: invalid server name");
}

static void
begin_handshake(struct conn *c)
{
	struct opening *p = c->opening;
	struct worker *w = c->worker;
	struct str held = conn_held(c);

	if (c->listener == LISTENER_CLIENT && !tls_rate_allow(&w->shared->tls_rate, w->now)) {
		conn_err(c, "Connection throttling is active. Please try again later.");
		conn_close(c, REASON_MAX_CONNECTIONS);
		return;
	}
	if (c->out.pending != 0) { /* not even INFO fits into its socket */
		conn_close(c, REASON_WRITE_ERROR);
		return;
	}
	conn_log(c, LOG_LVL_DEBUG, "Starting TLS client connection handshake");
	p->hs = tls_handshake_new(conn_listener(c)->tls, TLS_CLIENTS);
	if (p->hs == NULL || buf_add(&p->hs->in, held.p, held.n) != 0) {
		conn_close(c, REASON_TLS_HANDSHAKE);
		return;
	}
	attach_handshake(c);
	conn_held_skip(c, held.n);
	if (p->hs->in.len != 0)
		handshake_go_on(c);
	conn_arm(c);
}

static void
handshake_input(struct conn *c)
{
	struct tls_handshake *hs = c->opening->hs;
	size_t room = READ_BYTES + (c->tunnel != NULL ? TLS_RECORD_BYTES : 0);
	uint8_t *to = buf_room(&hs->in, room);
	ssize_t n = to == NULL ? -1 : conn_tls_read_below(c, to, room);

	if (n > 0) {
		hs->in.len += (size_t)n;
		handshake_go_on(c);
	} else if (n == 0) {
		handshake_failed(c, LOG_LVL_ERROR, "EOF");
	} else if (to == NULL) {
		handshake_failed(c, LOG_LVL_ERROR, "tls: too much of it");
	} else if (errno != EAGAIN && errno != EINTR) {
		handshake_failed(c, LOG_LVL_ERROR, strerror(errno));
	}
}

/* What it begins with is looked at here: the library would answer with an alert. */
static void
handshake_go_on(struct conn *c)
{
	static const uint8_t not_https[] = "HTTP/1.0 400 Bad Request\r\n\r\n"
					   "Client sent an HTTP request to an HTTPS server.\n";
	struct tls_handshake *hs = c->opening->hs;

	if (!hs->begun && !tls_looks_like(hs->in.data, hs->in.len)) {
		if (conn_awaits_upgrade(c))
			conn_tls_send(c, not_https, sizeof(not_https) - 1);
		handshake_failed(c, LOG_LVL_DEBUG,
		    "tls: first record does not look like a TLS handshake");
		return;
	}
	if (!hs->begun && hs->in.len < TLS_RECORD_HEAD)
		return;
	hs->begun = true;
	hs->busy = true;
	if (!helpers_submit(c->worker->shared->helpers, &hs->job)) {
		hs->busy = false;
		handshake_failed(c, LOG_LVL_ERROR, "too many handshakes wait");
		return;
	}
	conn_arm(c);
}

static void
handshake_done(struct conn *c)
{
	const struct tls_options *o = tls_block(c);
	struct tls_handshake *hs = c->opening->hs;
	bool first = c->opening->first;

	if (o != NULL && o->npins != 0 && !tls_peer_pinned(c->tls->peer, o)) {
		handshake_failed(c, LOG_LVL_ERROR, "certificate not pinned");
		return;
	}
	conn_held_skip(c, conn_held(c).n); /* plain bytes must not pass for encrypted ones */
	c->flags |= CONN_TLS_READY | (first ? (uint32_t)CONN_TLS_FIRST : 0u);
	conn_log(c, LOG_LVL_DEBUG, "TLS handshake complete");
	conn_log(c, LOG_LVL_DEBUG, "TLS version %s, cipher suite %s", tls_version(c->tls),
	    tls_cipher(c->tls));
	if (first)
		c->kind->greet(c);
	if (!conn_tls_hold(c, hs->in.data + hs->in_at, hs->in.len - hs->in_at))
		return;
	if (!conn_awaits_upgrade(c)) {
		opening_over(c);
		return;
	}
	c->opening->phase = OPENING_UPGRADE;
	conn_arm(c);
	try_upgrade(c, 0);
}

/* Servers that staple refuse each other's revoked certificates.  OpenSSL cannot ask the side
 * that dials for its staple, so the responder is asked instead. */
static const struct tls_ocsp_peer in_place_of_staple = { .verify = true,
	.timeout_ns = 2 * NS_PER_S, .skew_ns = 30 * NS_PER_S, .ttl_ns = 3600 * NS_PER_S };

static bool
staples_for_servers(const struct conn *c)
{
	X509 *own = tls_context_cert(c->opening->hs->context, 0);

	return ((c->kind->source == MSG_FROM_ROUTE || c->kind->source == MSG_FROM_GATEWAY) &&
	    own != NULL && staple_needed(options_of(c), own));
}

/* A certificate that names no responder passes only if its own server watches it at ocsp.url. */
static bool
is_unwatched(const struct conn *c)
{
	const struct options *o = options_of(c);
	X509 *cert = SSL_get0_peer_certificate(c->opening->hs->tls->ssl);
	STACK_OF(OPENSSL_STRING) *urls = cert != NULL ? X509_get1_ocsp(cert) : NULL;
	bool has_responder = urls != NULL;

	X509_email_free(urls);
	return (cert == NULL || (!has_responder && (o->ocsp_url[0] == '\0' || !staple_needed(o, cert))));
}

/* True: the main thread checks the client's chain first, and our last flight waits for that. */
static bool
check_revocation(struct conn *c)
{
	const struct tls_options *o = tls_block(c);
	struct local_ocsp m = { .handshake = c->opening->hs };
	struct tls_handshake *hs = m.handshake;

	if (hs->result != TLS_OK || hs->ocsp.verify || o == NULL ||
	    (!o->ocsp_peer.verify && !staples_for_servers(c)))
		return (false);
	if (staples_for_servers(c) && is_unwatched(c)) {
		handshake_failed(c, LOG_LVL_ERROR, "peer missing OCSP Staple");
		return (true);
	}
	hs->ocsp = o->ocsp_peer.verify ? o->ocsp_peer : in_place_of_staple;
	hs->kind = c->kind->name;
	hs->busy = local_say(&c->worker->main, LOCAL_OCSP, &m, sizeof(m));
	if (!hs->busy)
		handshake_failed(c, LOG_LVL_ERROR, "too many OCSP checks wait");
	return (true);
}

static void
handshake_stepped(struct conn *c)
{
	struct tls_handshake *hs = c->opening->hs;

	if (check_revocation(c))
		return;
	conn_tls_send(c, hs->out.data, hs->out.len);
	hs->out.len = 0;
	if (c->state != CONN_OPENING)
		return;
	switch (hs->result) {
	case TLS_OK:
		handshake_done(c);
		return;
	case TLS_MORE:
		buf_drop_front(&hs->in, hs->in_at);
		hs->in_at = 0;
		conn_arm(c);
		return;
	case TLS_OVER:
	case TLS_FAILED:
		handshake_failed(c, LOG_LVL_ERROR, hs->why.text);
		return;
	}
}
