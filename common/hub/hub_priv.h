/* hub_priv - shared by the files of the hub and nobody else. */
#ifndef COMMON_HUB_PRIV_H
#define COMMON_HUB_PRIV_H

#include <sys/queue.h>

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "common/message/ctl.h"
#include "common/base/id_table.h"
#include "common/base/mono.h"
#include "common/base/waiter.h"
#include "common/hub/durations.h"
#include "common/hub/hub.h"
#include "common/hub/spill.h"

struct event;
struct event_base;

#ifndef TAILQ_FOREACH_SAFE /* glibc's queue.h is without */
#define TAILQ_FOREACH_SAFE(var, head, field, tvar)			\
	for ((var) = TAILQ_FIRST(head); (var) != NULL && ((tvar) = TAILQ_NEXT(var, field), 1); \
	     (var) = (tvar))
#endif

#define HUB_LISTED_MAX (256u << 20) /* bytes waiting for room in one ring */
#define HUB_LISTED_HIGH (1u << 20)  /* above it nothing more is read from that link */
#define HUB_BATCH 256		    /* records taken in one turn, for each link */

struct hub_span {
	uint64_t at, end;
};

struct hub_link {
	TAILQ_ENTRY(hub_link) entry;
	struct hub *hub;
	enum role peer;
	uint32_t thread;    /* of the front; 0 for the sibling */
	uint32_t peer_life; /* whose rings these are */
	uint64_t kept_end;  /* of what `in` held when it was attached */
	struct inbox *in;   /* from the peer; NULL until both rings are here */
	struct ring_out *out;
	struct frame_join join;
	struct buf scratch;
	struct doorbell peer_bell;
	bool peer_gone; /* read to the end, drop answers, then free */
	bool greeted;
	struct hub_span done[HUB_BATCH]; /* finished, their answers not yet visible */
	unsigned ndone;
	uint64_t taken, answered, dropped;

	struct id_table spilled; /* handles, by position */
	uint64_t released;	 /* at the last tick, and what was spilled since */
	int64_t progress_at;	 /* when a request that had waited was last finished */
	bool spill_finished;	 /* a spilled one was, since the last tick */
};
TAILQ_HEAD(hub_links, hub_link);

struct hub_turns { /* processor time of the hub's thread */
	struct durations cpu;
	int64_t clock_ns; /* at the end of the last turn */
	int64_t polled_ns; /* since then */
};

struct hub_deputy {
	void (*fn)(void *); /* adopted in this turn; NULL: nothing */
	void *arg;
	bool may_adopt;	       /* in an ordinary turn of the main thread */
	unsigned streak;       /* offers in a row during whose waits no input came */
	uint64_t taken;	       /* records, at the last offer */
	struct mono offered_at;

	bool started;
	pthread_mutex_t turns;	/* held by the thread that may run turns */
	_Atomic uint64_t calls; /* counts the beginnings and ends of fn: odd while it runs */
	_Atomic bool parked;
	sem_t unpark;
};

struct hub {
	const struct hub_role *role;
	void *ctx;
	struct ctl *ctl;
	struct event_base *base;
	struct event *ctl_read, *ctl_write, *bell_read, *tick, *soon;
	struct doorbell bell;
	unsigned rung, clear_every; /* an edge-triggered bell has to be emptied only before it is full */
	struct hub_links links;
	struct options options, next_options;
	bool next_valid;
	struct account_table *accounts;
	int store, file_store, outbox_memory;
	bool restarting, lame_duck, js_up;
	uint32_t ended; /* the roles of hub_has_ended() */
	uint64_t natsd_life;
	bool dev;
	bool has_options, running, stopping;
	bool flush_awaited; /* a hub_flush of this turn has left output waiting */
	bool announcing; /* the newest front has yet to get the rest of the interest, and SYNCED */
	bool behind; /* see hub_is_behind */
	bool owes_sweep; /* the last SYNCED has left the interest of earlier lives in place */
	uint64_t useful;
	char *kill_spec;
	bool after_fault;
	struct mono progress_at; /* when hub_progress may report again */
	struct hub_turns turns;
	struct hub_deputy deputy;
	uint64_t taken; /* records, of all links */
	struct waiter waiter;
	uint64_t taken_at_wait;
	bool woken; /* an event has occurred in this look */
	struct hub_query *query; /* in work; NULL: none */

	struct spill spill;
	struct buf replay; /* handles that an earlier process left, of which ... */
	size_t replayed;   /* ... so many bytes are taken */
	struct buf frame;  /* one on its way to the spill or from it */
	int64_t spill_tick_at;
	size_t spill_quota; /* bytes that are still to move in this tick */
};

/* hub.c */
void hub_turn(struct hub *); /* the work that is due, then waits for more */

/* hub_deputy.c */
bool hub_run_adopted(struct hub *); /* true: it has made a call, and a turn has to follow */

/* hub_link.c */
void hub_link_add(struct hub *, const struct ctl_ring *, int memory, int bell);
void hub_link_peer_gone(struct hub *, enum role peer, uint32_t newest_life);
void hub_link_greet(struct hub *, struct hub_link *);
void hub_link_announce(struct hub *); /* a slice of what a greeting has left; outside a turn all of it */
/* hub_link_take - handles the next record, and those behind it that have this stamp.  How many. */
unsigned hub_link_take(struct hub *, struct hub_link *, uint64_t stamp, unsigned most);
void hub_link_end_turn(struct hub *, struct hub_link *); /* may free it */
void hub_link_settle(struct hub_link *); /* answers visible, then their records released */
bool hub_link_sleep(struct hub_link *);		      /* false: something is there */
void hub_link_wake(struct hub_link *);
void hub_link_free(struct hub *, struct hub_link *);
struct hub_link *hub_link_main(struct hub *); /* thread 0 of the newest front; NULL */
struct hub_link *hub_link_of(struct hub *, uint64_t ring_serial); /* NULL: it is gone */
void hub_link_message(struct hub *, struct hub_link *, const struct ring_rec *);

/* hub_query.c */
void hub_query_begin(struct hub *, struct hub_link *, const struct frame_status_ask *);
int hub_query_turn(struct hub *);			    /* ms until it needs another; -1: none */
void hub_query_end(struct hub *, const struct hub_link *of); /* NULL: of any link */

/* hub_spill.c */
bool hub_spill_replay(struct hub *);		   /* one slice; true: there is more */
int hub_spill_turn(struct hub *);		   /* ms until the next; -1: none is needed */
void hub_spill_verdict(struct hub_link *, uint64_t at, uint64_t verdict);
void hub_spill_done(struct hub_link *, uint64_t at);

/* hub_order.c */
bool hub_drain(struct hub *);	  /* one batch of input; true: there may be more */
bool hub_may_sleep(struct hub *); /* tells the rings; false: input can be taken */

/* hub_ctl.c */
void hub_ctl_handover(struct hub *); /* until GO */
void hub_ctl_read(struct hub *);
void hub_ctl_read_ends(struct hub *); /* after STOP: heeds only which programs have ended */
void hub_ctl_flush(struct hub *);

#endif
