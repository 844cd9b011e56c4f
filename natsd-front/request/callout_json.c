#include "config.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "natsd-front/auth/connect_json.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/request/callout.h"
#include "natsd-front/tls/tls.h"

static void
text_member(struct json_out *j, const char *key, struct json_text t)
{
	json_kstr_oe(j, key, (struct str){ t.p, t.n });
}

static void
server_json(struct json_out *j, const struct settings *s, bool encrypted)
{
	json_key(j, "server_id");
	json_object_begin(j);
	json_kstr(j, "name", str_of(s->o.server_name));
	json_kstr(j, "host", str_of(s->o.bound_host));
	json_kstr(j, "id", str_of(s->o.server_id));
	json_kstr(j, "version", STR(NATS_VERSION));
	server_info_tags(j, &s->o);
	if (encrypted)
		json_kstr(j, "xkey", str_of(s->o.xkey));
	json_object_end(j);
}

static void
client_json(struct json_out *j, const struct conn *c, const struct connect_options *o)
{
	const struct login *sentinel = auth_jwt_login(c);
	char ip[CONN_IP_MAX];

	conn_client_ip(c, ip);
	json_key(j, "client_info");
	json_object_begin(j);
	json_kstr_oe(j, "host", str_of(ip));
	json_ku64(j, "id", c->cid);
	json_kstr_oe(j, "user", str_of(auth_shown(c)));
	text_member(j, "name", o->name);
	if (sentinel != NULL) {
		strs_write(j, "tags", sentinel->user.jwt.tags);
		json_kstr_oe(j, "name_tag", sentinel->user.jwt.name);
	}
	json_kstr(j, "kind", str_of(c->kind->name));
	json_kstr_oe(j, "type", str_of(conn_type_name(c)));
	json_kstr_oe(j, "mqtt_id", str_of(c->labels == NULL ? NULL : c->labels->client_id));
	if (o->sig.n > 0)
		json_kstr_oe(j, "nonce", auth_nonce(c));
	json_object_end(j);
}

static void
connect_json(struct json_out *j, const struct conn *c, const struct connect_options *o)
{
	const struct login *sentinel = auth_jwt_login(c);

	json_key(j, "connect_opts");
	json_object_begin(j);
	if (sentinel != NULL)
		json_kstr(j, "jwt", sentinel->user.jwt.token);
	else if ((conn_access_type(c) & (ACCESS_MQTT | ACCESS_MQTT_WS)) != 0 &&
	    jwt_is((struct str){ o->jwt.p, o->jwt.n }, JWT_USER))
		text_member(j, "jwt", o->jwt); /* its password */
	text_member(j, "nkey", o->nkey);
	text_member(j, "sig", o->sig);
	text_member(j, "auth_token", o->auth_token);
	text_member(j, "user", o->user);
	text_member(j, "pass", o->pass);
	text_member(j, "name", o->name);
	text_member(j, "lang", o->lang);
	text_member(j, "version", o->version);
	json_ki64(j, "protocol", o->protocol);
	json_object_end(j);
}

static void
certificate_json(struct json_out *j, const X509 *cert)
{
	BIO *out = BIO_new(BIO_s_mem());
	char *pem;
	long n;

	if (out != NULL && PEM_write_bio_X509(out, cert) == 1 && (n = BIO_get_mem_data(out, &pem)) > 0)
		json_str(j, (struct str){ pem, (size_t)n });
	else
		j->failed = true;
	BIO_free(out);
}

static void
tls_json(struct json_out *j, struct tls *tls, const struct tls_context *context)
{
	const X509 *leaf = tls_peer_cert(tls, context);
	const STACK_OF(X509) *chain = tls->path;

	json_key(j, "client_tls");
	json_object_begin(j);
	json_kstr(j, "version", str_of(tls_version(tls)));
	json_kstr(j, "cipher", str_of(tls_cipher(tls)));
	if (leaf != NULL) {
		json_key(j, "verified_chains");
		json_array_begin(j);
		json_array_begin(j);
		certificate_json(j, leaf); /* a resumed session has no more than this */
		for (int i = 1; i < sk_X509_num(chain); i++)
			certificate_json(j, sk_X509_value(chain, i));
		json_array_end(j);
		json_array_end(j);
	}
	json_object_end(j);
}

void
callout_describe(struct json_out *j, struct conn *c, bool encrypted)
{
	server_json(j, c->worker->settings, encrypted);
	client_json(j, c, auth_said(c));
	connect_json(j, c, auth_said(c));
	if ((c->flags & CONN_TLS_READY) != 0)
		tls_json(j, c->tls, conn_listener(c)->tls);
}
