#include "config.h"

#include "natsd-supervisor/config/mqtt_rules.h"

#include "natsd-supervisor/config/access_resolve.h"

void
mqtt_set_max_ack_pending(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (!loader_want(l, v, CONF_INT))
		return;
	if (option_in_bounds(r, v->integer))
		option_set_number(l->o, r, v->integer);
	else
		loader_error(l, "invalid value %lld, should in [0..65535] range", (long long)v->integer);
}

void
mqtt_set_obsolete(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	(void)r;
	loader_look(l, v);
	loader_warning(l, "invalid use of field \"" STR_FMT "\": consumer replicas setting ignored in "
	    "this server version", STR_ARG(l->key));
}

int
mqtt_check(const struct options *o, struct err *e)
{
	bool clustered = o->cluster_port != 0 || o->gateway_port != 0;

	if (o->mqtt_port == 0)
		return (0);
	if (clustered && o->server_name[0] == '\0')
		return (err_set(e, "mqtt requires server name to be explicitly set"));
	if (access_check_listener(o, LISTENER_MQTT, e) != 0)
		return (-1);
	if (o->mqtt_ack_wait < 0)
		return (err_set(e, "ack wait must be a positive value"));
	if (o->mqtt_js_api_timeout < 0)
		return (err_set(e, "JS API timeout must be a positive value"));
	if (!o->jetstream && !clustered && o->leaf_port == 0 && o->leaf.nremotes == 0)
		return (err_set(e, "mqtt requires JetStream to be enabled if running in standalone mode"));
	return (0);
}
