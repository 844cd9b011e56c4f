/* The addresses that this server dials: configured ones for ever, discovered ones until they fail. */
#include "config.h"

#include <sys/socket.h>

#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>

#include "natsd-front/route/route.h"

/* Random delay, so that two servers that dial each other do not collide again. */
#define JITTER_MS 100u
/*
 * After the other server has opened a route to us, our own dialling waits this long, to let that
 * server open the rest of the route pool.
 */
#define YIELD_MS 300
#define QUICK_RETRIES 3
/* With this many route URLs to dial, newly discovered servers are ignored. */
#define TARGETS_MAX 1024

enum need { NEED_NONE, NEED_FIRST_ROUTE, NEED_MORE_ROUTES };

static bool
is_address(const char *host)
{
	return (strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0');
}

static enum need
need_of(const struct cluster *cl, const char *id)
{
	const struct member *m = member_find(cl, str_of(id));
	struct route_place place;

	if (m != NULL)
		return (member_lacks(m, 0, &place) ? NEED_MORE_ROUTES : NEED_NONE);
	return (str_eq(str_of(id), str_of(cluster_options(cl)->server_id)) ? NEED_NONE : NEED_FIRST_ROUTE);
}

/*
 * A route URL's host name may lead to several servers.  Returns NEED_MORE_ROUTES if we have only
 * some of the routes to one of them, else NEED_FIRST_ROUTE if we have no route to one, else
 * NEED_NONE.
 */
static enum need
need_behind(const struct target *t)
{
	enum need most = NEED_NONE;

	for (size_t i = 0; i < t->sightings.n; i++) {
		enum need need = need_of(t->cluster, t->sightings.at[i].id);

		most = need > most ? need : most;
	}
	return (most);
}

/*
 * Whether any server that this target has reached still lacks routes.  Behind a load balancer, one
 * address leads to several servers.
 */
static bool
has_incomplete_pool(const struct target *t)
{
	const struct route *r;

	LIST_FOREACH(r, &cluster_roster(t->cluster)->routes, in_cluster)
		if (route_control(r)->target == t && route_facts(r)->member != NULL &&
		    need_of(t->cluster, route_facts(r)->id) != NEED_NONE)
			return (true);
	return (false);
}

/*
 * Whether to keep dialling a load balancer that has led back to this server: while no other server
 * is known, the next attempt may reach one.
 */
static bool
seeks_behind_balancer(const struct target *t)
{
	return (t->is_balanced && cluster_roster(t->cluster)->members == NULL);
}

/*
 * Whether the target should be dialled.  A host name that leads only to this server may get further
 * addresses, so it is looked up again until there is some route.
 */
static bool
is_needed(const struct target *t)
{
	if (has_incomplete_pool(t) || seeks_behind_balancer(t) ||
	    (cluster_roster(t->cluster)->members == NULL && !is_address(t->url.host)))
		return (true);
	if (t->sightings.n == 0)
		return (t->dial.addresses > 1 || need_of(t->cluster, t->id) != NEED_NONE);
	return (need_behind(t) != NEED_NONE);
}

/*
 * Narrows the resolved addresses to those whose servers lack routes.  Until an attempt fails,
 * servers that have some routes already are preferred, since each unresponsive address costs a
 * second.
 */
static void
on_resolved(struct dial *d)
{
	struct target *t = (struct target *)d;
	enum need least = NEED_FIRST_ROUTE;

	sightings_set_addresses(&t->sightings, buf_str(&d->untried));
	if (t->sightings.n == 0 || seeks_behind_balancer(t) ||
	    (need_behind(t) != NEED_MORE_ROUTES && has_incomplete_pool(t)))
		return;
	if (t->failures == 0 && need_behind(t) == NEED_MORE_ROUTES)
		least = NEED_MORE_ROUTES;
	d->untried.len = 0;
	for (const struct sighting *s = t->sightings.at; s < t->sightings.at + t->sightings.n; s++)
		if (need_of(t->cluster, s->id) >= least)
			/* Cannot fail: the buffer has just held all the addresses. */
			(void)buf_add(&d->untried, s->address, sizeof(s->address));
}

static void
dial_in(struct target *t, int64_t ms)
{
	t->dialling = true;
	dial_start(&t->dial, t->cluster->links, &t->url, ms);
}

static void
dial_after(struct target *t, int64_t ms)
{
	dial_in(t, ms + worker_random(t->cluster->w, JITTER_MS));
}

static void
target_free(struct target *t)
{
	dial_cancel(&t->dial);
	LIST_REMOVE(t, entry);
	sightings_free(&t->sightings);
	explicit_bzero(&t->url, sizeof(t->url));
	free(t);
}

static void
retry(struct target *t)
{
	const struct options *o = cluster_options(t->cluster);

	if (t->configured || t->routes != 0 || t->failures <= o->cluster_connect_retries)
		dial_after(t, dial_retry_ms(t->failures, o->cluster_connect_backoff || seeks_behind_balancer(t)) - JITTER_MS);
	else
		target_free(t);
}

/*
 * Whether the host name has led to a server, so that failures at its other addresses are no error.
 * An example is "localhost" for a server that listens only on IPv4.
 */
static bool
has_dead_addresses(const struct target *t)
{
	return (t->sightings.n > 1 && member_find(t->cluster, str_of(t->id)) != NULL &&
	    need_behind(t) != NEED_MORE_ROUTES);
}

static void
on_dialled(struct dial *d, const struct local_adopt *socket, const char *why)
{
	struct target *t = (struct target *)d;
	char address[LINK_ADDRESS_MAX];

	t->dialling = false;
	if (socket != NULL && (t->opening = route_new(t->cluster, socket, t)) != NULL) {
		t->routes++;
		return;
	}
	t->failures++;
	link_url_address(address, &t->url);
	if (why != NULL && !has_dead_addresses(t) && dial_reports(cluster_options(t->cluster), t->failures, t->id[0] != '\0'))
		log_error("Error trying to connect to route (attempt %lld): %s: %s",
		    (long long)t->failures, address, why);
	else if (why != NULL)
		log_debug("Error trying to connect to route (attempt %lld): %s: %s",
		    (long long)t->failures, address, why);
	retry(t);
}

static bool
on_due(struct dial *d)
{
	struct target *t = (struct target *)d;
	const struct member *m = member_find(t->cluster, str_of(t->id));

	t->dialling = is_needed(t);
	if (!t->dialling || m == NULL || route_control(LIST_FIRST(&member_roster(m)->routes))->target == t ||
	    mono_diff_ns(t->cluster->w->now, member_control(m)->grown) >= YIELD_MS * NS_PER_MS)
		return (t->dialling);
	dial_after(t, 0);
	return (false);
}

static struct target *
target_new(struct cluster *cl, const struct server_url *url)
{
	struct target *t = malloc(sizeof(*t));

	if (t == NULL) {
		log_error("No memory for a route to %s", url->host);
		return (NULL);
	}
	*t = (struct target){ .dial = { .done = on_dialled, .wanted = on_due, .resolved = on_resolved },
		.cluster = cl, .url = *url, .number = ++cluster_control(cl)->last_target };
	LIST_INSERT_HEAD(&cluster_control(cl)->targets, t, entry);
	dial_in(t, 0);
	return (t);
}

static bool
is_worth_adding(const struct cluster *cl, struct str id, const struct server_url *url)
{
	const struct target *t;
	unsigned n = 0;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry) {
		bool there = t->url.port == url->port && strcasecmp(t->url.host, url->host) == 0;

		if (++n == TARGETS_MAX ||
		    (!t->removed && (t->configured ? there : str_eq(str_of(t->id), id))))
			return (false);
	}
	return (id.n != 0 && member_find(cl, id) == NULL);
}

