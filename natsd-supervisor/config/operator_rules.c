#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/jwt/claims.h"
#include "common/jwt/trust.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/operator.h"

#define JWT_CONNECT_LINE 65536 /* default of max_connect_line where CONNECT carries tokens */
#define NOT_RELOADED "config reload not supported for "

/* ---- defaults ---- */

static int
take_from_operators(struct options *o, const struct trust *t, struct err *e)
{
	char url[OPTIONS_URL_MAX + 1];
	struct str server;

	for (size_t i = 0; i < t->noperators && o->system_account[0] == '\0'; i++)
		if (option_set_string(o, options_row("system_account"),
		    t->operators[i].system_account, e) != 0)
			return (-1);
	if (t->noperators != 1 || o->resolver != RESOLVER_NONE ||
	    (server = t->operators[0].account_server_url).n == 0)
		return (0);
	server.n -= server.p[server.n - 1] == '/';
	snprintf(url, sizeof(url), STR_FMT "/accounts", STR_ARG(server));
	o->resolver = RESOLVER_URL;
	return (option_set_string(o, options_row("resolver_url"), str_of(url), e));
}

int
operator_resolve(struct options *o, struct err *e)
{
	struct trust t;
	int rc;

	if (!options_operator_mode(o) && o->callout_issuer[0] == '\0')
		return (0);
	if (o->max_connect_line == 0 && o->max_control_line < JWT_CONNECT_LINE)
		o->max_connect_line = JWT_CONNECT_LINE;
	if (trust_init(&t, o, e) != 0)
		return (-1);
	rc = take_from_operators(o, &t, e);
	trust_free(&t);
	return (rc);
}

/* ---- checks ---- */

static int
check_sentinel(const char *token, struct arena *arena, struct err *e)
{
	struct user_claims u = { .rights.bearer = false };

	if (token[0] == '\0')
		return (0);
	if (jwt_decode(&u.jwt, str_of(token), JWT_USER, arena, NULL) != 0 ||
	    user_claims_read(&u, arena, NULL) != 0)
		return (err_set(e, "default sentinel JWT not valid"));
	if (!u.rights.bearer && !(u.rights.blank && u.jwt.issuer_account.n > 0))
		return (err_set(e, "default sentinel must be a bearer token"));
	return (0);
}

static int
check_conflicts(const struct options *o, struct err *e)
{
	const struct access *a = o->access;

	if (o->resolver == RESOLVER_NONE && o->operators[0] != '\0')
		return (err_set(e, "operators require an account resolver to be configured"));
	if (a->naccounts > (a->system_made ? 2u : 1u))
		return (err_set(e, "operators do not allow Accounts to be configured directly"));
	if (a->nusers > 0)
		return (err_set(e, "operators do not allow users to be configured directly"));
	if (o->operators[0] != '\0' && o->trusted_keys[0] != '\0')
		return (err_set(e, "conflicting options for 'TrustedKeys' and 'TrustedOperators'"));
	if (o->callout_issuer[0] != '\0')
		return (err_set(e, "operators do not allow authorization callouts to be configured "
		    "directly"));
	if (o->no_auth_user[0] != '\0')
		return (err_set(e, "no_auth_user not compatible with Trusted Operator"));
	return (0);
}

static int
check_system_account(const struct trust *t, struct err *e)
{
	struct str configured = str_of(t->options->system_account), named = STR_NONE;
	char quoted[QUOTE_TEXT_MAX];

	for (size_t i = 0; i < t->noperators; i++) {
		struct str account = t->operators[i].system_account;

		if (named.n == 0)
			named = account;
		else if (account.n > 0 && !str_eq(account, named))
			return (err_set(e, "system_account in operator JWTs must be identical"));
	}
	if (configured.n > 0 && !nkey_is(configured, NKEY_ACCOUNT))
		return (err_set(e, "system_account %s is not a valid account ID",
		    quote(configured, quoted)));
	if (named.n > 0 && !str_eq(named, configured))
		return (err_set(e, "system_account in config and operator JWT must be identical"));
	if (configured.n == 0 && options_have_jwt_dir(t->options))
		return (err_set(e, "using nats based account resolver - the system account needs to be "
		    "specified in configuration or the operator jwt"));
	return (0);
}

