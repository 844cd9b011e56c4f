/*
 * settings - one generation of the configuration as the workers use it: options, limits worked out,
 * users and accounts, and the parts of INFO that are the same for every client.
 *
 * Immutable, counted.  Main makes it, hands it to every worker, and gives up the one before when all
 * have changed over; a helper's job holds the one that it was made under.
 */
#ifndef FRONT_SETTINGS_H
#define FRONT_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/options/options.h"
#include "common/base/str.h"
#include "natsd-front/account/rate_limit.h"
#include "natsd-front/auth/auth_table.h"

struct account;
struct accounts;
struct access_account;
struct imports;
struct mappings;
struct settings_count;
struct tls_context;

#define SETTINGS_RING_WEIGHT_ONE 16u
#define SETTINGS_NO_SUBS_LIMIT UINT32_MAX
#define SETTINGS_INFO_MAX 65536 /* bytes of one part of INFO */

/* What the configuration says of one account; a connection points at that of its account. */
struct account_settings {
	struct account *account;
	int64_t max_conns;   /* bound to it at once; negative: no limit */
	int32_t max_payload; /* of a connection, the server's limit considered; -1: no limit */
	uint32_t max_subs;   /* likewise; SETTINGS_NO_SUBS_LIMIT */
	struct mappings *mappings;	   /* NULL: none */
	const struct access_account *said; /* by the same generation of the configuration */
};

/* What applies to the connections of one listener, with the server's defaults filled in. */
struct listener_settings {
	struct listener_options o;
	struct auth_table auth;	 /* a view of settings.auth */
	struct tls_context *tls; /* NULL: none.  Monitoring uses that of LISTENER_CLIENT */
	char *info_host;	 /* as INFO says it, an advertised address considered */
	int64_t info_port;
	char *info_head; /* `{"server_id":... ,"headers":true` */
};

struct settings {
	struct settings_count *count; /* of the references to it */
	struct options o;
	struct trust *trust;
	struct auth_table *auth;
	struct auth_table *leaf_users; /* the leaf port's own, all in $G until bound; NULL: none */
	struct access leaf_access;     /* what that table borrows from */
	struct account_settings *accounts; /* [o.access->naccounts]; [0] is $G */
	struct imports *imports; /* NULL: none.  For workers only: see imports_open() */
	struct rate_limits rates;
	struct listener_settings listeners[LISTENER_COUNT];
	struct tls_context **gateway_tls; /* [o.gateways.n]; NULL for a remote without its own */
	int32_t max_payload;	  /* -1: no limit */
	uint32_t max_control_line, max_connect_line;
	uint32_t max_subs;	  /* of a connection; SETTINGS_NO_SUBS_LIMIT */
	int64_t max_conns;	  /* -1: nobody */
	size_t max_pending;	  /* bytes */
	size_t stall_gate;	  /* bytes: producers wait above it */
	size_t stall_window;	  /* bytes that clients may have on their way to one worker without waiting */
	size_t stall_near;	  /* bytes: above it, a window no longer fits below the gate */
	size_t ring_weight;	  /* room in a ring between workers for SETTINGS_RING_WEIGHT_ONE bytes on their way */
	int64_t write_deadline_ns;
	bool headers;
	char *info_tail;	  /* `,"api_lvl":5,"xkey":"X..."}` */
};

/*
 * settings_new - from a configuration object of the supervisor (options.h); with one reference.  NULL:
 * the reason.
 * settings_bind - its accounts as they are at run time; new ones are made.  Main only, before anybody
 * else sees the settings.  0; -1: the reason.
 */
struct settings *settings_new(const uint8_t *p, size_t n, struct err *);
int settings_bind(struct settings *, struct accounts *, struct err *);

/* settings_account - a configured account by name; NULL: there is none. */
const struct account_settings *settings_account(const struct settings *, struct str name);

/* account_settings_limit - to what the account and the server allow.
 * account_settings_lower - further, for one user; a negative limit is none. */
void account_settings_limit(struct account_settings *, const struct access_account *,
    const struct settings *);
void account_settings_lower(struct account_settings *, int64_t max_payload, int64_t max_subs);

/* settings_hold - one more reference; settings_release - one less, NULL is fine.  Any thread. */
const struct settings *settings_hold(const struct settings *);
void settings_release(const struct settings *);

#endif
