#include "config.h"

#include <sys/param.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/tls/chain.h"
#include "natsd-front/tls/context.h"
#include "natsd-front/tls/detach.h"
#include "natsd-front/tls/dial_staple.h"
#include "natsd-front/tls/key.h"
#include "natsd-front/tls/library.h"
#include "natsd-front/tls/session_ticket.h"
#include "natsd-front/tls/why.h"
#include "natsd-front/tls/tls.h"

struct own { /* a certificate that we show */
	X509 *leaf;
	STACK_OF(X509) *chain; /* behind it */
	struct tls_key *key;
	void *staple; /* NULL: none */
	size_t staple_len;
};

struct tls_context {
	_Atomic unsigned refs;
	SSL_CTX *ssl[TLS_USES];
	struct tls_tickets *tickets[TLS_USES];
	STACK_OF(X509) *anchors; /* of ca_file, when clients or servers are verified */
	struct anchor_hashes {
		uint8_t id[TLS_HASH_BYTES], whole[TLS_HASH_BYTES];
	} *anchor_hashes;
	bool verifies_clients;
	struct own *own; /* in the order of the file */
	size_t nown;
	pthread_mutex_t staples_lock;
	bool no_resumption; /* every connection has to show its chain */
};

static int make_one(struct tls_context *, enum tls_use, const struct tls_options *, struct err *);
static int offer(SSL_CTX *, const struct tls_options *, struct err *);
static int read_all(struct tls_context *, const struct tls_options *, struct err *);
static int present(struct tls_context *, SSL_CTX *, struct err *);
static int check_servers(struct tls_context *, SSL_CTX *, const struct tls_options *, struct err *);
static int demand(struct tls_context *, SSL_CTX *, const struct tls_options *, struct err *);

struct tls_context *
tls_context_new(const struct tls_options *o, struct err *e)
{
	struct tls_context *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		err_set(e, "no memory");
		return (NULL);
	}
	t->refs = 1;
	t->no_resumption = o->ocsp_peer.verify;
	pthread_mutex_init(&t->staples_lock, NULL);
	if (read_all(t, o, e) != 0 || make_one(t, TLS_CLIENTS, o, e) != 0 ||
	    make_one(t, TLS_MONITOR, o, e) != 0 || make_one(t, TLS_DIAL, o, e) != 0) {
		tls_context_release(t);
		return (NULL);
	}
	return (t);
}

struct tls_context *
tls_context_hold(struct tls_context *t)
{
	atomic_fetch_add_explicit(&t->refs, 1, memory_order_relaxed);
	return (t);
}

void
tls_context_release(struct tls_context *t)
{
	size_t i;

	if (t == NULL || atomic_fetch_sub(&t->refs, 1) != 1)
		return;
	for (i = 0; i < TLS_USES; i++) {
		SSL_CTX_free(t->ssl[i]);
		tls_tickets_free(t->tickets[i]);
	}
	sk_X509_pop_free(t->anchors, X509_free);
	free(t->anchor_hashes);
	for (i = 0; i < t->nown; i++) {
		X509_free(t->own[i].leaf);
		sk_X509_pop_free(t->own[i].chain, X509_free);
		OPENSSL_free(t->own[i].staple);
		tls_key_free(t->own[i].key);
	}
	pthread_mutex_destroy(&t->staples_lock);
	free(t->own);
	free(t);
}

SSL_CTX *
tls_context_ssl(const struct tls_context *t, enum tls_use use)
{
	return (t->ssl[use]);
}

