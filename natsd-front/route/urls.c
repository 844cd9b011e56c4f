/* The addresses at which clients reach the servers of the cluster. */
#include "config.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>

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
	char host[CONN_IP_MAX], url[ROUTE_ADDRESS_MAX];
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		if (reachable_host(i->ifa_addr, host))
			add_once(&cl->interfaces,
			    str_of(route_address(url, str_of(host), cl->w->settings->o.bound_port)));
	freeifaddrs(all);
}

bool
urls_collect(struct cluster *cl)
{
	const struct listener_settings *l = &cl->w->settings->listeners[LISTENER_CLIENT];
	struct buf all = BUF_INIT(ROUTE_URLS_MAX), old = cl->all_urls;
	char url[ROUTE_ADDRESS_MAX];
	size_t own_bytes;
	bool changed;

	if (cl->w->settings->o.cluster_no_advertise)
		return (false);
	cl->own_urls.len = 0;
	if (strcmp(l->info_host, "0.0.0.0") == 0 || strcmp(l->info_host, "::") == 0)
		add_all(&cl->own_urls, &cl->interfaces);
	else
		add_once(&cl->own_urls, str_of(route_address(url, str_of(l->info_host), l->info_port)));
	add_all(&all, &cl->own_urls);
	own_bytes = all.len;
	for (const struct route *r = cl->registered; r != NULL; r = r->next)
		add_all(&all, &r->urls);
	changed = !str_eq(buf_str(&all), buf_str(&old));
	pthread_mutex_lock(&cl->urls_lock);
	cl->all_urls = all;
	cl->own_bytes = own_bytes;
	pthread_mutex_unlock(&cl->urls_lock);
	buf_free(&old);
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

void
urls_write(struct json_out *j, struct str list)
{
	if (list.n == 0)
		return;
	json_key(j, "connect_urls");
	json_array_begin(j);
	while (list.n > 0)
		json_str(j, str_cut(&list, '\n'));
	json_array_end(j);
}

void
cluster_write_connect_urls(struct cluster *cl, struct json_out *j, bool with_own)
{
	struct str list;

	if (cl == NULL)
		return;
	pthread_mutex_lock(&cl->urls_lock);
	list = buf_str(&cl->all_urls);
	if (!with_own && cl->own_bytes != 0)
		list = (struct str){ list.p + cl->own_bytes, list.n - cl->own_bytes };
	urls_write(j, list);
	pthread_mutex_unlock(&cl->urls_lock);
}
