/* Who asks, and what they may (monitoring-events.md 21.4). */
#include "config.h"

#include <string.h>

#include "common/options/access.h"
#include "common/json/json_out.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/auth/auth_table.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/request/fill.h"
#include "natsd-front/conn/auth_jwt.h"

/* "subject", or "subject queue". */
static int
list_json(struct json_out *j, const char *key, const struct access_list *l)
{
	struct buf text = BUF_INIT(2 * ACCESS_STRING_MAX + 1);
	int rc = 0;
	size_t i;

	if (l->n == 0)
		return (0);
	json_key(j, key);
	json_array_begin(j);
	for (i = 0; i < l->n && rc == 0; i++) {
		text.len = 0;
		rc = buf_add_str(&text, l->at[i].subject);
		if (rc == 0 && l->at[i].queue.n != 0 && (rc = buf_add(&text, " ", 1)) == 0)
			rc = buf_add_str(&text, l->at[i].queue);
		json_str(j, buf_str(&text));
	}
	json_array_end(j);
	buf_free(&text);
	return (rc);
}

static int
lists_json(struct json_out *j, const char *key, const struct access_list *allow,
    const struct access_list *deny)
{
	int rc;

	json_key(j, key);
	json_object_begin(j);
	rc = list_json(j, "allow", allow);
	if (rc == 0)
		rc = list_json(j, "deny", deny);
	json_object_end(j);
	return (rc);
}

static int
permissions_json(struct json_out *j, const struct access_permissions *p)
{
	int rc;

	json_key(j, "permissions");
	json_object_begin(j);
	rc = lists_json(j, "publish", &p->pub_allow, &p->pub_deny);
	if (rc == 0)
		rc = lists_json(j, "subscribe", &p->sub_allow, &p->sub_deny);
	if (p->responses) {
		json_key(j, "responses");
		json_object_begin(j);
		json_ki64(j, "max", p->responses_max);
		json_ki64(j, "ttl", p->responses_ttl_ns);
		json_object_end(j);
	}
	json_object_end(j);
	return (rc);
}

int
user_info(struct buf *out, const struct conn *c)
{
	const struct access_user *u = c->user == NULL ? NULL : c->user->said;
	const struct login *l = auth_jwt_login(c);
	struct json_out j;
	int rc = 0;

	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_kstr(&j, "user", str_of(auth_shown(c)));
	json_kstr(&j, "account", str_of(c->account->name));
	json_kstr(&j, "account_name", auth_jwt_account_tag(c));
	if (l != NULL)
		json_kstr_oe(&j, "user_name", l->user.jwt.name);
	if (u != NULL && u->permissions != NULL)
		rc = permissions_json(&j, u->permissions);
	if (l != NULL && l->expires > 0 && l->expires < INT64_MAX / NS_PER_S)
		json_ki64_oe(&j, "expires", (l->expires - jwt_now()) * NS_PER_S);
	json_object_end(&j);
	return (rc != 0 ? rc : json_end(&j));
}
