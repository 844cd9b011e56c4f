/* The main thread's part when this front makes way for a successor (docs/internals/restart-front.md). */
#include "config.h"

#include <event2/event.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "natsd-front/monitor/monitor.h"
#include "natsd-front/process/front.h"

static void next_step(struct front *);

/* Worker 0 gets the question behind every socket that was accepted. */
void
retire_asked(struct front *f, struct ctl_msg *m)
{
	struct ctl_retire ask;

	if (ctl_get_retire(m, &ask) != 0 || f->retire > RETIRE_COUNT)
		fatal("broken RETIRE");
	KILL_POINT("front: retire asked");
	f->retire = ask.cancel != 0 ? RETIRE_NOT : RETIRE_COUNT;
	accept_watch(f);
	local_say(&f->threads[ROUTE_WORKER].link, LOCAL_RETIRE, &f->retire, sizeof(f->retire));
}

/* Nothing is accepted or dialled any more, so these numbers can only fall.  Only this thread sees a moving connection exactly once. */
void
retire_counted(struct front *f, uint32_t routes_and_gateways)
{
	uint32_t all = (uint32_t)front_conns(f), leaves = 0;

	for (unsigned i = 0; i < f->shared->nworkers; i++)
		leaves += f->shared->pub[i].leaf_conns;
	ctl_send_retiring(f->ctl, &(struct ctl_retiring){ .clients = all - leaves, .links = leaves + routes_and_gateways }, NULL);
	KILL_POINT("front: retire counted");
}

static void
on_look(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	next_step(arg);
}

/* Pages need the workers and this thread, and are finished before the clients are closed and wait for the successor. */
static bool
awaits_monitor(struct front *f)
{
	const struct timeval soon = { .tv_usec = 1000 };

	if (f->retire != RETIRE_REPLIES || f->monitor == NULL || monitor_has_finished(f->monitor))
		return (false);
	if (f->retire_event == NULL)
		f->retire_event = evtimer_new(f->base, on_look, f);
	return (f->retire_event != NULL && event_add(f->retire_event, &soon) == 0);
}

static void
next_step(struct front *f)
{
	if (awaits_monitor(f))
		return;
	KILL_POINT("front: retire step");
	if (f->retire == RETIRE_OUTPUT) {
		front_stop(f);
		return;
	}
	f->retire++;
	f->retire_busy = f->shared->nworkers;
	if (f->retire == RETIRE_REPLIES && f->monitor != NULL)
		monitor_finish(f->monitor);
	front_tell_all(f, LOCAL_RETIRE, &f->retire, sizeof(f->retire));
}

/* A base for connection ids also tells the successor that it is not the server's first front. */
void
retire_begin(struct front *f)
{
	struct ctl_cid told = { .highest = f->shared->last_cid + 1 };

	if (f->retire != RETIRE_COUNT)
		fatal("STOP for a restart without RETIRE");
	ctl_send_cid(f->ctl, &told, NULL);
	next_step(f);
}

void
retire_step_done(struct front *f)
{
	if (--f->retire_busy == 0)
		next_step(f);
}
