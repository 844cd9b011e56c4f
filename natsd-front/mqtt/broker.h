/*
 * broker - the MQTT state of the worker, and of each account that has had an MQTT client.
 *
 *	broker --< tenant --< session --< filter --< part --< flight
 *	                         |
 *	                       device (one connection)
 */
#ifndef FRONT_MQTT_BROKER_H
#define FRONT_MQTT_BROKER_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/crypto/name_hash.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/mqtt/topic.h"

#define MQTT_UNIQUE_CHARS 22
#define MQTT_BUF BUF_INIT(SIZE_MAX / 2)

struct mqtt_call;

struct mqtt_broker {
	struct worker *worker;
	struct id_table tenants; /* by account number */
	struct wheel *timers;	 /* of sessions */
	char node[NAME_HASH_CHARS + 1];
	struct mono started, discover_at; /* discover_at 0: no further search for stored sessions */
	enum { MQTT_SERVING, MQTT_STOPPING, MQTT_STOPPED } state;

	/* request.c */
	struct buf outbox, inbox;
	struct id_table calls;
	TAILQ_HEAD(, mqtt_call) calls_by_age;
	uint64_t last_call;
	bool blocked; /* the first request waits for natsd-js */
	size_t kept_bytes; /* of the requests that may be sent again */
	size_t brief_waits;
	struct mono retry_at;

	/* Scratch: of the message that comes in, and of the packet that goes out. */
	struct buf lines, headers, packet, properties, stamped;
	char subject[MQTT_SUBJECT_MAX], reply[MQTT_SUBJECT_MAX];
};

/* What a subscription of the agent calls.  This happens inside a delivery, so `take` may write to
 * connections and queue requests, but not subscribe or unsubscribe. */
struct mqtt_inbox {
	void (*take)(void *ctx, const struct msg *);
	void *ctx;
	struct sub *sub; /* NULL: closed */
};

struct mqtt_tenant {
	struct conn agent; /* holds the server's own subscriptions; it has no socket */
	struct mqtt_broker *broker;
	struct id_table sessions; /* by the hash of the client ID */
	struct id_table shares;	  /* share.c: members on this server */
	struct mqtt_inbox saves;  /* JetStream's replies to every server that saves a session */

	/* flapper.c */
	struct id_table flappers;
	TAILQ_HEAD(, mqtt_flapper) flappers_by_age;

	/* The account's mappings, valid for that turn and those settings. */
	struct account_settings limits;
	struct claimed *claimed;
	struct mono mapped_at;
	const struct settings *mapped_with;

	size_t held; /* request.c: stores that wait for a stream leader */
	bool has_streams, swept;
	struct mono orphans_at; /* orphans.c: of the next search; 0: now */
	bool has_legacy_sessions; /* possibly */
	bool keeps_retain_flag; /* some subscription asked for Retain As Published */
};

/* mqtt_tenant_of - made on first use.  NULL: no memory. */
struct mqtt_tenant *mqtt_tenant_of(struct conn *);

/* mqtt_discover - after a start, finds the accounts with stored sessions, whose Wills and expiry
 * must not wait for a device to connect.  It also starts each search for orphaned consumers. */
void mqtt_discover(struct mqtt_broker *);

/* mqtt_user_is_denied - this is a configured user of the account who may not publish there. */
bool mqtt_user_is_denied(const struct mqtt_tenant *, struct str user, struct str subject);

/* Both do nothing the second time.  0; -1: no memory. */
int mqtt_inbox_open(struct mqtt_tenant *, struct mqtt_inbox *, struct str subject, struct str queue);
void mqtt_inbox_close(struct mqtt_inbox *);

/* mqtt_unique - a random name in out, terminated. */
const char *mqtt_unique(char out[MQTT_UNIQUE_CHARS + 1]);

/* mqtt_hash_key - a name_hash() as the key of an id_table. */
uint64_t mqtt_hash_key(struct str name);

static inline const struct options *
mqtt_options(const struct mqtt_tenant *t)
{
	return (&t->agent.worker->settings->o);
}

/* mqtt_has_peers - other servers may hold the streams, or use them too. */
static inline bool
mqtt_has_peers(const struct mqtt_tenant *t)
{
	return (t->agent.worker->shared->links != NULL);
}

static inline int64_t
mqtt_now_ms(const struct mqtt_tenant *t)
{
	return (t->agent.worker->wall_ns / NS_PER_MS);
}

#endif
