/*
 * problem_log - writes a line to the log when a problem begins, and one when it ends, whether or not anybody asks for a page.
 *
 * It has no timer.  Every ten seconds, a ping of the watchdog makes the first worker hand a survey to the helper for pages.
 */
#ifndef FRONT_PROBLEM_LOG_H
#define FRONT_PROBLEM_LOG_H

struct problem_log;
struct shared;
struct worker;

struct problem_log *problem_log_new(struct shared *); /* NULL: no memory */
void problem_log_free(struct problem_log *);	      /* after the helpers have stopped; NULL is fine */

void problem_log_tick(struct worker *); /* each worker, at each ping */

#endif
