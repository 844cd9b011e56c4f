/*
 * front - the main thread: control socket, listener, workers, and the life from HELLO to STOPPED.
 *
 * It touches no connection: accepted sockets go to the worker with the fewest of them, everything
 * else it says to workers over local rings (local.h).
 */
#ifndef FRONT_FRONT_H
#define FRONT_FRONT_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/message/ctl.h"
#include "common/base/mono.h"
#include "natsd-front/worker/local.h"
#include "natsd-front/base/seldom.h"
#include "natsd-front/account/settings.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/monitor/status.h"
#include "natsd-front/ocsp/cache.h"
#include "natsd-front/process/turns.h"
#include "natsd-front/worker/worker.h"

struct event;
struct event_base;
struct monitor;
struct press;

enum front_lame { LAME_NOT, LAME_GRACE, LAME_CLOSING, LAME_DONE };

struct front_thread {
	struct worker *worker;
	pthread_t id;
	bool runs;
	struct link link; /* main's ends */
	bool stopped;
	struct local_peer_rings rings[PEER_COUNT]; /* fresh ones, until both directions are there */
};

struct front_parcel { /* from PARCEL: to be filled before STOP, or to be adopted before GO */
	bool is_given;
	int image;
	uint32_t sockets;
	uint8_t key[CTL_PARCEL_KEY_BYTES];
};

struct front_retirement { /* retire.c */
	enum retire_step step;
	unsigned busy;		   /* workers that have not finished that step */
	unsigned counts_owed;	   /* RETIRE messages without an answer */
	struct ctl_retiring count; /* the last one, or the one under way */
	uint32_t verdicts[KEEPINGS]; /* of that count */
	uint32_t moves_ended;	   /* shared->moves_ended when it began */
	struct event *look;	   /* for what the main thread waits for itself */
	struct mono committed, round_began, step_began;
	bool is_last_round;
	uint32_t closed;   /* connections */
	uint64_t requests; /* shared->requests_begun when the step began */
};

struct front {
	struct ctl *ctl;
	uint32_t life;
	struct ctl_hello hello;
	int supervisor_version; /* its CTL_FRONT_VERSION */
	struct event_base *base;
	struct event *ctl_event, *ctl_write_event, *bell_event;
	struct doorbell bell;
	struct account_table *accounts;
	struct status *status;
	struct monitor *monitor; /* NULL: no monitoring port */
	struct press *press;
	struct shared *shared;
	struct resolver *resolver; /* NULL: no operator mode */
	struct stapler *stapler, *next_stapler; /* of settings and next; NULL: no staples */
	struct peer_checks *peer_checks;
	struct ocsp_cache ocsp_cache;
	struct update_log *updates; /* for the resolver; NULL: none */
	bool waits_ocsp_cache, waits_resolver; /* before clients are let in */
	struct lookup_link *http;     /* for the URL resolver and OCSP */
	struct front_thread *threads; /* [shared->nworkers] */
	struct doorbell *bells;	      /* [front_threads], of the workers, as they came */

	struct settings *settings; /* in use */
	struct settings *next;	   /* validated, waits for CONFIG_USE */
	struct settings *old;	/* still used by `old_users` workers */
	uint32_t answer_later;	/* generation offered meanwhile, agreed to when they are done; 0 */
	unsigned old_users;
	struct forecast *forecast; /* about `next`, while `forecasters` workers count */
	unsigned forecasters;
	bool unsettled; /* they will be asked for a second look (LOCAL_SETTLE) */

	int listen_fds[LISTENER_COUNT], monitor_fd; /* -1: none */
	int hosts_fd; /* to natsd-lookup, kept until there are links; -1: none */
	bool monitor_tls; /* https */
	struct event *accept_events[LISTENER_COUNT], *retry_event;
	int64_t retry_ms;     /* pause after a failed accept */
	struct seldom accept_failed;
	uint64_t cid_told; /* the supervisor knows of connection ids up to this */
	bool accepting;

	struct local_peer_state peers[PEER_COUNT]; /* as said last; role 0: nothing yet */
	bool waits_synced;    /* clients are let in after SYNCED, or 250 ms */
	unsigned synced;      /* roles that said it, as bits */
	struct event *synced_event;
	struct mono ready_by; /* READY waits no longer for inherited links */

	enum front_lame lame;
	struct event *lame_event;
	struct event *announce_event; /* NULL: there are no events, or no more */
	int64_t announce_ms;	      /* to the next one */
	uint64_t lame_left;   /* connections still to be closed */
	int64_t lame_step_ns;
	uint32_t lame_batch;

	struct front_retirement retire;
	struct front_parcel parcel;

	struct turns turns;
	unsigned mqtt_stopped; /* workers that have stored their Wills */
	bool stopping;
};

/* front_attach - HELLO to GO: everything the supervisor hands over.  0; -1. */
int front_attach(struct front *, struct err *);

