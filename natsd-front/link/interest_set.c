#include "config.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/account/sub_log.h"
#include "common/base/keyed_hash.h"
#include "natsd-front/import/import.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/link_image.h"

/*
 * The values of enum interest_source below this stand for local subscribers and leaf connections.
 * If account A imports a stream from account B, such subscriptions in A also count as interest in
 * B.
 */
#define DIRECT_SOURCES (INTEREST_HUB + 1u)
#define CHANGES_PER_LOCK 256u /* most changes applied from the sub_log per hold of links_lock() */

struct entry {
	struct entry *next; /* next entry with the same hash */
	struct interest_counts counts;
	uint64_t direct[DIRECT_SOURCES]; /* the part of `counts` that is not derived from imports */
	uint32_t origin_n, subject_n, queue_n;
	char text[]; /* origin, subject and queue, concatenated */
};

struct derived { /* a change of interest that an import causes */
	struct links *links;
	struct interest_change change;
};

static struct interest_key
key_of(struct account *a, const struct entry *e)
{
	const char *subject = e->text + e->origin_n;

	return ((struct interest_key){ a, { e->text, e->origin_n }, { subject, e->subject_n },
	    { subject + e->subject_n, e->queue_n } });
}

static bool
same_key(const struct interest_key *a, const struct interest_key *b)
{
	return (a->account == b->account && str_eq(a->subject, b->subject) &&
	    str_eq(a->queue, b->queue) && str_eq(a->origin, b->origin));
}

static uint64_t
hash_of(const struct interest_key *k)
{
	return (keyed_hash(k->subject) + 31 * keyed_hash(k->queue) + 61 * keyed_hash(k->origin));
}

/* Returns the chain pointer to the entry for `k`, or to the NULL that ends the chain. */
static struct entry **
find(struct entry **at, const struct interest_key *k)
{
	for (; *at != NULL; at = &(*at)->next) {
		struct interest_key here = key_of(k->account, *at);

		if (same_key(&here, k))
			break;
	}
	return (at);
}

static struct id_table *
make_set(struct id_table *sets, const struct account *a)
{
	struct id_table *set = id_table_get(sets, a->id);

	if (set != NULL || (set = calloc(1, sizeof(*set))) == NULL ||
	    id_table_put(sets, a->id, set) == 0)
		return (set);
	free(set);
	return (NULL);
}

static struct entry *
make_entry(struct id_table *set, const struct interest_key *k)
{
	uint64_t hash = hash_of(k);
	size_t n = k->origin.n + k->subject.n + k->queue.n;
	struct entry *first = id_table_get(set, hash), *e = *find(&first, k);
	struct wr text;

	if (e != NULL || (e = malloc(sizeof(*e) + n)) == NULL)
		return (e);
	*e = (struct entry){ .next = first, .origin_n = (uint32_t)k->origin.n,
		.subject_n = (uint32_t)k->subject.n, .queue_n = (uint32_t)k->queue.n };
	text = wr_of(e->text, n);
	wr_bytes(&text, k->origin.p, k->origin.n);
	wr_bytes(&text, k->subject.p, k->subject.n);
	wr_bytes(&text, k->queue.p, k->queue.n);
	if (id_table_put(set, hash, e) == 0)
		return (e);
	free(e);
	return (NULL);
}

/* Finds or adds the entry that counts the subscriptions for `k`.  NULL: no memory. */
static struct entry *
entry_in(struct id_table *sets, const struct interest_key *k)
{
	struct id_table *set = make_set(sets, k->account);

	return (set != NULL ? make_entry(set, k) : NULL);
}

static void
remove_entry(struct id_table *set, const struct interest_key *k, struct entry *e)
{
	uint64_t hash = hash_of(k);
	struct entry *first = id_table_get(set, hash);

	*find(&first, k) = e->next;
	free(e);
	id_table_remove(set, hash);
	if (first != NULL)
		(void)id_table_put(set, hash, first); /* cannot fail: a slot was just freed */
	if (set->count == 0)
		id_table_free(set);
}

