#include "config.h"

#include <sys/random.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/base64.h"
#include "common/text/quote.h"
#include "common/options/tls_options.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/auth/auth_decide.h"
#include "natsd-front/conn/auth_job.h"
#include "natsd-front/conn/auth_priv.h"
#include "natsd-front/conn/tally.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/base/text.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/conn/auth_jwt.h"

/* ---- what is kept of a connection ---- */

static struct auth *
block_of(struct conn *c)
{
	if (c->auth == NULL)
		c->auth = calloc(1, sizeof(*c->auth));
	return (c->auth);
}

static bool
says_anything(const struct connect_options *o)
{
	return (o->user.n != 0 || o->pass.n != 0 || o->auth_token.n != 0 || o->nkey.n != 0 ||
	    o->sig.n != 0 || o->proxy_sig.n != 0);
}

static struct str
said_str(struct json_text t)
{
	return ((struct str){ t.p, t.n });
}

static struct auth_creds
creds_of(const struct conn *c)
{
	const struct connect_options *o = c->auth == NULL ? NULL : &c->auth->said;

	if (o == NULL)
		return ((struct auth_creds){ .user = STR_NONE });
	return ((struct auth_creds){ .user = said_str(o->user), .pass = said_str(o->pass),
	    .token = said_str(o->auth_token), .nkey = said_str(o->nkey), .sig = said_str(o->sig),
	    .proxy_sig = said_str(o->proxy_sig) });
}

struct connect_options *
auth_said(struct conn *c)
{
	return (c->auth == NULL ? NULL : &c->auth->said);
}

int
auth_keep(struct conn *c, struct connect_options *o)
{
	struct auth *a = block_of(c);

	if (a == NULL)
		return (-1);
	connect_options_free(&a->said);
	a->said = *o;
	*o = (struct connect_options){ .verbose = false };
	return (0);
}

void
auth_settle(struct conn *c)
{
	struct auth *a = c->auth;

	a->connecting = false;
	json_text_wipe(&a->said.jwt); /* the login has its copy */
	if (c->jwt == NULL && !says_anything(&a->said) && a->nonce[0] == '\0' &&
	    a->uid_user.n == 0)
		auth_free(c);
}

void
auth_free(struct conn *c)
{
	auth_jwt_free(c);
	if (c->auth == NULL)
		return;
	connect_options_free(&c->auth->said);
	free(c->auth->uid_user.p);
	free(c->auth);
	c->auth = NULL;
}

struct str
auth_nonce(const struct conn *c)
{
	return (c->auth == NULL ? STR_NONE : str_of(c->auth->nonce));
}

/* ---- names ---- */

const char *
auth_shown(const struct conn *c)
{
	const struct connect_options *o = c->auth == NULL ? NULL : &c->auth->said;
	const struct login *l = auth_jwt_login(c);

	if (o == NULL)
		return ("");
	if (c->auth->uid_user.n != 0)
		return (c->auth->uid_user.p);
	if (l != NULL && l->by_callout && l->name[0] != '\0')
		return (l->name);
	if (o->nkey.n != 0)
		return (o->nkey.p);
	if (o->user.n != 0)
		return (o->user.p);
	if (l != NULL && (auth_jwt_claims(c) != NULL || o->auth_token.n == 0))
		return (l->key);
	return (o->auth_token.n != 0 ? "[REDACTED]" : "");
}

const char *
auth_text(const struct conn *c, char out[AUTH_TEXT_MAX])
{
	const struct connect_options *o = c->auth == NULL ? NULL : &c->auth->said;
	const char *shown = auth_shown(c), *kind = "User ";
	size_t n;

	if (o != NULL && o->nkey.n != 0)
		kind = "Nkey ";
	else if (auth_jwt_login(c) != NULL && shown == auth_jwt_login(c)->key)
		kind = "JWT User ";
	else if (o != NULL && o->user.n == 0 && o->auth_token.n != 0)
		kind = "Token ";
	n = strlen(kind);
	memcpy(out, kind, n);
	quote_into(out + n, AUTH_TEXT_MAX - n, str_of(shown[0] == '\0' ? "N/A" : shown));
	return (out);
}

const char *
auth_issuer(const struct conn *c)
{
	if (auth_jwt_claims(c) != NULL)
		return (auth_jwt_login(c)->issuer);
	return (c->auth != NULL && c->auth->has_signed ? c->account->name : "");
}

const char *
auth_proxy(const struct conn *c)
{
	return (c->auth == NULL ? "" : c->auth->proxy);
}

