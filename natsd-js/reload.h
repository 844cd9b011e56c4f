/*
 * reload - what the stored data allows a reload to change, and how far a change of the key is.
 */
#ifndef NATSD_JS_RELOAD_H
#define NATSD_JS_RELOAD_H

#include "natsd-js/serve/state.h"

/* reload_check - 0; -1: the streams do not fit lower limits, some file may still need the previous key,
 * or the disk has no room for a new one. */
int reload_check(const struct jetstream *, const struct options *next, struct err *);

/* reload_tell_impact - tells the supervisor of the streams whose account would have no JetStream. */
void reload_tell_impact(const struct jetstream *, const struct options *next);

/* reload_write_rotation - the member "key_rotation" of a report, if a key is configured. */
void reload_write_rotation(struct json_out *, const struct jetstream *);

#endif
