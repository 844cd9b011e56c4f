/*
 * auth_jwt - connections whose user is a JWT: sent in CONNECT, or returned by an auth callout.
 *
 *	CONNECT --> helper: signatures --> main thread: account, if not in service --> admitted
 *								    `--> request/callout.h --^
 *
 * The connection is not read meanwhile.  Once admitted, it is checked again whenever its account's
 * JWT or the settings change, and closed when a JWT expires.  Only the connection's worker may call
 * these functions.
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
	struct errand errand; /* must be first, for casts */
	struct login *login;  /* NULL: it has failed, and `why` has the reason */
	struct err why;
};

struct auth_jwt MEMBERS( /* the state of a JWT login, at conn->jwt */
	/* `login` and `terms` are NULL until the connection is admitted */
	KEPT(struct login *login, login.admitted_jwt)
	DERIVED(struct login_terms *terms)
	TRANSIENT(const struct login_job *job) /* the login under way; NULL: none */
	/* while the login waits for an auth callout's reply, the key with which helpers_unpark()
	 * gets its suspended job back; else 0 */
	TRANSIENT(uint64_t parked)
	/* the account whose auth callout is under way or has failed; NULL: none */
	TRANSIENT(struct account *callout)
	/* the account that a refused user JWT named; NULL: none, or an unknown one */
	TRANSIENT(struct account *named)
	TRANSIENT(char *refusal) /* why the auth callout has failed */
);

/* auth_jwt_connect - starts the login for a CONNECT in operator mode.  The connection then waits
 * for the result, or is closed. */
void auth_jwt_connect(struct conn *);
void auth_jwt_free(struct conn *);

/* auth_jwt_login - the connection's admitted JWT user; NULL: it has none.
 * auth_jwt_claims - the claims of that user's account; NULL: it has no JWT. */
const struct login *auth_jwt_login(const struct conn *);
const struct account_claims *auth_jwt_claims(const struct conn *);

/*
 * auth_jwt_token - the user's JWT, for monitoring.  Empty if an auth callout made it or, unless
 * even_bearer, if it is a bearer token and therefore a credential.
 * auth_jwt_account_tag - the name in the account's JWT, or else the account's own name.
 */
struct str auth_jwt_token(const struct conn *, bool even_bearer);
struct str auth_jwt_account_tag(const struct conn *);

/*
 * auth_jwt_review - checks the login again after its account's JWT has changed.
 * auth_jwt_reload - does so after a reload; `changed`: accounts or users differ from `old`.
 * auth_jwt_forecast - what a reload to `next` would do to the connection.
 */
void auth_jwt_review(struct conn *);
void auth_jwt_reload(struct conn *, const struct settings *old, bool changed);
enum auth_fate auth_jwt_forecast(const struct conn *, const struct settings *next, bool changed);

/* auth_jwt_on_deadline - called at conn->due_at; closes the connection if a JWT has expired or an auth
 * callout has timed out. */
void auth_jwt_on_deadline(struct conn *);

/*
 * For a connection that was taken over from the previous front (auth_image.h).
 * auth_jwt_presume - admits or refuses it by the token's claims; checks no signature and sends no
 * connect event.
 * auth_jwt_has_issuer - whether the options still trust the issuer of that user.
 * auth_jwt_verify - has a helper thread check the skipped signatures, and then calls done() on the
 * worker.  False: it could not start, and done() is not called.
 */
void auth_jwt_presume(struct conn *, struct str token, uint32_t callout_account);
bool auth_jwt_has_issuer(const struct login *, const struct options *);
bool auth_jwt_verify(struct conn *, void (*done)(struct worker *, struct handle conn, bool passed));

/* ---- steps that the auth callout shares ---- */

/* login_job_start - gives the job to a helper thread, and pauses the connection.  False: the
 * connection was refused and the job freed. */
bool login_job_start(struct login_job *, struct conn *);

/* login_job_conn - the connection that waits for the job.  NULL: none, and the job is freed. */
struct conn *login_job_conn(struct login_job *, struct worker *);

/* login_job_load - has the main thread load the JWT of the account that issued job->login, and then
 * calls done(); at once if that JWT is already in use. */
void login_job_load(struct login_job *, struct worker *,
    void (*done)(struct helper_job *, struct worker *));

/* login_job_admit - logs the connection in as job->login, or refuses it.
 * login_job_refuse - refuses it with the reason in job->why.  Both free the job. */
void login_job_admit(struct login_job *, struct conn *);
void login_job_refuse(struct login_job *, struct conn *);

#endif
