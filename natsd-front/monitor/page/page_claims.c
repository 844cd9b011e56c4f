#include "config.h"

#include "natsd-front/account/claimed.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/monitor/page/page_claims.h"

static void
copy_member(struct json_out *j, const char *object, const char *key)
{
	struct json_value v = pick_last(json_in_value(str_of(object == NULL ? "{}" : object)), key);

	if (v.kind == JSON_NULL)
		return;
	json_key(j, key);
	json_raw(j, v.text);
}

void
page_claims_conn(struct json_out *j, const char *claims, const struct facts_account *a)
{
	copy_member(j, claims, "jwt");
	copy_member(j, claims, "issuer_key");
	if (a != NULL)
		json_kstr(j, "name_tag", facts_account_tag(a));
	copy_member(j, claims, "tags");
}

void
page_claims_operators(struct json_out *j, const struct facts *f)
{
	if (f->o->operators[0] == '\0')
		return;
	server_info_list(j, "trusted_operators_jwt", f->o->operators);
	json_key(j, "trusted_operators_claim");
	json_array_begin(j);
	for (size_t i = 0; i < f->settings->trust->noperators; i++)
		json_raw(j, f->settings->trust->operators[i].jwt.payload);
	json_array_end(j);
}

bool
page_claims_complete(const struct facts_account *a)
{
	for (size_t i = 0; a->claimed != NULL && i < a->claimed->claims.nimports; i++)
		if (!a->claimed->claims.imports[i].linked)
			return (false);
	return (true);
}

void
page_claims_state(struct json_out *j, const struct facts_account *a)
{
	json_kbool(j, "expired", a->claimed != NULL && claimed_expired(a->claimed));
	json_kbool(j, "complete", page_claims_complete(a));
}

static void
imports_json(struct json_out *j, const struct account_claims *c)
{
	json_key(j, "imports");
	json_array_begin(j);
	for (const struct claim_import *im = c->imports; im < c->imports + c->nimports; im++) {
		json_object_begin(j);
		json_kstr(j, "subject", im->remote);
		json_kstr(j, "account", im->account);
		if (im->prefix.n > 0)
			json_kstr(j, "to", im->prefix);
		else
			json_kstr(j, "local_subject", im->local.n > 0 ? im->local : im->remote);
		json_kstr(j, "type", str_of(im->service ? "service" : "stream"));
		json_kbool(j, "invalid", !im->linked);
		json_kbool(j, "share", im->share);
		json_kbool(j, "tracking", false);
		json_object_end(j);
	}
	json_array_end(j);
}

static void
revocations_json(struct json_out *j, const struct revocations *r)
{
	char when[JWT_TIME_TEXT];

	json_key(j, "revoked_user");
	json_object_begin(j);
	for (size_t i = 0; i < r->n; i++) {
		json_key_str(j, r->at[i].key);
		json_str(j, str_of(jwt_time_text(r->at[i].until, when)));
	}
	json_object_end(j);
}

void
page_claims_account(struct json_out *j, const struct facts_account *a)
{
	static const struct account_claims none = { .strict = false };
	const struct account_claims *c = a->claimed == NULL ? &none : &a->claimed->claims;

	if (c->nimports > 0)
		imports_json(j, c);
	json_kstr_oe(j, "jwt", c->jwt.token);
	json_kstr_oe(j, "issuer_key", c->jwt.issuer);
	json_kstr(j, "name_tag", facts_account_tag(a));
	strs_write(j, "tags", c->jwt.tags);
	if (c->jwt.payload.n > 0) {
		json_key(j, "decoded_jwt");
		json_raw(j, c->jwt.payload);
	}
	if (c->revocations.n > 0)
		revocations_json(j, &c->revocations);
}
