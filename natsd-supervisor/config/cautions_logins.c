/* Finds the users whom natsd-front/auth/auth_decide.c admits on a TCP port by their name alone. */
#include "config.h"

#include <stdio.h>

#include "common/options/access.h"
#include "common/options/tls_options.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/cautions.h"

#define NAMES_BYTES 8192 /* half of a log line */

struct open_users {
	char names[NAMES_BYTES + QUOTE_TEXT_MAX + 2];
	size_t len;
	size_t unnamed; /* those for whom there was no room */
};

static void
add(struct open_users *open, struct str name)
{
	char quoted[QUOTE_TEXT_MAX];

	if (open->len > NAMES_BYTES)
		open->unnamed++;
	else
		open->len += (size_t)snprintf(open->names + open->len, sizeof(open->names) - open->len,
		    "%s%s", open->len > 0 ? ", " : "", quote(name, quoted));
}

static bool
maps_certificates(const struct listener_options *l)
{
	return (l->tls != NULL && l->tls->map);
}

/* ---- users of the server's list ---- */

/* The connection types that this listener checks against that list, and that can connect. */
static unsigned
served_types(const struct options *o, enum listener_id id)
{
	struct listener_options l = options_listener(o, id);
	bool websocket = o->ws_port != 0;

	if (l.port == 0 || maps_certificates(&l) || (id == LISTENER_LEAF && options_have_leaf_users(o)))
		return (0);
	if (websocket && id == LISTENER_MQTT)
		return (l.access_type | ACCESS_MQTT_WS);
	if (websocket && id == LISTENER_LEAF)
		return (l.access_type | ACCESS_LEAFNODE_WS);
	return (l.access_type);
}

static bool
allows(const struct access_user *u, unsigned types)
{
	return (types != 0 && (u->types == 0 || (u->types & types) != 0));
}

static bool
is_no_auth_user(const struct options *o, enum listener_id id, struct str name)
{
	struct str own = options_listener(o, id).no_auth_user;

	return (str_eq(name, own.n > 0 ? own : o->access->no_auth_user));
}

static bool
callout_decides(const struct options *o, enum listener_id id, struct str name, uint32_t account)
{
	if (o->callout_issuer[0] == '\0' || options_list_has(o->callout_users, name))
		return (false);
	return (account == 0 || o->callout_allowed[0] == '\0' || id == LISTENER_LEAF ||
	    options_list_has(o->callout_allowed, o->access->accounts[account].name));
}

static bool
is_open(const struct options *o, const struct access_user *u, bool maps_uids)
{
	bool guarded;

	if (u->nkey.n > 0 || u->password.n > 0 || u->proxy_required)
		return (false);
	guarded = maps_uids || allows(u, options_mapped_types(o));
	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++)
		if (allows(u, served_types(o, id)) && (!guarded || is_no_auth_user(o, id, u->name)) &&
		    !callout_decides(o, id, u->name, u->account))
			return (true);
	return (false);
}

bool
cautions_socket_would_guard(const struct options *o, const struct access_user *u)
{
	return (is_open(o, u, false) && !is_open(o, u, o->callout_issuer[0] == '\0'));
}

/* ---- users of one port ---- */

static void
add_single(struct open_users *open, struct str name, struct str password)
{
	if (name.n > 0 && password.n == 0)
		add(open, name);
}

static void
add_single_clients(struct open_users *open, const struct options *o)
{
	const struct access *a = o->access;

	if (a->proxy_required)
		return;
	if (!callout_decides(o, LISTENER_CLIENT, a->user, 0))
		add_single(open, a->user, a->password);
	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++) {
		struct listener_options l = options_listener(o, id);

		if (l.port != 0 && !callout_decides(o, id, l.user, 0))
			add_single(open, l.user, l.password);
	}
}

static void
add_servers(struct open_users *open, const struct options *o)
{
	struct listener_options route = options_listener(o, LISTENER_ROUTE);
	struct listener_options gateway = options_listener(o, LISTENER_GATEWAY);
	struct listener_options leaf = options_listener(o, LISTENER_LEAF);

	if (route.port != 0 && !maps_certificates(&route))
		add_single(open, str_of(o->cluster_user), str_of(o->cluster_password));
	if (gateway.port != 0 && !maps_certificates(&gateway))
		add_single(open, str_of(o->gateway_user), str_of(o->gateway_password));
	if (leaf.port != 0 && !o->leaf_proxy_required)
		add_single(open, str_of(o->leaf_user), str_of(o->leaf_password));
	for (uint32_t i = 0; i < o->leaf.nusers && leaf.port != 0 && !maps_certificates(&leaf); i++)
		if (!o->leaf.users[i].proxy_required)
			add_single(open, o->leaf.users[i].name, o->leaf.users[i].password);
}

void
cautions_logins(const struct options *o, caution_fn *tell)
{
	struct open_users open = { .len = 0 };
	char text[LOG_TEXT_MAX], more[40] = "";

	for (size_t i = 0; i < o->access->nusers; i++)
		if (is_open(o, &o->access->users[i], options_map_uids(o)))
			add(&open, o->access->users[i].name);
	add_single_clients(&open, o);
	add_servers(&open, o);
	if (open.len == 0)
		return;
	if (open.unnamed > 0)
		snprintf(more, sizeof(more), " and %zu more", open.unnamed);
	snprintf(text, sizeof(text), "These users can log in over the network by name alone: %s%s; "
	    "give each a password, or allowed_connection_types: IN_PROCESS if it is for the "
	    "Unix-domain socket", open.names, more);
	tell(text);
}
