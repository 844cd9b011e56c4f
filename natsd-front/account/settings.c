#include "config.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/json/json_out.h"
#include "common/text/address.h"
#include "common/subject/mapping.h"
#include "common/options/tls_options.h"
#include "natsd-front/account/account.h"
#include "natsd-front/auth/auth_table.h"
#include "natsd-front/account/settings.h"
#include "natsd-front/tls/context.h"
#include "common/jwt/trust.h"


struct settings_count {
	_Atomic uint32_t refs;
	struct settings *settings; /* for the last one, who may free it */
};

/* What INFO says: the address that clients shall be told, else the listener's. */
static int
settings_advertise(struct settings *s, enum listener_id id, struct err *e)
{
	struct listener_settings *l = &s->listeners[id];
	bool client = id == LISTENER_CLIENT || id == LISTENER_UNIX;
	struct str host = str_of(client ? s->o.bound_host : l->o.host);
	struct str told = str_of(client ? s->o.client_advertise : "");

	l->info_port = client ? s->o.bound_port : l->o.port;
	if (told.n != 0 && address_told(told, s->o.bound_port, &host, &l->info_port, e) != 0)
		return (err_wrap(e, "invalid ClientAdvertise value of %s", s->o.client_advertise));
	l->info_host = strndup(host.p, host.n);
	return (l->info_host == NULL ? err_set(e, "no memory") : 0);
}

/* The object without its closing brace, of keys written by fill. */
static char *
info_part(const struct settings *s, const struct listener_settings *l,
    void (*fill)(struct json_out *, const struct settings *, const struct listener_settings *))
{
	struct buf b = BUF_INIT(SETTINGS_INFO_MAX);
	struct json_out j;
	char *text = NULL;

	json_begin(&j, &b, 0);
	json_object_begin(&j);
	fill(&j, s, l);
	json_object_end(&j);
	if (json_end(&j) == 0 && b.len >= 2)
		text = strndup((const char *)b.data + 1, b.len - 2);
	buf_free(&b);
	return (text);
}

static void
info_fill_head(struct json_out *j, const struct settings *s, const struct listener_settings *l)
{
	const char *name = s->o.server_name[0] != '\0' ? s->o.server_name : s->o.server_id;

	json_kstr(j, "server_id", str_of(s->o.server_id));
	json_kstr(j, "server_name", str_of(name));
	json_kstr(j, "version", STR(NATS_VERSION));
	json_ku64(j, "proto", 1);
	json_kstr(j, "go", STR("c23 " __VERSION__));
	json_kstr(j, "host", str_of(l->info_host));
	json_ki64(j, "port", l->info_port);
	json_kbool(j, "headers", s->headers);
}

static void
info_fill_tail(struct json_out *j, const struct settings *s, const struct listener_settings *l)
{
	(void)l;
	json_ku64(j, "api_lvl", OPTIONS_API_LEVEL);
	json_kstr_oe(j, "xkey", str_of(s->o.xkey));
}

/* Leaf nodes log in as the users of clients, unless their port has its own. */
static int
settings_leaf_login(struct settings *s, struct auth_table *view, struct err *e)
{
	const struct options *o = &s->o;
	struct access *a = &s->leaf_access;

	view->nonce = true;
	if (!options_have_leaf_users(o))
		return (0);
	*a = (struct access){ .naccounts = 1, .nusers = o->leaf.nusers > 0 ? o->leaf.nusers : 1,
		.has_users = true, .proxies = o->access->proxies, .nproxies = o->access->nproxies };
	if ((a->users = calloc(a->nusers, sizeof(*a->users))) == NULL)
		return (err_set(e, "no memory for users"));
	a->users[0] = (struct access_user){ .name = str_of(o->leaf_user),
		.password = str_of(o->leaf_password), .proxy_required = o->leaf_proxy_required,
		.nkey = str_of(o->leaf_user[0] == '\0' ? o->leaf_nkey : "") };
	for (uint32_t i = 0; i < o->leaf.nusers; i++)
		a->users[i] = (struct access_user){ .name = o->leaf.users[i].name,
			.password = o->leaf.users[i].password,
			.proxy_required = o->leaf_proxy_required || o->leaf.users[i].proxy_required };
	if ((s->leaf_users = auth_table_new(a, o->leaf_tls != NULL && o->leaf_tls->map, e)) == NULL)
		return (-1);
	s->leaf_users->nonce = true;
	*view = *s->leaf_users;
	return (0);
}

