/*
 * owner_check - checks that a structure is used only by those who may (docs/internals/ownership.md).
 *
 * A structure that several workers reach has one part for each rule.  The member is named
 * unchecked_*, and an accessor states the rule:
 *
 *	#define route_books(r) OWNED(owner_is(ROUTE_WORKER), (r)->unchecked_books)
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

/* owner_note_turn - this thread runs that worker now, or OWNER_NOBODY.
 * owner_note_thread - 1: a worker's thread begins; -1: it ends.
 * owner_note_lock - 1: this thread has taken the lock of the links once more; -1: once less. */
void owner_note_turn(unsigned worker);
void owner_note_thread(int change);
void owner_note_lock(int change);

/* For rules. */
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
 * OWNED - the address of the part.  The rule has no side effects, since it may not be evaluated.
 * The static analyser would take each pointer that a rule tests for one that can be NULL.
 */
#if OWNER_CHECKS && !defined(__clang_analyzer__)
#define OWNED(rule, part) (owner_check(rule, #part, __FILE__, __LINE__), &(part))
#else
#define OWNED(rule, part) (&(part))
#endif

/* OWNED_CONST - for those who may only read the part. */
#define OWNED_CONST(rule, part) ((const __typeof__(part) *)OWNED(rule, part))

/*
 * What its owner changes only under the lock may be read by the owner, and by others under the lock.
 * OWNED_SHOWN - to read such a part.  OWNED_TO_CHANGE - to change it.
 */
#define OWNED_SHOWN(worker, part) OWNED_CONST(owner_is(worker) || owner_has_lock(), part)
#define OWNED_TO_CHANGE(worker, part) OWNED(owner_is(worker) && owner_has_lock(), part)

#endif
