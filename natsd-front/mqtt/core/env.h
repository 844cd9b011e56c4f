/*
 * env - all that the core does to the world, and all that it asks of it.
 *
 * Only `deliver` and `publish` may call back into the core, with the messages of subscriptions.
 */
#ifndef FRONT_MQTT_CORE_ENV_H
#define FRONT_MQTT_CORE_ENV_H

#include "common/base/log.h"
#include "natsd-front/mqtt/core/state.h"

#define MQTT_UNIQUE_CHARS 22

struct mqtt_link {
	size_t unsent;	     /* bytes */
	int32_t max_payload; /* -1: no limit */
	bool closing;	     /* mqtt_device_end() follows */
	bool congested;
};

enum mqtt_end {
	MQTT_END_DISCONNECT,
	MQTT_END_REFUSED, /* device->refusal says why */
	MQTT_END_REPLACED,
	MQTT_END_EVICTED,
	MQTT_END_SLOW,
	MQTT_END_SHUTDOWN,
};

enum mqtt_right {
	MQTT_MAY_PUBLISH,
	MQTT_MAY_SUBSCRIBE,
	MQTT_MAY_RECEIVE,
	MQTT_MAY_RESPOND, /* to a request that it got; `admits` uses such a right up */
};

enum mqtt_standing {
	MQTT_USER_KNOWN,    /* or this server cannot tell */
	MQTT_USER_OUTDATED, /* all JWTs of that age are revoked; it may return with a new one */
	MQTT_USER_GONE,	    /* removed, or revoked by its key */
};

enum mqtt_count {
	MQTT_COUNT_IN,
	MQTT_COUNT_OUT, /* of a stored message */
	MQTT_COUNT_DENIED,
	MQTT_COUNT_UNFIT,
	MQTT_COUNT_LOST, /* for lack of memory; without a device */
};

/* Keys of env->tally.  Any other is the mqtt_hash_key() of a shared consumer. */
enum mqtt_tally {
	MQTT_TALLY_TENANTS = 1, /* doubt.c */
	MQTT_TALLY_LEGACY, /* not 0: there may be sessions in nats-server's old format */
};

struct mqtt_version { /* of a retained message */
	uint64_t topic;	 /* stands for its account and subject; not 0 */
	uint64_t number; /* above those of earlier ones on this server, and above its broker's last_call */
};

enum mqtt_outcome { MQTT_MUST_WAIT, MQTT_REACHED_NOBODY, MQTT_SENT };
enum mqtt_eviction { MQTT_EVICTED, MQTT_NO_SESSION, MQTT_EVICTION_FAILED };

struct mqtt_env {
	/* A connection.  accept - sends CONNACK and reads on.  starve - closes it for lack of memory. */
	struct mqtt_link (*link)(const struct mqtt_device *);
	void (*write)(struct mqtt_device *, const void *, size_t);
	void (*accept)(struct mqtt_device *, bool session_present);
	void (*pause)(struct mqtt_device *, bool pauses);
	void (*close)(struct mqtt_device *, enum mqtt_end);
	void (*starve)(struct mqtt_device *, const char *what);

	/* Users.  admits - a message of the device; a refusal is logged.
	 * denies - this is a configured user of the account who may not publish there.
	 * may_respond - the device gets a stored request with that reply subject.
	 * standing - foreign: the user logged in at another server. */
	struct str (*user_name)(const struct mqtt_device *);
	bool (*permits)(const struct mqtt_device *, enum mqtt_right, struct str subject);
	bool (*admits)(struct mqtt_device *, struct str subject, struct str reply);
	void (*may_respond)(struct mqtt_device *, struct str reply);
	bool (*denies)(const struct mqtt_tenant *, struct str user, struct str subject);
	enum mqtt_standing (*standing)(struct mqtt_tenant *, uint64_t user, int64_t issued, bool foreign);

	/* Subscriptions.  subscribe - sets part->live, whose messages go to mqtt_part_take().
	 * listen - NULL: no memory.  unsubscribe - ends either kind. */
	enum mqtt_code (*subscribe)(struct mqtt_device *, struct mqtt_part *, struct str queue);
	void *(*listen)(struct mqtt_tenant *, struct mqtt_inbox *, struct str subject, struct str queue);
	void (*unsubscribe)(void *sub);

