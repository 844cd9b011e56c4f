#include "config.h"

#include "natsd-front/leaf/wire.h"

#include "common/json/json_in.h"
#include "common/json/json_out.h"
#include "common/text/header.h"

#define FIELD(key, kind) \
	{ .name = #key, .type = JSON_TYPE_##kind, .at = offsetof(struct leaf_connect, key) }

static const struct json_field fields[] = {
	FIELD(version, STR), FIELD(name, STR), FIELD(lang, STR), FIELD(cluster, STR),
	FIELD(domain, STR), FIELD(gateway, STR), FIELD(remote_account, STR),
	FIELD(compress_mode, STR), FIELD(deny_pub, STRS), FIELD(protocol, INT), FIELD(is_hub, BOOL),
	FIELD(headers, BOOL), FIELD(isolate, BOOL), FIELD(natsd_max_payload, INT), FIELD(server_id, STR),
	FIELD(natsd_trails, BOOL), FIELD(natsd_short_tickets, BOOL), FIELD(natsd_line_max, INT),
};
static const struct json_record record = JSON_RECORD("leafConnectInfo", fields);

int
leaf_connect_read(struct str json, struct leaf_connect *to, struct arena *arena,
    char why[JSON_RECORD_WHY_MAX])
{
	return (json_record_take(json, &record, to, arena, false, why));
}

/* Returns why a leaf node's cluster name is invalid, or NULL.  The name must be usable as a field
 * of protocol lines on routes, where "_" means no name. */
const char *
leaf_cluster_fault(struct str name)
{
	for (size_t i = 0; i < name.n; i++)
		if ((unsigned char)name.p[i] <= ' ')
			return ("cluster name cannot contain spaces");
	if (name.n > UINT8_MAX)
		return ("cluster name is too long");
	return (str_eq(name, STR("_")) ? "cluster name is reserved" : NULL);
}

static int
add_other_members(struct buf *out, struct str json)
{
	struct json_value object, value;
	char why[JSON_IN_WHY];
	struct str key;
	int rc = 0;

	if (json.n == 0 || json_in_check(json, why) != 0 ||
	    (object = json_in_value(json)).kind != JSON_OBJECT)
		return (0);
	for (size_t at = 0; json_in_next_member(&object, &at, &key, &value);)
		if (!json_in_key_is(key, "acc"))
			rc |= buf_addf(out, "," STR_FMT ":" STR_FMT, STR_ARG(key), STR_ARG(value.text));
	return (rc);
}

int
leaf_bind_request_info(struct buf *out, struct str headers, struct str account)
{
	struct buf info = BUF_INIT(out->max);
	struct json_out j;
	int rc;

	json_begin(&j, &info, 0);
	json_object_begin(&j);
	json_kstr(&j, "acc", account);
	rc = add_other_members(&info, header_get(headers, LEAF_REQUEST_INFO));
	json_object_end(&j);
	if ((rc |= json_end(&j)) == 0)
		rc = header_set(out, headers, LEAF_REQUEST_INFO, buf_str(&info));
	buf_free(&info);
	return (rc);
}
