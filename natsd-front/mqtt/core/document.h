/*
 * document - the JSON that MQTT exchanges with JetStream.
 *
 * Texts are made in the broker's scratch arena, which lasts until a reply's callback or the turn ends.  A shortage
 * there is sticky: texts read as empty, no API request leaves, and the session that the reply was for fails.
 */
#ifndef FRONT_MQTT_CORE_DOCUMENT_H
#define FRONT_MQTT_CORE_DOCUMENT_H

#include "common/json/pick.h"
#include "natsd-front/mqtt/core/state.h"

#define MQTT_NO_BODY STR("{}")
#define MQTT_CONTEXT_INDEXES 4u

/* What a chain of calls shares.  All but the document begins empty, and is the chain's to use. */
struct mqtt_context {
	unsigned references;
	struct json_value json;
	struct arena memory;
	struct name_list indexes[MQTT_CONTEXT_INDEXES];
};

/* mqtt_context_new - with a copy of a valid document, and one reference.  NULL: it is empty, or no memory. */
struct mqtt_context *mqtt_context_new(struct str json);
void mqtt_context_release(struct mqtt_context *); /* NULL is fine */

/* Members of an object; empty or 0 when missing, of another type, or outside 0 to INT64_MAX.  A text is terminated. */
struct str mqtt_json_text(const struct mqtt_tenant *, struct json_value, const char *key);
uint64_t mqtt_json_number(struct json_value, const char *key);

/* mqtt_object_begin - one at a time.  mqtt_object_end - its text; empty: no memory. */
struct json_out *mqtt_object_begin(const struct mqtt_tenant *);
struct str mqtt_object_end(const struct mqtt_tenant *);
struct str mqtt_object_of(const struct mqtt_tenant *, const char *key, uint64_t number); /* its only member */

struct str mqtt_join(const struct mqtt_tenant *, struct str, struct str); /* terminated */

#endif
