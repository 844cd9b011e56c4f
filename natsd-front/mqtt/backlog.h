/*
 * backlog - the retained messages that a session is owed, and how they are fetched.
 *
 * A part is owed a range of sequences in $MQTT_rmsgs.  It ends at the last match at the time of the
 * SUBSCRIBE: later ones arrive live.  The first few messages are requested one by one, and the rest
 * in batches from a temporary consumer, so no reply is larger than one message.
 *
 * Live messages are held back meanwhile.  A retained message that is among them is left out, since
 * it would overtake the older ones.
 *
 * Above QoS 0 the backlog is session state.  The record's member `retained` has for each part
 * `next` and `last`, the range that was not sent, and `sent`, a list of [sequence, identifier, QoS].
 */
#ifndef FRONT_MQTT_BACKLOG_H
#define FRONT_MQTT_BACKLOG_H

#include "natsd-front/mqtt/message.h"

/* mqtt_backlog_add - widens the part's range.  last 0: up to the last match, which is looked up.
 * mqtt_backlog_drop - empties it. */
void mqtt_backlog_add(struct mqtt_part *, uint64_t next, uint64_t last);
void mqtt_backlog_drop(struct mqtt_part *);

/*
 * Fetching, within a chain of the session.
 * mqtt_backlog_begin - from now on live messages are noted.  0; -1: no memory.
 * mqtt_backlog_step - makes the next call.  False: all is fetched, or the device has left.
 * mqtt_backlog_end - fine if it has not begun.
 */
int mqtt_backlog_begin(struct mqtt_session *);
bool mqtt_backlog_step(struct mqtt_session *);
void mqtt_backlog_end(struct mqtt_session *);

void mqtt_backlog_note_live(const struct mqtt_part *, const struct mqtt_message *);
bool mqtt_backlog_is_live(const struct mqtt_part *, const struct mqtt_message *);

/* mqtt_backlog_refetch - for the first waiting flight, which has no copy. */
void mqtt_backlog_refetch(struct mqtt_session *, uint64_t seq);

/* mqtt_backlog_changed - sets the session's timer for a save, while it has a device.
 * mqtt_backlog_is_unsaved - the record says something else. */
void mqtt_backlog_changed(struct mqtt_session *);
bool mqtt_backlog_is_unsaved(const struct mqtt_session *);

/* The member `retained`; invalid entries are ignored.  0; -1: no memory. */
int mqtt_backlog_save(struct mqtt_session *, json_t *record);
int mqtt_backlog_load(struct mqtt_session *, const json_t *record);

#endif
