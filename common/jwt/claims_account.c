#include "config.h"

#include <stdlib.h>

#include "common/base/sort.h"
#include "common/jwt/claims_priv.h"
#include "common/subject/subject.h"

/* ---- revocations ---- */

void
claims_read_revocations(struct fields *f, struct json_value owner, struct revocations *r)
{
	struct json_value map = field_object(f, owner, "revocations"), v;
	struct str key;

	r->at = fields_alloc(f, map, sizeof(*r->at));
	for (size_t at = 0; fields_next_member(f, map, &at, &key, &v);)
		r->at[r->n++] = (struct revocation){ key, value_int(f, v, "revocations", 0) };
	if (r->n > 0)
		qsort(r->at, r->n, sizeof(*r->at), sort_by_str);
}

static bool
is_revoked(const struct revocations *r, struct str key, int64_t issued_at)
{
	const struct revocation *found = bsearch(&key, r->at, r->n, sizeof(*r->at), sort_by_str);

	return (found != NULL && found->until >= issued_at);
}

bool
revocations_cover(const struct revocations *r, const struct jwt *t)
{
	return (r->n > 0 && (t->issued_at == 0 || is_revoked(r, t->subject, t->issued_at) ||
	    is_revoked(r, STR("*"), t->issued_at)));
}

/* ---- signing keys ---- */

static void
read_signer(struct fields *f, struct json_value v, struct claim_signer *s)
{
	struct str kind = field_str(f, v, "kind");

	s->key = v.kind == JSON_OBJECT ? field_str(f, v, "key") : value_str(f, v, "signing_keys");
	if (!nkey_is(s->key, NKEY_ACCOUNT))
		fields_fail(f, "%s is not a valid account signing key", QUOTED(s->key));
	if (v.kind != JSON_OBJECT)
		return;
	s->scope_json = v.text;
	if (!str_eq(kind, STR("user_scope")))
		fields_fail(f, "unknown signing key scope %s", QUOTED(kind));
	else if ((s->scope = arena_get(f->arena, sizeof(*s->scope))) == NULL)
		fields_fail(f, "out of memory");
	else
		claims_read_rights(f, field_object(f, v, "template"), ACCESS_NO_LIMIT, s->scope);
}

static void
read_signers(struct fields *f, struct account_claims *a)
{
	struct json_value list = field_array(f, a->jwt.body, "signing_keys"), v;

	a->strict = field_bool(f, a->jwt.body, "strict_signing_key_usage");
	a->signers = fields_alloc(f, list, sizeof(*a->signers));
	for (size_t at = 0; fields_next(f, list, &at, &v);)
		read_signer(f, v, &a->signers[a->nsigners++]);
	if (a->nsigners > 0)
		qsort(a->signers, a->nsigners, sizeof(*a->signers), sort_by_str);
	else if (a->strict)
		fields_fail(f, "strict signing key usage requires at least one signing key");
	for (size_t i = 1; i < a->nsigners; i++)
		if (str_eq(a->signers[i - 1].key, a->signers[i].key))
			fields_fail(f, "duplicate signing key %s", QUOTED(a->signers[i].key));
}

const struct claim_signer *
account_claims_signer(const struct account_claims *a, struct str key, bool strict)
{
	static const struct claim_signer own = { .scope = NULL };

	if (str_eq(key, a->jwt.subject))
		return (strict || a->strict ? NULL : &own);
	if (a->nsigners == 0)
		return (NULL);
	return (bsearch(&key, a->signers, a->nsigners, sizeof(*a->signers), sort_by_str));
}

/* ---- limits ---- */

static int64_t
positive_limit(struct fields *f, struct json_value limits, const char *name)
{
	int64_t n = field_int(f, limits, name, 0);

	return (n > 0 ? n : ACCESS_NO_LIMIT);
}

