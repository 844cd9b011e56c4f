/* The handshake of a dialled leaf connection, from the other server's first INFO on. */
#include "config.h"

#include "common/crypto/nkey.h"
#include "common/text/base64.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/leaf/leaf.h"

/*
 * Time for the dialled server to accept our CONNECT.  It may have to ask a resolver or an auth
 * callout.
 */
#define ADMISSION_NS (10 * NS_PER_S)

/* ---- the end of the handshake ---- */

/*
 * Whether the upstream server's cluster is also connected as a leaf node of ours, in the same
 * account.
 */
static bool
closes_a_loop(struct leaf *l)
{
	const struct leaf_account *home = leaf_account_of(l);
	const struct leaf *other;

	if (home == NULL || leaf_peer(l)->cluster[0] == '\0' || !leaf_is_spoke(l))
		return (false);
	LIST_FOREACH(other, &leaf_roster(home)->leaves, in_account)
		if (!leaf_is_spoke(other) && strcmp(leaf_peer(other)->cluster, leaf_peer(l)->cluster) == 0)
			return (true);
	return (false);
}

static void
establish(struct leaf *l, const struct link_info *info)
{
	if (!leaf_within_limit(l) || !leaf_permit_dialled(l, info))
		return;
	if (closes_a_loop(l)) {
		leaf_loop_detected(l);
		return;
	}
	client_event_connect(leaf_conn(l));
	leaf_establish(l);
}

bool
leaf_take_remote(struct leaf *l, struct str remote_account)
{
	const struct leaf_remote *config = leaf_own(l)->remote->config;

	leaf_peer_to_change(l)->source = config->hub ? INTEREST_LEAF : INTEREST_HUB;
	leaf_peer_to_change(l)->isolated = config->isolate || leaf_options(l)->leaf_isolate;
	return (leaf_bind(l, config->account) && leaf_take_remote_account(l, remote_account));
}

static void
on_admission(struct leaf *l, const struct link_info *info)
{
	leaf_own(l)->peer_max_payload = info->max_payload;
	/* Only natsd accepts oversized messages, and it sends an empty Go version. */
	leaf_own(l)->peer_takes_large = info->go.n == 0;
	leaf_own(l)->takes_short_tickets = info->natsd_short_tickets;
	leaf_own(l)->peer_line_max = info->natsd_line_max;
	if (info->natsd_trails)
		(void)name_hash(info->server_id, leaf_peer_to_change(l)->stop);
	if (!leaf_take_remote(l, info->remote_account))
		return;
	links_lock(l->all->links);
	establish(l, info);
	links_unlock(l->all->links);
}

/* ---- CONNECT ---- */

static void
write_signature(struct json_out *j, const struct remote *r, struct str nonce)
{
	uint8_t seed[NKEY_KEY_BYTES], key[NKEY_KEY_BYTES], sig[NKEY_SIG_BYTES];
	char public[NKEY_PUBLIC_TEXT], text[BASE64_URL_TEXT(NKEY_SIG_BYTES)];
	struct str jwt, seed_text;
	enum nkey_kind kind;

	remote_login(r, &jwt, &seed_text);
	if (nkey_decode_seed(seed_text, &kind, seed) == 0 && nkey_public(seed, key) == 0 &&
	    nkey_sign(seed, nonce, sig) == 0) {
		nkey_encode(public, kind, key);
		base64_encode_url(sig, sizeof(sig), text);
		if (jwt.n != 0)
			json_kstr(j, "jwt", jwt);
		else
			json_kstr(j, "nkey", str_of(public));
		json_kstr(j, "sig", str_of(text));
	}
	explicit_bzero(seed, sizeof(seed));
}

