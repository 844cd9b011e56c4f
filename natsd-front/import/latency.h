/*
 * latency - an event in the exporting account about each sampled request to a service.
 */
#ifndef FRONT_LATENCY_H
#define FRONT_LATENCY_H

#include <stdint.h>

#include "common/base/str.h"
#include "natsd-front/image/image.h"

#define LATENCY_SUBJECT "$SYS.LATENCY.M2."

struct accounts;
struct conn;
struct delivery;
struct import;
struct latency_sample;
struct latency_table;
struct worker;

enum latency_status {
	LATENCY_OK = 200,
	LATENCY_NO_REPLY = 400,	 /* the request has no reply subject */
	LATENCY_ABANDONED = 408, /* the requester stopped subscribing */
	LATENCY_NO_RESPONDER = 503,
	LATENCY_TIMEOUT = 504,
};

/* latency_sample - what the event needs of a request, for free(3).  NULL: not sampled, or no memory.
 * Messages of the server itself are never sampled, so an event cannot cause another. */
struct latency_sample *latency_sample(const struct delivery *, const struct import *);
size_t latency_bytes(const struct latency_sample *); /* 0 for NULL */

/* For an image.  latency_pack - fills in its part; the sample may be NULL.
 * latency_unpack - for free(3).  NULL: there is none, its service is no longer sampled, or no memory. */
void latency_pack(const struct latency_sample *, struct image_reply *);
struct latency_sample *latency_unpack(const struct accounts *, const struct image_reply *);

/* latency_report - the event leaves at the end of the turn.  responder may be NULL. */
void latency_report(struct worker *, const struct latency_sample *, enum latency_status,
    const struct conn *responder);

struct latency_result {
	enum latency_status status;
	struct str responder; /* JSON; may be empty */
	int64_t service_ns, system_ns, elapsed_ns;
};

int64_t latency_elapsed_ns(const struct latency_sample *);
void latency_publish(struct worker *, const struct latency_sample *, const struct latency_result *);

/* ---- latency_remote.c: `reply` is tracked (msg_is_tracked_reply) ---- */

/* A client was sent such a request of another server; a client of a worker with a table responds. */
void latency_note_request(struct worker *, struct str reply);
void latency_note_response(const struct conn *, struct str reply);

/* latency_await_remote - the response came from another server.  True: it takes the sample over.
 * latency_take_remote - that server's measurement.  latency_expire - stops waiting for late ones.  Both on ROUTE_WORKER. */
bool latency_await_remote(struct worker *, struct str reply, struct latency_sample *);
void latency_take_remote(struct worker *, struct str json);
void latency_expire(struct worker *);
void latency_table_free(struct latency_table *); /* NULL is fine */

#endif
