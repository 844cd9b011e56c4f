/*
 * /routez: routes to other servers of the cluster (5).
 */
#include "config.h"

#include "natsd-front/monitor/page/page.h"
#include "natsd-front/route/cluster.h"

static int
routez_parse(struct page_call *call)
{
	return (page_parse_subs(&call->params, &call->connz.subs, &call->connz.detail));
}

static void
routez_needs(const struct page_call *call, struct facts_needs *needs)
{
	needs->workers = true;
	needs->what = SNAPSHOT_COUNTERS;
	if (call->connz.subs || call->connz.detail)
		needs->what |= SNAPSHOT_ROUTE_SUBS;
}

static void
subs_json(struct json_out *j, const struct route_report *r, bool detail)
{
	json_key(j, detail ? "subscriptions_list_detail" : "subscriptions_list");
	json_array_begin(j);
	for (struct str rest = buf_str(&r->subscriptions); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n'), sid = str_trim(line);
		struct str account = str_cut(&line, ' '), subject = str_cut(&line, ' ');

		if (!detail) {
			json_str(j, subject);
			continue;
		}
		json_object_begin(j);
		json_kstr(j, "account", account);
		json_kstr(j, "subject", subject);
		json_kstr_oe(j, "qgroup", line);
		json_kstr(j, "sid", sid);
		json_ku64(j, "cid", r->rid);
		json_object_end(j);
	}
	json_array_end(j);
}

static void
route_json(struct json_out *j, const struct route_report *r, struct wall now, bool detail)
{
	char text[PAGE_TIME_MAX];

	json_object_begin(j);
	json_ku64(j, "rid", r->rid);
	json_kstr(j, "remote_id", str_of(r->id));
	json_kstr(j, "remote_name", str_of(r->name));
	json_kbool(j, "did_solicit", r->solicited);
	json_kbool(j, "is_configured", r->configured);
	json_kstr(j, "ip", str_of(r->ip));
	json_ku64(j, "port", r->port);
	json_ktime(j, "start", (struct wall){ r->start_wall_ns }, false);
	json_ktime(j, "last_activity", (struct wall){ r->last_wall_ns }, false);
	page_rtt(text, r->rtt_ns);
	json_kstr(j, "rtt", text[0] != '\0' ? str_of(text) : STR("0s"));
	page_uptime(text, now.ns - r->start_wall_ns);
	json_kstr(j, "uptime", str_of(text));
	page_uptime(text, now.ns - r->last_wall_ns);
	json_kstr(j, "idle", str_of(text));
	cluster_write_permissions(j, buf_str(&r->permissions));
	json_ku64(j, "pending_size", r->pending);
	json_ku64(j, "in_msgs", r->in_msgs);
	json_ku64(j, "out_msgs", r->out_msgs);
	json_ku64(j, "in_bytes", r->in_bytes);
	json_ku64(j, "out_bytes", r->out_bytes);
	json_ku64(j, "subscriptions", r->subs);
	if (r->subscriptions.len != 0)
		subs_json(j, r, detail);
	json_kstr_oe(j, "account", str_of(r->account));
	json_kstr(j, "compression", str_of(r->compression));
	json_object_end(j);
}

static int
routez_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const struct options *o = f->o;
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	json_kstr(&j, "server_id", str_of(o->server_id));
	json_kstr(&j, "server_name", str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
	json_ktime(&j, "now", f->now, false);
	cluster_write_permissions(&j, str_of(o->cluster_permissions));
	json_ku64(&j, "num_routes", facts_routes(f));
	json_key(&j, "routes");
	json_array_begin(&j);
	for (uint32_t i = 0; i < facts_routes(f); i++)
		route_json(&j, &f->workers->parts[ROUTE_WORKER].routes[i], f->now, call->connz.detail);
	json_array_end(&j);
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_routez = {
	.path = "/routez",
	.counter = FACTS_ROUTEZ,
	.parse = routez_parse,
	.needs = routez_needs,
	.build = routez_build,
};