/*
 * Adds `delta` to the count, but stops at zero: an earlier addition may have been lost for lack of
 * memory.
 */
static void
adjust(uint64_t *count, int64_t delta)
{
	*count = delta < 0 && *count < (uint64_t)-delta ? 0 : *count + (uint64_t)delta;
}

static struct interest_counts
count(struct links *all, const struct interest_key *k, const struct interest_change *c, bool direct)
{
	struct id_table *set = make_set(&links_interest(all)->sets, k->account);
	struct entry *e = set != NULL ? make_entry(set, k) : NULL;
	struct interest_counts after = { { 0 } };

	if (e == NULL) {
		log_error("No memory to announce a subscription in account %s", k->account->name);
		return (after);
	}
	adjust(&e->counts.by[c->source], c->delta);
	if (direct)
		adjust(&e->direct[c->source], c->delta);
	after = e->counts;
	if (interest_sum(&after, ~0u) == 0)
		remove_entry(set, k, e);
	return (after);
}

/* ---- observers ---- */

/*
 * Reports a change to observers.  is_anywhere selects those that may be called on any worker (they
 * have `collect`); otherwise those that run only on ROUTE_WORKER.
 */
static void
tell(const struct links *all, const struct interest_change *c, bool is_anywhere)
{
	for (const struct interest_observer *o = all->observers; o != NULL; o = o->next)
		if ((o->collect != NULL) == is_anywhere && (o->sources & INTEREST_BIT(c->source)) != 0)
			o->changed(o->ctx, c);
}

static bool
concerns_route_worker(const struct links *all, const struct interest_change *c)
{
	for (const struct interest_observer *o = all->observers; o != NULL; o = o->next)
		if (o->collect == NULL && (o->sources & INTEREST_BIT(c->source)) != 0)
			return (true);
	return (false);
}

static void
defer(struct links *all, const struct interest_change *c)
{
	const struct str texts[] = { { (const char *)c, sizeof(*c) }, c->key.origin, c->key.subject, c->key.queue };
	size_t n = texts[0].n + texts[1].n + texts[2].n + texts[3].n;
	uint8_t *room = buf_room(&links_interest(all)->deferred, n);
	struct wr out;

	if (room == NULL) {
		log_error("No memory to announce a subscription in account %s", c->key.account->name);
		return;
	}
	out = wr_of(room, n);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		wr_bytes(&out, texts[i].p, texts[i].n);
	links_interest(all)->deferred.len += n;
	links_wake(c->by, ROUTE_WORKER);
}

static void
tell_deferred(struct links *all)
{
	struct interest_change c;

	if (links_interest(all)->deferred.len == 0)
		return;
	for (struct rd in = rd_of(links_interest(all)->deferred.data, links_interest(all)->deferred.len);
	    rd_left(&in) > 0 && !all->w->stopping;) {
		local_read(&in, &c, sizeof(c));
		c.key.origin = rd_bytes(&in, c.key.origin.n);
		c.key.subject = rd_bytes(&in, c.key.subject.n);
		c.key.queue = rd_bytes(&in, c.key.queue.n);
		c.link = NULL;
		tell(all, &c, false);
	}
	buf_free(&links_interest(all)->deferred);
}

static void
apply(struct links *all, struct interest_change *c, bool direct)
{
	struct interest_key total = c->key;

	total.origin = STR_NONE;
	c->all = count(all, &total, c, direct);
	if (c->key.origin.n != 0)
		c->of_origin = count(all, &c->key, c, false);
	if (c->by->stopping || all->is_inheriting)
		return;
	tell(all, c, true);
	if (!concerns_route_worker(all, c))
		return;
	if (c->by->index != ROUTE_WORKER) {
		defer(all, c);
		return;
	}
	tell_deferred(all);
	tell(all, c, false);
}

