#include "config.h"

#include "natsd-front/mqtt/core/will.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/image/members.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/publish.h"

struct mqtt_will MEMBERS(
	KEPT(struct mqtt_publish publish, mqtt_will) /* its strings point into text[] */
	/* the NATS subject after mappings; NULL: the user may not publish there */
	KEPT(char *subject, mqtt_will.subject)
	KEPT(char *user, mqtt_will.user)
	KEPT(char text[], mqtt_will.payload)
);

static struct str
append(struct wr *text, struct str s)
{
	wr_bytes(text, s.p, s.n);
	return ((struct str){ (const char *)text->at - s.n, s.n });
}

/* A copy that the caller frees.  NULL: the string is empty, or there is no memory. */
static char *
copy_of(struct str s)
{
	return (s.n > 0 ? strndup(s.p, s.n) : NULL);
}

/* Makes a Will with its own copy of the message.  NULL: no memory. */
static struct mqtt_will *
will_new(const struct mqtt_publish *p)
{
	size_t size = p->topic.n + p->properties.n + p->payload.n;
	struct mqtt_will *will = calloc(1, sizeof(*will) + size);
	struct wr text;

	if (will == NULL)
		return (NULL);
	text = wr_of(will->text, size);
	will->publish.flags = p->flags;
	will->publish.topic = append(&text, p->topic);
	will->publish.properties = append(&text, p->properties);
	will->publish.payload = append(&text, p->payload);
	return (will);
}

int
mqtt_will_keep(struct mqtt_device *d, const struct mqtt_publish *p)
{
	return (p->topic.n == 0 || (d->will = will_new(p)) != NULL ? 0 : -1);
}

void
mqtt_will_free(struct mqtt_will *will)
{
	if (will == NULL)
		return;
	free(will->subject);
	free(will->user);
	free(will);
}

uint32_t
mqtt_will_delay(const struct mqtt_will *will)
{
	return (mqtt_property_number(will->publish.properties, MQTT_WILL_DELAY, 0));
}

void
mqtt_will_review(struct mqtt_device *d)
{
	struct mqtt_will *will = d->will;

	if (will == NULL || mqtt_is_closing(d))
		return;
	free(will->subject);
	free(will->user);
	will->subject = copy_of(mqtt_permitted_subject(d, &will->publish));
	will->user = copy_of(d->broker->env->user_name(d));
}

/* Moves a disconnecting client's Will to its session, if it is to be published.  As in nats-server,
 * the Will of a 3.1.1 client is dropped if another connection takes over. */
void
mqtt_will_move_to_session(struct mqtt_device *d)
{
	if (d->will == NULL || d->will->subject == NULL || d->left ||
	    !mqtt_permits(d, MQTT_MAY_PUBLISH, str_of(d->will->subject)) || (!d->v5 && d->replaced))
		return;
	d->session->will = d->will;
	d->will = NULL;
}

void
mqtt_will_end(struct mqtt_session *s, bool publishes)
{
	struct mqtt_will *will = s->will;

	if (will != NULL && publishes &&
	    !s->tenant->broker->env->denies(s->tenant, str_of(will->user), str_of(will->subject)))
		mqtt_publish_unchecked(s, &will->publish, str_of(will->subject), str_of(will->user));
	s->will_is_done |= will != NULL && publishes;
	mqtt_will_free(will);
	s->will = NULL;
}

/* ---- the Will in the stored session ---- */

static struct str
to_base64(const struct mqtt_tenant *t, struct str bytes)
{
	char *text = arena_get(&t->broker->scratch, BASE64_STD_TEXT(bytes.n) + 1);

	return ((struct str){ text, text == NULL ? 0 : base64_encode_std(text, bytes) });
}

/* Decodes base64 into `out`, and returns the decoded bytes.  Sets out->full if the text is
 * invalid. */
static struct str
from_base64(struct str text, struct wr *out)
{
	size_t n = text.n == 0 ? 0 : base64_decode_std(text, out->at, text.n);

	if (n == SIZE_MAX) {
		out->full = true;
		return (STR_NONE);
	}
	out->at += n;
	return ((struct str){ (const char *)out->at - n, n });
}

