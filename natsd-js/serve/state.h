/*
 * state - the state of the whole of JetStream, shared by its parts.
 */
#ifndef NATSD_JS_SERVE_STATE_H
#define NATSD_JS_SERVE_STATE_H

#include <pthread.h>

#include "common/base/crew.h"
#include "common/base/id_table.h"
#include "common/base/killpoint.h"
#include "common/base/must.h"
#include "common/base/name_list.h"
#include "natsd-js/api/stream_config.h"
#include "natsd-js/core/lane.h"
#include "natsd-js/core/walk.h"
#include "natsd-js/serve/request.h"

#define STORAGES 2u /* values of enum storage */

/* Test builds have small slices, so that small data finds a loop that is not sliced. */
static inline uint64_t
js_slice_steps(const struct options *o)
{
	if (o->js_slice_steps > 0)
		return ((uint64_t)o->js_slice_steps);
	return (KILLPOINT_BUILD ? STEPS_SLICE / 20 : STEPS_SLICE);
}

#define LOGGED_FAULTS 6
struct logged_fault { /* see fault_log.h */
	bool is_present;       /* according to the log */
	int64_t differs_since; /* monotonic; 0: the log is right */
};

struct jetstream {
	struct hub *hub;
	const struct options *options; /* follows reloads */
	struct lane *lanes[STORAGES];  /* the first of each storage; that of files may be NULL */
	int64_t memory_ceiling;	       /* 0, or how far the limit of memory streams can rise; see account_limits.h */
	bool memory_is_raised;	       /* it has done so */
	uint64_t key_id;	       /* coding_keys_id() of the file store */
	bool has_unproven_name;	       /* see IDENTITY_UNPROVEN */
	bool standalone;	       /* it is a single server; else the next three are set */
	struct cluster *cluster;       /* catalog/catalog.h */
	struct groups *groups;	       /* group/group.h */
	struct calls *calls;	       /* group/server_call.h */
	const struct api_service *api; /* serve/api_call.h */
	struct parallel *parallel;     /* NULL: one thread owns all streams */
	uint64_t forks;		       /* how often the owners ran side by side */
	SLIST_HEAD(, js_stream) uncounted[CREW_MAX]; /* the streams that each owner has changed in this fork */

	/* Read once for a round of requests and once for a turn: monotonic, and since the epoch. */
	int64_t now, wall;
	bool clocks_stale;
	_Atomic unsigned events; /* see js_signal */
	bool purges_literally;	 /* all servers of the cluster are known to understand LITERAL_HEADER (stream/headers.h) */
	struct timer disk_retry; /* see disk_retry_soon */
	int64_t lock_failed_at;	 /* bounded_lock_failed_at(), as of the last turn */
	int64_t serves_since; /* monotonic: when this process had opened its stores */
	int64_t loaded_at;    /* monotonic: when a stream last finished loading */

	struct name_list accounts;	/* struct js_account, with and without JetStream */
	struct id_table account_by_id;
	uint32_t account_ids_seen;	/* entries of the shared account table */
	struct js_account *system;	/* NULL: there is no system account */
	uint64_t api_total, api_errors; /* since natsd-js started */
	struct repeats *repeats;	/* NULL: no reply is kept */
	struct memos memos;		/* the same, for the next natsd-js */
	_Atomic int64_t full_advised_at; /* when a full store was last reported */
	_Atomic bool has_refused_message; /* for a full disk, in this turn */
	_Atomic uint64_t evicted_messages; /* of all streams, below their max_bytes (stream/overflow.h) */

	struct id_table endpoints, watches;
	TAILQ_HEAD(, endpoint) endpoint_list; /* the oldest first */
	LIST_HEAD(, watch) watch_list;	      /* the newest first */
	struct endpoint *next_endpoint;	      /* that a new front has yet to get; NULL: it has all */
	struct watch *next_watch;	      /* likewise */
	uint64_t withdrawal, withdrawal_confirmed; /* the numbers of the last ones (endpoints_withdraw) */
	bool front_withdraws;
	uint64_t watch_count;
	pthread_mutex_t watch_lock; /* owners begin and end watches in a fork */
	bool announced; /* the front has the catalogue or is getting it, and is told of each change */
	uint64_t staged_bytes; /* of all open atomic batches */
	_Atomic int64_t schedule_bytes; /* of all live schedules, on the heap */
	uint64_t loading_streams; /* or unloading */

	TAILQ_HEAD(, request_queue) queues; /* those that are not empty, in turn */
	uint64_t queue_count;
	uint64_t queues_due; /* so many have not been tried since an event that they may wait for */
	unsigned awaited;    /* the events that parked requests have waited for */
	struct request_queue *resuming; /* NULL once it is empty or gone */
	struct request_queue homeless;	/* requests whose subscription has ended */
	uint64_t parked, parked_api[2]; /* all of them; API requests, [1] those for information */
	uint64_t stale;			/* dropped, because another server may have served them */
	uint64_t refused;		/* because their queue was full */
	int64_t refusal_logged_at;
	/* During a shutdown, the deadline for requests that are parked or still on their way; otherwise 0. */
	int64_t shutdown_deadline;
	struct { /* the last account that has published little (dispatch/commit_share.h) */
		uint32_t account;
		int64_t until, other_until; /* of that account, and of the one before */
	} light;

	struct logged_fault logged_faults[LOGGED_FAULTS];
	int64_t fault_log_due;
	struct report *report; /* monitor.c: the one in work */
	unsigned turns;

	struct buf scratch; /* for the hub's thread; streams use that of their lane */
	struct buf reply;   /* body of an API reply */
};

static inline struct lane *
js_memory_lane(const struct jetstream *js)
{
	return (js->lanes[STORAGE_MEMORY]);
}

/* js_signal - the work that waits for one of these events (base/result.h) may be able to go on.  RESULT_AGAIN
 * stands for the parked requests.  Any thread may call it; one that runs beside the turns has to ring the hub's bell too. */
static inline void
js_signal(struct jetstream *js, unsigned events)
{
	if ((js->events & events) != events)
		js->events |= events;
}

/* js_resume - timer_resume() for a timer of the memory lane. */
static inline void
js_resume(struct jetstream *js, struct timer *t, enum result r)
{
	timer_resume(&js_memory_lane(js)->timers, t, r, js->now);
}

static inline struct clocks
js_clocks(const struct jetstream *js)
{
	return ((struct clocks){ js->wall, js->now });
}

/* js_server_name - as advisories and stream info show it. */
static inline struct str
js_server_name(const struct jetstream *js)
{
	const struct options *o = js->options;

	return (str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
}

#endif