static int
check_version(const struct operator_claims *op, struct err *e)
{
	static const char *const parts[] = { "major", "minor", "update" };
	struct str wanted = op->server_version, ours = STR(NATS_VERSION);
	uint64_t want = 0, have = 0;

	for (size_t i = 0; i < 3 && op->server_version.n > 0 && want == have; i++) {
		if (num_parse_u64(i < 2 ? str_cut(&wanted, '.') : wanted, 0, INT32_MAX, &want) != 0 ||
		    num_parse_u64(str_cut(&ours, '.'), 0, INT32_MAX, &have) != 0)
			return (err_set(e, "operator " STR_FMT " expects version " STR_FMT " got error "
			    "instead: not of the form <major>.<minor>.<update>",
			    STR_ARG(op->jwt.subject), STR_ARG(op->server_version)));
		if (want > have)
			return (err_set(e, "operator " STR_FMT " expected %s version %d > server %s "
			    "version %d", STR_ARG(op->jwt.subject), parts[i], (int)want, parts[i],
			    (int)have));
	}
	return (0);
}

static int
check_operators(const struct trust *t, struct err *e)
{
	bool usable = t->noperators == 0;
	char quoted[QUOTE_TEXT_MAX];

	for (size_t i = 0; i < t->noperators; i++) {
		const struct operator_claims *op = &t->operators[i];

		if (trust_check_algorithm(t, &op->jwt, NULL) != 0)
			return (err_set(e, "operator " STR_FMT " uses disallowed JWT algorithm "
			    "\"ed25519\"", STR_ARG(op->jwt.subject)));
		if (check_version(op, e) != 0)
			return (-1);
		for (size_t k = 0; k <= op->signing_keys.n; k++) {
			struct str key = k == 0 ? op->jwt.subject : op->signing_keys.at[k - 1];

			if (!nkey_is(key, NKEY_OPERATOR))
				return (err_set(e, "trusted Keys %s are required to be a valid public "
				    "operator nkey", quote(key, quoted)));
			usable |= trust_issuer(t, key) != NULL;
		}
	}
	return (usable ? 0 : err_set(e, "trusted operators produced no usable signing keys"));
}

/* A memory resolver has no other source for the system account. */
static int
check_preload(const struct trust *t, struct str key, struct str token, struct arena *arena,
    struct err *e)
{
	char quoted[QUOTE_TEXT_MAX], subject[QUOTE_TEXT_MAX];
	struct account_claims a = { .strict = false };

	if (jwt_parse(&a.jwt, token, JWT_ACCOUNT, arena, e) != 0 || !str_eq(a.jwt.subject, key))
		return (err_set(e, "preload account error for %s: jwt subject %s does not match preload "
		    "key", quote(key, quoted), quote(a.jwt.subject, subject)));
	if (t->options->resolver != RESOLVER_MEMORY || !str_eq(key, str_of(t->options->system_account)))
		return (0);
	if (trust_issuer(t, a.jwt.issuer) == NULL || trust_check_algorithm(t, &a.jwt, NULL) != 0 ||
	    jwt_check_time(&a.jwt, jwt_now(), NULL) != 0 || account_claims_read(&a, arena, NULL) != 0)
		return (err_set(e, "error resolving system account: account validation failed"));
	if (a.account.jetstream.enabled && t->options->jetstream)
		return (err_set(e, "Not allowed to enable JetStream on the system account"));
	return (0);
}

