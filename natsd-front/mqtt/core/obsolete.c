#include "config.h"

#include "natsd-front/mqtt/core/obsolete.h"

#include "natsd-front/mqtt/core/stream_api.h"
#include "natsd-front/mqtt/core/streams.h"

void
mqtt_obsolete_add(struct mqtt_session *s, const struct mqtt_consumer *c)
{
	(void)buf_add(&s->obsolete_consumers, c->name, strlen(c->name) + 1);
}

bool
mqtt_has_obsolete(const struct mqtt_session *s)
{
	return (s->obsolete_consumers.len > 0 || s->staged_is_obsolete);
}

static void
purge_staged(struct mqtt_session *s, const struct mqtt_call *call)
{
	struct mqtt_tenant *t = s->tenant;
	struct str owner = mqtt_staged_owner(s, t->broker->reply);

	mqtt_purge(t, MQTT_STAGED, mqtt_join(t, STR(MQTT_STAGED_PREFIX), mqtt_join(t, owner, STR(".*"))), call);
}

void
mqtt_obsolete_delete(struct mqtt_session *s)
{
	const struct mqtt_call call = { .session = s };

	for (struct str names = buf_str(&s->obsolete_consumers); names.n > 0;) {
		struct str name = str_cut(&names, '\0');

		mqtt_consumer_delete(s->tenant, mqtt_consumer_stream(name), name.p, &call);
	}
	if (s->staged_is_obsolete)
		purge_staged(s, &call);
	mqtt_obsolete_forget(s);
}

void
mqtt_obsolete_forget(struct mqtt_session *s)
{
	buf_free(&s->obsolete_consumers);
	s->staged_is_obsolete = false;
}
