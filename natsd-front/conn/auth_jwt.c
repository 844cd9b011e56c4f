#include "config.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/options/tls_options.h"
#include "common/text/base64.h"
#include "common/text/quote.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/auth/secret.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/conn/auth_jwt.h"

#define LOOK_AGAIN_S 3600 /* expiry is checked at least this often, since the wall clock may jump */

struct connect_job {
	struct login_job base; /* must be first, for casts */
	const struct settings *held;
	struct secret token, nonce;
	uint8_t sig[NKEY_SIG_BYTES];
	bool has_sig;
	/* Only for auth_jwt_verify(), which checks the signatures of a client that is already
	 * admitted: whether the client must have signed the nonce, and the callback for the
	 * result. */
	bool needs_sig;
	void (*audited)(struct worker *, struct handle, bool passed);
};

const struct login *
auth_jwt_login(const struct conn *c)
{
	return (c->jwt == NULL ? NULL : c->jwt->login);
}

const struct account_claims *
auth_jwt_claims(const struct conn *c)
{
	if (auth_jwt_login(c) == NULL || c->jwt->terms->claimed == NULL)
		return (NULL);
	return (&c->jwt->terms->claimed->claims);
}

struct str
auth_jwt_token(const struct conn *c, bool even_bearer)
{
	const struct login *l = auth_jwt_login(c);

	return (l == NULL || l->by_callout || (l->bearer && !even_bearer) ? STR_NONE : l->user.jwt.token);
}

struct str
auth_jwt_account_tag(const struct conn *c)
{
	const struct account_claims *a = auth_jwt_claims(c);

	return (a != NULL && a->jwt.name.n > 0 ? a->jwt.name : str_of(c->account->name));
}

void
auth_jwt_free(struct conn *c)
{
	struct auth_jwt *a = c->jwt;
	struct helper_job *job;

	if (a == NULL)
		return;
	if (a->parked != 0 && (job = helpers_unpark(c->worker->shared->helpers, a->parked)) != NULL)
		job->drop(job);
	login_terms_free(a->terms);
	login_free(a->login);
	free(a->refusal);
	free(a);
	c->jwt = NULL;
}

static void
refuse(struct conn *c, enum reason reason, const char *why)
{
	struct auth_jwt *a = c->jwt;
	bool callout = a != NULL && a->callout != NULL;

	conn_log(c, callout ? LOG_LVL_WARN : LOG_LVL_DEBUG, "%s", why);
	if (callout && a->refusal == NULL && (a->refusal = strdup(why)) != NULL)
		a->refusal[0] = (char)toupper((unsigned char)why[0]);
	auth_refuse_for(c, reason);
}

static void
close_with(struct conn *c, const char *error, enum reason reason)
{
	conn_log(c, LOG_LVL_DEBUG, "%s", error);
	conn_err(c, error);
	conn_close(c, reason);
}

/* ---- expiry ---- */

static int64_t
sooner(int64_t time, int64_t expires)
{
	if (expires < 0)
		return (0);
	return (expires != 0 && expires < time ? expires : time);
}

static void
set_expiry(struct conn *c)
{
	const struct account_claims *account = auth_jwt_claims(c);
	int64_t now_ns = wall_now().ns, at = sooner(jwt_now() + LOOK_AGAIN_S, c->jwt->login->expires);

	if (c->jwt->job != NULL || c->state == CONN_CLOSING || (c->flags & CONN_SUBS_OVER) != 0)
		return; /* c->due_at already holds the deadline for the login or for closing */
	if (account != NULL)
		at = sooner(at, account->jwt.expires);
	c->due_at = mono_add_ns(mono_now(), at * NS_PER_S > now_ns ? at * NS_PER_S - now_ns : 0);
	conn_set_timer(c);
}

