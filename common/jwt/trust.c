#include "config.h"

#include "common/jwt/trust.h"

static int
read_operator(struct operator_claims *op, struct str token, struct arena *arena, struct err *e)
{
	struct fields f = { .arena = arena, .err = e };

	if (jwt_decode(&op->jwt, token, JWT_OPERATOR, arena, e) != 0)
		return (-1);
	op->signing_keys = field_strs(&f, op->jwt.body, "signing_keys");
	op->system_account = field_str(&f, op->jwt.body, "system_account");
	op->account_server_url = field_str(&f, op->jwt.body, "account_server_url");
	op->server_version = field_str(&f, op->jwt.body, "assert_server_version");
	op->strict = field_bool(&f, op->jwt.body, "strict_signing_key_usage");
	return (f.failed ? -1 : 0);
}

int
trust_init(struct trust *t, const struct options *o, struct err *e)
{
	size_t n = 0;

	*t = (struct trust){ .options = o };
	for (struct str rest = str_of(o->operators); rest.n > 0; n++)
		(void)str_cut(&rest, '\n');
	if (n > 0 && (t->operators = arena_get(&t->arena, n * sizeof(*t->operators))) == NULL)
		return (err_set(e, "out of memory"));
	for (struct str rest = str_of(o->operators); t->noperators < n; t->noperators++) {
		if (read_operator(&t->operators[t->noperators], str_cut(&rest, '\n'), &t->arena, e) != 0) {
			trust_free(t);
			return (err_wrap(e, "error parsing operator JWT"));
		}
	}
	return (0);
}

void
trust_free(struct trust *t)
{
	arena_free(&t->arena);
	*t = (struct trust){ .options = NULL };
}

const struct operator_claims *
trust_issuer(const struct trust *t, struct str key)
{
	static const struct operator_claims bare = { .strict = false };
	const struct operator_claims *found = NULL;

	for (size_t i = 0; i < t->noperators; i++) {
		const struct operator_claims *op = &t->operators[i];
		bool signs = str_eq(op->jwt.subject, key) ? !op->strict : strs_has(op->signing_keys, key);

		if (signs && (found == NULL || jwt_check_time(&found->jwt, jwt_now(), NULL) != 0))
			found = op;
	}
	return (options_list_has(t->options->trusted_keys, key) ? &bare : found);
}

int
trust_check_operator(const struct operator_claims *op, struct err *e)
{
	bool early = op->jwt.not_before > jwt_now();
	char when[JWT_TIME_TEXT];

	if (jwt_check_time(&op->jwt, jwt_now(), NULL) == 0)
		return (0);
	return (err_set(e, "trusted operator \"" STR_FMT "\" JWT %s %s", STR_ARG(op->jwt.subject),
	    early ? "is not valid before" : "expired at",
	    jwt_time_text(early ? op->jwt.not_before : op->jwt.expires, when)));
}

int
trust_check_algorithm(const struct trust *t, const struct jwt *jwt, struct err *e)
{
	const char *allowed = t->options->allowed_algorithms;

	if (jwt->legacy && allowed[0] != '\0' && !options_list_has(allowed, STR("ed25519")))
		return (err_set(e, "jwt: algorithm not allowed: \"ed25519\""));
	return (0);
}

static bool
is_trusted_now(const struct trust *t, struct str key)
{
	const struct operator_claims *op = trust_issuer(t, key);

	return (op != NULL && jwt_check_time(&op->jwt, jwt_now(), NULL) == 0);
}

int
trust_account(const struct trust *t, enum trust_time when, struct str name, struct str token,
    struct jwt *jwt, struct arena *arena, struct err *e)
{
	if (jwt_decode(jwt, token, JWT_ACCOUNT, arena, e) != 0 || trust_check_algorithm(t, jwt, e) != 0)
		return (-1);
	if (when == TRUST_NOW ? !is_trusted_now(t, jwt->issuer) : trust_issuer(t, jwt->issuer) == NULL)
		return (err_set(e, "account JWT issuer is not trusted"));
	if (!nkey_is(jwt->subject, NKEY_ACCOUNT))
		return (err_set(e, "invalid public key"));
	if (name.n > 0 && !str_eq(name, jwt->subject))
		return (err_set(e, "subject does not match jwt content"));
	return (0);
}

int
trust_deletion(const struct trust *t, struct str token, bool fresh, struct jwt *jwt,
    struct strs *accounts, struct arena *arena, struct err *e)
{
	const struct options *o = t->options;
	struct fields f = { .arena = arena };

	if (jwt_decode(jwt, token, JWT_GENERIC, arena, e) != 0 || trust_check_algorithm(t, jwt, e) != 0)
		return (-1);
	if (!is_trusted_now(t, jwt->issuer))
		return (err_set(e, "not trusted"));
	if (!str_eq(jwt->issuer, jwt->subject))
		return (err_set(e, "not self signed"));
	if (jwt->not_before > jwt_now())
		return (err_set(e, "delete claim is not yet valid"));
	if (fresh && jwt_check_time(jwt, jwt_now(), NULL) != 0)
		return (err_set(e, "delete claim is expired"));
	*accounts = field_strs(&f, jwt->body, "accounts");
	for (size_t i = 0; i < accounts->n; i++)
		f.failed |= !nkey_is(accounts->at[i], NKEY_ACCOUNT);
	if (f.failed || pick_last(jwt->body, "accounts").kind == JSON_NULL)
		return (err_set(e, "malformed request"));
	if (strs_has(*accounts, str_of(o->system_account)))
		return (err_set(e, "not allowed to delete system account"));
	if (o->resolver == RESOLVER_FULL && !o->resolver_allow_delete)
		return (err_set(e, "delete must be enabled in server config"));
	return (0);
}

int64_t
trust_issued_at(const struct trust *t, struct str token, enum jwt_kind kind)
{
	struct arena arena = ARENA_INIT;
	struct jwt jwt;
	bool trusted = jwt_decode(&jwt, token, kind, &arena, NULL) == 0 &&
	    trust_check_algorithm(t, &jwt, NULL) == 0 && trust_issuer(t, jwt.issuer) != NULL;
	/* If memory ran out, report the token as the newest possible, so that the caller does not
	 * replace it with an older one. */
	bool unknown = arena.failed;

	arena_free(&arena);
	if (unknown)
		return (INT64_MAX);
	return (trusted ? jwt.issued_at : INT64_MIN);
}

int
trust_check_newer(const struct trust *t, const struct jwt *jwt, struct str stored,
    struct str deletion, struct err *e)
{
	if (trust_issued_at(t, deletion, JWT_GENERIC) >= jwt->issued_at)
		return (err_set(e, TRUST_DELETED));
	if (trust_issued_at(t, stored, JWT_ACCOUNT) > jwt->issued_at)
		return (err_set(e, TRUST_OLDER));
	return (0);
}
