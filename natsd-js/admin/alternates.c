/*
 * The member "alternates" of stream info: the stream and its mirrors, nearest to the client first.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/cluster/cluster.h"

struct alternate {
	const struct assignment *stream;
	unsigned distance;
};

struct search {
	struct json_value client;
	struct arena memory;
	struct buf found; /* struct alternate */
};

/* The client's server lists the other clusters by their round-trip times. */
static unsigned
distance_to(struct search *s, struct str cluster)
{
	struct json_value others = pick(s->client, "alts"), v;
	unsigned distance = 1;

	if (str_eq(cluster, pick_str(s->client, "cluster", &s->memory)))
		return (0);
	for (size_t at = 0; pick_next(others, &at, &v) && !str_eq(cluster, pick_text(v, &s->memory));)
		distance++;
	return (distance);
}

static bool
collect(void *search, void *asset)
{
	struct alternate one = { .stream = ((const struct asset *)asset)->applied };
	struct search *s = search;

	if (one.stream != NULL) {
		one.distance = distance_to(s, one.stream->group.cluster);
		must(buf_add(&s->found, &one, sizeof(one)));
	}
	return (true);
}

static int
nearest_first(const void *a, const void *b)
{
	const struct alternate *x = a, *y = b;

	if (x->distance != y->distance)
		return (x->distance < y->distance ? -1 : 1);
	return (str_cmp(x->stream->stream, y->stream->stream));
}

static void
write_sorted(const struct api_call *c, struct alternate *all, size_t n)
{
	qsort(all, n, sizeof(*all), nearest_first);
	json_key(c->j, "alternates");
	json_array_begin(c->j);
	for (size_t i = 0; i < n; i++) {
		json_object_begin(c->j);
		json_kstr(c->j, "name", all[i].stream->stream);
		json_kstr_oe(c->j, "domain", str_of(c->js->options->js_domain));
		json_kstr(c->j, "cluster", all[i].stream->group.cluster);
		json_object_end(c->j);
	}
	json_array_end(c->j);
}

void
alternates_write(const struct api_call *c)
{
	struct asset *a = asset_find(c->js->cluster, c->account->name, c->stream, STR_NONE);
	struct search s = { .memory = ARENA_INIT, .found = BUF_UNBOUNDED };

	if (a == NULL || filter_tree_first(&a->catalog->mirrors, a->name) == NULL)
		return;
	s.client = pick_document(c->rq->msg.tail.client);
	(void)collect(&s, a);
	(void)filter_tree_match(&a->catalog->mirrors, a->name, collect, &s);
	if (s.found.len > sizeof(struct alternate))
		write_sorted(c, (void *)s.found.data, s.found.len / sizeof(struct alternate));
	buf_free(&s.found);
	arena_free(&s.memory);
}
