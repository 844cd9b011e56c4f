/*
 * login - a user that a JWT describes, from a CONNECT or an auth callout: whether it may connect,
 * whether it may stay, and with which permissions and limits.
 *
 * It knows no connection.  One thread at a time.
 */
#ifndef FRONT_ACCOUNT_LOGIN_H
#define FRONT_ACCOUNT_LOGIN_H

#include "natsd-front/account/claimed.h"
#include "natsd-front/auth/auth_table.h"

struct login {
	struct arena arena;
	struct user_claims user;
	char key[NKEY_PUBLIC_TEXT], issuer[NKEY_PUBLIC_TEXT];
	const char *name;
	bool signed_nonce; /* the client has proved that it holds the key */
	bool by_callout;
	bool is_inherited; /* an earlier front has admitted it, so its operator may have expired */
	uint32_t callout_account; /* with by_callout: the number of the service's account */
	/* From login_admit() on: */
	bool bearer;
	struct str scope_json; /* of its signing key */
	int64_t expires;       /* by its JWT or its time window, in seconds; 0: never */
};

struct login_facts {
	unsigned type; /* one bit of enum access_type */
	const char *ip;
	bool proxied; /* by a trusted proxy */
};

enum login_verdict {
	LOGIN_OK,
	LOGIN_REFUSED,
	LOGIN_PROXY_REQUIRED,
	LOGIN_ACCOUNT_EXPIRED,
	LOGIN_REVOKED,
	LOGIN_SIGNER_CHANGED,
};

/* What a connection points at in place of a configured user. */
struct login_terms {
	struct auth_user user;
	struct account_settings limits;
	struct claimed *claimed; /* held; NULL in a configured account */
	struct access_user said;
	struct access_permissions permissions;
	struct access_permissions granted; /* the same without the denials for an auth callout */
	struct permit *permit;
	struct arena arena;
};

/* login_new - verifies and validates the token, which takes time.  NULL: the reason. */
struct login *login_new(struct str token, struct err *);
/* login_presume - the same without its signature, which the caller must verify later. */
struct login *login_presume(struct str token, struct err *);
void login_free(struct login *); /* NULL is fine */

/* login_admit - all checks of a new connection.  claimed: of the account that issued the user;
 * NULL only for an auth callout in the configuration file. */
enum login_verdict login_admit(struct login *, const struct settings *, const struct claimed *,
    const struct login_facts *, struct err *);

/* login_review - an admitted user under other claims (NULL: deleted) or other settings. */
enum login_verdict login_review(const struct login *, const struct settings *,
    const struct claimed *, struct err *);

/* login_terms_new - for a user that has passed, in the claimed or else in the configured account.
 * They borrow from the login and the settings.  NULL: the reason. */
struct login_terms *login_terms_new(const struct login *, const struct settings *, struct claimed *,
    const struct account_settings *configured, struct err *);
void login_terms_free(struct login_terms *); /* NULL is fine */

#endif
