/* counter - streams whose messages add to the last one of their subject, with numbers of any length. */
#ifndef NATSD_JS_JETSTREAM_COUNTER_H
#define NATSD_JS_JETSTREAM_COUNTER_H

#include "natsd-js/stream/publish.h"

/*
 * counter_check - the increment, if there is one, and the headers beside it.
 * counter_add - puts the new total in the place of the payload.  earlier: the message of its batch
 *	that it adds to; NULL: the stored one.
 * 0; -1: p->why.
 */
int counter_check(struct publish *);
int counter_add(struct publish *, const struct publish *earlier);

#endif
