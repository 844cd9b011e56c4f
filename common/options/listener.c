#include "config.h"

#include "common/options/listener.h"

#include "common/base/num.h"
#include "common/options/access.h"
#include "common/options/options.h"
#include "common/options/tls_options.h"

struct listener_options
options_listener(const struct options *o, enum listener_id id)
{
	const struct listener_options all[LISTENER_COUNT] = {
		[LISTENER_CLIENT] = { .name = "client", .host = o->host, .port = o->port,
		    .tls = o->tls, .access_type = ACCESS_STANDARD },
		[LISTENER_WEBSOCKET] = { .name = "websocket", .host = o->ws_host,
		    .port = o->ws_port, .tls = o->ws_tls, .access_type = ACCESS_WEBSOCKET,
		    .user = str_of(o->ws_user), .password = str_of(o->ws_password),
		    .token = str_of(o->ws_token), .no_auth_user = str_of(o->ws_no_auth_user),
		    .auth_timeout_ns = o->ws_auth_timeout,
		    .ping_interval_ns = o->ws_ping_interval },
		[LISTENER_MQTT] = { .name = "mqtt", .host = o->mqtt_host, .port = o->mqtt_port,
		    .tls = o->mqtt_tls, .access_type = ACCESS_MQTT, .user = str_of(o->mqtt_user),
		    .password = str_of(o->mqtt_password), .token = str_of(o->mqtt_token),
		    .no_auth_user = str_of(o->mqtt_no_auth_user),
		    .auth_timeout_ns = o->mqtt_auth_timeout },
		[LISTENER_ROUTE] = { .name = "cluster", .host = o->cluster_host,
		    .port = o->cluster_port, .tls = o->cluster_tls,
		    .ping_interval_ns = o->cluster_ping_interval },
		[LISTENER_LEAF] = { .name = "leafnodes", .host = o->leaf_host, .port = o->leaf_port,
		    .tls = o->leaf_tls, .access_type = ACCESS_LEAFNODE,
		    .auth_timeout_ns = o->leaf_auth_timeout },
		[LISTENER_GATEWAY] = { .name = "gateway", .host = o->gateway_host,
		    .port = o->gateway_port, .tls = o->gateway_tls,
		    .auth_timeout_ns = o->gateway_auth_timeout },
		[LISTENER_UNIX] = { .name = "unix_socket", .host = "",
		    .access_type = ACCESS_STANDARD },
	};

	return (all[id]);
}

bool
options_have_leaf_users(const struct options *o)
{
	return (o->leaf_user[0] != '\0' || o->leaf_nkey[0] != '\0' || o->leaf.nusers > 0);
}

unsigned
options_mapped_types(const struct options *o)
{
	/* MQTT over WebSocket follows the MQTT block, with the certificate of the WebSocket. */
	bool ws_has_certs = o->ws_port != 0 && o->ws_tls != NULL &&
	    (o->ws_tls->verify || o->ws_tls->verify_optional);
	unsigned types = 0;

	for (enum listener_id id = 0; id < LISTENER_COUNT; id++) {
		struct listener_options l = options_listener(o, id);

		if (l.tls != NULL && l.tls->map && (l.port != 0 || id == LISTENER_CLIENT))
			types |= l.access_type;
	}
	if ((types & ACCESS_MQTT) != 0 && ws_has_certs)
		types |= ACCESS_MQTT_WS;
	if (options_have_leaf_users(o))
		types &= ~(unsigned)ACCESS_LEAFNODE;
	if ((types & ACCESS_LEAFNODE) != 0 && ws_has_certs)
		types |= ACCESS_LEAFNODE_WS;
	return (types);
}

struct str
unix_users_find(const char *unix_users, uint32_t uid)
{
	char digits[20];
	struct str wanted = { digits, num_put_u64(digits, uid) };

	for (struct str rest = str_of(unix_users); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n');

		if (str_eq(str_cut(&line, '\t'), wanted))
			return (line);
	}
	return (STR_NONE);
}

bool
options_map_uids(const struct options *o)
{
	return (o->unix_path[0] != '\0' && o->callout_issuer[0] == '\0');
}

int64_t *
options_port_slot(struct options *o, enum listener_id id)
{
	int64_t *const all[LISTENER_TCP_COUNT] = { &o->port, &o->ws_port, &o->mqtt_port,
		&o->cluster_port, &o->leaf_port, &o->gateway_port };

	return (all[id]);
}

struct tls_options **
options_tls_slot(struct options *o, enum listener_id id)
{
	struct tls_options **const all[LISTENER_TCP_COUNT] = { &o->tls, &o->ws_tls, &o->mqtt_tls,
		&o->cluster_tls, &o->leaf_tls, &o->gateway_tls };

	return (all[id]);
}