static int
check_accounts(const struct trust *t, struct err *e)
{
	const struct options *o = t->options;
	bool has_system = o->system_account[0] == '\0' || o->resolver > RESOLVER_MEMORY;
	char quoted[QUOTE_TEXT_MAX];

	for (struct str rest = str_of(o->pinned_accounts); rest.n > 0;) {
		struct str key = str_cut(&rest, '\n');

		if (!nkey_is(key, NKEY_ACCOUNT))
			return (err_set(e, "pinned account key %s is not a valid account ID",
			    quote(key, quoted)));
	}
	if (o->resolver_preload[0] != '\0' && o->resolver == RESOLVER_URL)
		return (err_set(e, "resolver preloads only available for writeable resolver types "
		    "MEM/DIR/CACHE_DIR"));
	for (struct str rest = str_of(o->resolver_preload); rest.n > 0;) {
		struct str token = str_cut(&rest, '\n'), key = str_cut(&token, '\t');
		struct arena arena = ARENA_INIT;
		int rc = check_preload(t, key, token, &arena, e);

		arena_free(&arena);
		if (rc != 0)
			return (-1);
		has_system |= str_eq(key, str_of(o->system_account));
	}
	return (has_system ? 0 : err_set(e, "error resolving system account: account missing"));
}

static int
check_without_operator(const struct options *o, struct err *e)
{
	char quoted[QUOTE_TEXT_MAX];

	if (o->default_sentinel[0] != '\0')
		return (err_set(e, "default sentinel requires operators and accounts"));
	for (struct str rest = str_of(o->callout_allowed); rest.n > 0;) {
		struct str name = str_cut(&rest, '\n');

		if (access_find_account(o->access, name) == ACCESS_NO_ACCOUNT)
			return (err_set(e, "auth_callout allowed account %s not found in configured "
			    "accounts", quote(name, quoted)));
	}
	return (0);
}

int
operator_check(const struct options *o, struct err *e)
{
	struct trust t;
	bool ok;

	if (!options_operator_mode(o))
		return (check_without_operator(o, e));
	if (trust_init(&t, o, e) != 0)
		return (-1);
	ok = check_sentinel(o->default_sentinel, &t.arena, e) == 0 && check_conflicts(o, e) == 0 &&
	    check_system_account(&t, e) == 0 && check_operators(&t, e) == 0 &&
	    check_accounts(&t, e) == 0;
	trust_free(&t);
	return (ok ? 0 : -1);
}

/* An operator may have expired if it is unchanged since `running`, which may be NULL. */
static int
check_times(const struct options *o, const struct options *running, struct err *e)
{
	struct trust t;
	int rc = trust_init(&t, o, e);

	for (size_t i = 0; rc == 0 && i < t.noperators; i++) {
		const struct jwt *jwt = &t.operators[i].jwt;

		if ((running == NULL || !options_list_has(running->operators, jwt->token)) &&
		    jwt_check_time(jwt, jwt_now(), e) != 0)
			rc = err_wrap(e, "operator " STR_FMT " is not valid", STR_ARG(jwt->subject));
	}
	trust_free(&t);
	return (rc);
}

int
operator_check_start(const struct options *o, struct err *e)
{
	if (options_operator_mode(o))
		return (check_times(o, NULL, e));
	if (o->resolver != RESOLVER_NONE || o->resolver_preload[0] != '\0' ||
	    o->pinned_accounts[0] != '\0')
		return (err_set(e, "an account resolver requires an operator or trusted keys"));
	return (0);
}

/* ---- reload ---- */

static int
check_renewed(const struct operator_claims *was, const struct trust *next, struct err *e)
{
	char name[QUOTE_TEXT_MAX];

	quote(was->jwt.subject, name);
	for (size_t i = 0; i < next->noperators; i++) {
		const struct operator_claims *op = &next->operators[i];

		if (!str_eq(op->jwt.subject, was->jwt.subject))
			continue;
		if (!str_eq(op->system_account, was->system_account))
			return (err_set(e, "system_account changed for operator %s", name));
		if (!str_eq(op->jwt.token, was->jwt.token) && !str_eq(op->jwt.issuer, op->jwt.subject))
			return (err_set(e, "updated operator %s must be self-signed", name));
		return (0);
	}
	return (err_set(e, "operator subject change from %s requires a server restart", name));
}