/*
 * Gives a discovered link-local IPv6 address the zone of a configured URL, since another server
 * cannot know the name of our interface.
 */
static void
borrow_zone(const struct cluster *cl, struct server_url *url)
{
	const struct target *t;

	if (strncasecmp(url->host, "fe80:", strlen("fe80:")) != 0)
		return;
	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if (t->configured && t->url.zone[0] != '\0')
			memcpy(url->zone, t->url.zone, sizeof(url->zone));
}

static void
use_own_login(struct target *t)
{
	const struct options *o = cluster_options(t->cluster);

	str_terminate(t->url.user, sizeof(t->url.user), str_of(o->cluster_user));
	str_terminate(t->url.password, sizeof(t->url.password), str_of(o->cluster_password));
}

void
targets_discover(struct cluster *cl, const struct link_info *info)
{
	struct server_url url;
	struct target *t;

	if (server_url_parse(info->ip, &url, NULL) != 0)
		return;
	borrow_zone(cl, &url);
	if (!is_worth_adding(cl, info->server_id, &url) || (t = target_new(cl, &url)) == NULL)
		return;
	if (info->auth_required)
		use_own_login(t);
	str_terminate(t->id, sizeof(t->id), info->server_id);
	if (info->gossip_mode == GOSSIP_DISABLED || info->gossip_mode == GOSSIP_OVERRIDE)
		t->gossip = (enum gossip)info->gossip_mode;
}

