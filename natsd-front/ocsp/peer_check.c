#include "config.h"

#include <stdio.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "common/text/base64.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/conn/handshake.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/event.h"
#include "natsd-front/ocsp/peer_check.h"
#include "natsd-front/tls/alert.h"
#include "natsd-front/worker/worker.h"

struct check {
	struct helper_job job; /* must be first, for casts */
	LIST_ENTRY(check) link;
	struct peer_checks *all;
	struct tls_handshake *hs;
	int depth; /* position in the chain of the certificate being checked; 0: the peer's own */
	uint8_t fingerprint[TLS_HASH_BYTES];
	bool was_revoked; /* an expired response in the cache says that it is revoked */
	struct ocsp_query *query;
	const char *reason; /* why the certificate at `depth` is invalid; NULL: no fault so far */
};

struct peer_checks {
	struct ocsp_network net;
	struct shared *shared;
	struct ocsp_cache *cache;
	LIST_HEAD(, check) checks;
	bool has_begun;
};

/* ---- back on the worker ---- */

static void
base64_json(struct json_out *j, const char *key, const uint8_t *bytes, size_t n)
{
	char *text = malloc(BASE64_STD_TEXT(n));

	if (text != NULL)
		json_kstr(j, key,
		    (struct str){ text, base64_encode_std(text, (struct str){ (const char *)bytes, n }) });
	free(text);
}

static void
name_json(struct json_out *j, const char *key, const X509_NAME *name)
{
	struct buf text = BUF_INIT(EVENT_MAX);

	tls_name_text(&text, name);
	json_kstr_oe(j, key, buf_str(&text));
	buf_free(&text);
}

static const char *
rejection(const struct tls_handshake *hs)
{
	return (hs->tls->expected_name == NULL ? "client not OCSP valid" : "server not OCSP valid");
}

static void
certificate_json(struct json_out *j, const char *key, const X509 *cert)
{
	uint8_t fingerprint[TLS_HASH_BYTES], *der = NULL;
	int n = i2d_X509(cert, &der);

	json_key(j, key);
	json_object_begin(j);
	name_json(j, "subject", X509_get_subject_name(cert));
	name_json(j, "issuer", X509_get_issuer_name(cert));
	if (X509_digest(cert, EVP_sha256(), fingerprint, NULL) == 1)
		base64_json(j, "fingerprint", fingerprint, sizeof(fingerprint));
	if (n > 0)
		base64_json(j, "raw", der, (size_t)n);
	json_object_end(j);
	OPENSSL_free(der);
}

static void
send_event(struct worker *w, const struct check *k, bool about_link)
{
	struct account *system = w->shared->accounts.system;
	struct buf body = BUF_INIT(EVENT_MAX);
	struct json_out j;
	char subject[128];

	snprintf(subject, sizeof(subject), "$SYS.SERVER.%s.OCSP.PEER.%s", w->settings->o.server_id,
	    about_link ? "LINK.INVALID" : "CONN.REJECT");
	if (!own_msg_wanted(w, system, str_of(subject)))
		return;
	event_begin_typed(&j, &body, w, about_link ? "io.nats.server.advisory.v1.ocsp_peer_link_invalid" :
	    "io.nats.server.advisory.v1.ocsp_peer_reject");
	if (about_link)
		certificate_json(&j, "link", sk_X509_value(k->hs->tls->path, k->depth));
	else
		json_kstr(&j, "kind", str_of(k->hs->kind));
	certificate_json(&j, "peer", sk_X509_value(k->hs->tls->path, 0));
	server_info(&j, &w->settings->o);
	json_kstr(&j, "reason", str_of(about_link ? k->reason : rejection(k->hs)));
	event_send(&j, w, system, subject);
}

static void
reject(struct tls_handshake *hs)
{
	hs->result = TLS_FAILED;
	tls_alert_bad_certificate(hs->tls, &hs->out);
	err_set(&hs->why, "%s", rejection(hs));
}

static void
on_done(struct helper_job *job, struct worker *w)
{
	struct check *k = (struct check *)job;

	if (k->reason != NULL) {
		send_event(w, k, true);
		send_event(w, k, false);
		reject(k->hs);
	}
	k->hs->job.done(&k->hs->job, w);
	free(k);
}

static void
on_drop(struct helper_job *job)
{
	struct check *k = (struct check *)job;

	ocsp_query_cancel(k->query);
	k->hs->job.drop(&k->hs->job);
	free(k);
}

/* ---- checking one certificate chain ---- */

static bool
is_excused(const struct check *k, const struct ocsp_result *r)
{
	const struct tls_ocsp_peer *o = &k->hs->ocsp;
	bool is_revoked = r->failure == NULL ? r->answer.status == V_OCSP_CERTSTATUS_REVOKED : k->was_revoked;

	return (o->warn_only || (!is_revoked && (k->hs->is_past || (!r->reached && o->allow_unreachable))));
}