const char *
auth_unread_name(const struct conn *c)
{
	return (c->auth == NULL ? NULL : c->auth->said.name.p);
}

const char *
auth_unread_lang(const struct conn *c)
{
	return (c->auth == NULL ? NULL : c->auth->said.lang.p);
}

const char *
auth_unread_version(const struct conn *c)
{
	return (c->auth == NULL ? NULL : c->auth->said.version.p);
}

/* ---- begin and end ---- */

static int
make_nonce(struct conn *c)
{
	uint8_t raw[NONCE_BYTES];
	struct auth *a = block_of(c);

	if (a == NULL || getrandom(raw, sizeof(raw), 0) != sizeof(raw))
		return (-1);
	base64_encode_url(raw, sizeof(raw), a->nonce);
	return (0);
}

int
auth_begin(struct conn *c)
{
	const struct auth_table *t = &conn_listener(c)->auth;

	auth_bind_global(c);
	c->parser.connect_only = t->required;
	return (t->nonce ? make_nonce(c) : 0);
}

void
auth_expect(struct conn *c)
{
	const struct listener_settings *l = conn_listener(c);

	if (l->auth.required)
		c->due_at = mono_add_ns(c->worker->now, l->o.auth_timeout_ns);
}

void
auth_end(struct conn *c)
{
	auth_unbind(c);
	tally_leave(c);
}

void
auth_late(struct conn *c)
{
	c->due_at = (struct mono){ 0 };
	if ((c->flags & CONN_SUBS_OVER) != 0) {
		conn_close(c, REASON_MAX_SUBSCRIPTIONS);
		return;
	}
	if (c->jwt != NULL) {
		auth_jwt_on_deadline(c);
		return;
	}
	conn_log_seldom(c, LOG_LVL_DEBUG, "Authentication Timeout");
	conn_err(c, "Authentication Timeout");
	conn_close(c, REASON_AUTH_TIMEOUT);
}

/* ---- deciding ---- */

void
auth_refuse_for(struct conn *c, enum reason reason)
{
	char text[AUTH_TEXT_MAX];

	if (auth_shown(c)[0] != '\0')
		conn_log(c, LOG_LVL_ERROR, "authentication error - %s", auth_text(c, text));
	else
		conn_log(c, LOG_LVL_ERROR, "authentication error");
	conn_err(c, "Authorization Violation");
	conn_close(c, reason);
}

void
auth_refuse(struct conn *c)
{
	auth_refuse_for(c, REASON_AUTH_FAILURE);
}

static void
decide_leaf(const struct settings *s, const struct auth_creds *creds, struct auth_facts *facts,
    struct auth_decision *d)
{
	struct auth_table t = s->listeners[LISTENER_LEAF].auth;

	if (s->leaf_users != NULL) {
		facts->maps &= s->o.leaf.nusers > 0;
		facts->mapped_types = 0;
		facts->maps_uids = false;
	} else if (facts->type == ACCESS_LEAFNODE_WS && s->o.ws_no_auth_user[0] != '\0') {
		t.no_auth = s->listeners[LISTENER_WEBSOCKET].auth.no_auth;
	}
	auth_decide(&t, creds, facts, d);
}

static void
decide(const struct conn *c, const struct settings *s, struct auth_decision *d)
{
	struct auth_creds creds = creds_of(c);
	const struct listener_settings *l = &s->listeners[c->listener];
	struct auth_facts facts = { .type = conn_access_type(c),
		.maps = l->o.tls != NULL && l->o.tls->map,
		.mapped_types = options_mapped_types(&s->o),
		.cert = (c->flags & CONN_TLS_READY) == 0 || c->tls->peer == NULL
		    ? NULL : &c->tls->peer->identity,
		.proxy = str_of(auth_proxy(c)), .maps_uids = options_map_uids(&s->o),
		.unix_users = s->o.unix_users, .has_uid = c->listener == LISTENER_UNIX, .uid = c->uid };

	if (c->listener == LISTENER_LEAF)
		decide_leaf(s, &creds, &facts, d);
	else
		auth_decide(&l->auth, &creds, &facts, d);
}

static int
say(struct json_text *to, struct str s)
{
	char *copy = strndup(s.n == 0 ? "" : s.p, s.n);

	if (copy == NULL)
		return (-1);
	if (to->p != NULL)
		explicit_bzero(to->p, to->n);
	free(to->p);
	*to = (struct json_text){ copy, s.n };
	return (0);
}

