/*
 * jetstream - streams as clients know them: what is asked on $JS.API, and what is published on their subjects
 * (jetstream-streams.md).
 *
 * It stands between the hub, which brings requests and takes answers, and the store, which keeps everything.  A
 * request is answered when what it did is durable there, in jetstream_turn().
 *
 * One thread: that of the hub.
 */
#ifndef NATSD_JS_JETSTREAM_JETSTREAM_H
#define NATSD_JS_JETSTREAM_JETSTREAM_H

#include "common/hub/hub.h"

struct jetstream;

struct jetstream *jetstream_new(void); /* exits without memory */

/* jetstream_open - the store in this directory, which becomes its own, and all streams of it.  0; -1. */
int jetstream_open(struct jetstream *, struct hub *, int dir, struct err *);

/* As those of struct hub_role.  jetstream_message - false: it is none of ours. */
void jetstream_catalogue(struct jetstream *, struct hub *);
bool jetstream_message(struct jetstream *, struct hub *, const struct hub_request *);
void jetstream_nobody(struct jetstream *, const struct frame_nobody *);
void jetstream_heard(struct jetstream *, const struct frame_heard *);
int jetstream_turn(struct jetstream *, struct hub *);
void jetstream_status(struct jetstream *, struct json_out *);

#endif
