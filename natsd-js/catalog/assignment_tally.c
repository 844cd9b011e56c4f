#include "config.h"

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/catalog/catalog.h"

#define HALF (INT64_C(1) << 32)

static void
add(struct tally *sum, const struct tally *part, int sign)
{
	sum->streams += sign * part->streams;
	sum->consumers += sign * part->consumers;
	sum->replicated += sign * part->replicated;
	for (unsigned s = 0; s < STORAGES; s++) {
		sum->reserved[s].high += sign * part->reserved[s].high;
		sum->reserved[s].low += sign * part->reserved[s].low;
	}
}

/* ---- keeping them ---- */

static void
book_on_hosts(struct id_table *servers, const struct share *share, int sign)
{
	PEERS_FOREACH(id, &share->hosts) {
		struct tally *sum = id_table_get(servers, id);

		if (sum == NULL)
			must(id_table_put(servers, id, sum = must_alloc(sizeof(*sum))));
		add(sum, &share->tally, sign);
	}
}

static void
book(const struct asset *a, int sign)
{
	add(&a->catalog->tallies[a->share.replicas], &a->share.tally, sign);
	book_on_hosts(&a->cluster->tallies, &a->share, sign);
	if (a->parent != NULL)
		book_on_hosts(&a->parent->hosted, &a->share, sign);
}

void
tally_remove(struct asset *a)
{
	book(a, -1);
	filter_tree_remove(&a->catalog->subjects, &a->share.subjects);
	filter_tree_remove(&a->catalog->subjectless, &a->share.name);
	filter_tree_remove(&a->catalog->mirrors, &a->share.origin);
	filter_tree_remove(&a->catalog->dead_letters, &a->share.dead_letter);
	if (a->share.is_extended)
		a->parent->extended_consumers--;
	if (a->share.is_public) {
		a->parent->public_consumers--;
		filter_tree_remove(&a->parent->filters, &a->share.filters);
	}
	location_leave(&a->share.location);
	a->share = (struct share){ .replicas = 0 };
}

static void
enter_stream(struct asset *a, const struct stream_config *c)
{
	struct share *share = &a->share;

	share->replicas = (unsigned)c->num_replicas;
	share->keeps_by_limits = c->retention == RETENTION_LIMITS;
	share->work_queue = c->retention == RETENTION_WORKQUEUE;
	if (c->max_bytes > 0) {
		share->tally.reserved[c->storage].high = c->max_bytes / HALF;
		share->tally.reserved[c->storage].low = c->max_bytes % HALF;
	}
	for (unsigned i = 0; i < c->subjects.n; i++)
		must(filter_tree_add(&a->catalog->subjects, c->subjects.list[i], a, &share->subjects));
	if (c->subjects.n == 0)
		must(filter_tree_add(&a->catalog->subjectless, a->name, a, &share->name));
	if (c->mirror != NULL && js_name_valid(c->mirror->name) && !str_eq(c->mirror->name, a->name))
		must(filter_tree_add(&a->catalog->mirrors, c->mirror->name, a, &share->origin));
}

static void
enter_extended(struct asset *a, const struct consumer_config *c)
{
	struct str subject = consumer_dead_letter(c);

	a->share.is_extended = true;
	a->parent->extended_consumers++;
	if (subject_valid_publish(subject))
		must(filter_tree_add(&a->catalog->dead_letters, subject, a, &a->share.dead_letter));
}

static void
enter_consumer(struct asset *a, const struct assignment *as)
{
	const struct consumer_config *c = as->consumer_config;
	const struct str *filters;
	unsigned n;

	a->share.replicas = a->parent->share.replicas;
	a->share.location = location_enter(&a->parent->locations, as);
	if (c != NULL && consumer_natsd_only(c) != NULL)
		enter_extended(a, c);
	if (c == NULL || consumer_is_internal(c))
		return;
	a->share.is_public = true;
	a->parent->public_consumers++;
	filters = consumer_filters(c, &n);
	if (a->parent->share.work_queue)
		must(filter_tree_add_all(&a->parent->filters, n == 0 ? &STR(">") : filters, n == 0 ? 1 : n, a,
		    &a->share.filters));
}

static void
recount(struct asset *a)
{
	const struct assignment *as = asset_latest(a);

	tally_remove(a);
	if (as == NULL)
		return;
	a->share.tally = (struct tally){ .streams = a->parent == NULL,
		.consumers = a->parent != NULL, .replicated = asset_replicas(a, as) > 1 };
	a->share.hosts = *membership_target(&as->group);
	if (a->parent != NULL)
		enter_consumer(a, as);
	else if (as->stream_config != NULL)
		enter_stream(a, as->stream_config);
	book(a, 1);
}

/* Updates what the asset adds to the resource totals of its account and servers.  If a stream's
 * replica count or retention policy has changed, its consumers are updated too, since their replica
 * counts depend on both. */
void
tally_update(struct asset *a)
{
	struct share before = a->share;

	STEPS_UNIT(recount(a));
	if (a->share.replicas != before.replicas || a->share.keeps_by_limits != before.keeps_by_limits ||
	    a->share.work_queue != before.work_queue)
		tally_update_consumers(a);
}

void
tally_update_consumers(struct asset *stream)
{
	visit_consumers(stream, VISIT_RECOUNT, recount);
}

bool
tally_is_behind(const struct cluster *cl)
{
	return (visits_are_pending(cl, VISIT_RECOUNT));
}

void
tallies_free(struct id_table *servers)
{
	struct tally *sum;

	for (size_t i = 0; (sum = id_table_next(servers, &i)) != NULL;)
		free(sum);
	id_table_free(servers);
}

/* ---- reading them ---- */

struct tally
tally_of_server(const struct cluster *cl, uint64_t id, const struct asset *except)
{
	const struct tally *all = id_table_get(&cl->tallies, id), *consumers;
	struct tally sum = all != NULL ? *all : (struct tally){ .streams = 0 };

	if (except == NULL)
		return (sum);
	if (peers_has(&except->share.hosts, id))
		add(&sum, &except->share.tally, -1);
	if ((consumers = id_table_get(&except->hosted, id)) != NULL)
		add(&sum, consumers, -1);
	return (sum);
}

struct tally
tally_of_account(const struct cluster *cl, struct str account, unsigned replicas,
    const struct asset *except)
{
	const struct catalog *c = name_list_find(&cl->catalogs, account);
	struct tally sum = c != NULL ? c->tallies[replicas] : (struct tally){ .streams = 0 };

	if (except != NULL && except->share.replicas == replicas)
		add(&sum, &except->share.tally, -1);
	return (sum);
}

int64_t
tally_reserved(const struct tally *t, unsigned storage)
{
	int64_t bytes;

	return (num_mul_i64(t->reserved[storage].high, HALF, &bytes) &&
	    num_add_i64(bytes, t->reserved[storage].low, &bytes) ? bytes : INT64_MAX);
}
