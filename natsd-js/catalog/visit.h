/*
 * visit - work on each consumer of a stream, in slices.
 *
 * A few consumers are visited at once.  A stream with more joins a queue, of which there is one for each kind
 * of work.  Consumers may come and go meanwhile.
 */
#ifndef NATSD_JS_CATALOG_VISIT_H
#define NATSD_JS_CATALOG_VISIT_H

#include <sys/queue.h>

#include "common/base/name_list.h"
#include "natsd-js/core/timer.h"

struct asset;
struct cluster;

enum visit_kind { VISIT_RECOUNT, VISIT_FOLLOW, VISIT_KINDS };

struct visit { /* in a stream's asset */
	TAILQ_ENTRY(visit) link;
	struct asset *stream; /* NULL: it is not queued */
	bool again;	      /* it was asked for while it was under way */
};

struct visits { /* in the cluster; zeroed: none is queued */
	TAILQ_HEAD(, visit) queue;
	void (*function)(struct asset *consumer);
	struct name_walk walk; /* through the consumers of the first stream */
	struct timer timer;
};

/* visit_consumers - calls the function, which is the same for all of a kind, and frees no asset. */
void visit_consumers(struct asset *stream, enum visit_kind, void (*)(struct asset *consumer));
bool visits_are_pending(const struct cluster *, enum visit_kind);
void visits_cancel(struct asset *stream); /* before it is freed */
void visits_stop(struct cluster *);

#endif
