/* Which export allows an import, and whether imports form a cycle. */
#include "config.h"

#include <stdlib.h>

#include "common/base/id_table.h"
#include "common/subject/filter_tree.h"
#include "common/subject/subject.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/sharing.h"

#define CYCLE_DEPTH_MAX 1024u

/* What is kept for each account meanwhile.  The arrays are [0] for streams, [1] for services. */
struct index {
	struct filter_tree exports[2];
	struct filter_entry *entries[2];
	struct id_table imports; /* by a hash of what must be unique */
	size_t nexports, nimports;
	uint64_t visited; /* the number of the last search for a cycle that came through */
};

struct resolver {
	struct loader *l;
	struct access *a;
	struct id_table by_name; /* accounts by the hash of their name */
	struct index *of;	 /* [a->naccounts] */
	uint64_t search;
};

static const char *
kind_name(bool service)
{
	return (service ? "service" : "stream");
}

/* ACCESS_NO_ACCOUNT: an error was reported.  `what` is "export" or "import". */
static uint32_t
find_account(struct resolver *r, struct str name, bool service, const char *what)
{
	const struct access_account *found = id_table_get(&r->by_name, subject_hash(name));
	char quoted[QUOTE_TEXT_MAX];

	if (found != NULL && str_eq(found->name, name))
		return ((uint32_t)(found - r->a->accounts));
	loader_error(r->l, "%s account not defined for %s %s", quote(name, quoted),
	    kind_name(service), what);
	return (ACCESS_NO_ACCOUNT);
}

/* Empty when the subject has fewer tokens. */
static struct str
token_at(struct str subject, uint32_t position)
{
	struct subject_iter it = subject_iter(subject);
	struct str token;

	while (subject_next(&it, &token))
		if (--position == 0)
			return (token);
	return (STR_NONE);
}

/* ---- exports ---- */

struct covering {
	struct str subject;
	struct access_export *best;
};

static bool
consider_export(void *arg, void *item)
{
	struct access_export *x = item;
	struct covering *c = arg;

	if (subject_subset(c->subject, x->subject) &&
	    (c->best == NULL || subject_subset(x->subject, c->best->subject)))
		c->best = x;
	return (true);
}

/* The most specific export that covers the subject; NULL: none does. */
static struct access_export *
find_export(const struct resolver *r, uint32_t account, bool service, struct str subject)
{
	struct covering c = { .subject = subject };

	(void)filter_tree_overlap(&r->of[account].exports[service], subject, consider_export, &c);
	return (c.best);
}

/* A subject that is exported twice is one export, for the accounts of both. */
static int
merge_export(struct access *a, struct access_export *x, const struct access_export *again,
    struct err *e)
{
	const struct access_list before = x->approved;

	if (again->approved.n != 0) {
		x->approved = (struct access_list){ .n = before.n + again->approved.n, .given = true };
		if ((x->approved.at = access_alloc(a, x->approved.n * sizeof(*before.at))) == NULL) {
			x->approved = before;
			return (err_set(e, "out of memory"));
		}
		for (size_t i = 0; i < x->approved.n; i++)
			x->approved.at[i] = i < before.n ? before.at[i]
							 : again->approved.at[i - before.n];
	}
	if (again->approved.n != 0 || again->token_position != 0)
		x->token_position = again->token_position;
	if (again->response != ACCESS_SINGLETON)
		x->response = again->response;
	if (again->latency_subject.n != 0) {
		x->latency_subject = again->latency_subject;
		x->latency_sampling = again->latency_sampling;
	}
	x->threshold_ns = again->threshold_ns;
	x->allow_trace |= again->allow_trace;
	return (0);
}

static int
add_export(struct resolver *r, uint32_t owner, struct access_export *x, struct err *e)
{
	struct access_account *account = &r->a->accounts[owner];
	struct index *index = &r->of[owner];
	struct access_export *kept;

	if (sharing_expand(r->a, &x->subject, account->name, STR_NONE, e) != 0)
		return (-1);
	if (!subject_valid(x->subject) ||
	    (x->token_position != 0 && !str_eq(token_at(x->subject, x->token_position), STR("*"))))
		return (err_set(e, "invalid subject"));
	kept = find_export(r, owner, x->service, x->subject);
	if (kept != NULL && str_eq(kept->subject, x->subject))
		return (merge_export(r->a, kept, x, e));
	kept = &account->exports[account->nexports++];
	*kept = *x;
	if (filter_tree_add(&index->exports[x->service], x->subject, kept,
		&index->entries[x->service]) != 0)
		return (err_set(e, "out of memory"));
	return (0);
}

