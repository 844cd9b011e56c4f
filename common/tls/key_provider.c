/*
 * The provider has a library context of its own, so that no other fetch can select it.  Its
 * operations have a name that no other provider offers, so OpenSSL always takes them from here.
 */
#include "config.h"

#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <openssl/rsa.h>
#include <pthread.h>

#include "common/tls/key_channel.h"
#include "common/tls/key_provider.h"

#define NAME "keeper"
#define PARAM_PUBLIC "public-evp-pkey"
#define FUNCTION(id, f) { OSSL_FUNC_##id, (void (*)(void))(f) }
#define ALGORITHM(names, functions) { names, "provider=" NAME, functions, NULL }

struct key {
	EVP_PKEY *public_key;
	struct key_id id;
};

struct operation {
	const struct key *key;
	const EVP_MD *digest; /* NULL: the message itself is signed */
	int padding, client_version;
};

static OSSL_LIB_CTX *library;

/* ---- keys ---- */

static void *
key_new(void *provider)
{
	(void)provider;
	return (OPENSSL_zalloc(sizeof(struct key)));
}

static void
key_free(void *data)
{
	struct key *key = data;

	if (key != NULL)
		EVP_PKEY_free(key->public_key);
	OPENSSL_free(key);
}

static int
key_has(const void *data, int selection)
{
	(void)selection;
	return (data != NULL);
}

static int
key_import(void *data, int selection, const OSSL_PARAM params[])
{
	const OSSL_PARAM *p = OSSL_PARAM_locate_const(params, PARAM_PUBLIC);
	struct key *key = data;

	(void)selection;
	if (p == NULL || key_id_of(p->data, &key->id) != 0 || EVP_PKEY_up_ref(p->data) != 1)
		return (0);
	key->public_key = p->data;
	return (1);
}

/* This is how OpenSSL compares the key with that of a certificate. */
static int
key_export(void *data, int selection, OSSL_CALLBACK *callback, void *arg)
{
	const struct key *key = data;

	return (EVP_PKEY_export(key->public_key, selection, callback, arg));
}

static int
key_get_params(void *data, OSSL_PARAM params[])
{
	const struct key *key = data;

	return (EVP_PKEY_get_params(key->public_key, params));
}

/* OpenSSL insists on these two lists, but libssl does not consult them. */
static const OSSL_PARAM *
key_types(int selection)
{
	static const OSSL_PARAM none[] = { OSSL_PARAM_END };

	(void)selection;
	return (none);
}

static const OSSL_PARAM *
key_gettable(void *provider)
{
	(void)provider;
	return (key_types(0));
}

static const char *
key_operation_name(int operation)
{
	(void)operation;
	return (NAME);
}

/* ---- operations ---- */

static void *
operation_new(void *provider)
{
	(void)provider;
	return (OPENSSL_zalloc(sizeof(struct operation)));
}

static void
operation_free(void *data)
{
	OPENSSL_free(data);
}

/* In TLS the salt is always as long as the digest, so its length is not passed on. */
static const OSSL_PARAM *
operation_settable(void *data, void *provider)
{
	static const OSSL_PARAM all[] = { OSSL_PARAM_int(OSSL_PKEY_PARAM_PAD_MODE, NULL),
		OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_PSS_SALTLEN, NULL, 0),
		OSSL_PARAM_uint(OSSL_ASYM_CIPHER_PARAM_TLS_CLIENT_VERSION, NULL), OSSL_PARAM_END };

	(void)data;
	(void)provider;
	return (all);
}

static bool
read_param(const OSSL_PARAM params[], const char *name, int *to)
{
	const OSSL_PARAM *p = OSSL_PARAM_locate_const(params, name);

	return (p == NULL || OSSL_PARAM_get_int(p, to) == 1);
}

static int
operation_set(void *data, const OSSL_PARAM params[])
{
	struct operation *o = data;

	return (read_param(params, OSSL_PKEY_PARAM_PAD_MODE, &o->padding) &&
	    read_param(params, OSSL_ASYM_CIPHER_PARAM_TLS_CLIENT_VERSION, &o->client_version));
}

static int
operation_init(void *data, void *key, const OSSL_PARAM params[])
{
	struct operation *o = data;

	o->key = key;
	return (key != NULL && operation_set(o, params));
}

/* Without a buffer, the caller asks how large it must be. */
static int
execute(const struct key *key, struct key_op *op, uint8_t *out, size_t *n, size_t room)
{
	op->key = key->id;
	if (out == NULL)
		*n = (size_t)EVP_PKEY_get_size(key->public_key);
	else
		*n = key_channel_call(op, out, room);
	return (*n > 0);
}

static void *
sign_new(void *provider, const char *properties)
{
	(void)properties;
	return (operation_new(provider));
}

static int
sign_init(void *data, const char *digest, void *key, const OSSL_PARAM params[])
{
	struct operation *o = data;

	if (digest != NULL && (o->digest = EVP_get_digestbyname(digest)) == NULL)
		return (0);
	return (operation_init(o, key, params));
}

