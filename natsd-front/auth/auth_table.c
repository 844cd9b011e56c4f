#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/keyed_hash.h"
#include "natsd-front/auth/auth_table.h"
#include "natsd-front/auth/bcrypt.h"
#include "natsd-front/auth/dn.h"
#include "natsd-front/auth/secret.h"
#include "natsd-front/auth/permit.h"

/* ---- looking up ---- */

static struct str
name_of(const void *user)
{
	return (((const struct auth_user *)user)->name);
}

/* A user's name may equal an nkey; their hashes then differ. */
static uint64_t
hash_of(struct str name, bool is_nkey)
{
	return (keyed_hash(name) + is_nkey);
}

static const struct auth_user *
find(const struct auth_table *t, struct str name, bool is_nkey)
{
	return (name.n == 0 ? NULL : id_table_find(&t->by_name, hash_of(name, is_nkey), name, name_of));
}

const struct auth_user *
auth_table_user(const struct auth_table *t, struct str name)
{
	return (find(t, name, false));
}

const struct auth_user *
auth_table_nkey(const struct auth_table *t, struct str text)
{
	return (find(t, text, true));
}

bool
auth_user_allows(const struct auth_user *u, unsigned type)
{
	return (u->said->types == 0 || (u->said->types & type) != 0);
}

bool
auth_user_same(const struct auth_user *a, const struct auth_user *b)
{
	return (a->is_nkey == b->is_nkey && str_eq(a->name, b->name) &&
	    secret_equal(a->said->password, b->said->password));
}

/* ---- making ---- */

static int
add_permit(struct auth_table *t, const struct access_permissions *p, const struct permit **to,
    struct err *e)
{
	struct permit *permit;

	if (ARRAY_RESERVE(t->permits, t->permits_room, t->npermits + 1) != 0)
		return (err_set(e, "no memory for permissions"));
	if ((permit = permit_new(p, e)) == NULL)
		return (-1);
	t->permits[t->npermits++] = permit;
	*to = permit;
	return (0);
}

/* Default permissions stand at many users in a row. */
static int
permit_of(struct auth_table *t, size_t i, struct err *e)
{
	const struct access_user *said = &t->access->users[i];

	if (said->permissions == NULL)
		return (0);
	if (i > 0 && t->access->users[i - 1].permissions != NULL &&
	    access_permissions_equal(said->permissions, t->access->users[i - 1].permissions)) {
		t->users[i].permit = t->users[i - 1].permit;
		return (0);
	}
	return (add_permit(t, said->permissions, &t->users[i].permit, e));
}

static int
add_user(struct auth_table *t, size_t i, struct err *e)
{
	const struct access_user *said = &t->access->users[i];
	struct auth_user *u = &t->users[i];

	u->said = said;
	u->is_nkey = said->nkey.n != 0;
	u->name = u->is_nkey ? said->nkey : said->name;
	u->hashed = bcrypt_is(said->password);
	if (u->is_nkey && nkey_decode(said->nkey, NKEY_USER, u->key) != 0)
		return (err_set(e, "not a public user key: " STR_FMT, STR_ARG(said->nkey)));
	if (u->is_nkey)
		t->has_nkeys = true;
	else
		t->has_users = true;
	if (u->name.n == 0 || find(t, u->name, u->is_nkey) != NULL)
		return (err_set(e, "user without a name, or there twice: " STR_FMT,
		    STR_ARG(u->name)));
	if (id_table_add(&t->by_name, hash_of(u->name, u->is_nkey), u) != 0)
		return (err_set(e, "no memory for users"));
	t->n = i + 1;
	if (said->account >= t->access->naccounts)
		return (err_set(e, "user of an account that is not there"));
	return (permit_of(t, i, e));
}

