/*
 * chain - whether a client's certificate leads to one in ca_file, by the rules of nats-server.
 *
 * X509_verify_cert() follows a single path and has other rules, so it refuses clients that
 * nats-server accepts, and accepts some that it refuses.  Here the search and the rules are ours;
 * parsing, signatures, name constraints and policies are OpenSSL's.
 *
 *  - Every certificate in ca_file is an anchor, self-signed or not, the client's own included.
 *  - Every issuer with the right name is tried; key identifiers do not count.
 *  - Every certificate of a path, the anchor too, is within its dates, allows client authentication
 *    if it lists extended key usages, and has no critical extension that is not understood.
 *  - Issuers are authorities.  Signatures use SHA-256, SHA-384, SHA-512 or Ed25519.
 */
#ifndef COMMON_TLS_CHAIN_H
#define COMMON_TLS_CHAIN_H

#include <openssl/x509.h>
#include <stdbool.h>
#include <stdint.h>

/* OpenSSL's usual security level would refuse what nats-server accepts: certificates with 1024-bit
 * RSA keys, and weak ciphers that the configuration names explicitly. */
#define TLS_SECURITY_LEVEL 1

/*
 * tls_chain_verify - verifies that `leaf` leads to one of the trusted `anchors`, through the
 * certificates that the peer sent (`shown`).  Returns X509_V_OK or an X509_V_ERR_* code.  On
 * success the caller owns *path, from the leaf to the anchor, and *seconds_left is the time to its
 * earliest expiry.  If seconds_left is NULL, dates are not checked.  With `of_server` the chain
 * must allow server authentication, otherwise client authentication.  Any thread.
 */
int tls_chain_verify(X509 *leaf, const STACK_OF(X509) *shown, const STACK_OF(X509) *anchors,
    bool of_server, int64_t *seconds_left, STACK_OF(X509) **path);

/*
 * tls_chain_verify_server - for a handshake's verify callback: the server's certificate bears `name`,
 * a host name or an address, and its chain is valid.  Results as for tls_chain_verify().  Every
 * TLS client uses this.
 */
int tls_chain_verify_server(X509_STORE_CTX *, const STACK_OF(X509) *anchors, const char *name,
    STACK_OF(X509) **path);

/*
 * tls_chain_verify_again - verifies the chain of an established connection.  Dates are ignored,
 * since no connection ends when its certificate expires.  `server` is the name that a server's
 * certificate must bear; NULL: the certificate is a client's.
 */
int tls_chain_verify_again(X509 *leaf, const STACK_OF(X509) *shown, const STACK_OF(X509) *anchors,
    const char *server, STACK_OF(X509) **path);

#endif