void
auth_jwt_on_deadline(struct conn *c)
{
	const struct auth_jwt *a = c->jwt;

	if (a->job != NULL || a->login == NULL) {
		conn_log(c, LOG_LVL_DEBUG, "Authorization callout response not received in time");
		auth_refuse(c);
	} else if (a->login->expires != 0 && a->login->expires <= jwt_now()) {
		close_with(c, "User Authentication Expired", REASON_AUTH_EXPIRED);
	} else if (a->terms->claimed != NULL && claimed_expired(a->terms->claimed)) {
		auth_jwt_review(c);
	} else {
		set_expiry(c);
	}
}

/* ---- admission ---- */

static void
job_drop(struct login_job *job)
{
	job->errand.job.drop(&job->errand.job);
}

bool
login_job_start(struct login_job *job, struct conn *c)
{
	struct helper_job *h = &job->errand.job;

	h->class = HELPER_QUICK;
	h->conn = c->handle;
	h->worker = (uint16_t)c->worker->index;
	if ((c->jwt == NULL && (c->jwt = calloc(1, sizeof(*c->jwt))) == NULL) ||
	    !helpers_submit(c->worker->shared->helpers, h)) {
		job_drop(job);
		conn_log(c, LOG_LVL_WARN, "too many connections wait for authentication");
		auth_refuse(c);
		return (false);
	}
	c->jwt->job = job;
	auth_pause(c);
	return (true);
}

struct conn *
login_job_conn(struct login_job *job, struct worker *w)
{
	struct conn *c = slots_find(&w->conns, job->errand.job.conn);

	if (c != NULL && c->state == CONN_AUTHENTICATING && c->jwt != NULL && c->jwt->job == job)
		return (c);
	job_drop(job);
	return (NULL);
}

static struct claimed *
issuing_account(const struct login *l, struct worker *w)
{
	const struct account *a = accounts_find(&w->shared->accounts, jwt_account(&l->user.jwt));

	return (a == NULL ? NULL : account_hold_claims(&w->shared->accounts, a));
}

void
login_job_load(struct login_job *job, struct worker *w,
    void (*done)(struct helper_job *, struct worker *))
{
	struct claimed *claimed = issuing_account(job->login, w);
	bool usable = claimed != NULL && claimed->account->in_service && !claimed_expired(claimed) &&
	    claimed_operator(claimed, w->settings) != NULL;

	claimed_release(claimed);
	job->errand.kind = ERRAND_LOAD;
	job->errand.account = jwt_account(&job->login->user.jwt);
	job->errand.job.done = done;
	if (usable || !worker_send_errand(w, &job->errand))
		done(&job->errand.job, w);
}

void
login_job_refuse(struct login_job *job, struct conn *c)
{
	refuse(c, REASON_AUTH_FAILURE, job->why.text);
	job_drop(job);
}

/* Checks the login, and returns its permissions and limits.  NULL: the connection was refused. */
static struct login_terms *
examine(struct conn *c, struct login *l)
{
	const struct settings *s = c->worker->settings;
	bool operator = options_operator_mode(&s->o);
	struct str name = operator ? jwt_account(&l->user.jwt) : l->user.jwt.audience;
	const struct account_settings *configured = operator ? NULL : settings_account(s, name);
	struct claimed *claimed = operator ? issuing_account(l, c->worker) : NULL;
	char ip[CONN_IP_MAX], quoted[QUOTE_TEXT_MAX];
	struct login_facts facts = { .type = conn_access_type(c),
		.ip = ip, .proxied = auth_proxy(c)[0] != '\0' };
	enum login_verdict verdict = LOGIN_REFUSED;
	struct login_terms *terms = NULL;
	struct err e;

	conn_client_ip(c, ip);
	if (claimed == NULL && configured == NULL)
		err_set(&e, "No valid account %s: account missing", quote(name, quoted));
	else if ((verdict = login_admit(l, s, claimed, &facts, &e)) == LOGIN_OK)
		terms = login_terms_new(l, s, claimed, configured, &e);
	if (terms == NULL && claimed != NULL)
		c->jwt->named = claimed->account;
	claimed_release(claimed);
	if (terms == NULL)
		refuse(c, verdict == LOGIN_PROXY_REQUIRED ? REASON_PROXY_REQUIRED : REASON_AUTH_FAILURE,
		    e.text);
	return (terms);
}

