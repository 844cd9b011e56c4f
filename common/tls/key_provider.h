/*
 * key_provider - an OpenSSL provider whose keys know only their public half, and have the keeper
 * sign and decrypt.  libssl uses them like any other private key, as a server or as a client.
 */
#ifndef COMMON_TLS_KEY_PROVIDER_H
#define COMMON_TLS_KEY_PROVIDER_H

#include <openssl/types.h>

/* key_provider_wrap - the private key for an RSA, ECDSA or EdDSA public key.  Yours; NULL. */
EVP_PKEY *key_provider_wrap(EVP_PKEY *public_key);

#endif
