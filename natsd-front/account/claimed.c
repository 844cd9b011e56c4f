#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/subject/mapping.h"
#include "common/text/quote.h"
#include "natsd-front/account/claimed.h"
#include "common/subject/import_subject.h"
#include "common/subject/subject.h"

static struct claimed *
claimed_alloc(void)
{
	struct claimed *c = calloc(1, sizeof(*c));

	if (c != NULL) {
		atomic_init(&c->refs, 1);
		c->made = wall_now();
	}
	return (c);
}

struct claimed *
claimed_new(const struct settings *s, enum trust_time when, struct str name, struct str token,
    bool *invalid, struct err *e)
{
	struct claimed *c = claimed_alloc();

	*invalid = false;
	if (c == NULL) {
		err_set(e, "out of memory");
		return (NULL);
	}
	token = arena_str(&c->arena, token);
	if (trust_account(s->trust, when, name, token, &c->claims.jwt, &c->arena, e) == 0) {
		if (account_claims_read(&c->claims, &c->arena, e) == 0)
			return (c);
		*invalid = true;
	}
	claimed_release(c);
	return (NULL);
}

/*
 * Makes placeholder claims for a system account whose JWT is not available yet.  NULL: no memory.
 * The placeholder claims name the operator's identity key as their issuer.  An operator with strict
 * signing key usage does not accept that key, so nobody can log in to the account then.
 */
struct claimed *
claimed_bootstrap(const struct settings *s)
{
	struct claimed *c = claimed_alloc();
	struct str issuer = STR_NONE;

	if (c == NULL)
		return (NULL);
	c->claims.jwt.subject = arena_str(&c->arena, str_of(s->o.system_account));
	for (size_t i = 0; i < s->trust->noperators; i++) {
		const struct operator_claims *op = &s->trust->operators[i];

		c->claims.strict |= op->strict;
		if (i == 0 || op->system_account.n > 0)
			issuer = op->jwt.subject;
	}
	c->claims.jwt.issuer = arena_str(&c->arena, issuer);
	c->claims.account = (struct access_account){ .name = c->claims.jwt.subject,
		.max_conns = ACCESS_NO_LIMIT, .max_subs = ACCESS_NO_LIMIT, .max_leafs = ACCESS_NO_LIMIT,
		.max_payload = ACCESS_NO_LIMIT, .trace_sampling = 100 };
	return (c);
}

/* ---- mappings and exports ---- */

/* Replaces the placeholder {{account-hash()}} in *subject. */
static int
expand(struct claimed *c, struct str *subject, struct err *e)
{
	struct str expanded = *subject;
	struct access *scratch;
	int rc;

	if (memchr(subject->p, '{', subject->n) == NULL)
		return (0);
	if ((scratch = access_new_bare(e)) == NULL)
		return (-1);
	if ((rc = sharing_expand(scratch, &expanded, c->claims.jwt.subject, STR_NONE, e)) == 0)
		*subject = arena_str(&c->arena, expanded);
	access_free(scratch);
	return (rc);
}

static int
prepare_mapping(struct claimed *c, struct access_mapping *m, struct err *e)
{
	int rc = expand(c, &m->source, e);
	char quoted[QUOTE_TEXT_MAX];
	struct mappings *trial;

	for (size_t i = 0; i < m->n && rc == 0; i++)
		rc = expand(c, &m->at[i].subject, e);
	if (rc != 0 || (trial = mappings_new(m, 1, STR_NONE, e)) == NULL)
		return (err_wrap(e, "mapping %s", quote(m->source, quoted)));
	mappings_free(trial);
	return (0);
}

/* Prepares an export of the JWT for use.  An invalid subject is emptied, so that the export matches
 * nothing.  Latency is tracked only with a single response and a valid subject for the results. */
static void
prepare_export(struct claimed *c, struct access_export *x)
{
	if (expand(c, &x->subject, NULL) != 0 || !subject_valid(x->subject))
		x->subject = STR("");
	if (x->response != ACCESS_SINGLETON || !subject_valid_publish(x->latency_subject))
		x->latency_subject = STR_NONE;
}

/* Adds mappings from the JetStream API subjects with this domain to the plain ones, or the reverse
 * if `outward`.  They follow the account's own mappings, which therefore win. */
static int
map_domain(struct claimed *c, const char *domain, bool outward)
{
	struct access_account *a = &c->claims.account;
	struct access_mapping *all =
	    arena_get(&c->arena, (a->nmappings + ACCESS_DOMAIN_SUBJECTS) * sizeof(*all));
	struct access_destination *to = arena_get(&c->arena, ACCESS_DOMAIN_SUBJECTS * sizeof(*to));
	char source[ACCESS_DOMAIN_SOURCE_MAX];

	if (all == NULL || to == NULL)
		return (-1);
	for (size_t i = 0; i < a->nmappings; i++)
		all[i] = a->mappings[i];
	a->mappings = all;
	for (size_t i = 0; i < ACCESS_DOMAIN_SUBJECTS; i++) {
		struct str plain = access_domain_mapping(domain, i, source);
		struct str named = arena_str(&c->arena, str_of(source));

		to[i].subject = outward ? named : plain;
		to[i].weight = 100;
		all[a->nmappings++] = (struct access_mapping){ outward ? plain : named, &to[i], 1 };
	}
	return (0);
}

