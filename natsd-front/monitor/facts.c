#include "config.h"

#include "common/options/access.h"
#include "natsd-front/monitor/facts.h"
#include "natsd-front/account/claimed.h"
#include "natsd-front/route/cluster.h"

const struct facts_account *
facts_account_named(const struct facts *f, struct str name)
{
	size_t i;

	for (i = 0; i < f->naccounts; i++) {
		if (str_eq(str_of(f->accounts[i].name), name))
			return (&f->accounts[i]);
	}
	return (NULL);
}

static const struct access_account *
system_account(const struct facts *f)
{
	const struct access *a = f->o->access;

	return (a->system_account == ACCESS_NO_ACCOUNT ? NULL : &a->accounts[a->system_account]);
}

bool
facts_is_system(const struct facts *f, const struct facts_account *a)
{
	return (a->said != NULL && str_eq(a->said->name, facts_system_account(f)));
}

struct str
facts_account_tag(const struct facts_account *a)
{
	bool named = a->claimed != NULL && a->claimed->claims.jwt.name.n > 0;

	return (named ? a->claimed->claims.jwt.name : str_of(a->name));
}

struct str
facts_system_account(const struct facts *f)
{
	const struct access_account *a = system_account(f);

	return (a == NULL ? STR_NONE : a->name);
}

struct tally
facts_tally(const struct facts *f, const struct facts_account *a)
{
	struct tally sum = { .in_msgs = 0 };
	const struct tally *t;
	unsigned i;

	for (i = 0; i < f->workers->nparts; i++) {
		if (a->id >= f->workers->parts[i].ntallies)
			continue;
		t = &f->workers->parts[i].tallies[a->id];
		sum.in_msgs += t->in_msgs;
		sum.in_bytes += t->in_bytes;
		sum.out_msgs += t->out_msgs;
		sum.out_bytes += t->out_bytes;
		sum.slow_consumers += t->slow_consumers;
		for (unsigned k = 0; k < TALLY_LINKS; k++) {
			sum.linked_in[k].msgs += t->linked_in[k].msgs;
			sum.linked_in[k].bytes += t->linked_in[k].bytes;
			sum.linked_out[k].msgs += t->linked_out[k].msgs;
			sum.linked_out[k].bytes += t->linked_out[k].bytes;
		}
	}
	return (sum);
}

static void
add_cache(struct trie_cache_stats *sum, const struct trie_cache_stats *c)
{
	sum->hits += c->hits;
	sum->misses += c->misses;
	sum->result_subs += c->result_subs;
	sum->entries += c->entries;
	if (c->max_fanout > sum->max_fanout)
		sum->max_fanout = c->max_fanout;
}

struct trie_cache_stats
facts_cache(const struct facts *f, const struct facts_account *a)
{
	struct trie_cache_stats sum = { .hits = 0 };
	const struct snapshot_part *part;
	unsigned i;

	for (i = 0; i < f->workers->nparts; i++) {
		part = &f->workers->parts[i];
		if (a == NULL)
			add_cache(&sum, &part->cache);
		else if (a->id < part->ncaches)
			add_cache(&sum, &part->caches[a->id]);
	}
	return (sum);
}

static void
derive_client_share(struct worker_stats *s)
{
	struct link_stats *clients = &s->linked[MSG_FROM_CLIENT];

	*clients = (struct link_stats){ s->in_msgs, s->in_bytes, s->out_msgs, s->out_bytes,
		s->slow_consumers, s->stale_conns };
	for (const struct link_stats *l = clients + 1; l <= &s->linked[MSG_FROM_LEAF]; l++) {
		clients->in_msgs -= l->in_msgs;
		clients->in_bytes -= l->in_bytes;
		clients->out_msgs -= l->out_msgs;
		clients->out_bytes -= l->out_bytes;
		clients->slow -= l->slow;
		clients->stale -= l->stale;
	}
}

static void
add_link_stats(struct link_stats *sum, const struct link_stats *s)
{
	sum->in_msgs += s->in_msgs;
	sum->in_bytes += s->in_bytes;
	sum->out_msgs += s->out_msgs;
	sum->out_bytes += s->out_bytes;
	sum->slow += s->slow;
	sum->stale += s->stale;
}

struct worker_stats
facts_worker_stats(const struct facts *f)
{
	struct worker_stats sum = { .in_msgs = 0 };
	const struct worker_stats *s;
	unsigned i;

	for (i = 0; i < f->workers->nparts; i++) {
		s = &f->workers->parts[i].stats;
		sum.total_conns += s->total_conns;
		sum.in_msgs += s->in_msgs;
		sum.in_bytes += s->in_bytes;
		sum.out_msgs += s->out_msgs;
		sum.out_bytes += s->out_bytes;
		sum.slow_consumers += s->slow_consumers;
		sum.stalled += s->stalled;
		sum.overrun += s->overrun;
		for (size_t k = 0; k < sizeof(sum.linked) / sizeof(sum.linked[0]); k++)
			add_link_stats(&sum.linked[k], &s->linked[k]);
		sum.stale_conns += s->stale_conns;
	}
	derive_client_share(&sum);
	return (sum);
}

uint64_t
facts_conns(const struct facts *f)
{
	uint64_t sum = 0;
	unsigned i;

	for (i = 0; i < f->workers->nparts; i++)
		sum += f->workers->parts[i].conns_open;
	return (sum);
}

uint32_t
facts_routes(const struct facts *f)
{
	return (f->workers == NULL ? 0 : f->workers->parts[ROUTE_WORKER].nroutes);
}

uint32_t
facts_routed_servers(const struct facts *f)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < facts_routes(f); i++)
		n += f->workers->parts[ROUTE_WORKER].routes[i].first;
	return (n);
}

uint64_t
facts_leafs(const struct facts *f)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < f->workers->nparts; i++)
		sum += f->workers->parts[i].leafs;
	return (sum);
}

uint64_t
facts_clients(const struct facts *f)
{
	uint64_t all = facts_conns(f), leafs = facts_leafs(f);

	return (all > leafs ? all - leafs : 0);
}

bool
facts_has_expired(const struct facts *f, struct str account)
{
	const struct account *a = f->live_accounts == NULL ? NULL : accounts_find(f->live_accounts, account);
	struct claimed *c = a == NULL ? NULL : account_hold_claims(f->live_accounts, a);
	bool has_expired = c != NULL && claimed_expired(c);

	claimed_release(c);
	return (has_expired);
}
