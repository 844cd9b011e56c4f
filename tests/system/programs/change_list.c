/* Preloaded into natsd-front: epoll gets changes only at a dispatch, as kqueue does on OpenBSD. */
#include <dlfcn.h>
#include <event2/event.h>
#include <string.h>

int
event_config_set_flag(struct event_config *config, int flag)
{
	void *symbol = dlsym(RTLD_NEXT, "event_config_set_flag");
	int (*real)(struct event_config *, int);

	memcpy(&real, &symbol, sizeof(real));
	return (real(config, flag | EVENT_BASE_FLAG_EPOLL_USE_CHANGELIST));
}
