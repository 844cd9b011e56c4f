#include "config.h"

#include <stdlib.h>
#include <time.h>

#include "common/base/zone.h"
#include "common/text/quote.h"
#include "natsd-front/account/login.h"
#include "natsd-front/auth/permit.h"

#define DAY_S 86400

static struct login *
login_read(struct str token, bool verify, struct err *e)
{
	struct login *l = calloc(1, sizeof(*l));
	struct jwt *jwt;
	char *name;

	err_set(e, "out of memory");
	if (l == NULL)
		return (NULL);
	jwt = &l->user.jwt;
	if (jwt_parse(jwt, arena_str(&l->arena, token), JWT_USER, &l->arena, e) != 0 || (verify && jwt_verify(jwt, e) != 0) ||
	    user_claims_read(&l->user, &l->arena, e) != 0 ||
	    (name = arena_get(&l->arena, jwt->name.n + 1)) == NULL) {
		login_free(l);
		return (NULL);
	}
	str_terminate(name, jwt->name.n + 1, jwt->name);
	str_terminate(l->key, sizeof(l->key), jwt->subject);
	str_terminate(l->issuer, sizeof(l->issuer), jwt->issuer);
	l->name = name;
	l->is_inherited = !verify;
	return (l);
}

struct login *
login_new(struct str token, struct err *e)
{
	return (login_read(token, true, e));
}

struct login *
login_presume(struct str token, struct err *e)
{
	return (login_read(token, false, e));
}

void
login_free(struct login *l)
{
	if (l == NULL)
		return;
	arena_free(&l->arena);
	free(l);
}

/* ---- checks ---- */

static enum login_verdict
verdict(enum login_verdict v, struct err *e, const char *why)
{
	err_set(e, "%s", why);
	return (v);
}

static const struct user_rights *
rights_of(const struct login *l, const struct settings *s, const struct claimed *c)
{
	const struct claim_signer *signer = c == NULL ? NULL : claimed_signer(c, s, l->user.jwt.issuer);

	return (signer != NULL && signer->scope != NULL ? signer->scope : &l->user.rights);
}

enum login_verdict
login_review(const struct login *l, const struct settings *s, const struct claimed *c, struct err *e)
{
	const struct jwt *jwt = &l->user.jwt;
	const struct claim_signer *signer;

	if (c == NULL || claimed_expired(c))
		return (verdict(LOGIN_ACCOUNT_EXPIRED, e, "Account JWT has expired"));
	if (!l->by_callout && !options_account_pinned(&s->o, c->claims.jwt.subject))
		return (verdict(LOGIN_REFUSED, e, "Account not listed as operator pinned account"));
	if (!l->by_callout && l->bearer && c->claims.disallow_bearer)
		return (verdict(LOGIN_REFUSED, e, "Account does not allow bearer tokens"));
	if (revocations_cover(&c->claims.revocations, jwt))
		return (verdict(LOGIN_REVOKED, e, "User authentication revoked"));
	signer = claimed_signer(c, s, jwt->issuer);
	if (signer == NULL || !str_eq(signer->scope_json, l->scope_json) ||
	    trust_check_algorithm(s->trust, jwt, NULL) != 0)
		return (verdict(LOGIN_SIGNER_CHANGED, e, "User JWT issuer has changed"));
	return (LOGIN_OK);
}

static int
check_issuer(struct login *l, const struct settings *s, const struct claimed *c, struct err *e)
{
	const struct operator_claims *op = claimed_operator(c, s);
	const struct claim_signer *signer = claimed_signer(c, s, l->user.jwt.issuer);

	if (op == NULL || (!l->is_inherited && jwt_check_time(&op->jwt, jwt_now(), NULL) != 0))
		return (err_set(e, "Account JWT not signed by trusted operator"));
	if (signer == NULL || !str_eq(jwt_account(&l->user.jwt), c->claims.jwt.subject))
		return (err_set(e, "User JWT issuer \"%s\" is not known", l->issuer));
	if (signer->scope != NULL && !l->user.rights.blank)
		return (err_set(e, "User JWT is not valid: scoped users require no permissions or "
		    "limits set"));
	l->scope_json = arena_str(&l->arena, signer->scope_json);
	return (login_review(l, s, c, e) == LOGIN_OK ? 0 : -1);
}

/* Seconds since midnight in the named time zone; no name or "Local" means the C library's zone
 * ($TZ).  -1: the zone is unknown. */
static int
second_of_day(struct str name, time_t now)
{
	struct zone zone;
	struct tm tm;

	if (name.n == 0 || str_eq(name, STR("Local")))
		return (localtime_r(&now, &tm) == NULL ? -1 : (int)((now + tm.tm_gmtoff) % DAY_S));
	return (zone_find(name, &zone) != 0 ? -1 : (int)((now + zone_offset(&zone, now)) % DAY_S));
}

/* Checks the user's restrictions on source address, time of day and connection type, and sets
 * l->expires.  Returns 0, or -1 if the user may not connect. */
static int
check_circumstances(struct login *l, const struct user_rights *r, const struct login_facts *f,
    const char *account, struct err *e)
{
	int64_t now = jwt_now();
	int second = second_of_day(r->zone, now), left;
	char quoted[QUOTE_TEXT_MAX];

	if (second < 0)
		return (err_set(e, "Could not parse iana time zone by name: %s", quote(r->zone, quoted)));
	if (!user_rights_allow_address(r, f->ip))
		return (err_set(e, "Authorized user on account %s not allowed from source \"%s\"",
		    account, f->ip));
	if ((left = user_rights_window_left(r, second)) == 0 && r->nwindows > 0)
		return (err_set(e, "Authorized user on account %s outside of valid connect times",
		    account));
	if ((r->types & f->type) == 0)
		return (err_set(e, "Authorized user on account %s %s connection type", account,
		    r->types == 0 ? "using invalid" : "not allowed to use"));
	l->expires = l->user.jwt.expires;
	if (left > 0 && (l->expires == 0 || now + left < l->expires))
		l->expires = now + left;
	return (0);
}

