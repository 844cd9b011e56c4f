/* Defaults of the leafnodes block, and the rules that span several of its keys. */
#include "config.h"

#include <stdio.h>

#include "common/base/mono.h"
#include "common/base/name_list.h"
#include "common/crypto/nkey.h"
#include "common/subject/import_subject.h"
#include "common/subject/subject.h"
#include "common/text/address.h"
#include "common/text/quote.h"
#include "common/text/server_url.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/config/tls_files.h"
#include "natsd-supervisor/config/tls_names.h"

#define WAIT_MAX_NS (86400 * NS_PER_S) /* longer waits are cut, so that deadlines do not overflow */

const char *
leaf_remote_name(const struct leaf_remote *r, char out[LEAF_NAME_MAX])
{
	char account[QUOTE_TEXT_MAX], file[QUOTE_TEXT_MAX];
	const char *login = r->nkey.n != 0 ? ", nkey=\"[REDACTED]\"" : "";

	(void)snprintf(out, LEAF_NAME_MAX, "urls=[%.200s], account=%.100s%s%.150s", r->shown_urls.p,
	    quote(r->account, account), r->credentials.n != 0 ? ", credentials=" : login,
	    r->credentials.n != 0 ? quote(r->credentials, file) : "");
	return (out);
}

/* ---- defaults ---- */

static void
default_wait(int64_t *ns, int64_t otherwise)
{
	if (*ns <= 0)
		*ns = otherwise;
	if (*ns > WAIT_MAX_NS)
		*ns = WAIT_MAX_NS;
}

/* A user without a password may be a token, so it is hidden too, and so is the query. */
static struct str
show_urls(struct leaf_options *o, struct str urls)
{
	struct buf out = BUF_INIT(LOG_TEXT_MAX);
	struct str shown;

	while (urls.n > 0) {
		struct server_url_parts u = server_url_split(str_cut(&urls, '\n'));
		struct str password = u.login, user = str_cut(&password, ':');

		(void)buf_addf(&out, "%s\"" STR_FMT "://%.*s%s" STR_FMT STR_FMT "\"",
		    out.len > 0 ? " " : "", STR_ARG(u.scheme),
		    password.p == NULL ? 0 : (int)user.n + 1, user.p,
		    u.login.n != 0 ? "xxxxx@" : "", STR_ARG(u.address), STR_ARG(u.path));
	}
	shown = leaf_options_text(o, buf_str(&out));
	buf_free(&out);
	return (shown);
}

static int
make_default_tls(struct leaf_options *o, struct err *e)
{
	struct tls_options *t = o->default_tls = tls_options_new(e);

	if (t == NULL || (t->ca_pem = tls_files_system_unchecked(e)) == NULL)
		return (-1);
	return (tls_names_set(t, tls_suites_default(), tls_groups_default(), e));
}

static int
default_authorities(const struct leaf_options *o, struct tls_options *t, struct err *e)
{
	if (t == NULL || t->ca_pem != NULL || t->insecure)
		return (0);
	return (tls_string(&t->ca_pem, o->default_tls->ca_pem, e));
}

static int
resolve_remote(struct options *o, struct leaf_remote *r, struct err *e)
{
	if (r->account.n == 0)
		r->account = STR("$G");
	if (r->compression.n == 0)
		r->compression = str_of(options_row("leaf_compression")->string);
	r->shown_urls = show_urls(&o->leaf, r->urls);
	r->seed = r->nkey;
	default_wait(&r->first_info_timeout, NS_PER_S);
	default_wait(&r->dial_timeout, o->leaf_dial_timeout);
	default_wait(&r->proxy_timeout, r->dial_timeout);
	if (default_authorities(&o->leaf, r->tls, e) != 0)
		return (-1);
	return (default_authorities(&o->leaf, r->proxy_tls, e));
}

static bool
can_carry_raft(const struct options *o, const struct leaf_remote *r)
{
	const struct access *a = o->access;

	for (struct str rest = r->deny_imports; rest.n > 0;)
		if (subject_collide(str_cut(&rest, '\n'), STR("$NRG.>")))
			return (false);
	return (a->system_account != ACCESS_NO_ACCOUNT &&
	    str_eq(r->account, a->accounts[a->system_account].name));
}

/* A remote in the system account may lead to the rest of this server's JetStream domain. */
static void
resolve_extension(struct options *o)
{
	struct str hint = str_of(o->js_extension_hint);
	bool will = str_eq_any_case(hint, "will_extend"), can = false;

	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		can |= can_carry_raft(o, &o->leaf.remotes[i]);
	if (can && will && o->jetstream && o->js_cluster_size == 0)
		o->js_cluster_size = 2;
	o->js_extends = can && !str_eq_any_case(hint, "no_extend") &&
	    (o->jetstream ? o->js_cluster_size > 0 : will || o->js_domain[0] != '\0');
}

