#include "config.h"

#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/text/base64.h"
#include "natsd-front/ocsp/query.h"

#define REQUEST_MAX 256u
#define UNPARSABLE "Failed OCSP response parse"

struct ocsp_query {
	struct ocsp_network net;
	struct ocsp_question q;
	STACK_OF(OPENSSL_STRING) *urls;
	int attempts;
	struct lookup *fetch;
	bool reached;
	size_t request_len;
	uint8_t request[REQUEST_MAX];
};

bool
ocsp_has_responder(X509 *cert)
{
	STACK_OF(OPENSSL_STRING) *urls = X509_get1_ocsp(cert);
	bool found = false;

	for (int i = 0; i < sk_OPENSSL_STRING_num(urls); i++)
		found |= strncasecmp(sk_OPENSSL_STRING_value(urls, i), "http", 4) == 0;
	X509_email_free(urls);
	return (found);
}

bool
ocsp_answer_current(const struct ocsp_answer *a, int64_t skew_s, int64_t ttl_s)
{
	int64_t now = time(NULL), end = a->next_update != 0 ? a->next_update : a->this_update + ttl_s;

	return (a->this_update <= now + skew_s && end >= now - skew_s);
}

/* ---- the response ---- */

/* A responder may identify the certificate with another digest than we did. */
static bool
find_answer(OCSP_BASICRESP *basic, const struct ocsp_question *q, struct ocsp_answer *a)
{
	const EVP_MD *const digests[] = { EVP_sha1(), EVP_sha256(), EVP_sha384(), EVP_sha512() };
	bool found = false;

	for (size_t i = 0; i < 4 && !found; i++) {
		OCSP_CERTID *id = OCSP_cert_to_id(digests[i], q->cert, q->issuer);

		found = id != NULL &&
		    ocsp_answer_read(OCSP_resp_get0(basic, OCSP_resp_find(basic, id, -1)), a);
		OCSP_CERTID_free(id);
	}
	return (found);
}

static bool
is_authorized(OCSP_BASICRESP *basic, X509 *issuer)
{
	STACK_OF(X509) *signers = sk_X509_new_null();
	X509_STORE *store = X509_STORE_new();
	bool ok = signers != NULL && store != NULL && sk_X509_push(signers, issuer) > 0 &&
	    X509_STORE_add_cert(store, issuer) == 1 &&
	    OCSP_basic_verify(basic, signers, store, OCSP_PARTIAL_CHAIN | OCSP_NOEXPLICIT) == 1;

	X509_STORE_free(store);
	sk_X509_free(signers);
	return (ok);
}

const char *
ocsp_response_verify(struct str der, const struct ocsp_question *q, struct ocsp_answer *a)
{
	const unsigned char *at = (const unsigned char *)der.p;
	OCSP_RESPONSE *response = d2i_OCSP_RESPONSE(NULL, &at, (long)der.n);
	OCSP_BASICRESP *basic = NULL;
	const char *failure = NULL;

	if (response == NULL || OCSP_response_status(response) != OCSP_RESPONSE_STATUS_SUCCESSFUL ||
	    (basic = OCSP_response_get1_basic(response)) == NULL || !find_answer(basic, q, a))
		failure = UNPARSABLE;
	else if (!is_authorized(basic, q->issuer))
		failure = "Invalid OCSP response delegation";
	OCSP_BASICRESP_free(basic);
	OCSP_RESPONSE_free(response);
	ERR_clear_error();
	return (failure);
}

/* ---- the request ---- */

static bool
encode_request(struct ocsp_query *query)
{
	OCSP_CERTID *id = OCSP_cert_to_id(EVP_sha1(), query->q.cert, query->q.issuer);
	OCSP_REQUEST *request = OCSP_REQUEST_new();
	unsigned char *at = query->request;
	int n = 0;

	if (id == NULL || request == NULL || OCSP_request_add0_id(request, id) == NULL)
		OCSP_CERTID_free(id);
	else if (i2d_OCSP_REQUEST(request, NULL) <= (int)REQUEST_MAX)
		n = i2d_OCSP_REQUEST(request, &at);
	OCSP_REQUEST_free(request);
	query->request_len = (size_t)n;
	return (n > 0);
}

