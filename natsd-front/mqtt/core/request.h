/*
 * request - what MQTT publishes in the server's name: stores, acknowledgements, JetStream API calls.
 *
 * All of it goes through one queue, in order, and waits there while natsd-js restarts.  Replies are
 * queued too, so a callback never runs inside a delivery or inside the function that made the call.
 *
 * On a server with peers, JetStream may be without a leader.  Until js_api_timeout, a store that
 * reached nobody is then sent again, in order, and so is a repeatable call that got no reply.
 */
#ifndef FRONT_MQTT_CORE_REQUEST_H
#define FRONT_MQTT_CORE_REQUEST_H

#include "natsd-front/mqtt/core/document.h"
#include "natsd-front/mqtt/core/overwrite.h"
#include "natsd-front/mqtt/core/resend.h"

#define MQTT_REPLIES "$MQTT.JSA."
#define MQTT_PURGE "STREAM.PURGE." /* the one operation of mqtt_api that is not repeated */

enum mqtt_js_error {
	MQTT_JS_NO_LEADER = 10008,
	MQTT_JS_NO_CONSUMER = 10014,
	MQTT_JS_NO_MESSAGE = 10037,
	MQTT_JS_NO_SEQUENCE = 10043,
	MQTT_JS_NOT_DELETED = 10057,
	MQTT_JS_STREAM_EXISTS = 10058,
	MQTT_JS_NO_STREAM = 10059,
	MQTT_JS_WRONG_SEQUENCE = 10071,
	MQTT_JS_CONSUMER_EXISTS = 10148,
	MQTT_JS_SEQUENCE_IN_USE = 10164,
};

struct mqtt_reply {
	const char *error; /* NULL: success */
	int64_t code;	   /* JetStream's number of the error; 0: it has none */
	struct json_value json;
};

/* What happens with the reply.  The caller fills in the first part; the struct is copied. */
struct mqtt_call {
	void (*done)(const struct mqtt_call *, const struct mqtt_reply *); /* may be NULL */
	/* For a pull: gets each message inside its delivery, and returns true at the last.  May be NULL. */
	bool (*take)(const struct mqtt_call *, const struct msg *);
	struct mqtt_session *session; /* its next step waits for this call; may be NULL */
	uint64_t device;	      /* its number, or 0; closed if the call cannot be made */
	uint64_t tag, seq;	      /* for `done` */
	struct mqtt_context *context; /* likewise; the call holds a reference.  May be NULL */
	bool unparsed;	 /* `done` does not look into a successful reply */
	bool confirms;	 /* an empty reply means success */
	bool saves;	 /* it saves `session`, which other servers learn from the reply */
	bool repeatable; /* it does no harm if executed twice; mqtt_api sets this */
	bool resendable; /* a store in $MQTT_msgs that may be executed twice after a change of leader (resend.h) */
	bool delayed;	 /* with peers, it is sent a moment later */
	bool brief;	 /* mqtt_wait: only until the queue has been looked at, 50 ms at most */
	bool background; /* a shutdown does not wait for it */
	bool resumable; /* a hand-over does not, since the next broker makes it again if need be */

	struct mqtt_tenant *tenant;
	uint64_t id;
	struct mono deadline, retry_at;
	struct mqtt_overwrite overwrite;
	uint8_t *kept; /* the request, if it may be sent again */
	struct mqtt_sent sent; /* of a resendable call */
	TAILQ_ENTRY(mqtt_call) link;
};

struct mqtt_request {
	struct str prefix, subject; /* joined */
	struct str reply;	    /* only without a call */
	struct str headers, payload;
};

/* mqtt_send - call NULL: no reply is wanted. */
void mqtt_send(struct mqtt_tenant *, const struct mqtt_request *, const struct mqtt_call *);

/* mqtt_send_retained - a store in $MQTT_rmsgs.  It succeeds with an empty reply if a newer one has replaced it. */
void mqtt_send_retained(struct mqtt_tenant *, const struct mqtt_request *, const struct mqtt_call *);

/* mqtt_send_inherited - one that mqtt_requests_each() has shown in the previous front.  If it had a call, it gets one
 * whose reply leads nowhere, and so goes on waiting for a stream leader. */
void mqtt_send_inherited(struct mqtt_tenant *, const struct mqtt_request *, bool is_retained);

/* mqtt_post - without a reply, in any account. */
void mqtt_post(struct mqtt_broker *, struct account *, const struct mqtt_request *);

/* mqtt_wake - from inside a delivery: the session proceeds after it. */
void mqtt_wake(struct mqtt_session *);

/* mqtt_wait - a call without a request, which ends after js_api_timeout unless it is brief. */
void mqtt_wait(struct mqtt_tenant *, const struct mqtt_call *);

/* mqtt_call_device - of call->device.  NULL: it is gone or closing. */
struct mqtt_device *mqtt_call_device(const struct mqtt_call *);

/* mqtt_api - to "$JS.API.<operation><name>". */
void mqtt_api(struct mqtt_tenant *, const char *operation, const char *name, struct str body,
    const struct mqtt_call *);

/* mqtt_ask_domain - for mqtt_acks_domain(), unless JetStream has named it or is being asked. */
void mqtt_ask_domain(struct mqtt_tenant *);

struct mqtt_stored { /* the message in a reply to STREAM.MSG.GET */
	uint64_t seq;
	struct str subject, headers, payload;
};

/* mqtt_stored_of - in the scratch arena.  0; -1: the reply holds no message, or no memory. */
int mqtt_stored_of(const struct mqtt_tenant *, struct json_value reply, struct mqtt_stored *);

/* mqtt_stored_json - its payload, if that is an object; else JSON_NULL.  *seq is set if there is a message. */
struct json_value mqtt_stored_json(const struct mqtt_tenant *, struct json_value reply, uint64_t *seq);

struct mqtt_delivery { /* what the reply subject of a consumer's message says */
	struct str consumer;
	uint64_t attempt, seq, number;
};

/* mqtt_delivery_of - false: it is no acknowledgement subject. */
bool mqtt_delivery_of(struct str reply, struct mqtt_delivery *);

/* mqtt_reply_arrived - for the tenant's inbox `replies`. */
void mqtt_reply_arrived(void *tenant, const struct msg *);

/* mqtt_requests_finish - the calls that have a reply or have timed out: `done`, then `finished`.
 * mqtt_requests_cancel - frees all calls without either.  core.h describes the other three. */
void mqtt_requests_finish(struct mqtt_broker *, void (*finished)(const struct mqtt_call *));
void mqtt_requests_cancel(struct mqtt_broker *);
void mqtt_requests_flush(struct mqtt_broker *);
struct mono mqtt_requests_due(const struct mqtt_broker *);
bool mqtt_requests_are_drained(const struct mqtt_broker *);

/* mqtt_requests_each - those that are queued, in order. */
typedef void mqtt_request_fn(void *ctx, const struct account *, const struct mqtt_request *);
void mqtt_requests_each(const struct mqtt_broker *, mqtt_request_fn *, void *ctx);

#endif
