/* The configured remotes: which address is dialled, and when. */
#include "config.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "common/ring/shm.h"
#include "common/subject/subject.h"
#include "common/text/address.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/tls/tls.h"

#define DISCOVERED_BYTES_MAX 65536u
#define CREDS_BYTES_MAX ((size_t)16 << 20)

static uint32_t
count_lines(struct str lines)
{
	uint32_t n = 0;

	for (; lines.n > 0; n++)
		(void)str_cut(&lines, '\n');
	return (n);
}

static struct str
nth_line(struct str lines, uint32_t n)
{
	while (n-- > 0)
		(void)str_cut(&lines, '\n');
	return (str_cut(&lines, '\n'));
}

/* ---- addresses ---- */

struct server_url_parts
remote_url_parts(const struct remote *r)
{
	return (server_url_split(nth_line(r->config->urls, r->url_index)));
}

static bool
is_ip(const char *host)
{
	struct in6_addr address;

	return (inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1);
}

/*
 * Parses a "host:port" that the remote server has advertised.  Spaces and control characters are
 * refused, since the host goes into HTTP requests.
 */
static bool
read_address(struct str text, struct server_url *to)
{
	struct str host, digits;
	int64_t port;

	if (leaf_cluster_fault(text) != NULL || address_split(text, &host, &digits, NULL) != 0 ||
	    address_number(digits, &port, NULL) != 0 || host.n == 0 || port < 1 || port > UINT16_MAX)
		return (false);
	if (strncasecmp(host.p, "fe80:", strlen("fe80:")) == 0)
		/* Drop the advertised IPv6 zone; keep our configured one. */
		host = str_cut(&host, '%');
	else
		memset(to->zone, 0, sizeof(to->zone));
	str_terminate(to->host, sizeof(to->host), host);
	to->port = (uint16_t)port;
	return (true);
}

static bool
is_configured(const struct remote *r, struct str address)
{
	for (struct str rest = r->config->urls; rest.n > 0;)
		if (str_eq(server_url_split(str_cut(&rest, '\n')).address, address))
			return (true);
	return (false);
}

static void
add_discovered(struct remote *r, struct str address)
{
	struct server_url unused;

	if (read_address(address, &unused) && !is_configured(r, address))
		(void)buf_addf(&r->discovered, STR_FMT "\n", STR_ARG(address));
}

void
remote_discover(struct remote *r, const struct link_info *info)
{
	struct json_strs urls =
	    leaf_url_is_websocket(r->config->urls) ? info->ws_connect_urls : info->leafnode_urls;

	if (urls.n == 0 || r->config->ignore_discovered)
		return;
	r->discovered.len = 0;
	for (unsigned i = 0; i < urls.n; i++)
		add_discovered(r, urls.list[i]);
}

/*
 * Fills in what r->url lacks from the remote's configured URLs.  If it has no user, it gets the
 * first configured user and password.  If its host is an IP address and name_too is set, the
 * server's TLS certificate is verified against the first configured host name.
 */
static void
borrow_missing(struct remote *r, bool name_too)
{
	struct server_url other;

	memcpy(r->tls_name, r->url.host, sizeof(r->tls_name));
	for (struct str rest = r->config->urls; rest.n > 0;) {
		(void)server_url_parse(str_cut(&rest, '\n'), &other, NULL);
		if (r->url.user[0] == '\0') {
			memcpy(r->url.user, other.user, sizeof(other.user));
			memcpy(r->url.password, other.password, sizeof(other.password));
		}
		if (name_too && is_ip(r->tls_name) && !is_ip(other.host))
			memcpy(r->tls_name, other.host, sizeof(r->tls_name));
	}
	explicit_bzero(&other, sizeof(other));
}

/*
 * Picks the next URL.  A certificate may have the host name or only the IP address, so successive
 * passes through the URLs alternate between verifying the one and the other.
 */
static void
choose_url(struct remote *r)
{
	uint32_t configured = count_lines(r->config->urls);
	uint32_t known = configured + count_lines(buf_str(&r->discovered));
	uint32_t i;

	if (known == 0)
		bug("a leaf remote has no URL");
	i = r->turn % known;
	r->url_index = i < configured ? i : 0;
	(void)server_url_parse(nth_line(r->config->urls, r->url_index), &r->url, NULL);
	if (i >= configured)
		(void)read_address(nth_line(buf_str(&r->discovered), i - configured), &r->url);
	borrow_missing(r, r->turn++ / known % 2 == 0);
	link_url_address(r->address, &r->url);
}

