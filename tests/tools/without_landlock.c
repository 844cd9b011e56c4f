/* without_landlock COMMAND... - runs it as on a kernel that lacks Landlock. */
#include "config.h"

#include <errno.h>
#include <seccomp.h>
#include <stdio.h>
#include <unistd.h>

#define LANDLOCK_CREATE_RULESET 444 /* on all architectures */

int
main(int argc, char *argv[])
{
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);

	if (argc < 2 || filter == NULL ||
	    seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), LANDLOCK_CREATE_RULESET, 0) != 0 ||
	    seccomp_load(filter) != 0)
		return (1);
	seccomp_release(filter);
	execvp(argv[1], argv + 1);
	perror(argv[1]);
	return (1);
}
