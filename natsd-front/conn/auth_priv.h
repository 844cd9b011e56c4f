/* auth_priv - a connection's login state, and the functions that check its credentials.  Private to
 * auth.c, auth_image.c and login_audit.c. */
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
	/* the user that the peer's Unix uid was mapped to; empty: none */
	DERIVED(struct json_text uid_user)
	/* the check of a password hash or signature that a helper thread is running; NULL: none */
	TRANSIENT(const struct auth_job *job)
	KEPT(bool connecting, login.state) /* a CONNECT is still being decided */
	/* The client was admitted as an nkey user by its signature, not by its Unix uid. */
	DERIVED(bool has_signed)
	/* the nonce that the client has to sign; "": none */
	KEPT(char nonce[NONCE_TEXT], login.nonce)
	KEPT(char proxy[NKEY_PUBLIC_TEXT], login.proxy) /* key of the trusted proxy; "": none that is known */
);

/* auth_decision_of - looks up the connection's credentials in the present settings. */
void auth_decision_of(const struct conn *, struct auth_decision *);

/* auth_is_presumable - looks up the connection's credentials, and fills in the decision.  True if
 * the connection would be admitted without an auth callout, assuming that its password or signature
 * is valid. */
bool auth_is_presumable(const struct conn *, struct auth_decision *);

/*
 * These log in a handed-over connection, whose c->auth must be set; either may refuse it.
 *
 * auth_presume - assumes that its password or signature is valid, and sends no connect event.
 *
 * auth_recheck - serves it as the user that it claims to be, while a helper thread checks its
 * credentials.
 */
void auth_presume(struct conn *);
void auth_recheck(struct conn *);

#endif
