#include "config.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/buf.h"
#include "common/base/mono.h"
#include "common/text/base64.h"
#include "natsd-front/net/fetch.h"

#define HEADERS_MAX 65536
#define HOST_MAX 256
#define USERINFO_MAX 1024u

struct fetch {
	struct evhttp_connection *conn;
	struct event *end; /* the deadline, or at once when the outcome is known */
	struct evbuffer *body;
	char failure[64]; /* "": none */
	void (*done)(void *, struct str, const char *);
	void *arg;
};

/* ---- TLS ---- */

static bool
add_certificates(SSL_CTX *ctx, const char *pem, bool own)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	bool ok = in != NULL;
	X509 *cert;

	while (ok && (cert = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL) {
		if (!own)
			ok = X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), cert) == 1;
		else if (SSL_CTX_get0_certificate(ctx) == NULL)
			ok = SSL_CTX_use_certificate(ctx, cert) == 1;
		else
			ok = SSL_CTX_add1_chain_cert(ctx, cert) == 1;
		X509_free(cert);
	}
	BIO_free(in);
	return (ok);
}

SSL_CTX *
fetch_tls_new(const char *authorities, const char *cert, struct err *e)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	bool ok = ctx != NULL && SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) == 1 &&
	    add_certificates(ctx, authorities, false) && add_certificates(ctx, cert, true);

	ERR_clear_error();
	if (!ok) {
		SSL_CTX_free(ctx);
		err_set(e, "OpenSSL does not accept the client configuration");
		return (NULL);
	}
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	return (ctx);
}

static struct bufferevent *
tls_transport(const struct fetch_request *rq, char *host)
{
	SSL *ssl = rq->tls == NULL ? NULL : SSL_new(rq->tls);
	struct bufferevent *transport;

	if (ssl == NULL || (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) != 1 &&
	    (SSL_set1_host(ssl, host) != 1 || SSL_set_tlsext_host_name(ssl, host) != 1))) {
		SSL_free(ssl);
		return (NULL);
	}
	transport = bufferevent_openssl_socket_new(rq->base, -1, ssl, BUFFEREVENT_SSL_CONNECTING,
	    BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
	if (transport != NULL)
		bufferevent_openssl_set_allow_dirty_shutdown(transport, 1);
	return (transport);
}

/* ---- the exchange ---- */

void
fetch_cancel(struct fetch *f)
{
	if (f == NULL)
		return;
	if (f->conn != NULL)
		evhttp_connection_free(f->conn);
	if (f->end != NULL)
		event_free(f->end);
	if (f->body != NULL)
		evbuffer_free(f->body);
	free(f);
}

static void
on_end(evutil_socket_t fd, short what, void *arg)
{
	struct fetch *f = arg;
	struct str body = { (char *)evbuffer_pullup(f->body, -1), evbuffer_get_length(f->body) };

	(void)fd;
	(void)what;
	f->done(f->arg, body.p == NULL ? STR("") : body, f->failure[0] == '\0' ? NULL : f->failure);
	fetch_cancel(f);
}

/* libevent still uses the connection after this, so it is freed in on_end(). */
static void
on_response(struct evhttp_request *response, void *arg)
{
	int status = response == NULL ? 0 : evhttp_request_get_response_code(response);
	struct fetch *f = arg;

	if (status == 0)
		snprintf(f->failure, sizeof(f->failure), "no connection, or no valid response");
	else if (status != HTTP_OK)
		snprintf(f->failure, sizeof(f->failure), "HTTP status %d", status);
	else if (evbuffer_add_buffer(f->body, evhttp_request_get_input_buffer(response)) == 0)
		f->failure[0] = '\0';
	event_active(f->end, EV_TIMEOUT, 0);
}

