#include "config.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

#include "common/tls/chain.h"

#define ISSUERS_TRIED_MAX 100 /* bounds the work and the depth of the search */
#define RSA_BITS_MIN 1024
#define RSA_BITS_MAX 8192 /* limit for keys that the peer sends: larger ones are slow to check */
#define DAY_SECONDS 86400

struct search {
	const STACK_OF(X509) *shown, *anchors;
	STACK_OF(X509) *path; /* the leaf first; borrowed certificates */
	uint32_t usage;
	bool ignores_dates;
	int tried;
	int error; /* X509_V_ERR_* code with which the last certificate tried was rejected */
};

static bool
fail(struct search *s, int error)
{
	s->error = error;
	return (false);
}

static bool
contains(const STACK_OF(X509) *certs, const X509 *cert)
{
	for (int i = 0; i < sk_X509_num(certs); i++)
		if (X509_cmp(sk_X509_value(certs, i), cert) == 0)
			return (true);
	return (false);
}

/* ---- one certificate ---- */

static bool
is_understood(const ASN1_OBJECT *extension)
{
	switch (OBJ_obj2nid(extension)) {
	case NID_basic_constraints:
	case NID_certificate_policies:
	case NID_crl_distribution_points:
	case NID_ext_key_usage:
	case NID_inhibit_any_policy:
	case NID_key_usage:
	case NID_name_constraints:
	case NID_policy_constraints:
	case NID_policy_mappings:
	case NID_subject_alt_name:
		return (true);
	default:
		return (false);
	}
}

static bool
key_is_usable(const EVP_PKEY *key, bool anchor)
{
	char curve[64];
	int nid;

	switch (key == NULL ? EVP_PKEY_NONE : EVP_PKEY_get_base_id(key)) {
	case EVP_PKEY_RSA:
		return (EVP_PKEY_get_bits(key) >= RSA_BITS_MIN &&
		    (anchor || EVP_PKEY_get_bits(key) <= RSA_BITS_MAX));
	case EVP_PKEY_EC:
		if (EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) != 1)
			return (false);
		nid = OBJ_sn2nid(curve);
		return (nid == NID_secp224r1 || nid == NID_X9_62_prime256v1 ||
		    nid == NID_secp384r1 || nid == NID_secp521r1);
	case EVP_PKEY_ED25519:
		return (true);
	default:
		return (false);
	}
}

static bool
is_valid(struct search *s, X509 *cert, bool anchor)
{
	time_t now = time(NULL);
	int begins = ASN1_TIME_cmp_time_t(X509_get0_notBefore(cert), now);

	if ((X509_get_extension_flags(cert) & EXFLAG_INVALID) != 0 ||
	    ASN1_STRING_type(X509_get0_serialNumber(cert)) == V_ASN1_NEG_INTEGER)
		return (fail(s, X509_V_ERR_CERT_REJECTED));
	for (int i = 0; i < X509_get_ext_count(cert); i++)
		if (X509_EXTENSION_get_critical(X509_get_ext(cert, i)) &&
		    !is_understood(X509_EXTENSION_get_object(X509_get_ext(cert, i))))
			return (fail(s, X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION));
	if (!s->ignores_dates && begins != -1 && begins != 0) /* -2: the time is malformed */
		return (fail(s, X509_V_ERR_CERT_NOT_YET_VALID));
	if (!s->ignores_dates && ASN1_TIME_cmp_time_t(X509_get0_notAfter(cert), now) <= 0)
		return (fail(s, X509_V_ERR_CERT_HAS_EXPIRED));
	if ((X509_get_extended_key_usage(cert) & (s->usage | XKU_ANYEKU)) == 0)
		return (fail(s, X509_V_ERR_INVALID_PURPOSE));
	if (!key_is_usable(X509_get0_pubkey(cert), anchor))
		return (fail(s, X509_V_ERR_CERT_REJECTED));
	return (true);
}

/* ---- an issuer and the path below it ---- */

