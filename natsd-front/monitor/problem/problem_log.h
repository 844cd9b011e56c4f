/*
 * problem_log - writes a line to the log when a problem begins, and one when it ends, whether or not anybody asks for a page.
 *
 * It has no timer.  Every ten seconds, a ping of the watchdog makes worker 0 start a check
 * (survey.h) on the helper thread that builds monitoring pages.
 */
#ifndef FRONT_PROBLEM_LOG_H
#define FRONT_PROBLEM_LOG_H

struct problem_log;
struct shared;
struct worker;

struct problem_log *problem_log_new(struct shared *); /* NULL: no memory */
/* problem_log_free - frees the state for logging problems; accepts NULL.  Call it after the helper
 * threads have stopped. */
void problem_log_free(struct problem_log *);

/* problem_log_tick - on worker 0, starts a background check for server problems if one is due.
 * Every worker calls it at each watchdog ping. */
void problem_log_tick(struct worker *);

#endif
