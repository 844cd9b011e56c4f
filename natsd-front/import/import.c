#include "config.h"

#include <stdlib.h>

#include "common/base/id_table.h"
#include "common/subject/mapping.h"
#include "common/subject/subject.h"
#include "natsd-front/import/import.h"
#include "natsd-front/import/replies.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/role/watch.h"

#define API { "$JS.API.>", sizeof("$JS.API.>") - 1 }

struct imports {
	struct shared *shared;
	uint32_t serial;	    /* with an index, it is the role_sid of a subscription */
	struct id_table streams;    /* the first stream import, by the importer's number */
	struct id_table responding; /* accounts that have their IMPORT_RESPONSES */
	struct account_settings system; /* the exporter of the JetStream API */
	size_t n;
	struct import at[];
};

/* ---- the imports of one generation ---- */

/* NULL: no memory. */
static struct import *
subscribe(struct imports *all, enum import_kind kind, struct account *a, struct str filter)
{
	struct sub *s = sub_new(SUB_IMPORT, STR_NONE, filter, STR_NONE);

	if (s == NULL)
		return (NULL);
	s->account = a;
	s->source = kind == IMPORT_SERVICE ? INTEREST_SERVICE : INTEREST_LOCAL;
	s->role_sid = (uint64_t)all->serial << 32 | all->n;
	if (trie_insert(a->trie, &s->node, filter, STR_NONE) != 0) {
		sub_free(s);
		return (NULL);
	}
	all->at[all->n] = (struct import){ .kind = kind, .sub = s };
	return (&all->at[all->n++]);
}

bool
imports_respond(struct imports *all, struct account *a)
{
	char filter[REPLY_SUBJECT_MAX];

	return (id_table_get(&all->responding, a->id) != NULL ||
	    (id_table_put(&all->responding, a->id, a) == 0 &&
		subscribe(all, IMPORT_RESPONSES, a, replies_filter(all->shared, a, filter)) != NULL));
}

static bool
open_transforms(struct import *im)
{
	const struct access_import *c = im->config;
	struct transform *to_local, *to_remote;
	struct err e;

	if (c->to_local.n == 0)
		return (true);
	to_local = transform_new(c->remote, c->to_local, true, &e);
	to_remote = transform_new(c->local, c->to_remote, true, &e);
	im->forth = im->kind == IMPORT_STREAM ? to_local : to_remote;
	im->back = im->kind == IMPORT_STREAM ? to_remote : to_local;
	return (to_local != NULL && to_remote != NULL);
}

bool
imports_add(struct imports *all, const struct account_settings *importer,
    const struct account_settings *exporter, const struct access_import *c,
    const struct access_export *x)
{
	struct import *im = x->service ? subscribe(all, IMPORT_SERVICE, importer->account, c->local)
				       : subscribe(all, IMPORT_STREAM, exporter->account, c->remote);

	if (im == NULL)
		return (false);
	im->to = x->service ? exporter : importer;
	im->config = c;
	im->export = x;
	im->export_id = subject_hash(x->subject) + exporter->account->id;
	if (!open_transforms(im))
		return (false);
	if (!x->service) {
		im->next_stream = id_table_get(&all->streams, importer->account->id);
		return (id_table_put(&all->streams, importer->account->id, im) == 0);
	}
	if (x->latency_subject.n != 0 &&
	    (im->latency = account_track_latency(exporter->account, x->subject)) == NULL)
		return (false);
	/* The importer responds too when a response has a reply subject. */
	return (imports_respond(all, importer->account));
}

/* A server without JetStream forwards too, unless it has no account that could have it elsewhere. */
bool
imports_forward_api(const struct options *o)
{
	const struct access *a = o->access;

	if (o->jetstream)
		return (o->js_cluster_size > 0);
	if (o->js_extends)
		return (true);
	return ((o->cluster_port != 0 || o->gateway_port != 0) &&
	    a->system_account != ACCESS_NO_ACCOUNT &&
	    (o->js_elsewhere || options_operator_mode(o)));
}

