#include "config.h"

#include "natsd-front/event/client_event.h"

#include <stdio.h>

#include "common/message/account_table.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/event/event.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/base/cluster_name.h"

#define SUBJECT_MAX (ACCOUNT_NAME_MAX + 128) /* a server's id is shorter than that */
#define CONNECTED "io.nats.server.advisory.v1.client_connect"
#define DISCONNECTED "io.nats.server.advisory.v1.client_disconnect"

/* What its last CONNECT said may not be taken over yet. */
static struct str
label(const char *taken, const char *unread)
{
	return (unread != NULL ? str_of(unread) : taken != NULL ? str_of(taken) : STR_NONE);
}

static void
identity_json(struct json_out *j, const struct conn *c, struct str via)
{
	const struct conn_labels *l = c->labels;
	char ip[CONN_IP_MAX];

	conn_client_ip(c, ip);
	json_ktime(j, "start", (struct wall){ .ns = c->start_wall_ns }, true);
	json_kstr_oe(j, "host", str_of(ip));
	json_ku64_oe(j, "id", c->cid);
	json_kstr(j, "acc", str_of(c->account->name));
	json_kstr_oe(j, "svc", via);
	json_kstr_oe(j, "user", str_of(auth_shown(c)));
	json_kstr_oe(j, "name", label(l == NULL ? NULL : l->name, auth_unread_name(c)));
	json_kstr_oe(j, "lang", label(l == NULL ? NULL : l->lang, auth_unread_lang(c)));
	json_kstr_oe(j, "ver", label(l == NULL ? NULL : l->version, auth_unread_version(c)));
}

static void
claims_json(struct json_out *j, const struct conn *c, bool even_bearer, struct str name_tag)
{
	json_kstr_oe(j, "jwt", auth_jwt_token(c, even_bearer));
	json_kstr_oe(j, "issuer_key", str_of(auth_issuer(c)));
	json_kstr_oe(j, "name_tag", name_tag);
	if (auth_jwt_login(c) != NULL)
		strs_write(j, "tags", auth_jwt_login(c)->user.jwt.tags);
}

struct str
client_event_requester(const struct worker *w, const struct requester *r, struct buf *scratch)
{
	const struct options *o = &w->settings->o;
	const char *server = o->server_name[0] != '\0' ? o->server_name : o->server_id;
	const struct conn *c = r->conn;
	struct json_out j;

	scratch->len = 0;
	json_begin(&j, scratch, 0);
	json_object_begin(&j);
	if (c != NULL && r->details) {
		identity_json(&j, c, r->via);
	} else {
		json_kstr(&j, "acc", str_of((c != NULL ? c->account : r->account)->name));
		json_kstr_oe(&j, "svc", r->via);
	}
	json_ki64_oe(&j, "rtt", c != NULL ? c->rtt_ns : 0);
	if (r->details || r->server) {
		json_kstr(&j, "server", str_of(c != NULL && c->link != NULL ? c->link->name : server));
		json_kstr_oe(&j, "cluster", cluster_name(o));
		if (o->gateway_port != 0)
			cluster_neighbours_write(&j, "alts");
	}
	if (c != NULL && r->details) {
		claims_json(&j, c, false,
		    auth_jwt_login(c) == NULL ? STR_NONE : auth_jwt_login(c)->user.jwt.name);
		json_kstr(&j, "kind", str_of(c->kind->name));
		json_kstr_oe(&j, "client_type", str_of(conn_type_name(c)));
	}
	json_kstr_oe(&j, "reply", r->reply);
	json_object_end(&j);
	return (json_end(&j) == 0 ? buf_str(scratch) : STR_NONE);
}

static void
client_json(struct json_out *j, const struct conn *c, bool over, bool to_system)
{
	json_key(j, "client");
	json_object_begin(j);
	identity_json(j, c, STR_NONE);
	if (over) {
		json_ki64_oe(j, "rtt", c->rtt_ns);
		json_ktime(j, "stop", wall_now(), true);
	}
	claims_json(j, c, to_system, auth_jwt_account_tag(c));
	json_kstr(j, "kind", str_of(c->kind->name));
	json_kstr_oe(j, "client_type", str_of(conn_type_name(c)));
	json_kstr_oe(j, "client_id", str_of(c->labels == NULL ? NULL : c->labels->client_id));
	json_object_end(j);
}

static void
flow_json(struct json_out *j, const char *key, uint64_t msgs, uint64_t bytes)
{
	json_key(j, key);
	json_object_begin(j);
	json_ku64(j, "msgs", msgs);
	json_ku64(j, "bytes", bytes);
	json_object_end(j);
}

/* The account of an auth callout is told why that failed. */
static const char *
reason_for(const struct conn *c, const struct account *to)
{
	if (c->jwt != NULL && c->jwt->callout == to && c->jwt->refusal != NULL)
		return (c->jwt->refusal);
	return (reason_text((enum reason)c->reason));
}

/* In an account, if somebody listens there; the subject: "<head><name><tail>". */
static void
tell(struct conn *c, struct account *to, const char *head, const char *name, const char *tail)
{
	struct buf body = BUF_INIT(EVENT_MAX);
	bool over = c->state == CONN_CLOSING;
	struct worker *w = c->worker;
	char subject[SUBJECT_MAX];
	struct json_out j;

	snprintf(subject, sizeof(subject), "%s%s%s", head, name, tail);
	if (!own_msg_wanted(w, to, str_of(subject)))
		return;
	event_begin(&j, &body, w, over ? DISCONNECTED : CONNECTED);
	client_json(&j, c, over, to->id == ACCOUNT_SYSTEM);
	if (over) {
		flow_json(&j, "sent", c->in_msgs, c->in_bytes);
		flow_json(&j, "received", c->out_msgs, c->out_bytes);
		json_kstr(&j, "reason", str_of(reason_for(c, to)));
	}
	event_send(&j, w, to, subject);
}

void
client_event_connect(struct conn *c)
{
	tell(c, c->worker->shared->accounts.system, "$SYS.ACCOUNT.", c->account->name, ".CONNECT");
}

static bool
was_refused(const struct conn *c)
{
	return (c->reason == REASON_AUTH_FAILURE || c->reason == REASON_PROXY_NOT_TRUSTED ||
	    c->reason == REASON_PROXY_REQUIRED);
}

static struct account *
refusing_account(const struct conn *c)
{
	if (c->jwt != NULL && c->jwt->callout != NULL)
		return (c->jwt->callout);
	return (c->jwt != NULL && c->jwt->named != NULL ? c->jwt->named : c->account);
}

void
client_event_end(struct conn *c)
{
	struct account *system = c->worker->shared->accounts.system;

	if (was_refused(c)) {
		tell(c, system, "$SYS.SERVER.", c->worker->settings->o.server_id, ".CLIENT.AUTH.ERR");
		tell(c, refusing_account(c), "$SYS.ACCOUNT", "", ".CLIENT.AUTH.ERR");
	}
	tell(c, system, "$SYS.ACCOUNT.", c->account->name, ".DISCONNECT");
}
