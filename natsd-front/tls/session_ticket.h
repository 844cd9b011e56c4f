/*
 * session_ticket - session tickets: their keys, and how long a session may be resumed.
 *
 * Each SSL_CTX has keys of its own, so a ticket from the monitoring port or from before a reload
 * leads to a full handshake.  There is a new key every day, and each is kept for a week.
 *
 * A resumed handshake shows no certificate.  So a session that began with one carries a deadline and a
 * note, which the tickets of later resumptions inherit.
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

/* tls_ticket_limit - the session of this handshake can be resumed for so many seconds at most.
 * 0; -1: no memory. */
int tls_ticket_limit(SSL *, int64_t seconds, struct str note);

/* tls_ticket_note - that note, borrowed from the session; empty: it has none. */
struct str tls_ticket_note(SSL *);

#endif
