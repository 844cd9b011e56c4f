/*
 * latency - an event in the exporting account about each sampled request to a service.
 */
#ifndef FRONT_LATENCY_H
#define FRONT_LATENCY_H

#include <stddef.h>

struct conn;
struct delivery;
struct import;
struct latency_sample;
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

/* latency_report - the event leaves at the end of the turn.  responder may be NULL. */
void latency_report(struct worker *, const struct latency_sample *, enum latency_status,
    const struct conn *responder);

#endif
