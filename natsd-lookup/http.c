#include "config.h"

#include <curl/curl.h>
#include <stdlib.h>

#include "natsd-lookup/http.h"

#define REDIRECTS_MAX 10L
#define STATUS_OK 200
#define HOST_MAX 256
#define NO_PROXY_MAX 65536
#define NEVER_PROXIED "localhost,127.0.0.1,127.0.0.0/8,::1"

struct transfer {
	CURL *curl;
	struct https *https;
	struct buf *body;
	size_t body_max;
	struct curl_slist *headers;
	char error[CURL_ERROR_SIZE];
};

/* ---- proxies ---- */

/* Returns the value of a proxy environment variable, or "".  As in nats-server, the upper-case name
 * takes precedence over the lower-case one. */
static const char *
proxy_variable(const char *upper, const char *lower)
{
	const char *value = getenv(upper);

	if (value == NULL || value[0] == '\0')
		value = getenv(lower);
	return (value == NULL ? "" : value);
}

static int
set_variable(const char *name, const char *value)
{
	return (setenv(name, value, 1)); /* NOLINT(concurrency-mt-unsafe): there is no thread yet */
}

/* Converts a no_proxy entry to a form that libcurl accepts: "*.domain" becomes ".domain", and
 * "host:port" becomes "host", which matches every port. */
static struct str
plain_exception(struct str entry)
{
	const char *colon = entry.n == 0 ? NULL : memchr(entry.p, ':', entry.n);

	if (colon != NULL && colon == memrchr(entry.p, ':', entry.n))
		entry.n = (size_t)(colon - entry.p);
	if (str_starts(entry, STR("*.")))
		entry = (struct str){ entry.p + 1, entry.n - 1 };
	return (entry);
}

static int
set_exceptions(struct str list)
{
	struct buf all = BUF_INIT(NO_PROXY_MAX);
	bool everything = false;
	int rc = 0;

	while (list.n > 0 && rc == 0) {
		struct str entry = plain_exception(str_trim(str_cut(&list, ',')));

		everything |= str_eq(entry, STR("*"));
		rc = buf_addf(&all, STR_FMT ",", STR_ARG(entry));
	}
	if (rc == 0 && (rc = buf_add(&all, NEVER_PROXIED, sizeof(NEVER_PROXIED))) == 0)
		rc = set_variable("no_proxy", everything ? "*" : (const char *)all.data);
	buf_free(&all);
	return (rc);
}

int
http_begin(struct err *e)
{
	CURLcode code;

	if (set_variable("http_proxy", proxy_variable("HTTP_PROXY", "http_proxy")) != 0 ||
	    set_variable("https_proxy", proxy_variable("HTTPS_PROXY", "https_proxy")) != 0 ||
	    set_exceptions(str_of(proxy_variable("NO_PROXY", "no_proxy"))) != 0)
		return (err_set(e, "NO_PROXY is too long, or out of memory"));
	if ((code = curl_global_init(CURL_GLOBAL_DEFAULT)) != CURLE_OK)
		return (err_set(e, "libcurl: %s", curl_easy_strerror(code)));
	return (0);
}

void
http_end(void)
{
	curl_global_cleanup();
}

/* ---- TLS ---- */

/* Whether libcurl uses the same major version of OpenSSL as we do.  Only then can we work on the
 * SSL_CTX that it passes us. */
