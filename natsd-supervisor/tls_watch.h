/*
 * tls_watch - warns of certificates that expire and, with natsd.tls_watch, applies renewed ones.
 *
 * Files are read once two looks in a row have found them the same, and a third look afterwards
 * confirms that they still are.  A set that cannot be used is logged once and tried again.
 */
#ifndef SUPERVISOR_TLS_WATCH_H
#define SUPERVISOR_TLS_WATCH_H

struct err;
struct server;
struct tls_watch;

struct tls_watch *tls_watch_new(struct server *, struct err *); /* NULL: the reason */
void tls_watch_free(struct tls_watch *);

/* tls_watch_reloaded - the server has committed a reload of the configuration file. */
void tls_watch_reloaded(struct tls_watch *);

/* tls_watch_applied - the outcome of reload_certificates(); why is empty on success. */
void tls_watch_applied(struct tls_watch *, const char *why);

#endif
