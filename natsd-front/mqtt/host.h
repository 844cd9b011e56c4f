/* host - runs the MQTT core (core/core.h) in a worker; shared by the files of this folder. */
#ifndef FRONT_MQTT_HOST_H
#define FRONT_MQTT_HOST_H

#include "natsd-front/conn/conn.h"
#include "natsd-front/image/image.h"
#include "natsd-front/image/members.h"
#include "natsd-front/mqtt/core/core.h"

struct mqtt_host {
	struct mqtt_broker broker; /* this worker's MQTT state; broker.ctx points at the worker */
	struct id_table agents;	   /* struct mqtt_agent, by account number */
	/* when MQTT started on this worker, and when to search for stored sessions next (0:
	 * never) */
	struct mono started, discover_at;
	/* this worker's share of the server-wide count of bytes queued for JetStream
	 * (siblings.c) */
	size_t queued_bytes_reported;
	bool retaining;	    /* this worker may have a retained message queued for JetStream */
	bool stopped;
};

/* The front's side of an account that uses MQTT on this worker; tenant->ctx points at it. */
struct mqtt_agent {
	/* a connection without a socket, which holds the server's own subscriptions; must be
	 * first */
	struct conn conn;
	struct mqtt_tenant *tenant;

	/* A cache of the account's settings, used for its subject mappings (terms.c).  Valid while
	 * the worker's cached time still equals `mapped_at`, and worker->settings equals
	 * `mapped_with`. */
	struct account_settings limits;
	struct claimed *claimed;
	struct mono mapped_at;
	const struct settings *mapped_with;

	/*
	 * A cache for checking that a session's user still exists (terms.c), keyed by
	 * mqtt_hash_key() of the user.  It holds either the configured users, or the users that the
	 * account's JWT revokes; users_claimed then holds a reference to that JWT.
	 */
	struct id_table users;
	struct claimed *users_claimed;
	bool has_users;
};

struct mqtt_client MEMBERS(
	KEPT(struct mqtt_device device, mqtt_device) /* must be first, for casts */
	DERIVED(struct conn *conn)
	KEPT(uint16_t keep_alive_s, mqtt_device.keep_alive_s)
	TRANSIENT(bool flapping) /* it reconnects too fast, and is closed when its timer fires */
	TRANSIENT(bool delayed) /* its CONNECT is held back until its timer fires */
);

/* mqtt_enter - returns the worker's MQTT state, after updating the time and options in it, as the
 * functions in mqtt/core/ require. */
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

/* mqtt_put_record - writes a hand-over record; the callback of a struct mqtt_packer whose ctx is a
 * struct image_out. */
static inline void
mqtt_put_record(void *out, enum image_type type, const void *fields)
{
	image_put(out, type, fields);
}

#endif
