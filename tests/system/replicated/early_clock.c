/*
 * A library that sets the wall clock of a program back by an hour.
 */
#include <dlfcn.h>
#include <time.h>

static int (*real_gettime)(clockid_t, struct timespec *);

__attribute__((constructor)) static void
find_real(void)
{
	*(void **)&real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
}

int
clock_gettime(clockid_t clock, struct timespec *ts)
{
	int result = real_gettime(clock, ts);

	if (result == 0 && clock == CLOCK_REALTIME)
		ts->tv_sec -= 3600;
	return (result);
}