static void
send_connect(struct leaf *l)
{
	const struct options *o = leaf_options(l);
	const struct remote *r = leaf_own(l)->remote;
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	json_kstr(j, "version", STR(NATS_VERSION));
	write_signature(j, r, leaf_own(l)->greeting->nonce);
	json_kstr_oe(j, "user", str_of(r->url.user));
	json_kstr_oe(j, "pass", str_of(r->url.password));
	if (r->url.password[0] == '\0')
		json_kstr_oe(j, "auth_token", str_of(r->url.user));
	json_kstr(j, "server_id", str_of(o->server_id));
	json_kstr_oe(j, "domain", str_of(o->js_domain));
	json_kstr(j, "name", str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
	json_kbool_oe(j, "is_hub", r->config->hub);
	json_kstr_oe(j, "cluster", cluster_name(o));
	json_kbool_oe(j, "headers", !o->no_header_support);
	json_kbool_oe(j, "jetstream", leaf_conn(l)->limits->said->jetstream.enabled);
	server_info_list(j, "deny_pub", r->config->deny_imports.p);
	json_kbool_oe(j, "isolate", r->config->request_isolation);
	json_kstr(j, "compress_mode",
	    str_of(compression_name(compression_in_use(leaf_link(l), leaf_own(l)->compression))));
	json_kstr(j, "remote_account", r->config->account);
	json_ku64(j, "protocol", LINK_PROTOCOL_LEVEL);
	json_ki64(j, "natsd_max_payload", o->max_payload);
	json_kbool(j, "natsd_trails", true);
	json_kbool(j, "natsd_short_tickets", true);
	json_ki64(j, "natsd_line_max", leaf_conn(l)->parser.line_max);
	link_line_send(&line, leaf_link(l), "CONNECT");
}

static void
log_in(struct leaf *l)
{
	if (!leaf_bind(l, leaf_own(l)->remote->config->account))
		return;
	send_connect(l);
	leaf_own(l)->phase = LEAF_ADMISSION;
	if (!leaf_own(l)->greeting->info_on_connect)
		on_admission(l, &(struct link_info){ .connect_info = true });
}

/* ---- INFO ---- */

void
leaf_answer_first_info(struct leaf *l)
{
	const char *own = leaf_own_compression(l);
	struct link_line line;
	struct json_out *j;

	link_deadline(leaf_link(l), ADMISSION_NS);
	leaf_own(l)->compression = conn_ws_deflates(leaf_conn(l))
	    ? COMPRESSION_OFF : compression_agree(leaf_link(l), own, leaf_own(l)->greeting->compression);
	if (leaf_own(l)->compression < COMPRESSION_UNCOMPRESSED) {
		log_in(l);
		return;
	}
	j = link_line_begin(&line);
	json_ku64(j, "client_id", leaf_conn(l)->cid);
	json_kstr(j, "compression", str_of(compression_name(leaf_own(l)->compression)));
	link_line_send(&line, leaf_link(l), "INFO");
	compression_apply(leaf_link(l), own, leaf_own(l)->compression);
	leaf_own(l)->phase = LEAF_COMPRESSED_INFO;
}

/*
 * Whether TLS must be started now, after the dialled server's INFO.  Once a remote has asked for
 * TLS, later connections never send it a login without TLS.
 */
static bool
needs_tls(struct leaf *l, const struct link_info *info)
{
	struct remote *r = leaf_own(l)->remote;

	if (leaf_own(l)->greeting->encrypted || leaf_conn(l)->ws != NULL)
		return (false);
	r->tls_required |= info->tls_required;
	return (r->tls_required || r->config->tls != NULL ||
	    str_eq(remote_url_parts(r).scheme, STR("tls")));
}

static void
on_first_info(struct leaf *l, const struct link_info *info)
{
	const struct leaf_remote *config = leaf_own(l)->remote->config;
	struct leaf_greeting *g = leaf_own(l)->greeting;
	struct conn *c = leaf_conn(l);

	if (info->client_id == 0 || (!info->info_on_connect && info->leafnode_urls.n == 0)) {
		conn_log(c, LOG_LVL_ERROR, "attempted to connect to wrong port");
		conn_close(c, REASON_WRONG_PORT);
		return;
	}
	if (!leaf_take_names(l, info->server_name.n != 0 ? info->server_name : info->server_id,
		info->cluster))
		return;
	leaf_take_abilities(l, info->headers, info->proto);
	g->nonce = arena_str(&g->arena, info->nonce);
	g->compression = arena_str(&g->arena, info->compression);
	g->domain = arena_str(&g->arena, info->domain);
	g->info_on_connect = info->info_on_connect;
	if (!needs_tls(l, info)) {
		remote_discover(leaf_own(l)->remote, info);
		leaf_answer_first_info(l);
	} else if (config->proxy_url.n != 0 && config->tls == NULL) {
		conn_log(c, LOG_LVL_ERROR, "TLS configuration mismatch: Hub requires TLS, and a remote "
					   "behind a proxy needs a tls block for that");
		conn_close(c, REASON_TLS_HANDSHAKE);
	} else {
		leaf_start_tls(l, LEAF_LATE_TLS);
	}
}

/*
 * Handles an INFO from the server that we have dialled, according to the phase of the handshake.
 * Addresses in an INFO that precedes TLS are not trusted.
 */
void
leaf_on_hub_info(struct leaf *l, const struct link_info *info)
{
	if (leaf_own(l)->phase == LEAF_FIRST_INFO) {
		on_first_info(l, info);
		return;
	}
	remote_discover(leaf_own(l)->remote, info);
	if (leaf_own(l)->phase == LEAF_COMPRESSED_INFO)
		log_in(l);
	else if (leaf_own(l)->phase == LEAF_ADMISSION && (info->connect_info || info->remote_account.n != 0))
		on_admission(l, info);
	else if (leaf_own(l)->phase == LEAF_ESTABLISHED && (info->import != NULL || info->export != NULL))
		leaf_update_permissions(l, info);
}
