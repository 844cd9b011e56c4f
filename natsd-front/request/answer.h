/*
 * answer - what becomes of a request, on a helper: the envelope of nats-server around a page, or around why
 * there is none (monitoring-events.md 20.3, 20.4).
 */
#ifndef FRONT_REQUEST_ANSWER_H
#define FRONT_REQUEST_ANSWER_H

struct request;

/* answer_make - submits the reply, if any, to the sequencer.  A count to which other servers add
 * is left in request->answer instead. */
void answer_make(struct request *);

#endif
