/*
 * reload - another configuration for a running server, as a whole or not at all (config.md 12).
 */
#ifndef SUPERVISOR_RELOAD_H
#define SUPERVISOR_RELOAD_H

#include <stdint.h>

struct err;
struct options;
struct server;

/* reload_check - whether the server could change to these options, as far as the options alone
 * tell.  Fills in what they leave to the running server.  0; -1. */
int reload_check(const struct server *, struct options *next, struct err *);

/* reload_begin - reads the file again and offers it to every program.  The outcome is logged, now or
 * later; while one is under way a second request is remembered. */
void reload_begin(struct server *);

/* reload_asked - the same, on behalf of the front, which is told the outcome with its token. */
void reload_asked(struct server *, uint64_t token);

/* reload_certificates - offers options that differ from the running ones only in what tls_renew() has
 * read, and leaves *next empty.  No reload may be under way.  tls_watch_applied() gets the outcome. */
void reload_certificates(struct server *, struct options *next);

#endif