enum login_verdict
login_admit(struct login *l, const struct settings *s, const struct claimed *c,
    const struct login_facts *f, struct err *e)
{
	const struct user_rights *r = rights_of(l, s, c);
	const struct jwt *jwt = &l->user.jwt;
	char account[QUOTE_TEXT_MAX];

	l->bearer = r->bearer;
	if (trust_check_algorithm(s->trust, jwt, e) != 0 || jwt_check_time(jwt, jwt_now(), e) != 0) {
		err_wrap(e, "Error validating user JWT");
		return (LOGIN_REFUSED);
	}
	if (c != NULL && check_issuer(l, s, c, e) != 0)
		return (LOGIN_REFUSED);
	if (r->proxy_required && !f->proxied)
		return (verdict(LOGIN_PROXY_REQUIRED, e, "proxy connection required"));
	if (!l->signed_nonce && !l->bearer && !l->by_callout)
		return (verdict(LOGIN_REFUSED, e, "Signature missing or not verified"));
	quote(c != NULL ? c->claims.jwt.subject : str_of(s->o.callout_account), account);
	return (check_circumstances(l, r, f, account, e) == 0 ? LOGIN_OK : LOGIN_REFUSED);
}

/* ---- permissions and limits ---- */

static bool
restricts(const struct claim_permissions *p)
{
	return (p->pub_allow.n + p->pub_deny.n + p->sub_allow.n + p->sub_deny.n > 0 || p->responses);
}

/* Converts "subject [queue]" entries, and leaves room for the two entries that
 * access_deny_callout() may add. */
static struct access_list
list_of(struct strs entries, struct arena *arena)
{
	struct access_list l = { .at = arena_get(arena, (entries.n + 2) * sizeof(*l.at)),
		.given = entries.n > 0 };

	for (; l.at != NULL && l.n < entries.n; l.n++) {
		l.at[l.n].queue = entries.at[l.n];
		l.at[l.n].subject = str_cut(&l.at[l.n].queue, ' ');
	}
	return (l);
}

static int
convert(struct access_permissions *to, const struct claim_permissions *p, struct arena *arena)
{
	to->pub_allow = list_of(p->pub_allow, arena);
	to->pub_deny = list_of(p->pub_deny, arena);
	to->sub_allow = list_of(p->sub_allow, arena);
	to->sub_deny = list_of(p->sub_deny, arena);
	to->pub_allow.given |= p->responses;
	to->responses = p->responses;
	to->responses_max = p->responses_max != 0 ? p->responses_max : ACCESS_RESPONSES_MAX;
	to->responses_ttl_ns = p->responses_ttl_ns != 0 ? p->responses_ttl_ns : ACCESS_RESPONSES_TTL_NS;
	return (arena->failed ? -1 : 0);
}

static int
set_permissions(struct login_terms *t, const struct login *l, const struct settings *s, struct err *e)
{
	const struct account_claims *a = t->claimed == NULL ? NULL : &t->claimed->claims;
	struct claim_permissions p = rights_of(l, s, t->claimed)->permissions;
	bool has_callout = a != NULL ? a->auth_users.n > 0 :
	    strcmp(t->limits.account->name, s->o.callout_account) == 0;

	if (a != NULL && !restricts(&p))
		p = a->default_permissions;
	else if (a != NULL && l->scope_json.n > 0 &&
	    claim_permissions_expand(&p, &l->user.jwt, &a->jwt, &t->arena, e) != 0)
		return (-1);
	if (!restricts(&p) && !has_callout)
		return (0);
	if (convert(&t->permissions, &p, &t->arena) != 0)
		return (err_set(e, "out of memory"));
	t->granted = t->permissions;
	if (has_callout)
		access_deny_callout(&t->permissions,
		    a != NULL && strs_has(a->auth_users, l->user.jwt.subject));
	t->said.permissions = &t->permissions;
	t->user.permit = t->permit = permit_new(&t->permissions, e);
	return (t->permit == NULL ? -1 : 0);
}

struct login_terms *
login_terms_new(const struct login *l, const struct settings *s, struct claimed *c,
    const struct account_settings *configured, struct err *e)
{
	const struct user_rights *r = rights_of(l, s, c);
	struct login_terms *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		err_set(e, "out of memory");
		return (NULL);
	}
	t->claimed = claimed_hold(c);
	t->user = (struct auth_user){ .said = &t->said, .name = l->user.jwt.subject };
	if (c == NULL) {
		t->limits = *configured;
	} else {
		t->limits = (struct account_settings){ .account = c->account, .mappings = c->mappings };
		account_settings_limit(&t->limits, &c->claims.account, s);
	}
	account_settings_lower(&t->limits, r->max_payload, r->max_subs);
	if (set_permissions(t, l, s, e) == 0)
		return (t);
	login_terms_free(t);
	return (NULL);
}

void
login_terms_free(struct login_terms *t)
{
	if (t == NULL)
		return;
	permit_free(t->permit);
	arena_free(&t->arena);
	claimed_release(t->claimed);
	free(t);
}