	/* Messages.  map - the device may be NULL; valid until the next call; empty: it is dropped.
	 * must_wait - true, and the device is paused, if a receiver is away or full.
	 * deliver - in the device's name.  choose_shares - share.h.  Both: 0; -1: no memory.
	 * list_queues - appends, each with a blank, the queues of `subject` that `content` may reach.  Likewise.
	 * publish - in the server's name. */
	struct str (*map)(struct mqtt_tenant *, const struct mqtt_device *, struct str subject);
	bool (*must_wait)(struct mqtt_device *, struct str subject);
	int (*deliver)(struct mqtt_device *, const struct mqtt_message *, struct str headers);
	int (*choose_shares)(struct mqtt_tenant *, struct str subject, struct buf *headers);
	int (*list_queues)(struct mqtt_tenant *, struct str subject, struct str content, struct buf *);
	enum mqtt_outcome (*publish)(struct mqtt_broker *, struct account *, struct msg *, bool may_wait);

	/* The brokers of this server.
	 * tally - adds to a number that they share for the account, and returns the sum.  It begins at 0 and does
	 *	not fall below that.  -1: no memory, which only an addition to 0 can need.
	 * is_home - this broker has the session of that client ID.
	 * pass_review - has the one that does call mqtt_tenant_review_session().  0; -1: no memory.
	 * retaining - a retained message is about to be queued for JetStream, on that subject.
	 * lock_contests - the table of overwrite.c.  NULL, and no lock: it is empty, and `always` is false.
	 * follows_retained - requests from now on reach JetStream behind the retained messages that were
	 *	queued anywhere before *since.  It sets that to the present if it is 0. */
	int64_t (*tally)(const struct mqtt_tenant *, uint64_t key, int64_t delta);
	bool (*is_home)(const struct mqtt_broker *, struct str id);
	int (*pass_review)(struct mqtt_tenant *, const char *id);
	struct mqtt_version (*retaining)(struct mqtt_tenant *, struct str subject);
	struct id_table *(*lock_contests)(struct mqtt_broker *, bool always);
	void (*unlock_contests)(struct mqtt_broker *);
	bool (*follows_retained)(struct mqtt_broker *, struct mono *since);

	/* The server.  servers - in its cluster; 0: it has none.
	 * log - the device may be NULL.  seldom: the line could come with every message. */
	unsigned (*servers)(const struct mqtt_broker *);
	void (*random)(struct mqtt_broker *, void *, size_t);
	void (*count)(struct mqtt_broker *, struct mqtt_device *, enum mqtt_count, struct str subject,
	    size_t bytes);
	void (*log)(const struct mqtt_tenant *, const struct mqtt_device *, enum log_level, bool seldom,
	    const char *text);
	void (*evicted)(struct mqtt_broker *, void *token, enum mqtt_eviction);
};

/* Both do nothing the second time.  0; -1: no memory. */
int mqtt_inbox_open(struct mqtt_tenant *, struct mqtt_inbox *, struct str subject, struct str queue);
void mqtt_inbox_close(struct mqtt_tenant *, struct mqtt_inbox *);

/* mqtt_unique - a random name in out, terminated. */
const char *mqtt_unique(struct mqtt_broker *, char out[MQTT_UNIQUE_CHARS + 1]);
uint32_t mqtt_random(struct mqtt_broker *);

/* mqtt_hash_key - a name_hash() as the key of an id_table. */
uint64_t mqtt_hash_key(struct str name);

/* mqtt_log - about the device or, if that is NULL, the tenant. */
void mqtt_log(const struct mqtt_tenant *, const struct mqtt_device *, enum log_level, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

static inline struct str
mqtt_tenant_map(struct mqtt_tenant *t, struct str subject)
{
	return (t->broker->env->map(t, NULL, subject));
}

static inline int64_t
mqtt_tally(const struct mqtt_tenant *t, uint64_t key, int64_t delta)
{
	return (t->broker->env->tally(t, key, delta));
}

static inline bool
mqtt_has_legacy_sessions(const struct mqtt_tenant *t)
{
	return (mqtt_tally(t, MQTT_TALLY_LEGACY, 0) > 0);
}

static inline void
mqtt_count_lost(struct mqtt_broker *b)
{
	b->env->count(b, NULL, MQTT_COUNT_LOST, STR_NONE, 0);
}

#endif
