/*
 * check - calls the check functions of blocks, streams, consumers, replicas and assignments.
 */
#ifndef NATSD_JS_CHECK_H
#define NATSD_JS_CHECK_H

struct jetstream;

/* jetstream_check - checks all objects while they are few, and otherwise the next share.  A violation ends natsd-js. */
void jetstream_check(const struct jetstream *);

#endif