static int
settings_listener(struct settings *s, enum listener_id id, struct err *e)
{
	struct listener_settings *l = &s->listeners[id];

	l->o = options_listener(&s->o, id);
	if (l->o.auth_timeout_ns == 0)
		l->o.auth_timeout_ns = s->o.access->timeout_ns;
	if (l->o.ping_interval_ns <= 0)
		l->o.ping_interval_ns = s->o.ping_interval;
	l->auth = auth_table_view(s->auth, &l->o);
	if (id == LISTENER_LEAF && settings_leaf_login(s, &l->auth, e) != 0)
		return (-1);
	if (settings_advertise(s, id, e) != 0)
		return (-1);
	if (l->o.tls != NULL && (l->tls = tls_context_new(l->o.tls, e)) == NULL)
		return (err_wrap(e, "tls"));
	l->info_head = info_part(s, l, info_fill_head);
	return (l->info_head == NULL ? err_set(e, "no memory") : 0);
}

static int
settings_gateways(struct settings *s, struct err *e)
{
	const struct gateway_remotes *all = &s->o.gateways;

	if (all->n != 0 && (s->gateway_tls = calloc(all->n, sizeof(struct tls_context *))) == NULL)
		return (err_set(e, "no memory"));
	for (size_t i = 0; i < all->n; i++)
		if (all->at[i].tls != NULL &&
		    (s->gateway_tls[i] = tls_context_new(all->at[i].tls, e)) == NULL)
			return (err_wrap(e, "tls of gateway %s", all->at[i].name));
	return (0);
}

static uint32_t
subs_limit(int64_t n)
{
	return (n < 0 || n >= SETTINGS_NO_SUBS_LIMIT ? SETTINGS_NO_SUBS_LIMIT : (uint32_t)n);
}

/* A ring of 1 MiB stands for a sixteenth of max_pending, from 64 KiB to 4 MiB. */
static size_t
ring_weight(size_t max_pending)
{
	size_t mib = max_pending >> 20;

	return ((size_t)SETTINGS_RING_WEIGHT_ONE * 16 / (mib < 1 ? 1 : mib > 64 ? 64 : mib));
}

static void
settings_limits(struct settings *s)
{
	const struct options *o = &s->o;

	s->max_payload = (int32_t)o->max_payload;
	s->max_control_line = o->max_control_line < 0 ? 0 : (uint32_t)o->max_control_line;
	s->max_connect_line = o->max_connect_line > 0 ? (uint32_t)o->max_connect_line
						      : s->max_control_line;
	s->max_subs = subs_limit(o->max_subscriptions == 0 ? -1 : o->max_subscriptions);
	s->max_conns = o->max_connections;
	s->max_pending = o->max_pending < 0 ? 0 : (size_t)o->max_pending;
	s->stall_gate = s->max_pending / 4 * 3;
	s->stall_window = s->max_pending / 16;
	s->stall_near = s->stall_gate - s->stall_window;
	s->ring_weight = ring_weight(s->max_pending);
	s->write_deadline_ns = o->write_deadline;
	s->headers = !o->no_header_support;
}

/* The smaller of both; negative is no limit. */
static int64_t
lower_limit(int64_t a, int64_t b)
{
	if (a < 0 || b < 0)
		return (a < 0 ? b : a);
	return (a < b ? a : b);
}

void
account_settings_lower(struct account_settings *to, int64_t max_payload, int64_t max_subs)
{
	int64_t payload = lower_limit(max_payload, to->max_payload);

	to->max_payload = payload > INT32_MAX ? INT32_MAX : (int32_t)payload;
	if (subs_limit(max_subs) < to->max_subs)
		to->max_subs = subs_limit(max_subs);
}

void
account_settings_limit(struct account_settings *to, const struct access_account *said,
    const struct settings *s)
{
	to->said = said;
	to->max_conns = said->max_conns;
	to->max_payload = s->max_payload;
	to->max_subs = s->max_subs;
	account_settings_lower(to, said->max_payload, said->max_subs);
}

const struct account_settings *
settings_account(const struct settings *s, struct str name)
{
	uint32_t i = access_find_account(s->o.access, name);

	return (i == ACCESS_NO_ACCOUNT ? NULL : &s->accounts[i]);
}

static int
account_mappings(struct account_settings *to, const struct access_account *said, const char *cluster,
    struct err *e)
{
	if (said->nmappings == 0)
		return (0);
	to->mappings = mappings_new(said->mappings, said->nmappings, str_of(cluster), e);
	return (to->mappings == NULL ? err_wrap(e, "mappings of " STR_FMT, STR_ARG(said->name)) : 0);
}

