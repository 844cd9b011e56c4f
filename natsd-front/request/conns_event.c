#include "config.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/event/event.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/request/conns_event.h"
#include "natsd-front/request/request.h"

#define SUBJECT_MAX (ACCOUNT_NAME_MAX + 32)
#define PAUSE_FACTOR 10 /* times as long as a batch took */
#define PAUSE_MAX_NS (500 * NS_PER_MS)
#define CREDIT_NS (2 * NS_PER_S) /* of pauses skipped after a quiet time: limits need prompt counts */

struct conns_events {
	struct helper_job job; /* first */
	struct worker *w;
	struct event *pause;
	atomic_bool due, busy;
	int64_t took_ns;
	struct mono rested_at; /* when the pauses so far are over */
	struct buf text; /* for each account: its name, a zero byte, the event, a line feed */
};

static struct str
subject_of(char out[SUBJECT_MAX], struct str account, bool for_servers)
{
	snprintf(out, SUBJECT_MAX, for_servers ? "$SYS.SERVER.ACCOUNT." STR_FMT ".CONNS"
	    : "$SYS.ACCOUNT." STR_FMT ".SERVER.CONNS", STR_ARG(account));
	return (str_of(out));
}

static void
take_mark(struct account *a, void *chosen)
{
	((bool *)chosen)[a->id] = atomic_exchange(&a->conns_event_due, false);
}

static void
write_batch(struct helper_job *job)
{
	struct conns_events *events = (struct conns_events *)job;
	struct shared *sh = events->w->shared;
	bool *chosen = calloc(ACCOUNTS_MAX, sizeof(*chosen));
	struct page_call call = { .page = &page_account_conns, .message = true, .chosen = chosen };
	struct mono began = mono_now();
	struct err e;

	events->due = false;
	if (chosen == NULL)
		return;
	accounts_each(&sh->accounts, take_mark, chosen);
	params_init(&call.params, STR_NONE);
	if (press_make(sh->press, &call, &events->text, &e) != 0) {
		log_debug("account connection events: %s", e.text);
		buf_free(&events->text);
	}
	page_end(&call);
	free(chosen);
	events->took_ns = mono_diff_ns(mono_now(), began);
}

static void
publish(struct worker *w, struct str account, struct str json)
{
	struct account *system = w->shared->accounts.system;
	struct sequencer *s = w->shared->sequencer;
	char subject[SUBJECT_MAX];

	sequencer_submit(s, system, subject_of(subject, account, true), json, ENCODING_NONE);
	sequencer_submit(s, system, subject_of(subject, account, false), json, ENCODING_NONE);
}

static int64_t
next_pause_ns(struct conns_events *events, struct mono now)
{
	int64_t ns = mono_diff_ns(events->rested_at, now);

	ns = (ns > -CREDIT_NS ? ns : -CREDIT_NS) + events->took_ns * PAUSE_FACTOR;
	ns = ns < PAUSE_MAX_NS ? ns : PAUSE_MAX_NS;
	events->rested_at = mono_add_ns(now, ns);
	return (ns > 0 ? ns : 0);
}

static void
publish_batch(struct helper_job *job, struct worker *w)
{
	struct conns_events *events = (struct conns_events *)job;
	struct timeval pause = { .tv_usec = next_pause_ns(events, w->now) / NS_PER_US };

	for (struct str rest = buf_str(&events->text); rest.n > 0;) {
		struct str account = str_cut(&rest, '\0');

		publish(w, account, str_cut(&rest, '\n'));
	}
	buf_free(&events->text);
	if (event_add(events->pause, &pause) != 0)
		events->busy = false;
}

static void
drop_batch(struct helper_job *job)
{
	buf_free(&((struct conns_events *)job)->text);
}

static void
start_batch(struct conns_events *events)
{
	if (events->due && !atomic_exchange(&events->busy, true) &&
	    !helpers_submit(events->w->shared->helpers, &events->job))
		events->busy = false;
}

static void
on_pause_over(evutil_socket_t fd, short what, void *arg)
{
	struct conns_events *events = arg;

	(void)fd;
	(void)what;
	events->busy = false;
	if (!events->w->stopping)
		start_batch(events);
}

void
conns_event_due(struct worker *w, struct account *a)
{
	struct conns_events *events = w->shared->conns_events;
	struct account *system = w->shared->accounts.system;
	char subject[SUBJECT_MAX];

	if (events == NULL || a->id == ACCOUNT_GLOBAL ||
	    (!own_msg_wanted(w, system, subject_of(subject, str_of(a->name), true)) &&
		!own_msg_wanted(w, system, subject_of(subject, str_of(a->name), false))))
		return;
	a->conns_event_due = true;
	events->due = true;
	start_batch(events);
}

void
conns_event_repeat(struct worker *w, bool even_unused)
{
	const struct accounts *all = &w->shared->accounts;
	struct account *a;

	for (uint32_t id = 1; id <= all->highest; id++)
		if ((a = accounts_get(all, id)) != NULL && (even_unused || a->conns != 0))
			conns_event_due(w, a);
}

struct conns_events *
conns_events_new(struct worker *w)
{
	struct conns_events *events = calloc(1, sizeof(*events));

	if (events == NULL || (events->pause = evtimer_new(w->base, on_pause_over, events)) == NULL) {
		free(events);
		return (NULL);
	}
	events->job = (struct helper_job){ .class = HELPER_PAGES, .worker = (uint16_t)w->index,
		.work = write_batch, .done = publish_batch, .drop = drop_batch };
	events->w = w;
	events->text = BUF_INIT(REQUEST_ANSWER_MAX);
	return (events);
}

void
conns_events_free(struct conns_events *events)
{
	if (events == NULL)
		return;
	event_free(events->pause);
	buf_free(&events->text);
	free(events);
}
