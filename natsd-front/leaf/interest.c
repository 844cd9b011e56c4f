/*
 * The LS+ and LS- lines that we send.  A connection keeps no list of what was announced on it.
 * That is computed: the account's interest, minus the kinds of source that the other server may not
 * see, minus the subscriptions that came from its own cluster.
 */
#include "config.h"

#include <sys/random.h>

#include <stdlib.h>

#include "common/crypto/name_hash.h"
#include "common/subject/subject.h"
#include "natsd-front/import/import.h"
#include "natsd-front/leaf/leaf.h"

#define ALL_SOURCES (INTEREST_BIT(INTEREST_SOURCES) - 1)
#define LEAF_SOURCES \
	(INTEREST_BIT(INTEREST_LEAF) | INTEREST_BIT(INTEREST_HUB) | INTEREST_BIT(INTEREST_ROUTED_LEAF))
#define SPOKE_SOURCES \
	(INTEREST_BIT(INTEREST_LOCAL) | INTEREST_BIT(INTEREST_LEAF) | INTEREST_BIT(INTEREST_SERVICE))
#define MAPPED_BYTES_MAX ACCESS_ENCODED_MAX

struct leaf_account *
leaf_account_of(struct leaf *l)
{
	struct account *a = leaf_conn(l)->account;
	struct leaf_account *home = id_table_get(&leaves_shared(l->all)->accounts, a->id);
	size_t size = sizeof(*home) + leaf_worker(l)->shared->nworkers * sizeof(struct leaf_mappings);
	uint8_t chance[LEAF_LOOP_CHARS];

	if (home != NULL)
		return (home);
	if (getrandom(chance, sizeof(chance), 0) != sizeof(chance) ||
	    (home = calloc(1, size)) == NULL || id_table_put(&leaves_shared(l->all)->accounts, a->id, home) != 0) {
		free(home);
		conn_no_memory(leaf_conn(l), REASON_READ_ERROR, "its account");
		return (NULL);
	}
	*home = (struct leaf_account){ .account = a, .unchecked_roster.max_leafs = -1, .loop_subject = LEAF_LOOP_PREFIX };
	for (size_t i = 0; i < sizeof(chance); i++)
		home->loop_subject[strlen(LEAF_LOOP_PREFIX) + i] =
		    NAME_HASH_DIGITS[chance[i] % strlen(NAME_HASH_DIGITS)];
	return (home);
}

/*
 * The sources of interest (INTEREST_BITs) that are announced on this connection.  A leaf node does
 * not announce its routes' interest to its upstream server, since each server of its cluster has
 * its own connection.
 */
static unsigned
visible_sources(const struct leaf *l, struct str subject)
{
	bool narrow = leaf_is_spoke(l) && !str_starts(subject, STR(LEAF_LOOP_PREFIX));

	return ((narrow ? SPOKE_SOURCES : ALL_SOURCES) & ~(leaf_peer(l)->isolated ? LEAF_SOURCES : 0));
}

static uint64_t
connection_share(struct leaf *l, const struct worker *by, const struct interest_key *key)
{
	struct buf *sid = &leaves_shared(l->all)->sid;
	const struct sub *s;

	if (key->queue.n == 0)
		return (sub_map_find(&leaf_public_conn(l)->subs, key->subject) != NULL);
	sid->len = 0;
	if (buf_addf(sid, STR_FMT " " STR_FMT, STR_ARG(key->subject), STR_ARG(key->queue)) != 0)
		leaf_dismiss(l, by, leaf_close_for_memory);
	s = sub_map_find(&leaf_public_conn(l)->subs, buf_str(sid));
	return (s == NULL ? 0 : sub_weight(s));
}

static uint64_t
own_share(struct leaf *l, const struct worker *by, struct interest_key key, unsigned sources)
{
	struct interest_counts counts;

	if (leaf_peer(l)->cluster[0] == '\0')
		return ((sources & INTEREST_BIT(leaf_peer(l)->source)) != 0 ? connection_share(l, by, &key) : 0);
	key.origin = str_of(leaf_peer(l)->cluster);
	counts = interest_get(l->all->links, &key);
	return (interest_sum(&counts, sources));
}

static void
announce(struct leaf *l, const struct worker *by, struct str subject, struct str queue, uint64_t weight)
{
	if (leaf_may_announce(l, leaf_public(l)->receive, subject, queue))
		leaf_post_sub(l, by, subject, queue, weight);
}

/* ---- changes ---- */

static bool
is_own_change(const struct leaf *l, const struct interest_change *change)
{
	return (change->link == leaf_peer(l) ||
	    (change->key.origin.n != 0 && str_eq(change->key.origin, str_of(leaf_peer(l)->cluster))));
}

/*
 * Sends LS+ or LS- if the change alters what this connection should know.  `shared`: leaf
 * connections other than the one that changed may also subscribe to the subject.
 */
static void
announce_change(struct leaf *l, const struct interest_change *change, bool shared)
{
	unsigned sources = visible_sources(l, change->key.subject);
	uint64_t weight;

	if ((sources & INTEREST_BIT(change->source)) == 0 || leaf_seen_closing(l, change->by) ||
	    is_own_change(l, change))
		return;
	weight = interest_sum(&change->all, sources) - (shared ? own_share(l, change->by, change->key, sources) : 0);
	if (change->key.queue.n != 0 || weight == 0 || (int64_t)weight == change->delta)
		announce(l, change->by, change->key.subject, change->key.queue, weight);
}

