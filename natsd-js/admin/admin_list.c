/*
 * The meta leader lists names from the catalogue, and collects infos from the assets' leaders.
 */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/cluster/leader.h"

#define NAMES_PAGE 1024u
#define LIST_PAGE  256u
#define GATHER_NS  (4 * NS_PER_S)

struct page {
	uint64_t total;
	int64_t offset;
	unsigned n;
	const struct asset *assets[NAMES_PAGE];
};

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

/* ---- one page of the catalogue ---- */

struct asked {
	int64_t offset;
	struct str subject;
};

static const struct json_field fields[] = { ALWAYS(asked, INT, offset), ALWAYS(asked, STR, subject) };
static const struct json_record record = JSON_RECORD("JSApiStreamNamesRequest", fields);

static bool
is_listed(const struct assignment *as, struct str subject)
{
	if (as == NULL || (as->consumer_config != NULL && as->consumer_config->direct))
		return (false);
	for (unsigned i = 0; subject.n > 0 && as->stream_config != NULL && i < as->stream_config->subjects.n; i++)
		if (subject_collide(subject, as->stream_config->subjects.list[i]))
			return (true);
	return (subject.n == 0);
}

static void
fill_page(struct page *page, const struct name_list *all, struct str subject, unsigned limit)
{
	const struct asset *a;

	NAME_LIST_FOREACH(a, all)
		if (is_listed(a->applied, subject) && (int64_t)page->total++ >= page->offset && page->n < limit)
			page->assets[page->n++] = a;
}

static int
read_page(struct api_call *c, unsigned limit, struct page *page)
{
	const struct name_list *all = catalog_streams(c->js->cluster, c->account->name);
	struct arena memory = ARENA_INIT;
	struct asked asked = { .offset = 0 };
	int rc = api_read_optional(c, &record, &asked, &memory);

	if (rc == 0 && c->stream.n > 0 && call_assignment(c, STR_NONE, false) == NULL)
		rc = -1;
	if (rc == 0 && c->stream.n > 0)
		all = &call_asset(c, STR_NONE)->consumers;
	page->total = page->n = 0;
	page->offset = asked.offset;
	STEPS_UNIT(fill_page(page, all, asked.subject, limit));
	arena_free(&memory);
	return (rc);
}

int
admin_names(struct api_call *c)
{
	struct page page;

	if (read_page(c, NAMES_PAGE, &page) != 0)
		return (-1);
	(void)api_write_page(c->j, page.total, page.offset, NAMES_PAGE);
	json_key(c->j, c->stream.n > 0 ? "consumers" : "streams");
	if (page.n == 0 && c->stream.n == 0) {
		json_put_null(c->j);
		return (0);
	}
	json_array_begin(c->j);
	for (unsigned i = 0; i < page.n; i++)
		json_str(c->j, page.assets[i]->name);
	json_array_end(c->j);
	return (0);
}

/* ---- infos ---- */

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

	(void)api_write_page(c->j, g->total, g->offset, LIST_PAGE);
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

/* The last token of the subject is the entry's place. */
static void
take_info(struct request *rq, void *gathering)
{
	struct json_value info = pick_document(rq->msg.payload);
	struct str rest = rq->msg.subject, token = STR_NONE;
	struct gathering *g = gathering;
	struct arena *memory = &g->awaited->memory;
	struct entry *e;
	uint64_t i;

	while (rest.n > 0)
		token = str_cut(&rest, '.');
	if (info.kind != JSON_OBJECT || num_parse_u64(token, 0, g->n - 1, &i) != 0 ||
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

	cluster_begin(a->cluster, &j);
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
	return (cluster_end(&j));
}

static void
ask(struct gathering *g, unsigned i, const struct asset *a, const char *inbox)
{
	char subject[ASSET_SUBJECT_MAX], reply[CLUSTER_INBOX_MAX + 16];
	struct arena *memory = &g->awaited->memory;
	struct entry *e = &g->entries[i];

	*e = (struct entry){ .name = must_copy(memory, a->name), .consumers = a->applied_consumers };
	if (a->applied->unsupported != NULL) {
		e->offline_reason = must_copy(memory, str_of(a->applied->unsupported));
	} else if (asset_is_offline(a)) {
		e->info = must_copy(memory, offline_info(a));
	} else {
		(void)snprintf(reply, sizeof(reply), "%s.%u", inbox, i);
		cluster_publish(a->cluster, asset_info_subject(a, subject), str_of(reply), STR_NONE);
		g->outstanding++;
	}
}

int
admin_list(struct api_call *c)
{
	static const struct endpoint_ops infos = CLUSTER_ENDPOINT(take_info);
	char inbox[CLUSTER_INBOX_MAX];
	struct gathering *g;
	struct awaited *w;
	struct page page;

	if (read_page(c, LIST_PAGE, &page) != 0)
		return (-1);
	w = awaited_new(c, write_list, sizeof(*g) + page.n * sizeof(*g->entries), GATHER_NS);
	g = w->state;
	*g = (struct gathering){ .awaited = w, .key = c->stream.n > 0 ? "consumers" : "streams",
		.total = page.total, .offset = page.offset, .n = page.n };
	if (page.n > 0)
		cluster_listen(c->js->cluster, &w->endpoints, &infos, g, "%s.*",
		    cluster_inbox("$JSC.R", inbox).p);
	for (unsigned i = 0; i < page.n; i++)
		ask(g, i, page.assets[i], inbox);
	if (g->outstanding == 0)
		timer_set(&js_memory_lane(c->js)->timers, &w->timeout, c->js->now);
	return (0);
}
