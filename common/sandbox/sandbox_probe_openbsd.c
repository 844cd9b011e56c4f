/* The forbidden acts of test builds are written for Linux; here their list is empty. */
#include "config.h"

#include <stdio.h>

#include "common/sandbox/sandbox.h"

const char *
sandbox_probe_acts(unsigned i)
{
	(void)i;
	return (NULL);
}

void
sandbox_probe_hold(int ring_fd)
{
	(void)ring_fd;
}

void
sandbox_probe(const char *act, char *result, unsigned size)
{
	(void)act;
	snprintf(result, size, "no such act");
}
