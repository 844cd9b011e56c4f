/*
 * check - calls the check functions of blocks, streams, consumers, replicas and assignments.
 */
#ifndef NATSD_JS_CHECK_H
#define NATSD_JS_CHECK_H

struct jetstream;

/* jetstream_check - checks all objects while they are few, and otherwise the next share.  A violation ends natsd-js. */
void jetstream_check(const struct jetstream *);

/* jetstream_check_signals - after the timers of a turn: aborts if the scheduler's limit has woken work that could go on. */
void jetstream_check_signals(const struct jetstream *);

#endif
