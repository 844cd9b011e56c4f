/*
 * Chooses servers: by cluster, tags, free space and load.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/fitness.h"

#define TAGS_REPORTED 64u

enum reason { OFFLINE, EXCLUDED, NO_STORAGE, NOT_UNIQUE, MISCELLANEOUS, PLAIN, REASONS };

static const char *const reason_texts[REASONS] = { "peer offline", "exclude tag set",
	"insufficient storage", "server tag not unique", "miscellaneous issue",
	"server does not support the natsd.* settings of a consumer" };

struct candidate {
	const struct node *node;
	unsigned rank; /* 0: current; 1: online; 2: offline */
	struct tally hosted;
	uint64_t load, available, chance;
};

/* ---- load ---- */

bool
placement_has_room(struct cluster *cl, const struct peers *peers)
{
	int64_t most = cl->js->options->js_max_ha_assets;

	PEERS_FOREACH(id, peers)
		if (most > 0 && tally_of_server(cl, id, NULL).replicated >= most)
			return (false);
	return (true);
}

/* The replicated assets that the stream brings to a server. */
static unsigned
cost_of(const struct placing *p)
{
	const struct assignment *as;
	const struct asset *c;
	unsigned cost = 1;

	if (p->repair || p->config->num_replicas <= 1)
		return (0);
	if (p->asset != NULL)
		NAME_LIST_FOREACH(c, &p->asset->consumers)
			cost += (as = asset_latest(c)) != NULL && as->consumer_config != NULL &&
			    consumer_replicas(as->consumer_config, p->config) > 1;
	return (cost);
}

/* ---- tags ---- */

/* false: there are fewer. */
static bool
tag_at(const struct placing *p, unsigned i, struct str *tag, bool *excluded)
{
	unsigned own = p->config->placement == NULL ? 0 : p->config->placement->tags.n;

	if (i >= own + p->more_tags.n)
		return (false);
	*tag = i < own ? p->config->placement->tags.list[i] : p->more_tags.list[i - own];
	if ((*excluded = str_starts(*tag, STR("!"))))
		*tag = (struct str){ tag->p + 1, tag->n - 1 };
	return (true);
}

static bool
has_tags(struct placing *p, const struct node *n)
{
	struct str tag;
	bool excluded;

	for (unsigned i = 0; tag_at(p, i, &tag, &excluded); i++)
		if ((node_tag(n, tag, false).n > 0) == excluded) {
			p->failed_tags |= i < TAGS_REPORTED ? UINT64_C(1) << i : 0;
			return (false);
		}
	return (true);
}

/* A stream that asks for one value of the unique tag is exempt. */
static bool
is_unique(const struct cluster *cl, const struct placing *p, const struct peers *with,
    const struct node *n)
{
	struct str prefix = str_of(cl->js->options->js_unique_tag), tag;
	bool excluded;

	for (unsigned i = 0; prefix.n > 0 && tag_at(p, i, &tag, &excluded); i++)
		if (!excluded && str_starts(tag, prefix))
			return (true);
	if (prefix.n == 0)
		return (true);
	tag = node_tag(n, prefix, true);
	PEERS_FOREACH(id, with)
		if (str_eq(tag, node_tag(node_of(cl, id), prefix, true)))
			return (false);
	return (tag.n > 0);
}

/* ---- streams ---- */

static bool
pass_over(struct placing *p, enum reason why)
{
	p->reasons |= 1u << why;
	return (false);
}

static unsigned
rank_of(const struct cluster *cl, uint64_t id)
{
	if (!node_is_online(cl, id))
		return (2);
	return (id == cl->self || (group_peer(&cl->meta, id)->state & PEER_CURRENT) ? 0 : 1);
}

/* Reservations come from the assignments, since a server reports them only now and then. */
static uint64_t
free_space(const struct candidate *c, enum storage storage)
{
	uint64_t taken = c->node->used[storage], capacity = c->node->capacity[storage];

	if (taken < (uint64_t)tally_reserved(&c->hosted, storage))
		taken = (uint64_t)tally_reserved(&c->hosted, storage);
	return (capacity > taken ? capacity - taken : 0);
}

static bool
needs_support(const struct cluster *cl, const struct placing *p)
{
	return (support_is_needed(p->asset != NULL ? p->asset->catalog : catalog_of(cl, p->account), p->asset, p->config));
}

