/*
 * hub - the one thread of natsd-js and of natsd-raft that owns all rings and the control socket.
 *
 * It attaches what the supervisor hands over, enters the sandbox, says HELLO, the role's interest and
 * SYNCED on the rings of the front, and then hands every message that arrives to the role:
 *
 *	take from an inbox -> role->message() -> hub_verdict() -> hub_publish() -> hub_done()
 *
 * in this order: the effect is durable before the verdict stands in the inbox, the verdict before the
 * answer leaves, the answer stands in the ring back before the record is released
 * (ARCHITECTURE.md 3).  A role may finish requests in any order and later.
 *
 * When the front dies, its rings are read to their end and executed, answers dropped; the next front
 * gets links of its own.  When the hub's own process dies, the next life starts at `released` on the
 * same rings, those of dead fronts that no life of ours has finished included.
 *
 * One thread at a time (see hub_adopt).  hub_run returns only to end the process.
 */
#ifndef COMMON_HUB_H
#define COMMON_HUB_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/result.h"
#include "common/message/account_table.h"
#include "common/message/frame_io.h"
#include "common/json/json_out.h"
#include "common/options/options.h"
#include "common/base/role.h"

struct hub;
struct hub_link; /* the pair of rings with one thread of the front, or with the sibling */

struct hub_request {
	struct hub_link *link;
	uint64_t at, end;	/* positions: name the request on its link until hub_done() */
	struct ingress ingress; /* names it for ever */
	uint64_t verdict;	/* not 0: decided in an earlier life, only to be answered */
	bool poisoned;		/* it has killed earlier lives: answer an error, do nothing else */
	struct frame_msg msg;	/* borrowed until the callback returns */
};

struct hub_role {
	enum role role;
	/* Of its turns (common/base/steps.h); NULL: they are not limited. */
	uint64_t (*slice_steps)(const struct options *);
	/* Nearly all its input has to wait for the disk anyway, so hub_adopt disregards what else arrives. */
	bool disk_bound;

	/* open - everything was handed over; the last thing before the sandbox.  store is the
	 * descriptor of the volatile store or -1, the role's from here.  0; -1: the reason.  May be NULL. */
	int (*open)(void *ctx, struct hub *, int store, struct err *);
	/* recover - inside the sandbox, before anything is read from a ring.  May be NULL. */
	int (*recover)(void *ctx, struct err *);
	/* catalogue - say all interest with hub_subscribe(). */
	void (*catalogue)(void *ctx, struct hub *);
	/* announce - a slice of the interest that catalogue() has left.  If unfinished, it goes on in the next turn,
	 * and the links with the front are held meanwhile.  May be NULL. */
	enum result (*announce)(void *ctx);
	/* is_loading - it serves, but has yet to say some interest, so the front keeps that of earlier lives.  May be
	 * NULL. */
	bool (*is_loading)(void *ctx);
	void (*message)(void *ctx, struct hub *, const struct hub_request *);
	/* turn - when all that has arrived was handed over, and when somebody rang hub_bell(): requests are finished
	 * here that could not be at once.  In how many ms it wants to be called again at the latest; -1: when
	 * something happens.  NULL: message() finishes all. */
	int (*turn)(void *ctx, struct hub *);
	/* nobody - a message that was published with FRAME_PUB_TELL was taken by nobody.  NULL: it tells none. */
	void (*nobody)(void *ctx, struct hub *, const struct frame_nobody *);
	/* heard - what hub_watch() asked, now or since.  NULL: it asks nothing. */
	void (*heard)(void *ctx, struct hub *, const struct frame_heard *);
	/* account - news of an account from the front.  May be NULL. */
	void (*account)(void *ctx, const struct frame_account *);
	/* group - a frame of the sibling, borrowed; NULL: the sibling has started.  May be NULL. */
	void (*group)(void *ctx, const struct frame_group *);
	/* status - add keys to the role's share of a monitoring page. */
	void (*status)(void *ctx, struct json_out *);
	/* report - add the keys that the query of a monitoring page asks for.  If unfinished, it goes on
	 * in the next turn, unless the query is dropped or a new one begins (`first`).  May be NULL. */
	enum result (*report)(void *ctx, const struct frame_query *, struct json_out *, bool first);
	/* lingers - after the order to stop, the turns go on while this is true and the front runs, for at most two seconds.  May be NULL. */
	bool (*lingers)(void *ctx);
	/* stop - after the last turn.  May be NULL. */
	void (*stop)(void *ctx, struct hub *);
	/* accepts - a reload offers these options.  0; -1: it refuses them.  May be NULL. */
	int (*accepts)(void *ctx, const struct options *, struct err *);
	/* configured - a reload has changed hub_options(); the account table holds every account
	 * that they name.  Pointers into the previous options are invalid.  May be NULL. */
	void (*configured)(void *ctx, struct hub *);
};

/* hub_new - reads the handover from descriptor CTL_FD up to GO.  Exits with a log line when it is
 * broken or the supervisor is gone. */
struct hub *hub_new(const struct hub_role *, void *ctx);

/* hub_confine - role->open, the sandbox, role->recover.  Exits on failure. */
void hub_confine(struct hub *);

/* hub_run - READY, then turns until STOP or the end of the supervisor; the exit code. */
int hub_run(struct hub *);