static void
check_latency(struct resolver *r, uint32_t owner, const struct access_export *x)
{
	char subject[QUOTE_TEXT_MAX], results[QUOTE_TEXT_MAX];
	const char *why = NULL;

	quote(x->subject, subject);
	if (r->l->o->no_system_account)
		loader_error(r->l, "Error adding service latency sampling for %s: system account "
		    "not setup", subject);
	else if (!subject_valid_publish(x->latency_subject) ||
	    find_export(r, owner, true, x->latency_subject) != NULL)
		why = "invalid publish subject";
	else if (x->response != ACCESS_SINGLETON)
		why = "bad service response type";
	if (why != NULL)
		loader_error(r->l, "Error adding service latency sampling for %s on subject %s: %s",
		    subject, quote(x->latency_subject, results), why);
}

static void
resolve_export(struct resolver *r, struct written_export *w)
{
	struct access_export *x = &w->export;
	char quoted[QUOTE_TEXT_MAX];
	struct err e;

	for (size_t i = 0; i < x->approved.n; i++)
		(void)find_account(r, x->approved.at[i].subject, x->service, "export");
	if (add_export(r, w->owner, x, &e) != 0)
		loader_error(r->l, "Error adding %s export %s: %s", kind_name(x->service),
		    quote(x->subject, quoted), e.text);
	else if (x->latency_subject.n != 0)
		check_latency(r, w->owner, x);
}

/* ---- imports ---- */

static bool
is_authorized(const struct access_export *x, struct str importer, struct str subject)
{
	if (x->token_position != 0) /* an account named `*` does not get everybody's messages */
		return (str_eq(token_at(subject, x->token_position), importer) &&
		    !subject_has_wildcard(importer));
	for (size_t i = 0; i < x->approved.n; i++)
		if (str_eq(x->approved.at[i].subject, importer))
			return (true);
	return (x->approved.n == 0);
}

/*
 * Follows the imports that were added so far.  It refuses what nats-server refuses; the front does
 * not depend on it, since a message passes each export once at most.
 */
static int
search_cycle(struct resolver *r, uint32_t at, bool service, struct str subject, unsigned depth,
    struct err *e)
{
	const struct access_account *account = &r->a->accounts[at];

	if (depth >= CYCLE_DEPTH_MAX)
		return (err_set(e, "search cycle depth exhausted"));
	if (!service && find_export(r, at, false, subject) == NULL)
		return (0);
	for (size_t i = 0; i < account->nimports; i++) {
		const struct access_import *im = &account->imports[i];

		if (access_export_of(r->a, im)->service != service ||
		    !subject_collide(subject, service ? im->remote : im->local))
			continue;
		if (r->of[im->account].visited == r->search)
			return (err_set(e, "import forms a cycle"));
		r->of[at].visited = r->search;
		if (search_cycle(r, im->account, service,
			subject_subset(im->local, subject) ? im->local : subject, depth + 1, e) != 0)
			return (-1);
	}
	return (0);
}

static int
check_cycle(struct resolver *r, const struct written_import *w, uint32_t exporter,
    struct str subject, struct err *e)
{
	r->of[w->owner].visited = ++r->search;
	return (search_cycle(r, exporter, w->service, subject, 1, e));
}

/* For one exporter, a stream is imported once, and a local subject leads to one service. */
static int
check_unique(struct resolver *r, const struct written_import *w, struct access_import *im,
    struct err *e)
{
	char local[QUOTE_TEXT_MAX], account[QUOTE_TEXT_MAX], remote[QUOTE_TEXT_MAX];
	uint64_t key = subject_hash(w->service ? im->local : im->remote) +
	    (uint64_t)im->account * 2 + w->service;
	struct id_table *seen = &r->of[w->owner].imports;
	const struct access_import *twin = id_table_get(seen, key);

	if (twin == NULL)
		return (id_table_put(seen, key, im) == 0 ? 0 : err_set(e, "out of memory"));
	if (!w->service)
		return (err_set(e, "stream import already exists"));
	return (err_set(e, "Duplicate service import subject %s, previously used in import for "
	    "account %s, subject %s", quote(im->local, local), quote(w->account, account),
	    quote(twin->remote, remote)));
}