static int
map_default_domain(struct claimed *c, const struct options *o)
{
	struct access_account *a = &c->claims.account;
	struct str domain = options_default_domain(o, a->name);
	char name[UINT8_MAX + 1];

	if (domain.p == NULL || (o->jetstream && a->jetstream.enabled))
		return (0);
	a->jetstream.api_imported = true;
	str_terminate(name, sizeof(name), domain);
	return (domain.n == 0 ? 0 : map_domain(c, name, true));
}

/* Adds exports to the system account, so that every account can import its own CONNZ and STATZ.
 * The exports in the JWT come first. */
static int
export_monitoring(struct claimed *c)
{
	static const char *const subjects[] = { "$SYS.REQ.ACCOUNT.*.CONNZ", "$SYS.REQ.ACCOUNT.*.STATZ" };
	struct access_account *a = &c->claims.account;
	struct access_export *all = arena_get(&c->arena, (a->nexports + 2) * sizeof(*all));
	struct claim_export *tokens = arena_get(&c->arena, (a->nexports + 2) * sizeof(*tokens));

	if (all == NULL || tokens == NULL)
		return (-1);
	for (size_t i = 0; i < a->nexports; i++) {
		all[i] = a->exports[i];
		tokens[i] = c->claims.exports[i];
	}
	for (size_t i = 0; i < 2; i++)
		all[a->nexports++] = (struct access_export){ .subject = str_of(subjects[i]),
			.service = true, .token_position = 4, .response = ACCESS_STREAMED,
			.threshold_ns = ACCESS_THRESHOLD_NS };
	a->exports = all;
	c->claims.exports = tokens;
	return (0);
}

int
claimed_compile(struct claimed *c, const struct options *o, struct err *e)
{
	struct access_account *a = &c->claims.account;
	size_t written = a->nmappings;
	int rc = 0;

	for (size_t i = 0; i < a->nexports; i++)
		prepare_export(c, &a->exports[i]);
	a->nmappings = 0;
	for (size_t i = 0; i < written; i++) {
		if (prepare_mapping(c, &a->mappings[i], e) == 0)
			a->mappings[a->nmappings++] = a->mappings[i];
		else
			rc = -1;
	}
	if ((o->js_domain[0] != '\0' && map_domain(c, o->js_domain, false) != 0) ||
	    map_default_domain(c, o) != 0 ||
	    (str_eq(a->name, str_of(o->system_account)) && export_monitoring(c) != 0))
		return (err_set(e, "out of memory"));
	if (a->nmappings > 0 &&
	    (c->mappings = mappings_new(a->mappings, a->nmappings, STR_NONE, e)) == NULL)
		return (-1);
	return (rc);
}

/* ---- references ---- */

struct claimed *
claimed_hold(struct claimed *c)
{
	if (c != NULL)
		atomic_fetch_add_explicit(&c->refs, 1, memory_order_relaxed);
	return (c);
}

void
claimed_release(struct claimed *c)
{
	if (c == NULL || atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) != 1)
		return;
	mappings_free(c->mappings);
	arena_free(&c->arena);
	free(c);
}

void
account_set_claims(struct accounts *all, struct account *a, struct claimed *next)
{
	struct claimed *old = a->claimed;

	if (next != NULL)
		next->account = a;
	pthread_mutex_lock(&all->lock);
	a->claimed = next;
	pthread_mutex_unlock(&all->lock);
	claimed_release(old);
}

struct claimed *
account_hold_claims(struct accounts *all, const struct account *a)
{
	struct claimed *c;

	pthread_mutex_lock(&all->lock);
	c = claimed_hold(a->claimed);
	pthread_mutex_unlock(&all->lock);
	return (c);
}

/* ---- validity ---- */

bool
claimed_expired(const struct claimed *c)
{
	return (c->claims.jwt.expires != 0 && c->claims.jwt.expires <= jwt_now());
}

const struct operator_claims *
claimed_operator(const struct claimed *c, const struct settings *s)
{
	if (trust_check_algorithm(s->trust, &c->claims.jwt, NULL) != 0)
		return (NULL);
	return (trust_issuer(s->trust, c->claims.jwt.issuer));
}

const struct claim_signer *
claimed_signer(const struct claimed *c, const struct settings *s, struct str key)
{
	const struct operator_claims *op = claimed_operator(c, s);

	return (op == NULL ? NULL : account_claims_signer(&c->claims, key, op->strict));
}
