#include "config.h"

#include <stddef.h>

#include "natsd-front/auth/connect_json.h"

#define KEPT(is, kind) \
	{ .name = #is, .type = JSON_TYPE_##kind, .at = offsetof(struct connect_options, is) }
#define INFO(is, kind) { .name = #is, .type = JSON_TYPE_##kind, .at = JSON_NOT_KEPT }

static const struct json_field permission_fields[] = { INFO(allow, TEXTS), INFO(deny, TEXTS) };
static const struct json_record permission = JSON_RECORD("SubjectPermission", permission_fields);
#define PERMISSION(is) { .name = #is, .type = JSON_TYPE_RECORD, .at = JSON_NOT_KEPT, .record = &permission }

static const struct json_field connect_fields[] = {
	KEPT(verbose, BOOL), KEPT(pedantic, BOOL), KEPT(echo, BOOL),
	KEPT(tls_required, BOOL), KEPT(headers, BOOL), KEPT(no_responders, BOOL),
	KEPT(new_account, BOOL), KEPT(protocol, INT), KEPT(name, TEXT),
	KEPT(lang, TEXT), KEPT(version, TEXT), KEPT(account, TEXT),
	KEPT(user, TEXT), KEPT(pass, TEXT), KEPT(auth_token, TEXT),
	KEPT(jwt, TEXT), KEPT(nkey, TEXT), KEPT(sig, TEXT),
	KEPT(proxy_sig, TEXT),
	PERMISSION(import), PERMISSION(export),
	INFO(remote_account, TEXT),
};

static const struct json_field info_fields[] = {
	INFO(server_id, TEXT), INFO(server_name, TEXT), INFO(version, TEXT),
	INFO(proto, INT), INFO(git_commit, TEXT), INFO(go, TEXT),
	INFO(host, TEXT), INFO(port, INT), INFO(headers, BOOL),
	INFO(auth_required, BOOL), INFO(tls_required, BOOL), INFO(tls_verify, BOOL),
	INFO(tls_available, BOOL), INFO(max_payload, INT32), INFO(jetstream, BOOL),
	INFO(ip, TEXT), INFO(client_id, UINT64), INFO(client_ip, TEXT),
	INFO(nonce, TEXT), INFO(cluster, TEXT), INFO(cluster_dynamic, BOOL),
	INFO(domain, TEXT), INFO(connect_urls, TEXTS), INFO(ws_connect_urls, TEXTS),
	INFO(ldm, BOOL), INFO(compression, TEXT), INFO(connect_info, BOOL),
	INFO(remote_account, TEXT), INFO(acc_is_sys, BOOL), INFO(api_lvl, INT),
	PERMISSION(import), PERMISSION(export), INFO(lnoc, BOOL),
	INFO(lnocu, BOOL), INFO(ln, BOOL), INFO(info_on_connect, BOOL),
	INFO(route_pool_size, INT), INFO(route_pool_idx, INT),
	INFO(route_account, TEXT), INFO(route_acc_add_reqid, TEXT),
	INFO(gossip_mode, BYTE), INFO(gateway, TEXT), INFO(gateway_urls, TEXTS),
	INFO(gateway_url, TEXT), INFO(gateway_cmd, BYTE),
	INFO(gateway_cmd_payload, BYTES), INFO(gateway_nrp, BOOL),
	INFO(gateway_iom, BOOL), INFO(leafnode_urls, TEXTS), INFO(xkey, TEXT),
};

static const struct json_record connect_record = JSON_RECORD("ClientOpts", connect_fields);
static const struct json_record info_record = JSON_RECORD("Info", info_fields);

int
connect_json_read(struct str json, struct connect_options *o, char why[CONNECT_WHY_MAX])
{
	return (json_record_read(json, &connect_record, o, why));
}

int
connect_json_check_info(struct str json, char why[CONNECT_WHY_MAX])
{
	return (json_record_read(json, &info_record, NULL, why));
}

void
connect_options_free(struct connect_options *o)
{
	struct json_text *texts[] = { &o->name, &o->lang, &o->version, &o->account, &o->user,
		&o->pass, &o->auth_token, &o->jwt, &o->nkey, &o->sig, &o->proxy_sig };
	size_t i;

	for (i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		json_text_wipe(texts[i]);
	*o = (struct connect_options){ .verbose = false };
}