static struct access_limits
read_tier(struct fields *f, struct json_value v, bool *enabled)
{
	struct access_limits js = {
		.exists = true,
		.max_memory = field_int(f, v, "mem_storage", 0),
		.max_store = field_int(f, v, "disk_storage", 0),
		.max_streams = field_int(f, v, "streams", 0),
		.max_consumers = field_int(f, v, "consumer", 0),
		.max_ack_pending = positive_limit(f, v, "max_ack_pending"),
		.memory_max_stream_bytes = positive_limit(f, v, "mem_max_stream_bytes"),
		.store_max_stream_bytes = positive_limit(f, v, "disk_max_stream_bytes"),
		.max_bytes_required = field_bool(f, v, "max_bytes_required"),
	};

	*enabled |= js.max_memory != 0 || js.max_store != 0;
	return (js);
}

/* Tiers replace the flat limits. */
static struct access_jetstream
read_jetstream(struct fields *f, struct json_value limits)
{
	struct json_value tiers = field_object(f, limits, "tiered_limits"), v;
	struct access_jetstream js = { .tiered = false };
	struct str name;

	for (size_t at = 0; fields_next_member(f, tiers, &at, &name, &v); js.tiered = true) {
		struct access_limits tier = read_tier(f, value_as(f, v, JSON_OBJECT, "tier"), &js.enabled);

		if (name.n == 0)
			fields_fail(f, "Tiered JetStream Limits can not contain a blank \"\" tier name");
		if (name.n == 2 && name.p[0] == 'R' && (unsigned)(name.p[1] - '1') < ACCESS_TIERS)
			js.tiers[name.p[1] - '1'] = tier;
	}
	if (!js.tiered)
		js.tiers[0] = read_tier(f, limits, &js.enabled);
	return (js);
}

static bool
covers_api(const struct claim_import *im)
{
	return (im->service &&
	    subject_matches(STR("$JS.API.INFO"), im->local.n > 0 ? im->local : im->remote));
}

static void
read_limits(struct fields *f, struct account_claims *a)
{
	struct json_value limits = field_object(f, a->jwt.body, "limits");
	int64_t imports = field_int(f, limits, "imports", 0);
	int64_t exports = field_int(f, limits, "exports", 0);
	bool wildcards = field_bool(f, limits, "wildcards") || exports == ACCESS_NO_LIMIT;

	a->account.max_conns = field_int(f, limits, "conn", 0);
	a->account.max_leafs = field_int(f, limits, "leaf", 0);
	a->account.max_subs = field_int(f, limits, "subs", 0);
	a->account.max_payload = field_int(f, limits, "payload", 0);
	a->account.jetstream = read_jetstream(f, limits);
	for (size_t i = 0; i < a->nimports; i++)
		a->account.jetstream.api_imported |= covers_api(&a->imports[i]);
	a->disallow_bearer = field_bool(f, limits, "disallow_bearer");
	if (imports != ACCESS_NO_LIMIT && (int64_t)a->nimports > imports)
		fields_fail(f, "the account contains more imports than allowed by the operator");
	if (exports != ACCESS_NO_LIMIT && (int64_t)a->account.nexports > exports)
		fields_fail(f, "the account contains more exports than allowed by the operator");
	for (size_t i = 0; i < a->account.nexports && !wildcards; i++)
		if (subject_has_wildcard(a->account.exports[i].subject))
			fields_fail(f, "the account contains wildcard exports that are not allowed by "
			    "the operator");
}

/* ---- mappings, tracing, auth callout ---- */

static void
read_destination(struct fields *f, struct json_value v, struct access_mapping *m)
{
	struct access_destination *d = &m->at[m->n++];
	int64_t weight = field_int(f, v, "weight", 0);
	uint64_t total = 0;

	d->subject = field_str(f, v, "subject");
	d->cluster = field_str(f, v, "cluster");
	d->weight = weight == 0 ? 100 : (uint32_t)weight;
	claims_check_subject(f, d->subject);
	for (size_t i = 0; i < m->n; i++)
		total += str_eq(m->at[i].cluster, d->cluster) ? m->at[i].weight : 0;
	if (weight < 0 || weight > 100 || total > 100)
		fields_fail(f, "Mapping %s exceeds 100%% among all of it's weighted to mappings",
		    QUOTED(m->source));
}

