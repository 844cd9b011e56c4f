/*
 * /accstatz: what the clients of each account did (10).
 */
#include "config.h"

#include <sodium.h>

#include "natsd-front/monitor/page/page.h"
#include "natsd-front/conn/tally.h"
#include "natsd-front/base/server_info.h"
#include "common/crypto/name_hash.h"

static int
accstatz_parse(struct page_call *call)
{
	return (params_bool(&call->params, "unused", &call->unused));
}

static void
accstatz_needs(const struct page_call *call, struct facts_needs *needs)
{
	(void)call;
	needs->workers = needs->accounts = true;
	needs->what = SNAPSHOT_COUNTERS | SNAPSHOT_TALLIES;
}

static void
flow(struct json_out *j, const char *key, uint64_t msgs, uint64_t bytes)
{
	json_key(j, key);
	json_object_begin(j);
	json_ku64(j, "msgs", msgs);
	json_ku64(j, "bytes", bytes);
}

static void
flows(struct json_out *j, const char *key, uint64_t msgs, uint64_t bytes,
    const struct tally_flow linked[TALLY_LINKS])
{
	static const char *const kinds[TALLY_LINKS] = { "gateways", "routes", "leafs" };

	flow(j, key, msgs, bytes);
	for (unsigned i = 0; i < TALLY_LINKS; i++) {
		flow(j, kinds[i], linked[i].msgs, linked[i].bytes);
		json_object_end(j);
	}
	json_object_end(j);
}

static void
account(struct json_out *j, const struct facts *f, const struct facts_account *a)
{
	struct tally t = facts_tally(f, a);

	json_kstr(j, "acc", str_of(a->name));
	json_kstr(j, "name", facts_account_tag(a));
	json_ku64(j, "conns", a->conns);
	json_ku64(j, "leafnodes", a->leafs);
	json_ku64(j, "total_conns", a->conns + a->leafs);
	json_ku64(j, "num_subscriptions", a->stats.subs);
	flows(j, "sent", t.out_msgs, t.out_bytes, t.linked_out);
	flows(j, "received", t.in_msgs, t.in_bytes, t.linked_in);
	json_ku64(j, "slow_consumers", t.slow_consumers);
}

/* One of the list, if it has clients or those without count too. */
static void
list_one(struct json_out *j, struct page_call *call, const struct facts *f,
    const struct facts_account *a)
{
	if (a == NULL || (!call->unused && a->conns + a->leafs == 0))
		return;
	json_object_begin(j);
	account(j, f, a);
	json_object_end(j);
	call->silent = false;
}

static int
accstatz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct json_out j;
	size_t i;

	call->silent = !call->unused;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	json_kstr(&j, "server_id", str_of(f->o->server_id));
	json_ktime(&j, "now", f->now, false);
	json_key(&j, "account_statz");
	json_array_begin(&j);
	for (i = 0; i < call->naccounts; i++)
		list_one(&j, call, f, facts_account_named(f, str_of(call->accounts[i])));
	for (i = 0; i < f->naccounts && call->accounts == NULL; i++)
		list_one(&j, call, f, &f->accounts[i]);
	json_array_end(&j);
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_accstatz = {
	.path = "/accstatz",
	.counter = FACTS_ACCSTATZ,
	.count_first = true,
	.parse = accstatz_parse,
	.needs = accstatz_needs,
	.build = accstatz_build,
};

static int
write_conns_event(const struct facts *f, const struct facts_account *a, struct buf *out)
{
	struct json_out j;
	char id[22];

	randombytes_buf(id, sizeof(id));
	for (size_t i = 0; i < sizeof(id); i++)
		id[i] = NAME_HASH_DIGITS[(uint8_t)id[i] % (sizeof(NAME_HASH_DIGITS) - 1)];
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_kstr(&j, "type", STR("io.nats.server.advisory.v1.account_connections"));
	json_kstr(&j, "id", (struct str){ id, sizeof(id) });
	json_ktime(&j, "timestamp", f->now, false);
	server_info(&j, f->o);
	account(&j, f, a);
	json_object_end(&j);
	return (json_end(&j));
}

static int
conns_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const struct facts_account *a;

	if (call->chosen == NULL) {
		a = call->naccounts == 1 ? facts_account_named(f, str_of(call->accounts[0])) : NULL;
		call->silent = a == NULL || a->conns + a->leafs == 0;
		return (call->silent ? 0 : write_conns_event(f, a, out));
	}
	for (a = f->accounts; a < f->accounts + f->naccounts; a++)
		if (call->chosen[a->id] && (buf_add(out, a->name, strlen(a->name) + 1) != 0 ||
		    write_conns_event(f, a, out) != 0 || buf_add(out, "\n", 1) != 0))
			return (-1);
	return (0);
}

const struct page page_account_conns = {
	.path = "account_conns",
	.counter = FACTS_UNCOUNTED,
	.needs = accstatz_needs,
	.build = conns_build,
};
