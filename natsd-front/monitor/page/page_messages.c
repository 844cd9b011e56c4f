/*
 * What only messages are answered with, written as pages are (18.9, 20.5, 20.6, 22).
 */
#include "config.h"

#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/monitor/page/page_gatewayz.h"
#include "natsd-front/route/cluster.h"

void
page_flow(struct json_out *j, const char *key, uint64_t msgs, uint64_t bytes)
{
	json_key(j, key);
	json_object_begin(j);
	json_ku64(j, "msgs", msgs);
	json_ku64(j, "bytes", bytes);
	json_object_end(j);
}

/* The system account is never without the server's own client. */
static void
accounts(struct json_out *j, const struct facts *f)
{
	uint64_t active = 0, subs = 0;
	size_t i;

	for (i = 0; i < f->naccounts; i++) {
		active += f->accounts[i].conns != 0 || facts_is_system(f, &f->accounts[i]);
		subs += f->accounts[i].stats.subs;
	}
	json_ku64(j, "active_accounts", active);
	json_ku64(j, "subscriptions", subs);
}

static void
route_stats(struct json_out *j, const struct facts *f)
{
	if (facts_routes(f) == 0)
		return;
	json_key(j, "routes");
	json_array_begin(j);
	for (uint32_t i = 0; i < facts_routes(f); i++) {
		const struct route_report *r = &f->workers->parts[ROUTE_WORKER].routes[i];

		json_object_begin(j);
		json_ku64(j, "rid", r->rid);
		json_kstr_oe(j, "name", str_of(r->name));
		page_flow(j, "sent", r->out_msgs, r->out_bytes);
		page_flow(j, "received", r->in_msgs, r->in_bytes);
		json_ku64(j, "pending", r->pending);
		json_object_end(j);
	}
	json_array_end(j);
}

static int
statsz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct worker_stats c = facts_worker_stats(f);
	struct json_out j;

	(void)call;
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_ktime(&j, "start", (struct wall){ .ns = f->o->start_wall_ns }, true);
	json_ku64(&j, "mem", f->usage.rss_bytes);
	json_ku64(&j, "cores", f->cores);
	json_knum(&j, "cpu", (double)f->usage.cpu_permille / 10);
	json_ku64(&j, "connections", facts_clients(f));
	json_ku64(&j, "total_connections", c.total_conns);
	accounts(&j, f);
	page_flow(&j, "sent", c.out_msgs, c.out_bytes);
	page_flow(&j, "sent_to_clients", c.linked[MSG_FROM_CLIENT].out_msgs,
	    c.linked[MSG_FROM_CLIENT].out_bytes);
	page_flow(&j, "received", c.in_msgs, c.in_bytes);
	page_flow(&j, "received_from_clients", c.linked[MSG_FROM_CLIENT].in_msgs,
	    c.linked[MSG_FROM_CLIENT].in_bytes);
	json_ku64(&j, "slow_consumers", c.slow_consumers);
	if (c.slow_consumers != 0)
		page_by_kind(&j, &c, false);
	json_ku64_oe(&j, "stale_connections", c.stale_conns);
	if (c.stale_conns != 0)
		page_by_kind(&j, &c, true);
	json_ku64_oe(&j, "stalled_clients", c.stalled);
	route_stats(&j, f);
	page_gateways_statsz(&j, f);
	json_ku64(&j, "active_servers", 1 + f->workers->parts[ROUTE_WORKER].other_servers);
	if (f->o->jetstream)
		js_write_summary(&j, f, false);
	json_ku64(&j, "gomaxprocs", f->threads);
	json_object_end(&j);
	return (json_end(&j));
}

static int
idz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const struct options *o = f->o;
	struct json_out j;

	(void)call;
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_kstr(&j, "name", str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
	json_kstr(&j, "host", str_of(o->host));
	json_kstr(&j, "id", str_of(o->server_id));
	json_object_end(&j);
	return (json_end(&j));
}

static int
subscribers_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	(void)f;
	return (buf_addf(out, "%llu", (unsigned long long)call->count));
}

/* Go's profiles are not among what a program in C has. */
static int
profilez_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct buf why = BUF_INIT(PARAMS_VALUE_MAX);
	struct json_out j;
	int rc = 0;

	(void)f;
	if (call->acc == NULL)
		rc = buf_add_str(&why, STR("Profile name not specified"));
	else
		rc = buf_addf(&why, "Profile \"%s\" not found", call->acc);
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_key(&j, "profile");
	json_put_null(&j);
	json_kstr(&j, "error", buf_str(&why));
	json_object_end(&j);
	buf_free(&why);
	return (rc != 0 ? -1 : json_end(&j));
}

static void
statsz_needs(const struct page_call *call, struct facts_needs *needs)
{
	(void)call;
	needs->workers = needs->usage = needs->accounts = true;
	needs->what = SNAPSHOT_COUNTERS;
	needs->js.parts = QUERY_STATS;
}

#define PAGE(of, ...)								\
	const struct page page_##of = { .path = #of, .counter = FACTS_UNCOUNTED, \
		.build = of##_build, __VA_ARGS__ }

PAGE(statsz, .needs = statsz_needs);
PAGE(idz, .needs = NULL);
PAGE(subscribers, .needs = NULL);
PAGE(profilez, .needs = NULL);
