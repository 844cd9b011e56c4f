/*
 * cert_audit - the audit's proof for the client certificate of an inherited connection (login_audit.h): the checks of a
 * handshake, except that the client signs nothing and that dates do not count.  A helper verifies the chain, and with
 * ocsp_peer the main thread then looks for a revocation.
 */
#ifndef FRONT_CONN_CERT_AUDIT_H
#define FRONT_CONN_CERT_AUDIT_H

#include <stdbool.h>
#include <stddef.h>

#include "natsd-front/base/slots.h"

struct conn;
struct worker;

/* cert_audit_is_needed - it has a certificate, and its listener verifies those. */
bool cert_audit_is_needed(const struct conn *);

/* cert_audit_start - done() is called on the worker, also if the connection has gone.  False: no memory. */
bool cert_audit_start(const struct conn *, void (*done)(struct worker *, struct handle conn, bool passed));

#endif
