/* auth_priv - shared by auth.c, auth_image.c and audit.c, nobody else. */
#ifndef FRONT_CONN_AUTH_PRIV_H
#define FRONT_CONN_AUTH_PRIV_H

#include "common/text/base64.h"
#include "natsd-front/auth/auth_decide.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/conn/auth.h"

#define NONCE_BYTES 11
#define NONCE_TEXT BASE64_URL_TEXT(NONCE_BYTES)

struct auth {
	struct connect_options said;
	struct json_text uid_user;  /* whom its uid made it; empty: nobody */
	const struct auth_job *job; /* under way; NULL: none */
	bool connecting;	    /* CONNECT is not done with */
	bool has_signed;	    /* let in as an nkey user */
	char nonce[NONCE_TEXT];	    /* "": none */
	char proxy[NKEY_PUBLIC_TEXT]; /* key of the trusted proxy; "": none that is known */
};

/* auth_decision_of - what the settings in use say of its credentials. */
void auth_decision_of(const struct conn *, struct auth_decision *);

/*
 * For an inherited connection with a struct auth; both may refuse it.
 * auth_presume - it becomes its user without an event, as if a hash or signature had passed.
 * auth_recheck - it is the user that it names while a helper checks that, as after a reload.
 */
void auth_presume(struct conn *);
void auth_recheck(struct conn *);

#endif
