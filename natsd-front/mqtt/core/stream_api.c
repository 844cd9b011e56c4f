#include "config.h"

#include "natsd-front/mqtt/core/stream_api.h"

void
mqtt_get_last(struct mqtt_tenant *t, const char *stream, struct str prefix, struct str subject,
    const struct mqtt_call *call)
{
	json_kstr(mqtt_object_begin(t), "last_by_subj", mqtt_join(t, prefix, subject));
	mqtt_api(t, "STREAM.MSG.GET.", stream, mqtt_object_end(t), call);
}

void
mqtt_get_next(struct mqtt_tenant *t, const char *stream, const char *filter, uint64_t from_seq,
    const struct mqtt_call *call)
{
	struct json_out *j = mqtt_object_begin(t);

	json_ku64(j, "seq", from_seq);
	json_kstr(j, "next_by_subj", str_of(filter));
	mqtt_api(t, "STREAM.MSG.GET.", stream, mqtt_object_end(t), call);
}

void
mqtt_purge(struct mqtt_tenant *t, const char *stream, struct str filter, const struct mqtt_call *call)
{
	json_kstr(mqtt_object_begin(t), "filter", filter);
	mqtt_api(t, MQTT_PURGE, stream, mqtt_object_end(t), call);
}

void
mqtt_delete(struct mqtt_tenant *t, const char *stream, uint64_t seq, const struct mqtt_call *call)
{
	struct json_out *j = mqtt_object_begin(t);

	json_ku64(j, "seq", seq);
	json_kbool(j, "no_erase", true);
	mqtt_api(t, "STREAM.MSG.DELETE.", stream, mqtt_object_end(t), call);
}
