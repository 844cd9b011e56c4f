/*
 * claimed - one version of an account's JWT, ready for use.
 *
 * It is immutable and reference-counted.  The main thread makes it and puts it into the struct
 * account.  Each connection of the account holds a reference until its login has been checked
 * against the next version.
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
	struct mappings *mappings; /* the account's subject mappings; NULL: none */
	struct account *account;
	struct wall made;
};

/*
 * claimed_new - parses a JWT that trust_account() accepts for the account `name`; the caller gets
 * one reference.  NULL: failed, see the err; *invalid is then true if the JWT was trusted but its
 * claims are invalid.
 * claimed_bootstrap - a placeholder without limits or token, for a system account whose JWT is not
 * available yet.
 */
struct claimed *claimed_new(const struct settings *, enum trust_time, struct str name,
    struct str token, bool *invalid, struct err *);
struct claimed *claimed_bootstrap(const struct settings *);

/* claimed_compile - prepares the JWT's exports and mappings for use.  -1: a mapping is invalid and
 * was left out, or there is no memory. */
int claimed_compile(struct claimed *, const struct options *, struct err *);

/* account_set_claims - gives the account new claims (NULL: none), and takes over the caller's
 * reference to them. */
void account_set_claims(struct accounts *, struct account *, struct claimed *);

/* account_hold_claims - a reference to the account's present claims; NULL: it has none.  Any thread. */
struct claimed *account_hold_claims(struct accounts *, const struct account *);
struct claimed *claimed_hold(struct claimed *); /* NULL is fine */
void claimed_release(struct claimed *);		/* NULL is fine */

bool claimed_expired(const struct claimed *);

/* claimed_operator - the trusted operator that issued this JWT, whether or not either has expired;
 * NULL: these settings have none. */
const struct operator_claims *claimed_operator(const struct claimed *, const struct settings *);

/* claimed_signer - looks up `key` among the keys that may issue users of this account.  NULL: it is
 * not one of them, or no trusted operator has issued the account. */
const struct claim_signer *claimed_signer(const struct claimed *, const struct settings *,
    struct str key);

#endif