/* front_attach_ring - RING, also later: fresh ones for a role.  0; -1: it breaks the rules. */
int front_attach_ring(struct front *, struct ctl_msg *, struct err *);

/* front_attach_store - STORE, before or after GO.  0; -1: it breaks the rules. */
int front_attach_store(struct front *, struct ctl_msg *, struct err *);

/* front_attach_parcel - PARCEL, before GO or before STOP.  0; -1: it breaks the rules. */
int front_attach_parcel(struct front *, struct ctl_msg *, struct err *);

/* front_await - the next control message, outside the event loop.  0; -1. */
int front_await(struct front *, struct ctl_msg *, struct err *);

/* front_make - workers and their rings, events; nothing runs yet.  front_start - the threads. */
int front_make(struct front *, struct err *);
int front_start(struct front *, struct err *);

/* front_run - READY, then the event loop, until STOP is done.  The exit status. */
int front_run(struct front *);
void front_free(struct front *);

/* front_abandons_helpers - after front_run: true when a helper is in the middle of something that
 * takes long, and uses what front_free would free.  The process must leave as it is. */
bool front_abandons_helpers(struct front *);

/* front_control - the control socket is readable.  front_hear - what workers said.
 * front_usage - asks the supervisor for figures when monitoring wants them. */
void front_control(struct front *);
void front_obey(struct front *, struct ctl_msg *); /* one message */
void front_hear(struct front *);
void front_usage(struct front *);

/* front_peer - PEER: a role came, went, or has fresh rings.  front_tell_peers - what is known of
 * the roles, once the workers are there. */
void front_peer(struct front *, struct ctl_msg *);
void front_tell_peers(struct front *);

/* front_open - clients are let in from now on; READY. */
void front_open(struct front *);

/* front_stop - closes everything, and ends the event loop. */
void front_stop(struct front *);

/* front_tell_all - the same record to every worker.  front_flush - publishes to all. */
void front_tell_all(struct front *, enum local_type, const void *, uint32_t n);
void front_flush(struct front *);

/* accept_moved - passes on a connection that has left this worker (conn/move.h). */
void accept_moved(struct front *, unsigned from, const struct local_move *);

/* front_conns - registered connections of all workers. */
uint64_t front_conns(const struct front *);

/* front_begin_sub_log - makes it when the settings first have links.  0; -1: the reason. */
int front_begin_sub_log(struct front *, struct err *);

/* front_pass_lookup_socket - gives hosts_fd to its worker, if the settings have links. */
void front_pass_lookup_socket(struct front *);

/* front_clients - the connections of one worker that count against max_connections. */
uint32_t front_clients(const struct front *, unsigned worker);

/* front_random - uniform in [0, n), n > 0; nothing secret. */
uint64_t front_random(uint64_t n);

/* ---- accept.c ---- */
int accept_begin(struct front *, struct err *);
void accept_end(struct front *); /* the listener is closed */
void accept_watch(struct front *); /* accepts, unless the front is about to be replaced */
/* accept_settings - from the settings in use to what accepted sockets inherit: a peer that takes none of
 * what is sent is given up by the kernel too after as long as it may leave PINGs unanswered. */
void accept_settings(struct front *);

/* ---- retire.c ---- */
void retire_asked(struct front *, struct ctl_msg *); /* RETIRE */
void retire_counted(struct front *, const struct local_counted *); /* by one worker */
void retire_begin(struct front *); /* STOP with `restart` */
void retire_step_done(struct front *, uint32_t chosen); /* by one worker */

/* ---- parcel_pack.c ---- */

/* parcel_bytes - the size of the main thread's records.  parcel_pack - after the workers have halted.  0; -1. */
uint64_t parcel_bytes(struct front *);
int parcel_pack(struct front *, struct err *);

/* ---- parcel_adopt.c ---- */

/* parcel_adopt - inside the sandbox, before front_start: builds the connections, and waits for SERVE.  0; -1. */
int parcel_adopt(struct front *, struct err *);

/* ---- lame.c ---- */
void lame_begin(struct front *);

/* announce_begin - figures of the server for who listens, from now on; announce_end - no more. */
void announce_begin(struct front *);
void announce_end(struct front *);

/* ---- ocsp.c ---- */
int front_ocsp_make(struct front *, struct err *);
int front_ocsp_offer(struct front *, struct err *); /* a next_stapler calls reload_prepared() */
void front_ocsp_use(struct front *);
void front_ocsp_free(struct front *);

/* ---- reload.c ---- */
void reload_prepared(struct front *, const char *failure); /* answers the offer; NULL: valid */
void reload_offer(struct front *, struct ctl_msg *);
void reload_use(struct front *, uint32_t generation);
void reload_drop(struct front *, uint32_t generation);
void reload_used(struct front *); /* one worker changed over */
void reload_counted(struct front *); /* one worker has added to the forecast */

#endif
