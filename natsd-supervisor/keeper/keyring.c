#include "config.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>

#include "common/base/mono.h"
#include "natsd-supervisor/keeper/keyring.h"

#define GRACE_MS 60000
#define NEVER ((struct mono){ INT64_MAX })

struct key {
	struct key_id id;
	EVP_PKEY *pkey;
	struct mono expires;
	struct mono lent_until; /* 0: it never was lent */
};

/* ---- the keys ---- */

static struct str
name_of(const struct key_id *id)
{
	return ((struct str){ (const char *)id->bytes, sizeof(id->bytes) });
}

static int
add_key(struct keyring *ring, EVP_PKEY *pkey)
{
	struct key fresh = { .pkey = pkey, .expires = NEVER }, *key;

	if (key_id_of(pkey, &fresh.id) != 0)
		return (-1);
	if ((key = name_list_find(&ring->keys, name_of(&fresh.id))) != NULL) {
		key->expires = NEVER;
		return (0);
	}
	if ((key = malloc(sizeof(*key))) == NULL)
		return (-1);
	*key = fresh;
	if (name_list_add(&ring->keys, name_of(&key->id), key) != 0) {
		free(key);
		return (-1);
	}
	EVP_PKEY_up_ref(pkey);
	return (0);
}

/* As in the supervisor's check of the file, the contents decide the format, not the label. */
static int
read_key(struct keyring *ring, BIO *in)
{
	char *label = NULL, *header = NULL;
	unsigned char *der = NULL;
	EVP_PKEY *pkey = NULL;
	long n = 0;
	int rc;

	if (PEM_read_bio(in, &label, &header, &der, &n) == 1)
		pkey = d2i_AutoPrivateKey(NULL, &(const unsigned char *){ der }, n);
	rc = pkey == NULL ? -1 : add_key(ring, pkey);
	EVP_PKEY_free(pkey);
	OPENSSL_clear_free(der, (size_t)n);
	OPENSSL_free(header);
	OPENSSL_free(label);
	return (rc);
}

int
keyring_load(struct keyring *ring, const char *pem, struct err *e)
{
	struct mono grace = mono_add_ms(mono_now(), GRACE_MS);
	BIO *in = BIO_new_mem_buf(pem, -1);
	int rc = in == NULL ? -1 : 0;
	struct key *key;

	pthread_mutex_lock(&ring->lock);
	NAME_LIST_FOREACH(key, &ring->keys) {
		if (mono_before(grace, key->expires))
			key->expires = grace;
		if (mono_before(grace, key->lent_until))
			key->lent_until = grace;
	}
	while (rc == 0 && !BIO_eof(in))
		rc = read_key(ring, in);
	pthread_mutex_unlock(&ring->lock);
	BIO_free(in);
	ERR_clear_error();
	return (rc == 0 ? 0 : err_set(e, "an unsupported TLS private key, or out of memory"));
}

void
keyring_lend(struct keyring *ring, const char *cert_pem)
{
	BIO *in = BIO_new_mem_buf(cert_pem, -1);
	X509 *cert = in == NULL ? NULL : PEM_read_bio_X509(in, NULL, NULL, NULL);
	struct key_id id;
	struct key *key;

	pthread_mutex_lock(&ring->lock);
	if (cert != NULL && key_id_of(X509_get0_pubkey(cert), &id) == 0 &&
	    (key = name_list_find(&ring->keys, name_of(&id))) != NULL)
		key->lent_until = NEVER;
	pthread_mutex_unlock(&ring->lock);
	X509_free(cert);
	BIO_free(in);
	ERR_clear_error();
}

static void
expire_until(struct keyring *ring, struct mono time)
{
	pthread_mutex_lock(&ring->lock);
	for (uint32_t n = ring->keys.count; n > 0; n--) {
		struct key *key = ring->keys.at[n - 1].item;

		if (mono_before(time, key->expires))
			continue;
		name_list_remove(&ring->keys, name_of(&key->id));
		EVP_PKEY_free(key->pkey);
		free(key);
	}
	pthread_mutex_unlock(&ring->lock);
}

void
keyring_expire(struct keyring *ring)
{
	expire_until(ring, mono_now());
}

