#include "config.h"

#include "natsd-front/base/server_info.h"

#include <string.h>
#include "common/message/capability.h"
#include "natsd-front/base/cluster_name.h"

/* "a\nb" as a list. */
void
server_info_list(struct json_out *j, const char *key, const char *lines)
{
	struct str rest = str_of(lines), line;
	const char *end;

	if (rest.n == 0)
		return;
	json_key(j, key);
	json_array_begin(j);
	while (rest.n > 0) {
		end = memchr(rest.p, '\n', rest.n);
		line = rest;
		if (end != NULL)
			line.n = (size_t)(end - rest.p);
		json_str(j, line);
		rest.p += line.n + (end != NULL);
		rest.n -= line.n + (end != NULL);
	}
	json_array_end(j);
}

void
server_info_tags(struct json_out *j, const struct options *o)
{
	server_info_list(j, "tags", o->server_tags);
}

void
server_info_metadata(struct json_out *j, const struct options *o)
{
	const char *lines = o->server_metadata, *line, *tab, *end;
	char key[256];
	size_t n;

	if (lines[0] == '\0')
		return;
	json_key(j, "metadata");
	json_object_begin(j);
	for (line = lines; *line != '\0'; line = *end == '\n' ? end + 1 : end) {
		end = strchrnul(line, '\n');
		tab = memchr(line, '\t', (size_t)(end - line));
		n = tab == NULL ? 0 : (size_t)(tab - line);
		if (tab == NULL || n >= sizeof(key))
			continue;
		memcpy(key, line, n);
		key[n] = '\0';
		json_kstr(j, key, (struct str){ .p = tab + 1, .n = (size_t)(end - tab - 1) });
	}
	json_object_end(j);
}

void
server_info_features(struct json_out *j, const struct options *o)
{
	json_key(j, "feature_flags");
	json_object_begin(j);
	json_kbool(j, "js_ack_fc_v2", o->js_ack_fc_v2);
	json_kbool(j, "js_api_reply_v2", o->js_api_reply_v2);
	json_kbool(j, "js_raft_delete_range", o->js_raft_delete_range);
	json_kbool(j, "js_snapshot_sources", o->js_snapshot_sources);
	json_object_end(j);
}

void
server_info(struct json_out *j, const struct options *o)
{
	json_key(j, "server");
	server_info_value(j, o);
}

void
server_info_value(struct json_out *j, const struct options *o)
{
	json_object_begin(j);
	json_kstr(j, "name", str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
	json_kstr(j, "host", str_of(o->host));
	json_kstr(j, "id", str_of(o->server_id));
	json_kstr_oe(j, "cluster", cluster_name(o));
	json_kstr_oe(j, "domain", str_of(o->js_domain));
	json_kstr(j, "ver", STR(NATS_VERSION));
	server_info_tags(j, o);
	server_info_metadata(j, o);
	server_info_features(j, o);
	json_kbool(j, "jetstream", o->jetstream);
	json_ku64(j, "flags", o->jetstream ? CAPABLE_OF_ALL : 0);
	json_ku64(j, "seq", 0);
	json_ktime(j, "time", wall_now(), false);
	json_object_end(j);
}

/* No text from outside can imitate the pattern, since quotes in JSON strings are escaped. */
int
server_info_number(struct buf *out, struct str json, uint64_t seq)
{
	static const char open[] = ",\"seq\":0,\"time\":";
	const char *at = memmem(json.p, json.n, open, strlen(open));

	if (at == NULL)
		return (buf_add_str(out, json));
	if (buf_add(out, json.p, (size_t)(at - json.p)) != 0 ||
	    buf_addf(out, ",\"seq\":%llu,\"time\":", (unsigned long long)seq) != 0)
		return (-1);
	at += strlen(open);
	return (buf_add(out, at, (size_t)(json.p + json.n - at)));
}