static void
send_post(struct links *all, struct worker *w)
{
	links_lock(all);
	links_worker_state(w)->has_post = false;
	if (w->index == ROUTE_WORKER)
		tell_deferred(all);
	links_unlock(all);
	for (const struct interest_observer *o = all->observers; o != NULL; o = o->next)
		if (o->collect != NULL)
			o->collect(o->ctx, w);
}

void
interest_collect(struct worker *w)
{
	struct links *all = w->shared->links;

	if (all == NULL)
		return;
	if (links_worker_state(w)->has_post)
		send_post(all, w);
	links_ring(w);
}

/* ---- imports ---- */

static void
apply_derived(void *arg, struct account *a, struct str subject)
{
	struct derived *d = arg;

	d->change.key.account = a;
	d->change.key.subject = subject;
	apply(d->links, &d->change, false);
}

static void
add_to_exporters(struct links *all, const struct imports *imports, const struct interest_change *c)
{
	struct derived d = { all, *c };

	d.change.link = NULL;
	d.change.key.origin = c->source == INTEREST_LOCAL ? STR_NONE : STR("_");
	imports_each_exporter(c->by, imports, c->key.account, c->key.subject, apply_derived, &d);
}

static void
count_streams(struct links *all, struct account *a, const struct imports *imports, int64_t sign)
{
	const struct id_table *set = a != NULL ? id_table_get(&links_interest(all)->sets, a->id) : NULL;
	const struct entry *e;

	if (set == NULL || !imports_have_streams(imports, a))
		return;
	for (size_t at = 0; (e = id_table_next(set, &at)) != NULL;)
		for (; e != NULL; e = e->next)
			for (enum interest_source s = 0; s < DIRECT_SOURCES; s++) {
				struct interest_change c = { .key = key_of(a, e), .source = s, .by = all->w,
					.delta = sign * (int64_t)e->direct[s] };

				if (c.delta != 0)
					add_to_exporters(all, imports, &c);
			}
}

static void
count_imports(struct links *all, struct account *importer, const struct imports *imports,
    int64_t sign)
{
	const struct accounts *accounts = &all->w->shared->accounts;
	const struct import *im;

	if (imports == NULL)
		return;
	for (size_t i = 0; (im = imports_at(imports, i)) != NULL; i++) {
		struct derived d = { all, { .source = im->sub->source, .delta = sign, .by = all->w } };

		if (im->kind != IMPORT_STREAM)
			apply_derived(&d, im->sub->account, sub_subject(im->sub));
	}
	count_streams(all, importer, imports, sign);
	for (uint32_t id = 1; importer == NULL && id <= accounts->highest; id++)
		count_streams(all, accounts_get(accounts, id), imports, sign);
}

/*
 * Replaces the interest that the imports `from` cause in exporting accounts with that of the
 * imports `to`.  Additions come first, so that interest that stays is never withdrawn.
 */
void
interest_swap_imports(struct worker *w, struct account *importer, const struct imports *from,
    const struct imports *to)
{
	struct links *all = w->shared->links;

	if (w->index != ROUTE_WORKER || all == NULL)
		return;
	links_lock(all);
	count_imports(all, importer, to, 1);
	count_imports(all, importer, from, -1);
	*(importer != NULL ? &links_interest(all)->claimed_imports[importer->id] : &links_interest(all)->imports) = to;
	links_unlock(all);
}

/* ---- updates and queries ---- */

void
interest_observe(struct links *all, struct interest_observer *o)
{
	o->next = all->observers;
	all->observers = o;
	all->observed |= o->sources;
}

void
interest_add(struct links *all, struct interest_change *c)
{
	bool direct = c->source < DIRECT_SOURCES;
	const struct imports *imports;

	if (c->delta == 0)
		return;
	links_lock(all);
	apply(all, c, direct);
	imports = links_interest(all)->claimed_imports != NULL
	    ? links_interest(all)->claimed_imports[c->key.account->id] : links_interest(all)->imports;
	if (direct && imports != NULL)
		add_to_exporters(all, imports, c);
	links_unlock(all);
}

