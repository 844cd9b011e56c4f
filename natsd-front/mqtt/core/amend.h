/*
 * amend - additions to a large record, so that a SUBSCRIBE does not rewrite all of it.
 *
 * An amendment is a message on "$MQTT.sess.[<domain>.]<hash>.amend.<number>".  It has `base`, the
 * sequence of its record, and members of a record: `subs`, `cons` and `options` are merged into the
 * record's, and the others replace them.  The next save makes the amendments obsolete.
 *
 * nats-server would not read them, so a server with peers writes none.
 */
#ifndef FRONT_MQTT_CORE_AMEND_H
#define FRONT_MQTT_CORE_AMEND_H

#include "natsd-front/mqtt/core/request.h"

/* mqtt_amend_prepare - decides whether a record that is being saved may be amended, and notes it.
 * 0; -1: no memory.
 * mqtt_may_amend - the stored record allows it, and has fewer amendments than filters. */
int mqtt_amend_prepare(struct mqtt_session *, json_t *record);
bool mqtt_may_amend(const struct mqtt_session *);

/* The session waits for these, and fails with them.
 * mqtt_amend - takes over the amendment, which is NULL if making it failed.
 * mqtt_amend_load - merges the stored ones into the record of s->seq, then calls `loaded`. */
void mqtt_amend(struct mqtt_session *, json_t *amendment);
void mqtt_amend_load(struct mqtt_session *, json_t *record,
    void (*loaded)(struct mqtt_session *, json_t *record));

/* mqtt_amend_purge - deletes them, if there are any. */
void mqtt_amend_purge(struct mqtt_session *);

#endif