static bool
qualifies(const struct cluster *cl, struct placing *p, uint64_t id, struct candidate *c)
{
	int64_t most = cl->js->options->js_max_ha_assets;
	const struct node *n = node_of(cl, id);
	unsigned cost = 0;

	*c = (struct candidate){ .node = n, .rank = rank_of(cl, id), .chance = random_u64() };
	if (peers_has(&p->peers, id) || peers_has(&p->avoided, id) ||
	    (n->name.n > 0 && !str_eq(n->cluster, p->cluster)))
		return (false);
	if (!n->described)
		return (pass_over(p, OFFLINE));
	if (node_tag(n, STR("!jetstream"), false).n > 0)
		return (pass_over(p, EXCLUDED));
	if (!has_tags(p, n))
		return (false);
	if (n->plain && needs_support(cl, p))
		return (pass_over(p, PLAIN));
	c->hosted = tally_of_server(cl, id, p->asset);
	c->available = free_space(c, p->config->storage);
	if (p->config->max_bytes > 0 && (uint64_t)p->config->max_bytes > c->available)
		return (pass_over(p, NO_STORAGE));
	if (most > 0)
		STEPS_UNIT(cost = cost_of(p));
	if (cost > 0 && c->hosted.replicated + cost > most)
		return (pass_over(p, MISCELLANEOUS));
	c->load = p->config->num_replicas > 1 ? (uint64_t)c->hosted.replicated : 0;
	return (true);
}

/* Free space counts in its highest bits, so that a few bytes do not outweigh many streams. */
static uint64_t
roughly(uint64_t bytes)
{
	unsigned shift = bytes < 256 ? 0 : 56 - (unsigned)__builtin_clzll(bytes);

	return ((bytes + (UINT64_C(1) << shift) / 2) >> shift << shift);
}

static int
best_first(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;
	const uint64_t keys[][2] = { { x->rank, y->rank }, { x->load, y->load },
		{ roughly(y->available), roughly(x->available) },
		{ (uint64_t)x->hosted.streams, (uint64_t)y->hosted.streams },
		{ x->chance, y->chance } };

	for (size_t i = 0; i < sizeof(keys) / sizeof(*keys); i++)
		if (keys[i][0] != keys[i][1])
			return (keys[i][0] < keys[i][1] ? -1 : 1);
	return (0);
}

bool
place_stream(struct cluster *cl, struct placing *p)
{
	struct candidate *all = must_alloc((cl->meta.peer_count + 1) * sizeof(*all));
	struct peers chosen = p->peers;
	unsigned n = 0, online = chosen.n;

	for (unsigned i = 0; i < cl->meta.peer_count; i++)
		n += (cl->meta.peers[i].state & PEER_MEMBER) &&
		    qualifies(cl, p, cl->meta.peers[i].id, &all[n]);
	qsort(all, n, sizeof(*all), best_first);
	for (unsigned i = 0; i < n && chosen.n < p->replicas; i++)
		if (is_unique(cl, p, &chosen, all[i].node) || pass_over(p, NOT_UNIQUE)) {
			peers_add(&chosen, all[i].node->id);
			online += all[i].rank < 2;
		}
	free(all);
	if (chosen.n < p->replicas)
		return (false);
	if (online < majority_of(p->replicas))
		return (pass_over(p, OFFLINE));
	p->peers = chosen;
	return (true);
}

bool
place_anywhere(struct cluster *cl, struct placing *p)
{
	const struct placement *wanted = p->config->placement;
	struct name_list clusters = { .at = NULL };
	bool fixed = wanted != NULL && wanted->cluster.n > 0, placed;
	struct node *n;

	if (fixed)
		p->cluster = wanted->cluster;
	if ((placed = place_stream(cl, p)) || fixed)
		return (placed);
	p->peers.n = 0;
	must(name_list_add(&clusters, p->cluster, cl));
	for (size_t i = 0; !placed && (n = id_table_next(&cl->nodes, &i)) != NULL;)
		if (n->described && name_list_find(&clusters, n->cluster) == NULL) {
			must(name_list_add(&clusters, p->cluster = n->cluster, n));
			placed = place_stream(cl, p);
		}
	name_list_free(&clusters);
	return (placed);
}

