#include "config.h"

#include "common/disk/disk_wait.h"

#ifdef NATSD_KILLPOINTS
#include <inttypes.h>
#include <stdio.h>

#include "common/base/log.h"

struct callers {
	char text[320];
	size_t n;
};

static thread_local bool is_banned;

#ifdef __GLIBC__
#include <unwind.h>

extern const char program_start[] __asm__("__executable_start");

/* backtrace(3) would load a library, which the sandbox forbids. */
static _Unwind_Reason_Code
add_caller(struct _Unwind_Context *frame, void *arg)
{
	struct callers *c = arg;
	size_t room = sizeof(c->text) - c->n;

	if (room < sizeof(" 0123456789abcdef"))
		return (_URC_END_OF_STACK);
	c->n += (size_t)snprintf(c->text + c->n, room, " %" PRIxPTR,
	    (uintptr_t)_Unwind_GetIP(frame) - 1 - (uintptr_t)program_start);
	return (_URC_NO_REASON);
}

#define list_callers(c) ((void)_Unwind_Backtrace(add_caller, c))
#else
#define list_callers(c) ((void)0)
#endif

bool
disk_waits_ban(bool banned)
{
	bool before = is_banned;

	is_banned = banned;
	return (before);
}

void
disk_wait_check(const char *call)
{
	if (is_banned) {
		struct callers callers = { .n = 0 };

		list_callers(&callers);
		bug("a turn can wait for the disk in %s, called from%s", call, callers.text);
	}
}
#endif