static int
make_one(struct tls_context *t, enum tls_use use, const struct tls_options *o, struct err *e)
{
	SSL_CTX *ctx = t->ssl[use] = SSL_CTX_new(TLS_method());

	if (ctx == NULL)
		return (tls_library_error(e, "TLS"));
	SSL_CTX_set_security_level(ctx, TLS_SECURITY_LEVEL);
	SSL_CTX_set_options(ctx, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
	    SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
	SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
	    SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	if (use != TLS_DIAL && (t->tickets[use] = tls_tickets_new(ctx)) == NULL)
		return (err_set(e, "no memory"));
	if (use == TLS_CLIENTS)
		SSL_CTX_set_keylog_callback(ctx, tls_follow_secret);
	if (use == TLS_DIAL)
		dial_staple_prepare(ctx);
	if (offer(ctx, o, e) != 0 || present(t, ctx, e) != 0)
		return (-1);
	if (use == TLS_CLIENTS && (o->verify || o->verify_optional))
		return (demand(t, ctx, o, e));
	if (use == TLS_DIAL && !o->insecure)
		return (check_servers(t, ctx, o, e));
	return (0);
}

static int
offer(SSL_CTX *ctx, const struct tls_options *o, struct err *e)
{
	bool no12 = o->min_version >= 13 || (o->ciphers != NULL && o->ciphers[0] == '\0');

	if (SSL_CTX_set_min_proto_version(ctx, no12 ? TLS1_3_VERSION : TLS1_2_VERSION) != 1)
		return (tls_library_error(e, "TLS version"));
	if (!no12 && o->ciphers != NULL && SSL_CTX_set_cipher_list(ctx, o->ciphers) != 1)
		return (tls_library_error(e, "cipher suites"));
	if (o->suites != NULL && o->suites[0] != '\0' &&
	    SSL_CTX_set_ciphersuites(ctx, o->suites) != 1)
		return (tls_library_error(e, "cipher suites"));
	if (o->groups != NULL && o->groups[0] != '\0' && SSL_CTX_set1_groups_list(ctx, o->groups) != 1)
		return (tls_library_error(e, "curve preferences"));
	return (0);
}

/* ---- our certificates ---- */

/* The end of a PEM text is an error like any other in the queue. */
static bool
at_end(void)
{
	unsigned long code = ERR_peek_last_error();

	if (ERR_GET_LIB(code) != ERR_LIB_PEM || ERR_GET_REASON(code) != PEM_R_NO_START_LINE)
		return (false);
	ERR_clear_error();
	return (true);
}

static int
read_chain(STACK_OF(X509) *certs, BIO *in)
{
	X509 *cert;

	while ((cert = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL) {
		if (sk_X509_push(certs, cert) <= 0) {
			X509_free(cert);
			return (-1);
		}
	}
	return (at_end() ? 0 : -1);
}

static int
read_own(struct own *own, const char *cert_pem, struct err *e)
{
	BIO *in = BIO_new_mem_buf(cert_pem, -1);
	int rc = -1;

	own->chain = sk_X509_new_null();
	if (in != NULL && own->chain != NULL)
		own->leaf = PEM_read_bio_X509(in, NULL, NULL, NULL);
	if (own->leaf != NULL)
		rc = read_chain(own->chain, in);
	BIO_free(in);
	if (rc != 0)
		return (tls_library_error(e, "certificate"));
	own->key = tls_key_of(own->leaf, e);
	return (own->key == NULL ? -1 : 0);
}

static int
read_all(struct tls_context *t, const struct tls_options *o, struct err *e)
{
	size_t i;

	/* None is allowed: every handshake then fails. */
	if (o->cert_pem == NULL)
		return (0);
	if ((t->own = calloc(o->nmore + 1, sizeof(*t->own))) == NULL)
		return (err_set(e, "no memory"));
	t->nown = o->nmore + 1;
	if (read_own(&t->own[0], o->cert_pem, e) != 0)
		return (-1);
	for (i = 0; i < o->nmore; i++)
		if (read_own(&t->own[i + 1], o->more[i].cert_pem, e) != 0)
			return (-1);
	return (0);
}

/* Of several the first that bears the name asked for and that the client can verify; else the first
 * of all.  The library's callback within a handshake, which holds the context. */
static int
choose(SSL *ssl, void *context)
{
	const struct tls_context *t = context;
	const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
	const struct own *own = &t->own[0];
	size_t i;

	for (i = 0; i < t->nown; i++) {
		if (name != NULL && X509_check_host(t->own[i].leaf, name, 0, 0, NULL) != 1)
			continue;
		if (!tls_key_fits(t->own[i].key, ssl, t->own[i].leaf, t->own[i].chain))
			continue;
		own = &t->own[i];
		break;
	}
	return (tls_key_use(own->key, ssl, own->leaf, own->chain) == 0);
}

X509 *
tls_context_cert(const struct tls_context *t, size_t i)
{
	return (t == NULL || i >= t->nown ? NULL : t->own[i].leaf);
}

int
tls_context_staple(struct tls_context *t, size_t i, struct str der)
{
	void *copy = OPENSSL_memdup(der.p, der.n);

	if (copy == NULL)
		return (-1);
	pthread_mutex_lock(&t->staples_lock);
	OPENSSL_free(t->own[i].staple);
	t->own[i].staple = copy;
	t->own[i].staple_len = der.n;
	pthread_mutex_unlock(&t->staples_lock);
	return (0);
}

void *
tls_context_staple_copy(SSL *ssl, size_t *n)
{
	struct tls_context *t = NULL;
	void *copy = NULL;

	if (SSL_CTX_get_tlsext_status_arg(SSL_get_SSL_CTX(ssl), &t) != 1 || t == NULL)
		return (NULL);
	pthread_mutex_lock(&t->staples_lock);
	for (const struct own *own = t->own; own < t->own + t->nown && copy == NULL; own++)
		if (own->staple != NULL && own->leaf == SSL_get_certificate(ssl)) {
			copy = OPENSSL_memdup(own->staple, own->staple_len);
			*n = own->staple_len;
		}
	pthread_mutex_unlock(&t->staples_lock);
	return (copy);
}

/* The library's callback for a client that asks for the status of the chosen certificate. */
static int
send_staple(SSL *ssl, void *context)
{
	size_t n;
	void *copy = tls_context_staple_copy(ssl, &n);

	(void)context;
	if (copy == NULL)
		return (SSL_TLSEXT_ERR_NOACK);
	SSL_set_tlsext_status_ocsp_resp(ssl, copy, (long)n);
	return (SSL_TLSEXT_ERR_OK);
}

static int
present(struct tls_context *t, SSL_CTX *ctx, struct err *e)
{
	const struct own *own = t->own;

	if (t->nown == 0)
		return (0);
	if (SSL_CTX_use_certificate(ctx, own->leaf) != 1 ||
	    SSL_CTX_set1_chain(ctx, own->chain) != 1)
		return (tls_library_error(e, "certificate"));
	SSL_CTX_set_tlsext_status_cb(ctx, send_staple);
	SSL_CTX_set_tlsext_status_arg(ctx, t);
	if (t->nown > 1)
		SSL_CTX_set_cert_cb(ctx, choose, t);
	return (tls_key_install(own->key, ctx, e));
}

/* ---- the clients' certificates ---- */

const STACK_OF(X509) *
tls_context_anchors(const struct tls_context *t)
{
	return (t == NULL || !t->verifies_clients ? NULL : t->anchors);
}

bool
tls_context_has_anchor(const struct tls_context *t, const uint8_t *hash)
{
	for (int i = 0; i < sk_X509_num(tls_context_server_anchors(t)); i++)
		if (memcmp(t->anchor_hashes[i].id, hash, TLS_HASH_BYTES) == 0)
			return (true);
	return (false);
}

void
tls_context_rename_anchor(const struct tls_context *t, uint8_t *hash)
{
	for (int i = 0; i < sk_X509_num(tls_context_server_anchors(t)); i++)
		if (memcmp(t->anchor_hashes[i].whole, hash, TLS_HASH_BYTES) == 0)
			memcpy(hash, t->anchor_hashes[i].id, TLS_HASH_BYTES);
}

static int
hash_anchors(struct tls_context *t)
{
	if ((t->anchor_hashes = calloc((size_t)sk_X509_num(t->anchors) + 1, sizeof(*t->anchor_hashes))) == NULL)
		return (-1);
	for (int i = 0; i < sk_X509_num(t->anchors); i++)
		if (X509_digest(sk_X509_value(t->anchors, i), EVP_sha256(), t->anchor_hashes[i].whole, NULL) != 1 ||
		    tls_anchor_id(sk_X509_value(t->anchors, i), t->anchor_hashes[i].id) != 0)
			return (-1);
	return (0);
}

/* In the place of X509_verify_cert(), within a handshake, which holds the context. */
static int
verify(X509_STORE_CTX *store, void *context)
{
	SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
	const struct tls_context *t = context;
	int64_t seconds_left = 0;
	int error;

	error = tls_chain_verify(X509_STORE_CTX_get0_cert(store),
	    X509_STORE_CTX_get0_untrusted(store), t->anchors, false, &seconds_left,
	    &tls_of(ssl)->path);
	if (error == X509_V_OK && tls_peer_note(ssl, tls_of(ssl)->path, seconds_left, !t->no_resumption) != 0)
		error = X509_V_ERR_OUT_OF_MEM;
	X509_STORE_CTX_set_error(store, error);
	return (tls_why_unverified(error == X509_V_OK, store));
}

static int
trust(struct tls_context *t, STACK_OF(X509_NAME) *names, BIO *in)
{
	X509_NAME *name;

	if (read_chain(t->anchors, in) != 0)
		return (-1);
	for (int i = 0; i < sk_X509_num(t->anchors); i++) {
		name = X509_NAME_dup(X509_get_subject_name(sk_X509_value(t->anchors, i)));
		if (name == NULL || sk_X509_NAME_push(names, name) <= 0) {
			X509_NAME_free(name);
			return (-1);
		}
	}
	return (0);
}

static int
demand(struct tls_context *t, SSL_CTX *ctx, const struct tls_options *o, struct err *e)
{
	STACK_OF(X509_NAME) *names = sk_X509_NAME_new_null();
	BIO *in = o->ca_pem == NULL ? NULL : BIO_new_mem_buf(o->ca_pem, -1);
	int rc = 0;

	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | (o->verify ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
	    NULL);
	SSL_CTX_set_cert_verify_callback(ctx, verify, t);
	t->verifies_clients = true;
	t->anchors = sk_X509_new_null();
	if (names == NULL || t->anchors == NULL || (o->ca_pem != NULL && in == NULL))
		rc = err_set(e, "no memory");
	else if ((in != NULL && trust(t, names, in) != 0) || hash_anchors(t) != 0)
		rc = tls_library_error(e, "certificate authorities");
	BIO_free(in);
	if (rc != 0) {
		sk_X509_NAME_pop_free(names, X509_NAME_free);
		return (-1);
	}
	SSL_CTX_set_client_CA_list(ctx, names);
	return (0);
}

/* ---- the certificates of servers that we dial ---- */

const STACK_OF(X509) *
tls_context_server_anchors(const struct tls_context *t)
{
	return (t == NULL ? NULL : t->anchors);
}

static int64_t
seconds_to_expiry(const STACK_OF(X509) *path)
{
	int64_t least = INT32_MAX;
	int days, seconds;

	for (int i = 0; i < sk_X509_num(path); i++) {
		if (ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(sk_X509_value(path, i))) != 1)
			return (0);
		least = MIN(least, (int64_t)days * 86400 + seconds);
	}
	return (least);
}

static int
verify_server(X509_STORE_CTX *store, void *context)
{
	SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
	const struct tls_context *t = context;
	int error = tls_chain_verify_server(store, t->anchors, tls_of(ssl)->expected_name,
	    &tls_of(ssl)->path);

	if (error == X509_V_OK && tls_peer_note(ssl, tls_of(ssl)->path, seconds_to_expiry(tls_of(ssl)->path), false) != 0)
		error = X509_V_ERR_OUT_OF_MEM;
	X509_STORE_CTX_set_error(store, error);
	return (tls_why_unverified(error == X509_V_OK, store));
}

static int
check_servers(struct tls_context *t, SSL_CTX *ctx, const struct tls_options *o, struct err *e)
{
	BIO *in;
	int rc;

	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_cert_verify_callback(ctx, verify_server, t);
	if (t->anchors != NULL || o->ca_pem == NULL)
		return (0);
	t->anchors = sk_X509_new_null();
	in = BIO_new_mem_buf(o->ca_pem, -1);
	rc = t->anchors != NULL && in != NULL ? read_chain(t->anchors, in) : -1;
	BIO_free(in);
	return (rc == 0 && hash_anchors(t) == 0 ? 0 : tls_library_error(e, "certificate authorities"));
}