void
keyring_free(struct keyring *ring)
{
	expire_until(ring, NEVER);
}

static bool
may_use(const struct key *key, enum role asker, enum key_operation operation)
{
	return (asker == ROLE_FRONT ||
	    (operation != KEY_DECRYPT && mono_before(mono_now(), key->lent_until)));
}

/* Returns a new reference, or NULL. */
static EVP_PKEY *
hold_key(struct keyring *ring, enum role asker, const struct key_op *op)
{
	const struct key *key;
	EVP_PKEY *pkey = NULL;

	pthread_mutex_lock(&ring->lock);
	key = name_list_find(&ring->keys, name_of(&op->key));
	if (key != NULL && may_use(key, asker, op->operation) && EVP_PKEY_up_ref(key->pkey) == 1)
		pkey = key->pkey;
	pthread_mutex_unlock(&ring->lock);
	return (pkey);
}

/* ---- the operations ---- */

static bool
use_pss(EVP_PKEY_CTX *ctx)
{
	return (EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) == 1 &&
	    EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, RSA_PSS_SALTLEN_DIGEST) == 1);
}

static size_t
sign_digest(EVP_PKEY *pkey, const struct key_op *op, uint8_t *output)
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_pkey(NULL, pkey, NULL);
	const char *name = OBJ_nid2sn(op->parameter);
	const EVP_MD *digest = name == NULL ? NULL : EVP_get_digestbyname(name);
	size_t n = KEY_OUTPUT_MAX;

	if (ctx == NULL || digest == NULL || EVP_PKEY_sign_init(ctx) != 1 ||
	    EVP_PKEY_CTX_set_signature_md(ctx, digest) != 1 ||
	    (op->operation == KEY_SIGN_PSS && !use_pss(ctx)) ||
	    EVP_PKEY_sign(ctx, output, &n, (const uint8_t *)op->input.p, op->input.n) != 1)
		n = 0;
	EVP_PKEY_CTX_free(ctx);
	return (n);
}

static size_t
sign_message(EVP_PKEY *pkey, const struct key_op *op, uint8_t *output)
{
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	size_t n = KEY_OUTPUT_MAX;

	if (ctx == NULL || EVP_DigestSignInit(ctx, NULL, NULL, NULL, pkey) != 1 ||
	    EVP_DigestSign(ctx, output, &n, (const uint8_t *)op->input.p, op->input.n) != 1)
		n = 0;
	EVP_MD_CTX_free(ctx);
	return (n);
}

/* In this padding mode a bad ciphertext yields a random secret (RFC 5246, 7.4.7.1). */
static size_t
decrypt(EVP_PKEY *pkey, const struct key_op *op, uint8_t *output)
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_pkey(NULL, pkey, NULL);
	int padding = RSA_PKCS1_WITH_TLS_PADDING, version = op->parameter;
	const OSSL_PARAM params[] = { OSSL_PARAM_int(OSSL_ASYM_CIPHER_PARAM_PAD_MODE, &padding),
		OSSL_PARAM_int(OSSL_ASYM_CIPHER_PARAM_TLS_CLIENT_VERSION, &version),
		OSSL_PARAM_END };
	size_t n = KEY_OUTPUT_MAX;

	if (ctx == NULL || EVP_PKEY_decrypt_init_ex(ctx, params) != 1 ||
	    EVP_PKEY_decrypt(ctx, output, &n, (const uint8_t *)op->input.p, op->input.n) != 1)
		n = 0;
	EVP_PKEY_CTX_free(ctx);
	return (n);
}

size_t
keyring_execute(struct keyring *ring, enum role asker, const struct key_op *op,
    uint8_t output[KEY_OUTPUT_MAX])
{
	EVP_PKEY *pkey = hold_key(ring, asker, op);
	size_t n;

	if (pkey == NULL)
		return (0);
	if (op->operation == KEY_DECRYPT)
		n = decrypt(pkey, op, output);
	else if (op->operation == KEY_SIGN_MESSAGE)
		n = sign_message(pkey, op, output);
	else
		n = sign_digest(pkey, op, output);
	EVP_PKEY_free(pkey);
	ERR_clear_error();
	return (n);
}
