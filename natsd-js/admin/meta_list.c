/*
 * The meta leader collects the infos of a list from the leaders of the streams or consumers.
 */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "common/subject/subject.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"

#define GATHER_NS (4 * NS_PER_S)
#define COMMIT_NS NS_PER_S /* then a list goes without the changes in flight */

struct gathering {
	struct awaited *awaited;
	const char *key;
	uint64_t total;
	int64_t offset;
	unsigned n, outstanding;
	struct entry {
		struct str name, info, offline_reason;
		uint32_t consumers;
		bool answered;
	} entries[];
};

static void
write_missing(struct json_out *j, const struct gathering *g)
{
	bool offline = false;

	json_key(j, "missing");
	json_array_begin(j);
	for (const struct entry *e = g->entries; e < g->entries + g->n; e++) {
		if (!e->answered)
			json_str(j, e->name);
		offline |= e->offline_reason.n > 0;
	}
	json_array_end(j);
	if (!offline)
		return;
	json_key(j, "offline");
	json_object_begin(j);
	for (const struct entry *e = g->entries; e < g->entries + g->n; e++)
		json_kstr_oe(j, e->name.p, e->offline_reason);
	json_object_end(j);
}

static int
write_list(struct api_call *c, void *gathering)
{
	const struct gathering *g = gathering;
	bool missing = false;

	if (g->n > 0) {
		(void)api_write_page(c->j, g->total, g->offset, LIST_PAGE);
	} else { /* as in nats-server, a page behind the end has no total */
		json_ku64(c->j, "total", 0);
		json_ku64(c->j, "offset", g->total);
		json_ku64(c->j, "limit", LIST_PAGE);
	}
	json_key(c->j, g->key);
	json_array_begin(c->j);
	for (const struct entry *e = g->entries; e < g->entries + g->n; e++) {
		if (e->info.n > 0)
			json_raw(c->j, e->info);
		missing |= !e->answered;
	}
	json_array_end(c->j);
	if (missing)
		write_missing(c->j, g);
	return (0);
}

/* A stream's leader may count only the consumers on its own server. */
static struct str
with_consumer_count(struct buf *out, struct json_value info, uint32_t consumers)
{
	struct str all = info.text, count = pick(pick(info, "state"), "consumer_count").text;

	if (count.n == 0)
		return (all);
	out->len = 0;
	must(buf_addf(out, "%.*s%u%.*s", (int)(count.p - all.p), all.p, consumers,
	    (int)(all.p + all.n - count.p - (ptrdiff_t)count.n), count.p + count.n));
	return (buf_str(out));
}

/* The part is the entry's place. */
static void
take_info(struct request *rq, void *gathering)
{
	struct json_value info = pick_document(rq->msg.payload);
	struct gathering *g = gathering;
	struct arena *memory = &g->awaited->memory;
	struct entry *e;
	uint64_t i = call_part(rq);

	if (info.kind != JSON_OBJECT || i >= g->n ||
	    (e = &g->entries[i])->info.n > 0 || e->offline_reason.n > 0)
		return;
	e->offline_reason = pick_str(info, "offline_reason", memory);
	if ((e->answered = e->offline_reason.n == 0))
		e->info = must_copy(memory, with_consumer_count(&rq->js->scratch, info, e->consumers));
	if (--g->outstanding == 0)
		awaited_answer(g->awaited);
}

static struct str
offline_info(const struct asset *a)
{
	struct json_out j;

	call_body_begin(a->cluster->js, &j);
	if (a->parent != NULL) {
		json_kstr(&j, "stream_name", a->parent->name);
		json_kstr(&j, "name", a->name);
	}
	write_raw(&j, "config", a->applied->config);
	json_ktime(&j, "created", (struct wall){ a->applied->created }, false);
	json_key(&j, "cluster");
	json_object_begin(&j);
	json_kstr_oe(&j, "name", a->applied->group.cluster);
	nodes_write_names(&j, a->cluster, a->applied->group.peers);
	json_object_end(&j);
	json_ktime(&j, "ts", wall_now(), false);
	return (call_body_end(&j));
}

static void
ask(struct gathering *g, unsigned i, const struct asset *a)
{
	char subject[CALL_SUBJECT_MAX];
	struct arena *memory = &g->awaited->memory;
	struct entry *e = &g->entries[i];

	*e = (struct entry){ .name = must_copy(memory, a->name), .consumers = a->applied_consumers };
	if (a->applied->unsupported != NULL) {
		e->offline_reason = must_copy(memory, str_of(a->applied->unsupported));
	} else if (asset_is_offline(a)) {
		e->info = must_copy(memory, offline_info(a));
	} else {
		call_send(&g->awaited->call, asset_info_subject(a, subject), i, STR_NONE);
		g->outstanding++;
	}
}

/* A host may apply a change, and answer it, before the meta leader has applied it. */
int
meta_await_list(struct api_call *c)
{
	struct cluster *cl = c->js->cluster;
	const struct asset *stream = c->stream.n == 0 ? NULL : call_asset(c, STR_NONE);
	struct request *rq = c->rq;

	if (rq->awaited == 0)
		rq->awaited = stream != NULL ? stream->listed_after : catalog_of(cl, c->account->name)->listed_after;
	if (rq->awaited <= cl->meta.confirmed)
		return (0);
	if (rq->waits_since == 0)
		rq->waits_since = c->js->now;
	c->silent = c->js->now - rq->waits_since < COMMIT_NS && request_defer(rq, WAIT_PEER);
	return (request_is_deferred(rq) ? -1 : 0);
}

int
meta_write_infos(struct api_call *c, const struct list_page *page)
{
	unsigned n = page->items.count;
	struct gathering *g;
	struct awaited *w = awaited_new(c, write_list, sizeof(*g) + n * sizeof(*g->entries), GATHER_NS);

	g = w->state;
	*g = (struct gathering){ .awaited = w, .key = page->key, .total = page->total, .offset = page->offset, .n = n };
	call_begin(&w->call, c->js, take_info, g);
	for (unsigned i = 0; i < n; i++)
		ask(g, i, page->items.at[i].item);
	if (g->outstanding == 0)
		timer_set(&js_memory_lane(c->js)->timers, &w->timeout, c->js->now);
	return (0);
}
