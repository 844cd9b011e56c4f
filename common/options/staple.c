#include "config.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "common/options/staple.h"
#include "common/options/tls_options.h"

#define FEATURE_STATUS_REQUEST 5

bool
staple_demanded(const X509 *cert)
{
	TLS_FEATURE *all = X509_get_ext_d2i(cert, NID_tlsfeature, NULL, NULL);
	bool must = false;

	for (int i = 0; i < sk_ASN1_INTEGER_num(all); i++)
		must |= ASN1_INTEGER_get(sk_ASN1_INTEGER_value(all, i)) == FEATURE_STATUS_REQUEST;
	TLS_FEATURE_free(all);
	return (must);
}

bool
staple_needed(const struct options *o, const X509 *cert)
{
	return (o->ocsp == STAPLE_ALWAYS || (o->ocsp != STAPLE_NEVER && staple_demanded(cert)));
}

static bool
leaf_needs_staple(const struct options *o, const char *pem)
{
	BIO *in = pem == NULL ? NULL : BIO_new_mem_buf(pem, -1);
	X509 *leaf = in == NULL ? NULL : PEM_read_bio_X509(in, NULL, NULL, NULL);
	bool needs = leaf != NULL && staple_needed(o, leaf);

	X509_free(leaf);
	BIO_free(in);
	return (needs);
}

static bool
block_needs_staple(const struct options *o, const struct tls_options *tls)
{
	for (size_t i = 0; tls != NULL && i <= tls->nmore; i++)
		if (leaf_needs_staple(o, i == 0 ? tls->cert_pem : tls->more[i - 1].cert_pem))
			return (true);
	return (false);
}

bool
options_need_staples(const struct options *o)
{
	for (enum listener_id id = 0; id < LISTENER_COUNT; id++)
		if (id != LISTENER_LEAF && block_needs_staple(o, options_listener(o, id).tls))
			return (true);
	for (size_t i = 0; i < o->gateways.n; i++)
		if (block_needs_staple(o, o->gateways.at[i].tls))
			return (true);
	return (false);
}

bool
options_keep_ocsp(const struct options *o)
{
	return (options_cache_peers(o) || options_need_staples(o));
}
