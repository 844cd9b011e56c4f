/*
 * env - the callbacks through which the MQTT core, which does no I/O, uses the rest of the front.
 *
 * Only `deliver` and `publish` may call back into the core, to pass it messages for its
 * subscriptions.
 */
#ifndef FRONT_MQTT_CORE_ENV_H
#define FRONT_MQTT_CORE_ENV_H

#include "common/base/log.h"
#include "natsd-front/mqtt/core/state.h"

#define MQTT_UNIQUE_CHARS 22

struct mqtt_link {
	size_t unsent;	     /* bytes of output that wait for the socket */
	int32_t max_payload; /* -1: no limit */
	bool closing;	     /* the connection is closing; mqtt_device_end() will be called */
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
	/* the client may reply to a request that it received; checking this right uses up none of
	 * the replies that allow_responses permits */
	MQTT_MAY_RESPOND,
};

enum mqtt_standing {
	MQTT_USER_KNOWN,    /* the user exists, or this server cannot tell */
	/* the account has revoked all JWTs as old as this user's; the user may get a new
	 * one */
	MQTT_USER_OUTDATED,
	MQTT_USER_GONE,	    /* the user was removed, or its key is revoked */
};

enum mqtt_count {
	MQTT_COUNT_IN,
	MQTT_COUNT_OUT, /* a message from a stream was sent to the client */
	MQTT_COUNT_DENIED,
	MQTT_COUNT_UNFIT,
	MQTT_COUNT_LOST, /* a message was dropped for lack of memory; the device is NULL */
};

/* Keys of the counters that the workers share (env->tally).  Any other key is the mqtt_hash_key()
 * of a shared subscription's consumer. */
enum mqtt_tally {
	/* The low 32 bits count the workers that use the account.  The higher bits count unfinished
	 * or failed loads of its stored sessions; unless they are 0, a session may be missing from
	 * memory (doubt.h). */
	MQTT_TALLY_TENANTS = 1,
};

struct mqtt_version { /* orders the retained messages of a topic */
	uint64_t topic;	 /* a hash of the account and subject; never 0 */
	/*
	 * Rises with each retained message on this server.  The number is also used as the id of
	 * the JetStream request that stores the message, and is therefore chosen above all request
	 * ids that the worker has used.
	 */
	uint64_t number;
};

enum mqtt_outcome { MQTT_MUST_WAIT, MQTT_REACHED_NOBODY, MQTT_SENT };
enum mqtt_eviction { MQTT_EVICTED, MQTT_NO_SESSION, MQTT_EVICTION_FAILED };

struct mqtt_env {
	/*
	 * The client's connection.
	 * accept - sends CONNACK, and resumes reading.
	 * starve - closes the connection for lack of memory.
	 */
	struct mqtt_link (*link)(const struct mqtt_device *);
	void (*write)(struct mqtt_device *, const void *, size_t);
	void (*accept)(struct mqtt_device *, bool session_present);
	void (*pause)(struct mqtt_device *, bool pauses);
	void (*close)(struct mqtt_device *, enum mqtt_end);
	void (*starve)(struct mqtt_device *, const char *what);

	/*
	 * Users and permissions.
	 *
	 * admits - whether the client may publish this message; a refusal is logged.
	 *
	 * may_respond - lets the client publish to `reply` under allow_responses, for a request
	 * that it gets from a stream.
	 *
	 * denies - whether `user` is a configured user who may not publish on the subject.
	 *
	 * standing - whether a user still exists; `foreign`: it logged in at another server.
	 */
	struct str (*user_name)(const struct mqtt_device *);
	bool (*permits)(const struct mqtt_device *, enum mqtt_right, struct str subject);
	bool (*admits)(struct mqtt_device *, struct str subject, struct str reply);
	void (*may_respond)(struct mqtt_device *, struct str reply);
	bool (*denies)(const struct mqtt_tenant *, struct str user, struct str subject);
	enum mqtt_standing (*standing)(struct mqtt_tenant *, uint64_t user, int64_t issued, bool foreign);

	/*
	 * Subscriptions.
	 * subscribe - for a client; sets part->live, whose messages go to mqtt_part_take().
	 * listen - for the server itself; returns the subscription, or NULL without memory.
	 * unsubscribe - ends either kind.
	 */
	enum mqtt_code (*subscribe)(struct mqtt_device *, struct mqtt_part *, struct str queue);
	void *(*listen)(struct mqtt_tenant *, struct mqtt_inbox *, struct str subject, struct str queue);
	void (*unsubscribe)(void *sub);

