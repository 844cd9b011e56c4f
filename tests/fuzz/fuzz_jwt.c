/*
 * The input as a token, and as the signed payload of one: read as every kind of claims, with the
 * templates of an account expanded.
 */
#include "config.h"

#include <stdlib.h>

#include "common/jwt/claims.h"
#include "common/subject/subject.h"
#include "tests/fuzz/fuzz.h"

/* A template must never turn a restriction into none. */
static void
expand(const struct account_claims *a, struct claim_permissions p, struct arena *arena)
{
	bool restricted = p.pub_allow.n > 0;

	if (claim_permissions_expand(&p, &a->jwt, &a->jwt, arena, NULL) == 0 && restricted &&
	    p.pub_allow.n == 0 && !strs_has(p.pub_deny, STR(">")))
		abort();
}

static void
read_claims(struct str token)
{
	struct account_claims a = { .strict = false };
	struct user_claims u = { .rights.bearer = false };
	struct arena arena = ARENA_INIT;
	struct jwt generic;

	(void)jwt_decode(&generic, token, JWT_GENERIC, &arena, NULL);
	if (jwt_parse(&u.jwt, token, JWT_USER, &arena, NULL) == 0 &&
	    user_claims_read(&u, &arena, NULL) == 0) {
		(void)user_rights_allow_address(&u.rights, "::1");
		(void)user_rights_window_left(&u.rights, 0);
	}
	if (jwt_parse(&a.jwt, token, JWT_ACCOUNT, &arena, NULL) == 0 &&
	    account_claims_read(&a, &arena, NULL) == 0) {
		(void)revocations_cover(&a.revocations, &a.jwt);
		for (size_t i = 0; i < a.nsigners; i++)
			if (a.signers[i].scope != NULL)
				expand(&a, a.signers[i].scope->permissions, &arena);
	}
	arena_free(&arena);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t seed[NKEY_KEY_BYTES] = { 1 };
	struct str input = { (const char *)data, size };
	struct buf token = BUF_INIT(JWT_MAX);

	read_claims(input);
	if (jwt_encode(&token, input, seed) == 0)
		read_claims(buf_str(&token));
	buf_free(&token);
	return (0);
}