static int
sign(void *data, uint8_t *out, size_t *n, size_t room, const uint8_t *in, size_t in_n)
{
	struct key_op op = { .operation = KEY_SIGN_MESSAGE, .input = { (const char *)in, in_n } };
	const struct operation *o = data;
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned digest_n;

	if (o->digest != NULL && out != NULL) {
		if (EVP_Digest(in, in_n, digest, &digest_n, o->digest, NULL) != 1)
			return (0);
		op.operation = o->padding == RSA_PKCS1_PSS_PADDING ? KEY_SIGN_PSS : KEY_SIGN_DIGEST;
		op.parameter = (uint16_t)EVP_MD_get_type(o->digest);
		op.input = (struct str){ (const char *)digest, digest_n };
	}
	return (execute(o->key, &op, out, n, room));
}

static int
decrypt(void *data, uint8_t *out, size_t *n, size_t room, const uint8_t *in, size_t in_n)
{
	const struct operation *o = data;
	struct key_op op = { .operation = KEY_DECRYPT, .parameter = (uint16_t)o->client_version,
		.input = { (const char *)in, in_n } };

	return (o->padding == RSA_PKCS1_WITH_TLS_PADDING && execute(o->key, &op, out, n, room));
}

/* ---- the provider ---- */

static const OSSL_DISPATCH key_functions[] = {
	FUNCTION(KEYMGMT_NEW, key_new),
	FUNCTION(KEYMGMT_FREE, key_free),
	FUNCTION(KEYMGMT_HAS, key_has),
	FUNCTION(KEYMGMT_IMPORT, key_import),
	FUNCTION(KEYMGMT_IMPORT_TYPES, key_types),
	FUNCTION(KEYMGMT_EXPORT, key_export),
	FUNCTION(KEYMGMT_EXPORT_TYPES, key_types),
	FUNCTION(KEYMGMT_GET_PARAMS, key_get_params),
	FUNCTION(KEYMGMT_GETTABLE_PARAMS, key_gettable),
	FUNCTION(KEYMGMT_QUERY_OPERATION_NAME, key_operation_name),
	{ 0, NULL },
};

static const OSSL_DISPATCH signature_functions[] = {
	FUNCTION(SIGNATURE_NEWCTX, sign_new),
	FUNCTION(SIGNATURE_FREECTX, operation_free),
	FUNCTION(SIGNATURE_SET_CTX_PARAMS, operation_set),
	FUNCTION(SIGNATURE_SETTABLE_CTX_PARAMS, operation_settable),
	FUNCTION(SIGNATURE_DIGEST_SIGN_INIT, sign_init),
	FUNCTION(SIGNATURE_DIGEST_SIGN, sign),
	{ 0, NULL },
};

static const OSSL_DISPATCH cipher_functions[] = {
	FUNCTION(ASYM_CIPHER_NEWCTX, operation_new),
	FUNCTION(ASYM_CIPHER_FREECTX, operation_free),
	FUNCTION(ASYM_CIPHER_SET_CTX_PARAMS, operation_set),
	FUNCTION(ASYM_CIPHER_SETTABLE_CTX_PARAMS, operation_settable),
	FUNCTION(ASYM_CIPHER_DECRYPT_INIT, operation_init),
	FUNCTION(ASYM_CIPHER_DECRYPT, decrypt),
	{ 0, NULL },
};

static const OSSL_ALGORITHM algorithms[OSSL_OP__HIGHEST + 1][6] = {
	[OSSL_OP_KEYMGMT] = { ALGORITHM("RSA:rsaEncryption", key_functions),
	    ALGORITHM("RSA-PSS:RSASSA-PSS", key_functions),
	    ALGORITHM("EC:id-ecPublicKey", key_functions), ALGORITHM("ED25519", key_functions),
	    ALGORITHM("ED448", key_functions) },
	[OSSL_OP_SIGNATURE] = { ALGORITHM(NAME, signature_functions) },
	[OSSL_OP_ASYM_CIPHER] = { ALGORITHM(NAME, cipher_functions) },
};

static const OSSL_ALGORITHM *
query(void *provider, int operation, int *no_cache)
{
	(void)provider;
	*no_cache = 0;
	return (operation <= OSSL_OP__HIGHEST ? algorithms[operation] : NULL);
}

static int
provider_init(const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *in, const OSSL_DISPATCH **out,
    void **provider)
{
	static const OSSL_DISPATCH functions[] = { FUNCTION(PROVIDER_QUERY_OPERATION, query),
		{ 0, NULL } };

	(void)core;
	(void)in;
	*out = functions;
	*provider = NULL;
	return (1);
}

static void
load(void)
{
	OSSL_LIB_CTX *own = OSSL_LIB_CTX_new();

	if (own != NULL && OSSL_PROVIDER_add_builtin(own, NAME, provider_init) == 1 &&
	    OSSL_PROVIDER_load(own, NAME) != NULL)
		library = own;
	else
		OSSL_LIB_CTX_free(own);
}

EVP_PKEY *
key_provider_wrap(EVP_PKEY *public_key)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	OSSL_PARAM params[] = { OSSL_PARAM_octet_string(PARAM_PUBLIC, public_key, 0),
		OSSL_PARAM_END };
	EVP_PKEY *key = NULL;
	EVP_PKEY_CTX *ctx;

	pthread_once(&once, load);
	if (library == NULL || public_key == NULL)
		return (NULL);
	ctx = EVP_PKEY_CTX_new_from_name(library, EVP_PKEY_get0_type_name(public_key), NULL);
	if (ctx != NULL && EVP_PKEY_fromdata_init(ctx) == 1)
		(void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_KEYPAIR, params);
	EVP_PKEY_CTX_free(ctx);
	return (key);
}