/* As if it had said so itself: it shows in monitoring, and a reload asks again. */
static int
take_user(struct conn *c, const struct auth_decision *d)
{
	char quoted[QUOTE_TEXT_MAX];
	struct connect_options *o;

	if (d->by_uid) /* kept apart, so that a reload asks for its uid again */
		return (block_of(c) == NULL ? -1 : say(&c->auth->uid_user, d->user->name));
	if (c->auth != NULL)
		c->auth->uid_user.n = 0;
	if (!d->by_no_auth && !d->by_cert)
		return (0);
	if (block_of(c) == NULL)
		return (-1);
	o = &c->auth->said;
	if (d->user->is_nkey)
		return (say(&o->nkey, d->user->name));
	if (d->by_cert && o->user.n != 0 && !str_eq(said_str(o->user), d->user->name))
		log_warn("User %s found in connect proto, but user required from cert",
		    quote(said_str(o->user), quoted));
	if (d->by_no_auth && say(&o->pass, d->user->said->password) != 0)
		return (-1);
	return (say(&o->user, d->user->name));
}

static bool
is_connecting(const struct conn *c)
{
	return (c->auth != NULL && c->auth->connecting);
}

/* Whether the configured auth callout has the last word.  passed: the credentials were right. */
static bool
is_delegated(const struct conn *c, const struct settings *s, const struct auth_user *u, bool passed)
{
	const struct auth_table *t = &s->listeners[c->listener].auth;
	const struct options *o = &s->o;
	bool single = u == NULL && t->token.n == 0 && str_eq(t->user, creds_of(c).user);

	if (o->callout_issuer[0] == '\0' || (single && options_list_has(o->callout_users, t->user)))
		return (false);
	if (c->listener == LISTENER_LEAF && s->leaf_users != NULL)
		return (false);
	if (u == NULL)
		return (true);
	if (options_list_has(o->callout_users, u->name))
		return (false);
	return (!passed || u->said->account == 0 || o->callout_allowed[0] == '\0' ||
	    c->listener == LISTENER_LEAF ||
	    options_list_has(o->callout_allowed, o->access->accounts[u->said->account].name));
}

/* Only a CONNECT can wait for the callout. */
static enum auth_result
delegate(struct conn *c)
{
	const struct settings *s = c->worker->settings;
	const struct account_settings *where = settings_account(s, str_of(s->o.callout_account));

	if (where != NULL && is_connecting(c))
		c->worker->hooks->callout(c, where->account);
	else
		auth_refuse(c);
	return (c->state == CONN_CLOSING ? AUTH_OVER : AUTH_LATER);
}

static enum auth_result
refuse_or_delegate(struct conn *c, const struct auth_user *u, enum reason reason)
{
	if (reason == REASON_AUTH_FAILURE && is_delegated(c, c->worker->settings, u, false))
		return (delegate(c));
	auth_refuse_for(c, reason);
	return (AUTH_OVER);
}

static enum auth_result
accept_as(struct conn *c, const struct auth_decision *d)
{
	if (take_user(c, d) != 0) {
		auth_refuse_for(c, REASON_AUTH_FAILURE);
		return (AUTH_OVER);
	}
	if (!auth_bind(c, d->user))
		return (AUTH_OVER);
	if (is_delegated(c, c->worker->settings, d->user, true))
		return (delegate(c));
	if (c->auth != NULL)
		c->auth->has_signed = d->user != NULL && d->user->is_nkey && !d->by_uid;
	c->kind->authenticated(c);
	return (AUTH_DONE);
}

void
auth_pause(struct conn *c)
{
	if (c->state != CONN_OPEN)
		return;
	conn_pause(c, CONN_PAUSE_AUTH, (struct mono){ 0 });
	c->state = CONN_AUTHENTICATING;
}

void
auth_resume(struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return;
	c->state = CONN_OPEN;
	if (c->auth->connecting)
		c->kind->connected(c);
	conn_resume(c, CONN_PAUSE_AUTH);
}

static void on_answer(const struct auth_job *, struct worker *);

static enum auth_result
ask_helper(struct conn *c, const struct auth_decision *d)
{
	struct auth *a = block_of(c);

	if (a != NULL)
		a->job = auth_job_start(c, d, auth_nonce(c), false, on_answer);
	if (a == NULL || a->job == NULL) {
		conn_log(c, LOG_LVL_WARN, "too many connections wait for authentication");
		auth_refuse_for(c, REASON_AUTH_FAILURE);
		return (AUTH_OVER);
	}
	auth_pause(c);
	return (AUTH_LATER);
}

