/* The main thread's part when this front makes way for a successor (docs/internals/restart-front.md). */
#include "config.h"

#include <event2/event.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "natsd-front/image/records.h"
#include "natsd-front/monitor/monitor.h"
#include "natsd-front/monitor/status.h"
#include "natsd-front/process/front.h"

#define ROUND_MS 100 /* connections that cannot be kept are closed in rounds, this far apart */
#define ROUND_CLOSES (CTL_CLOSES_PER_SECOND * ROUND_MS / 1000)
/* longest wait for the answers to open system requests, while clients are still served */
#define REQUESTS_BEFORE_MS 1000
/* longest wait for the remaining system requests, once connections are paused */
#define REQUESTS_PAUSED_MS 3000

static void next_step(struct front *);

static void
tell_step(struct front *f, enum retire_step step, uint32_t quota)
{
	struct local_retire m = { .step = step, .keeps = f->parcel.is_given, .quota = quota };

	front_tell_all(f, LOCAL_RETIRE, &m, sizeof(m));
}

/* ---- counting the connections that can be kept ---- */

/* Asks each worker how many of its connections a hand-over can keep.  The request follows all
 * accepted sockets in each worker's ring, so the count misses none. */
static void
begin_count(struct front *f)
{
	f->retire.count = (struct ctl_retiring){ .image_version = IMAGE_VERSION };
	memset(f->retire.verdicts, 0, sizeof(f->retire.verdicts));
	f->retire.busy = f->shared->nworkers;
	f->retire.moves_ended = f->shared->moves_ended;
	tell_step(f, RETIRE_COUNT, 0);
	if (f->retire.step == RETIRE_NOT)
		tell_step(f, RETIRE_NOT, 0);
}

void
retire_asked(struct front *f, struct ctl_msg *m)
{
	struct ctl_retire ask;

	if (ctl_get_retire(m, &ask) != 0 || f->retire.step > RETIRE_COUNT)
		fatal("broken RETIRE");
	KILL_POINT("front: retire asked");
	f->retire.step = ask.cancel != 0 ? RETIRE_NOT : RETIRE_COUNT;
	accept_watch(f);
	if (ask.cancel != 0)
		tell_step(f, RETIRE_NOT, 0);
	else if (f->retire.counts_owed++ == 0)
		begin_count(f);
}

/*
 * Tells the supervisor how many connections a hand-over can keep.  The reasons why connections
 * cannot be kept go as text, so that a new reason needs no new supervisor.  They are also logged,
 * since an old supervisor does not get them.
 */
static void
send_count(const struct front *f)
{
	struct ctl_retiring count = f->retire.count;
	struct buf text = BUF_INIT(CTL_TEXT_MAX);

	for (enum keeping why = KEEP_IT + 1; why < KEEPINGS; why++)
		if (f->retire.verdicts[why] > 0)
			(void)buf_addf(&text, "%s%s: %u", text.len > 0 ? ", " : "", keeping_text(why), f->retire.verdicts[why]);
	count.reasons = buf_str(&text);
	if (text.len > 0)
		log_warn("Connections that cannot be handed over: " STR_FMT, STR_ARG(count.reasons));
	(void)ctl_send_retiring_to(f->supervisor_version, f->ctl, &count, NULL);
	buf_free(&text);
}

/*
 * Adds one worker's counts of connections, and of those that a hand-over can keep, to the totals.
 * When all workers have reported, sends the totals to the supervisor as the answer to one RETIRE
 * message.  The supervisor can rely on the last answer, since the front no longer accepts or dials
 * connections.
 */
void
retire_counted(struct front *f, const struct local_counted *counted)
{
	const struct ctl_retiring *part = &counted->totals;
	struct ctl_retiring *sum = &f->retire.count;

	for (enum keeping why = 0; why < KEEPINGS; why++)
		f->retire.verdicts[why] += counted->verdicts[why];
	sum->clients += part->clients;
	sum->links += part->links;
	sum->opening += part->opening;
	sum->keepable += part->keepable;
	sum->keepable_links += part->keepable_links;
	sum->is_early |= part->is_early;
	sum->has_stalled_devices |= part->has_stalled_devices;
	sum->image_bytes += part->image_bytes;
	if (--f->retire.busy > 0)
		return;
	/* a connection that changed its worker during the count may have been missed by both */
	sum->opening += f->shared->moves_begun - f->retire.moves_ended;
	/* the sum has wrapped below zero, because a route was registered during the count */
	if (sum->keepable_links > sum->links)
		sum->keepable_links = 0;
	sum->image_bytes += parcel_bytes(f);
	send_count(f);
	KILL_POINT("front: retire counted");
	if (--f->retire.counts_owed > 0)
		begin_count(f);
}

