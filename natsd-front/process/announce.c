/* The figures of this server, unasked, for who listens in the system account: more often at first
 * (monitoring-events.md 18.9). */
#include "config.h"

#include <event2/event.h>

#include "common/options/access.h"
#include "natsd-front/process/front.h"

#define FIRST_MS 250
#define SECOND_MS 1000
#define MOST_MS 10000

static void
announce_wait(struct front *f)
{
	struct timeval tv = { .tv_sec = f->announce_ms / 1000, .tv_usec = f->announce_ms % 1000 * 1000 };

	event_add(f->announce_event, &tv);
}

/* One worker is enough: it knows whether anybody listens. */
static void
on_time(evutil_socket_t fd, short what, void *arg)
{
	struct front *f = arg;

	(void)fd;
	(void)what;
	local_say(&f->threads[0].link, LOCAL_ANNOUNCE, NULL, 0);
	front_flush(f);
	if (f->announce_ms == FIRST_MS)
		f->announce_ms = SECOND_MS;
	else
		f->announce_ms = f->announce_ms * 2 < MOST_MS ? f->announce_ms * 2 : MOST_MS;
	announce_wait(f);
}

void
announce_begin(struct front *f)
{
	if (f->settings->o.access->system_account == ACCESS_NO_ACCOUNT)
		return;
	f->announce_ms = FIRST_MS;
	f->announce_event = event_new(f->base, -1, 0, on_time, f);
	if (f->announce_event != NULL)
		announce_wait(f);
}

void
announce_end(struct front *f)
{
	if (f->announce_event != NULL)
		event_free(f->announce_event);
	f->announce_event = NULL;
}