const struct options *hub_options(const struct hub *); /* the ones in use now */
const struct account_table *hub_accounts(const struct hub *);
uint32_t hub_life(const struct hub *);
bool hub_dev(const struct hub *); /* --dev-roles */
uint64_t hub_server_life(const struct hub *); /* random; new at each start of the supervisor */
bool hub_restarting(const struct hub *);      /* stopping for a restart of this process alone */
void hub_restart(struct hub *);		      /* natsd-js stops so after this turn, without being asked */
bool hub_shuts_down(const struct hub *);      /* stopping with the whole server */
bool hub_lame_duck(const struct hub *);	      /* known to natsd-raft only, as is the next */
bool hub_is_behind(const struct hub *);	      /* the latest turn has left input in the rings */
bool hub_js_is_up(const struct hub *);

/* hub_has_ended - no process of that role runs or starts, so it is not to be waited for. */
bool hub_has_ended(const struct hub *, enum role other);
bool hub_after_fault(const struct hub *); /* a fault signal or the watchdog ended the last process */

/* hub_progress - tells the watchdog that long work outside the turns goes on.  Cheap. */
void hub_progress(struct hub *);

/* Descriptors that stay the hub's; -1: none.  See enum ctl_store. */
int hub_file_store(const struct hub *);
int hub_outbox_memory(const struct hub *);

/* hub_subscribe - interest in a subject of an account; sid is the role's and the same in every
 * life.  From catalogue(), or while hub_front() has a link. */
void hub_subscribe(struct hub *, uint32_t account, uint64_t sid, struct str subject,
    struct str queue);
void hub_unsubscribe(struct hub *, uint32_t account, uint64_t sid);

/* hub_bell - for threads of the role: a turn follows. */
const struct doorbell *hub_bell(const struct hub *);

/*
 * hub_adopt - from turn(): offers a short wait for the disk that the role would otherwise hand to another
 *	thread.  true: the hub's thread calls fn after this turn, which saves two wake-ups.  It accepts while
 *	no input arrives during such waits, so that nobody is held up.  If fn takes long, a second
 *	thread runs the turns meanwhile; so fn may touch only what the role's other thread could.
 * hub_wait_ended - from turn(), unless the role is disk_bound: a wait for the disk is over, on whichever thread.
 */
bool hub_adopt(struct hub *, void (*fn)(void *), void *arg);
void hub_wait_ended(struct hub *);

/*
 * hub_front - the link with that thread of the running front, good until the next turn; NULL: there is none.
 * hub_is_held - so much waits for room there, or so much interest has yet to be announced, that more should wait
 *	with its sender; a turn follows when it may go.
 */
struct hub_link *hub_front(struct hub *, uint32_t thread);
bool hub_is_held(const struct hub_link *);

/* hub_sibling - the link between natsd-js and natsd-raft; NULL: there is none.
 * hub_send_group - on that link.  -1: there is none, or its list is full. */
struct hub_link *hub_sibling(struct hub *);
int hub_send_group(struct hub *, const struct frame_group *);

/* hub_set_notice, hub_notice - ring_set_notice() for the sibling, and its own last one; 0: none. */
void hub_set_notice(struct hub *, int64_t);
int64_t hub_notice(struct hub *);

/* hub_watch - is there a subscription to exactly that subject, in that queue group or, without one, in none?
 * role->heard() hears it now, and whenever it changes.  Each front has to be asked: in catalogue().
 * -1: the question could not be sent, which is logged. */
int hub_watch(struct hub_link *, const struct frame_watch *);
void hub_unwatch(struct hub_link *, uint32_t account, uint64_t id);

/* hub_traced - the reply to a request with FRAME_MSG_DRY_RUN, which finishes it. */
void hub_traced(const struct hub_request *, const struct frame_traced *);

/* hub_verdict, hub_publish, hub_done - see above.  hub_publish: dropped when the front of that link
 * is dead.  -1: the link's list of what did not fit is at its bound. */
void hub_verdict(struct hub_link *, uint64_t at, uint64_t verdict);
int hub_publish(struct hub_link *, const struct frame_pub *);
void hub_done(struct hub_link *, uint64_t at, uint64_t end);

/* ---- for a role that keeps its output across a crash by itself ---- */

/*
 * hub_send - a frame that is already encoded.  -1: it is larger than the ring, or the list is full.
 * hub_flush - makes what was sent visible to its readers.  false: some of it still waits for room, or the
 *	interest is being announced.  A turn follows when that ends.
 */
int hub_send(struct hub_link *, uint16_t type, struct str frame);
bool hub_flush(struct hub *);

/* A request, named without a link.  One whose ring is gone is ignored. */
struct hub_place {
	uint64_t ring, at, end;
};

/*
 * hub_finish - hub_verdict and hub_done.
 * hub_keep_verdict - if the request is unfinished, the next process gets it with this verdict.
 * hub_finished_before - from recover(): the request comes with a verdict, or not at all.
 * hub_work - a request is worked on outside message(), or no longer: a crash counts against it.
 */
void hub_finish(struct hub *, const struct hub_place *);
void hub_keep_verdict(struct hub *, const struct hub_place *, uint64_t verdict);
void hub_finished_before(struct hub *, const struct hub_place *);
void hub_work(struct hub *, const struct hub_place *, bool working);

/*
 * hub_use_spill - from open(): unfinished requests may move from a ring that fills up to this memory
 *	(spill.h), so that they hold up no others.  Their places stay valid, and the next process gets them
 *	first.  The role bounds their number by refusing requests.
 */
void hub_use_spill(struct hub *, void *memory, size_t bytes);
size_t hub_spilled_bytes(const struct hub *);

/* hub_tell_account - to the front, in order with hub_subscribe(). */
void hub_tell_account(struct hub *, const struct frame_account *);

/* hub_tell_impact - from `accepts`, about options that are a plan. */
struct ctl_impact;
void hub_tell_impact(struct hub *, const struct ctl_impact *);

#endif
