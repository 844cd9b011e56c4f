/*
 * Linking an account's imports to the exports that allow them.
 *
 * The allowed imports of an account are one immutable set.  It is made anew whenever the claims of
 * the account or of an exporter change, or something it rests on expires.  Each worker switches to
 * the new set between two messages, and the old one is freed when all have.
 */
#include "config.h"

#include <stdlib.h>

#include "common/subject/import_subject.h"
#include "common/subject/subject.h"
#include "common/text/quote.h"
#include "natsd-front/import/import.h"
#include "natsd-front/resolver/resolver_priv.h"

#define CYCLE_DEPTH_MAX 1024u

struct linked {
	struct entry *exporter;
	struct claimed *claimed; /* a counted reference to the exporting account's JWT claims */
	struct account_settings settings;
	const struct access_export *export;
	struct access_import import;
};

struct links {
	/* The previous version of the account's resolved imports, kept while workers may still use
	 * it. */
	struct links *older;
	struct access *memory;
	struct imports *imports;
	struct account_settings settings;
	size_t n;
	struct linked at[];
};

static void
links_free(struct links *l)
{
	for (struct links *older; l != NULL; l = older) {
		older = l->older;
		imports_free(l->imports);
		for (size_t i = 0; i < l->n; i++)
			claimed_release(l->at[i].claimed);
		access_free(l->memory);
		free(l);
	}
}

void
entry_free_old_imports(struct entry *e)
{
	links_free(e->retired);
	e->retired = NULL;
}

void
entry_free_imports(struct entry *e)
{
	links_free(e->links);
	entry_free_old_imports(e);
}

/* ---- who may import what ---- */

/* Finds the account's service or stream export that covers `subject`, or NULL.  The first match
 * will do, since in a valid JWT no export contains another. */
static const struct access_export *
find_export(const struct claimed *c, bool service, struct str subject)
{
	for (size_t i = 0; c != NULL && i < c->claims.account.nexports; i++) {
		const struct access_export *x = &c->claims.account.exports[i];

		if (x->service == service && subject_subset(subject, x->subject))
			return (x);
	}
	return (NULL);
}

static void
relink_at(struct entry *e, int64_t when)
{
	if (when > jwt_now() && (e->relink_at == 0 || when < e->relink_at))
		e->relink_at = when;
}

static bool
is_activated(struct entry *e, const struct claimed *exporter, const struct claim_export *x,
    const struct jwt *token)
{
	const struct settings *s = e->resolver->settings;
	const struct claim_signer *signer = claimed_signer(exporter, s, token->issuer);

	relink_at(e, token->not_before);
	relink_at(e, token->expires);
	return (signer != NULL && signer->scope == NULL && token->not_before <= jwt_now() &&
	    (token->expires == 0 || token->expires > jwt_now()) &&
	    trust_check_algorithm(s->trust, token, NULL) == 0 &&
	    !revocations_cover(&x->revocations, token));
}

static bool
is_authorized(struct entry *e, const struct linked *l, struct str subject, const struct jwt *token)
{
	const struct account_claims *a = &l->claimed->claims;
	const struct claim_export *x = &a->exports[l->export - a->account.exports];

	if (l->export->token_position == 0)
		return (!x->token_required || (token != NULL && is_activated(e, l->claimed, x, token)));
	for (uint32_t i = 1; i < l->export->token_position; i++)
		(void)str_cut(&subject, '.');
	return (str_eq(str_cut(&subject, '.'), str_of(e->name)));
}

/* Detects an import cycle: whether account `at` imports `subject` from `importer`, directly or
 * through other accounts.  Follows service imports if `service`, else stream imports.  A chain of
 * CYCLE_DEPTH_MAX imports counts as a cycle. */
