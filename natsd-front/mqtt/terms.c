#include "config.h"

#include "natsd-front/mqtt/terms.h"

#include "natsd-front/account/claimed.h"
#include "natsd-front/client/client.h"
#include "natsd-front/conn/auth_jwt.h"

/* With users in the system account only, the others share a name that is made up at each start. */
static bool
is_anonymous(const struct conn *c)
{
	const struct access *a = c->worker->settings->o.access;

	return (c->user == NULL || (a->guest && str_eq(c->user->name, a->no_auth_user)));
}

/* An auth callout issues a new key for each connection, so the name counts there. */
uint64_t
mqtt_identify(const struct mqtt_device *d)
{
	const struct login *l = auth_jwt_login(d->conn);

	if (l == NULL || !l->by_callout)
		return (is_anonymous(d->conn) ? 0 : mqtt_hash_key(d->conn->user->name));
	if (l->name[0] != '\0' && strcmp(l->name, l->key) != 0)
		return (mqtt_hash_key(str_of(l->name)));
	return (mqtt_hash_key(mqtt_user_name(d)));
}

int64_t
mqtt_login_issued(const struct mqtt_device *d)
{
	const struct login *l = auth_jwt_login(d->conn);

	return (l != NULL && l->user.jwt.issued_at > 0 ? l->user.jwt.issued_at : 0);
}

static bool
is_revoked(const struct revocations *list, uint64_t user, int64_t issued)
{
	for (size_t i = 0; i < list->n; i++)
		if (list->at[i].until >= issued && mqtt_hash_key(list->at[i].key) == user)
			return (true);
	return (false);
}

static bool
is_configured(const struct conn *c, uint64_t user)
{
	const struct settings *s = c->worker->settings;

	for (const struct auth_user *u = s->auth->users; u < s->auth->users + s->auth->n; u++)
		if (s->accounts[u->said->account].account == c->account && mqtt_hash_key(u->name) == user)
			return (true);
	return (false);
}

/* An auth callout has users of its own, and so has the other end of a leaf connection. */
bool
mqtt_user_is_gone(const struct mqtt_device *d, uint64_t user, int64_t issued, bool foreign)
{
	const struct settings *s = d->conn->worker->settings;
	const struct account_claims *claims = auth_jwt_claims(d->conn);

	if (s->auth->by_jwt)
		return (claims != NULL && is_revoked(&claims->revocations, user, issued));
	if (s->o.callout_issuer[0] != '\0' || (foreign && (s->o.leaf_port != 0 || s->o.leaf.nremotes > 0)))
		return (false);
	return (!is_configured(d->conn, user));
}

static void
look_up_mappings(struct mqtt_tenant *t)
{
	struct worker *w = t->agent.worker;
	const struct account_settings *configured =
	    settings_account(w->settings, str_of(t->agent.account->name));

	claimed_release(t->claimed);
	t->claimed = claimed_of(&w->shared->accounts, t->agent.account);
	if (t->claimed != NULL)
		t->limits.mappings = t->claimed->mappings;
	else
		t->limits.mappings = configured != NULL ? configured->mappings : NULL;
	t->mapped_at = w->now;
	t->mapped_with = w->settings;
}

struct str
mqtt_tenant_map(struct mqtt_tenant *t, struct str subject)
{
	const struct worker *w = t->agent.worker;

	if (t->mapped_at.ns != w->now.ns || t->mapped_with != w->settings)
		look_up_mappings(t);
	return (client_map_subject(&t->agent, subject));
}

void
mqtt_tenant_release_mappings(struct mqtt_tenant *t)
{
	claimed_release(t->claimed);
}