/* It is there already, with subscriptions, and would be in another account now. */
static bool
would_move(const struct conn *c, const struct settings *s, const struct auth_user *u)
{
	return (!is_connecting(c) &&
	    s->accounts[u == NULL ? 0 : u->said->account].account != c->account);
}

static enum auth_result
close_moved(struct conn *c)
{
	auth_repoint(c, NULL);
	conn_close(c, REASON_CLIENT_CLOSED);
	return (AUTH_OVER);
}

/* The user that it says to be, if it says so. */
static const struct auth_user *
named(const struct conn *c, const struct settings *s)
{
	const struct auth_table *t = s->auth;
	struct auth_creds creds = creds_of(c);

	return (creds.nkey.n != 0 ? auth_table_nkey(t, creds.nkey)
				  : auth_table_user(t, creds.user));
}

/* proven: what is known of its credentials: they fit this hash, or are signed by this key. */
static enum auth_result
evaluate(struct conn *c, struct str proven)
{
	struct auth_decision d;

	decide(c, c->worker->settings, &d);
	if (d.verdict != AUTH_REFUSE && d.verdict != AUTH_PROXY && would_move(c, c->worker->settings, d.user))
		return (close_moved(c));
	switch (d.verdict) {
	case AUTH_PROXY:
		if (!is_connecting(c))
			auth_repoint(c, named(c, c->worker->settings));
		return (ask_helper(c, &d));
	case AUTH_ACCEPT:
		return (accept_as(c, &d));
	case AUTH_REFUSE:
		if (d.why_first != NULL)
			conn_log(c, LOG_LVL_DEBUG, "%s", d.why_first);
		if (d.why != NULL)
			conn_log(c, LOG_LVL_DEBUG, "%s", d.why);
		auth_repoint(c, NULL);
		return (refuse_or_delegate(c, d.user, d.reason));
	case AUTH_JWT:
		auth_jwt_connect(c);
		return (c->state == CONN_CLOSING ? AUTH_OVER : AUTH_LATER);
	case AUTH_BCRYPT:
	case AUTH_NKEY:
		if (proven.n != 0 && str_eq(proven, d.proof))
			return (accept_as(c, &d));
		/* Who is there already stays what it is meanwhile, by the new rules. */
		if (!is_connecting(c))
			auth_repoint(c, d.user);
		return (ask_helper(c, &d));
	}
	return (AUTH_OVER);
}

/* Cookies of a WebSocket upgrade stand in for credentials that CONNECT left empty. */
static int
take_cookies(struct conn *c)
{
	struct connect_options *o = &c->auth->said;
	struct json_text *const fields[WS_COOKIES] = { [WS_COOKIE_JWT] = &o->jwt,
		[WS_COOKIE_USER] = &o->user, [WS_COOKIE_PASS] = &o->pass,
		[WS_COOKIE_TOKEN] = &o->auth_token };

	for (enum ws_cookie i = 0; i < WS_COOKIES; i++)
		if (c->listener == LISTENER_WEBSOCKET && fields[i]->n == 0 &&
		    conn_ws_cookie(c, i) != NULL &&
		    say(fields[i], str_of(conn_ws_cookie(c, i))) != 0)
			return (-1);
	return (0);
}

enum auth_result
auth_connect(struct conn *c)
{
	c->due_at = (struct mono){ 0 };
	c->auth->connecting = true;
	c->auth->proxy[0] = '\0';
	c->auth->uid_user.n = 0;
	if (take_cookies(c) != 0) {
		conn_no_memory(c, REASON_READ_ERROR, "its credentials");
		return (AUTH_OVER);
	}
	auth_bind_global(c);
	auth_jwt_free(c);
	return (evaluate(c, STR_NONE));
}

static void
refuse_wrong(struct conn *c, bool proxy)
{
	struct auth_decision d;

	decide(c, c->worker->settings, &d);
	if (proxy)
		conn_log(c, LOG_LVL_DEBUG, "%s", AUTH_PROXY_WHY);
	(void)refuse_or_delegate(c, d.user, proxy ? REASON_PROXY_NOT_TRUSTED : REASON_AUTH_FAILURE);
}

