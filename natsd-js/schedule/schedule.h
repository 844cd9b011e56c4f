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

/* schedule_check - validates a message's scheduling headers.  0, or -1 with the publish's `why`
 * set. */
int schedule_check(struct publish *);

/* schedule_has_room - whether the memory budget for schedules allows one on this subject. */
bool schedule_has_room(const struct js_stream *, struct str subject);

/* schedule_next - computes from the headers the firing after `previous`, skipping those before
 * `now`.  Returns 0, or the API error for invalid headers. */
enum api_error schedule_next(const struct js_headers *, int64_t previous, int64_t now, int64_t *next,
    bool *repeats);

/* schedule_announced - parses the value of a Nats-Schedule-Next header into *at.  Returns 0, or -1
 * with *at unchanged if the value is not a time. */
int schedule_announced(struct str next, int64_t *at);

/*
 * For a stream that is not in service, as during a restore.  Both return stream_put's result.
 * schedule_store_detached - stores one schedule with its next firing.
 * schedules_complete_detached - records that all are stored, so loading need not search for them.
 */
enum result schedule_store_detached(struct stream *, struct str subject, uint64_t seq,
    int64_t at, struct err *);
enum result schedules_complete_detached(struct stream *, struct err *);

/* schedules_see - a message was stored; it may add or replace a schedule.
 * schedules_lose - a message is about to be removed.  Both need a stream that allows schedules. */
void schedules_see(struct js_stream *, const struct store_message *);
void schedules_lose(struct js_stream *, uint64_t seq, struct str subject);
/* schedules_erase - if the erased message was a schedule, removes the schedule's record, which
 * contains its subject, in this commit. */
void schedules_erase(struct js_stream *, uint64_t seq);

/* schedules_configure - loads the stream's schedules, once its configuration allows them. */
void schedules_configure(struct js_stream *);
/* schedules_follow - another server has served the stream until this wall time, so repetitions up
 * to then do not fire again. */
void schedules_follow(struct js_stream *, int64_t time);
void schedules_free(struct js_stream *);

#endif
