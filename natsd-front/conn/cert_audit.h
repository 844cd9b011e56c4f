/*
 * cert_audit - verifies the peer's certificate again after a hand-over (login_audit.h).  The checks
 * are those of a TLS handshake, except that the peer signs nothing and that dates are ignored.  A
 * helper thread verifies the chain; with ocsp_peer the main thread then checks for revocation.
 */
#ifndef FRONT_CONN_CERT_AUDIT_H
#define FRONT_CONN_CERT_AUDIT_H

#include <stdbool.h>
#include <stddef.h>

#include "natsd-front/base/slots.h"

struct conn;
struct worker;

/* cert_audit_is_needed - the peer has a certificate, and the options say to verify it. */
bool cert_audit_is_needed(const struct conn *);

/* cert_audit_start - starts verifying the peer's certificate again, in the background.  done() gets
 * the result on the connection's worker, even if the connection has gone.  False: no memory. */
bool cert_audit_start(const struct conn *, void (*done)(struct worker *, struct handle conn, bool passed));

#endif
