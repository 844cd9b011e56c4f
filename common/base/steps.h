/*
 * steps - measures a thread's work without a clock, so that long work can run in slices.
 *
 * A step is about 100 ns: one message, subject, filter node, key or list member visited, or
 * STEPS_BYTES read, copied or hashed.  Primitives count their steps; every loop whose length depends
 * on stored data or on a request asks steps_spent() and goes on in a later turn.
 *
 *	steps_begin_turn();		the event loop
 *	steps_begin_slice();		each of the fixed number of phases of a turn
 *	while (more && !steps_spent())
 *		steps_take(1);
 *	steps_end_turn();
 *
 * Builds with kill points abort when a turn takes more than STEPS_TURN_SLICES slices, and name the
 * function that took the step.  One steps_take() counts as at most one slice towards that limit:
 * indivisible work of a fixed size (one block, one request) is allowed, a loop over it is not.
 *
 * All state belongs to the calling thread.  Outside a turn steps are counted, and nothing is limited.
 */
#ifndef NATSD_COMMON_BASE_STEPS_H
#define NATSD_COMMON_BASE_STEPS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STEPS_SLICE 10000u /* about a millisecond */
#define STEPS_SLICE_MIN 100u
#define STEPS_TURN_SLICES 32u
#define STEPS_BYTES 256u

struct steps { /* private */
	uint64_t taken;
	uint64_t slice_end;
	uint64_t slice;	  /* 0: outside a turn */
	uint64_t checked; /* in this turn, towards its limit */
	bool in_turn;
};
extern thread_local struct steps steps_of_thread;

/* steps_begin_turn - also begins its first slice.  Slices have `slice` steps, at least STEPS_SLICE_MIN. */
void steps_begin_turn(uint64_t slice);
void steps_begin_slice(void);
void steps_end_turn(void);

/* steps_in_turn - also between steps_hold() and steps_release(). */
static inline bool
steps_in_turn(void)
{
	return (steps_of_thread.in_turn);
}

/* steps_spent - the slice is used up.  Never true outside a turn. */
static inline bool
steps_spent(void)
{
	return (steps_of_thread.slice != 0 && steps_of_thread.taken >= steps_of_thread.slice_end);
}

/*
 * steps_begin_item, steps_end_item - one request or timer gets a whole slice, wherever in its phase it
 * begins.  So short work is never interrupted and overtaken, and a phase takes at most two slices.
 */
static inline uint64_t
steps_begin_item(void)
{
	uint64_t phase_end = steps_of_thread.slice_end;

	steps_of_thread.slice_end = steps_of_thread.taken + steps_of_thread.slice;
	return (phase_end);
}

static inline void
steps_end_item(uint64_t phase_end)
{
	steps_of_thread.slice_end = phase_end;
}

/* steps_slice - the steps of a slice, to size work by; 0 outside a turn. */
static inline uint64_t
steps_slice(void)
{
	return (steps_of_thread.slice);
}

/* steps_taken - by this thread since its start; tests compare costs with it. */
static inline uint64_t
steps_taken(void)
{
	return (steps_of_thread.taken);
}

#ifdef NATSD_KILLPOINTS
void steps_take_checked(uint64_t n, const char *place);
#define steps_take(n) steps_take_checked((n), __func__)
#else
#define steps_take(n) ((void)(steps_of_thread.taken += (n)))
#endif
#define steps_take_bytes(bytes) steps_take(1 + (bytes) / STEPS_BYTES)

/*
 * steps_take_time - for work whose cost cannot be counted, such as page faults.  It counts only in a program that has
 * called steps_use_clock() and has no kill points, so that the counts of tests do not depend on the machine.
 */
void steps_use_clock(void);
void steps_take_time(int64_t ns);

/*
 * steps_hold, steps_release - the steps between them count like one steps_take(), and steps_spent()
 * is false meanwhile: for indivisible work that is made of several primitives.  Pairs may nest.
 */
struct steps_held {
	uint64_t taken, slice;
};

static inline struct steps_held
steps_hold(void)
{
	struct steps_held held = { steps_of_thread.taken, steps_of_thread.slice };

	steps_of_thread.slice = 0;
	return (held);
}

static inline uint64_t
steps_unhold(struct steps_held held) /* private */
{
	uint64_t n = steps_of_thread.taken - held.taken;

	steps_of_thread.taken = held.taken;
	steps_of_thread.slice = held.slice;
	return (n);
}

#define steps_release(held)                                                                        \
	do {                                                                                       \
		uint64_t steps_meanwhile = steps_unhold(held);                                     \
		steps_take(steps_meanwhile);                                                       \
	} while (0)

/* STEPS_UNIT - such a pair around statements that do not jump out of it. */
#define STEPS_UNIT(statements)                                                                     \
	do {                                                                                       \
		struct steps_held unit_held = steps_hold();                                        \
		statements;                                                                        \
		steps_release(unit_held);                                                          \
	} while (0)

#endif