/* Compares the names byte for byte; X509_NAME_cmp() would ignore case and string types. */
static bool
names_issuer(const X509 *cert, const X509 *issuer)
{
	const unsigned char *a, *b;
	size_t a_len, b_len;

	return (X509_NAME_get0_der(X509_get_issuer_name(cert), &a, &a_len) == 1 &&
	    X509_NAME_get0_der(X509_get_subject_name(issuer), &b, &b_len) == 1 && a_len == b_len &&
	    memcmp(a, b, a_len) == 0);
}

/* A version 1 certificate has no extension to mark it as a CA, so it may sign only as a trust
 * anchor. */
static bool
is_authority(X509 *cert, bool anchor)
{
	uint32_t flags = X509_get_extension_flags(cert);

	return (((flags & EXFLAG_CA) != 0 || (anchor && (flags & EXFLAG_V1) != 0)) &&
	    (X509_get_key_usage(cert) & KU_KEY_CERT_SIGN) != 0);
}

static bool
is_signed_by(X509 *cert, const X509 *issuer)
{
	int digest, algorithm;

	if (X509_get_signature_info(cert, &digest, &algorithm, NULL, NULL) != 1)
		return (false);
	if (digest != NID_sha256 && digest != NID_sha384 && digest != NID_sha512 &&
	    algorithm != NID_ED25519)
		return (false);
	return (X509_verify(cert, X509_get0_pubkey(issuer)) == 1);
}

static bool
permits_names(struct search *s, int depth)
{
	const X509 *issuer = sk_X509_value(s->path, depth);
	int critical, error = X509_V_OK;
	NAME_CONSTRAINTS *names = X509_get_ext_d2i(issuer, NID_name_constraints, &critical, NULL);

	if (names == NULL) /* `critical` is -1 if the extension is absent, rather than invalid */
		return (critical == -1 || fail(s, X509_V_ERR_INVALID_EXTENSION));
	for (int i = 0; i < depth && error == X509_V_OK; i++)
		error = NAME_CONSTRAINTS_check(sk_X509_value(s->path, i), names);
	NAME_CONSTRAINTS_free(names);
	return (error == X509_V_OK || fail(s, error));
}

static bool
extends_path(struct search *s, X509 *issuer, bool anchor)
{
	int intermediates = sk_X509_num(s->path) - 1;
	X509 *last = sk_X509_value(s->path, intermediates);

	if (!names_issuer(last, issuer) || contains(s->path, issuer))
		return (false);
	if (++s->tried > ISSUERS_TRIED_MAX)
		return (fail(s, X509_V_ERR_CERT_CHAIN_TOO_LONG));
	if (!is_valid(s, issuer, anchor) || !is_authority(issuer, anchor) ||
	    !is_signed_by(last, issuer))
		return (false);
	if (X509_get_pathlen(issuer) >= 0 && intermediates > X509_get_pathlen(issuer))
		return (fail(s, X509_V_ERR_PATH_LENGTH_EXCEEDED));
	return (true);
}

/* ---- the search ---- */

/* Checks the X.509 certificate policies of the path.  Any policy is accepted, but a CA may require
 * that there is one. */
static bool
meets_policies(struct search *s)
{
	STACK_OF(ASN1_OBJECT) *any = sk_ASN1_OBJECT_new_null();
	X509_POLICY_TREE *tree = NULL;
	int demanded;
	bool met;

	met = any != NULL && sk_ASN1_OBJECT_push(any, OBJ_nid2obj(NID_any_policy)) > 0 &&
	    X509_policy_check(&tree, &demanded, s->path, any, 0) == X509_PCY_TREE_VALID;
	X509_policy_tree_free(tree);
	sk_ASN1_OBJECT_free(any);
	return (met || fail(s, X509_V_ERR_NO_EXPLICIT_POLICY));
}

/* Checks the name constraints and policies of the certificate path.  That can be slow, so it is
 * done only once the path ends in a trusted certificate. */
