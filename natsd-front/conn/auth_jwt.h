/*
 * auth_jwt - connections whose user is a JWT: sent in CONNECT, or returned by an auth callout.
 *
 *	CONNECT --> helper: signatures --> main thread: account, if not in service --> admitted
 *								    `--> request/callout.h --^
 *
 * The connection is not read meanwhile.  Once admitted, it is reviewed whenever its account's claims
 * or the settings change, and closed when it expires.  Only its worker comes here.
 */
#ifndef FRONT_CONN_AUTH_JWT_H
#define FRONT_CONN_AUTH_JWT_H

#include "natsd-front/account/login.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/image/members.h"
#include "natsd-front/worker/errand.h"
#include "natsd-front/conn/auth.h"

/* A login on its way between threads.  It may outlive its connection. */
struct login_job {
	struct errand errand; /* first */
	struct login *login;  /* NULL: see why */
	struct err why;
};

struct auth_jwt MEMBERS( /* conn->jwt */
	KEPT(struct login *login, login.admitted_jwt) /* these two are NULL until it is admitted */
	DERIVED(struct login_terms *terms)
	TRANSIENT(const struct login_job *job) /* under way; NULL: none */
	TRANSIENT(uint64_t parked) /* key of that job while it awaits a callout's reply; 0 */
	TRANSIENT(struct account *callout) /* where a callout is under way or has failed; NULL: nowhere */
	TRANSIENT(struct account *named) /* by a JWT that was refused; NULL: none that is known */
	TRANSIENT(char *refusal) /* why it has failed */
);

/* auth_jwt_connect - decides in operator mode.  The connection then waits, or is closed. */
void auth_jwt_connect(struct conn *);
void auth_jwt_free(struct conn *);

/* auth_jwt_login - its admitted user; NULL: it has none.  auth_jwt_claims - of its account. */
const struct login *auth_jwt_login(const struct conn *);
const struct account_claims *auth_jwt_claims(const struct conn *);

/* auth_jwt_token - for monitoring; empty if a callout made it, or if it is a bearer token and
 * therefore a credential.  auth_jwt_account_tag - the name in its account's JWT, or the account's. */
struct str auth_jwt_token(const struct conn *, bool even_bearer);
struct str auth_jwt_account_tag(const struct conn *);

/* auth_jwt_review - its account has other claims.  auth_jwt_reload - as auth_reload(). */
void auth_jwt_review(struct conn *);
void auth_jwt_reload(struct conn *, const struct settings *old, bool changed);
enum auth_fate auth_jwt_forecast(const struct conn *, const struct settings *next, bool changed);

/* auth_jwt_late - conn->due_at has come: a token has expired, or a callout took too long. */
void auth_jwt_late(struct conn *);

/*
 * For an inherited connection (auth_image.h).
 * auth_jwt_presume - admits or refuses it by the token's claims, without an event and without any signature.
 * auth_jwt_has_issuer - the options still name whoever issued that user.
 * auth_jwt_verify - has a helper check those signatures, and calls done() on the worker.  False: it will not.
 */
void auth_jwt_presume(struct conn *, struct str token, uint32_t callout_account);
bool auth_jwt_has_issuer(const struct login *, const struct options *);
bool auth_jwt_verify(struct conn *, void (*done)(struct worker *, struct handle conn, bool passed));

/* ---- steps that the auth callout shares ---- */

/* login_job_start - gives it to a helper while the connection waits.  False: the connection is
 * refused and the job dropped. */
bool login_job_start(struct login_job *, struct conn *);

/* login_job_conn - the connection that still waits for it.  NULL: none, and the job is dropped. */
struct conn *login_job_conn(struct login_job *, struct worker *);

/* login_job_load - has the account that issued job->login loaded; done() may run at once. */
void login_job_load(struct login_job *, struct worker *,
    void (*done)(struct helper_job *, struct worker *));

/* login_job_admit - the connection becomes job->login or is refused.
 * login_job_refuse - for job->why.  Both drop the job. */
void login_job_admit(struct login_job *, struct conn *);
void login_job_refuse(struct login_job *, struct conn *);

#endif