/* The settings may be others than those that it was found by. */
static void
take_proxy(struct conn *c, struct str key)
{
	if (key.n < sizeof(c->auth->proxy) &&
	    access_has_proxy(c->worker->settings->o.access, key))
		snprintf(c->auth->proxy, sizeof(c->auth->proxy), STR_FMT, STR_ARG(key));
}

/* A helper's answer; the connection may be gone, or its question another one by now. */
static void
on_answer(const struct auth_job *job, struct worker *w)
{
	struct conn *c = slots_find(&w->conns, auth_job_conn(job));
	bool fits = auth_job_fits(job);

	if (c == NULL || c->auth == NULL || c->auth->job != job ||
	    c->state != CONN_AUTHENTICATING)
		return;
	c->auth->job = NULL;
	if (!fits && auth_job_settings(job) == w->settings) {
		refuse_wrong(c, auth_job_is_proxy(job));
		return;
	}
	if (fits && auth_job_is_proxy(job))
		take_proxy(c, auth_job_proof(job));
	if (evaluate(c, fits && !auth_job_is_proxy(job) ? auth_job_proof(job) : STR_NONE) != AUTH_DONE)
		return;
	auth_resume(c);
}

void
auth_first(struct conn *c, uint8_t first)
{
	struct auth_decision d = { .by_uid = false };

	if (first == 'C' || first == 'c')
		return;
	if (c->listener == LISTENER_UNIX)
		decide(c, c->worker->settings, &d);
	if (!d.by_uid)
		d = (struct auth_decision){ .verdict = AUTH_ACCEPT, .by_no_auth = true,
			.user = auth_decide_first(&conn_listener(c)->auth, conn_access_type(c)) };
	if (d.verdict != AUTH_ACCEPT || d.user == NULL || is_delegated(c, c->worker->settings, d.user, true))
		return;
	c->due_at = (struct mono){ 0 };
	c->flags |= CONN_CONNECTED;
	c->parser.connect_only = false;
	accept_as(c, &d);
}

/* ---- reload ---- */

enum review { /* what other settings mean for a connection */
	REVIEW_JWT,	   /* auth_jwt.h decides */
	REVIEW_NO_USER,	   /* it has none of the list, or gets one later */
	REVIEW_SAME,	   /* users and accounts are as before */
	REVIEW_LOST_PROXY,
	REVIEW_WAITING,	   /* for CONNECT */
	REVIEW_MOVED,
	REVIEW_NAMED_USER, /* until the helper's answer is there */
	REVIEW_AGAIN,	   /* its credentials are evaluated */
};

/* Whoever it said to be is not there any more, or belongs to another account. */
static bool
has_moved(const struct conn *c, const struct settings *s)
{
	struct auth_creds creds = creds_of(c);
	const struct auth_user *u = named(c, s);

	if (creds.nkey.n == 0 && creds.user.n == 0)
		return (false);
	return (u == NULL || s->accounts[u->said->account].account != c->account);
}

/* What its credentials fit under the old settings, they still fit. */
static struct str
proven_by(const struct conn *c, const struct settings *old)
{
	struct auth_decision d;

	decide(c, old, &d);
	return (d.verdict == AUTH_BCRYPT || d.verdict == AUTH_NKEY ? d.proof : STR_NONE);
}

/* It came through a proxy that is not trusted any more. */
static bool
lost_proxy(const struct conn *c, const struct settings *s)
{
	const char *key = auth_proxy(c);

	return (key[0] != '\0' && !access_has_proxy(s->o.access, str_of(key)));
}

static void
reload_waiting(struct conn *c)
{
	auth_repoint(c, NULL);
	if (conn_listener(c)->auth.required)
		return;
	c->parser.connect_only = false;
	c->due_at = (struct mono){ 0 };
}

/* Only with natsd.leaf_reauth is a leaf node checked again, if it logged in as a client's user. */
static bool
leaf_keeps_login(const struct conn *c, const struct settings *s, bool changed)
{
	return (!changed || !s->o.leaf_reauth || s->leaf_users != NULL || !s->auth->required ||
	    c->auth == NULL || (c->flags & CONN_CONNECTED) == 0);
}

