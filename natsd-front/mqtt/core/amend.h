/*
 * amend - additions to a large record, so that a SUBSCRIBE does not rewrite all of it.
 *
 * An amendment is a message on "$MQTT.sess.[<domain>.]<hash>.amend.<number>".  It has `base`, the
 * sequence of its record, and members of a record: `subs`, `cons` and `options` are merged into the
 * record's, and `retained`, `ledger` and `pubrel` replace them.  The next save makes the amendments obsolete.
 *
 * nats-server would not read them, so a server with peers writes none.
 */
#ifndef FRONT_MQTT_CORE_AMEND_H
#define FRONT_MQTT_CORE_AMEND_H

#include "natsd-front/mqtt/core/request.h"

/* The indexes of a record that is being loaded.  The first has its own members. */
enum { RECORD_MEMBERS, RECORD_SUBS, RECORD_CONS, RECORD_OPTIONS };

/* mqtt_amend_prepare - decides whether a record that is being saved may be amended, and notes it.
 * mqtt_may_amend - the stored record allows it, and has fewer amendments than filters. */
void mqtt_amend_prepare(struct mqtt_session *, struct json_out *record);
bool mqtt_may_amend(const struct mqtt_session *);

/* The session waits for these.
 * mqtt_amend - ends the object of mqtt_object_begin(), and stores it; `done` gets the reply.
 * mqtt_amend_load - merges the stored ones into the record of s->seq, then calls `loaded`.  The
 * session fails if that does. */
void mqtt_amend(struct mqtt_session *, struct json_out *amendment,
    void (*done)(const struct mqtt_call *, const struct mqtt_reply *));
void mqtt_amend_load(struct mqtt_session *, struct json_value record,
    void (*loaded)(struct mqtt_session *, const struct mqtt_context *record));

/* mqtt_amend_purge - deletes them, if there are any. */
void mqtt_amend_purge(struct mqtt_session *);

#endif
