/*
 * claims - the bodies of user and account JWTs, read and validated.
 *
 * Times of validity are not checked here (jwt_check_time).  All memory is the arena's.  Negative
 * limits mean no limit.  Any thread.
 */
#ifndef COMMON_JWT_CLAIMS_H
#define COMMON_JWT_CLAIMS_H

#include "common/jwt/jwt.h"
#include "common/options/access.h"

struct claim_permissions {
	struct strs pub_allow, pub_deny, sub_allow, sub_deny; /* "subject" or "subject queue" */
	bool responses;
	int64_t responses_max, responses_ttl_ns;
};

struct claim_network {
	int family;
	uint8_t address[16];
	unsigned bits;
};

struct claim_window {
	int start, end; /* seconds after midnight */
};

/* What a user may do: from its own JWT, or from the template of a scoped signing key. */
struct user_rights {
	struct claim_permissions permissions;
	struct claim_network *networks;
	size_t nnetworks;
	struct claim_window *windows;
	size_t nwindows;
	struct str zone; /* of the windows; empty: the server's */
	int64_t max_subs, max_payload;
	unsigned types; /* enum access_type bits; 0 allows no connection */
	bool bearer, proxy_required;
	bool blank; /* nothing is set, as a scoped signing key demands */
};

struct user_claims {
	struct jwt jwt;
	struct user_rights rights;
};

struct revocations {
	struct revocation {
		struct str key; /* "*": all */
		int64_t until;	/* tokens issued up to this time */
	} *at;			/* sorted by key */
	size_t n;
};

struct claim_signer {
	struct str key;
	struct user_rights *scope; /* NULL: not scoped */
	struct str scope_json;	   /* to detect changes */
};

/* Beside the struct access_export with the same index. */
struct claim_export {
	bool token_required;
	struct revocations revocations;
};

struct claim_import {
	struct str account, remote;
	struct str local, prefix; /* at most one is set; prefix only for streams */
	bool service, share, allow_trace;
	struct jwt *activation; /* names this account, the exporter and the subject; NULL: none */
	_Atomic bool linked;	/* set by the server while an export allows it */
};

struct account_claims {
	struct jwt jwt;
	struct access_account account; /* name, limits, mappings, exports, tracing and JetStream */
	bool strict, disallow_bearer;
	struct claim_signer *signers; /* sorted by key */
	size_t nsigners;
	struct revocations revocations;
	struct claim_permissions default_permissions;
	struct strs auth_users, allowed_accounts; /* of its auth callout */
	struct str xkey;
	struct claim_export *exports;
	struct claim_import *imports;
	size_t nimports;
};

/* Both read the body of ->jwt into an otherwise zeroed struct.  0; -1 and the first problem. */
int user_claims_read(struct user_claims *, struct arena *, struct err *);
int account_claims_read(struct account_claims *, struct arena *, struct err *);

/*
 * account_claims_signer - the entry under which `key` signs for the account; NULL: it may not.
 * The account's own key counts unless the account or its operator (strict) forbids that.
 */
const struct claim_signer *account_claims_signer(const struct account_claims *, struct str key,
    bool strict);

bool revocations_cover(const struct revocations *, const struct jwt *);

/* user_rights_allow_address - ip is in text form. */
bool user_rights_allow_address(const struct user_rights *, const char *ip);

/* user_rights_window_left - seconds to the end of the longest window that is open at that second
 * of the day; 0: none is open. */
int user_rights_window_left(const struct user_rights *, int second);

/* claim_permissions_expand - replaces the {{...}} operations of a scope's template.  0; -1. */
int claim_permissions_expand(struct claim_permissions *, const struct jwt *user,
    const struct jwt *account, struct arena *, struct err *);

#endif
