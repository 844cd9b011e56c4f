/*
 * API requests about an account.
 */
#include "config.h"

#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_level.h"

static void
write_usage(struct json_out *j, struct account_figures f, const struct access_limits *limits)
{
	json_ku64(j, "memory", f.used[STORAGE_MEMORY]);
	json_ku64(j, "storage", f.used[STORAGE_FILE]);
	json_ku64(j, "reserved_memory", f.reserved[STORAGE_MEMORY]);
	json_ku64(j, "reserved_storage", f.reserved[STORAGE_FILE]);
	json_ku64(j, "streams", f.streams);
	json_ku64(j, "consumers", f.consumers);
	json_key(j, "limits");
	json_object_begin(j);
	json_ki64(j, "max_memory", limits->max_memory);
	json_ki64(j, "max_storage", limits->max_store);
	json_ki64(j, "max_streams", limits->max_streams);
	json_ki64(j, "max_consumers", limits->max_consumers);
	json_ki64(j, "max_ack_pending", limits->max_ack_pending);
	json_ki64(j, "memory_max_stream_bytes", limits->memory_max_stream_bytes);
	json_ki64(j, "storage_max_stream_bytes", limits->store_max_stream_bytes);
	json_kbool(j, "max_bytes_required", limits->max_bytes_required);
	json_object_end(j);
}

static void
write_tiers(const struct api_call *c)
{
	struct js_account *a = c->account;
	struct json_out *j = c->j;

	json_key(j, "tiers");
	json_object_begin(j);
	for (unsigned tier = 1; tier < JS_TIERS; tier++) {
		if (!js_account_limits(a, tier)->exists)
			continue;
		json_key(j, (const char[]){ 'R', (char)('0' + tier), '\0' });
		json_object_begin(j);
		write_usage(j, c->directory->figures(a, tier), js_account_limits(a, tier));
		json_object_end(j);
	}
	json_object_end(j);
}

int
api_account_info(struct api_call *c)
{
	static const struct access_limits in_tiers;
	struct js_account *a = c->account;
	struct json_out *j = c->j;
	struct account_figures all = c->directory->figures(a, 0);

	write_usage(j, all, a->limits.tiered ? &in_tiers : js_account_limits(a, 1));
	json_kstr_oe(j, "domain", str_of(a->js->options->js_domain));
	json_key(j, "api");
	json_object_begin(j);
	json_ku64(j, "level", API_LEVEL);
	json_ku64(j, "total", all.api_total);
	json_ku64(j, "errors", all.api_errors);
	json_object_end(j);
	if (a->limits.tiered)
		write_tiers(c);
	return (0);
}

int
api_account_purge(struct api_call *c)
{
	json_kbool(c->j, "initiated", true);
	return (DIRECTORY_COMMIT(c, PURGE_ACCOUNT));
}
