/*
 * An account's limits hold for the whole cluster.  Reservations follow from the assignments; each server
 * publishes the bytes that it stores, on $JSC.ARU.<account>.<peer id>.
 *
 * Tier 0 is that of an account without tiers; tier n has the streams with n replicas.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/num.h"
#include "natsd-js/cluster/cluster.h"

#define USAGE_BYTES (4 * 8 + 4 + JS_TIERS * (3 * 8 + 2))
#define PUBLISH_STEPS 16u
#define FIGURE_MAX  (UINT64_C(1) << 53) /* keeps the sums from wrapping */

struct usage { /* of one account on one server */
	uint64_t bytes[JS_TIERS][STORAGES];
	uint64_t api_total, api_errors;
};

static struct usage *
usage_on(struct js_account *a, uint64_t node)
{
	struct usage *u = id_table_get(&a->usage, node);

	if (u == NULL)
		must(id_table_put(&a->usage, node, u = must_alloc(sizeof(*u))));
	return (u);
}

static struct usage
usage_sum(const struct js_account *a)
{
	struct usage sum = { .api_total = 0 };
	const struct usage *u;

	for (size_t i = 0; (u = id_table_next(&a->usage, &i)) != NULL;) {
		for (unsigned t = 0; t < JS_TIERS; t++)
			for (unsigned s = 0; s < STORAGES; s++)
				sum.bytes[t][s] += u->bytes[t][s];
		sum.api_total += u->api_total;
		sum.api_errors += u->api_errors;
	}
	return (sum);
}

static uint64_t
all_tiers(const struct usage *u, unsigned storage)
{
	uint64_t bytes = 0;

	for (unsigned t = 0; t < JS_TIERS; t++)
		bytes += u->bytes[t][storage];
	return (bytes);
}

/* A publish adds this to the bytes on this server, which are always up to date. */
static void
update_offsets(struct js_account *a)
{
	const struct usage *own = usage_on(a, a->js->cluster->self);
	struct usage sum = usage_sum(a);

	for (unsigned t = 0; t < JS_TIERS; t++)
		for (unsigned s = 0; s < STORAGES; s++)
			a->tier_offset[t][s] = (int64_t)(sum.bytes[t][s] - all_tiers(own, s));
}

void
usage_forget(struct js_account *a, uint64_t node)
{
	struct usage *u;

	if (node != 0) {
		free(id_table_get(&a->usage, node));
		id_table_remove(&a->usage, node);
		update_offsets(a);
		return;
	}
	for (size_t i = 0; (u = id_table_next(&a->usage, &i)) != NULL;)
		free(u);
	id_table_free(&a->usage);
}

/* ---- between servers ---- */

static struct str
tier_name(unsigned tier, char text[2])
{
	text[0] = 'R';
	text[1] = (char)('0' + tier);
	return ((struct str){ text, tier == 0 ? 0 : 2 });
}

static uint64_t
read_figure(struct rd *in)
{
	uint64_t n = rd_u64(in);

	return (n < FIGURE_MAX ? n : 0);
}

static void
decode(struct rd in, struct usage *u)
{
	uint32_t more = 0;

	*u = (struct usage){ .api_total = 0 };
	for (uint32_t i = 0; i <= more && !in.short_; i++) {
		uint64_t memory = read_figure(&in), files = read_figure(&in), tier = 0;
		struct str name;

		if (i == 0) {
			u->api_total = read_figure(&in);
			u->api_errors = read_figure(&in);
			more = rd_u32(&in);
		}
		name = rd_bytes(&in, read_figure(&in));
		if (name.n > 0 && num_parse_u64((struct str){ name.p + 1, name.n - 1 }, 1, JS_TIERS - 1, &tier) != 0)
			continue;
		u->bytes[tier][STORAGE_MEMORY] = memory;
		u->bytes[tier][STORAGE_FILE] = files;
	}
}

static void
take_usage(struct request *rq, void *cluster)
{
	struct str rest = rq->msg.subject, name = STR_NONE;
	const struct cluster *cl = cluster;
	struct js_account *a;
	uint64_t node;

	for (unsigned i = 0; i < 3; i++)
		name = str_cut(&rest, '.');
	node = peer_of_text(rest);
	if ((a = name_list_find(&rq->js->accounts, name)) == NULL || node == cl->self ||
	    !(group_peer(&cl->meta, node)->state & PEER_MEMBER) || rq->msg.payload.n < 32)
		return;
	decode(rd_of(rq->msg.payload.p, rq->msg.payload.n), usage_on(a, node));
	update_offsets(a);
}

