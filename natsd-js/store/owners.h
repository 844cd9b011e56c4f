/*
 * owners - the owners of one directory, with the state of all their layers.
 */
#ifndef NATSD_JS_STORE_OWNERS_H
#define NATSD_JS_STORE_OWNERS_H

#include "natsd-js/store/core/owner.h"

/* owners_new - those that the options ask for, with nothing open; NULL: no memory. */
struct store_shared *owners_new(struct disk *, const struct store_options *);
void owners_free(struct store_shared *);

#endif
