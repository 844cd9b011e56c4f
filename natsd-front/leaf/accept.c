/* The handshake of a connection to our leaf port, or to /leafnode on the WebSocket port. */
#include "config.h"

#include "common/text/quote.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/pending_links.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/leaf/leaf.h"

/* ---- INFO ---- */

static struct json_out *
begin_info(struct leaf *l, struct link_line *line)
{
	const struct options *o = leaf_options(l);
	struct json_out *j = link_line_begin(line);
	const struct tls_options *tls = leaf_conn(l)->ws == NULL ? o->leaf_tls : NULL;

	json_kstr(j, "server_id", str_of(o->server_id));
	json_kstr(j, "server_name", str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
	json_kstr(j, "version", STR(NATS_VERSION));
	json_ku64(j, "proto", LINK_PROTOCOL_LEVEL);
	json_kstr(j, "go", STR(""));
	json_kstr(j, "host", str_of(l->all->host));
	json_ki64(j, "port", l->all->port);
	json_kbool(j, "headers", !o->no_header_support);
	json_kbool(j, "auth_required", true);
	json_kbool_oe(j, "tls_required", tls != NULL);
	json_kbool_oe(j, "tls_verify", tls != NULL && tls->verify);
	json_ki64(j, "max_payload", o->max_payload);
	json_kbool_oe(j, "jetstream", o->jetstream);
	json_kstr(j, "ip", str_of(l->all->address));
	json_ku64(j, "client_id", leaf_conn(l)->cid);
	if (o->cluster_port == 0 || !cluster_name_is_generated(o))
		json_kstr_oe(j, "cluster", cluster_name(o));
	json_kstr_oe(j, "domain", str_of(o->js_domain));
	json_ku64(j, "api_lvl", OPTIONS_API_LEVEL);
	json_kbool(j, "info_on_connect", true);
	json_kbool(j, "natsd_trails", true);
	json_kbool(j, "natsd_short_tickets", true);
	json_ki64(j, "natsd_line_max", leaf_conn(l)->parser.line_max);
	leaf_write_urls(l, j);
	return (j);
}

static void
send_challenge(struct leaf *l, enum compression offer)
{
	struct link_line line;
	struct json_out *j = begin_info(l, &line);

	json_kstr(j, "nonce", auth_nonce(leaf_conn(l)));
	if (offer != COMPRESSION_UNSUPPORTED && !conn_ws_deflates(leaf_conn(l)))
		json_kstr(j, "compression", str_of(compression_name(offer)));
	link_line_send(&line, leaf_link(l), "INFO");
}

static void
send_admission(struct leaf *l)
{
	const struct account *a = leaf_conn(l)->account;
	struct link_line line;
	struct json_out *j = begin_info(l, &line);

	json_kbool(j, "connect_info", true);
	json_kstr(j, "remote_account", str_of(a->name));
	json_kbool_oe(j, "acc_is_sys", a->id == ACCOUNT_SYSTEM);
	leaf_write_permissions(l, j);
	link_line_send(&line, leaf_link(l), "INFO");
}

void
leaf_send_urls(struct leaf *l)
{
	struct link_line line;

	if (leaf_own(l)->remote != NULL)
		return;
	(void)begin_info(l, &line);
	link_line_send(&line, leaf_link(l), "INFO");
}

void
leaf_greet(struct conn *c)
{
	struct leaf *l = leaf_new(c);
	enum compression offer;

	if (l == NULL)
		return;
	conn_log(c, LOG_LVL_INFO, "Leafnode connection created");
	offer = compression_mode(leaf_own_compression(l));
	c->parser.connect_only = true;
	c->parser.info_too = offer > COMPRESSION_OFF;
	send_challenge(l, offer);
}

/*
 * Handles the one INFO that a leaf node may send before CONNECT.  Only its compression mode is
 * used.
 */
void
leaf_on_peer_info(struct leaf *l, const struct link_info *info)
{
	const char *own = leaf_own_compression(l);

	leaf_conn(l)->parser.info_too = false;
	leaf_own(l)->compression = compression_agree(leaf_link(l), own, info->compression);
	if (leaf_own(l)->compression < COMPRESSION_UNCOMPRESSED || leaf_is_closing(l))
		return;
	compression_apply(leaf_link(l), own, leaf_own(l)->compression);
	send_challenge(l, leaf_own(l)->compression);
}

/* ---- CONNECT ---- */

void
leaf_on_connect(struct server_link *link, struct str json)
{
	struct leaf *l = (struct leaf *)link;
	struct connect_options login = { .verbose = false };
	char why[CONNECT_WHY_MAX] = "unexpected CONNECT";
	struct conn *c = link->conn;

	if (leaf_own(l)->phase != LEAF_CONNECT || connect_json_read(json, &login, why) != 0 ||
	    leaf_connect_read(json, &leaf_own(l)->greeting->connect, &leaf_own(l)->greeting->arena, why) != 0) {
		conn_log(c, LOG_LVL_ERROR, "%s", why);
		conn_close(c, REASON_PROTOCOL);
	} else if (auth_keep(c, &login) != 0) {
		conn_no_memory(c, REASON_READ_ERROR, "its credentials");
	} else if (leaf_save_handshake_json(l, json)) {
		leaf_own(l)->phase = LEAF_LOGIN;
		c->parser.connect_only = false;
		link_deadline(link, 0);
		if (auth_connect(c) == AUTH_DONE)
			leaf_logged_in(c);
	}
	connect_options_free(&login);
}

struct str
leaf_configured_account(const struct settings *s, const struct auth_user *u)
{
	struct str account = str_of(s->o.leaf_account);

	if (s->leaf_users == NULL && s->listeners[LISTENER_LEAF].auth.required)
		return (STR_NONE);
	if (s->leaf_users != NULL && s->o.leaf.nusers > 0)
		account = s->o.leaf.users[u - s->leaf_users->users].account;
	return (account.n != 0 ? account : STR("$G"));
}

/*
 * Binds the connection to the account that the leafnodes block gives it.  If the leaf node logged
 * in as an ordinary client user, that login has bound it already.
 */
static bool
bind_account(struct leaf *l)
{
	struct str account = leaf_configured_account(leaf_worker(l)->settings, leaf_conn(l)->user);

	return (account.n == 0 || leaf_bind(l, account));
}

static bool
check_peer(struct leaf *l, const struct leaf_connect *peer)
{
	const struct options *o = leaf_options(l);
	char quoted[QUOTE_TEXT_MAX];

	if (peer->lang.n != 0) {
		link_refuse(leaf_link(l), REASON_WRONG_PORT, "attempted to connect to leaf node port");
	} else if (peer->cluster.n != 0 && str_eq(peer->cluster, cluster_name(o))) {
		link_refuse(leaf_link(l), REASON_SAME_CLUSTER, LEAF_SAME_CLUSTER);
	} else if (peer->gateway.n != 0) {
		link_refuse(leaf_link(l), REASON_WRONG_GATEWAY,
		    "Rejecting connection from gateway %s on the leafnode port",
		    quote(peer->gateway, quoted));
	} else if (leaf_version(peer->version) < leaf_version(str_of(o->leaf_min_version))) {
		send_admission(l);
		link_refuse(leaf_link(l), REASON_MIN_VERSION, LEAF_TOO_OLD " %s",
		    quote(str_of(o->leaf_min_version), quoted));
	} else if (leaf_worker(l)->lame || leaf_worker(l)->stopping) {
		conn_close(leaf_conn(l), REASON_SHUTDOWN);
	}
	return (!leaf_is_closing(l));
}

static void
refuse_replaced(struct leaf *l)
{
	link_refuse(leaf_link(l), REASON_DUPLICATE_LEAF, "%s", reason_text(REASON_DUPLICATE_LEAF));
}

/*
 * Closes earlier connections of the same server and remote account.  True: one has not ended yet.
 */
static bool
replace_former(struct leaf *l)
{
	struct leaf_account *home = leaf_account_of(l);
	bool found = false;
	struct leaf *old;

	if (home == NULL || leaf_peer(l)->name[0] == '\0' || leaf_public(l)->remote_account == NULL)
		return (false);
	LIST_FOREACH(old, &leaf_roster(home)->leaves, in_account) {
		if (leaf_public(old)->is_dialled || strcmp(leaf_peer(old)->name, leaf_peer(l)->name) != 0 ||
		    strcmp(leaf_peer(old)->cluster, leaf_peer(l)->cluster) != 0 ||
		    !str_eq(str_of(leaf_public(old)->remote_account), str_of(leaf_public(l)->remote_account)))
			continue;
		found = true;
		if (leaf_post(old)->verdict == NULL)
			conn_log(leaf_conn(l), LOG_LVL_WARN, "Replacing connection from same server");
		leaf_dismiss(old, leaf_worker(l), refuse_replaced);
	}
	return (found);
}

/*
 * Establishes the connection, once any earlier connection of the same server has ended, perhaps on
 * another worker.  Waiting keeps the messages in order, and keeps the earlier connection's
 * subscriptions from being mistaken for a loop.
 */
void
leaf_admit(struct leaf *l)
{
	struct conn *c = leaf_conn(l);

	links_lock(l->all->links);
	if (replace_former(l)) {
		leaf_own(l)->phase = LEAF_AWAIT_PREVIOUS;
		conn_pause(c, CONN_PAUSE_SESSION, (struct mono){ 0 });
		link_deadline(leaf_link(l), NS_PER_MS);
	} else if (leaf_within_limit(l) && leaf_permit_accepted(l)) {
		if (c->worker->settings->leaf_users == NULL)
			client_event_connect(c);
		send_admission(l);
		leaf_establish(l);
		conn_resume(c, CONN_PAUSE_SESSION);
	}
	links_unlock(l->all->links);
}

bool
leaf_take_connect(struct leaf *l)
{
	const struct leaf_connect *peer = &leaf_own(l)->greeting->connect;

	if (!bind_account(l) || !leaf_take_names(l, peer->name, peer->cluster) ||
	    !leaf_take_remote_account(l, peer->remote_account) || !check_peer(l, peer))
		return (false);
	leaf_take_abilities(l, peer->headers, peer->protocol);
	leaf_peer_to_change(l)->source = peer->is_hub ? INTEREST_HUB : INTEREST_LEAF;
	leaf_peer_to_change(l)->isolated = peer->isolate || leaf_options(l)->leaf_isolate;
	leaf_own(l)->peer_max_payload = peer->natsd_max_payload;
	leaf_own(l)->peer_takes_large = peer->natsd_max_payload > 0;
	leaf_own(l)->takes_short_tickets = peer->natsd_short_tickets;
	leaf_own(l)->peer_line_max = peer->natsd_line_max;
	if (peer->natsd_trails)
		(void)name_hash(peer->server_id, leaf_peer_to_change(l)->stop);
	leaf_own(l)->greeting->domain = peer->domain;
	if (leaf_own(l)->compression == COMPRESSION_UNSUPPORTED && str_eq(peer->compress_mode, STR("off")))
		leaf_own(l)->compression = COMPRESSION_OFF;
	return (true);
}

void
leaf_logged_in(struct conn *c)
{
	pending_links_remove(c);
	auth_settle(c);
	if (leaf_take_connect(leaf_of(c)))
		leaf_admit(leaf_of(c));
}
