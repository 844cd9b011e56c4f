/*
 * broker_image - in a hand-over, stops MQTT in the old front, saves its state, and restores it in
 * the new front (docs/internals/restart-front.md).  All functions may be called on a server without
 * MQTT.
 */
#ifndef FRONT_MQTT_BROKER_IMAGE_H
#define FRONT_MQTT_BROKER_IMAGE_H

#include "natsd-front/image/image.h"

struct mqtt_tenant;
struct shared;
struct worker;

/*
 * In a hand-over, the old front calls these in this order:
 *
 * mqtt_probe, mqtt_is_stalled - send JetStream a test request, and tell whether it or an earlier
 * one is unanswered.  That predicts whether the MQTT clients can be kept.
 *
 * mqtt_retire - stops handling the clients' packets.
 *
 * mqtt_is_settled - whether all logins and requests that were under way have ended.
 *
 * mqtt_close_unsettled - after the last delivery: handles the replies that have come, closes the
 * clients that cannot be handed over, such as those still logging in, and returns their number.
 *
 * mqtt_halt - stops MQTT on the worker, once those clients are gone.
 */
void mqtt_probe(struct worker *);
bool mqtt_is_stalled(const struct worker *);
void mqtt_retire(struct worker *);
bool mqtt_is_settled(const struct worker *);
uint32_t mqtt_close_unsettled(struct worker *);
void mqtt_halt(struct worker *);

/*
 * mqtt_pack - writes the MQTT state for a hand-over: the server-wide record, then the records of
 * each worker.
 *
 * mqtt_pack_broker - writes only those of one worker.
 */
void mqtt_pack(const struct shared *, struct image_out *);
void mqtt_pack_broker(const struct worker *, struct image_out *);

/*
 * mqtt_unpack - restores one hand-over record that mqtt_pack wrote.  *current, NULL at first,
 * tracks the account to which the records belong.  Returns 0, or -1 on error.
 *
 * mqtt_continue - resumes the worker's MQTT sessions.  Call it before conn_inherited_begin(), even
 * if restoring has failed.
 */
int mqtt_unpack(struct shared *, struct mqtt_tenant **current, const struct image_record *, struct err *);
void mqtt_continue(struct worker *);

#endif
