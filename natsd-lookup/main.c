/*
 * natsd-lookup - resolves host names and makes HTTP requests for natsd-front, which may open no file.
 * It holds no message and no key, and may be killed at any time.  Started by natsd-supervisor only.
 */
#include "config.h"

#include <event2/event.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "common/base/leaks.h"
#include "common/base/log.h"
#include "common/crypto/library.h"
#include "common/message/ctl.h"
#include "natsd-lookup/control.h"
#include "natsd-lookup/http.h"

int
main(void)
{
	struct event_base *base;
	struct control control;
	struct service service;
	struct err e;

	log_to_supervisor(CTL_LOG_FD);
	pthread_setname_np(pthread_self(), role_program(ROLE_LOOKUP));
	signal(SIGPIPE, SIG_IGN);
	crypto_begin();
	if ((base = event_base_new()) == NULL)
		fatal("natsd-lookup: out of memory");
	if (http_begin(&e) != 0 || service_init(&service, base, &e) != 0 ||
	    control_init(&control, &service, &e) != 0)
		fatal("natsd-lookup: %s", e.text);
	event_base_dispatch(base);
	if (jobs_abandon(service.jobs))
		_exit(0); /* a blocked thread cannot be stopped, and still uses the libraries */
	service_free(&service);
	http_end();
	leaks_search(&control);
	return (0);
}