bool
imports_add_api(struct imports *all, const struct account_settings *importer,
    const struct access_jetstream *js)
{
	static const struct access_import import = { .remote = API, .local = API, .share = true };
	static const struct access_export export = { .subject = API, .service = true,
		.response = ACCESS_SINGLETON, .threshold_ns = 120 * NS_PER_S };
	struct import *im = &all->at[all->n];

	if (importer->account->id == ACCOUNT_SYSTEM)
		return (imports_respond(all, importer->account));
	if (js->api_imported && !js->enabled)
		return (true);
	all->system.account = accounts_get(&all->shared->accounts, ACCOUNT_SYSTEM);
	return (imports_add(all, importer, &all->system, &import, &export) && (im->api = true));
}

static bool
open_one(struct settings *s, const struct account_settings *importer, const struct access_import *c)
{
	const struct access_export *x = access_export_of(s->o.access, c);
	const struct account_settings *exporter = &s->accounts[c->account];

	return (imports_add(s->imports, importer, exporter, c, x) &&
	    (!x->service || imports_respond(s->imports, exporter->account)));
}

struct imports *
imports_new(struct shared *sh, const struct account *owner, uint16_t version, size_t n)
{
	struct imports *all = calloc(1, sizeof(*all) + (n + 1) * sizeof(struct import));

	if (all == NULL)
		return (NULL);
	all->shared = sh;
	all->serial = owner->id << 16 | version;
	return (all);
}

int
imports_open(struct settings *s, struct shared *sh, struct err *e)
{
	static uint32_t serials;
	const struct access *a = s->o.access;
	bool api = imports_forward_api(&s->o) && !options_operator_mode(&s->o);
	size_t n = api ? a->naccounts : 0;

	for (size_t i = 0; i < a->naccounts; i++)
		n += a->accounts[i].nimports;
	if (n == 0)
		return (0);
	s->imports = calloc(1, sizeof(*s->imports) + (n + a->naccounts) * sizeof(struct import));
	if (s->imports == NULL)
		return (err_set(e, "no memory for imports"));
	s->imports->shared = sh;
	s->imports->serial = ++serials;
	for (size_t i = 0; api && i < a->naccounts; i++)
		if (!imports_add_api(s->imports, &s->accounts[i], &a->accounts[i].jetstream))
			return (err_set(e, "no memory for imports"));
	for (size_t i = 0; i < a->naccounts; i++)
		for (size_t k = 0; k < a->accounts[i].nimports; k++)
			if (!open_one(s, &s->accounts[i], &a->accounts[i].imports[k]))
				return (err_set(e, "no memory for imports"));
	return (0);
}

void
imports_close(const struct settings *s)
{
	if (s != NULL)
		imports_free(s->imports);
}

void
imports_free(struct imports *all)
{
	if (all == NULL)
		return;
	for (struct import *im = all->at; im < all->at + all->n; im++) {
		trie_remove(im->sub->account->trie, &im->sub->node);
		sub_retire(all->shared->qsbr, im->sub);
		transform_free(im->forth);
		transform_free(im->back);
	}
	id_table_free(&all->streams);
	id_table_free(&all->responding);
	free(all);
}

const struct import *
imports_at(const struct imports *all, size_t i)
{
	return (i < all->n ? &all->at[i] : NULL);
}

bool
imports_have_streams(const struct imports *all, const struct account *importer)
{
	return (id_table_get(&all->streams, importer->id) != NULL);
}

const struct imports *
imports_in_use(const struct worker *w, uint32_t importer)
{
	return (w->claimed_imports != NULL ? w->claimed_imports[importer] : w->settings->imports);
}

const struct import *
import_of(const struct worker *w, const struct sub *s)
{
	const struct imports *all;

	if (s->kind != SUB_IMPORT) /* another kind may be writing to the union that holds role_sid */
		return (NULL);
	all = imports_in_use(w, (uint32_t)(s->role_sid >> 48));
	if (all == NULL || s->role_sid >> 32 != all->serial)
		return (NULL);
	return (&all->at[(uint32_t)s->role_sid]);
}