void
mqtt_will_save(struct mqtt_session *s, struct json_out *j)
{
	const struct mqtt_will *will = s->device != NULL ? s->device->will : s->will;

	s->will_stored = will != NULL && will->subject != NULL &&
	    (s->device != NULL || s->will_claim == 0) &&
	    ((mqtt_will_delay(will) > 0 && s->expiry_s > 0) ||
		(s->device != NULL && s->device->v5 && mqtt_has_peers(s->tenant)));
	if (!s->will_stored)
		return;
	json_key(j, "will");
	json_object_begin(j);
	json_kstr(j, "subject", str_of(will->subject));
	json_kstr_oe(j, "user", str_of(will->user));
	json_ku64(j, "flags", will->publish.flags);
	json_kstr(j, "properties", to_base64(s->tenant, will->publish.properties));
	json_kstr(j, "payload", to_base64(s->tenant, will->publish.payload));
	json_object_end(j);
}

static bool
has_blank(struct str subject)
{
	for (size_t i = 0; i < subject.n; i++)
		if (strchr(" \t\r\n\f", subject.p[i]) != NULL)
			return (true);
	return (false);
}

static bool
is_valid(const struct mqtt_publish *p, struct str subject)
{
	return (MQTT_QOS(p->flags) != 3 && subject.n > 0 && mqtt_is_text(subject) &&
	    subject_valid(subject) && !has_blank(subject) && !reserved_mqtt(subject) &&
	    !reserved_js(subject) && mqtt_properties_check(p->properties, MQTT_IN_WILL) == MQTT_OK);
}

int
mqtt_will_load(struct mqtt_session *s, struct json_value record)
{
	struct json_value from = pick(record, "will");
	struct str properties = mqtt_json_text(s->tenant, from, "properties");
	struct str payload = mqtt_json_text(s->tenant, from, "payload");
	struct wr text;

	s->will_stored = from.kind != JSON_NULL;
	if (!s->will_stored || (s->will_is_done && !s->foreign))
		return (0);
	if ((s->will = calloc(1, sizeof(*s->will) + properties.n + payload.n)) == NULL)
		return (-1);
	text = wr_of(s->will->text, properties.n + payload.n);
	s->will->publish.flags = (unsigned)mqtt_json_number(from, "flags") & (MQTT_DUP - 1);
	s->will->publish.properties = from_base64(properties, &text);
	s->will->publish.payload = from_base64(payload, &text);
	s->will->subject = copy_of(mqtt_json_text(s->tenant, from, "subject"));
	s->will->user = copy_of(mqtt_json_text(s->tenant, from, "user"));
	if (text.full || !is_valid(&s->will->publish, str_of(s->will->subject)))
		mqtt_will_end(s, false);
	return (0);
}

/* ---- saving and restoring in a hand-over ---- */

bool
mqtt_will_pack(const struct mqtt_session *s, struct image_mqtt_will *r)
{
	const struct mqtt_will *will = s->device != NULL ? s->device->will : s->will;

	if (will == NULL)
		return (false);
	*r = (struct image_mqtt_will){ .flags = (uint8_t)will->publish.flags, .topic = will->publish.topic,
		.properties = will->publish.properties, .payload = will->publish.payload, .user = str_of(will->user) };
	if (will->subject != NULL && (s->device == NULL || mqtt_permits(s->device, MQTT_MAY_PUBLISH, str_of(will->subject))))
		r->subject = str_of(will->subject);
	return (true);
}

/* Restores a Will after a hand-over.  Its MQTT topic is validated only if the client is connected
 * (left_ms is 0), since a Will that was loaded from a stored session has no topic, only a NATS
 * subject. */
int
mqtt_will_unpack(struct mqtt_session *s, const struct image_mqtt_will *r, struct err *e)
{
	const struct mqtt_publish p = { r->flags & (MQTT_DUP - 1), r->topic, r->properties, r->payload };

	if (s->will != NULL || MQTT_QOS(p.flags) == 3 || mqtt_properties_check(p.properties, MQTT_IN_WILL) != MQTT_OK ||
	    (s->left_ms == 0 && (p.topic.n > UINT16_MAX || mqtt_topic_fault(p.topic, false) != NULL)))
		return (err_set(e, "it is invalid"));
	if ((s->will = will_new(&p)) == NULL || (is_valid(&p, r->subject) && (s->will->subject = copy_of(r->subject)) == NULL) ||
	    (r->user.n > 0 && (s->will->user = copy_of(r->user)) == NULL))
		return (err_set(e, "no memory"));
	return (0);
}

void
mqtt_will_drop_forbidden(struct mqtt_session *s)
{
	if (s->will != NULL && s->will->subject == NULL)
		mqtt_will_end(s, false);
}
