/*
 * Other clusters, configured or discovered, and dialling them.  An attempt is one round through all
 * URLs of a cluster.  A discovered cluster is forgotten when its retries are used up.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/options/gateway_options.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/gateway/gateway.h"

#define PAUSE_MS 1000
#define JITTER_MS 100
#define URLS_PER_INFO_MAX 256u /* most URLs taken from one INFO; the rest are ignored */
/*
 * After this many short-lived connections in a row, a discovered cluster is redialled only after
 * PAUSE_MS, like a configured one.
 */
#define BRIEF_LINKS_MAX 5

/* ---- URLs ---- */

struct url_cursor {
	struct str configured, discovered;
};

static const struct gateway_remote *
entry_of(const struct remote_cluster *r)
{
	return (gateway_remotes_find(&gateways_options(r->all)->gateways, str_of(r->name)));
}

static struct url_cursor
urls_of(const struct remote_cluster *r)
{
	const struct gateway_remote *entry = entry_of(r);

	return ((struct url_cursor){ str_of(entry != NULL ? entry->urls : ""),
	    buf_str(&r->discovered) });
}

static bool
next_url(struct url_cursor *c, struct server_url *url)
{
	struct str *rest = c->configured.n != 0 ? &c->configured : &c->discovered;

	return (rest->n != 0 && server_url_parse(str_cut(rest, '\n'), url, NULL) == 0);
}

static unsigned
count_urls(const struct remote_cluster *r)
{
	struct server_url url;
	unsigned n = 0;

	for (struct url_cursor c = urls_of(r); next_url(&c, &url);)
		n++;
	return (n);
}

static bool
is_new_url(const struct remote_cluster *r, struct str text)
{
	struct server_url url, known;

	if (memchr(text.p, '\n', text.n) != NULL || server_url_parse(text, &url, NULL) != 0)
		return (false);
	for (struct url_cursor c = urls_of(r); next_url(&c, &known);)
		if (known.port == url.port && strcmp(known.host, url.host) == 0 &&
		    (url.zone[0] == '\0' || strcmp(known.zone, url.zone) == 0))
			return (false);
	return (true);
}

static void
add_urls(struct remote_cluster *r, const struct json_strs *urls)
{
	struct buf text = BUF_INIT(LINK_ADDRESS_MAX + sizeof("nats://"));

	for (unsigned i = 0; i < urls->n && i < URLS_PER_INFO_MAX; i++) {
		text.len = 0;
		if (urls->list[i].n != 0 &&
		    buf_addf(&text, "nats://" STR_FMT, STR_ARG(urls->list[i])) == 0 &&
		    is_new_url(r, buf_str(&text)))
			(void)buf_addf(&r->discovered, STR_FMT "\n", STR_ARG(buf_str(&text)));
	}
	buf_free(&text);
}

void
remote_replace_urls(struct remote_cluster *r, const struct json_strs *urls)
{
	if (urls->n != 0)
		r->discovered.len = 0;
	add_urls(r, urls);
}

void
remote_write_urls(const struct remote_cluster *r, struct json_out *j)
{
	char address[LINK_ADDRESS_MAX];
	struct server_url url;

	json_array_begin(j);
	for (struct url_cursor c = urls_of(r); next_url(&c, &url);)
		json_str(j, str_of(link_url_address(address, &url)));
	json_array_end(j);
}

/* ---- TLS ---- */