static void
publish(struct cluster *cl, const struct js_account *a, const struct usage *u)
{
	char bytes[USAGE_BYTES], subject[CALL_SUBJECT_MAX], text[2];
	unsigned first = js_account_tier(a, 1), last = js_account_tier(a, JS_REPLICAS_MAX);
	struct wr out = wr_of(bytes, sizeof(bytes));

	for (unsigned t = first; t <= last; t++) {
		struct str name = tier_name(t, text);

		wr_u64(&out, u->bytes[t][STORAGE_MEMORY]);
		wr_u64(&out, u->bytes[t][STORAGE_FILE]);
		if (t == first) {
			wr_u64(&out, u->api_total);
			wr_u64(&out, u->api_errors);
			wr_u32(&out, last - first);
		}
		wr_u64(&out, name.n);
		wr_bytes(&out, name.p, name.n);
	}
	(void)snprintf(subject, sizeof(subject), "$JSC.ARU.%s.%.8s", a->name.p, peer_text(cl->self).text);
	call_publish(cl->js, str_of(subject), STR_NONE, (struct str){ bytes, wr_len(&out) });
}

static struct usage
measure(const struct js_account *a)
{
	struct usage u = { .api_total = a->api_total, .api_errors = a->api_errors };

	if (!a->limits.tiered)
		memcpy(u.bytes[0], a->used_bytes, sizeof(u.bytes[0]));
	else
		for (unsigned replicas = 0; replicas <= JS_REPLICAS_MAX; replicas++)
			for (unsigned s = 0; s < STORAGES; s++)
				u.bytes[js_account_tier(a, replicas)][s] += a->used_by_replicas[replicas][s];
	return (u);
}

/* Bytes may change their tier while their sum stays. */
static void
update_own(struct cluster *cl, struct js_account *a, bool repeat)
{
	struct usage *u = usage_on(a, cl->self), now = measure(a);

	if (!repeat && memcmp(u, &now, sizeof(now)) == 0)
		return;
	*u = now;
	steps_take(PUBLISH_STEPS);
	update_offsets(a);
	publish(cl, a, u);
}

static void
update_if_used(struct js_account *a)
{
	struct cluster *cl = a->js->cluster;

	if (a->loaded && (a->streams.count > 0 || a->api_total > 0 || a->usage.count > 0))
		update_own(cl, a, cl->control->repeats_usage);
}

void
usage_tick(struct cluster *cl, bool repeat)
{
	cl->control->usage_is_due |= repeat;
	if (pass_is_running(cl, PASS_USAGE))
		return;
	cl->control->repeats_usage = cl->control->usage_is_due;
	cl->control->usage_is_due = false;
	pass_begin(cl, PASS_USAGE, (struct pass_ops){ .account = update_if_used });
}

void
usage_start(struct cluster *cl)
{
	static const struct endpoint_ops ops = CALL_ENDPOINT(take_usage);

	call_listen(cl->js, &cl->endpoints, &ops, cl, "$JSC.ARU.*.*");
}

/* ---- reservations ---- */

static void
reserve(uint64_t *sum, int64_t each, int64_t copies)
{
	int64_t bytes = INT64_MAX;

	(void)num_mul_i64(each > 0 ? each : 0, copies, &bytes);
	if (!num_add_u64(*sum, (uint64_t)bytes, sum))
		*sum = UINT64_MAX;
}

/* Of one tier, or with 0 of all.  per_replica: each replica reserves its bytes. */
static struct account_figures
figures_of(const struct js_account *a, unsigned tier, const struct asset *except, bool per_replica)
{
	struct account_figures f = { .streams = 0 };

	for (unsigned replicas = 1; replicas <= JS_REPLICAS_MAX; replicas++) {
		struct tally t = tally_of_account(a->js->cluster, a->name, replicas, except);

		if (tier != 0 && tier != replicas)
			continue;
		f.streams += (uint64_t)t.streams;
		f.consumers += (uint64_t)t.consumers;
		for (unsigned s = 0; s < STORAGES; s++)
			reserve(&f.reserved[s], tally_reserved(&t, s), per_replica ? replicas : 1);
	}
	return (f);
}

struct account_figures
usage_of_others(const struct js_account *a, unsigned tier, const struct asset *stream)
{
	return (figures_of(a, tier, stream, tier == 0));
}

struct account_figures
usage_figures(struct js_account *a, unsigned tier)
{
	struct account_figures f = figures_of(a, tier, NULL, false);
	struct usage sum;

	update_own(a->js->cluster, a, false);
	sum = usage_sum(a);
	for (unsigned s = 0; s < STORAGES; s++)
		f.used[s] = tier == 0 ? all_tiers(&sum, s) : sum.bytes[tier][s];
	f.api_total = sum.api_total;
	f.api_errors = sum.api_errors;
	return (f);
}
