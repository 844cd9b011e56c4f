/*
 * crew - threads that run one function side by side while their caller waits (fork and join).
 *
 * Member 0 is the calling thread.  The members see all that it wrote before crew_run, and it sees
 * all that they wrote when crew_run returns.
 */
#ifndef NATSD_JS_CORE_CREW_H
#define NATSD_JS_CORE_CREW_H

#define CREW_MAX 8u

struct crew;

/* crew_new - starts count - 1 threads; exits if it cannot. */
struct crew *crew_new(unsigned count, void (*work)(void *arg, unsigned member), void *arg);
void crew_free(struct crew *);

/* crew_run - the members whose bits are set call `work` once. */
void crew_run(struct crew *, unsigned members);

#endif