/* ---- attempts ---- */

static void
attempt(struct remote *r, int64_t delay_ms)
{
	const struct server_url *first_hop = &r->url;
	struct server_url proxy;

	if (leaves_control(r->all)->stopped)
		return;
	choose_url(r);
	if (r->config->proxy_url.n != 0 && server_url_parse(r->config->proxy_url, &proxy, NULL) == 0)
		first_hop = &proxy;
	/* proxy_timeout defaults to dial_timeout, so it is also the right value without a proxy. */
	r->dial.timeout_ms = r->config->proxy_timeout / NS_PER_MS + 1;
	dial_start(&r->dial, r->all->w->shared->links, first_hop, delay_ms);
}

static int64_t
reconnect_ms(const struct remote *r)
{
	return (leaves_settings(r->all)->o.leaf_reconnect / NS_PER_MS + 1);
}

/*
 * Tells natsd-js whether the remote is connected.  With jetstream_cluster_migrate, a server that is
 * cut off from its upstream server gives up leading the account's streams and consumers.
 */
static void
tell_jetstream(const struct remote *r, uint32_t what)
{
	struct worker *w = r->all->w;
	struct account *a = accounts_find(&w->shared->accounts, r->config->account);

	if (r->config->migrate && a != NULL && a->id != ACCOUNT_SYSTEM)
		peer_leaf_news(w, a, what);
}

static void
failed(struct remote *r, const char *why)
{
	struct worker *w = r->all->w;
	bool report = dial_reports(&w->settings->o, ++r->failures, r->was_connected);

	(report ? log_error : log_debug)(
	    "Error trying to connect as leafnode to remote server \"%s\" (attempt %lld): %s%s",
	    r->address, (long long)r->failures,
	    r->config->proxy_url.n != 0 ? "failed to connect to proxy: " : "", why);
	if (r->failures == 1)
		r->failing_since = w->now;
	if (mono_diff_ns(w->now, r->failing_since) >= r->config->migrate_delay)
		tell_jetstream(r, FRAME_ACCOUNT_CUT_OFF);
	attempt(r, reconnect_ms(r) + worker_random(w, (uint32_t)reconnect_ms(r)));
}

void
remote_lost(struct remote *r)
{
	r->leaf = NULL;
	attempt(r, reconnect_ms(r) + r->penalty_s * (NS_PER_S / NS_PER_MS));
	r->penalty_s = 0;
}

static bool
has_account(struct remote *r)
{
	r->awaits_account = !leaf_account_is_ready(r->all, r->config->account) &&
	    leaf_account_load(r->all->w, r->config->account);
	return (!r->awaits_account);
}

/*
 * Whether the credentials for the next attempt are ready.  If not, asks for the credentials file,
 * which is read for each attempt since it may have been renewed.
 */
static bool
has_credentials(struct remote *r)
{
	struct str file = r->config->credentials;

	if (file.n == 0 || file.n > CTL_TEXT_MAX || r->creds_state == CREDS_FRESH) {
		r->creds_state = CREDS_STALE;
		return (true);
	}
	r->creds_state = CREDS_AWAITED;
	worker_say_main(r->all->w, LOCAL_CREDS_ASK, file.p, (uint32_t)file.n);
	return (false);
}

static bool
is_prepared(struct dial *d)
{
	struct remote *r = (struct remote *)d;

	if (has_account(r) && has_credentials(r))
		return (true);
	r->turn--; /* the postponed attempt is to use the same address */
	return (false);
}

void
remote_login(const struct remote *r, struct str *jwt, struct str *seed)
{
	*seed = r->creds != NULL ? str_of(r->creds) : r->config->seed;
	*jwt = r->creds != NULL ? str_cut(seed, '\n') : r->config->jwt;
}

static void
forget_credentials(struct remote *r)
{
	if (r->creds != NULL)
		explicit_bzero(r->creds, strlen(r->creds));
	free(r->creds);
	r->creds = NULL;
}

