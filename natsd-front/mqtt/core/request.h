/*
 * request - the messages that the MQTT code publishes in the server's name: messages for its
 * streams, acknowledgements, and JetStream API requests.  A call is the wait for one reply.
 *
 * All go through one queue, in order, and wait there while natsd-js restarts.  Replies are queued
 * too, so a callback never runs inside a delivery or inside the function that made the call.
 *
 * On a server with links, JetStream may be without a leader.  Until js_api_timeout, a message that
 * reached no stream is then sent again, in order, and so is a repeatable call that got no reply.
 */
#ifndef FRONT_MQTT_CORE_REQUEST_H
#define FRONT_MQTT_CORE_REQUEST_H

#include "natsd-front/mqtt/core/document.h"
#include "natsd-front/mqtt/core/overwrite.h"
#include "natsd-front/mqtt/core/resend.h"

#define MQTT_REPLIES "$MQTT.JSA."
/* mqtt_api() never resends a purge, since a second one could remove newer messages. */
#define MQTT_PURGE "STREAM.PURGE."

enum mqtt_js_error {
	MQTT_JS_NO_LEADER = 10008,
	MQTT_JS_NO_CONSUMER = 10014,
	MQTT_JS_TOO_MANY_CONSUMERS = 10026,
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

/* Says how to handle the reply to a request.  The caller fills in the members before `tenant`; the
 * struct is copied. */
struct mqtt_call {
	/* called with the reply, or with an error after a timeout; may be NULL */
	void (*done)(const struct mqtt_call *, const struct mqtt_reply *);
	/* For a pull request: called at once for each message that arrives, and returns true for
	 * the last.  May be NULL. */
	bool (*take)(const struct mqtt_call *, const struct msg *);
	struct mqtt_session *session; /* the session that waits for this call; may be NULL */
	/* the number of the MQTT client for which the request is made, or 0; that client is closed
	 * if the request cannot be made */
	uint64_t device;
	uint64_t tag, seq;	      /* the caller's own values, for `done` */
	/* data for `done`; the call holds a reference.  May be NULL */
	struct mqtt_context *context;
	/* a successful reply need not be parsed as JSON, since `done` does not read it */
	bool unparsed;
	bool confirms;	 /* an empty reply means success */
	/* The request stores `session` in JetStream.  Its reply subject then names the session, so
	 * that other servers notice the takeover. */
	bool saves;
	bool repeatable; /* the request is idempotent; mqtt_api() sets this */
	/* a publish to $MQTT_msgs that may be sent again after a change of leader (resend.h) */
	bool resendable;
	bool delayed;	 /* on a server with links, the request is sent only after DELAY_MS */
	bool brief;	 /* makes mqtt_wait() end within 50 ms, not after js_api_timeout */
	bool background; /* a shutdown does not wait for the reply */
	/* a hand-over does not wait for the reply; the next front repeats the request if needed */
	bool resumable;

	struct mqtt_tenant *tenant;
	uint64_t id;
	struct mono deadline, retry_at;
	struct mqtt_overwrite overwrite;
	uint8_t *kept; /* a copy of the request, if it may be sent again */
	struct mqtt_sent sent; /* if `resendable`: the copy that was sent, and when */
	TAILQ_ENTRY(mqtt_call) link;
};

struct mqtt_request {
	struct str prefix, subject; /* concatenated, they are the message's subject */
	/* the reply subject; used only if there is no struct mqtt_call */
	struct str reply;
	struct str headers, payload;
};

/* mqtt_send - queues a request.  The call is NULL if no reply is wanted. */
void mqtt_send(struct mqtt_tenant *, const struct mqtt_request *, const struct mqtt_call *);

/* mqtt_send_retained - queues a retained message for the stream $MQTT_rmsgs.  If a newer one
 * replaces it before it is sent, the call succeeds with an empty reply. */
void mqtt_send_retained(struct mqtt_tenant *, const struct mqtt_request *, const struct mqtt_call *);

/* mqtt_send_inherited - queues a request that the previous front had not sent yet.  A request that
 * expected a reply is still retried while its stream has no leader, but the reply is discarded. */
void mqtt_send_inherited(struct mqtt_tenant *, const struct mqtt_request *, bool is_retained);

/* mqtt_post - queues a message that expects no reply, in any account. */
void mqtt_post(struct mqtt_broker *, struct account *, const struct mqtt_request *);

/* mqtt_wake - has the session's state machine run when this worker next handles JetStream's
 * replies.  Nothing runs at once, so this is safe while a message is being delivered. */
void mqtt_wake(struct mqtt_session *);

/* mqtt_wait - starts a timer that runs call->done after js_api_timeout, or within 50 ms if
 * call->brief is set.  Nothing is sent to JetStream. */
void mqtt_wait(struct mqtt_tenant *, const struct mqtt_call *);

/* mqtt_call_device - the client that call->device names.  NULL: it is gone or closing. */
struct mqtt_device *mqtt_call_device(const struct mqtt_call *);

/* mqtt_api - queues a request to "$JS.API.<operation><name>", in the account's domain. */
void mqtt_api(struct mqtt_tenant *, const char *operation, const char *name, struct str body,
    const struct mqtt_call *);

/* mqtt_ask_domain - asks JetStream which domain holds the MQTT streams, for mqtt_acks_domain().
 * Does nothing if that is known or being asked. */
void mqtt_ask_domain(struct mqtt_tenant *);

struct mqtt_delivery { /* what the reply subject of a consumer's message says */
	struct str consumer;
	uint64_t attempt, seq, number;
};

/* mqtt_delivery_of - parses a $JS.ACK reply subject.  False: it is not one. */
bool mqtt_delivery_of(struct str reply, struct mqtt_delivery *);

/* mqtt_reply_arrived - the callback of the subscription tenant->replies; queues the reply. */
void mqtt_reply_arrived(void *tenant, const struct msg *);

/*
 * mqtt_requests_finish - for each call that has a reply or has timed out, runs its `done` and then
 * `finished`.
 *
 * mqtt_requests_cancel - frees all calls without running a callback.
 *
 * mqtt_requests_flush - sends the queued requests, and the retries that are due.
 *
 * mqtt_requests_due - when there is next something to finish or send; 0: nothing is pending.
 *
 * mqtt_requests_are_drained - whether all requests are sent, and only background calls await a
 * reply.
 */
void mqtt_requests_finish(struct mqtt_broker *, void (*finished)(const struct mqtt_call *));
void mqtt_requests_cancel(struct mqtt_broker *);
void mqtt_requests_flush(struct mqtt_broker *);
struct mono mqtt_requests_due(const struct mqtt_broker *);
bool mqtt_requests_are_drained(const struct mqtt_broker *);

/* mqtt_requests_each - calls the function for each unsent request, oldest first. */
typedef void mqtt_request_fn(void *ctx, const struct account *, const struct mqtt_request *);
void mqtt_requests_each(const struct mqtt_broker *, mqtt_request_fn *, void *ctx);

#endif