static bool
needs_callout(const struct conn *c)
{
	const struct account_claims *a = auth_jwt_claims(c);
	const struct login *l = c->jwt->login;

	return (a != NULL && a->auth_users.n > 0 && !l->by_callout &&
	    !strs_has(a->auth_users, l->user.jwt.subject));
}

void
login_job_admit(struct login_job *job, struct conn *c)
{
	struct login_terms *terms = examine(c, job->login);
	struct auth_jwt before = *c->jwt;
	bool bound;

	if (terms == NULL) {
		job_drop(job);
		return;
	}
	*c->jwt = (struct auth_jwt){ .login = job->login, .terms = terms };
	bound = auth_bind_to(c, &terms->limits, &terms->user);
	login_terms_free(before.terms);
	job->login = before.login;
	job_drop(job);
	if (bound && needs_callout(c)) {
		c->worker->hooks->callout(c, c->account);
	} else if (bound) {
		set_expiry(c);
		c->kind->authenticated(c);
		auth_resume(c);
	}
}

/* ---- CONNECT ---- */

static void
verify(struct helper_job *h)
{
	struct connect_job *job = (struct connect_job *)h;
	struct str token = secret_str(&job->token), sentinel = str_of(job->held->o.default_sentinel);
	uint8_t key[NKEY_KEY_BYTES];
	struct login *l;

	if (sentinel.n > 0 && !jwt_is(token, JWT_USER))
		token = sentinel;
	if ((l = job->base.login = login_new(token, &job->base.why)) == NULL) {
		err_wrap(&job->base.why, "User JWT not valid");
		return;
	}
	l->signed_nonce = job->has_sig && job->nonce.n > 0 && !l->user.rights.bearer &&
	    nkey_decode(l->user.jwt.subject, NKEY_USER, key) == 0 &&
	    nkey_verify(key, secret_str(&job->nonce), job->sig);
}

static void
on_drop(struct helper_job *h)
{
	struct connect_job *job = (struct connect_job *)h;

	login_free(job->base.login);
	secret_wipe(&job->token);
	secret_wipe(&job->nonce);
	settings_release(job->held);
	free(job);
}

static void
on_loaded(struct helper_job *h, struct worker *w)
{
	struct login_job *job = (struct login_job *)h;
	struct conn *c = login_job_conn(job, w);

	if (c != NULL)
		login_job_admit(job, c);
}

static void
on_verified(struct helper_job *h, struct worker *w)
{
	struct login_job *job = (struct login_job *)h;
	struct conn *c = login_job_conn(job, w);

	if (c == NULL)
		return;
	if (job->login == NULL) {
		login_job_refuse(job, c);
	} else if (!options_account_pinned(&w->settings->o, jwt_account(&job->login->user.jwt))) {
		w->shared->pinned_account_fails++;
		err_set(&job->why, "Account " STR_FMT " not listed as operator pinned account",
		    STR_ARG(jwt_account(&job->login->user.jwt)));
		login_job_refuse(job, c);
	} else {
		login_job_load(job, w, on_loaded);
	}
}

/* Makes the job in which a helper thread verifies a user JWT and the client's signature of the
 * nonce.  NULL: no memory. */
static struct connect_job *
connect_job_new(struct conn *c, struct str token, void (*done)(struct helper_job *, struct worker *))
{
	const struct connect_options *o = auth_said(c);
	struct connect_job *job = calloc(1, sizeof(*job));
	struct str sig = { o->sig.p, o->sig.n };

	if (job == NULL)
		return (NULL);
	job->base.errand.job = (struct helper_job){ .class = HELPER_QUICK, .conn = c->handle,
		.worker = (uint16_t)c->worker->index, .work = verify, .done = done, .drop = on_drop };
	job->held = settings_hold(c->worker->settings);
	job->has_sig = base64_decode_url(sig, job->sig, sizeof(job->sig)) == sizeof(job->sig) ||
	    base64_decode_std(sig, job->sig, sizeof(job->sig)) == sizeof(job->sig);
	if (secret_set(&job->token, token) == 0 && secret_set(&job->nonce, auth_nonce(c)) == 0)
		return (job);
	job_drop(&job->base);
	return (NULL);
}

