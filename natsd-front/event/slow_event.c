#include "config.h"

#include "natsd-front/event/slow_event.h"

#include <stdatomic.h>
#include <stdio.h>

#include "common/options/access.h"
#include "natsd-front/event/event.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/worker/worker.h"

#define MINUTE_S 60u
#define SUBJECT_MAX 256
#define TYPE "io.natsd.server.advisory.v1.slow_consumers"

/* How many there were in the minute under way, this one included. */
static uint32_t
count_one(struct account *a, uint32_t now_s)
{
	uint64_t was = atomic_load_explicit(&a->slow_minute, memory_order_relaxed), is;
	uint32_t began, count;

	do {
		began = (uint32_t)(was >> 32);
		count = (uint32_t)was;
		if (count == 0 || now_s - began >= MINUTE_S) {
			began = now_s;
			count = 0;
		}
		if (count < UINT32_MAX)
			count++;
		is = (uint64_t)began << 32 | count;
	} while (!atomic_compare_exchange_weak_explicit(&a->slow_minute, &was, is,
	    memory_order_relaxed, memory_order_relaxed));
	return (count);
}

static void
tell(struct worker *w, const struct account *a, uint32_t count)
{
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];
	struct json_out j;

	event_begin(&j, &body, w, TYPE);
	json_kstr(&j, "acc", str_of(a->name));
	json_ku64(&j, "slow_consumers", count);
	snprintf(subject, sizeof(subject), "$SYS.SERVER.%s.NATSD.SLOW", w->settings->o.server_id);
	event_send(&j, w, w->shared->accounts.system, subject);
}

void
slow_event_count(struct worker *w, struct account *a)
{
	int64_t most = w->settings->o.slow_consumer_event;
	uint32_t count;

	if (most == 0)
		return;
	count = count_one(a, (uint32_t)((w->now.ns - w->shared->start_mono_ns) / NS_PER_S));
	if (count == most && w->settings->o.access->system_account != ACCESS_NO_ACCOUNT)
		tell(w, a, count);
}
