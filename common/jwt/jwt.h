/*
 * jwt - the container of NATS claims, versions 1 and 2: header.payload.signature in base64url.
 *
 * A decoded token is known to be signed by the key that it names as its issuer.  Whether that key
 * may issue it is the caller's question (trust.h, claims.h).  Any thread.
 */
#ifndef COMMON_JWT_JWT_H
#define COMMON_JWT_JWT_H

#include "common/base/buf.h"
#include "common/crypto/nkey.h"
#include "common/jwt/fields.h"

#define JWT_MAX (1u << 20) /* bytes of a token */

enum jwt_kind { JWT_OPERATOR, JWT_ACCOUNT, JWT_USER, JWT_ACTIVATION, JWT_RESPONSE, JWT_GENERIC };

struct jwt {
	struct str token;   /* borrowed from the caller; all other memory is the arena's */
	struct str payload; /* JSON */
	struct json_value body;
	int64_t version;
	bool legacy; /* its header names the algorithm "ed25519" */
	struct str issuer, subject, audience, name, issuer_account;
	struct strs tags;
	int64_t issued_at, not_before, expires; /* seconds since the epoch; 0: not set */
};

/*
 * jwt_parse - the structure only: nothing in it can be relied on.
 * jwt_verify - the signature of a parsed token.
 * jwt_decode - both.  All three: 0; -1 and the reason.
 */
int jwt_parse(struct jwt *, struct str token, enum jwt_kind, struct arena *, struct err *);
int jwt_verify(const struct jwt *, struct err *);
int jwt_decode(struct jwt *, struct str token, enum jwt_kind, struct arena *, struct err *);

/* jwt_is - whether jwt_parse() accepts it. */
bool jwt_is(struct str token, enum jwt_kind);

/* jwt_now - seconds since the epoch.  jwt_check_time - 0; -1: expired or not yet valid. */
int64_t jwt_now(void);
int jwt_check_time(const struct jwt *, int64_t now, struct err *);

/* jwt_time_text - in the form of RFC 3339.  Returns out. */
#define JWT_TIME_TEXT 40
const char *jwt_time_text(int64_t seconds, char out[JWT_TIME_TEXT]);

/* jwt_account - the account in whose name a user, an activation or a response was issued. */
struct str jwt_account(const struct jwt *);

/* jwt_encode - appends a version 2 token for that payload.  0; -1: no memory. */
int jwt_encode(struct buf *out, struct str payload, const uint8_t seed[NKEY_KEY_BYTES]);

#endif
