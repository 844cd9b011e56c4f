/*
 * leaves - leaf connections: links that join one account of this server to one of another.
 *
 * Any worker accepts them; ROUTE_WORKER dials.  Unlike routes they stand in worker->conns, so logins, limits,
 * /connz, KICK and lame duck mode treat them like clients.
 *
 * Functions that take a struct leaves accept NULL, which is a server without a leafnodes block.
 */
#ifndef FRONT_LEAF_LEAVES_H
#define FRONT_LEAF_LEAVES_H

#include "natsd-front/conn/conn.h"

struct leaves;

extern const struct conn_kind leaf_kind;

/* leaves_new - after links and cluster, before the threads.  NULL: the reason.
 * leaves_free - after the threads have ended, and before links and cluster. */
struct leaves *leaves_new(struct worker *, struct err *);
void leaves_free(struct leaves *);

/* leaves_of - NULL unless this worker has the remotes.  leaves_stop - remotes are dialled no more. */
struct leaves *leaves_of(const struct worker *);
void leaves_reload(struct worker *, const struct settings *old);
void leaves_stop(struct leaves *);

/* leaves_announce_jetstream - the worker's early phase may have ended, before which the JetStream domain is not announced. */
void leaves_announce_jetstream(struct worker *);

/* leaves_take_credentials - the supervisor has read a file that remotes wait for. */
void leaves_take_credentials(struct leaves *, const struct local_creds *);

/* leaves_close_surplus - the newest, if all servers together exceed the account's limit. */
void leaves_close_surplus(struct leaves *, const struct account *);

struct leaf_report {
	const char *compression;
	uint32_t remote; /* index among the configured remotes; UINT32_MAX: it was accepted */
	bool spoke, isolated, websocket;
	char cluster[];
};

/* leaf_is_established - of any connection.  leaf_report - of such a one; the caller frees it. */
bool leaf_is_established(const struct conn *);
struct leaf_report *leaf_report(const struct conn *); /* NULL: no memory */

#endif