static struct interest_change
read_record(struct worker *w, struct rd *in)
{
	struct interest_change c;
	struct sub_log_record r;

	memcpy(&r, in->at, sizeof(r));
	in->at += sizeof(r);
	c = (struct interest_change){ .key.account = r.account, .source = r.source, .delta = r.delta,
		.is_withdrawal = r.is_withdrawal, .by = w };
	c.key.subject = rd_bytes(in, r.subject_n);
	c.key.queue = rd_bytes(in, r.queue_n);
	return (c);
}

/*
 * Applies up to CHANGES_PER_LOCK subscription changes of the current batch.  Consecutive records with
 * the same key, source and sign are merged into one change.
 */
static void
apply_records(struct links *all, struct worker *w)
{
	struct rd in = rd_of(links_interest(all)->batch.data + links_interest(all)->batch_at,
	    links_interest(all)->batch.len - links_interest(all)->batch_at);
	struct interest_change run = read_record(w, &in);

	for (unsigned changes = 1; rd_left(&in) > 0 && changes < CHANGES_PER_LOCK;) {
		struct interest_change c = read_record(w, &in);

		if (same_key(&c.key, &run.key) && c.source == run.source && c.delta * run.delta > 0) {
			run.delta += c.delta;
			run.is_withdrawal |= c.is_withdrawal;
		} else {
			interest_add(all, &run);
			run = c;
			changes++;
		}
	}
	interest_add(all, &run);
	links_interest(all)->batch_at = links_interest(all)->batch.len - rd_left(&in);
}

/*
 * Applies one more part of the logged subscription changes.  False: all batches up to number `last`
 * are applied already.
 */
static bool
apply_some(struct links *all, struct worker *w, uint64_t last)
{
	if (links_interest(all)->batches > last || (links_interest(all)->batches == last && !all->applying))
		return (false);
	if (!all->applying) {
		all->applying = true;
		links_interest(all)->batch = sub_log_take(w->shared->sub_log);
		links_interest(all)->batch_at = 0;
		links_interest(all)->batches++;
	}
	if (links_interest(all)->batch_at < links_interest(all)->batch.len)
		apply_records(all, w);
	if (links_interest(all)->batch_at == links_interest(all)->batch.len) {
		buf_free(&links_interest(all)->batch);
		all->applying = false;
	}
	return (true);
}

static void
apply_log(struct links *all, struct worker *w)
{
	uint64_t last;

	links_lock(all);
	last = links_interest(all)->batches + w->shared->sub_log->waiting;
	while (apply_some(all, w, last)) {
		if (!all->applying)
			continue;
		links_unlock(all);
		interest_collect(w);
		links_lock(all);
	}
	links_unlock(all);
}

/*
 * Applies pending subscription changes, and sends what is queued for this worker's links.  A change
 * moves through the flags `waiting` (logged), `applying` and `has_post` (queued), and each is set
 * before the previous one is cleared.  Testing them in this order therefore misses no change.
 */
void
interest_update(struct worker *w)
{
	struct links *all = w->shared->links;

	if (w->shared->sub_log->waiting || all->applying)
		apply_log(all, w);
	if (links_worker_state(w)->has_post)
		send_post(all, w);
}

void
interest_walk(struct links *all, struct account *a,
    void (*fn)(void *, const struct interest_key *, const struct interest_counts *), void *ctx)
{
	const struct id_table *set;
	const struct entry *e;

	links_lock(all);
	set = id_table_get(&links_interest(all)->sets, a->id);
	for (size_t at = 0; set != NULL && (e = id_table_next(set, &at)) != NULL;)
		for (; e != NULL; e = e->next) {
			struct interest_key key = key_of(a, e);

			fn(ctx, &key, &e->counts);
		}
	links_unlock(all);
}

