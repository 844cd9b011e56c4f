#include "config.h"

#include "natsd-front/mqtt/terms.h"

#include "common/text/quote.h"
#include "natsd-front/account/claimed.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/auth/permit_cache.h"
#include "natsd-front/client/client.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/deliver/fan.h"

/* ---- who the user is ---- */

struct str
mqtt_user_name(const struct mqtt_device *d)
{
	const struct connect_options *o = auth_said(mqtt_conn(d));

	return (o == NULL || o->user.n == 0 ? STR("") : (struct str){ o->user.p, o->user.n });
}

/* Whether the client has no user of its own.  If only the system account has users, all other
 * clients share a guest user, whose name is generated anew at each start. */
static bool
is_anonymous(const struct conn *c)
{
	const struct access *a = c->worker->settings->o.access;

	return (c->user == NULL || (a->guest && str_eq(c->user->name, a->no_auth_user)));
}

/* Sets the hash that identifies the client's user, and the issue time of the user's JWT.  A user
 * from an auth callout is identified by name, since its key is new for each connection. */
void
mqtt_identify(struct mqtt_device *d)
{
	const struct conn *c = mqtt_conn(d);
	const struct login *l = auth_jwt_login(c);

	if (l == NULL || !l->by_callout)
		d->user = is_anonymous(c) ? 0 : mqtt_hash_key(c->user->name);
	else if (l->name[0] != '\0' && strcmp(l->name, l->key) != 0)
		d->user = mqtt_hash_key(str_of(l->name));
	else
		d->user = mqtt_hash_key(mqtt_user_name(d));
	d->issued = l != NULL && l->user.jwt.issued_at > 0 ? l->user.jwt.issued_at : 0;
}

/* ---- what the user may ---- */

bool
mqtt_user_may(const struct mqtt_device *d, enum mqtt_right right, struct str subject)
{
	const struct conn *c = mqtt_conn(d);

	if (right == MQTT_MAY_RESPOND)
		return (c->permit != NULL && grants_expects(c->grants, c->permit, subject, c->worker->now));
	if (c->permit == NULL)
		return (true);
	if (right == MQTT_MAY_RECEIVE)
		return (permit_cache_deliver(c->worker->permits, c->permit, subject, STR_NONE));
	return (right == MQTT_MAY_PUBLISH ? permit_publish(c->permit, subject) :
	    permit_subscribe(c->permit, subject, STR_NONE));
}

/* Whether the client may publish with this subject and reply subject.  Besides what permissions
 * deny, MQTT's internal subjects are refused.  With mqtt_isolation so is the JetStream API, through
 * which a client with a response topic could read other clients' data. */
bool
mqtt_user_is_admitted(struct mqtt_device *d, struct str subject, struct str reply)
{
	char quoted[QUOTE_TEXT_MAX];

	if (!client_may_publish(mqtt_conn(d), subject, reply))
		return (false);
	if (!reserved_mqtt(subject) && !reserved_mqtt(reply) &&
	    !(reserved_js(subject) && d->broker->options->mqtt_isolation))
		return (true);
	conn_log_seldom(mqtt_conn(d), LOG_LVL_ERROR,
	    "Publish Violation - Subject %s: reserved for the server", quote(subject, quoted));
	return (false);
}

void
mqtt_user_may_respond(struct mqtt_device *d, struct str reply)
{
	if (mqtt_conn(d)->permit != NULL)
		delivery_grant_reply(mqtt_conn(d), reply);
}

bool
mqtt_user_is_denied(const struct mqtt_tenant *t, struct str user, struct str subject)
{
	const struct settings *s = mqtt_worker(t->broker)->settings;
	const struct auth_user *u = auth_table_user(s->auth, user);

	return (u != NULL && u->permit != NULL && s->accounts[u->said->account].account == t->account &&
	    !permit_publish(u->permit, subject));
}

/* ---- whether the user is still there ---- */

static void
forget_users(struct mqtt_agent *a)
{
	id_table_free(&a->users);
	claimed_release(a->users_claimed);
	a->users_claimed = NULL;
	a->has_users = false;
}

/* Enters the user revocations of the account's JWT into a->users.  Returns 0, or -1 without
 * memory. */
