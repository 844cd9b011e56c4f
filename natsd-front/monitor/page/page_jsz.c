/*
 * /jsz: JetStream.  natsd-js supplies the figures and the details.
 */
#include "config.h"

#include <stdlib.h>

#include "common/options/access.h"
#include "common/text/quote.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page.h"

#define TOO_LARGE "the reply exceeds 64 MiB or natsd.ring_bytes; ask for fewer accounts or details"

/* In the order in which nats-server finds fault. */
static int
jsz_parse(struct page_call *call)
{
	struct params *p = &call->params;
	struct page_jsz *o = &call->jsz;

	call->acc = params_text(p, "acc");
	if (params_bool(p, "accounts", &o->accounts) != 0 ||
	    params_bool(p, "streams", &o->streams) != 0 ||
	    params_bool(p, "consumers", &o->consumers) != 0 ||
	    params_bool(p, "direct-consumers", &o->direct_consumers) != 0 ||
	    params_bool(p, "config", &o->config) != 0 || params_int(p, "offset", &o->offset) != 0 ||
	    params_int(p, "limit", &o->limit) != 0 ||
	    params_bool(p, "leader-only", &o->leader_only) != 0 ||
	    params_bool(p, "raft", &o->raft) != 0)
		return (-1);
	return (params_bool(p, "stream-leader-only", &o->stream_leader_only));
}

static uint32_t
clamp(int64_t n)
{
	return (n < 0 ? 0 : n > UINT32_MAX ? UINT32_MAX : (uint32_t)n);
}

static void
account_needs(const struct page_call *call, struct facts_needs *needs)
{
	const struct page_jsz *o = &call->jsz;

	needs->accounts = true;
	needs->js.account = str_of(call->acc);
	needs->js.parts = QUERY_ACCOUNTS;
	if (o->streams)
		needs->js.parts |= QUERY_STREAMS;
	if (o->consumers)
		needs->js.parts |= QUERY_CONSUMERS;
	if (o->direct_consumers)
		needs->js.parts |= QUERY_DIRECT;
	if (o->raft)
		needs->js.parts |= QUERY_GROUPS;
	if (o->stream_leader_only)
		needs->js.parts |= QUERY_LED;
	if (o->config)
		needs->js.parts |= QUERY_CONFIG;
	if (call->natsd)
		needs->js.parts |= QUERY_LATENCY | QUERY_DIAGNOSIS;
}

/* The range applies unless the named account has JetStream; a limit of 0 then lists none. */
static void
jsz_needs(const struct page_call *call, struct facts_needs *needs)
{
	const struct page_jsz *o = &call->jsz;
	struct frame_query *q = &needs->js;

	account_needs(call, needs);
	q->parts |= QUERY_STATS | QUERY_TOTALS | QUERY_HEALTH | QUERY_PAST_LOSSES;
	if (o->consumers)
		q->parts |= QUERY_STREAMS;
	if (!o->accounts && (call->acc != NULL || (q->parts & QUERY_STREAMS) == 0))
		return;
	q->offset = o->limit < 0 ? 0 : clamp(o->offset);
	q->limit = o->limit < 0 ? UINT32_MAX : o->limit == 0 ? PAGE_LIMIT : clamp(o->limit);
}

static int
refuse(struct page_call *call, struct buf *out, int status, const char *why)
{
	call->status = status;
	call->text = true;
	return (buf_add_str(out, str_of(why)));
}

static void
nothing(struct json_out *j, const char *const *keys, unsigned n)
{
	unsigned i;

	for (i = 0; i < n; i++)
		json_ku64(j, keys[i], 0);
}

