/*
 * advisory - what happened to streams and consumers, for whoever listens on $JS.EVENT (jetstream-streams.md 14,
 * jetstream-consumers.md 26).  Nobody is told when no front is there.
 */
#ifndef NATSD_JS_JETSTREAM_ADVISORY_H
#define NATSD_JS_JETSTREAM_ADVISORY_H

#include "natsd-js/consumer/consumer.h"

/* advise_stream, advise_consumer - `what` is the token of the subject, CREATED, `action` the word in the text, create. */
void advise_stream(struct jetstream *, const struct js_stream *, const char *what, const char *action);
void advise_consumer(struct jetstream *, const struct js_consumer *, const char *what, const char *action);
void advise_pause(struct jetstream *, const struct js_consumer *);

/* The pin of a priority group was given to somebody, or taken back. */
void advise_pinned(struct jetstream *, const struct js_consumer *, struct str group);
void advise_unpinned(struct jetstream *, const struct js_consumer *, struct str group, const char *reason);

/* A delivery that was given up, refused for now, refused for good, or acknowledged by somebody who wants to be measured. */
void advise_given_up(struct jetstream *, const struct js_consumer *, uint64_t seq, uint64_t deliveries);
void advise_nak(struct jetstream *, const struct js_consumer *, const struct ack_subject *);
void advise_terminated(struct jetstream *, const struct js_consumer *, const struct ack_subject *, struct str reason);
void advise_ack(struct jetstream *, const struct js_consumer *, const struct ack_subject *, int64_t took_ns);

#endif
