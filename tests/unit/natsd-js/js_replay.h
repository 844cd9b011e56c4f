/*
 * js_replay - what nats-server answered (tests/js), beside what we make of the same questions.
 */
#ifndef TESTS_UNIT_JS_REPLAY_H
#define TESTS_UNIT_JS_REPLAY_H

#include "common/base/buf.h"
#include "common/base/str.h"
#include "natsd-js/api/api_error.h"

/* One line of the file: its first word, and the rest.  What is written to out is compared with the answer that follows;
 * nothing: it has none. */
typedef void js_replay_fn(void *arg, struct str word, struct str rest, struct buf *out);

/* js_replay - the file tests/js/<name>.  Prints each answer that differs, and fails when there is one, or when there are
 * fewer than `least` of them. */
void js_replay(const char *name, unsigned least, js_replay_fn *, void *arg);

/* js_replay_error - as an answer has it.  js_replay_part - the next one of parts with tabs between them. */
void js_replay_error(const struct api_failure *, struct buf *out);
struct str js_replay_part(struct str *rest);

#endif
