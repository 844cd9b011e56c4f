/*
 * request - what MQTT publishes in the server's name: stores, acknowledgements, JetStream API calls.
 *
 * All of it goes through one queue, in order, and waits there while natsd-js restarts.  Replies are
 * queued too, so a callback never runs inside a delivery or inside the function that made the call.
 */
#ifndef FRONT_MQTT_REQUEST_H
#define FRONT_MQTT_REQUEST_H

#include <jansson.h>

#include "natsd-front/mqtt/broker.h"

#define MQTT_REPLIES "$MQTT.JSA."

enum mqtt_js_error {
	MQTT_JS_NO_MESSAGE = 10037,
	MQTT_JS_NO_SEQUENCE = 10043,
	MQTT_JS_NOT_DELETED = 10057,
	MQTT_JS_STREAM_EXISTS = 10058,
	MQTT_JS_NO_STREAM = 10059,
	MQTT_JS_CONSUMER_EXISTS = 10148,
};

struct mqtt_reply {
	const char *error; /* NULL: success */
	int64_t code;	   /* JetStream's number of the error; 0: it has none */
	json_t *json;	   /* borrowed; may be NULL */
};

/* What happens with the reply.  The caller fills in the first part; the struct is copied. */
struct mqtt_call {
	void (*done)(const struct mqtt_call *, const struct mqtt_reply *); /* may be NULL */
	struct mqtt_session *session; /* its next step waits for this call; may be NULL */
	struct handle conn;	      /* closed if the call cannot be made */
	uint64_t tag, seq;	      /* for `done` */
	bool unparsed; /* `done` does not look into a successful reply */

	struct mqtt_tenant *tenant;
	uint64_t id;
	struct mono deadline;
	TAILQ_ENTRY(mqtt_call) link;
};

struct mqtt_request {
	struct str prefix, subject; /* joined */
	struct str reply;	    /* only without a call */
	struct str headers, payload;
};

/* mqtt_send - call NULL: no reply is wanted. */
void mqtt_send(struct mqtt_tenant *, const struct mqtt_request *, const struct mqtt_call *);

/* mqtt_api - to "$JS.API.<operation><name>".  Takes over body, which is NULL if making it failed. */
void mqtt_api(struct mqtt_tenant *, const char *operation, const char *name, json_t *body,
    const struct mqtt_call *);

void mqtt_get_last(struct mqtt_tenant *, const char *stream, struct str prefix, struct str subject,
    const struct mqtt_call *);
void mqtt_delete(struct mqtt_tenant *, const char *stream, uint64_t seq, const struct mqtt_call *);

struct mqtt_stored { /* the message in a reply to STREAM.MSG.GET */
	uint64_t seq;
	struct str subject, headers, payload;
	char *memory;
};

/* mqtt_stored_of - 0, and the caller frees ->memory; -1: the reply holds no message. */
int mqtt_stored_of(const struct mqtt_reply *, struct mqtt_stored *);

/* Members of a JSON object; empty or 0 when missing, negative or of another type. */
struct str mqtt_json_text(const json_t *, const char *key);
uint64_t mqtt_json_number(const json_t *, const char *key);

void mqtt_reply_arrived(struct mqtt_tenant *, const struct msg *);

#endif