static struct evhttp_connection *
connect_to(const struct fetch_request *rq, const struct evhttp_uri *uri)
{
	struct str scheme = str_of(evhttp_uri_get_scheme(uri)), name = str_of(evhttp_uri_get_host(uri));
	bool secure = str_eq(scheme, STR("https"));
	struct bufferevent *transport = NULL;
	int port = evhttp_uri_get_port(uri);
	char host[HOST_MAX];

	if (name.n == 0 || name.n >= sizeof(host) || (!secure && !str_eq(scheme, STR("http"))))
		return (NULL);
	if (name.p[0] == '[')
		name = (struct str){ name.p + 1, name.n - 2 };
	str_terminate(host, sizeof(host), name);
	if (secure && (transport = tls_transport(rq, host)) == NULL)
		return (NULL);
	if (port < 0)
		port = secure ? 443 : 80;
	return (evhttp_connection_base_bufferevent_new(rq->base, rq->dns, transport, host,
	    (uint16_t)port));
}

static int
add_credentials(struct evkeyvalq *headers, const char *userinfo)
{
	char value[sizeof("Basic ") + BASE64_STD_TEXT(USERINFO_MAX)] = "Basic ", *plain;
	size_t n;

	if (strlen(userinfo) > USERINFO_MAX || (plain = evhttp_uridecode(userinfo, 0, &n)) == NULL)
		return (-1);
	base64_encode_std(value + strlen(value), (struct str){ plain, n });
	free(plain);
	return (evhttp_add_header(headers, "Authorization", value));
}

static int
add_headers(struct evkeyvalq *headers, const struct evhttp_uri *uri)
{
	const char *userinfo = evhttp_uri_get_userinfo(uri);
	char host[HOST_MAX + 16];

	if (evhttp_uri_get_port(uri) < 0)
		snprintf(host, sizeof(host), "%s", evhttp_uri_get_host(uri));
	else
		snprintf(host, sizeof(host), "%s:%d", evhttp_uri_get_host(uri), evhttp_uri_get_port(uri));
	if (evhttp_add_header(headers, "Host", host) != 0 ||
	    evhttp_add_header(headers, "Connection", "close") != 0)
		return (-1);
	return (userinfo == NULL ? 0 : add_credentials(headers, userinfo));
}

static int
add_content(struct evhttp_request *request, const struct fetch_request *rq)
{
	if (evhttp_add_header(evhttp_request_get_output_headers(request), "Content-Type",
	    rq->content_type) != 0)
		return (-1);
	return (evbuffer_add(evhttp_request_get_output_buffer(request), rq->content.p, rq->content.n));
}

static int
send_request(struct fetch *f, const struct fetch_request *rq, const struct evhttp_uri *uri)
{
	struct evhttp_request *request;
	const char *target;

	if ((f->conn = connect_to(rq, uri)) == NULL ||
	    (request = evhttp_request_new(on_response, f)) == NULL)
		return (-1);
	if (add_headers(evhttp_request_get_output_headers(request), uri) != 0 ||
	    (rq->content_type != NULL && add_content(request, rq) != 0)) {
		evhttp_request_free(request);
		return (-1);
	}
	evhttp_connection_set_max_headers_size(f->conn, HEADERS_MAX);
	evhttp_connection_set_max_body_size(f->conn, (ev_ssize_t)rq->body_max);
	target = strchr(rq->url + strlen("https://"), '/');
	return (evhttp_make_request(f->conn, request,
	    rq->content_type == NULL ? EVHTTP_REQ_GET : EVHTTP_REQ_POST, target == NULL ? "/" : target));
}

struct fetch *
fetch_start(const struct fetch_request *rq, struct err *e)
{
	struct timeval timeout = { rq->timeout_ns / NS_PER_S, rq->timeout_ns % NS_PER_S / NS_PER_US };
	struct evhttp_uri *uri = evhttp_uri_parse(rq->url);
	struct fetch *f = malloc(sizeof(*f));

	if (f != NULL)
		*f = (struct fetch){ .end = evtimer_new(rq->base, on_end, f), .body = evbuffer_new(),
			.failure = "timeout", .done = rq->done, .arg = rq->arg };
	if (uri == NULL || f == NULL || f->end == NULL || f->body == NULL ||
	    event_add(f->end, &timeout) != 0 || send_request(f, rq, uri) != 0) {
		err_set(e, "unsupported URL, or out of memory");
		fetch_cancel(f);
		f = NULL;
	}
	if (uri != NULL)
		evhttp_uri_free(uri);
	return (f);
}