/* ---- subjects ---- */

static uint32_t
below(void *w, uint32_t n)
{
	return (worker_random(w, n));
}

/* Either may be NULL.  As import_subject(). */
static struct str
rename_subject(struct worker *w, const struct transform *t, const struct mappings *mappings,
    struct str subject, struct blob **memory)
{
	size_t first = t == NULL ? subject.n : transform_room(t, subject.n);
	size_t second = mappings == NULL ? 0 : mappings_room(mappings, first);
	struct chance chance = { .below = below, .ctx = w };
	struct wr out;
	char *text;

	*memory = NULL;
	if (t == NULL && mappings == NULL)
		return (subject);
	if ((*memory = blob_new(w->mem.blobs, first + second)) == NULL) {
		w->stats.dropped++;
		return (STR(""));
	}
	text = (char *)(*memory)->data;
	if (t != NULL) {
		out = wr_of(text, first);
		transform_apply(t, subject, &chance, &out);
		subject = (struct str){ text, wr_len(&out) };
	}
	out = wr_of(text + first, second);
	if (mappings == NULL || mappings_apply(mappings, subject, &chance, &out) == MAPPED_NOT)
		return (subject);
	return ((struct str){ text + first, wr_len(&out) });
}

/* The filter for the subjects that match both of two colliding filters; out has a.n + b.n bytes. */
static struct str
intersect(struct str a, struct str b, char *out)
{
	char *p = out;

	while (a.n != 0 && !str_eq(a, STR(">")) && !str_eq(b, STR(">"))) {
		struct str x = str_cut(&a, '.'), y = str_cut(&b, '.');

		p = str_eq(x, STR("*")) ? mempcpy(p, y.p, y.n) : mempcpy(p, x.p, x.n);
		if (a.n != 0)
			*p++ = '.';
	}
	if (a.n != 0)
		p = str_eq(a, STR(">")) ? mempcpy(p, b.p, b.n) : mempcpy(p, a.p, a.n);
	return ((struct str){ out, (size_t)(p - out) });
}

/* "deliver.ORDERS" imported to "d.*" becomes "d.ORDERS".  Empty: no memory. */
static struct str
fill_wildcards(struct worker *w, struct str local, struct str remote, struct blob **memory)
{
	if ((*memory = blob_new(w->mem.blobs, local.n + remote.n)) == NULL) {
		w->stats.dropped++;
		return (STR_NONE);
	}
	return (intersect(local, remote, (char *)(*memory)->data));
}

struct str
import_subject(struct worker *w, const struct import *im, struct str subject, struct blob **memory)
{
	bool service = im->kind == IMPORT_SERVICE;

	if (im->kind == IMPORT_STREAM && im->forth == NULL && subject_has_wildcard(im->config->local) &&
	    !subject_has_wildcard(im->config->remote) &&
	    subject_tokens(im->config->local) == subject_tokens(im->config->remote))
		return (fill_wildcards(w, im->config->local, im->config->remote, memory));
	if (im->forth == NULL && !str_eq(im->config->remote, im->config->local))
		subject = service ? im->config->remote : im->config->local;
	return (rename_subject(w, im->forth, service ? im->to->mappings : NULL, subject, memory));
}

void
imports_each_exporter(struct worker *w, const struct imports *all, const struct account *importer,
    struct str filter, void (*fn)(void *, struct account *, struct str), void *ctx)
{
	for (const struct import *im = id_table_get(&all->streams, importer->id); im != NULL;
	     im = im->next_stream) {
		struct str local = im->config->local, remote = im->config->remote;
		struct blob *memory = NULL;
		char *text = NULL;

		if (im->sub->account == importer || !subject_collide(filter, local))
			continue;
		if ((im->back != NULL || str_eq(local, remote)) &&
		    (text = malloc(filter.n + local.n + 1)) != NULL)
			remote = rename_subject(w, im->back, NULL, intersect(filter, local, text), &memory);
		fn(ctx, im->sub->account, remote.n != 0 ? remote : im->config->remote);
		if (memory != NULL)
			blob_drop(w->mem.blobs, memory);
		free(text);
	}
}

