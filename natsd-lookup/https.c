#include "config.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/tls/chain.h"
#include "common/tls/key_provider.h"
#include "natsd-lookup/https.h"

struct https {
	unsigned refs;
	X509 *leaf; /* NULL: we show no certificate */
	STACK_OF(X509) *chain;
	EVP_PKEY *key;
	char *authorities;
	pthread_mutex_t lock;	 /* of the next */
	STACK_OF(X509) *anchors; /* NULL: not parsed yet, which is slow and rarely needed */
};

/* Skips certificates that do not parse.  NULL: no memory. */
static STACK_OF(X509) *
parse_certificates(const char *pem)
{
	STACK_OF(X509) *certs = sk_X509_new_null();
	BIO *in = BIO_new_mem_buf(pem, -1);
	bool ok = certs != NULL && in != NULL;
	X509 *cert;

	ERR_set_mark();
	while (ok && !BIO_eof(in))
		if ((cert = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL &&
		    !(ok = sk_X509_push(certs, cert) > 0))
			X509_free(cert);
	ERR_pop_to_mark();
	BIO_free(in);
	if (ok)
		return (certs);
	sk_X509_pop_free(certs, X509_free);
	return (NULL);
}

struct https *
https_new(const char *authorities, const char *cert, struct err *e)
{
	struct https *h = malloc(sizeof(*h));

	err_set(e, "out of memory");
	if (h == NULL)
		return (NULL);
	*h = (struct https){ .refs = 1, .authorities = strdup(authorities),
		.chain = parse_certificates(cert) };
	pthread_mutex_init(&h->lock, NULL);
	if (h->chain != NULL && (h->leaf = sk_X509_shift(h->chain)) != NULL &&
	    (h->key = key_provider_wrap(X509_get0_pubkey(h->leaf))) == NULL)
		err_set(e, "resolver_tls: unsupported type of key");
	else if (h->authorities != NULL && h->chain != NULL)
		return (h);
	https_release(h);
	return (NULL);
}

struct https *
https_hold(struct https *h)
{
	h->refs++;
	return (h);
}

void
https_release(struct https *h)
{
	if (h == NULL || --h->refs > 0)
		return;
	X509_free(h->leaf);
	sk_X509_pop_free(h->chain, X509_free);
	sk_X509_pop_free(h->anchors, X509_free);
	EVP_PKEY_free(h->key);
	pthread_mutex_destroy(&h->lock);
	free(h->authorities);
	free(h);
}

int
https_prepare(const struct https *h, SSL_CTX *ctx)
{
	SSL_CTX_set_security_level(ctx, TLS_SECURITY_LEVEL);
	/* A body may end where the server closes TCP.  It is signed, so a truncation is noticed. */
	SSL_CTX_set_options(ctx, SSL_OP_IGNORE_UNEXPECTED_EOF);
	if (SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) != 1)
		return (-1);
	if (h->leaf == NULL)
		return (0);
	return (SSL_CTX_use_certificate(ctx, h->leaf) == 1 && SSL_CTX_set1_chain(ctx, h->chain) == 1 &&
	    SSL_CTX_use_PrivateKey(ctx, h->key) == 1 ? 0 : -1);
}

int
https_verify(struct https *h, X509_STORE_CTX *store, const char *host)
{
	STACK_OF(X509) *anchors, *path = NULL;
	int error;

	pthread_mutex_lock(&h->lock);
	if (h->anchors == NULL)
		h->anchors = parse_certificates(h->authorities);
	anchors = h->anchors;
	pthread_mutex_unlock(&h->lock);
	if (anchors == NULL)
		return (X509_V_ERR_OUT_OF_MEM);
	error = tls_chain_verify_server(store, anchors, host, &path);
	sk_X509_pop_free(path, X509_free);
	return (error);
}
