#include "config.h"

#include "natsd-front/mqtt/core/domain.h"

struct str
mqtt_api_domain(const struct mqtt_tenant *t)
{
	struct str domain = options_default_domain(mqtt_options(t), str_of(t->name));

	return (domain.n > 0 ? domain : str_of(mqtt_options(t)->mqtt_js_domain));
}

struct str
mqtt_sessions_domain(const struct mqtt_tenant *t)
{
	struct str domain = mqtt_api_domain(t);

	/* An empty entry in default_js_domain stands for a JetStream without a domain. */
	if (domain.n > 0 ||
	    options_default_domain(mqtt_options(t), str_of(t->name)).p != NULL)
		return (domain);
	return (str_of(mqtt_options(t)->js_domain));
}

struct str
mqtt_acks_domain(const struct mqtt_tenant *t)
{
	return (t->domain != NULL ? str_of(t->domain) : mqtt_sessions_domain(t));
}

bool
mqtt_domain_is_certain(struct mqtt_tenant *t)
{
	const struct str probe = STR("$JS.API.STREAM.INFO.$MQTT_msgs");

	return (mqtt_api_domain(t).n > 0 ||
	    ((mqtt_options(t)->jetstream || mqtt_options(t)->js_domain[0] != '\0') &&
		str_eq(mqtt_tenant_map(t, probe), probe)));
}

bool
mqtt_streams_are_local(struct mqtt_tenant *t)
{
	const struct options *o = mqtt_options(t);

	return (o->jetstream && str_eq(mqtt_sessions_domain(t), str_of(o->js_domain)) &&
	    mqtt_domain_is_certain(t));
}
