/*
 * answer - API requests that wait until this server has followed the change of an asset.  The asset's leader
 * replies to them (replica/replica_answer.c).
 */
#ifndef NATSD_JS_CATALOG_ANSWER_H
#define NATSD_JS_CATALOG_ANSWER_H

#include "natsd-js/catalog/catalog.h"

#define ANSWER_NS (30 * NS_PER_S) /* after which no client waits any more */

struct answer {
	STAILQ_ENTRY(answer) link;
	struct arena memory;
	struct requester requester;
	int64_t at;
	bool deletion;
};

void answers_add(struct asset *, const struct requester *, bool deletion);
void answers_send_deletions(struct asset *);
/* answers_fail - tells the meta leader that this server cannot follow the change.  Unless it `leads` the asset or is
 * its only host, the others may still carry the request out. */
void answers_fail(struct asset *, const struct api_failure *, bool leads);
void answers_drop_first(struct asset *);
void answers_drop(struct asset *);

#endif
