/*
 * repeats - API requests with the header Nats-Request-Id: the same id, subject and body within five
 * seconds of the reply get that reply again, and do not run.
 *
 * The reply to a change is committed with it as a memo (core/memos.h), so it outlives natsd-js.
 */
#ifndef NATSD_JS_SERVE_REPEATS_H
#define NATSD_JS_SERVE_REPEATS_H

#include "natsd-js/serve/request.h"

/* repeats_load - what the last natsd-js kept. */
void repeats_load(struct jetstream *);

/* repeats_answer - true: the request is a repetition, and has been dealt with. */
bool repeats_answer(struct request *);

/* repeats_await - the request will be answered later, when only its reply subject is known.
 * repeats_keep - its reply, now or then.  Both ignore requests without an id. */
void repeats_await(const struct request *);
void repeats_keep(const struct request *, struct str headers, struct str payload);

/*
 * A slow route can bring a request to a new leader after its predecessor has served it.
 * repeats_record_served - the change that this request asked for is in a log.
 * repeats_was_served - that was recorded for this request within the last minute, or for one with its id within five
 *	seconds.  The server that replied answers the repetition.
 */
void repeats_record_served(struct jetstream *, struct str subject, struct str reply);
bool repeats_was_served(const struct request *);

/* repeats_expire - frees the replies that are too old at that time; TIMER_NEVER: everything. */
void repeats_expire(struct jetstream *, int64_t now);

#endif
