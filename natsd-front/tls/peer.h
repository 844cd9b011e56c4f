/*
 * peer - what the certificates of a client say: facts for authentication and monitoring, copied out
 * of the library's objects.  Immutable, one owner.
 */
#ifndef FRONT_TLS_PEER_H
#define FRONT_TLS_PEER_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/options/tls_options.h"
#include "natsd-front/auth/cert.h"
#include "common/base/buf.h"
#include "natsd-front/image/members.h"

#define TLS_HASH_BYTES 32u

struct tls_cert {
	const char *subject; /* as nats-server writes it: "CN=localhost,OU=nats.io,O=..." */
	uint8_t spki[TLS_HASH_BYTES], whole[TLS_HASH_BYTES]; /* SHA-256 */
};

struct stack_st_X509;
struct tls_peer_block;

struct tls_peer MEMBERS(
	DERIVED(struct cert_identity identity) /* of the leaf */
	DERIVED(struct tls_cert *certs) /* leaf first */
	DERIVED(size_t ncerts)
	KEPT(struct str shown, certs.shown) /* the DER of certs, one behind the other */
	DERIVED(struct str leaf) /* that of the first */
	/* Of the path by which the leaf was verified; zero if that is not known: */
	KEPT(struct str issuers, certs.issuers) /* the DER of what lies between leaf and anchor */
	KEPT(uint8_t anchor[TLS_HASH_BYTES], certs.anchor) /* tls_anchor_id() */
	KEPT(int64_t expires_s, certs.expires_s) /* when its first certificate does, since the epoch */
	DERIVED(struct tls_peer_block *blocks) /* all memory of the above */
);

/* tls_anchor_id - a hash of an authority's name and key, which its renewal keeps; of any other
 * certificate in ca_file, a hash of the whole.  0; -1: no memory. */
int tls_anchor_id(X509 *, uint8_t id[TLS_HASH_BYTES]);

/* tls_peer_note - puts the peer's verified path into its session, since a resumed one knows only the leaf.  0; -1: no memory. */
int tls_peer_note(SSL *, const struct stack_st_X509 *path, int64_t seconds_left, bool may_resume);

/* tls_peer_of - after a handshake.  0, *peer NULL when there is no certificate; -1: no memory, or a
 * certificate that cannot be read. */
int tls_peer_of(SSL *, struct tls_peer **);
void tls_peer_free(struct tls_peer *); /* NULL is fine */

/* tls_peer_pack - borrows from the peer.  tls_peer_unpack - verifies nothing.  NULL: no memory, or it cannot be read. */
struct image_certs tls_peer_pack(const struct tls_peer *);
struct tls_peer *tls_peer_unpack(const struct image_certs *);

/* tls_peer_verify - tls_chain_verify_again for a leaf and its issuers in DER.  Any thread. */
int tls_peer_verify(struct str leaf, struct str issuers, const char *server, const struct stack_st_X509 *anchors,
    struct stack_st_X509 **path);

/* tls_peer_pinned - whether the leaf is among the pinned ones; no peer never is. */
bool tls_peer_pinned(const struct tls_peer *, const struct tls_options *);

/* tls_cert_text - "<subject> SHA-256: <hex>" into out, cut to fit. */
void tls_cert_text(X509 *, char *out, size_t size);

/* tls_name_text - appends a subject or an issuer as in struct tls_cert. */
void tls_name_text(struct buf *, const X509_NAME *);

#endif