/*
 * Continues the attempt once the credentials file has been read.  If the file is unusable, its
 * earlier contents are used.
 */
static void
resume_with(struct remote *r, struct str creds)
{
	struct str jwt, seed;

	if (creds.n > strlen("\n")) {
		forget_credentials(r);
		r->creds = strndup(creds.p, creds.n);
	}
	remote_login(r, &jwt, &seed);
	r->creds_state = seed.n > 0 ? CREDS_FRESH : CREDS_STALE;
	if (seed.n > 0)
		attempt(r, 0);
	else
		failed(r, "its credentials file is unusable");
}

void
leaves_take_credentials(struct leaves *all, const struct local_creds *m)
{
	uint8_t *data = NULL;
	struct remote *r;
	struct err e;
	size_t n = 0;

	if (shm_read_all(m->fd, CREDS_BYTES_MAX, &data, &n, &e) != 0)
		log_error("Error reading LeafNode Remote Credentials: %s", e.text);
	(void)close(m->fd);
	for (size_t at = 0; all != NULL && (r = id_table_next(&leaves_control(all)->remotes, &at)) != NULL;)
		if (r->creds_state == CREDS_AWAITED && subject_hash(r->config->credentials) == m->file)
			resume_with(r, (struct str){ (const char *)data, n });
	if (data != NULL)
		explicit_bzero(data, n);
	free(data);
}

void
remotes_account_loaded(struct leaves *all, struct str name)
{
	struct remote *r;

	for (size_t at = 0; (r = id_table_next(&leaves_control(all)->remotes, &at)) != NULL;) {
		if (!r->awaits_account || !str_eq(r->config->account, name))
			continue;
		r->awaits_account = false;
		if (leaf_account_is_ready(all, name))
			attempt(r, 0);
		else
			failed(r, "its local account is missing or has expired");
	}
}

static void
dialled(struct dial *d, const struct local_adopt *socket, const char *why)
{
	struct remote *r = (struct remote *)d;
	struct local_adopt a;
	struct conn *c;

	if (socket == NULL) {
		failed(r, why);
		return;
	}
	a = *socket;
	a.kind = &leaf_kind;
	a.listener = LISTENER_LEAF;
	a.cid = ++r->all->w->shared->last_cid;
	if ((c = conn_adopt_dialled(r->all->w, &a)) == NULL || (r->leaf = leaf_new(c)) == NULL) {
		failed(r, "no memory");
		return;
	}
	tell_jetstream(r, FRAME_ACCOUNT_LINKED);
	r->failures = 0;
	r->was_connected = true;
	leaf_own(r->leaf)->remote = r;
	leaf_public_to_change(r->leaf)->is_dialled = true;
	conn_log(c, LOG_LVL_INFO, "Leafnode connection created for account: %s (%s)",
	    r->config->account.p, r->address);
	leaf_transport_begin(r->leaf);
}

/* ---- saving and restoring in a hand-over ---- */

void
remote_pack(const struct remote *r, struct image_out *out)
{
	image_put_remote(out, &(struct image_remote){ .index = (uint32_t)(r->config - leaves_settings(r->all)->o.leaf.remotes),
	    .url_index = r->url_index, .turn = r->turn, .address = str_of(r->address), .discovered = buf_str(&r->discovered),
	    .tls_required = r->tls_required });
}

/*
 * Restores the address of a handed-over connection.  False: this remote could not have dialled that
 * address, or verified that TLS name.  The address need not be in r->discovered, since the remote
 * server may stop advertising one that is in use.
 */
static bool
take_address(struct remote *r, struct str address, const struct tls *tls)
{
	(void)server_url_parse(nth_line(r->config->urls, r->url_index), &r->url, NULL);
	if (!str_eq(str_of(link_url_address(r->address, &r->url)), address) &&
	    (r->config->ignore_discovered || !read_address(address, &r->url)))
		return (false);
	link_url_address(r->address, &r->url);
	borrow_missing(r, tls != NULL && !str_eq(str_of(tls->expected_name), str_of(r->url.host)));
	return (tls == NULL || str_eq(str_of(tls->expected_name), str_of(r->tls_name)));
}