static bool
leads_back(const struct entry *importer, struct entry *at, bool service, struct str subject,
    unsigned depth)
{
	if (depth == CYCLE_DEPTH_MAX)
		return (true);
	if (at == importer || at->visited == at->resolver->searches || at->links == NULL ||
	    (!service && find_export(entry_claimed(at), false, subject) == NULL))
		return (false);
	at->visited = at->resolver->searches;
	for (const struct linked *l = at->links->at; l < at->links->at + at->links->n; l++) {
		struct str local = l->import.local;

		if (l->export->service == service &&
		    subject_collide(subject, service ? l->import.remote : local) &&
		    (l->exporter == importer || leads_back(importer, l->exporter, service,
			subject_subset(local, subject) ? local : subject, depth + 1)))
			return (true);
	}
	return (false);
}

static bool
forms_cycle(struct entry *e, const struct linked *l, struct str subject)
{
	e->resolver->searches++;
	return (leads_back(e, l->exporter, l->export->service, subject, 1));
}

static int
check_fit(struct entry *e, const struct links *all, const struct linked *l, struct err *err)
{
	bool service = l->export->service;

	if (forms_cycle(e, l, l->import.local) || (!service && forms_cycle(e, l, l->import.remote)))
		return (err_set(err, "import forms a cycle"));
	for (const struct linked *other = all->at; other < l; other++)
		if (other->exporter == l->exporter && other->export->service == service &&
		    (service ? str_eq(other->import.local, l->import.local) :
			       str_eq(other->import.remote, l->import.remote)))
			return (err_set(err, "import already exists"));
	return (0);
}

/* The JWT claims of account `of`; NULL if they are missing, expired or from an untrusted operator.
 * Also has the importer's imports resolved again when they expire. */
static struct claimed *
valid_claims(struct entry *importer, const struct entry *of)
{
	struct claimed *c = entry_claimed(of);

	if (c == NULL || claimed_expired(c) || claimed_operator(c, importer->resolver->settings) == NULL)
		return (NULL);
	relink_at(importer, c->claims.jwt.expires);
	return (c);
}

static int
link_one(struct entry *e, struct links *all, const struct claim_import *im, struct err *err)
{
	struct written_import w = { .subject = im->remote, .prefix = im->prefix, .to = im->local,
		.service = im->service };
	struct linked *l = &all->at[all->n];
	struct str name = str_of(e->name);

	*l = (struct linked){ .exporter = name_list_find(&e->resolver->entries, im->account),
		.import = { .share = im->share, .allow_trace = im->allow_trace } };
	if ((l->claimed = valid_claims(e, l->exporter)) == NULL)
		return (err_set(err, "account missing"));
	if (sharing_expand(all->memory, &w.subject, name, im->account, err) != 0 ||
	    sharing_expand(all->memory, &w.prefix, name, im->account, err) != 0 ||
	    sharing_expand(all->memory, &w.to, name, im->account, err) != 0 ||
	    access_str(all->memory, &w.subject, w.subject, err) != 0 ||
	    access_str(all->memory, &w.to, w.to, err) != 0)
		return (-1);
	if (!subject_valid(w.subject))
		return (err_set(err, "invalid subject"));
	if ((l->export = find_export(l->claimed, w.service, w.subject)) == NULL ||
	    !is_authorized(e, l, w.subject, im->activation))
		return (err_set(err, "%s import not authorized", w.service ? "service" : "stream"));
	if (sharing_rename(all->memory, &w, &l->import, err) != 0 || check_fit(e, all, l, err) != 0)
		return (-1);
	l->settings = (struct account_settings){ .account = l->claimed->account,
		.mappings = l->claimed->mappings, .said = &l->claimed->claims.account };
	claimed_hold(l->claimed);
	all->n++;
	return (0);
}

/* ---- the set ---- */

static void
link_all(struct entry *e, struct links *all, struct claimed *c)
{
	char quoted[QUOTE_TEXT_MAX];
	struct err why;

	for (size_t i = 0; i < c->claims.nimports; i++) {
		struct claim_import *im = &c->claims.imports[i];
		const struct entry *exporter = name_list_find(&e->resolver->entries, im->account);

		im->linked = link_one(e, all, im, &why) == 0;
		if (!im->linked && (exporter == NULL || !exporter->fetching))
			log_error("Error adding %s import %s from account " STR_FMT " to account %s: %s",
			    im->service ? "service" : "stream", quote(im->remote, quoted),
			    STR_ARG(im->account), e->name, why.text);
	}
}

