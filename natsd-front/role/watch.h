/*
 * watch - natsd-js wants to know whether there is a subscription to a subject: to exactly that one, in a queue group or in
 * none (for a push consumer); or any that matches (for a waiting pull request, which presumes one and is only told of its end).
 *
 * Who adds or removes a subscription says so; that costs next to nothing while nobody watches.  What is found out then goes
 * to natsd-js on the ring of that worker.  Each answer has a number: over another ring an older one may arrive later.
 *
 * Any worker; a mutex guards what is watched.
 */
#ifndef FRONT_WATCH_H
#define FRONT_WATCH_H

#include <stdint.h>

#include "common/message/frame.h"
#include "natsd-front/image/image.h"

struct account;
struct watches;
struct worker;

struct watches *watches_new(void); /* NULL: no memory */
void watches_free(struct watches *);

/* watch_begin - in this life of natsd-js; the answer follows at once.  Saying it again begins it anew.  -1: no memory. */
int watch_begin(struct worker *, uint64_t life, struct account *, const struct frame_watch *);
void watch_end(struct worker *, const struct frame_unwatch *);
void watches_synced(struct worker *, uint64_t life); /* what older lives watched is over */

/* watch_touched - a subscription came or went. */
void watch_touched(struct worker *, struct account *, struct str subject);

bool watches_any(struct watches *);   /* false: watch_touched() would do nothing */
void watches_review(struct worker *); /* a reload may have changed imports */

/*
 * For an image.  watches_last_heard - the number of the last answer, which watches_resume continues.
 * watch_unpack - with the answer that natsd-js has; watches_review() tells it of a difference.  0; -1: no memory.
 */
uint64_t watches_last_heard(struct watches *);
void watches_resume(struct watches *, uint64_t last_heard);
void watches_pack(struct watches *, struct image_out *);
int watch_unpack(struct watches *, struct account *, const struct image_watch *);

#endif