/* A leaf node without a cluster stands for one of its own name. */
static int
default_cluster_name(struct options *o, struct err *e)
{
	if (o->leaf.nremotes == 0 || o->cluster_port != 0 || o->cluster_name[0] != '\0')
		return (0);
	return (option_set_string(o, options_row("cluster_name"), str_of(o->server_name), e));
}

int
leaf_resolve(struct options *o, struct err *e)
{
	const struct option_row *host = options_row("leaf_host");

	if (o->leaf_host[0] == '\0' && option_set_string(o, host, str_of(host->string), e) != 0)
		return (-1);
	default_wait(&o->leaf_reconnect, NS_PER_S);
	default_wait(&o->leaf_dial_timeout, NS_PER_S);
	if (o->leaf_port != 0)
		default_wait(&o->leaf_auth_timeout,
		    o->leaf_tls != NULL ? o->leaf_tls->timeout_ns + NS_PER_S : ACCESS_TIMEOUT_NS);
	if (o->leaf.nremotes > 0 && make_default_tls(&o->leaf, e) != 0)
		return (-1);
	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		if (resolve_remote(o, &o->leaf.remotes[i], e) != 0)
			return (-1);
	resolve_extension(o);
	return (o->leaf.arena.failed ? err_set(e, "out of memory") : default_cluster_name(o, e));
}

/* ---- checks ---- */

int
leaf_check_version(struct str version, struct err *e)
{
	if (leaf_version(version) < 0)
		return (err_set(e, "invalid leafnode's minimum version: invalid semver"));
	if (leaf_version(version) < leaf_version(STR("2.8.0")))
		return (err_set(e, "the minimum version should be at least 2.8.0"));
	return (0);
}

int
leaf_check_proxy(const struct leaf_remote *r, struct err *e)
{
	struct server_url_parts parts = server_url_split(r->proxy_url);
	bool https = str_eq(parts.scheme, STR("https"));
	struct server_url url;

	if (r->proxy_url.n == 0) {
		if (r->proxy_user.n + r->proxy_password.n == 0 && r->proxy_timeout == 0 &&
		    r->proxy_tls == NULL)
			return (0);
		return (err_set(e, "proxy URL must be specified when other proxy options are set"));
	}
	if (!https && !str_eq(parts.scheme, STR("http")))
		return (err_set(e, "proxy URL scheme must be http or https, got: " STR_FMT,
		    STR_ARG(parts.scheme)));
	if (str_starts(parts.address, STR(":")))
		return (err_set(e, "proxy URL must specify a host"));
	if (server_url_parse(r->proxy_url, &url, e) != 0)
		return (err_wrap(e, "invalid proxy URL"));
	if (r->proxy_tls != NULL && !https)
		return (err_set(e, "proxy TLS configuration requires an https proxy URL, got: http"));
	if (r->proxy_timeout < 0)
		return (err_set(e, "proxy timeout must be >= 0"));
	if (r->proxy_tls != NULL && r->proxy_tls->timeout_ns < 0)
		return (err_set(e, "proxy TLS timeout must be >= 0"));
	if ((r->proxy_user.n == 0) != (r->proxy_password.n == 0))
		return (err_set(e, "proxy username and password must both be specified or both be "
				   "empty"));
	if (r->tls == NULL && str_starts(r->urls, STR("wss:")))
		return (err_set(e, "proxy is configured but remote URL requires TLS and no TLS "
				   "configuration is provided"));
	return (0);
}

static int
check_account(const struct options *o, struct str name, const char *where, struct err *e)
{
	char quoted[QUOTE_TEXT_MAX];

	if (name.n == 0 || options_operator_mode(o) ||
	    access_find_account(o->access, name) != ACCESS_NO_ACCOUNT)
		return (0);
	return (err_set(e, "cannot find local account %s specified in leafnode %s",
	    quote(name, quoted), where));
}

static int
check_users(const struct options *o, struct err *e)
{
	struct name_list seen = { .count = 0 };
	char quoted[QUOTE_TEXT_MAX];
	int rc = 0;

	if (o->leaf_user[0] != '\0')
		return (err_set(e, "can not have a single user/pass and a users array"));
	if (o->leaf_nkey[0] != '\0')
		return (err_set(e, "can not have a single nkey and a users array"));
	if (options_operator_mode(o))
		return (err_set(e, "operator mode does not allow specifying users in leafnode config"));
	for (uint32_t i = 0; i < o->leaf.nusers && rc == 0; i++) {
		struct leaf_user *u = &o->leaf.users[i];

		if (name_list_find(&seen, u->name) != NULL)
			rc = err_set(e, "duplicate user %s detected in leafnode authorization",
			    quote(u->name, quoted));
		else if (name_list_add(&seen, u->name, u) != 0)
			rc = err_set(e, "out of memory");
		else
			rc = check_account(o, u->account, "authorization", e);
	}
	name_list_free(&seen);
	return (rc);
}

