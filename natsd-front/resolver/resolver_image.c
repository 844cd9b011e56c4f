/* Saves the account JWTs in use for the next front, and restores them there. */
#include "config.h"

#include "common/base/log.h"
#include "natsd-front/resolver/resolver_priv.h"

void
resolver_pack(const struct resolver *r, struct image_out *out)
{
	const struct entry *e;

	NAME_LIST_FOREACH(e, &r->entries) {
		const struct claimed *c = entry_claimed(e);
		bool has_expired = c != NULL && claimed_expired(c);
		bool has_streams = e->has_streams || (has_expired && c->claims.account.jetstream.enabled);

		if (has_expired && !has_streams)
			c = NULL;
		if (c != NULL || has_streams || e->wanted || e->fetching)
			image_put_account(out, &(struct image_account){ .name = str_of(e->name),
			    .token = c != NULL ? c->claims.jwt.token : STR_NONE,
			    .is_bootstrapped = c != NULL && c->claims.jwt.token.n == 0, .has_streams = has_streams });
	}
}

void
resolver_unpack(struct resolver *r, const struct image_account *a)
{
	struct entry *e = load_want(r, a->name);
	struct err why;

	if (e == NULL)
		return;
	e->has_streams = a->has_streams;
	e->inherited = !a->is_bootstrapped && a->token.n > 0;
	if (a->is_bootstrapped)
		load_bootstrap(e);
	if (e->inherited && install_token(e, a->token, &why) != 0) {
		log_warn("Account [%s]: the JWT that was handed over is not used: %s", e->name, why.text);
		e->inherited = false;
	}
	/* no need to wait for natsd-js, which has the limits from the previous front */
	e->js_until = (struct mono){ 0 };
}

void
resolver_link_unpacked(struct resolver *r)
{
	resolve_pending_imports(r);
}
