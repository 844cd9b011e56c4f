/*
 * lookup_link - one thread's requests to natsd-lookup: host names and outgoing HTTP.
 *
 * A request is kept until it is answered, and is sent again when natsd-lookup has been restarted.
 * Answers are checked for their form only; the caller verifies what they say.  Everything here
 * belongs to the thread of the event loop.
 */
#ifndef FRONT_NET_LOOKUP_LINK_H
#define FRONT_NET_LOOKUP_LINK_H

#include "common/base/err.h"
#include "common/message/lookup.h"

struct event_base;
struct lookup;
struct lookup_link;

struct lookup_result {
	const char *failure; /* NULL: there is data */
	bool untried;	     /* the failure is natsd's own, and says nothing about the other server */
	struct str data;     /* borrowed: the body, or encoded addresses */
};

struct lookup_request {
	enum lookup_type type;
	struct str text, data; /* as in struct lookup_msg; copied */
	int64_t timeout_ns;
	/* Called once, from the event loop.  The lookup has been freed by then. */
	void (*done)(void *arg, const struct lookup_result *);
	void *arg;
};

/* lookup_link_new - `needed`, unless it is NULL, is called once if a request comes before the first
 * socket; it has the supervisor start natsd-lookup.  NULL: no memory.
 * lookup_link_free - after all lookups have ended or been cancelled.  NULL is fine. */
struct lookup_link *lookup_link_new(struct event_base *, void (*needed)(void *ctx), void *ctx);
void lookup_link_free(struct lookup_link *);

/* lookup_link_connect - takes over a socket to a new natsd-lookup. */
void lookup_link_connect(struct lookup_link *, int fd);

/* lookup_start - NULL: the name or URL is malformed, or there is no memory. */
struct lookup *lookup_start(struct lookup_link *, const struct lookup_request *, struct err *);
void lookup_cancel(struct lookup *); /* before done(), which is then not called; NULL is fine */

#endif