static bool
curl_shares_openssl(void)
{
	const char *theirs = curl_version_info(CURLVERSION_NOW)->ssl_version;

	return (str_starts(str_of(theirs), STR("OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) ".")));
}

/* Writes to `out` the host of the URL that curl is fetching now, after any redirects; "" if memory
 * runs out. */
static void
current_host(CURL *curl, char out[HOST_MAX])
{
	CURLU *parts = curl_url();
	char *url = NULL, *host = NULL;
	struct str name;

	if (parts != NULL && curl_easy_getinfo(curl, CURLINFO_EFFECTIVE_URL, &url) == CURLE_OK &&
	    curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK)
		(void)curl_url_get(parts, CURLUPART_HOST, &host, 0);
	name = str_of(host);
	if (str_starts(name, STR("[")))
		name = (struct str){ name.p + 1, name.n - 2 };
	str_terminate(out, HOST_MAX, name);
	curl_free(host);
	curl_url_cleanup(parts);
}

/* OpenSSL's callback to verify the certificate of a server or https proxy.  The expected name is
 * the SNI name that libcurl sent.  For an IP address libcurl sends none, so the transfer's current
 * host is used. */
static int
on_verify(X509_STORE_CTX *store, void *arg)
{
	const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
	const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
	struct transfer *t = arg;
	char address[HOST_MAX];
	int error;

	current_host(t->curl, address);
	error = https_verify(t->https, store, name != NULL ? name : address);
	X509_STORE_CTX_set_error(store, error);
	return (error == X509_V_OK);
}

static CURLcode
on_tls(CURL *curl, void *ctx, void *arg)
{
	struct transfer *t = arg;

	(void)curl;
	SSL_CTX_set_cert_verify_callback(ctx, on_verify, t);
	return (https_prepare(t->https, ctx) == 0 ? CURLE_OK : CURLE_SSL_CERTPROBLEM);
}

/* ---- the transfer ---- */

#define SET(t, option, value) (curl_easy_setopt((t)->curl, CURLOPT_##option, value) == CURLE_OK)

/* Sets up TLS for an HTTP transfer.  libcurl's default CA certificates are disabled, since our
 * callback on_verify() checks the server's certificate. */
static bool
set_tls(struct transfer *t)
{
	(void)SET(t, PROXY_CAINFO, NULL);
	(void)SET(t, PROXY_CAPATH, NULL);
	return (SET(t, CAINFO, NULL) && SET(t, CAPATH, NULL) && SET(t, SSL_CTX_FUNCTION, on_tls) &&
	    SET(t, SSL_CTX_DATA, t));
}

static bool
set_protocols(struct transfer *t, bool tls)
{
#if LIBCURL_VERSION_NUM >= 0x075500
	return (SET(t, PROTOCOLS_STR, tls ? "http,https" : "http"));
#else
	return (SET(t, PROTOCOLS, (long)(CURLPROTO_HTTP | (tls ? CURLPROTO_HTTPS : 0))));
#endif
}

static bool
set_post(struct transfer *t, struct str content)
{
	t->headers = curl_slist_append(NULL, "Content-Type: application/ocsp-request");
	return (t->headers != NULL && SET(t, HTTPHEADER, t->headers) &&
	    SET(t, POSTFIELDSIZE, (long)content.n) && SET(t, POSTFIELDS, content.p));
}

static size_t
on_data(char *bytes, size_t size, size_t count, void *arg)
{
	struct transfer *t = arg;
	size_t n = size * count;

	return (n <= t->body_max - t->body->len && buf_add(t->body, bytes, n) == 0 ? n : 0);
}

static bool
set_request(struct transfer *t, const struct lookup_msg *rq)
{
	bool tls = curl_shares_openssl();

	return (SET(t, ERRORBUFFER, t->error) && SET(t, NOSIGNAL, 1L) && SET(t, URL, rq->text.p) &&
	    SET(t, TIMEOUT_MS, (long)rq->timeout_ms) && SET(t, FOLLOWLOCATION, 1L) &&
	    SET(t, MAXREDIRS, REDIRECTS_MAX) && SET(t, HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
	    SET(t, USERAGENT, PACKAGE_NAME "/" PACKAGE_VERSION) && SET(t, WRITEFUNCTION, on_data) &&
	    SET(t, WRITEDATA, t) && set_protocols(t, tls) && (!tls || set_tls(t)) &&
	    (rq->type == LOOKUP_OCSP || SET(t, PROXY, "")) &&
	    (rq->data.n == 0 || set_post(t, rq->data)));
}

/* Runs the HTTP transfer.  If the host name does not resolve, retries with IPv4 only, since glibc's
 * combined IPv4 and IPv6 lookup fails with some name servers (host_name.c). */
static CURLcode
perform(struct transfer *t)
{
	CURLcode code = curl_easy_perform(t->curl);

	if (code == CURLE_COULDNT_RESOLVE_HOST && SET(t, IPRESOLVE, (long)CURL_IPRESOLVE_V4))
		code = curl_easy_perform(t->curl);
	return (code);
}

static enum lookup_type
outcome(const struct transfer *t, CURLcode code, struct err *e)
{
	long status = 0;

	if (code == CURLE_OK) {
		(void)curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &status);
		err_set(e, "HTTP status %ld", status);
		return (status == STATUS_OK ? LOOKUP_BODY : LOOKUP_FAILED);
	}
	if (code == CURLE_WRITE_ERROR)
		err_set(e, "the response is larger than %zu bytes", t->body_max);
	else if (code == CURLE_UNSUPPORTED_PROTOCOL && !curl_shares_openssl())
		err_set(e, "https needs a libcurl that uses the same OpenSSL as natsd");
	else
		err_set(e, "%s", t->error[0] != '\0' ? t->error : curl_easy_strerror(code));
	return (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_URL_MALFORMAT ||
	    code == CURLE_OUT_OF_MEMORY || code == CURLE_FAILED_INIT ? LOOKUP_REFUSED : LOOKUP_FAILED);
}

enum lookup_type
http_fetch(const struct lookup_msg *rq, struct https *https, struct buf *out, struct err *e)
{
	struct transfer t = { .curl = curl_easy_init(), .https = https, .body = out,
		.body_max = lookup_body_max(rq->type) };
	bool ready = t.curl != NULL && set_request(&t, rq);
	enum lookup_type answer = outcome(&t, ready ? perform(&t) : CURLE_FAILED_INIT, e);

	curl_easy_cleanup(t.curl);
	curl_slist_free_all(t.headers);
	return (answer);
}