int
settings_bind(struct settings *s, struct accounts *all, struct err *e)
{
	const struct access *a = s->o.access;
	size_t i;

	for (i = 0; i < a->naccounts; i++) {
		if (i == 0)
			s->accounts[i].account = all->global;
		else if (i == a->system_account)
			s->accounts[i].account = all->system;
		else
			s->accounts[i].account = accounts_named(all, a->accounts[i].name, e);
		if (s->accounts[i].account == NULL)
			return (-1);
	}
	return (0);
}

static int
settings_access(struct settings *s, struct err *e)
{
	const struct access *a = s->o.access;
	size_t i;

	if ((s->trust = malloc(sizeof(*s->trust))) == NULL)
		return (err_set(e, "no memory"));
	if (trust_init(s->trust, &s->o, e) != 0)
		return (-1);
	s->auth = auth_table_new(a, options_mapped_types(&s->o) != 0, e);
	if (s->auth == NULL ||
	    (s->o.callout_issuer[0] != '\0' && auth_table_guard_callout(s->auth, e) != 0))
		return (-1);
	s->auth->by_jwt = options_operator_mode(&s->o);
	s->auth->nonce |= s->auth->by_jwt;
	if (!s->auth->required && (s->auth->by_jwt || s->o.callout_issuer[0] != '\0'))
		s->auth->required = s->auth->says_required = true;
	if ((s->accounts = calloc(a->naccounts, sizeof(*s->accounts))) == NULL)
		return (err_set(e, "no memory for accounts"));
	for (i = 0; i < a->naccounts; i++) {
		account_settings_limit(&s->accounts[i], &a->accounts[i], s);
		if (account_mappings(&s->accounts[i], &a->accounts[i], s->o.cluster_name, e) != 0)
			return (-1);
	}
	return (0);
}

static void
settings_free(struct settings *s)
{
	size_t i;

	for (i = 0; i < LISTENER_COUNT; i++) {
		tls_context_release(s->listeners[i].tls);
		free(s->listeners[i].info_host);
		free(s->listeners[i].info_head);
	}
	for (i = 0; s->gateway_tls != NULL && i < s->o.gateways.n; i++)
		tls_context_release(s->gateway_tls[i]);
	free(s->gateway_tls);
	auth_table_free(s->auth);
	auth_table_free(s->leaf_users);
	free(s->leaf_access.users);
	for (i = 0; s->accounts != NULL && i < s->o.access->naccounts; i++)
		mappings_free(s->accounts[i].mappings);
	free(s->accounts);
	if (s->trust != NULL)
		trust_free(s->trust);
	free(s->trust);
	rate_limits_free(&s->rates);
	options_free(&s->o);
	free(s->info_tail);
	free(s->count);
	free(s);
}

struct settings *
settings_new(const uint8_t *p, size_t n, struct err *e)
{
	struct settings *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		err_set(e, "no memory");
		return (NULL);
	}
	if ((s->count = calloc(1, sizeof(*s->count))) == NULL) {
		err_set(e, "no memory");
		goto fail;
	}
	*s->count = (struct settings_count){ .refs = 1, .settings = s };
	if (options_init(&s->o, e) != 0)
		goto fail;
	if (options_decode(&s->o, p, n, e) != 0) {
		err_wrap(e, "configuration");
		goto fail;
	}
	settings_limits(s);
	if (settings_access(s, e) != 0 || rate_limits_init(&s->rates, s->o.rate_limits, e) != 0) {
		err_wrap(e, "configuration");
		goto fail;
	}
	for (enum listener_id id = 0; id < LISTENER_COUNT; id++)
		if (settings_listener(s, id, e) != 0)
			goto fail;
	if (settings_gateways(s, e) != 0)
		goto fail;
	if ((s->info_tail = info_part(s, NULL, info_fill_tail)) == NULL) {
		err_set(e, "no memory");
		goto fail;
	}
	return (s);
fail:
	settings_free(s);
	return (NULL);
}

const struct settings *
settings_hold(const struct settings *s)
{
	atomic_fetch_add_explicit(&s->count->refs, 1, memory_order_relaxed);
	return (s);
}

void
settings_release(const struct settings *s)
{
	if (s == NULL)
		return;
	if (atomic_fetch_sub_explicit(&s->count->refs, 1, memory_order_acq_rel) == 1)
		settings_free(s->count->settings);
}
