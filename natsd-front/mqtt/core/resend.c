#include "config.h"

#include "natsd-front/mqtt/core/resend.h"

#include <stdlib.h>

#define COPIES_MAX (16u << 20) /* most bytes of copies that one worker keeps for resending */
#define SILENCE_MS 1000
#define ASK_EVERY_MS 500
/* for this long after an election, a route may still lead to the former leader */
#define STALE_INTEREST_MS 250

void
mqtt_resend_note(struct mqtt_broker *b, struct mqtt_sent *sent, const uint8_t *record, size_t size)
{
	sent->at = b->now;
	if (sent->record != NULL || size > COPIES_MAX - b->sent_bytes || (sent->record = malloc(size)) == NULL)
		return;
	memcpy(sent->record, record, size);
	sent->size = size;
	b->sent_bytes += size;
}

void
mqtt_resend_forget(struct mqtt_broker *b, struct mqtt_sent *sent)
{
	b->sent_bytes -= sent->size;
	free(sent->record);
	*sent = (struct mqtt_sent){ .record = NULL };
}

void
mqtt_resend_rank(struct mqtt_device *d, struct mqtt_sent *sent)
{
	if (d != NULL)
		sent->rank = ++d->stores_sent;
}

bool
mqtt_resend_accept_reply(struct mqtt_device *d, struct mqtt_sent *sent, bool is_stored)
{
	if (d == NULL || sent->rank == 0)
		return (true);
	sent->has_overtaken = is_stored && sent->rank > d->stores_settled + 1;
	if (!sent->has_overtaken)
		d->stores_settled++;
	return (!sent->has_overtaken);
}

/* Whether to send this message to JetStream again, so that a client's QoS 1 messages are stored in
 * order.  True if an earlier message of the client has just been resent, or if this one was stored
 * ahead of earlier ones that JetStream has now all answered. */
static bool
has_to_follow(const struct mqtt_device *d, const struct mqtt_sent *sent)
{
	return (d != NULL && sent->rank != 0 && (d->resent_at.ns == d->broker->now.ns ||
	    (sent->has_overtaken && sent->rank == d->stores_settled + 1)));
}

enum mqtt_resend_step
mqtt_resend_step(struct mqtt_tenant *t, const struct mqtt_device *d, const struct mqtt_sent *sent)
{
	struct mono now = t->broker->now;

	if (sent->record != NULL && has_to_follow(d, sent))
		return (MQTT_RESEND_NOW);
	if (sent->record == NULL || mono_before(now, mono_add_ms(sent->at, SILENCE_MS)))
		return (MQTT_RESEND_WAIT);
	if (t->leader_since.ns != 0 && mono_before(sent->at, mono_add_ms(t->leader_since, STALE_INTEREST_MS)))
		return (MQTT_RESEND_NOW);
	if (mono_before(now, t->asks_leader_at))
		return (MQTT_RESEND_WAIT);
	t->asks_leader_at = mono_add_ms(now, ASK_EVERY_MS);
	return (MQTT_RESEND_ASK);
}

void
mqtt_resend_done(const struct mqtt_broker *b, struct mqtt_device *d, struct mqtt_sent *sent)
{
	sent->at = b->now;
	sent->has_overtaken = false;
	if (d != NULL && sent->rank != 0)
		d->resent_at = b->now;
}

/* Notes from a STREAM.INFO reply when the stream got its leader.  "leader_since" and "ts" are by
 * the leader's clock, so only their difference is used. */
void
mqtt_resend_take_info(struct mqtt_tenant *t, struct json_value info)
{
	int64_t since = pick_time(pick(info, "cluster"), "leader_since"), now = pick_time(info, "ts");

	if (since > 0 && now >= since)
		t->leader_since = mono_add_ns(t->broker->now, since - now);
}