void
auth_jwt_connect(struct conn *c)
{
	const struct connect_options *o = auth_said(c);
	struct connect_job *job = connect_job_new(c, (struct str){ o->jwt.p, o->jwt.n }, on_verified);

	if (job == NULL)
		conn_no_memory(c, REASON_READ_ERROR, "its credentials");
	else
		(void)login_job_start(&job->base, c);
}

/* ---- connections taken over from the previous front ---- */

/*
 * Whether the options still trust the key that issued this user's JWT.  Always true in operator
 * mode: there the account's JWT names the valid issuers, and logins are checked again whenever it
 * changes.
 */
bool
auth_jwt_has_issuer(const struct login *l, const struct options *o)
{
	return (options_operator_mode(o) || (l->by_callout && o->callout_issuer[0] != '\0' &&
	    strcmp(l->issuer, o->callout_issuer) == 0 && l->user.jwt.issuer_account.n == 0));
}

/* Admits or refuses a login whose signatures are not verified yet.  Takes ownership of `l`. */
static void
admit_presumed(struct conn *c, struct login *l)
{
	struct login_terms *terms = NULL;

	if (!auth_jwt_has_issuer(l, &c->worker->settings->o))
		refuse(c, REASON_AUTH_FAILURE, "Nobody may issue its user JWT");
	else
		terms = examine(c, l);
	if (terms == NULL) {
		login_free(l);
		return;
	}
	*c->jwt = (struct auth_jwt){ .login = l, .terms = terms };
	if (auth_bind_to(c, &terms->limits, &terms->user))
		set_expiry(c);
}

void
auth_jwt_presume(struct conn *c, struct str token, uint32_t callout_account)
{
	struct login *l;
	struct err e;

	if ((c->jwt = calloc(1, sizeof(*c->jwt))) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its credentials");
		return;
	}
	if ((l = login_presume(token, &e)) == NULL) {
		refuse(c, REASON_AUTH_FAILURE, e.text);
		return;
	}
	l->signed_nonce = auth_said(c)->sig.n != 0;
	l->by_callout = callout_account != 0;
	l->callout_account = callout_account;
	admit_presumed(c, l);
}

static void
on_audited(struct helper_job *h, struct worker *w)
{
	const struct connect_job *job = (struct connect_job *)h;

	job->audited(w, h->conn, job->base.login != NULL && (job->base.login->signed_nonce || !job->needs_sig));
	on_drop(h);
}

bool
auth_jwt_verify(struct conn *c, void (*done)(struct worker *, struct handle conn, bool passed))
{
	const struct login *l = c->jwt->login;
	struct connect_job *job = connect_job_new(c, l->user.jwt.token, on_audited);

	if (job == NULL)
		return (false);
	job->needs_sig = !l->bearer && !l->by_callout;
	job->audited = done;
	job->base.errand.job.is_never_refused = true;
	return (helpers_submit(c->worker->shared->helpers, &job->base.errand.job));
}

/* ---- new claims, new settings ---- */

static void
renew_terms(struct conn *c, struct claimed *claimed, const struct account_settings *configured)
{
	struct login_terms *old = c->jwt->terms, *terms;
	struct err e;

	terms = login_terms_new(c->jwt->login, c->worker->settings, claimed, configured, &e);
	if (terms == NULL) {
		refuse(c, REASON_AUTH_FAILURE, e.text);
		return;
	}
	c->jwt->terms = terms;
	auth_rebind(c, &terms->limits, &terms->user);
	login_terms_free(old);
	set_expiry(c);
}

