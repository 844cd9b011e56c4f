/*
 * natsd-front - all wire I/O: clients, accounts, routing.  Started by natsd-supervisor only, with
 * the control socket on descriptor 3 and the log socket on 4.
 */
#include "config.h"


#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/base/killpoint.h"
#include "common/base/leaks.h"
#include "common/base/log.h"
#include "common/crypto/nkey.h"
#include "common/sandbox/sandbox.h"
#include "natsd-front/process/front.h"
#include "natsd-front/base/heap.h"
#include "natsd-front/tls/library.h"

/* What libraries would open files for later, when none can be opened any more. */
static void
preload(void)
{
	struct err e;

	if (tls_library_begin(&e) != 0)
		fatal("natsd-front: %s", e.text);
	tzset();
	if (nkey_preload(&e) != 0)
		fatal("natsd-front: %s", e.text);
}

static void
process_settings(void)
{
	pthread_setname_np(pthread_self(), role_program(ROLE_FRONT)); /* we were started by descriptor */
	signal(SIGPIPE, SIG_IGN);
	heap_begin();
}

static int
enter_sandbox(const struct front *f, struct err *e)
{
	struct sandbox_request rq = { .role = ROLE_FRONT,
		.connects = f->shared->links != NULL,
		.allow_probe = KILLPOINT_BUILD };

	/* Under an instrument of a test build the filter would stop the instrument. */
	if (killpoint_no_sandbox())
		return (0);
	return (sandbox_enter(&rq, e));
}

int
main(void)
{
	struct front f = { .monitor_fd = -1, .hosts_fd = -1, .bell = DOORBELL_NONE };
	struct err e;
	int status;

	for (size_t i = 0; i < LISTENER_COUNT; i++)
		f.listen_fds[i] = -1;
	log_to_supervisor(CTL_LOG_FD);
	log_bound_repeats();
	process_settings();
	preload();
	if (front_attach(&f, &e) != 0)
		fatal("natsd-front: %s", e.text);
	if (front_make(&f, &e) != 0)
		fatal("natsd-front: %s", e.text);
	if (enter_sandbox(&f, &e) != 0)
		fatal("natsd-front: sandbox: %s", e.text);
	if (f.parcel.is_given && parcel_adopt(&f, &e) != 0)
		fatal("natsd-front: the connections that were handed over: %s", e.text);
	if (front_start(&f, &e) != 0)
		fatal("natsd-front: %s", e.text);
	status = front_run(&f);
	log_flush();
	if (front_abandons_helpers(&f))
		_exit(status); /* without what libraries do at exit, too */
	front_free(&f);
	leaks_search(NULL);
	return (status);
}
