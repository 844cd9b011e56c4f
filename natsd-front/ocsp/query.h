/*
 * query - asks OCSP responders about one certificate, in turn, until one gives a valid answer.
 *
 * A valid answer names the certificate and its issuer, is signed by that issuer or its delegate,
 * and is current.  Main thread.
 */
#ifndef FRONT_OCSP_QUERY_H
#define FRONT_OCSP_QUERY_H

#include <openssl/ocsp.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/str.h"
#include "common/crypto/ocsp_table.h"
#include "natsd-front/net/lookup_link.h"

struct event_base;
struct ocsp_query;

struct ocsp_network {
	struct event_base *base;
	struct lookup_link *http;
};

struct ocsp_result {
	const char *failure; /* of the last responder; NULL: there is an answer */
	bool reached;	     /* some responder replied, if only wrongly, or natsd could not try one */
	struct ocsp_answer answer;
	struct str der;
};

struct ocsp_question { /* its pointers must outlive the query */
	X509 *cert, *issuer;
	const char *url; /* "": the responders that the certificate names */
	bool post;	 /* try POST before GET */
	int64_t timeout_ns;
	int64_t skew_s, ttl_s; /* see ocsp_answer_current() */
	void (*done)(void *arg, const struct ocsp_result *); /* once, from the event loop */
	void *arg;
};

/* ocsp_query_start - it frees itself after done().  NULL: no usable responder, or no memory. */
struct ocsp_query *ocsp_query_start(const struct ocsp_network *, const struct ocsp_question *);
void ocsp_query_cancel(struct ocsp_query *); /* NULL is fine */

/* ocsp_response_verify - all but whether it is current.  Returns what is wrong, or NULL. */
const char *ocsp_response_verify(struct str der, const struct ocsp_question *, struct ocsp_answer *);

/* ocsp_has_responder - the certificate names one with an http or https URL. */
bool ocsp_has_responder(X509 *);

/* ocsp_answer_current - within the clock skew; without next_update, an answer lasts ttl_s. */
bool ocsp_answer_current(const struct ocsp_answer *, int64_t skew_s, int64_t ttl_s);

#endif
