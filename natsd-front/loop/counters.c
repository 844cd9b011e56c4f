#include "config.h"

#include "natsd-front/loop/counters.h"

#include <stddef.h>

#include "natsd-front/conn/tally.h"

struct counter {
	const char *name; /* NULL: the end */
	size_t at;
};

#define STAT(name, member) { name, offsetof(struct worker_stats, member) }
#define STATS_OF_LINKS(name, source) \
	STAT(name ".in_msgs", linked[source].in_msgs), STAT(name ".in_bytes", linked[source].in_bytes), \
	STAT(name ".out_msgs", linked[source].out_msgs), STAT(name ".out_bytes", linked[source].out_bytes), \
	STAT(name ".slow", linked[source].slow), STAT(name ".stale", linked[source].stale)
#define STAT_OF_DISCARD(NAME, label, ...) STAT("discarded." label, discarded[DISCARD_##NAME]),

static const struct counter of_server[] = {
	STAT("in_msgs", in_msgs), STAT("in_bytes", in_bytes), STAT("out_msgs", out_msgs), STAT("out_bytes", out_bytes),
	STAT("connections", total_conns), STAT("slow", slow_consumers), STAT("stalled", stalled), STAT("stale", stale_conns),
	STAT("dropped", dropped), STAT("overrun", overrun), STAT("unstored", unstored),
	STATS_OF_LINKS("routes", MSG_FROM_ROUTE), STATS_OF_LINKS("gateways", MSG_FROM_GATEWAY), STATS_OF_LINKS("leafs", MSG_FROM_LEAF),
	DISCARD_LIST(STAT_OF_DISCARD)
	{ NULL, 0 },
};

#define TALLY(name, member) { name, offsetof(struct tally, member) }
#define TALLIES_OF_LINKS(name, kind) \
	TALLY(name ".in_msgs", linked_in[kind].msgs), TALLY(name ".in_bytes", linked_in[kind].bytes), \
	TALLY(name ".out_msgs", linked_out[kind].msgs), TALLY(name ".out_bytes", linked_out[kind].bytes)

static const struct counter of_account[] = {
	TALLY("in_msgs", in_msgs), TALLY("in_bytes", in_bytes), TALLY("out_msgs", out_msgs), TALLY("out_bytes", out_bytes),
	TALLY("slow", slow_consumers),
	TALLIES_OF_LINKS("routes", TALLY_ROUTES), TALLIES_OF_LINKS("gateways", TALLY_GATEWAYS), TALLIES_OF_LINKS("leafs", TALLY_LEAFS),
	{ NULL, 0 },
};

static void
pack_table(const struct counter *table, const void *values, struct image_counter r, struct image_out *out)
{
	for (; table->name != NULL; table++) {
		r.name = str_of(table->name);
		memcpy(&r.value, (const char *)values + table->at, sizeof(r.value));
		if (r.value != 0)
			image_put_counter(out, &r);
	}
}

void
counters_pack(const struct worker *w, struct image_out *out)
{
	pack_table(of_server, &w->stats, (struct image_counter){ .worker = w->index }, out);
	for (uint32_t id = 1; id < w->tallies.size; id++)
		pack_table(of_account, &w->tallies.at[id], (struct image_counter){ .worker = w->index, .account = id }, out);
}

static void
unpack_table(const struct counter *table, void *values, const struct image_counter *r)
{
	for (; values != NULL && table->name != NULL; table++)
		if (str_eq(r->name, str_of(table->name)))
			memcpy((char *)values + table->at, &r->value, sizeof(r->value));
}

void
counter_unpack(struct worker *w, const struct image_counter *r)
{
	const struct account *a = accounts_get(&w->shared->accounts, r->account);

	if (r->account == 0)
		unpack_table(of_server, &w->stats, r);
	else if (a != NULL)
		unpack_table(of_account, tally_of(w, a), r);
	w->dropped_told = w->stats.dropped;
	w->overrun_told = w->stats.overrun;
	w->unstored_told = w->stats.unstored;
}
