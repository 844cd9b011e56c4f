/*
 * owner_check - checks that a structure is used only by those who may (docs/internals/ownership.md).
 *
 * A structure that several workers reach has one part for each rule.  The member is named
 * unchecked_*, and an accessor states the rule:
 *
 *	#define route_control(r) OWNED(owner_is(ROUTE_WORKER), (r)->unchecked_control)
 *
 * Builds with kill points or a sanitizer abort at an access that breaks the rule, whether or not it
 * would have raced.  In any other build an accessor is the address of its part.
 *
 * The owner is a worker and not a thread, since one thread may run several (loop/gather.h).  While
 * no worker has a thread, as in a hand-over, everything may be used outside of a turn.
 */
#ifndef FRONT_BASE_OWNER_CHECK_H
#define FRONT_BASE_OWNER_CHECK_H

#include <limits.h>
#include <stdbool.h>

#define OWNER_NOBODY UINT_MAX

#if defined(NATSD_KILLPOINTS) || defined(NATSD_SANITIZED)
#define OWNER_CHECKS 1

/*
 * owner_note_turn - notes which worker this thread runs now, or OWNER_NOBODY.
 * owner_note_thread - 1: a worker's thread begins; -1: it ends.
 * owner_note_lock - 1: this thread has taken the lock that guards the shared state of links; -1: it
 * has released it.  Such calls may nest.
 */
void owner_note_turn(unsigned worker);
void owner_note_thread(int change);
void owner_note_lock(int change);

/*
 * Conditions for the access checks of OWNED().
 *
 * owner_is - whether the calling thread is now running that worker.
 *
 * owner_has_lock - whether the calling thread holds links_lock().
 */
bool owner_is(unsigned worker);
bool owner_has_lock(void);

void owner_check(bool is_allowed, const char *part, const char *file, int line);
#else
#define OWNER_CHECKS 0
#define owner_note_turn(worker) ((void)0)
#define owner_note_thread(change) ((void)0)
#define owner_note_lock(change) ((void)0)
#endif

/*
 * OWNED - the address of the member `part`; checking builds abort unless `rule` is true.  Other
 * builds do not evaluate the rule, so it must have no side effects.  It is hidden from the static
 * analyser, which would assume that each pointer that it tests can be NULL.
 */
#if OWNER_CHECKS && !defined(__clang_analyzer__)
#define OWNED(rule, part) (owner_check(rule, #part, __FILE__, __LINE__), &(part))
#else
#define OWNED(rule, part) (&(part))
#endif

/* OWNED_CONST - like OWNED, for read-only access. */
#define OWNED_CONST(rule, part) ((const typeof(part) *)OWNED(rule, part))

/*
 * For a member that only its owning worker changes, and only under the links' lock.
 * OWNED_TO_READ - read access: for the owner, or for any thread that holds the lock.
 * OWNED_TO_CHANGE - write access: for the owner while it holds the lock.
 */
#define OWNED_TO_READ(worker, part) OWNED_CONST(owner_is(worker) || owner_has_lock(), part)
#define OWNED_TO_CHANGE(worker, part) OWNED(owner_is(worker) && owner_has_lock(), part)

#endif
