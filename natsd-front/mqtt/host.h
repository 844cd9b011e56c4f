/*
 * host - the core (core/core.h) in a worker: what the files beside this one share.
 */
#ifndef FRONT_MQTT_HOST_H
#define FRONT_MQTT_HOST_H

#include "natsd-front/conn/conn.h"
#include "natsd-front/image/image.h"
#include "natsd-front/image/members.h"
#include "natsd-front/mqtt/core/core.h"

struct mqtt_host {
	struct mqtt_broker broker; /* its ctx is the worker */
	struct id_table agents;	   /* by account number */
	struct mono started, discover_at; /* discover_at 0: no further search for stored sessions */
	size_t queued_told; /* siblings.c, like the next */
	bool retaining;	    /* a retained message may be among its queued requests */
	bool stopped;
};

struct mqtt_agent { /* of an account that has had an MQTT client; the ctx of its tenant */
	struct conn conn; /* first: holds the server's own subscriptions; it has no socket */
	struct mqtt_tenant *tenant;

	/* terms.c: the account's mappings, valid for that turn and those settings. */
	struct account_settings limits;
	struct claimed *claimed;
	struct mono mapped_at;
	const struct settings *mapped_with;

	/* terms.c: configured users, or revocations in users_claimed, by mqtt_hash_key(). */
	struct id_table users;
	struct claimed *users_claimed;
	bool has_users;
};

struct mqtt_client MEMBERS(
	KEPT(struct mqtt_device device, mqtt_device) /* first */
	DERIVED(struct conn *conn)
	KEPT(uint16_t keep_alive_s, mqtt_device.keep_alive_s)
	TRANSIENT(bool flapping) /* it is closed when its timer fires */
	TRANSIENT(bool delayed) /* it joins its session when its timer fires */
);

/* mqtt_enter - the worker's broker, ready for an input. */
static inline struct mqtt_broker *
mqtt_enter(struct worker *w)
{
	struct mqtt_broker *b = &w->mqtt->broker;

	b->now = w->now;
	b->wall_ns = w->wall_ns;
	b->options = &w->settings->o;
	b->max_pending = w->settings->max_pending;
	b->has_peers = w->shared->sub_log != NULL;
	return (b);
}

static inline struct worker *
mqtt_worker(const struct mqtt_broker *b)
{
	return (b->ctx);
}

static inline struct conn *
mqtt_conn(const struct mqtt_device *d)
{
	return (((const struct mqtt_client *)d)->conn);
}

/* mqtt_put_record - for a struct mqtt_packer whose ctx is a struct image_out. */
static inline void
mqtt_put_record(void *out, enum image_type type, const void *fields)
{
	image_put(out, type, fields);
}

#endif