static void
read_mappings(struct fields *f, struct json_value body, struct access_account *a)
{
	struct json_value map = field_object(f, body, "mappings"), list, v;
	struct str source;

	a->mappings = fields_alloc(f, map, sizeof(*a->mappings));
	for (size_t at = 0; fields_next_member(f, map, &at, &source, &list);) {
		struct access_mapping *m = &a->mappings[a->nmappings++];

		claims_check_subject(f, source);
		m->source = source;
		m->at = fields_alloc(f, value_as(f, list, JSON_ARRAY, "mappings"), sizeof(*m->at));
		for (size_t i = 0; fields_next(f, list, &i, &v);)
			read_destination(f, v, m);
	}
}

static void
read_trace(struct fields *f, struct json_value body, struct access_account *a)
{
	struct json_value trace = field_object(f, body, "trace");
	int64_t sampling = field_int(f, trace, "sampling", 0);

	a->trace_dest = field_str(f, trace, "dest");
	a->trace_sampling = sampling == 0 ? 100 : (uint32_t)sampling;
	if (trace.kind != JSON_NULL && !subject_valid_publish(a->trace_dest))
		fields_fail(f, "the account Trace.Destination subject %s is not a valid publish subject",
		    QUOTED(a->trace_dest));
	if (sampling < 0 || sampling > 100)
		fields_fail(f, "the account Trace.Sampling value should be in the range [1..100]");
}

static void
read_callout(struct fields *f, struct account_claims *a)
{
	struct json_value v = field_object(f, a->jwt.body, "authorization");
	struct strs users = field_strs(f, v, "auth_users");
	struct strs accounts = field_strs(f, v, "allowed_accounts");
	bool any = strs_has(accounts, STR("*"));

	a->auth_users = users;
	a->allowed_accounts = accounts;
	a->xkey = field_str(f, v, "xkey");
	if (accounts.n > 0 && users.n == 0)
		fields_fail(f, "External authorization cannot have accounts without users specified");
	for (size_t i = 0; i < users.n; i++)
		if (!nkey_is(users.at[i], NKEY_USER))
			fields_fail(f, "AuthUser %s is not a valid user ID", QUOTED(users.at[i]));
	if (any && accounts.n > 1)
		fields_fail(f, "AllowedAccounts can only be a list of accounts or \"*\"");
	for (size_t i = 0; i < accounts.n && !any; i++)
		if (!nkey_is(accounts.at[i], NKEY_ACCOUNT))
			fields_fail(f, "Account %s is not a valid account ID", QUOTED(accounts.at[i]));
	if (a->xkey.n > 0 && !nkey_is(a->xkey, NKEY_CURVE))
		fields_fail(f, "XKey %s is not a valid public xkey", QUOTED(a->xkey));
}

int
account_claims_read(struct account_claims *a, struct arena *arena, struct err *e)
{
	struct fields f = { .arena = arena, .err = e };
	struct json_value body = a->jwt.body;
	struct str traffic = field_str(&f, body, "cluster_traffic");

	a->account.name = a->jwt.subject;
	claims_read_sharing(&f, a);
	read_limits(&f, a);
	a->account.jetstream.owns_traffic = str_eq(traffic, STR("owner"));
	claims_read_permissions(&f, field_object(&f, body, "default_permissions"),
	    &a->default_permissions);
	read_mappings(&f, body, &a->account);
	read_callout(&f, a);
	read_trace(&f, body, &a->account);
	read_signers(&f, a);
	claims_read_revocations(&f, body, &a->revocations);
	if (traffic.n > 0 && !str_eq(traffic, STR("system")) && !str_eq(traffic, STR("owner")))
		fields_fail(&f, "unknown cluster traffic option: %s", QUOTED(traffic));
	return (f.failed ? -1 : 0);
}