void
targets_wake(struct cluster *cl)
{
	struct target *t;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if (!t->dialling && t->opening == NULL && !t->removed && is_needed(t))
			dial_after(t, 0);
}

static bool
is_loopback(const union lookup_address *a)
{
	if (a->any.sa_family == AF_INET6)
		return (IN6_IS_ADDR_LOOPBACK(&a->v6.sin6_addr));
	return (ntohl(a->v4.sin_addr.s_addr) >> 24 == INADDR_LOOPBACK >> 24);
}

/*
 * Whether a route that has reached this very server did so directly, not through a load balancer.
 * A connection to an address of this machine comes from that address, or from loopback.
 */
static bool
has_dialled_own_listener(const struct target *t, const struct route *r)
{
	uint8_t source[LOOKUP_ADDRESS_BYTES];
	union lookup_address own = { .v6 = { .sin6_family = AF_UNSPEC } };
	socklen_t n = sizeof(own);

	if (t->url.port != cluster_options(t->cluster)->cluster_port)
		return (false);
	return (getsockname(route_facts(r)->fd, &own.any, &n) != 0 || !lookup_address_encode(source, &own.any) ||
	    is_loopback(&own) || memcmp(source, t->dial.address, sizeof(source)) == 0);
}

void
targets_route_answered(struct route *r)
{
	struct target *t = route_control(r)->target;

	if (t == NULL)
		return;
	memcpy(t->id, route_facts(r)->id, sizeof(route_facts(r)->id));
	if (t->opening == r && t->configured && strcmp(t->id, cluster_options(t->cluster)->server_id) == 0)
		t->is_balanced = !has_dialled_own_listener(t, r);
	if (t->opening == r && sightings_note(&t->sightings, t->dial.address, route_facts(r)->id) && t->sightings.n > 1)
		t->failures = 0;
}

void
targets_route_works(struct route *r)
{
	struct target *t = route_control(r)->target;

	if (t == NULL || t->opening != r || route_facts(r)->member == NULL || t->removed)
		return;
	t->opening = NULL;
	t->failures = 0;
	dial_in(t, 0);
}

/*
 * Schedules the next attempt after a route has closed before its first PONG.  Causes that may pass
 * at once get a quick retry: a duplicate route, which the other server closes without an error, a
 * cluster name that we have since changed, or a guessed TLS name.
 */
static void
opening_failed(struct target *t, const struct route *r)
{
	enum reason why = r->ended_for;
	bool collided = why == REASON_DUPLICATE_ROUTE || why == REASON_CLUSTER_NAME || route_control(r)->renamed ||
	    (why == REASON_TLS_HANDSHAKE && target_tls_name(t) != t->url.host) ||
	    (route_link(r)->pinging && why != REASON_PARSE_ERROR);

	t->opening = NULL;
	if (!is_needed(t))
		t->failures = 0;
	else if (++t->failures <= QUICK_RETRIES && collided)
		dial_after(t, 0);
	else
		retry(t);
}

void
targets_route_ended(struct route *r)
{
	struct target *t = route_control(r)->target;

	if (t != NULL && --t->routes == 0 && t->removed)
		target_free(t);
	else if (t != NULL && t->opening == r && !t->removed)
		opening_failed(t, r);
	targets_wake(r->cluster);
}

static bool
is_listed(struct str urls, const struct server_url *wanted)
{
	struct server_url url;

	while (urls.n > 0)
		if (server_url_parse(str_cut(&urls, '\n'), &url, NULL) == 0 &&
		    memcmp(&url, wanted, sizeof(url)) == 0)
			return (true);
	return (false);
}

static void
remove_target(struct target *t)
{
	struct route *r;

	t->removed = true;
	dial_cancel(&t->dial);
	LIST_FOREACH(r, &cluster_roster(t->cluster)->routes, in_cluster)
		if (route_control(r)->target == t)
			route_close(r, t->cluster->w, REASON_ROUTE_REMOVED);
	if (t->routes == 0)
		target_free(t);
}

static void
keep_or_add(struct cluster *cl, const struct server_url *url)
{
	struct target *t;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if (!t->removed && memcmp(&t->url, url, sizeof(*url)) == 0)
			break;
	if (t != NULL || (t = target_new(cl, url)) != NULL)
		t->configured = true;
}

