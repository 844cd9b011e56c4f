/*
 * state - the state of the whole of JetStream, shared by its parts.
 */
#ifndef NATSD_JS_SERVE_STATE_H
#define NATSD_JS_SERVE_STATE_H

#include <pthread.h>

#include "common/base/id_table.h"
#include "common/base/name_list.h"
#include "natsd-js/api/stream_config.h"
#include "natsd-js/core/lane.h"
#include "natsd-js/core/must.h"
#include "natsd-js/jetstream.h"
#include "natsd-js/serve/request.h"

#define STORAGES 2u /* values of enum storage */

struct jetstream {
	struct hub *hub;
	const struct options *options; /* follows reloads */
	struct lane *lanes[STORAGES];  /* the first of each storage; that of files may be NULL */
	struct cluster *cluster;       /* NULL: a single server */
	struct parallel *parallel;     /* NULL: one thread owns all streams */
	uint64_t forks;		       /* how often the owners ran side by side */

	/* Read once for a round of requests and once for a turn: monotonic, and since the epoch. */
	int64_t now, wall;
	bool clocks_stale;

	struct name_list accounts;	/* struct js_account, with and without JetStream */
	struct id_table account_by_id;
	uint32_t account_ids_seen;	/* entries of the shared account table */
	struct js_account *system;	/* NULL: there is no system account */
	uint64_t api_total, api_errors; /* since natsd-js started */
	struct repeats *repeats;	/* NULL: no reply is kept */
	struct notes notes;		/* the same, for the next natsd-js */
	_Atomic int64_t full_advised_at; /* when a full store was last reported */

	struct id_table endpoints, watches;
	uint64_t watch_count;
	pthread_mutex_t watch_lock; /* owners begin and end watches in a fork */
	bool announced; /* the front has the catalogue, and is told of each change */

	struct request_queue parked;	   /* requests that name no existing stream */
	TAILQ_HEAD(, js_stream) congested; /* streams with parked requests */
	uint64_t parked_api[2];		   /* parked API requests: [1] those for information */
	uint64_t catalogue_commit; /* of the file lane: the last to change which streams exist */

	_Atomic uint32_t batches[2]; /* open ones, by enum batch_kind */

	struct buf scratch; /* for the hub's thread; streams use that of their lane */
	struct buf reply;   /* body of an API reply */
};

static inline struct lane *
js_memory_lane(const struct jetstream *js)
{
	return (js->lanes[STORAGE_MEMORY]);
}

/* js_server_name - as advisories and stream info show it. */
struct str js_server_name(const struct jetstream *);

#endif