/* Applies an OCSP result: moves on to the next certificate, or rejects the chain by setting
 * k->reason. */
static void
judge(struct check *k, const struct ocsp_result *r)
{
	const struct tls_ocsp_peer *o = &k->hs->ocsp;
	const char *problem = r->failure;
	bool excused = is_excused(k, r);
	char name[ERR_TEXT_MAX];

	if (problem == NULL && r->answer.status == V_OCSP_CERTSTATUS_REVOKED)
		problem = "Invalid OCSP response status: revoked";
	if (problem == NULL && r->answer.status != V_OCSP_CERTSTATUS_GOOD && !o->unknown_is_good)
		problem = "Invalid OCSP response status: unknown";
	if (problem != NULL) {
		tls_cert_text(sk_X509_value(k->hs->tls->path, k->depth), name, sizeof(name));
		log_warn("OCSP check of [%s]: %s%s", name, problem, excused ? "; allowed anyway" : "");
	}
	if (problem == NULL || excused)
		k->depth++;
	else
		k->reason = problem;
}

static void on_result(void *, const struct ocsp_result *);

/*
 * Checks the chain's certificate at k->depth for revocation, from the cache or by an OCSP query.
 * If no query can be started, the responder counts as reached, so that allow_unreachable does not
 * excuse the failure.
 */
static void
check_certificate(struct check *k)
{
	const struct tls_ocsp_peer *o = &k->hs->ocsp;
	struct ocsp_question q = { .cert = sk_X509_value(k->hs->tls->path, k->depth),
		.issuer = sk_X509_value(k->hs->tls->path, k->depth + 1), .url = "",
		.timeout_ns = o->timeout_ns, .skew_s = o->skew_ns / NS_PER_S,
		.ttl_s = o->ttl_ns / NS_PER_S, .done = on_result, .arg = k };
	const struct ocsp_answer *known;

	if (!ocsp_has_responder(q.cert))
		k->depth++;
	else if (X509_digest(q.cert, EVP_sha256(), k->fingerprint, NULL) != 1)
		k->reason = "out of memory";
	else if ((known = ocsp_cache_get(k->all->cache, k->fingerprint, &q,
	    &k->was_revoked)) != NULL)
		judge(k, &(struct ocsp_result){ .reached = true, .answer = *known });
	else if ((k->query = ocsp_query_start(&k->all->net, &q)) == NULL)
		judge(k, &(struct ocsp_result){ .reached = true, .failure = "No usable http responder" });
}

static void
proceed(struct check *k)
{
	while (k->query == NULL && k->reason == NULL && k->depth + 1 < sk_X509_num(k->hs->tls->path))
		check_certificate(k);
	if (k->query != NULL)
		return;
	LIST_REMOVE(k, link);
	helpers_return(k->all->shared->helpers, &k->job);
}

static void
on_result(void *arg, const struct ocsp_result *r)
{
	struct check *k = arg;

	k->query = NULL;
	if (r->failure == NULL)
		ocsp_cache_put(k->all->cache, k->fingerprint, r);
	judge(k, r);
	proceed(k);
}

void
peer_check(struct peer_checks *all, struct tls_handshake *hs)
{
	struct check *k = hs->tls->path == NULL ? NULL : malloc(sizeof(*k));

	if (k == NULL) {
		reject(hs);
		helpers_return(all->shared->helpers, &hs->job);
		return;
	}
	*k = (struct check){ .job = { .worker = hs->job.worker, .done = on_done, .drop = on_drop },
		.all = all, .hs = hs };
	LIST_INSERT_HEAD(&all->checks, k, link);
	if (all->has_begun)
		proceed(k);
}

/* ---- the set of all checks ---- */

struct peer_checks *
peer_checks_new(const struct ocsp_network *net, struct ocsp_cache *cache)
{
	struct peer_checks *all = malloc(sizeof(*all));

	if (all != NULL)
		*all = (struct peer_checks){ .net = *net, .shared = cache->shared, .cache = cache };
	return (all);
}

void
peer_checks_begin(struct peer_checks *all)
{
	if (all->has_begun)
		return;
	all->has_begun = true;
	for (struct check *k = LIST_FIRST(&all->checks), *next; k != NULL; k = next) {
		next = LIST_NEXT(k, link);
		proceed(k);
	}
}

void
peer_checks_free(struct peer_checks *all)
{
	if (all == NULL)
		return;
	for (struct check *k = LIST_FIRST(&all->checks), *next; k != NULL; k = next) {
		next = LIST_NEXT(k, link);
		on_drop(&k->job);
	}
	free(all);
}