static enum review
review_of(const struct conn *c, const struct settings *s, bool changed)
{
	if (c->jwt != NULL && (c->state == CONN_CLOSING || !lost_proxy(c, s)))
		return (REVIEW_JWT);
	if (c->listener == LISTENER_LEAF && !lost_proxy(c, s) && leaf_keeps_login(c, s, changed))
		return (REVIEW_NO_USER);
	if (!changed)
		return (REVIEW_SAME);
	if (c->state == CONN_CLOSING || conn_awaits_upgrade(c))
		return (REVIEW_NO_USER);
	if (lost_proxy(c, s))
		return (REVIEW_LOST_PROXY);
	if (c->parser.connect_only && (c->flags & CONN_CONNECTED) == 0)
		return (REVIEW_WAITING);
	if (c->state == CONN_AUTHENTICATING && is_connecting(c))
		return (REVIEW_NO_USER);
	if (has_moved(c, s))
		return (REVIEW_MOVED);
	return (c->state == CONN_AUTHENTICATING ? REVIEW_NAMED_USER : REVIEW_AGAIN);
}

void
auth_reload(struct conn *c, const struct settings *old, bool changed)
{
	switch (review_of(c, c->worker->settings, changed)) {
	case REVIEW_JWT:
		auth_jwt_reload(c, old, changed);
		break;
	case REVIEW_NO_USER:
		auth_repoint(c, NULL);
		break;
	case REVIEW_SAME:
		auth_repoint_same(c, old);
		break;
	case REVIEW_LOST_PROXY:
		auth_repoint(c, NULL);
		auth_refuse_for(c, REASON_PROXY_NOT_TRUSTED);
		break;
	case REVIEW_WAITING:
		reload_waiting(c);
		break;
	case REVIEW_MOVED:
		close_moved(c);
		break;
	case REVIEW_NAMED_USER:
		auth_repoint(c, named(c, c->worker->settings));
		break;
	case REVIEW_AGAIN:
		evaluate(c, proven_by(c, old));
		break;
	}
	if (c->state == CONN_CLOSING)
		auth_unbind(c); /* it makes room in its account before others are counted */
}

/* What evaluate() would do with a connection that is logged in. */
static struct auth_forecast
forecast_again(const struct conn *c, const struct settings *next)
{
	struct auth_decision d;

	decide(c, next, &d);
	if (d.verdict == AUTH_PROXY || d.verdict == AUTH_JWT)
		return ((struct auth_forecast){ .fate = AUTH_RECHECKED });
	if (d.verdict == AUTH_REFUSE || would_move(c, next, d.user) || is_delegated(c, next, d.user, true))
		return ((struct auth_forecast){ .fate = AUTH_CLOSED });
	if (d.verdict != AUTH_ACCEPT && !str_eq(proven_by(c, c->worker->settings), d.proof))
		return ((struct auth_forecast){ .fate = AUTH_RECHECKED });
	return ((struct auth_forecast){ .fate = AUTH_REBOUND, .user = d.user });
}

struct auth_forecast
auth_forecast(const struct conn *c, const struct settings *next, bool changed)
{
	switch (review_of(c, next, changed)) {
	case REVIEW_JWT:
		return ((struct auth_forecast){ .fate = auth_jwt_forecast(c, next, changed) });
	case REVIEW_NAMED_USER:
		return ((struct auth_forecast){ .fate = AUTH_RECHECKED });
	case REVIEW_LOST_PROXY:
	case REVIEW_MOVED:
		return ((struct auth_forecast){ .fate = AUTH_CLOSED });
	case REVIEW_AGAIN:
		return (forecast_again(c, next));
	case REVIEW_NO_USER:
	case REVIEW_SAME:
	case REVIEW_WAITING:
		break;
	}
	return ((struct auth_forecast){ .fate = AUTH_UNTOUCHED });
}

/* ---- inherited connections ---- */

void
auth_decision_of(const struct conn *c, struct auth_decision *d)
{
	decide(c, c->worker->settings, d);
}

bool
auth_is_presumable(const struct conn *c, struct auth_decision *d)
{
	auth_decision_of(c, d);
	return ((d->verdict == AUTH_ACCEPT || d->verdict == AUTH_BCRYPT || d->verdict == AUTH_NKEY) &&
	    !is_delegated(c, c->worker->settings, d->user, true));
}

void
auth_presume(struct conn *c)
{
	struct auth_decision d;

	if (!auth_is_presumable(c, &d) || take_user(c, &d) != 0)
		auth_refuse(c);
	else if (auth_bind(c, d.user))
		c->auth->has_signed = d.user != NULL && d.user->is_nkey && !d.by_uid;
}

void
auth_recheck(struct conn *c)
{
	if (conn_listener(c)->auth.by_jwt)
		auth_refuse(c);
	else if (auth_bind(c, named(c, c->worker->settings)))
		(void)evaluate(c, STR_NONE);
}