/* Backwards, so that each chain has the order of the configuration. */
static int
index_dns(struct auth_table *t, struct err *e)
{
	for (size_t i = t->n; i-- > 0;) {
		struct auth_user *u = &t->users[i];

		if (u->is_nkey || (u->dn = dn_parse(u->name)) == NULL)
			continue;
		u->next_by_dn = id_table_get(&t->by_dn, dn_hash(u->dn));
		if (id_table_put(&t->by_dn, dn_hash(u->dn), u) != 0)
			return (err_set(e, "no memory for users"));
	}
	return (0);
}

static int
add_users(struct auth_table *t, bool certificates, struct err *e)
{
	size_t i, n = t->access->nusers;

	if (n == 0)
		return (0);
	t->users = calloc(n, sizeof(*t->users));
	if (t->users == NULL)
		return (err_set(e, "no memory for %zu users", n));
	for (i = 0; i < n; i++)
		if (add_user(t, i, e) != 0)
			return (-1);
	return (certificates ? index_dns(t, e) : 0);
}

static int
add_proxies(struct auth_table *t, struct err *e)
{
	const struct access *a = t->access;

	if (a->nproxies == 0)
		return (0);
	if ((t->proxies = calloc(a->nproxies, sizeof(*t->proxies))) == NULL)
		return (err_set(e, "no memory for %zu proxies", a->nproxies));
	for (; t->nproxies < a->nproxies; t->nproxies++) {
		struct auth_proxy *p = &t->proxies[t->nproxies];

		p->text = a->proxies[t->nproxies];
		if (nkey_decode_any(p->text, p->key) != 0)
			return (err_set(e, "not a public key: " STR_FMT, STR_ARG(p->text)));
	}
	return (0);
}

static void
set_login(struct auth_table *t, const struct listener_options *l)
{
	t->user = l->user;
	t->password = l->password;
	t->token = l->token;
	t->token_hashed = bcrypt_is(l->token);
	t->password_hashed = bcrypt_is(l->password);
	t->no_auth = auth_table_nkey(t, l->no_auth_user);
	if (t->no_auth == NULL)
		t->no_auth = auth_table_user(t, l->no_auth_user);
}

struct auth_table
auth_table_view(const struct auth_table *t, const struct listener_options *l)
{
	struct auth_table view = *t;

	if (l->user.n != 0 || l->token.n != 0 || l->no_auth_user.n != 0) {
		set_login(&view, l);
		view.required = true;
	}
	if (l->access_type != ACCESS_STANDARD)
		view.says_required = view.required;
	return (view);
}

struct auth_table *
auth_table_new(const struct access *a, bool certificates, struct err *e)
{
	struct auth_table *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		err_set(e, "no memory for users");
		return (NULL);
	}
	t->access = a;
	t->required = access_required(a);
	if (add_users(t, certificates, e) != 0 || add_proxies(t, e) != 0) {
		auth_table_free(t);
		return (NULL);
	}
	t->nonce = t->has_nkeys || t->nproxies > 0;
	set_login(t, &(struct listener_options){ .user = a->user, .password = a->password,
	    .token = a->token, .no_auth_user = a->no_auth_user });
	t->says_required = t->required && (t->no_auth == NULL || a->guest);
	return (t);
}

int
auth_table_guard_callout(struct auth_table *t, struct err *e)
{
	struct access_subject denied;
	struct access_permissions p = { .pub_deny.at = &denied };

	access_deny_callout(&p, true);
	return ((t->single_permit = permit_new(&p, e)) == NULL ? -1 : 0);
}

void
auth_table_free(struct auth_table *t)
{
	size_t i;

	if (t == NULL)
		return;
	for (i = 0; i < t->n; i++)
		dn_free(t->users[i].dn);
	for (i = 0; i < t->npermits; i++)
		permit_free(t->permits[i]);
	permit_free(t->single_permit);
	id_table_free(&t->by_dn);
	free(t->permits);
	free(t->users);
	id_table_free(&t->by_name);
	free(t->proxies);
	free(t);
}
