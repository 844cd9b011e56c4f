/* The addresses that this server dials: configured ones for ever, discovered ones until they fail. */
#include "config.h"

#include <stdlib.h>
#include <strings.h>

#include "natsd-front/route/route.h"

#define JITTER_MS 100u /* so that two servers that dial each other do not collide again */
#define YIELD_MS 300   /* for the other server to complete a pool that it has begun */
#define QUICK_RETRIES 3
#define TARGETS_MAX 1024 /* beyond these, introductions are ignored */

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
	explicit_bzero(&t->url, sizeof(t->url));
	free(t);
}

static void
retry(struct target *t)
{
	const struct options *o = cluster_options(t->cluster);

	if (t->configured || t->routes != 0 || t->failures <= o->cluster_connect_retries)
		dial_after(t, dial_retry_ms(t->failures, o->cluster_connect_backoff) - JITTER_MS);
	else
		target_free(t);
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
	if (why != NULL && dial_reports(cluster_options(t->cluster), t->failures, t->id[0] != '\0'))
		log_error("Error trying to connect to route (attempt %lld): %s: %s",
		    (long long)t->failures, address, why);
	else if (why != NULL)
		log_debug("Error trying to connect to route (attempt %lld): %s: %s",
		    (long long)t->failures, address, why);
	retry(t);
}

/* One name may stand for this server and for others; it is tried until there is some route. */
static bool
is_needed(const struct target *t)
{
	const struct member *m = member_find(t->cluster, str_of(t->id));
	struct route_place place;

	if (strcmp(t->id, cluster_options(t->cluster)->server_id) == 0)
		return (t->dial.addresses > 1 && t->cluster->members == NULL);
	return (m == NULL || member_lacks(m, 0, &place));
}

static bool
on_due(struct dial *d)
{
	struct target *t = (struct target *)d;
	const struct member *m = member_find(t->cluster, str_of(t->id));

	t->dialling = is_needed(t);
	if (!t->dialling || m == NULL || LIST_FIRST(&m->routes)->target == t ||
	    mono_diff_ns(t->cluster->w->now, m->grown) >= YIELD_MS * NS_PER_MS)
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
	*t = (struct target){ .dial = { .done = on_dialled, .wanted = on_due }, .cluster = cl,
		.url = *url, .number = ++cl->last_target };
	LIST_INSERT_HEAD(&cl->targets, t, entry);
	dial_in(t, 0);
	return (t);
}

static bool
is_worth_adding(const struct cluster *cl, struct str id, const struct server_url *url)
{
	const struct target *t;
	unsigned n = 0;

	LIST_FOREACH(t, &cl->targets, entry) {
		bool there = t->url.port == url->port && strcasecmp(t->url.host, url->host) == 0;

		if (++n == TARGETS_MAX ||
		    (!t->removed && (t->configured ? there : str_eq(str_of(t->id), id))))
			return (false);
	}
	return (id.n != 0 && member_find(cl, id) == NULL);
}

/* An introduction cannot name our interface, so a link-local address is sought on a configured one. */
static void
borrow_zone(const struct cluster *cl, struct server_url *url)
{
	const struct target *t;

	if (strncasecmp(url->host, "fe80:", strlen("fe80:")) != 0)
		return;
	LIST_FOREACH(t, &cl->targets, entry)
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

	LIST_FOREACH(t, &cl->targets, entry)
		if (!t->dialling && t->opening == NULL && !t->removed && is_needed(t))
			dial_after(t, 0);
}

void
targets_route_works(struct route *r)
{
	struct target *t = r->target;

	if (t == NULL || t->opening != r || r->member == NULL || t->removed)
		return;
	t->opening = NULL;
	t->failures = 0;
	dial_in(t, 0);
}

/* The other end closes a duplicate without a word, and refuses a name that we have given up. */
static void
opening_failed(struct target *t, const struct route *r)
{
	enum reason why = r->post.ended_for;
	bool collided = why == REASON_DUPLICATE_ROUTE || why == REASON_CLUSTER_NAME || r->renamed ||
	    (why == REASON_TLS_HANDSHAKE && target_tls_name(t) != t->url.host) ||
	    (r->link.pinging && why != REASON_PARSE_ERROR);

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
	struct target *t = r->target;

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
	LIST_FOREACH(r, &t->cluster->routes, in_cluster)
		if (r->target == t)
			route_close(r, t->cluster->w, REASON_ROUTE_REMOVED);
	if (t->routes == 0)
		target_free(t);
}

static void
keep_or_add(struct cluster *cl, const struct server_url *url)
{
	struct target *t;

	LIST_FOREACH(t, &cl->targets, entry)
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

	for (struct target *t = LIST_FIRST(&cl->targets), *next; t != NULL; t = next) {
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

	LIST_FOREACH(t, &cl->targets, entry)
		if ((t->configured || !configured_only) && strcmp(t->id, id) == 0)
			return (true);
	return (false);
}

static bool
is_address(const char *host)
{
	return (strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0');
}

/* A server that is known by its address may have a certificate for the name of a configured one. */
const char *
target_tls_name(const struct target *t)
{
	const char *name = t->url.host;
	const struct target *other;

	if (!is_address(name) || t->failures % 2 != 0)
		return (name);
	LIST_FOREACH(other, &t->cluster->targets, entry)
		if (other->configured && !is_address(other->url.host))
			name = other->url.host;
	return (name);
}

void
targets_free(struct cluster *cl)
{
	for (struct target *t = LIST_FIRST(&cl->targets), *next; t != NULL; t = next) {
		next = LIST_NEXT(t, entry);
		target_free(t);
	}
}

/* ---- in an image ---- */

void
targets_pack(const struct cluster *cl, struct image_out *out)
{
	char address[LINK_ADDRESS_MAX];
	const struct target *t;

	LIST_FOREACH(t, &cl->targets, entry)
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

	LIST_FOREACH(t, &cl->targets, entry)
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

	LIST_FOREACH(t, &cl->targets, entry)
		n += !t->configured;
	if (n >= TARGETS_MAX || link_unpack_address(r->address, &url) != 0 || (t = target_new(cl, &url)) == NULL)
		return (NULL);
	if (r->user.n != 0)
		use_own_login(t);
	return (t);
}

/* Each is due in the first turn, and then dialled only if its server lacks a route. */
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

	LIST_FOREACH(t, &cl->targets, entry)
		if (number != 0 && t->former_number == number)
			break;
	return (t);
}