static int
list_revocations(struct mqtt_agent *a)
{
	int rc = 0;

	a->users_claimed = account_hold_claims(&a->conn.worker->shared->accounts, a->conn.account);
	for (size_t i = 0; a->users_claimed != NULL && i < a->users_claimed->claims.revocations.n; i++) {
		struct revocation *r = &a->users_claimed->claims.revocations.at[i];

		rc |= id_table_put(&a->users, mqtt_hash_key(r->key), r);
	}
	return (rc);
}

static int
list_configured(struct mqtt_agent *a)
{
	const struct settings *s = a->conn.worker->settings;
	int rc = 0;

	for (const struct auth_user *u = s->auth->users; u < s->auth->users + s->auth->n; u++)
		if (s->accounts[u->said->account].account == a->conn.account)
			rc |= id_table_put(&a->users, mqtt_hash_key(u->name), a);
	return (rc);
}

/* Fills a->users with the account's configured users or, with JWTs, its revoked ones, so that the
 * owners of sessions can be checked.  False: no memory, or no such check is possible, because an
 * auth callout may admit other users or the server has no users at all. */
static bool
list_users(struct mqtt_agent *a)
{
	const struct settings *s = a->conn.worker->settings;

	if (!s->auth->by_jwt && (s->o.callout_issuer[0] != '\0' || s->auth->n == 0))
		return (false);
	if (!a->has_users && (s->auth->by_jwt ? list_revocations(a) : list_configured(a)) != 0) {
		forget_users(a);
		return (false);
	}
	a->has_users = true;
	return (true);
}

/* Whether the account has revoked this user's JWT, which was issued at time `issued`.  A session
 * saved by an earlier release lacks that time (0) and counts as not revoked, since its JWT may be
 * newer than the revocation. */
static bool
is_revoked(const struct mqtt_agent *a, uint64_t user, int64_t issued)
{
	const struct revocation *r = id_table_get(&a->users, user);

	return (r != NULL && issued != 0 && r->until >= issued);
}

/* Whether the user who owns a session still exists and is not revoked.  Without JWTs, the owner of
 * a session saved by another server (`foreign`) is assumed to exist if leaf nodes are configured,
 * since that server may have different users. */
enum mqtt_standing
mqtt_user_standing(struct mqtt_tenant *t, uint64_t user, int64_t issued, bool foreign)
{
	const struct settings *s = mqtt_worker(t->broker)->settings;
	struct mqtt_agent *a = t->ctx;

	if (!list_users(a))
		return (MQTT_USER_KNOWN);
	if (s->auth->by_jwt && is_revoked(a, user, issued))
		return (MQTT_USER_GONE);
	if (s->auth->by_jwt)
		return (is_revoked(a, mqtt_hash_key(STR("*")), issued) ?
		    MQTT_USER_OUTDATED : MQTT_USER_KNOWN);
	if (foreign && (s->o.leaf_port != 0 || s->o.leaf.nremotes > 0))
		return (MQTT_USER_KNOWN);
	return (id_table_get(&a->users, user) != NULL ? MQTT_USER_KNOWN : MQTT_USER_GONE);
}

bool
mqtt_terms_changed(struct mqtt_agent *a)
{
	forget_users(a);
	return (list_users(a) && (!a->conn.worker->settings->auth->by_jwt || a->users.count > 0));
}

/* ---- mappings ---- */

static void
look_up_mappings(struct mqtt_agent *a)
{
	struct worker *w = a->conn.worker;
	const struct account_settings *configured =
	    settings_account(w->settings, str_of(a->conn.account->name));

	claimed_release(a->claimed);
	a->claimed = account_hold_claims(&w->shared->accounts, a->conn.account);
	if (a->claimed != NULL)
		a->limits.mappings = a->claimed->mappings;
	else
		a->limits.mappings = configured != NULL ? configured->mappings : NULL;
	a->mapped_at = w->now;
	a->mapped_with = w->settings;
}

struct str
mqtt_map(struct mqtt_tenant *t, const struct mqtt_device *d, struct str subject)
{
	struct mqtt_agent *a = t->ctx;

	if (d != NULL)
		return (client_map_subject(mqtt_conn(d), subject));
	if (a->mapped_at.ns != a->conn.worker->now.ns || a->mapped_with != a->conn.worker->settings)
		look_up_mappings(a);
	return (client_map_subject(&a->conn, subject));
}

void
mqtt_terms_free(struct mqtt_agent *a)
{
	forget_users(a);
	claimed_release(a->claimed);
}
