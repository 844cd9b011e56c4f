#include "config.h"

#include "natsd-front/link/link.h"

#define JSON_MAX ((size_t)1 << 20)

static const struct json_field subjects_fields[] = {
	{ .name = "allow", .type = JSON_TYPE_STRS, .at = offsetof(struct link_subjects, allow),
	    .omit = true },
	{ .name = "deny", .type = JSON_TYPE_STRS, .at = offsetof(struct link_subjects, deny),
	    .omit = true },
};
const struct json_record link_subjects_record =
    JSON_RECORD_OF("SubjectPermission", subjects_fields, struct link_subjects);

#define KEY(key, kind) .name = #key, .type = JSON_TYPE_##kind, .at = offsetof(struct link_info, key)
static const struct json_field fields[] = {
	{ KEY(server_id, STR) },
	{ KEY(server_name, STR) },
	{ KEY(version, STR) },
	{ KEY(host, STR) },
	{ KEY(ip, STR) },
	{ KEY(nonce, STR) },
	{ KEY(cluster, STR) },
	{ KEY(go, STR) },
	{ KEY(domain, STR) },
	{ KEY(compression, STR) },
	{ KEY(route_account, STR) },
	{ KEY(route_acc_add_reqid, STR) },
	{ KEY(remote_account, STR) },
	{ KEY(gateway, STR) },
	{ KEY(gateway_url, STR) },
	{ KEY(gateway_cmd_payload, STR) },
	{ KEY(name, STR) },
	{ KEY(user, STR) },
	{ KEY(pass, STR) },
	{ KEY(lang, STR) },
	{ KEY(connect_urls, STRS) },
	{ KEY(ws_connect_urls, STRS) },
	{ KEY(gateway_urls, STRS) },
	{ KEY(leafnode_urls, STRS) },
	{ KEY(proto, INT) },
	{ KEY(port, INT) },
	{ KEY(max_payload, INT) },
	{ KEY(api_lvl, INT) },
	{ KEY(route_pool_size, INT) },
	{ KEY(route_pool_idx, INT) },
	{ KEY(gossip_mode, INT) },
	{ KEY(gateway_cmd, INT) },
	{ KEY(client_id, UINT64) },
	{ KEY(headers, BOOL) },
	{ KEY(auth_required, BOOL) },
	{ KEY(tls_required, BOOL) },
	{ KEY(tls_verify, BOOL) },
	{ KEY(jetstream, BOOL) },
	{ KEY(cluster_dynamic, BOOL) },
	{ KEY(ldm, BOOL) },
	{ KEY(lnoc, BOOL) },
	{ KEY(lnocu, BOOL) },
	{ KEY(ln, BOOL) },
	{ KEY(gateway_nrp, BOOL) },
	{ KEY(gateway_iom, BOOL) },
	{ KEY(connect_info, BOOL) },
	{ KEY(info_on_connect, BOOL) },
	{ KEY(acc_is_sys, BOOL) },
	{ KEY(natsd_trails, BOOL) },
	{ KEY(natsd_short_tickets, BOOL) },
	{ KEY(natsd_line_max, INT) },
	{ KEY(import, RECORD), .record = &link_subjects_record },
	{ KEY(export, RECORD), .record = &link_subjects_record },
};
static const struct json_record record = JSON_RECORD("Info", fields);

int
link_parse_info(struct str json, struct link_info *info, struct arena *arena, char why[JSON_RECORD_WHY_MAX])
{
	const struct str empty = STR("");

	*info = (struct link_info){ .json = json };
	for (size_t i = 0; i < record.n; i++)
		if (fields[i].type == JSON_TYPE_STR)
			memcpy((char *)info + fields[i].at, &empty, sizeof(empty));
	return (json_record_take(json, &record, info, arena, false, why));
}

void
link_read_info(struct server_link *l, struct str json,
    void (*take)(struct server_link *, const struct link_info *))
{
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct link_info info;

	if (link_parse_info(json, &info, &arena, why) == 0) {
		take(l, &info);
	} else {
		conn_log(l->conn, LOG_LVL_ERROR, "%s", why);
		conn_close(l->conn, REASON_PROTOCOL);
	}
	arena_free(&arena);
}

struct json_out *
link_line_begin(struct link_line *line)
{
	line->text = BUF_INIT(JSON_MAX);
	json_begin(&line->j, &line->text, 0);
	json_object_begin(&line->j);
	return (&line->j);
}

struct str
link_line_end(struct link_line *line)
{
	json_object_end(&line->j);
	return (json_end(&line->j) == 0 ? buf_str(&line->text) : STR_NONE);
}

void
link_line_send(struct link_line *line, struct server_link *to, const char *verb)
{
	if (link_line_end(line).n == 0)
		conn_no_memory(to->conn, REASON_WRITE_ERROR, verb);
	link_put(to, str_of(verb));
	link_put(to, STR(" "));
	link_put(to, buf_str(&line->text));
	link_put(to, STR("\r\n"));
	buf_free(&line->text);
}