static void
add_tags(struct buf *text, const struct placing *p, bool of_excluded)
{
	const char *head = of_excluded ? ", tags excluded [" : ", tags not matched [", *before = head;
	struct str tag;
	bool excluded;

	for (unsigned i = 0; i < TAGS_REPORTED && tag_at(p, i, &tag, &excluded); i++)
		if ((p->failed_tags >> i & 1) && excluded == of_excluded) {
			must(buf_addf(text, "%s'" STR_FMT "'", before, STR_ARG(tag)));
			before = ", ";
		}
	if (before != head)
		must(buf_add_str(text, STR("]")));
}

int
placement_refuse(const struct placing *p, struct api_failure *why)
{
	struct buf text = BUF_UNBOUNDED;

	must(buf_add_str(&text, STR("no suitable peers for placement")));
	for (unsigned i = 0; i < REASONS; i++)
		if (p->reasons >> i & 1)
			must(buf_addf(&text, ", %s", reason_texts[i]));
	add_tags(&text, p, false);
	add_tags(&text, p, true);
	(void)api_failf(why, API_CLUSTER_NO_PEERS, STR_FMT, STR_ARG(buf_str(&text)));
	buf_free(&text);
	return (-1);
}

/* ---- consumers ---- */

unsigned
place_among(const struct cluster *cl, const struct membership *stream, struct peers pool,
    struct peers *chosen, unsigned n)
{
	unsigned online = 0;

	peers_shuffle(&pool);
	for (unsigned pass = 0; pass < 3 * 2; pass++)
		PEERS_FOREACH(id, &pool)
			if (chosen->n < n && 2 * rank_of(cl, id) +
			    (stream->desired.set && !peers_has(&stream->desired.members, id)) == pass)
				peers_add(chosen, id);
	PEERS_FOREACH(id, chosen)
		online += node_is_online(cl, id);
	return (online);
}

/* At least n of the pool, with the best copies of the stream.  A server that is not current cannot report on its copy. */
static struct peers
fittest(const struct asset *stream, const struct peers *pool, unsigned n)
{
	struct peers best = { .n = 0 };

	for (enum fitness state = FITNESS_FIT; state <= FITNESS_OFFLINE && best.n < n; state++)
		PEERS_FOREACH(id, pool)
			if ((rank_of(stream->cluster, id) == 0 ? fitness_of_peer(stream, id).state : FITNESS_OFFLINE) == state)
				peers_add(&best, id);
	return (best);
}

/* While its stream moves, a consumer starts where the messages are, and follows later. */
bool
consumer_place(struct cluster *cl, const struct assignment *stream, struct assignment *as)
{
	const struct asset *a = asset_find(cl, stream->account, stream->stream, STR_NONE);
	const struct membership *m = &stream->group;
	struct peers pool = m->desired.members.n > 0 ? m->desired.members : m->peers, chosen = { 0 };
	unsigned n = consumer_replicas(as->consumer_config, stream->stream_config);

	if (peers_within(membership_target(m), &pool))
		pool = *membership_target(m);
	n = n < pool.n ? n : pool.n;
	if (place_among(cl, m, fittest(a, &pool, n), &chosen, n) < majority_of(n) ||
	    (n > 1 && !placement_has_room(cl, &chosen)))
		return (false);
	as->group.memory = m->memory || as->consumer_config->mem_storage;
	membership_begin(cl, as, &chosen, m->cluster);
	pool = fittest(a, &chosen, 1);
	if (!peers_has(&pool, as->group.preferred))
		as->group.preferred = pool.id[0];
	return (true);
}

/* ---- groups ---- */

void
membership_rename(struct assignment *as, unsigned replicas)
{
	char token[NAME_SHORT];

	name_make(token);
	(void)snprintf(as->group.name, sizeof(as->group.name), "%c-R%u%c-%s",
	    as->consumer.n == 0 ? 'S' : 'C', replicas, as->group.memory ? 'M' : 'F', token);
}

void
membership_begin(struct cluster *cl, struct assignment *as, const struct peers *peers,
    struct str cluster)
{
	struct peers first = { .n = 0 };

	as->group = (struct membership){ .memory = as->group.memory, .peers = *peers, .cluster = cluster };
	(void)place_among(cl, &as->group, *peers, &first, 1);
	as->group.preferred = first.id[0];
	membership_rename(as, peers->n);
}