static int
add_import(struct resolver *r, struct written_import *w, uint32_t exporter, struct err *e)
{
	struct access_account *owner = &r->a->accounts[w->owner];
	struct access_import *im = &owner->imports[owner->nimports];
	const struct access_export *x;

	if (sharing_expand(r->a, &w->subject, owner->name, w->account, e) != 0 ||
	    sharing_expand(r->a, &w->prefix, owner->name, w->account, e) != 0 ||
	    sharing_expand(r->a, &w->to, owner->name, w->account, e) != 0)
		return (-1);
	if (!subject_valid(w->subject))
		return (err_set(e, "invalid subject"));
	x = find_export(r, exporter, w->service, w->subject);
	if (x == NULL || !is_authorized(x, owner->name, w->subject))
		return (err_set(e, "%s import not authorized", kind_name(w->service)));
	*im = (struct access_import){ .account = exporter, .share = w->share,
		.export = (uint32_t)(x - r->a->accounts[exporter].exports),
		.allow_trace = w->allow_trace };
	if (sharing_rename(r->a, w, im, e) != 0 || check_cycle(r, w, exporter, im->local, e) != 0 ||
	    (!w->service && check_cycle(r, w, exporter, im->remote, e) != 0) ||
	    check_unique(r, w, im, e) != 0)
		return (-1);
	owner->jetstream.api_imported |= w->service && subject_subset(STR("$JS.API.INFO"), im->local);
	owner->nimports++;
	return (0);
}

static void
resolve_import(struct resolver *r, struct written_import *w)
{
	uint32_t exporter = find_account(r, w->account, w->service, "import");
	char quoted[QUOTE_TEXT_MAX];
	struct err e;

	if (exporter != ACCESS_NO_ACCOUNT && add_import(r, w, exporter, &e) != 0)
		loader_error(r->l, "Error adding %s import %s: %s", kind_name(w->service),
		    quote(w->subject, quoted), e.text);
}

/* ---- all of them ---- */

/* $G, the first account, can neither export nor import. */
static bool
prepare_accounts(struct resolver *r)
{
	for (size_t i = 1; i < r->a->naccounts; i++) {
		struct access_account *to = &r->a->accounts[i];

		to->exports = access_alloc(r->a, (r->of[i].nexports + 1) * sizeof(*to->exports));
		to->imports = access_alloc(r->a, (r->of[i].nimports + 1) * sizeof(*to->imports));
		if (to->exports == NULL || to->imports == NULL ||
		    id_table_put(&r->by_name, subject_hash(to->name), to) != 0)
			return (false);
	}
	return (true);
}

/* False: no memory. */
static bool
resolve_all(struct resolver *r, const struct access_tree *t)
{
	struct written_export *exports = (void *)t->exports.data;
	struct written_import *imports = (void *)t->imports.data;
	size_t nexports = t->exports.len / sizeof(*exports);
	size_t nimports = t->imports.len / sizeof(*imports);

	for (size_t i = 0; i < nexports; i++)
		r->of[exports[i].owner].nexports++;
	for (size_t i = 0; i < nimports; i++)
		r->of[imports[i].owner].nimports++;
	if (!prepare_accounts(r))
		return (false);
	for (size_t i = 0; i < nexports; i++)
		resolve_export(r, &exports[i]);
	for (size_t i = 0; i < nimports; i++)
		resolve_import(r, &imports[i]);
	return (true);
}

void
sharing_resolve(struct access_tree *t)
{
	struct resolver r = { .l = t->l, .a = t->a };

	if (t->exports.len == 0 && t->imports.len == 0)
		return;
	loader_look(t->l, t->accounts);
	if ((r.of = calloc(t->a->naccounts, sizeof(*r.of))) == NULL || !resolve_all(&r, t))
		loader_error(t->l, "out of memory");
	for (size_t i = 0; r.of != NULL && i < t->a->naccounts; i++) {
		for (unsigned service = 0; service < 2; service++)
			filter_tree_remove(&r.of[i].exports[service], &r.of[i].entries[service]);
		id_table_free(&r.of[i].imports);
	}
	id_table_free(&r.by_name);
	free(r.of);
}
