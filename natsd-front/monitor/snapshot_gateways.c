#include "config.h"

#include <stdlib.h>

#include "natsd-front/gateway/gateway.h"
#include "natsd-front/monitor/snapshot_gateways.h"

static bool
copy_accounts(struct arena *arena, struct snapshot_gateway *to, const struct gateway *g)
{
	static const char *const modes[] = { [MODE_OPTIMISTIC] = "Optimistic",
		[MODE_TRANSITIONING] = "Transitioning", [MODE_INTEREST_ONLY] = "Interest-Only" };
	const struct gateway_account *ga;

	to->accounts = arena_get(arena, (g->accounts.count + 1u) * sizeof(*to->accounts));
	if (to->accounts == NULL)
		return (false);
	NAME_LIST_FOREACH(ga, &g->accounts) {
		struct snapshot_gateway_account *copy = &to->accounts[to->naccounts++];

		copy->mode = modes[ga->mode];
		copy->unwanted = (uint32_t)ga->unwanted.count;
		copy->name = arena_str(arena, str_of(ga->name));
	}
	return (true);
}

static bool
copy_conn(struct snapshot_gateways *s, const struct gateway *g, bool with_interest)
{
	struct snapshot_gateway *to = &s->conns[s->nconns++];

	*to = (struct snapshot_gateway){ .outbound = g->remote != NULL,
		.configured = g->remote != NULL && g->remote->configured };
	if (snapshot_conn_of(&to->conn, g->link.conn, with_interest) != 0)
		return (false);
	to->conn.kind = "Gateway";
	to->conn.type = "";
	to->conn.tls_first = false;
	to->conn.name = strdup(g->id);
	to->name = arena_str(&s->arena, str_of(g->name));
	return (!with_interest || copy_accounts(&s->arena, to, g));
}

static const char *
state_of(const struct remote_cluster *r)
{
	if (gateway_is_up(r->outbound))
		return ("connected");
	if (r->outbound != NULL || r->dial.connecting || r->dial.lookup != NULL)
		return ("connecting");
	return ("disconnected");
}

static bool
copy_cluster(struct snapshot_gateways *s, const struct remote_cluster *r)
{
	struct snapshot_cluster *to = &s->clusters[s->nclusters++];
	struct buf urls = BUF_INIT(INT32_MAX);
	struct json_out j;

	*to = (struct snapshot_cluster){ .state = state_of(r), .failures = r->failures,
		.delay_ms = r->delay_ms };
	json_begin(&j, &urls, 0);
	remote_write_urls(r, &j);
	to->urls = arena_str(&s->arena, buf_str(&urls));
	to->name = arena_str(&s->arena, str_of(r->name));
	buf_free(&urls);
	return (json_end(&j) == 0);
}

static int
by_name(const void *a, const void *b)
{
	const struct snapshot_gateway *x = a, *y = b;
	int order = str_cmp(x->name, y->name);

	return (order != 0 ? order : (x->conn.cid > y->conn.cid) - (x->conn.cid < y->conn.cid));
}

static bool
fill(struct snapshot_gateways *s, const struct gateways *all, bool with_interest)
{
	const struct remote_cluster *r;
	const struct gateway *g;
	size_t n = 1;

	LIST_FOREACH(g, &gateways_own(all)->conns, entry)
		n += gateway_is_up(g);
	s->host = arena_str(&s->arena, str_of(all->host));
	s->port = all->port;
	s->reply_prefixes = gateways_own(all)->prefixes.by_hash.count;
	s->conns = arena_get(&s->arena, n * sizeof(*s->conns));
	s->clusters = arena_get(&s->arena, (gateways_own(all)->remotes.count + 1u) * sizeof(*s->clusters));
	if (s->conns == NULL || s->clusters == NULL)
		return (false);
	LIST_FOREACH(g, &gateways_own(all)->conns, entry)
		if (gateway_is_up(g) && !copy_conn(s, g, with_interest))
			return (false);
	NAME_LIST_FOREACH(r, &gateways_own(all)->remotes)
		if (!r->forgotten && !copy_cluster(s, r))
			return (false);
	qsort(s->conns, s->nconns, sizeof(*s->conns), by_name);
	return (!s->arena.failed);
}

struct snapshot_gateways *
snapshot_gateways_take(const struct gateways *all, bool with_interest)
{
	struct snapshot_gateways *s = malloc(sizeof(*s));

	if (s == NULL)
		return (NULL);
	*s = (struct snapshot_gateways){ .arena = ARENA_INIT };
	if (fill(s, all, with_interest))
		return (s);
	snapshot_gateways_free(s);
	return (NULL);
}

void
snapshot_gateways_free(struct snapshot_gateways *s)
{
	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->nconns; i++)
		snapshot_conn_clear(&s->conns[i].conn);
	arena_free(&s->arena);
	free(s);
}
