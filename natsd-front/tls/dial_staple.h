/*
 * dial_staple - an OCSP staple on the certificate that we show as the client of a TLS 1.3 handshake (RFC 8446, 4.4.2.1).
 *
 * OpenSSL sends none, and refuses a custom extension with the number of status_request.  But the keys for application data
 * depend only on the messages up to the server's Finished.  So OpenSSL does the whole handshake and all checks of the server,
 * and if that has asked for a staple, the client's last flight is made again before it is sent:
 *
 *	Certificate		OpenSSL's, with the extension
 *	CertificateVerify	with the scheme that OpenSSL chose
 *	Finished
 *
 * This takes the documented message and key log callbacks, and changes nothing inside the library.  Only the secret for
 * resumption then differs from the server's, and natsd resumes no session when it dials.
 */
#ifndef FRONT_TLS_DIAL_STAPLE_H
#define FRONT_TLS_DIAL_STAPLE_H

#include "natsd-front/tls/tls.h"

/* dial_staple_prepare - an SSL_CTX for TLS_DIAL. */
void dial_staple_prepare(SSL_CTX *);

struct dial_staple *dial_staple_new(void); /* NULL: no memory */
void dial_staple_free(struct dial_staple *); /* NULL is fine */

/* dial_staple_note - a handshake message, read or written. */
void dial_staple_note(struct dial_staple *, bool written, struct str message);

/*
 * dial_staple_apply - the handshake is complete, and its last flight stands unsent in `out` from that offset on.
 * 0: it is replaced, or no staple is wanted or at hand; -1: the reason, and the flight is gone.
 */
int dial_staple_apply(struct dial_staple *, SSL *, struct buf *out, size_t flight_at, struct err *);

#endif
