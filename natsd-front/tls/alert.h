/*
 * alert - refuses a client's certificate after OpenSSL has finished the handshake.
 *
 * OpenSSL can neither pause a server's certificate check nor send an alert on request.  So the
 * server's last flight is held back during an OCSP check, and a refusal sends this record instead.
 */
#ifndef FRONT_TLS_ALERT_H
#define FRONT_TLS_ALERT_H

#include "natsd-front/tls/tls.h"

/* tls_alert_bad_certificate - replaces the last flight; without memory, with nothing. */
void tls_alert_bad_certificate(struct tls *, struct buf *flight);

#endif
