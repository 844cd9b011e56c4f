#include "config.h"

#include "natsd-front/base/owner_check.h"

#if OWNER_CHECKS
#include <stdatomic.h>

#include "common/base/log.h"

static thread_local unsigned running = OWNER_NOBODY;
static thread_local int locks;
/* running worker threads; accesses are relaxed, so that they hide no race from ThreadSanitizer */
static atomic_int threads;

void
owner_note_turn(unsigned worker)
{
	running = worker;
}

void
owner_note_thread(int change)
{
	atomic_fetch_add_explicit(&threads, change, memory_order_relaxed);
}

void
owner_note_lock(int change)
{
	locks += change;
}

bool
owner_is(unsigned worker)
{
	return (running == worker && worker != OWNER_NOBODY);
}

bool
owner_has_lock(void)
{
	return (locks > 0);
}

void
owner_check(bool is_allowed, const char *part, const char *file, int line)
{
	const char *lock = owner_has_lock() ? "with" : "without";

	if (is_allowed)
		return;
	if (running != OWNER_NOBODY)
		bug("%s:%d: worker %u may not use %s, %s the lock", file, line, running, part, lock);
	if (atomic_load_explicit(&threads, memory_order_relaxed) != 0)
		bug("%s:%d: %s is used outside of a turn, %s the lock", file, line, part, lock);
}
#endif
