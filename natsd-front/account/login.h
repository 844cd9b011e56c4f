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
	/* admitted before a hand-over, so an expired operator JWT is tolerated */
	bool is_inherited;
	/* if an auth callout issued this user: the number of the callout service's account */
	uint32_t callout_account;
	/* login_admit() sets the members below. */
	bool bearer;
	/* the scope (user template) of the key that signed the JWT, as JSON */
	struct str scope_json;
	/* Unix time in seconds at which its JWT or its permitted time of day ends; 0: never */
	int64_t expires;
};

struct login_facts {
	unsigned type; /* the type of connection: one bit of enum access_type */
	const char *ip;
	bool proxied; /* the connection came through a trusted proxy */
};

enum login_verdict {
	LOGIN_OK,
	LOGIN_REFUSED,
	LOGIN_PROXY_REQUIRED,
	LOGIN_ACCOUNT_EXPIRED,
	LOGIN_REVOKED,
	LOGIN_SIGNER_CHANGED,
};

/* The permissions and limits of a JWT user.  Its connection points at these in place of a
 * configured user's. */
struct login_terms {
	struct auth_user user;
	struct account_settings limits;
	/* a reference to the account's JWT; NULL in a configured account */
	struct claimed *claimed;
	struct access_user said;
	struct access_permissions permissions;
	/* `permissions` without the denials that protect the auth callout's subjects */
	struct access_permissions granted;
	struct permit *permit;
	struct arena arena;
};

/* login_new - parses a user JWT and verifies its signature, which is slow.  NULL: failed, see the
 * err. */
struct login *login_new(struct str token, struct err *);
/* login_presume - parses a user JWT without verifying its signature, which the caller must do
 * later.  Returns NULL on error. */
struct login *login_presume(struct str token, struct err *);
void login_free(struct login *); /* NULL is fine */

/*
 * login_admit - makes all checks for a new connection.  The struct claimed is the JWT of the
 * account that issued the user.  It is NULL only for a user from an auth callout that the
 * configuration file defines.
 */
enum login_verdict login_admit(struct login *, const struct settings *, const struct claimed *,
    const struct login_facts *, struct err *);

/* login_review - whether an admitted user may stay after the settings or its account's JWT have
 * changed.  A NULL struct claimed means that the account was deleted. */
enum login_verdict login_review(const struct login *, const struct settings *,
    const struct claimed *, struct err *);

/*
 * login_terms_new - computes the permissions and limits of an admitted user.  Its account is the
 * struct claimed or, if that is NULL, `configured`.  The result borrows from the login and the
 * settings.  NULL: failed, see the err.
 */
struct login_terms *login_terms_new(const struct login *, const struct settings *, struct claimed *,
    const struct account_settings *configured, struct err *);
void login_terms_free(struct login_terms *); /* NULL is fine */

#endif
