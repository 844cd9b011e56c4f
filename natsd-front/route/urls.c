/* Keeps the lists of URLs at which clients reach the cluster's servers (connect_urls and
 * ws_connect_urls in INFO), and announces changes to the clients. */
#include "config.h"

#include "common/text/address.h"
#include "natsd-front/route/route.h"

static const char *const keys[ROUTE_URL_KINDS] = { "connect_urls", "ws_connect_urls" };

/* Appends the URL unless it is listed already or the list is full. */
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

static void
add_own(const struct cluster *cl, enum listener_id id, struct buf *list)
{
	const struct settings *s = cl->w->settings;
	struct str hosts = str_of(s->listeners[id].info_host);
	int64_t port = s->listeners[id].info_port;
	char url[LINK_ADDRESS_MAX];

	if (port == 0)
		return;
	if (id == LISTENER_WEBSOCKET && s->o.ws_advertise[0] != '\0')
		(void)address_told(str_of(s->o.ws_advertise), port, &hosts, &port, NULL);
	if (str_eq(hosts, STR("0.0.0.0")) || str_eq(hosts, STR("::")))
		hosts = buf_str(&cl->links->interfaces);
	while (hosts.n > 0)
		add_once(list, str_of(link_address(url, str_cut(&hosts, '\n'), port)));
}

static struct cluster_urls *
lock_urls(struct cluster *cl)
{
	pthread_mutex_lock(&cl->urls_lock);
	return (&cl->unchecked_urls);
}

bool
urls_collect(struct cluster *cl)
{
	bool changed = false, advertise = !cluster_options(cl)->cluster_no_advertise;
	struct cluster_urls *urls = lock_urls(cl);

	for (enum listener_id id = 0; id < ROUTE_URL_KINDS; id++) {
		struct buf all = BUF_INIT(ROUTE_URLS_MAX);

		if (advertise)
			add_own(cl, id, &all);
		urls->own_bytes[id] = all.len;
		for (const struct cluster_server *s = cluster_roster(cl)->members; advertise && s != NULL; s = s->next)
			add_all(&all, &member_control((const struct member *)s)->urls[id]);
		changed |= !str_eq(buf_str(&all), buf_str(&urls->lists[id]));
		buf_free(&urls->lists[id]);
		urls->lists[id] = all;
	}
	pthread_mutex_unlock(&cl->urls_lock);
	return (changed);
}

void
urls_update(struct cluster *cl)
{
	if (!urls_collect(cl) || cl->w->stopping || cluster_control(cl)->lame || cl->links->is_inheriting)
		return;
	worker_say_main(cl->w, LOCAL_URLS, NULL, 0);
	/* Flush the ring to the main thread now: if a route's end has changed the URLs, this turn's
	 * regular flush may be over already. */
	link_flush(&cl->w->main);
}

void
urls_take(struct member *m, const struct link_info *info)
{
	const struct json_strs *told[] = { &info->connect_urls, &info->ws_connect_urls };

	for (unsigned k = 0; k < ROUTE_URL_KINDS; k++) {
		member_control(m)->urls[k].len = 0;
		for (unsigned i = 0; !info->ldm && i < told[k]->n; i++)
			(void)buf_addf(&member_control(m)->urls[k], STR_FMT "\n", STR_ARG(told[k]->list[i]));
	}
	urls_update(m->cluster);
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
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		write_part(j, keys[i], &cluster_urls(cl)->lists[i], 0, cluster_urls(cl)->own_bytes[i]);
}

void
urls_write_member(const struct member *m, struct json_out *j)
{
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		write_part(j, keys[i], &member_control(m)->urls[i], 0, member_control(m)->urls[i].len);
}

void
cluster_write_urls(struct cluster *cl, struct json_out *j, const char *key, enum listener_id id,
    bool with_own)
{
	const struct cluster_urls *urls;

	if (cl == NULL || id >= ROUTE_URL_KINDS)
		return;
	urls = lock_urls(cl);
	write_part(j, key, &urls->lists[id], with_own ? 0 : urls->own_bytes[id], urls->lists[id].len);
	pthread_mutex_unlock(&cl->urls_lock);
}