static bool
meets_constraints(struct search *s)
{
	for (int i = 1; i < sk_X509_num(s->path); i++)
		if (!permits_names(s, i))
			return (false);
	return (meets_policies(s));
}

/*
 * Extends the certificate path with issuers until it ends in a trusted certificate (anchor), and
 * returns whether it does.  Searches depth first, trying anchors before the peer's intermediates.
 */
static bool
complete_path(struct search *s)
{
	int anchors = sk_X509_num(s->anchors);

	for (int i = 0; i < anchors + sk_X509_num(s->shown); i++) {
		bool anchor = i < anchors;
		X509 *issuer = anchor ? sk_X509_value(s->anchors, i)
				      : sk_X509_value(s->shown, i - anchors);

		if (!extends_path(s, issuer, anchor))
			continue;
		if (sk_X509_push(s->path, issuer) <= 0)
			return (fail(s, X509_V_ERR_OUT_OF_MEM));
		if (anchor ? meets_constraints(s) : complete_path(s))
			return (true);
		(void)sk_X509_pop(s->path);
	}
	return (false);
}

static int64_t
time_left(const STACK_OF(X509) *path)
{
	int64_t least = INT64_MAX, left;
	int days, seconds;

	for (int i = 0; i < sk_X509_num(path); i++) {
		const ASN1_TIME *end = X509_get0_notAfter(sk_X509_value(path, i));

		if (ASN1_TIME_diff(&days, &seconds, NULL, end) != 1)
			return (0);
		left = (int64_t)days * DAY_SECONDS + seconds;
		least = left < least ? left : least;
	}
	return (least);
}

int
tls_chain_verify(X509 *leaf, const STACK_OF(X509) *shown, const STACK_OF(X509) *anchors,
    bool of_server, int64_t *seconds_left, STACK_OF(X509) **path)
{
	struct search s = { .shown = shown, .anchors = anchors, .path = sk_X509_new_null(),
		.usage = of_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT, .ignores_dates = seconds_left == NULL,
		.error = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT };

	/* Errors from issuers that are tried and rejected must not fail the handshake. */
	ERR_set_mark();
	if (s.path == NULL || sk_X509_push(s.path, leaf) <= 0) {
		s.error = X509_V_ERR_OUT_OF_MEM;
	} else if (is_valid(&s, leaf, false) && (contains(anchors, leaf) || complete_path(&s))) {
		*path = X509_chain_up_ref(s.path);
		s.error = *path != NULL ? X509_V_OK : X509_V_ERR_OUT_OF_MEM;
		if (seconds_left != NULL)
			*seconds_left = time_left(s.path);
	}
	ERR_pop_to_mark();
	sk_X509_free(s.path);
	return (s.error);
}

static bool
bears_name(X509 *cert, const char *name)
{
	int address = X509_check_ip_asc(cert, name, 0); /* -2: the name is no address */

	return (address == 1 || (address == -2 && X509_check_host(cert, name, 0,
	    X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1));
}

int
tls_chain_verify_server(X509_STORE_CTX *store, const STACK_OF(X509) *anchors, const char *name,
    STACK_OF(X509) **path)
{
	X509 *cert = X509_STORE_CTX_get0_cert(store);
	int64_t seconds_left;

	if (!bears_name(cert, name))
		return (X509_V_ERR_HOSTNAME_MISMATCH);
	return (tls_chain_verify(cert, X509_STORE_CTX_get0_untrusted(store), anchors, true,
	    &seconds_left, path));
}

int
tls_chain_verify_again(X509 *leaf, const STACK_OF(X509) *shown, const STACK_OF(X509) *anchors,
    const char *server, STACK_OF(X509) **path)
{
	if (server != NULL && !bears_name(leaf, server))
		return (X509_V_ERR_HOSTNAME_MISMATCH);
	return (tls_chain_verify(leaf, shown, anchors, server != NULL, NULL, path));
}