static bool
forwards_api(const struct entry *e)
{
	return (imports_forward_api(&e->resolver->settings->o));
}

/* Builds the account's imports from its JWT claims, by resolving each against the exporting
 * account.  NULL: no memory. */
static struct links *
links_new(struct entry *e, struct claimed *c)
{
	size_t n = c->claims.nimports;
	struct links *all = calloc(1, sizeof(*all) + n * sizeof(struct linked));
	bool ok = all != NULL && (n == 0 || (all->memory = access_new_bare(NULL)) != NULL) &&
	    (all->imports = imports_new(e->resolver->setup.shared, e->account, ++e->linkings,
	    n + 1)) != NULL;

	if (ok) {
		all->settings.account = e->account;
		link_all(e, all, c);
	}
	for (size_t i = 0; ok && i < all->n; i++)
		ok = imports_add(all->imports, &all->settings, &all->at[i].settings, &all->at[i].import,
		    all->at[i].export);
	for (size_t i = 0; ok && i < c->claims.account.nexports; i++)
		ok = !c->claims.account.exports[i].service || imports_respond(all->imports, e->account);
	if (ok && forwards_api(e))
		ok = imports_add_api(all->imports, &all->settings, &c->claims.account.jetstream);
	if (ok)
		return (all);
	links_free(all);
	return (NULL);
}

void
entry_resolve_imports(struct entry *e)
{
	struct local_account m = { .imports = NULL };
	struct links *next = NULL;
	struct claimed *c;

	if (!e->relink)
		return;
	e->relink = false;
	e->relink_at = 0;
	if ((c = valid_claims(e, e)) != NULL &&
	    (c->claims.nimports + c->claims.account.nexports > 0 || forwards_api(e)) &&
	    (next = links_new(e, c)) == NULL) {
		log_error("Account [%s]: no memory for its imports", e->name);
		relink_at(e, jwt_now() + 1);
	}
	if (next == NULL && e->links == NULL)
		return;
	if (e->links != NULL) {
		e->links->older = e->retired;
		e->retired = e->links;
	}
	if ((e->links = next) != NULL)
		m.imports = next->imports;
	entry_tell_workers(e, LOCAL_IMPORTS, m);
}

void
resolve_pending_imports(struct resolver *r)
{
	struct entry *e;

	/* Update the accounts that others import from last.  Once the workers have confirmed such
	 * an account's update, they have then applied those of its importers too. */
	TAILQ_FOREACH(e, &r->busy, link)
		if (!e->imported)
			entry_resolve_imports(e);
	TAILQ_FOREACH(e, &r->busy, link)
		entry_resolve_imports(e);
}

/* ---- when to link ---- */

void
entry_imports_outdated(struct entry *e)
{
	e->relink = true;
	entry_touch(e);
}

static bool
imports_from(const struct claimed *c, const struct entry *exporter)
{
	for (size_t i = 0; c != NULL && i < c->claims.nimports; i++)
		if (str_eq(c->claims.imports[i].account, str_of(exporter->name)))
			return (true);
	return (false);
}

void
entry_claims_changed(struct entry *e)
{
	const struct claimed *c = entry_claimed(e);
	struct entry *other;

	entry_imports_outdated(e);
	for (size_t i = 0; c != NULL && i < c->claims.nimports; i++)
		if ((other = load_want(e->resolver, c->claims.imports[i].account)) != NULL)
			other->imported = true;
	if (!e->imported)
		return;
	NAME_LIST_FOREACH(other, &e->resolver->entries)
		if (imports_from(entry_claimed(other), e))
			entry_imports_outdated(other);
}

bool
entry_awaits_exporter(const struct entry *e)
{
	const struct claimed *c = entry_claimed(e);

	for (size_t i = 0; c != NULL && i < c->claims.nimports; i++) {
		const struct entry *exporter =
		    name_list_find(&e->resolver->entries, c->claims.imports[i].account);

		if (exporter != NULL && entry_is_loading(exporter))
			return (true);
	}
	return (false);
}
