#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/json/json_out.h"
#include "common/options/tls_options.h"
#include "natsd-front/client/client.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/auth/auth_table.h"
#include "natsd-front/client/info.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/base/cluster_name.h"

static void
info_fill_tls(struct json_out *j, const struct conn *c, enum info_kind kind)
{
	const struct options *o = &c->worker->settings->o;
	bool first = kind == INFO_FIRST && (c->flags & CONN_TLS_FIRST) != 0;
	bool tls = conn_listener(c)->tls != NULL;

	json_kbool_oe(j, "tls_required", tls && (!o->allow_non_tls || first || c->ws != NULL));
	json_kbool_oe(j, "tls_verify", c->listener != LISTENER_UNIX && o->tls != NULL && o->tls->verify);
	json_kbool_oe(j, "tls_available", tls && (o->allow_non_tls || c->ws != NULL));
}

/* What differs from client to client, in the middle. */
static void
info_fill_conn(struct json_out *j, const struct conn *c, enum info_kind kind)
{
	const struct auth_table *auth = &conn_listener(c)->auth;
	char ip[CONN_IP_MAX];

	conn_client_ip(c, ip);
	json_kbool_oe(j, "auth_required",
	    kind == INFO_FIRST ? auth->says_required : auth->required);
	info_fill_tls(j, c, kind);
	json_ki64(j, "max_payload", c->max_payload);
	json_kbool_oe(j, "jetstream", c->worker->settings->o.jetstream);
	json_ku64(j, "client_id", c->cid);
	/* Before its header is read it would be the proxy's. */
	if (!c->worker->settings->o.proxy_protocol || c->state != CONN_OPENING || c->tls != NULL ||
	    c->ws != NULL)
		json_kstr_oe(j, "client_ip", str_of(ip));
	if (kind == INFO_FIRST)
		json_kstr_oe(j, "nonce", auth_nonce(c));
	json_kstr_oe(j, "cluster", cluster_name(&c->worker->settings->o));
	json_kbool_oe(j, "cluster_dynamic", cluster_name_is_generated(&c->worker->settings->o));
	json_kstr_oe(j, "domain", str_of(c->worker->settings->o.js_domain));
	cluster_write_urls(c->worker->shared->cluster, j, "connect_urls",
	    (enum listener_id)c->listener,
	    kind != INFO_LAME_DUCK);
	if (kind == INFO_LAME_DUCK)
		json_kbool(j, "ldm", true);
	if (kind == INFO_CONNECTED) {
		json_kbool(j, "connect_info", true);
		json_kstr(j, "remote_account", str_of(c->account->name));
		json_kbool_oe(j, "acc_is_sys", c->account->id == ACCOUNT_SYSTEM);
	}
}

bool
info_takes_lame(const struct conn *c)
{
	return (c->state == CONN_OPEN && c->protocol >= 1 && (c->flags & CONN_FIRST_PONG) != 0);
}

void
info_send(struct conn *c, enum info_kind kind)
{
	const struct settings *s = c->worker->settings;
	struct buf b = BUF_INIT(SETTINGS_INFO_MAX);
	struct json_out j;

	json_begin(&j, &b, 0);
	json_object_begin(&j);
	info_fill_conn(&j, c, kind);
	json_object_end(&j);
	if (json_end(&j) == 0 && b.len >= 2) {
		conn_put(c, "INFO {", 6);
		conn_put(c, conn_listener(c)->info_head, strlen(conn_listener(c)->info_head));
		conn_put(c, ",", 1);
		conn_put(c, b.data + 1, b.len - 2);
		conn_put(c, ",", 1);
		conn_put(c, s->info_tail, strlen(s->info_tail));
		conn_put(c, "} \r\n", 4);
	} else {
		conn_no_memory(c, REASON_WRITE_ERROR, "its INFO");
	}
	buf_free(&b);
}

void
info_send_update(struct conn *c)
{
	if (c->kind == &client_kind && info_takes_lame(c))
		info_send(c, INFO_UPDATE);
}
