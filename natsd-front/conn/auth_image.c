#include "config.h"

#include "natsd-front/conn/auth_image.h"

#include <stdlib.h>

#include "common/base/keyed_hash.h"
#include "natsd-front/conn/login_audit.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/conn/auth_priv.h"
#include "natsd-front/conn/conn.h"

static bool
is_connecting(const struct conn *c)
{
	return (c->auth != NULL && c->auth->connecting);
}

bool
auth_is_admitted(const struct conn *c)
{
	return (!c->parser.connect_only && !is_connecting(c));
}

bool
auth_would_pass(const struct conn *c, const struct auth_user **user, uint64_t *proof)
{
	struct auth_decision d;
	bool passes = auth_is_presumable(c, &d);

	*user = d.user;
	*proof = passes && d.verdict != AUTH_ACCEPT ? keyed_hash(d.proof) : 0;
	return (passes);
}

static enum image_login_state
state_of(const struct conn *c)
{
	if (!auth_is_admitted(c))
		return (is_connecting(c) ? IMAGE_LOGIN_OPEN : IMAGE_LOGIN_AWAITED);
	return (c->state == CONN_AUTHENTICATING ? IMAGE_LOGIN_RECHECKED : IMAGE_LOGIN_PASSED);
}

/* Whether the next front would accept this connection's login.  The account of a leaf connection is
 * not compared here: it is bound after the login, and the leaf code checks it. */
bool
auth_survives_handover(const struct conn *c)
{
	const struct settings *s = c->worker->settings;
	struct auth_decision d;

	if (auth_is_admitted(c) && auth_jwt_login(c) != NULL)
		return (auth_jwt_has_issuer(auth_jwt_login(c), &s->o));
	if (state_of(c) != IMAGE_LOGIN_PASSED)
		return (true);
	return (auth_is_presumable(c, &d) &&
	    (c->link != NULL || s->accounts[d.user != NULL ? d.user->said->account : 0].account == c->account));
}

static struct str
text_of(struct json_text t)
{
	return ((struct str){ t.p, t.n });
}

void
auth_pack(const struct conn *c, struct image_out *out)
{
	static const struct connect_options nothing;
	const struct connect_options *o = c->auth != NULL ? &c->auth->said : &nothing;
	const struct login *l = auth_is_admitted(c) ? auth_jwt_login(c) : NULL;

	image_put_login(out, &(struct image_login){ .state = (uint8_t)state_of(c), .account = c->account->id,
	    .nonce = auth_nonce(c), .proxy = str_of(auth_proxy(c)),
	    .user = text_of(o->user), .pass = text_of(o->pass), .token = text_of(o->auth_token), .jwt = text_of(o->jwt),
	    .nkey = text_of(o->nkey), .sig = text_of(o->sig), .proxy_sig = text_of(o->proxy_sig),
	    .name = text_of(o->name), .lang = text_of(o->lang), .version = text_of(o->version),
	    .named_account = text_of(o->account), .new_account = o->new_account, .protocol = o->protocol,
	    .admitted_jwt = l != NULL ? l->user.jwt.token : STR_NONE, .callout_account = l != NULL ? l->callout_account : 0 });
}

/* Copies `from` into newly allocated memory.  strndup() would not do, since the text may contain
 * NUL bytes.  False: no memory. */
static bool
copy(struct json_text *to, struct str from)
{
	if (from.n == 0)
		return (true);
	if ((to->p = malloc(from.n + 1)) == NULL)
		return (false);
	str_terminate(to->p, from.n + 1, from);
	to->n = from.n;
	return (true);
}

static bool
keep_credentials(struct conn *c, const struct image_login *r)
{
	struct connect_options o = { .new_account = r->new_account, .protocol = r->protocol };
	bool ok = copy(&o.user, r->user) && copy(&o.pass, r->pass) && copy(&o.auth_token, r->token) && copy(&o.jwt, r->jwt) &&
	    copy(&o.nkey, r->nkey) && copy(&o.sig, r->sig) && copy(&o.proxy_sig, r->proxy_sig) && copy(&o.name, r->name) &&
	    copy(&o.lang, r->lang) && copy(&o.version, r->version) && copy(&o.account, r->named_account) && auth_keep(c, &o) == 0;

	connect_options_free(&o);
	if (ok)
		str_terminate(c->auth->nonce, sizeof(c->auth->nonce), r->nonce);
	return (ok);
}

static void
decide_again(struct conn *c, const struct image_login *r)
{
	c->parser.connect_only = false;
	if (r->proxy.n != 0 && !access_has_proxy(c->worker->settings->o.access, r->proxy)) {
		auth_refuse_for(c, REASON_PROXY_NOT_TRUSTED);
		return;
	}
	str_terminate(c->auth->proxy, sizeof(c->auth->proxy), r->proxy);
	if (r->admitted_jwt.n != 0)
		auth_jwt_presume(c, r->admitted_jwt, r->callout_account);
	else if (r->state == IMAGE_LOGIN_RECHECKED)
		auth_recheck(c);
	else
		auth_presume(c);
	/* a leaf connection is bound to its account later */
	if (c->state != CONN_CLOSING && c->account->id != r->account && c->link == NULL)
		auth_refuse(c);
}

int
auth_unpack(struct conn *c, const struct image_login *r, struct err *e)
{
	if (r->state > IMAGE_LOGIN_RECHECKED)
		return (err_set(e, "state %u is unknown", r->state));
	if (!keep_credentials(c, r))
		return (err_set(e, "no memory"));
	if (r->state == IMAGE_LOGIN_OPEN) {
		c->auth->connecting = true;
		return (0);
	}
	if (r->state != IMAGE_LOGIN_AWAITED)
		decide_again(c, r);
	if (auth_is_admitted(c) && conn_listener(c)->auth.required)
		/* without this flag, a CONNECT as another user would keep this user's
		 * subscriptions */
		c->flags |= CONN_CONNECTED;
	if (c->state == CONN_OPEN)
		auth_settle(c);
	return (c->state == CONN_CLOSING || !auth_is_admitted(c) || login_audit_add(c) == 0 ? 0 : err_set(e, "no memory"));
}

void
auth_inherited_begin(struct conn *c)
{
	if (is_connecting(c)) {
		c->parser.connect_only = false;
		if (auth_connect(c) == AUTH_DONE)
			c->kind->connected(c);
	} else if (c->parser.connect_only) {
		auth_expect(c);
	}
}
