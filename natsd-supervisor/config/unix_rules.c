#include "config.h"

#include "natsd-supervisor/config/unix_rules.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <grp.h>
#include <pwd.h>
#include <stdio.h>

#include "common/options/access.h"
#include "common/text/quote.h"

#define BLOCK "natsd.unix_socket"
#define LOGIN_BYTES 256
#define ENTRY_BYTES 65536 /* of a user, or of a group with its members */
#define OVERFLOW_UID 65534 /* Linux reports it for every peer outside our user namespace */

/* ---- reading ---- */

/* The file has no octal numbers: 660 and "0660" both mean rw-rw----. */
void
unix_set_mode(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	char text[LOADER_TEXT_MAX], mode[] = "0000";
	const char *digits = loader_text(v, text);
	size_t n = strlen(digits);

	if (n == 0 || n > (digits[0] == '0' ? 4u : 3u) || strspn(digits, "01234567") != n) {
		loader_error(l, "mode must be octal permissions such as \"0660\"");
		return;
	}
	str_terminate(mode + strlen(mode) - n, n + 1, str_of(digits));
	loader_set_string(l, r, str_of(mode));
}

/* -1: there is none. */
static int64_t
id_of_name(struct str name, bool group)
{
	char text[LOGIN_BYTES], space[ENTRY_BYTES];
	struct passwd user, *pw = NULL;
	struct group entry, *gr = NULL;

	str_terminate(text, sizeof(text), name);
	if (strlen(text) != name.n)
		return (-1);
	if (group && getgrnam_r(text, &entry, space, sizeof(space), &gr) == 0 && gr != NULL)
		return (gr->gr_gid);
	if (!group && getpwnam_r(text, &user, space, sizeof(space), &pw) == 0 && pw != NULL)
		return (pw->pw_uid);
	return (-1);
}

/* -1: the error is reported. */
static int64_t
read_id(struct loader *l, const struct conf_value *v, bool group)
{
	const char *kind = group ? "group" : "user";
	char quoted[QUOTE_TEXT_MAX];
	int64_t id = -1;

	if (v->kind == CONF_INT && v->integer >= 0 && v->integer < UINT32_MAX)
		return (v->integer);
	if (v->kind != CONF_STRING)
		loader_error(l, STR_FMT " must be the name or number of a %s", STR_ARG(l->key), kind);
	else if ((id = id_of_name(v->string, group)) == -1)
		loader_error(l, "this system has no %s %s", kind, quote(v->string, quoted));
	return (id);
}

void
unix_set_id(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	option_set_number(l->o, r, read_id(l, v, strcmp(r->field, "unix_group") == 0));
}

/* lines: those of the option so far, with a terminator behind its length. */
static void
add_line(struct loader *l, struct buf *lines, int64_t uid, struct str user)
{
	const char *so_far = lines->len == 0 ? "" : (const char *)lines->data;

	if (uid == OVERFLOW_UID)
		loader_error(l, "uid %d cannot be mapped: it stands for all users outside a user "
		    "namespace", OVERFLOW_UID);
	else if (unix_users_find(so_far, (uint32_t)uid).n != 0)
		loader_error(l, "uid %lld is mapped twice", (long long)uid);
	else if (memchr(user.p, '\n', user.n) != NULL || memchr(user.p, '\0', user.n) != NULL)
		loader_error(l, "the name of a mapped user cannot hold a newline or a NUL");
	else if (buf_addf(lines, "%lld\t" STR_FMT "\n", (long long)uid, STR_ARG(user)) != 0 ||
	    buf_add(lines, "", 1) != 0)
		loader_error(l, "too many users in " BLOCK);
	else
		lines->len--;
}

static void
read_entry(struct loader *l, struct buf *lines, const struct conf_value *entry)
{
	struct str user = STR_NONE;
	int64_t uid = -1;

	if (!loader_want(l, entry, CONF_MAP))
		return;
	for (size_t i = 0; i < entry->map.n; i++) {
		const struct conf_item *item = &entry->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "uid")) {
			if ((uid = read_id(l, item->value, false)) == -1)
				return;
		} else if (!loader_key(item->key, "user")) {
			loader_unknown(l, item);
		} else if (loader_want(l, item->value, CONF_STRING)) {
			user = item->value->string;
		}
	}
	if (uid == -1 || user.n == 0)
		loader_error(l, "each entry of " BLOCK ".users needs a uid and a user");
	else
		add_line(l, lines, uid, user);
}

void
unix_set_users(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct buf lines = BUF_INIT((size_t)r->max);

	if (!loader_want(l, v, CONF_ARRAY))
		return;
	for (size_t i = 0; i < v->array.n; i++)
		read_entry(l, &lines, v->array.at[i]);
	loader_set_string(l, r, buf_str(&lines));
	buf_free(&lines);
}

/* ---- checking ---- */

static int
check_user(const struct access *a, struct str name, struct err *e)
{
	char quoted[QUOTE_TEXT_MAX];

	quote(name, quoted);
	for (size_t i = 0; i < a->nusers; i++) {
		const struct access_user *u = &a->users[i];

		if (!str_eq(name, u->nkey.n > 0 ? u->nkey : u->name))
			continue;
		if (u->proxy_required)
			return (err_set(e, "user %s requires a proxy", quoted));
		if (u->types != 0 && (u->types & (ACCESS_STANDARD | ACCESS_IN_PROCESS)) == 0)
			return (err_set(e, "user %s lacks the connection type STANDARD or IN_PROCESS",
			    quoted));
		return (0);
	}
	return (err_set(e, "user %s is not among the configured users", quoted));
}

static int
check_users(const struct options *o, struct err *e)
{
	if (o->unix_users[0] != '\0' && options_operator_mode(o))
		return (err_set(e, "operator mode has no configured users"));
	if (o->unix_users[0] != '\0' && o->callout_issuer[0] != '\0')
		return (err_set(e, "cannot be combined with auth_callout"));
	for (struct str rest = str_of(o->unix_users); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n');

		(void)str_cut(&line, '\t');
		if (check_user(o->access, line, e) != 0)
			return (-1);
	}
	return (0);
}

int
unix_check(const struct options *o, struct err *e)
{
	const size_t most = sizeof(((struct sockaddr_un *)NULL)->sun_path) - 1;

	if (o->unix_path[0] == '\0' && (o->unix_users[0] != '\0' || o->unix_owner != -1 ||
	    o->unix_group != -1 || strcmp(o->unix_mode, options_row("unix_mode")->string) != 0))
		return (err_set(e, BLOCK " needs a path"));
	if (strlen(o->unix_path) > most)
		return (err_set(e, BLOCK ".path has %zu bytes, and this system allows %zu",
		    strlen(o->unix_path), most));
	return (check_users(o, e) != 0 ? err_wrap(e, BLOCK ".users") : 0);
}

void
unix_log_reload(const struct options *old, const struct options *next)
{
	if (strcmp(old->unix_users, next->unix_users) != 0)
		log_info("Reloaded: " BLOCK ".users");
}