static int
check_denied(struct str list, struct err *e)
{
	const struct hashed_accounts any = { .own = STR("a"), .leaf_remote = STR("b") };
	struct buf out = BUF_INIT(ACCESS_STRING_MAX);
	char quoted[QUOTE_TEXT_MAX];
	int rc = 0;

	while (list.n > 0 && rc == 0) {
		struct str entry = str_cut(&list, '\n'), rest;

		rc = sharing_expand_into(&out, entry, &any, e);
		rest = buf_str(&out);
		if (rc == 0 && !subject_valid(str_cut(&rest, ' ')))
			rc = err_set(e, "subject %s is not a valid subject", quote(entry, quoted));
	}
	buf_free(&out);
	return (rc);
}

static int
check_remote(const struct options *o, const struct leaf_remote *r, struct err *e)
{
	char name[LEAF_NAME_MAX];

	leaf_remote_name(r, name);
	if (r->urls.n == 0)
		return (err_set(e, "leafnode remote has no url"));
	if (check_denied(r->deny_imports, e) != 0)
		return (err_wrap(e, "invalid deny_imports for remote %s", name));
	if (check_denied(r->deny_exports, e) != 0)
		return (err_wrap(e, "invalid deny_exports for remote %s", name));
	if (leaf_options_find(&o->leaf, r) != r)
		return (err_set(e, "duplicate remote %s", name));
	if (options_operator_mode(o) && !nkey_is(r->account, NKEY_ACCOUNT))
		return (err_set(e, "operator mode requires account nkeys in remotes. Give each "
				   "remote an `account` with the public key of a local account"));
	for (struct str rest = r->urls; rest.n > 0;)
		if (leaf_url_is_websocket(str_cut(&rest, '\n')) != leaf_url_is_websocket(r->urls))
			return (err_set(e, "remote leaf node configuration cannot have a mix of "
			    "websocket and non-websocket urls: [%s]", r->shown_urls.p));
	return (check_account(o, r->account, "remote", e));
}

static int
check_default_domain(const struct options *o, struct str name, struct str domain, struct err *e)
{
	uint32_t i = access_find_account(o->access, name);
	char quoted[QUOTE_TEXT_MAX], other[QUOTE_TEXT_MAX];

	quote(name, quoted);
	if (options_operator_mode(o) && !nkey_is(name, NKEY_ACCOUNT))
		return (err_set(e, "default_js_domain contains account name %s, which is not a "
		    "valid account ID", quoted));
	if (!options_operator_mode(o) && i == ACCESS_NO_ACCOUNT)
		return (err_set(e, "in non operator mode, `default_js_domain` references non "
		    "existing account %s", quoted));
	if (i != ACCESS_NO_ACCOUNT && i == o->access->system_account)
		return (err_set(e, "system account %s can not be in default_js_domain", quoted));
	if (domain.n == 0)
		return (0);
	if (i != ACCESS_NO_ACCOUNT && i != 0 && o->access->accounts[i].jetstream.enabled)
		return (err_set(e, "default_js_domain contains account name %s with enabled "
		    "JetStream", quoted));
	if (domain.n > UINT8_MAX || !subject_valid_publish(domain))
		return (err_set(e, "default_js_domain contains account %s with invalid domain "
		    "name %s", quoted, quote(domain, other)));
	return (0);
}

static int
check_listener(const struct options *o, struct err *e)
{
	struct str account = str_of(o->leaf_account), host;
	int64_t port;

	if (o->leaf.nusers > 0 && check_users(o, e) != 0)
		return (-1);
	if (options_operator_mode(o) && account.n != 0 && !nkey_is(account, NKEY_ACCOUNT))
		return (err_set(e, "operator mode and non account nkeys are incompatible"));
	if (o->leaf_advertise[0] != '\0' &&
	    address_told(str_of(o->leaf_advertise), o->leaf_port, &host, &port, e) != 0)
		return (err_wrap(e, "invalid LeafNode.Advertise value of %s", o->leaf_advertise));
	return (check_account(o, account, "authorization", e));
}

int
leaf_check(const struct options *o, struct err *e)
{
	if (check_listener(o, e) != 0)
		return (-1);
	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		if (check_remote(o, &o->leaf.remotes[i], e) != 0)
			return (-1);
	if (o->leaf.nremotes > 0 && strcmp(o->cluster_name, "_") == 0)
		return (err_set(e, "cluster name is reserved"));
	for (struct str rest = str_of(o->default_js_domain); rest.n > 0;) {
		struct str domain = str_cut(&rest, '\n'), account = str_cut(&domain, '\t');

		if (check_default_domain(o, account, domain, e) != 0)
			return (-1);
	}
	return (0);
}

void
leaf_log_warnings(const struct options *o)
{
	bool insecure = false;

	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		insecure |= o->leaf.remotes[i].tls != NULL && o->leaf.remotes[i].tls->insecure;
	if (insecure)
		log_warn("TLS certificate chain and hostname of solicited leafnodes will not be "
			 "verified. DO NOT USE IN PRODUCTION!");
}