void
targets_configure(struct cluster *cl)
{
	struct str urls = str_of(cluster_options(cl)->cluster_routes);
	struct server_url url;

	for (struct target *t = LIST_FIRST(&cluster_control(cl)->targets), *next; t != NULL; t = next) {
		next = LIST_NEXT(t, entry);
		if (t->configured && !is_listed(urls, &t->url))
			remove_target(t);
	}
	while (urls.n > 0)
		if (server_url_parse(str_cut(&urls, '\n'), &url, NULL) == 0)
			keep_or_add(cl, &url);
}

bool
targets_reach(const struct cluster *cl, const char *id, bool configured_only)
{
	const struct target *t;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if ((t->configured || !configured_only) && (strcmp(t->id, id) == 0 || sightings_include(&t->sightings, id)))
			return (true);
	return (false);
}

/*
 * The id of a server at this URL to which there is no route; "": none has ever answered; NULL: none
 * is missing.  Once some address of the host name has led to a server, addresses that never
 * answered are ignored.
 */
const char *
target_lost_server(const struct target *t)
{
	bool has_answer = false;

	for (const struct sighting *s = t->sightings.at; s < t->sightings.at + t->sightings.n; s++) {
		if (s->id[0] != '\0' && need_of(t->cluster, s->id) == NEED_FIRST_ROUTE)
			return (s->id);
		has_answer |= s->id[0] != '\0';
	}
	return (has_answer || need_of(t->cluster, t->id) != NEED_FIRST_ROUTE ? NULL : t->id);
}

/*
 * The name to verify in the certificate.  A server that is dialled by IP address may have a
 * certificate for the host name of a configured URL, so attempts alternate between the two.
 */
const char *
target_tls_name(const struct target *t)
{
	const char *name = t->url.host;
	const struct target *other;

	if (!is_address(name) || t->failures % 2 != 0)
		return (name);
	LIST_FOREACH(other, &cluster_control(t->cluster)->targets, entry)
		if (other->configured && !is_address(other->url.host))
			name = other->url.host;
	return (name);
}

void
targets_free(struct cluster *cl)
{
	for (struct target *t = LIST_FIRST(&cluster_control(cl)->targets), *next; t != NULL; t = next) {
		next = LIST_NEXT(t, entry);
		target_free(t);
	}
}

/* ---- saving and restoring in a hand-over ---- */

void
targets_pack(const struct cluster *cl, struct image_out *out)
{
	char address[LINK_ADDRESS_MAX];
	const struct target *t;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if (!t->removed)
			image_put_target(out, &(struct image_target){ .number = t->number, .address = str_of(link_url_address(address, &t->url)),
			    .user = str_of(t->url.user), .server_id = str_of(t->id), .is_configured = t->configured,
			    .gossip = (uint8_t)t->gossip, .addresses = t->dial.addresses });
}

static struct target *
find_configured(const struct cluster *cl, const struct image_target *r)
{
	char address[LINK_ADDRESS_MAX];
	struct target *t;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if (t->configured && t->former_number == 0 && str_eq(r->user, str_of(t->url.user)) &&
		    str_eq(r->address, str_of(link_url_address(address, &t->url))))
			break;
	return (t);
}

static struct target *
discover_again(struct cluster *cl, const struct image_target *r)
{
	struct server_url url;
	struct target *t;
	unsigned n = 0;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		n += !t->configured;
	if (n >= TARGETS_MAX || link_unpack_address(r->address, &url) != 0 || (t = target_new(cl, &url)) == NULL)
		return (NULL);
	if (r->user.n != 0)
		use_own_login(t);
	return (t);
}

/*
 * Restores the state of a route URL after a hand-over.  Its timer fires in the first turn, but it
 * is dialled only if its server lacks a route.
 */
int
targets_unpack(struct cluster *cl, const struct image_target *r, struct err *e)
{
	struct target *t;

	if (r->gossip > GOSSIP_OVERRIDE)
		return (err_set(e, "it is invalid"));
	if ((t = r->is_configured ? find_configured(cl, r) : discover_again(cl, r)) == NULL)
		return (0);
	t->former_number = r->number;
	t->gossip = (enum gossip)r->gossip;
	t->dial.addresses = r->addresses;
	str_terminate(t->id, sizeof(t->id), r->server_id);
	return (0);
}

struct target *
targets_inherited(const struct cluster *cl, uint64_t number)
{
	struct target *t;

	LIST_FOREACH(t, &cluster_control(cl)->targets, entry)
		if (number != 0 && t->former_number == number)
			break;
	return (t);
}
