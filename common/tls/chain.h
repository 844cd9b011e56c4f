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

/*
 * What nats-server's library takes and ours would refuse at its usual level: 1024-bit RSA keys of
 * certificates, and the ciphers that the file names on its own responsibility.
 */
#define TLS_SECURITY_LEVEL 1

/*
 * tls_chain_verify - `shown` is what the client sent.  X509_V_OK, and *seconds_left tells when the
 * first certificate of the path expires; else an X509_V_ERR_* code.  Any thread.
 * On success *path, from the leaf to the anchor, is the caller's.  A chain `of_server` must allow
 * server authentication instead.  Without `seconds_left`, no date is examined.
 */
int tls_chain_verify(X509 *leaf, const STACK_OF(X509) *shown, const STACK_OF(X509) *anchors,
    bool of_server, int64_t *seconds_left, STACK_OF(X509) **path);

/*
 * tls_chain_verify_server - for a handshake's verify callback: the server's certificate bears `name`,
 * a host name or an address, and its chain is valid.  Results as above.  Every TLS client uses this.
 */
int tls_chain_verify_server(X509_STORE_CTX *, const STACK_OF(X509) *anchors, const char *name,
    STACK_OF(X509) **path);

/*
 * tls_chain_verify_again - for a connection whose handshake is past: either of the above, without
 * the dates, since no connection ends when its certificate expires.  `server` is the name that a
 * server's leaf must bear; NULL: the leaf is a client's.
 */
int tls_chain_verify_again(X509 *leaf, const STACK_OF(X509) *shown, const STACK_OF(X509) *anchors,
    const char *server, STACK_OF(X509) **path);

#endif
