/*
 * session_ticket - session tickets: their keys, and how long a session may be resumed.
 *
 * Each SSL_CTX has keys of its own, so a ticket from the monitoring port or from before a reload
 * leads to a full handshake.  There is a new key every day, and each is kept for a week.
 *
 * A resumed handshake shows no certificate.  So a session that began with one stores a deadline for
 * resuming it, and the caller's data about the verified chain (`note`).  The tickets of later
 * resumptions inherit both.
 */
#ifndef FRONT_TLS_SESSION_TICKET_H
#define FRONT_TLS_SESSION_TICKET_H

#include <openssl/types.h>
#include <stdint.h>

#include "common/base/str.h"

struct tls_tickets;

/* tls_tickets_new - turns tickets on for ctx, and takes its app data.  The result has to outlive
 * all handshakes of ctx.  NULL: no memory. */
struct tls_tickets *tls_tickets_new(SSL_CTX *ctx);
void tls_tickets_free(struct tls_tickets *); /* NULL is fine */

/* tls_ticket_limit - limits the time for which this handshake's TLS session can be resumed, and
 * stores the caller's data `note` in the session.  Returns 0, or -1 without memory. */
int tls_ticket_limit(SSL *, int64_t seconds, struct str note);

/* tls_ticket_note - returns the `note` that tls_ticket_limit() stored in the TLS session, which
 * still owns it; empty if there is none. */
struct str tls_ticket_note(SSL *);

#endif
