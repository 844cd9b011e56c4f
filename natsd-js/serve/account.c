#include "config.h"

#include "common/crypto/nkey.h"
#include "natsd-js/serve/account.h"

bool
js_account_has_jwt(const struct js_account *a)
{
	struct access_jetstream limits;

	return (account_table_limits(hub_accounts(a->js->hub), a->id, &limits));
}

bool
js_account_want(struct jetstream *js, struct str name)
{
	const struct js_account *a = name_list_find(&js->accounts, name);

	/* A standalone server asks for the JWT even if the account is known but has JetStream
	 * disabled.  The front may have refused the JWT's limits only because it did not know that
	 * the account has stored streams. */
	if ((a != NULL && a->configured && (a->limits.enabled || !js->standalone)) ||
	    !nkey_is(name, NKEY_ACCOUNT) || hub_front(js->hub, 0) == NULL)
		return (false);
	hub_tell_account(js->hub, &(struct frame_account){ .account = ACCOUNT_SYSTEM,
	    .what = FRAME_ACCOUNT_WANTED, .name = name });
	return (true);
}