void
leaf_interest_changed(void *ctx, const struct interest_change *change)
{
	struct leaves *all = ctx;
	struct leaf_account *home = id_table_get(&leaves_shared(all)->accounts, change->key.account->id);
	uint64_t of_leaves = interest_sum(&change->all, LEAF_SOURCES);
	struct leaf *l;

	if (home == NULL)
		return;
	if ((INTEREST_BIT(change->source) & LEAF_SOURCES) != 0 && change->delta > 0)
		of_leaves -= (uint64_t)change->delta;
	LIST_FOREACH(l, &leaf_roster(home)->leaves, in_account)
		announce_change(l, change, of_leaves != 0);
}

/* ---- a new connection ---- */

static uint64_t
visible_weight(struct leaf *l, const struct interest_key *key, const struct interest_counts *counts)
{
	/*
	 * Pass no subject, so that loop detection subjects ($LDS) get no special treatment: those
	 * of one upstream server are then not announced to another when it connects.  If there is a
	 * loop, announcing them would close an older connection instead of this new one.
	 */
	unsigned sources = visible_sources(l, STR_NONE);

	if (key->origin.n != 0)
		return (0);
	if (interest_sum(counts, sources & LEAF_SOURCES) == 0)
		return (interest_sum(counts, sources));
	return (interest_sum(counts, sources) - own_share(l, leaf_worker(l), *key, sources));
}

static void
announce_entry(void *l, const struct interest_key *key, const struct interest_counts *counts)
{
	uint64_t weight = visible_weight(l, key, counts);

	if (weight != 0)
		announce(l, leaf_worker(l), key->subject, key->queue, weight);
}

/*
 * Announces $JS.API.> for leaf nodes that use this server's JetStream through an empty
 * default_js_domain.  We cannot tell which ones do; the others ignore this subscription.
 */
static void
offer_js_api(struct leaf *l)
{
	const struct options *o = leaf_options(l);
	const struct str api = STR("$JS.API.>");

	if (!leaf_is_spoke(l) && leaf_peer(l)->filter->fence == JS_FENCE_CLIENTS &&
	    (o->jetstream || imports_forward_api(o)) &&
	    (leaf_public(l)->receive == NULL || permit_publish_some(leaf_public(l)->receive, api)))
		leaf_post_sub(l, leaf_worker(l), api, STR_NONE, 1);
}

void
leaf_announce_all(struct leaf *l)
{
	announce(l, leaf_worker(l), str_of(leaf_public(l)->home->loop_subject), STR_NONE, 1);
	if (leaf_worker(l)->shared->gateways != NULL)
		announce(l, leaf_worker(l), STR("_GR_.>"), STR_NONE, 1);
	offer_js_api(l);
	interest_walk(l->all->links, leaf_public(l)->home->account, announce_entry, l);
}

/* ---- new permissions ---- */

struct review {
	struct leaf *leaf;
	const struct permit *former;
};

static void
review_entry(void *ctx, const struct interest_key *key, const struct interest_counts *counts)
{
	const struct review *r = ctx;
	struct leaf *l = r->leaf;
	bool allowed = leaf_may_announce(l, leaf_public(l)->receive, key->subject, key->queue);
	uint64_t weight = visible_weight(l, key, counts);

	if (weight != 0 && allowed != leaf_may_announce(l, r->former, key->subject, key->queue))
		leaf_post_sub(l, leaf_worker(l), key->subject, key->queue, allowed ? weight : 0);
}

void
leaf_announce_difference(struct leaf *l, const struct permit *former_receive)
{
	interest_walk(l->all->links, leaf_public(l)->home->account, review_entry,
	    &(struct review){ l, former_receive });
}

/* ---- mappings: their source subjects are announced even without a subscriber ---- */

static void
count_sources(struct worker *w, struct account *a, struct str sources, int delta)
{
	while (sources.n > 0) {
		struct interest_change change = { .source = INTEREST_SERVICE, .delta = delta, .by = w,
			.key = { .account = a, .subject = str_cut(&sources, '\n') } };

		interest_add(w->shared->links, &change);
	}
}

/*
 * Whether to announce a mapping's source subject.  $JS subjects wait until natsd-js has subscribed:
 * nothing would answer before, and a leaf node's requests cannot be held back.
 */
static bool
takes_messages(const struct leaf *l, struct str source)
{
	return (subject_valid(source) && (leaf_worker(l)->early == NULL || !str_starts(source, STR("$JS."))));
}

/*
 * The source subjects of an account's subject mappings are announced to leaf nodes like
 * subscriptions.  Replaces this worker's list of them with `sources`, and takes ownership of that
 * buffer.  The new list is added before the old one is removed, so that a subject in both is never
 * withdrawn.
 */
static void
replace_sources(struct worker *w, struct leaf_account *home, struct buf sources)
{
	struct buf *counted = &leaf_mapped(home, w)->sources;

	if (!str_eq(buf_str(&sources), buf_str(counted))) {
		count_sources(w, home->account, buf_str(&sources), 1);
		count_sources(w, home->account, buf_str(counted), -1);
	}
	buf_free(counted);
	*counted = sources;
}

void
leaf_announce_mappings(struct leaf *l, struct leaf_account *home)
{
	const struct access_account *config = leaf_conn(l)->limits->said;
	struct buf sources = BUF_INIT(MAPPED_BYTES_MAX);

	for (size_t i = 0; i < config->nmappings; i++)
		if (takes_messages(l, config->mappings[i].source) &&
		    buf_addf(&sources, STR_FMT "\n", STR_ARG(config->mappings[i].source)) != 0)
			conn_no_memory(leaf_conn(l), REASON_WRITE_ERROR, "its account's mappings");
	replace_sources(leaf_worker(l), home, sources);
}

void
leaf_withdraw_mappings(struct worker *w, struct leaf_account *home)
{
	replace_sources(w, home, BUF_INIT(MAPPED_BYTES_MAX));
}