static int
build_disabled(struct page_call *call, const struct facts *f, struct buf *out)
{
	static const char *const used[] = { "memory", "storage", "reserved_memory", "reserved_storage",
		"accounts", "ha_assets" };
	static const char *const requests[] = { "level", "total", "errors" };
	static const char *const limits[] = { "max_memory", "max_storage" };
	static const char *const held[] = { "streams", "consumers", "messages", "bytes", "total" };
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	nothing(&j, used, sizeof(used) / sizeof(used[0]));
	json_key(&j, "api");
	json_object_begin(&j);
	nothing(&j, requests, sizeof(requests) / sizeof(requests[0]));
	json_object_end(&j);
	json_kstr(&j, "server_id", str_of(f->o->server_id));
	json_ktime(&j, "now", f->now, false);
	json_kbool(&j, "disabled", true);
	json_key(&j, "config");
	json_object_begin(&j);
	nothing(&j, limits, sizeof(limits) / sizeof(limits[0]));
	json_object_end(&j);
	nothing(&j, held, sizeof(held) / sizeof(held[0]));
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

/* Only the front knows the name in an account's JWT. */
static void
write_account(struct json_out *j, const struct facts *f, struct json_value detail)
{
	char *id = js_text(pick_path(detail, "id"));
	const struct facts_account *a = facts_account_named(f, str_of(id));

	json_object_begin(j);
	json_kstr(j, "name", a != NULL ? facts_account_tag(a) : str_of(id));
	js_copy_members_but(j, detail, "name");
	json_object_end(j);
	j->failed |= id == NULL;
	free(id);
}

static void
write_accounts(struct json_out *j, const struct facts *f, struct json_value details)
{
	struct json_value detail;

	if (details.kind != JSON_ARRAY || !options_operator_mode(f->o)) {
		js_copy(j, "account_details", details);
		return;
	}
	json_key(j, "account_details");
	json_array_begin(j);
	for (size_t at = 0; pick_next(details, &at, &detail);)
		write_account(j, f, detail);
	json_array_end(j);
}

static int
build_enabled(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct json_value report = js_report(f), stats = pick_path(report, "stats");
	struct json_value streams = pick_path(report, "streams");
	struct json_value consumers = pick_path(report, "consumers");
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	js_copy_members(&j, stats);
	json_kstr(&j, "server_id", str_of(f->o->server_id));
	json_ktime(&j, "now", f->now, false);
	js_write_config(&j, f->o, true);
	js_write_limits(&j, f->o);
	js_copy(&j, "streams", streams);
	if (call->jsz.raft)
		js_copy(&j, "streams_leader", pick_path(report, "streams_leader"));
	js_copy(&j, "consumers", consumers);
	if (call->jsz.raft)
		js_copy(&j, "consumers_leader", pick_path(report, "consumers_leader"));
	js_copy(&j, "messages", pick_path(report, "messages"));
	js_copy(&j, "bytes", pick_path(report, "bytes"));
	js_copy(&j, "meta_cluster", pick_path(report, "meta"));
	write_accounts(&j, f, pick_path(report, "account_details"));
	js_copy(&j, "total", pick_path(stats, "accounts"));
	js_copy(&j, "faults", pick_path(report, "faults"));
	if (call->natsd) {
		js_copy(&j, "write_cache_bytes", pick_path(report, "write_cache_bytes"));
		js_copy(&j, "key_rotation", pick_path(report, "key_rotation"));
		js_copy(&j, "index_error", pick_path(report, "index_error"));
		js_copy(&j, "evicted_messages", pick_path(report, "evicted_messages"));
		js_copy(&j, "evicting_stream", pick_path(report, "evicting_stream"));
		js_copy(&j, "foreign_meta_leader", pick_path(report, "foreign_meta_leader"));
		js_copy(&j, "immovable", pick_path(report, "immovable"));
		js_copy(&j, "threads", pick_path(report, "threads"));
		js_copy(&j, "parallel_runs", pick_path(report, "parallel_runs"));
	}
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

static int
jsz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	if (f->js_too_large)
		return (refuse(call, out, 400, TOO_LARGE));
	if (f->js_report != NULL && pick_path(js_report(f), "removed").kind != JSON_BOOL &&
	    (!call->jsz.leader_only || f->o->js_cluster_size == 0 ||
	    pick_path(js_report(f), "meta_leader").kind == JSON_BOOL))
		return (build_enabled(call, f, out));
	if (f->o->jetstream && f->js_report == NULL)
		return (refuse(call, out, 503, JS_UNAVAILABLE));
	if (!call->jsz.leader_only)
		return (build_disabled(call, f, out));
	call->silent = true;
	return (refuse(call, out, 400, "filtered response: not leader"));
}

static int
account_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const struct facts_account *account = facts_account_named(f, str_of(call->acc));
	char quoted[QUOTE_TEXT_MAX];
	struct json_value detail;
	size_t at = 0;

	if (!f->o->jetstream)
		return (refuse(call, out, 400, "jetstream not enabled"));
	if (account == NULL || !account->said->jetstream.enabled) {
		call->text = true;
		return (buf_addf(out, "account %s not %s", quote(str_of(call->acc), quoted),
		    account == NULL ? "found" : "jetstream enabled"));
	}
	if (f->js_too_large)
		return (refuse(call, out, 400, TOO_LARGE));
	if (!pick_next(pick_path(js_report(f), "account_details"), &at, &detail))
		return (refuse(call, out, 503, JS_UNAVAILABLE));
	return (buf_add_str(out, detail.text));
}

const struct page page_account_jsz = {
	.path = "account jsz",
	.counter = FACTS_UNCOUNTED,
	.needs = account_needs,
	.build = account_build,
};

const struct page page_jsz = {
	.path = "/jsz",
	.counter = FACTS_JSZ,
	.count_first = true,
	.parse = jsz_parse,
	.needs = jsz_needs,
	.build = jsz_build,
};
