/* The addresses at which clients reach the servers of the cluster. */
#include "config.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>

#include "common/text/address.h"
#include "natsd-front/route/route.h"

const char *
route_address(char out[ROUTE_ADDRESS_MAX], struct str host, int64_t port)
{
	snprintf(out, ROUTE_ADDRESS_MAX,
	    memchr(host.p, ':', host.n) != NULL ? "[" STR_FMT "]:%u" : STR_FMT ":%u", STR_ARG(host),
	    (unsigned)port);
	return (out);
}

/* What does not fit is left out. */
static void
add_once(struct buf *list, struct str url)
{
	for (struct str rest = buf_str(list); rest.n > 0;)
		if (str_eq(str_cut(&rest, '\n'), url))
			return;
	(void)buf_addf(list, STR_FMT "\n", STR_ARG(url));
}

static void
add_all(struct buf *list, const struct buf *more)
{
	for (struct str rest = buf_str(more); rest.n > 0;)
		add_once(list, str_cut(&rest, '\n'));
}

/* False for loopback and link-local addresses, which are of no use on another machine. */
static bool
reachable_host(const struct sockaddr *sa, char out[CONN_IP_MAX])
{
	struct local_adopt a = { .family = 0 };

	if (sa != NULL)
		local_adopt_address(&a, sa);
	return (inet_ntop(a.family, a.addr, out, CONN_IP_MAX) != NULL &&
	    strncmp(out, "127.", 4) != 0 && strncmp(out, "169.254.", 8) != 0 &&
	    strcmp(out, "::1") != 0 && strncmp(out, "fe80:", 5) != 0);
}

void
urls_find_interfaces(struct cluster *cl)
{
	char host[CONN_IP_MAX];
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		if (reachable_host(i->ifa_addr, host))
			add_once(&cl->interfaces, str_of(host));
	freeifaddrs(all);
}

static void
add_own(const struct cluster *cl, enum listener_id id, struct buf *list)
{
	const struct settings *s = cl->w->settings;
	struct str hosts = str_of(s->listeners[id].info_host);
	int64_t port = s->listeners[id].info_port;
	char url[ROUTE_ADDRESS_MAX];

	if (port == 0)
		return;
	if (id == LISTENER_WEBSOCKET && s->o.ws_advertise[0] != '\0')
		(void)address_told(str_of(s->o.ws_advertise), port, &hosts, &port, NULL);
	if (str_eq(hosts, STR("0.0.0.0")) || str_eq(hosts, STR("::")))
		hosts = buf_str(&cl->interfaces);
	while (hosts.n > 0)
		add_once(list, str_of(route_address(url, str_cut(&hosts, '\n'), port)));
}

bool
urls_collect(struct cluster *cl)
{
	bool changed = false;

	if (cl->w->settings->o.cluster_no_advertise)
		return (false);
	pthread_mutex_lock(&cl->urls_lock);
	for (enum listener_id id = 0; id < ROUTE_URL_KINDS; id++) {
		struct buf all = BUF_INIT(ROUTE_URLS_MAX);

		add_own(cl, id, &all);
		cl->own_bytes[id] = all.len;
		for (const struct route *r = cl->registered; r != NULL; r = r->next)
			add_all(&all, &r->urls[id]);
		changed |= !str_eq(buf_str(&all), buf_str(&cl->urls[id]));
		buf_free(&cl->urls[id]);
		cl->urls[id] = all;
	}
	pthread_mutex_unlock(&cl->urls_lock);
	return (changed);
}

void
urls_update(struct cluster *cl)
{
	if (!urls_collect(cl) || cl->w->stopping || cl->lame)
		return;
	worker_say_main(cl->w, LOCAL_URLS, NULL, 0);
	link_flush(&cl->w->main); /* routes end after the turn has done that */
}

static void
write_part(struct json_out *j, const char *key, const struct buf *list, size_t from, size_t end)
{
	if (from == end)
		return;
	json_key(j, key);
	json_array_begin(j);
	for (struct str rest = { buf_str(list).p + from, end - from }; rest.n > 0;)
		json_str(j, str_cut(&rest, '\n'));
	json_array_end(j);
}

void
urls_write_own(const struct cluster *cl, struct json_out *j)
{
	static const char *const keys[ROUTE_URL_KINDS] = { "connect_urls", "ws_connect_urls" };

	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		write_part(j, keys[i], &cl->urls[i], 0, cl->own_bytes[i]);
}

void
cluster_write_connect_urls(struct cluster *cl, struct json_out *j, enum listener_id id,
    bool with_own)
{
	if (cl == NULL || id >= ROUTE_URL_KINDS)
		return;
	pthread_mutex_lock(&cl->urls_lock);
	write_part(j, "connect_urls", &cl->urls[id], with_own ? 0 : cl->own_bytes[id],
	    cl->urls[id].len);
	pthread_mutex_unlock(&cl->urls_lock);
}
