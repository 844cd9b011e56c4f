/* auth_priv - shared by auth.c, auth_image.c and login_audit.c, nobody else. */
#ifndef FRONT_CONN_AUTH_PRIV_H
#define FRONT_CONN_AUTH_PRIV_H

#include "common/text/base64.h"
#include "natsd-front/auth/auth_decide.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/image/members.h"

#define NONCE_BYTES 11
#define NONCE_TEXT BASE64_URL_TEXT(NONCE_BYTES)

struct auth MEMBERS(
	KEPT(struct connect_options said, login)
	DERIVED(struct json_text uid_user) /* whom its uid made it; empty: nobody */
	TRANSIENT(const struct auth_job *job) /* under way; NULL: none */
	KEPT(bool connecting, login.state) /* CONNECT is not done with */
	DERIVED(bool has_signed) /* let in as an nkey user */
	KEPT(char nonce[NONCE_TEXT], login.nonce) /* "": none */
	KEPT(char proxy[NKEY_PUBLIC_TEXT], login.proxy) /* key of the trusted proxy; "": none that is known */
);

/* auth_decision_of - what the settings in use say of its credentials. */
void auth_decision_of(const struct conn *, struct auth_decision *);

/* auth_is_presumable - that decision admits it without an auth callout, if a hash or signature passes. */
bool auth_is_presumable(const struct conn *, struct auth_decision *);

/*
 * For an inherited connection with a struct auth; both may refuse it.
 * auth_presume - it becomes its user without an event, as if a hash or signature had passed.
 * auth_recheck - it is the user that it names while a helper checks that, as after a reload.
 */
void auth_presume(struct conn *);
void auth_recheck(struct conn *);

#endif
