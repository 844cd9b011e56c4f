/*
 * claimed - one version of an account's JWT, ready for use.
 *
 * Immutable and counted.  The main thread makes it and puts it into the struct account; the
 * connections of the account hold it until they have been reviewed under the next one.
 */
#ifndef FRONT_ACCOUNT_CLAIMED_H
#define FRONT_ACCOUNT_CLAIMED_H

#include "common/base/mono.h"
#include "common/jwt/claims.h"
#include "natsd-front/account/account.h"
#include "natsd-front/account/settings.h"
#include "common/jwt/trust.h"

struct claimed {
	_Atomic uint32_t refs;
	struct arena arena;
	struct account_claims claims;
	struct mappings *mappings; /* NULL: none */
	struct account *account;
	struct wall made;
};

/*
 * claimed_new - from a token that trust_account() accepts for that name; with one reference.
 * NULL: the reason; *invalid then says whether the token was trusted, but its claims are invalid.
 * claimed_bootstrap - for a system account whose JWT is not available yet: no limits, no token.
 */
struct claimed *claimed_new(const struct settings *, enum trust_time, struct str name,
    struct str token, bool *invalid, struct err *);
struct claimed *claimed_bootstrap(const struct settings *);

/* claimed_compile - its exports and mappings.  -1: a mapping is invalid, and left out. */
int claimed_compile(struct claimed *, const struct options *, struct err *);

/* claimed_replace - the account's claims from now on; takes the reference.  NULL: it has none. */
void claimed_replace(struct accounts *, struct account *, struct claimed *);

/* claimed_of - a reference to the account's present claims; NULL: it has none.  Any thread. */
struct claimed *claimed_of(struct accounts *, const struct account *);
struct claimed *claimed_hold(struct claimed *); /* NULL is fine */
void claimed_release(struct claimed *);		/* likewise */

bool claimed_expired(const struct claimed *);

/* claimed_operator - who vouches for it under these settings, in time or not; NULL: nobody. */
const struct operator_claims *claimed_operator(const struct claimed *, const struct settings *);

/* claimed_signer - as account_claims_signer(); NULL also if the account is not trusted. */
const struct claim_signer *claimed_signer(const struct claimed *, const struct settings *,
    struct str key);

#endif