void
auth_jwt_review(struct conn *c)
{
	struct claimed *claimed = account_hold_claims(&c->worker->shared->accounts, c->account);
	struct err e;

	switch (login_review(c->jwt->login, c->worker->settings, claimed, &e)) {
	case LOGIN_OK:
		renew_terms(c, claimed, NULL);
		break;
	case LOGIN_ACCOUNT_EXPIRED:
		close_with(c, "Account Authentication Expired", REASON_AUTH_EXPIRED);
		break;
	case LOGIN_REVOKED:
		close_with(c, "User Authentication Revoked", REASON_REVOKED);
		break;
	case LOGIN_SIGNER_CHANGED:
		conn_close(c, REASON_AUTH_FAILURE);
		break;
	case LOGIN_REFUSED:
	case LOGIN_PROXY_REQUIRED:
		refuse(c, REASON_AUTH_FAILURE, e.text);
		break;
	}
	claimed_release(claimed);
	if (c->state == CONN_CLOSING)
		auth_unbind(c);
}

/* Whether both settings have the same users and credentials; permissions are not compared. */
static bool
same_users(const struct settings *old, const struct settings *s)
{
	const struct access *a = old->o.access, *b = s->o.access;

	for (size_t i = 0; i < old->auth->n; i++) {
		const struct auth_user *was = &old->auth->users[i], *is = was->is_nkey ?
		    auth_table_nkey(s->auth, was->name) : auth_table_user(s->auth, was->name);

		if (is == NULL || !auth_user_same(was, is) || was->said->types != is->said->types ||
		    was->said->proxy_required != is->said->proxy_required ||
		    old->accounts[was->said->account].account != s->accounts[is->said->account].account)
			return (false);
	}
	return (a->nusers == b->nusers && str_eq(a->user, b->user) && str_eq(a->token, b->token) &&
	    str_eq(a->password, b->password) && str_eq(a->no_auth_user, b->no_auth_user));
}

static bool
verifies(const struct settings *s)
{
	return (s->o.tls != NULL && s->o.tls->verify);
}

/* Whether a reload invalidates the auth callout's decision on this connection.  The service is not
 * asked again, so its decision stands unless a setting that it could depend on has changed. */
static bool
outdates_callout(const struct conn *c, const struct settings *old, const struct settings *s, bool changed)
{
	return (settings_account(s, str_of(c->account->name)) == NULL || (changed && !same_users(old, s)) ||
	    verifies(old) != verifies(s) || strcmp(old->o.server_tags, s->o.server_tags) != 0);
}

static void
reload_configured(struct conn *c, const struct settings *old, bool changed)
{
	const struct settings *s = c->worker->settings;
	const struct account_settings *account = settings_account(s, str_of(c->account->name));
	const struct login *l = c->jwt->login;

	if (outdates_callout(c, old, s, changed))
		conn_close(c, REASON_CLIENT_CLOSED);
	else if (l != NULL && trust_check_algorithm(s->trust, &l->user.jwt, NULL) != 0)
		conn_close(c, REASON_AUTH_FAILURE);
	else if (l != NULL)
		renew_terms(c, NULL, account);
}

enum auth_fate
auth_jwt_forecast(const struct conn *c, const struct settings *next, bool changed)
{
	bool is_configured = auth_jwt_claims(c) == NULL && !options_operator_mode(&next->o);

	return (is_configured && outdates_callout(c, c->worker->settings, next, changed) ? AUTH_CLOSED : AUTH_RECHECKED);
}

void
auth_jwt_reload(struct conn *c, const struct settings *old, bool changed)
{
	if (c->state != CONN_CLOSING && auth_jwt_claims(c) != NULL)
		auth_jwt_review(c);
	else if (c->state != CONN_CLOSING && !options_operator_mode(&old->o))
		reload_configured(c, old, changed);
	if (c->state == CONN_CLOSING || c->jwt->login == NULL)
		auth_repoint(c, NULL);
}