static struct interest_counts
counts_in(const struct id_table *sets, const struct interest_key *k)
{
	const struct id_table *set = id_table_get(sets, k->account->id);
	struct entry *first = set != NULL ? id_table_get(set, hash_of(k)) : NULL;
	const struct entry *e = *find(&first, k);

	return (e != NULL ? e->counts : (struct interest_counts){ { 0 } });
}

struct interest_counts
interest_get(struct links *all, const struct interest_key *k)
{
	return (counts_in(&links_interest(all)->sets, k));
}

uint64_t
interest_unnamed(struct links *all, struct interest_key key, const struct interest_counts *counts)
{
	key.origin = STR("_");
	return (counts->by[INTEREST_LEAF] == 0 ? 0 : interest_get(all, &key).by[INTEREST_LEAF]);
}

uint64_t
interest_sum(const struct interest_counts *counts, unsigned sources)
{
	uint64_t sum = 0;

	for (unsigned s = 0; s < INTEREST_SOURCES; s++)
		if ((sources & INTEREST_BIT(s)) != 0)
			sum += counts->by[s];
	return (sum);
}

int
interest_set_init(struct links *all)
{
	all->unchecked_interest.deferred = BUF_INIT(INT32_MAX);
	if (all->w->claimed_imports == NULL)
		return (0);
	return ((all->unchecked_interest.claimed_imports = calloc(ACCOUNTS_MAX, sizeof(struct imports *))) == NULL ? -1 : 0);
}

static void
free_sets(struct id_table *sets)
{
	struct entry *e, *next;
	struct id_table *set;

	for (size_t i = 0; (set = id_table_next(sets, &i)) != NULL;) {
		for (size_t at = 0; (e = id_table_next(set, &at)) != NULL;)
			for (; e != NULL; e = next) {
				next = e->next;
				free(e);
			}
		id_table_free(set);
		free(set);
	}
	id_table_free(sets);
}

void
interest_set_free(struct links *all)
{
	free_sets(&all->unchecked_interest.sets);
	free_sets(&all->former);
	buf_free(&all->unchecked_interest.batch);
	buf_free(&all->unchecked_interest.deferred);
	free(all->unchecked_interest.claimed_imports);
}

/* ---- through a hand-over ---- */

/*
 * Whether an entry with this origin is the one that holds the count for source `s`.  Leaf interest
 * is counted per origin cluster; the entry without an origin only repeats the sum.
 */
static bool
is_counted_at(enum interest_source s, struct str origin)
{
	return ((s == INTEREST_LEAF || s == INTEREST_HUB || s == INTEREST_ROUTED_LEAF) == (origin.n != 0));
}

/*
 * Calls fn for each subscription count in `sets`, given as a change from 0 to that count.  fn must
 * not add entries to the sets.
 */
static void
each_count(struct links *all, const struct id_table *sets, void (*fn)(void *, struct interest_change *), void *ctx)
{
	const struct accounts *accounts = &all->w->shared->accounts;

	for (uint32_t id = 1; id <= accounts->highest; id++) {
		const struct id_table *set = id_table_get(sets, id);
		const struct entry *e;

		for (size_t at = 0; set != NULL && (e = id_table_next(set, &at)) != NULL;)
			for (; e != NULL; e = e->next)
				for (enum interest_source s = 0; s < INTEREST_SOURCES; s++)
					if (e->counts.by[s] != 0 && is_counted_at(s, key_of(NULL, e).origin))
						fn(ctx, &(struct interest_change){ .key = key_of(accounts_get(accounts, id), e),
						    .source = s, .delta = (int64_t)e->counts.by[s], .by = all->w });
	}
}

static void
pack_count(void *out, struct interest_change *c)
{
	image_put_announced(out, &(struct image_announced){ .account = str_of(c->key.account->name), .origin = c->key.origin,
	    .subject = c->key.subject, .queue = c->key.queue, .source = (uint8_t)c->source, .count = c->delta });
}