static bool
is_address(const char *host)
{
	return (strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0');
}

/*
 * The name to verify in the certificate.  Discovered URLs have IP addresses, but certificates
 * usually have host names.  So attempts alternate between a host name of the cluster and the
 * address.
 */
static const char *
tls_name(const struct remote_cluster *r, struct server_url *space)
{
	if (is_address(r->url.host) && r->brief_links % 2 == 0)
		for (struct url_cursor c = urls_of(r); next_url(&c, space);)
			if (!is_address(space->host))
				return (space->host);
	return (r->url.host);
}

struct tls_terms
remote_tls_terms(const struct conn *c)
{
	const struct settings *s = c->worker->settings;
	const struct gateway_remote *entry = entry_of(gateway_of(c->link)->remote);

	if (entry != NULL && entry->tls != NULL)
		return ((struct tls_terms){ .context = s->gateway_tls[entry - s->o.gateways.at], .options = entry->tls });
	return ((struct tls_terms){ .context = conn_listener(c)->tls, .options = s->o.gateway_tls });
}

void
remote_start_tls(struct remote_cluster *r, struct conn *c)
{
	struct tls_terms terms = remote_tls_terms(c);
	struct server_url space;

	if (terms.options != NULL)
		opening_start_tls(c, terms.context, terms.options, tls_name(r, &space));
	else
		gateway_greet(c);
}

/* ---- dialling ---- */

static void
forget(struct remote_cluster *r)
{
	r->forgotten = true;
	r->failures = 0;
	buf_free(&r->discovered);
}

static void
dial_next(struct remote_cluster *r, int64_t delay_ms)
{
	struct url_cursor c = urls_of(r);
	unsigned n = count_urls(r);

	if (n == 0) {
		forget(r);
		return;
	}
	for (unsigned left = r->next_url++ % n + 1; left > 0; left--)
		(void)next_url(&c, &r->url);
	dial_start(&r->dial, r->all->links, &r->url, delay_ms);
}

static void
begin_round(struct remote_cluster *r, int64_t delay_ms)
{
	r->forgotten = false;
	r->tried = 0;
	/*
	 * A retry continues the rotation: a random start could pick the URL that has just failed.
	 */
	if (r->failures == 0)
		r->next_url = worker_random(r->all->links->w, INT32_MAX);
	r->delay_ms = delay_ms;
	dial_next(r, delay_ms);
}

/*
 * The delay before the next attempt under the option natsd.gateway_backoff: exponential, with
 * jitter.
 */
static int64_t
backoff_ms(const struct remote_cluster *r)
{
	const struct options *o = gateways_options(r->all);
	int64_t ms = o->gateway_backoff_initial / NS_PER_MS;
	int64_t most = o->gateway_backoff_max / NS_PER_MS, spread;

	for (int64_t i = r->was_connected ? 0 : 1; i < r->failures && ms < most; i++)
		ms *= 2;
	ms = ms < most ? ms : most;
	spread = ms * o->gateway_backoff_jitter / 100;
	return (ms - spread + worker_random(r->all->links->w, (uint32_t)(2 * spread + 1)));
}

static bool
is_worth_retrying(const struct remote_cluster *r)
{
	const struct gateway *g;

	LIST_FOREACH(g, &gateways_own(r->all)->conns, entry)
		if (gateway_is_inbound(g) && strcmp(g->name, r->name) == 0)
			return (true);
	return (r->configured || r->failures <= gateways_options(r->all)->gateway_connect_retries);
}

static void
log_attempt(const struct remote_cluster *r, const char *why)
{
	bool loud = dial_reports(gateways_options(r->all), r->failures + 1, r->was_connected);
	enum log_level level = why != NULL ? LOG_LVL_ERROR : LOG_LVL_INFO;
	char address[LINK_ADDRESS_MAX], text[LOG_TEXT_MAX];

	link_url_address(address, &r->url);
	snprintf(text, sizeof(text), "%s to %s gateway \"%s\" (%s) at %s (attempt %lld)%s%s",
	    why != NULL ? "Error connecting" : "Connecting", r->configured ? "explicit" : "implicit",
	    r->name, address, address, (long long)r->failures + 1, why != NULL ? ": " : "",
	    why != NULL ? why : "");
	log_bytes(loud ? level : LOG_LVL_DEBUG, text, strlen(text));
}

static bool
on_due(struct dial *d)
{
	log_attempt((struct remote_cluster *)d, NULL);
	return (true);
}

static void
on_dialled(struct dial *d, const struct local_adopt *socket, const char *why)
{
	struct remote_cluster *r = (struct remote_cluster *)d;
	const struct options *o = gateways_options(r->all);

	if ((socket != NULL && gateway_new(r->all, socket, r)) || r->all->links->w->stopping)
		return;
	log_attempt(r, socket != NULL ? "no memory" : why);
	if (++r->tried < count_urls(r)) {
		dial_next(r, 0);
		return;
	}
	r->failures++;
	if (!is_worth_retrying(r))
		forget(r);
	else if (o->gateway_backoff)
		begin_round(r, backoff_ms(r));
	else
		begin_round(r, dial_retry_ms(r->failures, o->gateway_connect_backoff));
}

void
remote_link_ended(struct remote_cluster *r, bool registered)
{
	int64_t ms = worker_random(r->all->links->w, JITTER_MS);

	r->outbound = NULL;
	r->was_connected |= registered;
	r->failures = registered ? 0 : r->failures + 1;
	if (++r->brief_links > BRIEF_LINKS_MAX || r->configured)
		ms += PAUSE_MS;
	begin_round(r, gateways_options(r->all)->gateway_backoff ? backoff_ms(r) : ms);
}

/* ---- the set of remote clusters ---- */

static struct remote_cluster *
remote_new(struct gateways *all, struct str name)
{
	struct remote_cluster *r;

	if (gateways_own(all)->remotes.count >= GATEWAY_REMOTES_MAX || (r = calloc(1, sizeof(*r))) == NULL)
		return (NULL);
	r->all = all;
	r->dial.done = on_dialled;
	r->dial.wanted = on_due;
	r->discovered = BUF_INIT(GATEWAY_URLS_MAX);
	r->forgotten = true;
	str_terminate(r->name, sizeof(r->name), name);
	name_hash(name, r->hash);
	if (name_list_add(&gateways_own(all)->remotes, str_of(r->name), r) == 0)
		return (r);
	free(r);
	return (NULL);
}

struct remote_cluster *
remote_clusters_find(const struct gateways *all, struct str name)
{
	struct remote_cluster *r = name_list_find(&gateways_own(all)->remotes, name);

	return (r != NULL && !r->forgotten ? r : NULL);
}

/* Finds or adds the cluster of that name.  NULL: it is not allowed, or there is no room. */
static struct remote_cluster *
admit(struct gateways *all, struct str name)
{
	const struct options *o = gateways_options(all);
	struct remote_cluster *r = name_list_find(&gateways_own(all)->remotes, name);

	if (!gateway_name_valid(name) || str_eq(name, str_of(o->gateway_name)) ||
	    ((r == NULL || !r->configured) && o->gateway_reject_unknown))
		return (NULL);
	if (r == NULL && (r = remote_new(all, name)) == NULL)
		log_error("No room for gateway \"" STR_FMT "\"", STR_ARG(name));
	return (r);
}

void
remote_clusters_discover(struct gateways *all, struct str name, const struct json_strs *urls)
{
	struct remote_cluster *r = urls->n != 0 ? admit(all, name) : NULL;

	if (r == NULL)
		return;
	add_urls(r, urls);
	if (r->forgotten)
		begin_round(r, 0);
}

struct remote_cluster *
remote_clusters_inherit(struct gateways *all, struct str name, struct str urls)
{
	struct remote_cluster *r = admit(all, name);

	if (r == NULL)
		return (NULL);
	for (unsigned i = 0; urls.n > 0 && i < URLS_PER_INFO_MAX; i++) {
		struct str url = str_cut(&urls, '\n');

		if (is_new_url(r, url))
			(void)buf_addf(&r->discovered, STR_FMT "\n", STR_ARG(url));
	}
	if (r->forgotten)
		begin_round(r, 0);
	return (r);
}

/*
 * Adds the configured clusters and starts dialling them; false: no memory.  If routes are
 * configured, dialling is delayed, so that the queue members of our own cluster are known first.
 */
bool
remote_clusters_configure(struct gateways *all)
{
	const struct options *o = gateways_options(all);

	for (size_t i = 0; i < o->gateways.n; i++) {
		struct str name = str_of(o->gateways.at[i].name);
		struct remote_cluster *r = name_list_find(&gateways_own(all)->remotes, name);

		if (str_eq(name, str_of(o->gateway_name)))
			continue;
		if (r == NULL && (r = remote_new(all, name)) == NULL)
			return (false);
		r->configured = true;
		if (r->forgotten && r->outbound == NULL)
			begin_round(r, o->cluster_routes[0] != '\0' ? PAUSE_MS : 0);
	}
	return (true);
}

static bool
lists(const char *urls, const struct server_url *wanted)
{
	struct server_url url;

	for (struct url_cursor c = { .configured = str_of(urls) }; next_url(&c, &url);)
		if (url.port == wanted->port && strcmp(url.host, wanted->host) == 0)
			return (true);
	return (false);
}

/*
 * Whether the outbound connection survives a reload that changes the URLs from `before` to `urls`.
 * If a URL was removed, the cluster may have moved, so the URL in use must be among the new ones.
 */
static bool
may_keep_link(const struct remote_cluster *r, const char *before, const char *urls)
{
	struct server_url url;

	for (struct url_cursor c = { .configured = str_of(before) }; next_url(&c, &url);)
		if (!lists(urls, &url))
			return (lists(urls, &r->url));
	return (true);
}

static void
dial_anew(struct remote_cluster *r)
{
	buf_free(&r->discovered);
	r->failures = 0;
	dial_cancel(&r->dial);
	if (r->outbound != NULL)
		conn_close(r->outbound->link.conn, REASON_ROUTE_REMOVED);
	else
		begin_round(r, 0);
}

static void
remove_cluster(struct remote_cluster *r)
{
	struct gateway *g;

	r->configured = false;
	dial_anew(r);
	forget(r);
	LIST_FOREACH(g, &gateways_own(r->all)->conns, entry)
		if (gateway_is_inbound(g) && strcmp(g->name, r->name) == 0)
			conn_close(g->link.conn, REASON_ROUTE_REMOVED);
}

void
remote_clusters_reload(struct gateways *all, const struct options *old)
{
	struct remote_cluster *r;

	NAME_LIST_FOREACH(r, &gateways_own(all)->remotes) {
		const struct gateway_remote *before = gateway_remotes_find(&old->gateways, str_of(r->name)), *entry = entry_of(r);

		if (entry == NULL && r->configured)
			remove_cluster(r);
		else if (entry != NULL && before != NULL && strcmp(before->urls, entry->urls) != 0 &&
		    (r->outbound == NULL || !may_keep_link(r, before->urls, entry->urls)))
			dial_anew(r);
	}
	if (!remote_clusters_configure(all))
		log_error("No room for the new gateways");
}

void
remote_clusters_free(struct gateways *all)
{
	struct remote_cluster *r;

	NAME_LIST_FOREACH(r, &gateways_own(all)->remotes) {
		dial_cancel(&r->dial);
		buf_free(&r->discovered);
		free(r);
	}
	name_list_free(&gateways_own(all)->remotes);
}
