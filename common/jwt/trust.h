/*
 * trust - the operators of a configuration, and which account JWTs and delete requests they vouch
 * for.  Immutable; borrows from the options.  Any thread.
 */
#ifndef COMMON_JWT_TRUST_H
#define COMMON_JWT_TRUST_H

#include "common/jwt/jwt.h"
#include "common/options/options.h"

#define TRUST_OLDER "jwt is older than the stored jwt, it must be re-issued"
#define TRUST_DELETED "jwt was deleted, it must be re-issued"
#define TRUST_REISSUED "jwt was re-issued after the delete"

struct operator_claims {
	struct jwt jwt;
	struct strs signing_keys;
	struct str system_account, account_server_url, server_version;
	/* The operator and its accounts must sign with signing keys, not their identity keys. */
	bool strict;
};

struct trust {
	struct arena arena;
	const struct options *options;
	struct operator_claims *operators;
	size_t noperators;
};

/* trust_init - decodes the operators' JWTs.  Returns 0, or -1 with nothing to free. */
int trust_init(struct trust *, const struct options *, struct err *);
void trust_free(struct trust *);

/* trust_issuer - the operator for which `key` signs, even if it has expired; NULL: none.  The keys
 * of the option `trusted` belong to an operator with empty claims. */
const struct operator_claims *trust_issuer(const struct trust *, struct str key);

/* trust_check_operator - returns 0 if the operator's JWT is valid now, else -1. */
int trust_check_operator(const struct operator_claims *, struct err *);

/* trust_check_algorithm - returns 0 if allowed_algorithms permits the JWT's algorithm, else -1. */
int trust_check_algorithm(const struct trust *, const struct jwt *, struct err *);

/* Whether the operator's JWT must be valid now.  TRUST_EARLIER is for account JWTs that were
 * accepted before, which stay trusted after the operator's JWT expires. */
enum trust_time { TRUST_NOW, TRUST_EARLIER };

/*
 * trust_account - decodes an account JWT that a trusted operator has signed.  Its own times and its
 * body are not examined.  name: the account it must be for; empty: any.  Returns 0, or -1 on error.
 */
int trust_account(const struct trust *, enum trust_time, struct str name, struct str token,
    struct jwt *, struct arena *, struct err *);

/*
 * trust_deletion - decodes a request to delete accounts and checks that the server may obey it.
 * fresh: it must not have expired, unlike one that is kept as the record of a deletion.  Returns 0,
 * or -1 on error.
 */
int trust_deletion(const struct trust *, struct str token, bool fresh, struct jwt *,
    struct strs *accounts, struct arena *, struct err *);

/* trust_issued_at - when a stored token was issued.  INT64_MIN: there is none, or it is not
 * trusted.  INT64_MAX: out of memory. */
int64_t trust_issued_at(const struct trust *, struct str token, enum jwt_kind);

/* trust_check_newer - returns 0 if this account JWT is no older than the stored JWT and newer than
 * the stored deletion, else -1. */
int trust_check_newer(const struct trust *, const struct jwt *, struct str stored,
    struct str deletion, struct err *);

#endif
