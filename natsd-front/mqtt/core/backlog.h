/*
 * backlog - the retained messages that a session has yet to get.
 *
 * For each subscription they are a range of sequences in $MQTT_rmsgs.  The range ends at the last
 * match at the time of the SUBSCRIBE; later messages arrive through the subscription itself.  Above
 * QoS 0 the range is stored with the session (session_record.h).
 *
 * Newly published messages are held back while the backlog is fetched.  If one of them is also
 * found in the backlog as a retained message, it is skipped there, since it would overtake older
 * messages that are held back.
 */
#ifndef FRONT_MQTT_CORE_BACKLOG_H
#define FRONT_MQTT_CORE_BACKLOG_H

#include "natsd-front/mqtt/core/state.h"

/*
 * mqtt_backlog_add - widens the range of retained messages that the subscription has yet to get, to
 * include the stream sequences next..last.  If `last` is 0, the last matching sequence is looked up
 * later.
 *
 * mqtt_backlog_drop - empties that range.
 */
void mqtt_backlog_add(struct mqtt_part *, uint64_t next, uint64_t last);
void mqtt_backlog_drop(struct mqtt_part *);

/*
 * mqtt_backlog_note_live - remembers a retained message that is published to the subscription while
 * its session is fetching the stored retained messages.
 *
 * mqtt_backlog_is_live - whether a fetched message was remembered in this way, and so must be
 * skipped.
 *
 * The message passed in must have its publisher's QoS and RETAIN flags.
 */
void mqtt_backlog_note_live(const struct mqtt_part *, const struct mqtt_message *);
bool mqtt_backlog_is_live(const struct mqtt_part *, const struct mqtt_message *);

/*
 * mqtt_backlog_changed - notes a change of the backlog.  Schedules a save if the client is
 * connected and the stored session has a backlog.
 *
 * mqtt_backlog_is_unsaved - whether the backlog in the stored session is out of date.
 */
void mqtt_backlog_changed(struct mqtt_session *);
bool mqtt_backlog_is_unsaved(const struct mqtt_session *);

#endif
