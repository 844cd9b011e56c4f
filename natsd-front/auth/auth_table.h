/*
 * auth_table - the users of one generation of the configuration, made for looking up (accounts.md
 * 7).
 *
 * Immutable; borrows from the struct access that it is made of, which lives as long.  Any thread.
 */
#ifndef FRONT_AUTH_TABLE_H
#define FRONT_AUTH_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/id_table.h"
#include "common/options/access.h"
#include "common/options/listener.h"
#include "common/base/err.h"
#include "common/crypto/nkey.h"
#include "common/base/str.h"

struct dn;
struct permit;

struct auth_user {
	const struct access_user *said; /* what the configuration says of it */
	struct str name;		/* user name, or the nkey's text */
	bool is_nkey;
	bool hashed;			/* the password is a bcrypt hash */
	uint8_t key[NKEY_KEY_BYTES];	/* of an nkey */
	const struct permit *permit;	/* NULL: everything */
	struct dn *dn;			/* its name as that of a certificate; NULL: none, or not asked for */
	const struct auth_user *next_by_dn; /* with the same dn_hash() */
};

struct auth_proxy { /* a trusted one */
	struct str text; /* its public key */
	uint8_t key[NKEY_KEY_BYTES];
};

struct auth_table {
	const struct access *access;
	bool required;			  /* clients must authenticate */
	bool by_jwt;			  /* and only user JWTs count */
	bool nonce;			  /* INFO has a nonce: somebody may sign it */
	struct auth_proxy *proxies;
	size_t nproxies;
	bool has_users, has_nkeys;	  /* any of that kind */
	struct str user, password, token; /* the single user or token */
	bool token_hashed, password_hashed; /* of the single token or user */
	const struct auth_user *no_auth;  /* for who says no credentials; NULL: nobody */
	struct permit *single_permit;	  /* of who logs in as no user of the table; NULL: all */
	bool says_required;		  /* auth_required in the first INFO; later ones: required */

	struct auth_user *users; /* in the order of the configuration */
	size_t n;
	struct permit **permits; /* of all users, each once */
	size_t npermits, permits_room;
	struct id_table by_dn; /* by dn_hash(): the first of the users that have a dn */
	struct id_table by_name; /* the users */
};

/* auth_table_new - certificates: user names may be those of certificates.  NULL: the reason. */
struct auth_table *auth_table_new(const struct access *, bool certificates, struct err *);
void auth_table_free(struct auth_table *); /* NULL is fine */

/* auth_table_guard_callout - the single user cannot forge a callout request.  0; -1. */
int auth_table_guard_callout(struct auth_table *, struct err *);

/* auth_table_view - the table as a listener with its own credentials sees it.  Borrows from both. */
struct auth_table auth_table_view(const struct auth_table *, const struct listener_options *);

/* auth_table_user, auth_table_nkey - by name, by text of the key.  NULL: there is none. */
const struct auth_user *auth_table_user(const struct auth_table *, struct str name);
const struct auth_user *auth_table_nkey(const struct auth_table *, struct str text);

/* auth_user_allows - the kind of connection (one bit of enum access_type). */
bool auth_user_allows(const struct auth_user *, unsigned type);

/* auth_user_same - what proves to be this user is the same in both: nobody needs to prove it
 * again. */
bool auth_user_same(const struct auth_user *, const struct auth_user *);

#endif