	/*
	 * Messages.  The functions that return int give 0, or -1 without memory.
	 * map - applies the account's mappings; the device may be NULL.  The result is valid until
	 * the next call, and empty if the message is to be dropped.
	 * must_wait - pauses the client and returns true if a receiving role is down or full.
	 * deliver - publishes in the client's name.
	 * choose_shares - adds a header for each matching shared subscription (share.h).
	 * list_queues - appends the queue groups on `subject` that a message on the subject
	 * `content` may reach, each followed by a space.
	 * publish - publishes in the server's name.
	 */
	struct str (*map)(struct mqtt_tenant *, const struct mqtt_device *, struct str subject);
	bool (*must_wait)(struct mqtt_device *, struct str subject);
	int (*deliver)(struct mqtt_device *, const struct mqtt_message *, struct str headers);
	int (*choose_shares)(struct mqtt_tenant *, struct str subject, struct buf *headers);
	int (*list_queues)(struct mqtt_tenant *, struct str subject, struct str content, struct buf *);
	enum mqtt_outcome (*publish)(struct mqtt_broker *, struct account *, struct msg *, bool may_wait);

	/*
	 * State that all workers share.  A broker is one worker's MQTT state.
	 * tally - adds to a counter of the account, and returns its value, which begins at 0 and
	 *     never falls below.  -1: no memory, which only happens when adding to 0.
	 * is_home - whether the session of that client ID belongs on this worker.
	 * pass_review - asks the session's worker to load the session and check its expiry.
	 *     Returns 0, or -1 without memory.
	 * retaining - numbers a retained message that is about to be queued for JetStream.
	 * lock_contests - locks and returns the table of topics whose retained messages wait to be
	 *     sent to JetStream.  If the table is empty and `always` is false, returns NULL without
	 *     locking.
	 * earlier_retained_are_sent - true once new requests will reach JetStream after all
	 *     retained messages that any broker queued before *since.  Sets *since to now if it is
	 *     0.
	 */
	int64_t (*tally)(const struct mqtt_tenant *, uint64_t key, int64_t delta);
	bool (*is_home)(const struct mqtt_broker *, struct str id);
	int (*pass_review)(struct mqtt_tenant *, const char *id);
	struct mqtt_version (*retaining)(struct mqtt_tenant *, struct str subject);
	struct id_table *(*lock_contests)(struct mqtt_broker *, bool always);
	void (*unlock_contests)(struct mqtt_broker *);
	bool (*earlier_retained_are_sent)(struct mqtt_broker *, struct mono *since);

	/*
	 * Services of the server in which the MQTT code runs.
	 *
	 * servers - returns the number of servers in the cluster; 0: not clustered.
	 *
	 * log - writes a line to the server's log, about a client unless the mqtt_device is NULL.
	 * `seldom` limits the rate of a line that could come with every message.
	 */
	unsigned (*servers)(const struct mqtt_broker *);
	void (*random)(struct mqtt_broker *, void *, size_t);
	void (*count)(struct mqtt_broker *, struct mqtt_device *, enum mqtt_count, struct str subject,
	    size_t bytes);
	void (*log)(const struct mqtt_tenant *, const struct mqtt_device *, enum log_level, bool seldom,
	    const char *text);
	void (*evicted)(struct mqtt_broker *, void *token, enum mqtt_eviction);
};

/* These start and end a subscription of the server itself; a repeated call does nothing.
 * mqtt_inbox_open returns 0, or -1 without memory. */
int mqtt_inbox_open(struct mqtt_tenant *, struct mqtt_inbox *, struct str subject, struct str queue);
void mqtt_inbox_close(struct mqtt_tenant *, struct mqtt_inbox *);

/* mqtt_unique - writes a random NUL-terminated name to `out`. */
const char *mqtt_unique(struct mqtt_broker *, char out[MQTT_UNIQUE_CHARS + 1]);
uint32_t mqtt_random(struct mqtt_broker *);

/* mqtt_hash_key - a name_hash() as the key of an id_table. */
uint64_t mqtt_hash_key(struct str name);

/* mqtt_log - logs a line about the client or, if the device is NULL, about the account. */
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

static inline void
mqtt_count_lost(struct mqtt_broker *b)
{
	b->env->count(b, NULL, MQTT_COUNT_LOST, STR_NONE, 0);
}

#endif