int
remote_unpack(struct leaf *l, const struct image_remote *from, struct err *e)
{
	struct remote *r = leaf_public(l)->is_dialled
	    ? id_table_get(&leaves_control(l->all)->remotes, (uint64_t)from->index + 1) : NULL;

	if (r == NULL || r->leaf != NULL || from->url_index >= count_lines(r->config->urls))
		return (err_set(e, "there is no such remote, or it has a connection"));
	dial_cancel(&r->dial);
	r->leaf = l;
	leaf_own(l)->remote = r;
	r->was_connected = true;
	r->tls_required = from->tls_required;
	r->url_index = from->url_index;
	r->turn = from->turn;
	for (struct str rest = from->discovered; rest.n > 0 && !r->config->ignore_discovered;)
		add_discovered(r, str_cut(&rest, '\n'));
	if (!take_address(r, from->address, leaf_conn(l)->tls) || leaf_transport_keeping(l) != KEEP_IT)
		return (err_set(e, "its remote would not have made this connection"));
	leaf_own(l)->phase = LEAF_ADMISSION;
	return (0);
}

/* ---- following the configuration ---- */

static void
forget_tls(struct tls_context **context)
{
	tls_context_release(*context);
	*context = NULL;
}

static void
remote_free(struct remote *r)
{
	if (r->leaf != NULL) {
		leaf_own(r->leaf)->remote = NULL;
		conn_close(leaf_conn(r->leaf), REASON_CLIENT_CLOSED);
	}
	dial_cancel(&r->dial);
	forget_tls(&r->tls);
	forget_tls(&r->proxy_tls);
	forget_credentials(r);
	buf_free(&r->discovered);
	explicit_bzero(&r->url, sizeof(r->url));
	free(r);
}

static void
add(struct leaves *all, uint64_t id, const struct leaf_remote *config)
{
	struct remote *r = malloc(sizeof(*r));

	if (r == NULL || id_table_put(&leaves_control(all)->remotes, id, r) != 0) {
		log_error("no memory for a leaf node remote");
		free(r);
		return;
	}
	*r = (struct remote){ .dial = { .done = dialled, .wanted = is_prepared }, .all = all,
		.config = config, .discovered = BUF_INIT(DISCOVERED_BYTES_MAX) };
	if (!config->no_randomize)
		r->turn = worker_random(all->w, count_lines(config->urls));
	attempt(r, 0);
}

/*
 * In a reload, points the remote at its new configuration, or frees it if it is removed or
 * disabled.  A credentials file that has become unreadable does not end its connection.
 */
static void
keep_or_free(struct remote *r, const struct leaf_options *o)
{
	const struct leaf_remote *old = r->config, *config = leaf_options_find(o, old);
	struct leaf *l = r->leaf;

	if (config == NULL || config->disabled ||
	    id_table_put(&leaves_control(r->all)->remotes, (uint64_t)(config - o->remotes) + 1, r) != 0) {
		tell_jetstream(r, FRAME_ACCOUNT_LINKED);
		remote_free(r);
		return;
	}
	r->config = config;
	forget_tls(&r->tls);
	forget_tls(&r->proxy_tls);
	if (l != NULL && leaf_public(l)->home != NULL && !str_eq(old->compression, config->compression))
		leaf_own(l)->compression = compression_reload(leaf_link(l), leaf_own_compression(l),
		    leaf_own(l)->compression);
}

void
remotes_configure(struct leaves *all)
{
	const struct leaf_options *o = &leaves_settings(all)->o.leaf;
	struct id_table former = leaves_control(all)->remotes;
	struct remote *r;

	forget_tls(&leaves_control(all)->default_tls);
	leaves_control(all)->remotes = (struct id_table){ .count = 0 };
	for (size_t at = 0; (r = id_table_next(&former, &at)) != NULL;)
		keep_or_free(r, o);
	id_table_free(&former);
	for (uint32_t i = 0; i < o->nremotes; i++)
		if (!o->remotes[i].disabled && id_table_get(&leaves_control(all)->remotes, i + 1) == NULL)
			add(all, i + 1, &o->remotes[i]);
}

void
remotes_free(struct leaves *all)
{
	struct remote *r;

	for (size_t at = 0; (r = id_table_next(&leaves_control(all)->remotes, &at)) != NULL;)
		remote_free(r);
	id_table_free(&leaves_control(all)->remotes);
	forget_tls(&leaves_control(all)->default_tls);
}
