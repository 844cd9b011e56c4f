/*
 * tls_expiries - when the certificates and authorities in use expire (common/options/tls_expiry.h).
 */
#ifndef SUPERVISOR_TLS_EXPIRIES_H
#define SUPERVISOR_TLS_EXPIRIES_H

#include "common/options/options.h"

/* tls_expiries_resolve - sets the option tls_expiries from the tls blocks.  0; -1. */
int tls_expiries_resolve(struct options *, struct err *);

/* tls_expiries_warn - logs those that have less than two weeks left.  False: there are none. */
bool tls_expiries_warn(const struct options *);

#endif
