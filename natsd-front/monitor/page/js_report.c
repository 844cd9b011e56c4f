#include "config.h"

#include "natsd-front/monitor/page/js_report.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 32u
#define SYNC_ALWAYS_INTERVAL (120 * NS_PER_S) /* nats-server shows it beside sync_always */

static const struct json_value none = { .kind = JSON_NULL };

/* ---- reading ---- */

struct json_value
js_report(const struct facts *f)
{
	return (f->js_report == NULL ? none : json_in_value(str_of(f->js_report)));
}

char *
js_text(struct json_value v)
{
	char *text = v.kind == JSON_STRING ? malloc(JSON_IN_TEXT_MAX(v.text.n) + 1) : NULL;

	if (text != NULL)
		text[json_in_text(text, v.text)] = '\0';
	return (text);
}

/* ---- copying ---- */

static void
copy_value(struct json_out *j, struct json_value v)
{
	bool indents = j->indent != 0 && j->depth < DEPTH_MAX;
	struct json_value element;

	if (indents && v.kind == JSON_OBJECT) {
		json_object_begin(j);
		js_copy_members(j, v);
		json_object_end(j);
	} else if (indents && v.kind == JSON_ARRAY) {
		json_array_begin(j);
		for (size_t at = 0; pick_next(v, &at, &element);)
			copy_value(j, element);
		json_array_end(j);
	} else {
		json_raw(j, v.text);
	}
}

void
js_copy_members(struct json_out *j, struct json_value object)
{
	js_copy_members_but(j, object, NULL);
}

void
js_copy_members_but(struct json_out *j, struct json_value object, const char *left_out)
{
	struct json_value v;
	struct str quoted;
	size_t at = 0;
	char *key;

	while (object.kind == JSON_OBJECT && json_in_next_member(&object, &at, &quoted, &v)) {
		if (left_out != NULL && json_in_key_is(quoted, left_out))
			continue;
		if ((key = malloc(JSON_IN_TEXT_MAX(quoted.n))) == NULL) {
			j->failed = true;
			return;
		}
		json_key_str(j, (struct str){ key, json_in_text(key, quoted) });
		free(key);
		copy_value(j, v);
	}
}

void
js_copy(struct json_out *j, const char *key, struct json_value v)
{
	if (v.kind == JSON_NULL)
		return;
	json_key(j, key);
	copy_value(j, v);
}

/* ---- from the options ---- */

void
js_write_config(struct json_out *j, const struct options *o, bool with_dir)
{
	bool always = o->js_sync_interval == 0;
	char dir[PATH_MAX] = "";

	if (with_dir)
		snprintf(dir, sizeof(dir), "%s/" OPTIONS_STORE_NAME, o->store_dir);
	json_key(j, "config");
	json_object_begin(j);
	json_ki64(j, "max_memory", o->js_max_memory);
	json_ki64(j, "max_storage", o->js_max_store);
	json_kstr_oe(j, "store_dir", str_of(dir));
	json_ki64(j, "sync_interval", always ? SYNC_ALWAYS_INTERVAL : o->js_sync_interval);
	json_kbool_oe(j, "sync_always", always);
	json_kstr_oe(j, "domain", str_of(o->js_domain));
	json_kbool(j, "compress_ok", true);
	json_kbool_oe(j, "strict", o->js_strict);
	json_object_end(j);
}

void
js_write_limits(struct json_out *j, const struct options *o)
{
	json_key(j, "limits");
	json_object_begin(j);
	json_ki64_oe(j, "max_request_batch", o->js_max_request_batch);
	json_ki64_oe(j, "max_ack_pending", o->js_max_ack_pending);
	json_ki64_oe(j, "max_ha_assets", o->js_max_ha_assets);
	json_ki64_oe(j, "max_duplicate_window", o->js_duplicate_window);
	json_ki64_oe(j, "max_batch_inflight_per_stream", o->js_max_batch_inflight_per_stream);
	json_ki64_oe(j, "max_batch_inflight_total", o->js_max_batch_inflight_total);
	json_ki64_oe(j, "max_batch_size", o->js_max_batch_size);
	json_ki64_oe(j, "max_batch_timeout", o->js_max_batch_timeout);
	json_ki64_oe(j, "default_max_consumers", o->js_default_max_consumers);
	json_object_end(j);
}

/* In events only the leader lists the other servers, or the traffic would grow with their cube. */
static void
write_meta(struct json_out *j, struct json_value report, bool for_page)
{
	struct json_value meta = pick_path(report, "meta");

	if (for_page || meta.kind != JSON_OBJECT || pick_path(report, "meta_leader").kind == JSON_BOOL) {
		js_copy(j, "meta", meta);
		return;
	}
	json_key(j, "meta");
	json_object_begin(j);
	js_copy_members_but(j, meta, "replicas");
	json_object_end(j);
}

void
js_write_summary(struct json_out *j, const struct facts *f, bool for_page)
{
	json_key(j, "jetstream");
	json_object_begin(j);
	if (f->o->jetstream) {
		js_write_config(j, f->o, for_page);
		js_copy(j, "stats", pick_path(js_report(f), "stats"));
		write_meta(j, js_report(f), for_page);
		js_write_limits(j, f->o);
	}
	json_object_end(j);
}