/* ---- what the main thread waits for after the workers have finished a step ---- */

static bool
is_within(struct mono since, int64_t ms)
{
	return (mono_before(mono_now(), mono_add_ms(since, ms)));
}

/*
 * Whether the next step must wait: for the next round of closing, or for open monitoring and system
 * requests.  Those need the workers and this thread, so they are finished before the last clients
 * are closed or paused.
 */
static bool
has_to_wait(const struct front *f)
{
	const struct front_retirement *r = &f->retire;
	const struct shared *sh = f->shared;

	if (r->step == RETIRE_OUTPUT)
		return (!r->is_last_round && is_within(r->round_began, ROUND_MS));
	if (r->step == RETIRE_INPUT)
		return (sh->requests_ended < sh->requests_begun && is_within(r->step_began, REQUESTS_PAUSED_MS));
	if (r->step != RETIRE_REPLIES || !r->is_last_round)
		return (false);
	return ((f->monitor != NULL && !monitor_has_finished(f->monitor)) ||
	    (f->parcel.is_given && sh->requests_ended < r->requests && is_within(r->step_began, REQUESTS_BEFORE_MS)));
}

static void
on_look(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	next_step(arg);
}

static bool
looks_again(struct front *f)
{
	const struct timeval soon = { .tv_usec = 1000 };

	if (f->retire.look == NULL)
		f->retire.look = evtimer_new(f->base, on_look, f);
	return (f->retire.look != NULL && event_add(f->retire.look, &soon) == 0);
}

/* ---- the steps of a hand-over ---- */

static void
begin_step(struct front *f, enum retire_step step, uint32_t quota)
{
	struct front_retirement *r = &f->retire;

	r->step = step;
	r->step_began = mono_now();
	r->busy = f->shared->nworkers;
	r->requests = f->shared->requests_begun;
	if (step == RETIRE_REPLIES && r->is_last_round && f->monitor != NULL)
		monitor_finish(f->monitor);
	tell_step(f, step, quota);
}

/* Has the workers close the next batch of the connections that the hand-over cannot keep.  The
 * batch is sized to average CTL_CLOSES_PER_SECOND since retire_begin(), so it is larger after a
 * slow round. */
static void
begin_round(struct front *f)
{
	struct front_retirement *r = &f->retire;
	uint64_t all = (uint64_t)r->count.clients - r->count.keepable + r->count.opening, due, workers = f->shared->nworkers;

	r->round_began = mono_now();
	due = ROUND_CLOSES + (uint64_t)(mono_diff_ns(r->round_began, r->committed) / NS_PER_MS) * CTL_CLOSES_PER_SECOND / 1000;
	r->is_last_round = !f->parcel.is_given || due >= all;
	begin_step(f, RETIRE_REQUESTS, r->is_last_round ? RETIRE_ALL : due > r->closed ? (uint32_t)((due - r->closed + workers - 1) / workers) : 0);
}

static void
halt(struct front *f)
{
	if (f->shared->requests_ended < f->shared->requests_begun)
		log_warn("Timed out waiting for the answers to system requests; some will get no reply");
	f->shared->halting = true;
	front_tell_all(f, LOCAL_HALT, NULL, 0);
}

static void
next_step(struct front *f)
{
	const struct front_retirement *r = &f->retire;

	if (has_to_wait(f) && looks_again(f))
		return;
	KILL_POINT("front: retire step");
	if (r->step == RETIRE_COUNT || (r->step == RETIRE_OUTPUT && !r->is_last_round))
		begin_round(f);
	else if (r->step == RETIRE_OUTPUT && !f->parcel.is_given)
		front_stop(f);
	else if (r->step == RETIRE_INPUT)
		halt(f);
	else
		begin_step(f, (enum retire_step)(r->step + 1), 0);
}

/*
 * Begins to make way for the next front, at the supervisor's STOP.  The highest connection id is
 * sent even if no client has connected: from a value above 0 the next front also learns that it is
 * not the server's first.
 */
void
retire_begin(struct front *f)
{
	struct ctl_cid told = { .highest = f->shared->last_cid + 1 };

	if (f->retire.step != RETIRE_COUNT || f->retire.counts_owed > 0)
		fatal("STOP for a restart without a count");
	ctl_send_cid(f->ctl, &told, NULL);
	announce_end(f);
	status_retiring(f->status);
	f->retire.committed = mono_now();
	next_step(f);
}

void
retire_step_done(struct front *f, uint32_t chosen)
{
	f->retire.closed += chosen;
	if (--f->retire.busy == 0)
		next_step(f);
}