void
interest_set_pack(struct links *all, struct image_out *out)
{
	links_lock(all);
	each_count(all, &links_interest(all)->sets, pack_count, out);
	links_unlock(all);
}

/*
 * Restores one count of the interest that the previous front had announced.  Names that are not
 * valid fields of a protocol line are skipped, since no line could withdraw them.
 */
int
interest_set_unpack(struct links *all, const struct image_announced *r, struct err *e)
{
	struct interest_key key = { links_account_for_interest(all->w, r->account), r->origin, r->subject, r->queue };
	struct entry *entry;

	if (r->source >= INTEREST_SOURCES || !is_counted_at((enum interest_source)r->source, r->origin) || r->count <= 0)
		return (err_set(e, "it is invalid"));
	if (key.account == NULL || !subject_valid_sub(r->subject) || !link_is_word(r->subject) || !link_is_word(r->queue) ||
	    !link_is_word(r->origin))
		return (0);
	if ((entry = entry_in(&all->former, &key)) == NULL)
		return (err_set(e, "no memory"));
	entry->counts.by[r->source] = (uint64_t)r->count;
	return (0);
}

struct difference {
	struct links *all;
	const struct id_table *other;
	/*
	 * The result of comparing a table of subscription counts with the table `other`: for each
	 * count that is higher than in `other`, the difference.  Laid out like links_interest.sets.
	 */
	struct id_table surplus;
	int64_t sign;
};

/*
 * Adds `delta` to the count of subscriptions to `k` from source `s`.  Exits if memory runs out,
 * since a link with wrong interest would miss messages unnoticed.  The table entry is kept even at
 * 0, because it also holds other counts that must survive: those of the subscriptions not derived
 * from imports.
 */
static void
must_adjust(struct id_table *sets, const struct interest_key *k, enum interest_source s, int64_t delta)
{
	struct entry *e = entry_in(sets, k);

	if (e == NULL)
		fatal("no memory to announce the subscriptions");
	adjust(&e->counts.by[s], delta);
}

static void
note_surplus(void *difference, struct interest_change *c)
{
	struct difference *d = difference;
	int64_t surplus = c->delta - (int64_t)counts_in(d->other, &c->key).by[c->source];

	if (surplus > 0)
		must_adjust(&d->surplus, &c->key, c->source, surplus);
}

static void
undo(void *difference, struct interest_change *c)
{
	struct difference *d = difference;

	if (c->key.origin.n != 0)
		must_adjust(&links_interest(d->all)->sets, &c->key, c->source, -d->sign * c->delta);
	c->key.origin = STR_NONE;
	must_adjust(&links_interest(d->all)->sets, &c->key, c->source, -d->sign * c->delta);
}

static void
redo(void *difference, struct interest_change *c)
{
	struct difference *d = difference;

	c->delta *= d->sign;
	apply(d->all, c, false);
}

/*
 * After a hand-over, sends the links the difference between the current interest and what the
 * previous front announced.  The counts are reset to the announced ones, and the differences
 * applied as ordinary changes.  Additions come first, so that interest that stays is never
 * withdrawn.
 */
void
interest_set_serve(struct links *all)
{
	struct difference gained = { .all = all, .other = &all->former, .sign = 1 };
	struct difference lost = { .all = all, .other = &links_interest(all)->sets, .sign = -1 };

	apply_log(all, all->w);
	links_lock(all);
	each_count(all, &links_interest(all)->sets, note_surplus, &gained);
	each_count(all, &all->former, note_surplus, &lost);
	each_count(all, &gained.surplus, undo, &gained);
	each_count(all, &lost.surplus, undo, &lost);
	all->is_inheriting = false;
	each_count(all, &gained.surplus, redo, &gained);
	each_count(all, &lost.surplus, redo, &lost);
	links_unlock(all);
	free_sets(&gained.surplus);
	free_sets(&lost.surplus);
	free_sets(&all->former);
}