static int
check_same_resolver(const struct options *a, const struct options *b, struct err *e)
{
	if ((a->resolver == RESOLVER_NONE) != (b->resolver == RESOLVER_NONE))
		return (err_set(e, NOT_RELOADED "moving to or from an account resolver"));
	if (a->resolver != b->resolver)
		return (err_set(e, NOT_RELOADED "changing account resolver type"));
	if (strcmp(a->resolver_dir, b->resolver_dir) != 0 || a->resolver_limit != b->resolver_limit ||
	    a->resolver_ttl != b->resolver_ttl || a->resolver_interval != b->resolver_interval ||
	    a->resolver_timeout != b->resolver_timeout ||
	    a->resolver_allow_delete != b->resolver_allow_delete ||
	    a->resolver_hard_delete != b->resolver_hard_delete)
		return (err_set(e, NOT_RELOADED "changing %sdirectory account resolver configuration",
		    a->resolver == RESOLVER_CACHE ? "cache " : ""));
	return (0);
}

int
operator_check_reload(const struct options *old, const struct options *next, struct err *e)
{
	struct trust was, now = { .noperators = 0 };
	int rc = trust_init(&was, old, e) != 0 ? -1 : trust_init(&now, next, e);

	if (rc == 0 && was.noperators != now.noperators)
		rc = err_set(e, "operator count changed");
	for (size_t i = 0; rc == 0 && i < was.noperators; i++)
		rc = check_renewed(&was.operators[i], &now, e);
	trust_free(&was);
	trust_free(&now);
	if (rc != 0)
		return (err_wrap(e, NOT_RELOADED "TrustedOperators"));
	return (check_times(next, old, e) != 0 ? -1 : check_same_resolver(old, next, e));
}

/* ---- the log ---- */

static void
log_operator(const struct jwt *jwt)
{
	char quoted[QUOTE_TEXT_MAX], when[JWT_TIME_TEXT];

	log_info("  System  : %s", quote(jwt->audience, quoted));
	log_info("  Operator: %s", quote(jwt->name, quoted));
	log_info("  Issued  : %s", jwt_time_text(jwt->issued_at, when));
	log_info("  Expires : %s", jwt->expires == 0 ? "Never" : jwt_time_text(jwt->expires, when));
	if (jwt->expires != 0)
		log_warn("Trusted operator %s (" STR_FMT ") has an expiration at %s; renew and reload "
		    "before expiry to avoid authentication outage", quoted, STR_ARG(jwt->subject), when);
}

void
operator_log_algorithms(const struct options *o)
{
	if (strstr(o->allowed_algorithms, "ed25519\n") != NULL)
		log_info("Expanded allowed_algorithms \"ed25519\" to also include \"ed25519-nkey\"");
}

void
operator_log_start(const struct options *o)
{
	char quoted[QUOTE_TEXT_MAX];
	struct trust t;

	operator_log_algorithms(o);
	if (access_find_account(o->access, str_of(o->callout_account)) == ACCESS_NO_ACCOUNT)
		log_error("Authorization callout account %s not valid",
		    quote(str_of(o->callout_account), quoted));
	if (o->operators[0] == '\0' || trust_init(&t, o, NULL) != 0)
		return;
	log_info("Trusted Operators");
	for (size_t i = 0; i < t.noperators; i++)
		log_operator(&t.operators[i].jwt);
	if (o->system_account[0] == '\0')
		log_warn("Trusted Operators should utilize a System Account");
	trust_free(&t);
}

void
operator_log_reload(const struct options *old, const struct options *next)
{
	if (strcmp(old->default_sentinel, next->default_sentinel) != 0)
		log_info("Reloaded: default_sentinel");
	if (strcmp(old->operators, next->operators) == 0)
		return;
	log_info("Reloaded: trusted operators");
	operator_log_start(next);
}