/* A GET has the request in its path, as percent-encoded base64.  0; -1: too long. */
static int
add_get_url(struct buf *url, struct str responder, struct str der)
{
	char text[BASE64_STD_TEXT(REQUEST_MAX)];
	size_t n = base64_encode_std(text, der);
	int rc;

	responder.n -= responder.n > 0 && responder.p[responder.n - 1] == '/';
	rc = buf_addf(url, STR_FMT "/", STR_ARG(responder));
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = buf_addf(url, strchr("+/=", text[i]) != NULL ? "%%%02X" : "%c", text[i]);
	return (rc);
}

static void on_fetched(void *, const struct lookup_result *);

static struct lookup *
ask(struct ocsp_query *query, struct str responder, bool post)
{
	struct lookup_request rq = { .type = LOOKUP_OCSP, .text = responder,
		.data = { (const char *)query->request, query->request_len },
		.timeout_ns = query->q.timeout_ns, .done = on_fetched, .arg = query };
	struct buf url = BUF_INIT(LOOKUP_URL_MAX);
	struct lookup *started = NULL;

	if (post)
		return (lookup_start(query->net.http, &rq, NULL));
	if (add_get_url(&url, responder, rq.data) == 0) {
		rq.text = buf_str(&url);
		rq.data = STR_NONE;
		started = lookup_start(query->net.http, &rq, NULL);
	}
	buf_free(&url);
	return (started);
}

/* False: all responders and methods have been tried. */
static bool
try_next(struct ocsp_query *query)
{
	const struct ocsp_question *q = &query->q;
	int methods = q->post ? 2 : 1, n = q->url[0] != '\0' ? 1 : sk_OPENSSL_STRING_num(query->urls);

	for (; query->fetch == NULL && query->attempts < n * methods; query->attempts++) {
		const char *url = q->url[0] != '\0' ? q->url :
		    sk_OPENSSL_STRING_value(query->urls, query->attempts / methods);

		query->fetch = ask(query, str_of(url), q->post && query->attempts % 2 == 0);
	}
	return (query->fetch != NULL);
}

static void
on_fetched(void *arg, const struct lookup_result *fetched)
{
	struct ocsp_result r = { .failure = "Failed OCSP response fetch", .der = fetched->data };
	struct ocsp_query *query = arg;

	query->fetch = NULL;
	query->reached |= fetched->failure == NULL || fetched->untried;
	if (fetched->failure == NULL)
		r.failure = ocsp_response_verify(r.der, &query->q, &r.answer);
	else
		log_debug("OCSP request failed: %s", fetched->failure);
	if (r.failure == NULL && !ocsp_answer_current(&r.answer, query->q.skew_s, query->q.ttl_s))
		r.failure = "OCSP response not in effectivity window";
	if (r.failure != NULL && try_next(query))
		return;
	r.reached = query->reached;
	query->q.done(query->q.arg, &r);
	ocsp_query_cancel(query);
}

struct ocsp_query *
ocsp_query_start(const struct ocsp_network *net, const struct ocsp_question *q)
{
	struct ocsp_query *query = malloc(sizeof(*query));

	if (query == NULL)
		return (NULL);
	*query = (struct ocsp_query){ .net = *net, .q = *q, .urls = X509_get1_ocsp(q->cert) };
	if (encode_request(query) && try_next(query))
		return (query);
	ocsp_query_cancel(query);
	return (NULL);
}

void
ocsp_query_cancel(struct ocsp_query *query)
{
	if (query == NULL)
		return;
	lookup_cancel(query->fetch);
	X509_email_free(query->urls);
	free(query);
}