/* ---- as a subscription ---- */

/* Matching in another account has to wait until the result of this one is used up. */
bool
import_take(struct delivery *d, struct sub *s)
{
	d->meets_import |= import_of(d->w, s) != NULL;
	return (false);
}

/* *budget bounds the imports that are followed; when it runs out, the publisher waits. */
static bool
leads_to_absent_role(struct worker *w, const struct import *im, struct str subject,
    unsigned *budget)
{
	struct trie_result r = { .subs = NULL };
	struct blob *memory;
	bool wait = false;

	if ((*budget)-- == 0)
		return (true);
	subject = import_subject(w, im, subject, &memory);
	if (trie_match(im->to->account->trie, subject, &r) != 0)
		r.total = 0;
	for (uint32_t i = 0; i < r.total && !wait; i++) {
		const struct sub *s = (const struct sub *)r.subs[i];
		const struct import *next = im->kind == IMPORT_SERVICE ? import_of(w, s) : NULL;

		if (s->kind == SUB_ROLE)
			wait = peer_must_wait(w, s, subject);
		else if (next != NULL && next->kind == IMPORT_SERVICE && next != im)
			wait = leads_to_absent_role(w, next, subject, budget);
	}
	trie_result_free(&r);
	if (memory != NULL)
		blob_drop(w->mem.blobs, memory);
	return (wait);
}

/* Until natsd-js has subscribed for the first time, any import may lead to a stream. */
bool
import_must_wait(struct worker *w, const struct sub *s, struct str subject)
{
	const struct import *im = import_of(w, s);
	unsigned budget = IMPORT_CHAIN_MAX;

	if (im == NULL || im->kind == IMPORT_RESPONSES)
		return (false);
	return (w->early != NULL || leads_to_absent_role(w, im, subject, &budget));
}

bool
import_has_interest(struct worker *w, const struct sub *s, const struct interest_query *q)
{
	const struct import *im = import_of(w, s);
	struct interest_query beyond = *q;
	struct blob *memory;
	bool found;

	if (im == NULL || q->streamed)
		return (false);
	if (im->kind == IMPORT_RESPONSES)
		return (!q->exact && replies_has(w, s->account, q->subject));
	if (im->kind == IMPORT_SERVICE)
		return (!q->exact || (q->queue.n == 0 && str_eq(sub_subject(s), q->subject)));
	beyond.subject = import_subject(w, im, q->subject, &memory);
	beyond.streamed = true;
	if (q->queue.n == 0 && str_eq(sub_subject(s), q->subject))
		beyond.exact = false; /* the import narrows any subscription to this subject */
	found = deliver_has_interest(w, im->to->account, &beyond);
	if (memory != NULL)
		blob_drop(w->mem.blobs, memory);
	return (found);
}

static void
touch_exporter(struct worker *w, const struct import *im, struct str local)
{
	const struct access_import *c = im->config;
	struct str remote = c->remote;
	struct blob *memory = NULL;

	if (subject_has_wildcard(remote) && !subject_has_wildcard(local))
		remote = rename_subject(w, im->back, NULL, local, &memory);
	watch_touched(w, im->sub->account, remote.n != 0 ? remote : c->remote);
	if (memory != NULL)
		blob_drop(w->mem.blobs, memory);
}

void
import_interest_changed(struct worker *w, struct account *a, struct str subject, bool added)
{
	const struct imports *all = imports_in_use(w, a->id);

	watch_touched(w, a, subject);
	if (all == NULL)
		return;
	if (!added)
		replies_interest_lost(w, a, subject);
	if (!watches_any(w->shared->watches))
		return;
	for (const struct import *im = id_table_get(&all->streams, a->id); im != NULL;
	     im = im->next_stream)
		if (subject_collide(subject, im->config->local))
			touch_exporter(w, im, subject);
}
