/* A system without nsswitch.conf. */
#include "config.h"

#include "natsd-lookup/sources.h"

int
sources_choose(struct err *e)
{
	(void)e;
	return (0);
}

bool
sources_is_own_name(const char *name)
{
	(void)name;
	return (false);
}
