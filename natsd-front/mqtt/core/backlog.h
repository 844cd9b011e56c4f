/*
 * backlog - the retained messages that a session is owed.
 *
 * A part is owed a range of sequences in $MQTT_rmsgs.  It ends at the last match at the time of the
 * SUBSCRIBE: later ones arrive live.  Above QoS 0 the backlog is session state (session_record.h).
 *
 * Live messages are held back while it is fetched.  If one of them set a retained message, that is
 * left out, since it would overtake the older ones.
 */
#ifndef FRONT_MQTT_CORE_BACKLOG_H
#define FRONT_MQTT_CORE_BACKLOG_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_backlog_add - widens the part's range.  last 0: up to the last match, which is looked up.
 * mqtt_backlog_drop - empties it. */
void mqtt_backlog_add(struct mqtt_part *, uint64_t next, uint64_t last);
void mqtt_backlog_drop(struct mqtt_part *);

/* The messages have the publisher's flags. */
void mqtt_backlog_note_live(const struct mqtt_part *, const struct mqtt_message *);
bool mqtt_backlog_is_live(const struct mqtt_part *, const struct mqtt_message *);

/* mqtt_backlog_changed - sets the session's timer for a save, while it has a device.
 * mqtt_backlog_is_unsaved - the record says something else. */
void mqtt_backlog_changed(struct mqtt_session *);
bool mqtt_backlog_is_unsaved(const struct mqtt_session *);

#endif
