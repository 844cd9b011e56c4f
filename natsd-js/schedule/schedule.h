/*
 * schedule - stored messages that publish a copy of themselves later, once or repeatedly.
 *
 * The last message of a subject is a schedule if it has the header Nats-Schedule.  Its next time is
 * stored with the stream and changes in one commit with the copy, so each firing happens once.
 */
#ifndef NATSD_JS_SCHEDULE_SCHEDULE_H
#define NATSD_JS_SCHEDULE_SCHEDULE_H

#include "natsd-js/schedule/schedule_pattern.h"
#include "natsd-js/stream/publish.h"

/* schedule_check - the scheduling headers of a message (schedule_check.c).  0; -1: p->why. */
int schedule_check(struct publish *);

/* schedule_has_room - live schedules are on the heap, so a container's memory limits their number. */
bool schedule_has_room(const struct js_stream *, struct str subject);

/* schedule_next - as pattern_next, from the headers.  0, or the error that they deserve. */
enum api_error schedule_next(const struct js_headers *, int64_t previous, int64_t now, int64_t *next,
    bool *repeats);

/* schedule_announced - the time in a Nats-Schedule-Next header.  -1: it has none; *at stays. */
int schedule_announced(struct str next, int64_t *at);

/* Into a stream that is not loaded: one schedule with its next time; that there are no others, so
 * that the messages are not searched.  Results as of stream_put. */
enum result schedule_store_detached(struct stream *, struct str subject, uint64_t seq,
    int64_t at, struct err *);
enum result schedules_complete_detached(struct stream *, struct err *);

/* For a stream with schedules: a message was stored; one is about to go. */
void schedules_see(struct js_stream *, const struct store_message *);
void schedules_lose(struct js_stream *, uint64_t seq, struct str subject);
/* schedules_erase - the message was erased.  If it is a schedule, its subject leaves the small state in this commit. */
void schedules_erase(struct js_stream *, uint64_t seq);

void schedules_configure(struct js_stream *); /* loads them, once the stream allows them */
/* schedules_follow - the stream is a copy of one that was served until that time. */
void schedules_follow(struct js_stream *, int64_t time);
void schedules_free(struct js_stream *);

#endif
