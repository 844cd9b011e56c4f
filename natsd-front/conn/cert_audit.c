#include "config.h"

#include "natsd-front/conn/cert_audit.h"

#include <openssl/x509.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/conn/login_audit.h"
#include "natsd-front/conn/conn_image.h"
#include "natsd-front/conn/handshake.h"

struct cert_audit {
	/*
	 * A dummy TLS handshake, since the revocation check (ocsp/peer_check.h) only takes
	 * handshakes.  In hs.tls only `path` and `expected_name` are set.  Must be first, for
	 * casts.
	 */
	struct tls_handshake hs;
	struct tls_ocsp_peer ocsp;
	void (*done)(struct worker *, struct handle, bool);
	/* the peer's certificate and its intermediates; both point into der[] */
	struct str leaf, issuers;
	char der[];
};

bool
cert_audit_is_needed(const struct conn *c)
{
	struct tls_terms terms = conn_tls_terms(c);

	if (c->tls == NULL || c->tls->peer == NULL || terms.options == NULL)
		return (false);
	return ((c->flags & CONN_DIALLED) != 0 ? !terms.options->insecure : tls_context_anchors(terms.context) != NULL);
}

static void
verify_chain(struct helper_job *job)
{
	struct cert_audit *a = (struct cert_audit *)job;
	const char *server = a->hs.tls->expected_name;
	const STACK_OF(X509) *anchors = (server != NULL ? tls_context_server_anchors : tls_context_anchors)(a->hs.context);
	int error = tls_peer_verify(a->leaf, a->issuers, server, anchors, &a->hs.tls->path);

	a->hs.result = error == X509_V_OK ? TLS_OK : TLS_FAILED;
	err_set(&a->hs.why, "%s", X509_verify_cert_error_string(error));
}

static void
drop(struct helper_job *job)
{
	tls_handshake_free((struct tls_handshake *)job, false, NULL);
}

/* Passes the job to the main thread for an OCSP check, if one is due.  True: it was passed, and
 * on_back() will be called again. */
static bool
check_revocation(struct cert_audit *a, struct worker *w)
{
	struct local_ocsp m = { .handshake = &a->hs };

	if (a->hs.result != TLS_OK || !a->ocsp.verify || a->hs.ocsp.verify)
		return (false);
	a->hs.ocsp = a->ocsp;
	return (local_say(&w->main, LOCAL_OCSP, &m, sizeof(m)));
}

static void
on_back(struct helper_job *job, struct worker *w)
{
	struct cert_audit *a = (struct cert_audit *)job;
	const struct conn *c = login_audit_conn(w);

	if (c != NULL && check_revocation(a, w))
		return;
	if (c != NULL && a->hs.result != TLS_OK)
		conn_log(c, LOG_LVL_ERROR, "TLS %s certificate error: %s", a->hs.tls->expected_name != NULL ? "server" : "client", a->hs.why.text);
	a->done(w, job->conn, a->hs.result == TLS_OK);
	drop(job);
}

static struct str
copy_to(char *to, struct str from)
{
	return ((struct str){ from.n == 0 ? to : memcpy(to, from.p, from.n), from.n });
}

bool
cert_audit_start(const struct conn *c, void (*done)(struct worker *, struct handle, bool))
{
	const struct tls_peer *peer = c->tls->peer;
	struct tls_terms terms = conn_tls_terms(c);
	const char *server = c->tls->expected_name;
	struct cert_audit *a = calloc(1, sizeof(*a) + peer->leaf.n + peer->issuers.n);

	if (a == NULL || terms.context == NULL || (a->hs.tls = calloc(1, sizeof(*a->hs.tls))) == NULL) {
		free(a);
		return (false);
	}
	a->hs.job = (struct helper_job){ .class = HELPER_QUICK, .conn = c->handle, .worker = (uint16_t)c->worker->index,
		.is_never_refused = true, .work = verify_chain, .done = on_back, .drop = drop };
	a->hs.context = tls_context_hold(terms.context);
	a->hs.kind = c->kind->name;
	a->hs.is_past = true;
	a->ocsp = terms.options->ocsp_peer;
	a->done = done;
	a->leaf = copy_to(a->der, peer->leaf);
	a->issuers = copy_to(a->der + peer->leaf.n, peer->issuers);
	if ((server == NULL || (a->hs.tls->expected_name = strdup(server)) != NULL) &&
	    helpers_submit(c->worker->shared->helpers, &a->hs.job))
		return (true);
	drop(&a->hs.job);
	return (false);
}
