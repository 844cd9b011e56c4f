/*
 * location - where the consumers of a stream are.  Those that are alike share one entry, so the length of the list
 * depends on the number of servers, and not on that of the consumers.
 */
#ifndef NATSD_JS_CATALOG_LOCATION_H
#define NATSD_JS_CATALOG_LOCATION_H

#include <sys/queue.h>

#include "natsd-js/catalog/assignment.h"

struct location {
	LIST_ENTRY(location) link;
	uint32_t consumers; /* never 0 */
	struct peers peers;
	bool supported; /* then the others are set */
	bool moving;	/* they have a desired state */
	bool durable;
	int64_t num_replicas; /* as configured */
};
LIST_HEAD(locations, location); /* zeroed: empty */

/* location_enter - counts a consumer's assignment.  location_leave - no longer; NULL is fine.  It clears the pointer. */
struct location *location_enter(struct locations *, const struct assignment *);
void location_leave(struct location **);

#endif
