/* counters - the figures of a worker that monitoring shows, by name, so that they do not fall at a hand-over. */
#ifndef FRONT_LOOP_COUNTERS_H
#define FRONT_LOOP_COUNTERS_H

#include "natsd-front/image/image.h"
#include "natsd-front/worker/worker.h"

void counters_pack(const struct worker *, struct image_out *);
void counter_unpack(struct worker *, const struct image_counter *);

#endif
