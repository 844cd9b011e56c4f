/*
 * reload - another configuration for a running server, as a whole or not at all (config.md 12).
 */
#ifndef SUPERVISOR_RELOAD_H
#define SUPERVISOR_RELOAD_H

#include <stdbool.h>
#include <stdint.h>

struct err;
struct options;
struct server;

/* reload_check - whether the server could change to these options, as far as the options alone
 * tell.  Fills in what they leave to the running server.  0; -1. */
int reload_check(const struct server *, struct options *next, struct err *);

/* reload_begin - reads the file again and offers it to every program.  The outcome is logged
 * later; while one is under way a second request is remembered. */
void reload_begin(struct server *);

/* reload_asked - the same, on behalf of the front, which is told the outcome with its token. */
void reload_asked(struct server *, uint64_t token);

/* reload_files_settled - as of run_files.h; a reload that has changed those files ends then. */
void reload_files_settled(struct server *);

/* reload_hold - keeps the server's options as they are; reloads wait until reload_release.  False: a
 * reload is under way. */
bool reload_hold(struct server *);
void reload_release(struct server *);

/* reload_certificates - offers options that differ from the running ones only in what tls_renew() has
 * read, and leaves *next empty.  After reload_hold; it releases that when tls_watch_applied()
 * has got the outcome. */
void reload_certificates(struct server *, struct options *next);

#endif
