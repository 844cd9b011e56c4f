#include "config.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/links.h"

#define INTERFACES_MAX 8192 /* bytes */

const char *
link_address(char out[LINK_ADDRESS_MAX], struct str host, int64_t port)
{
	snprintf(out, LINK_ADDRESS_MAX,
	    memchr(host.p, ':', host.n) != NULL ? "[" STR_FMT "]:%u" : STR_FMT ":%u", STR_ARG(host),
	    (unsigned)port);
	return (out);
}

const char *
link_url_address(char out[LINK_ADDRESS_MAX], const struct server_url *url)
{
	char host[SERVER_URL_HOST_MAX];

	return (link_address(out, str_of(server_url_host(url, host)), url->port));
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

static void
find_interfaces(struct buf *list)
{
	char host[CONN_IP_MAX];
	struct ifaddrs *all;

	*list = BUF_INIT(INTERFACES_MAX);
	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		if (reachable_host(i->ifa_addr, host))
			(void)buf_addf(list, "%s\n", host);
	freeifaddrs(all);
}

static void
on_log(evutil_socket_t fd, short what, void *arg)
{
	struct links *all = arg;

	(void)fd;
	(void)what;
	all->w->hooks->enter(all->w);
	doorbell_clear(&all->w->shared->sub_log->bell);
	interest_update(all);
}

static void
ask_for_lookup(void *w)
{
	worker_say_main(w, LOCAL_LOOKUP_ASK, NULL, 0);
}

struct links *
links_new(struct worker *w, struct err *e)
{
	struct links *all = calloc(1, sizeof(*all));

	err_set(e, "no memory for links to other servers");
	if (all == NULL)
		return (NULL);
	all->w = w;
	all->offered = all->arrived_ticket = all->way_back = all->ticket = all->queues = BUF_INIT(INT32_MAX);
	find_interfaces(&all->interfaces);
	all->log_event =
	    event_new(w->base, w->shared->sub_log->bell.wait, EV_READ | EV_PERSIST, on_log, all);
	if (all->log_event == NULL || event_add(all->log_event, NULL) != 0 ||
	    (all->hosts = lookup_link_new(w->base, ask_for_lookup, w)) == NULL) {
		links_free(all);
		return (NULL);
	}
	return (all);
}

void
links_free(struct links *all)
{
	if (all == NULL)
		return;
	lookup_link_free(all->hosts);
	if (all->log_event != NULL)
		event_free(all->log_event);
	interest_set_free(all);
	id_table_free(&all->asking);
	buf_free(&all->interfaces);
	buf_free(&all->queues);
	buf_free(&all->offered);
	buf_free(&all->arrived_ticket);
	buf_free(&all->way_back);
	buf_free(&all->ticket);
	free(all);
}

struct account *
links_account(struct links *all, struct str name)
{
	struct account **recent = &all->recent[subject_hash(name) % LINKS_RECENT_ACCOUNTS];

	if (*recent == NULL || !str_eq(str_of((*recent)->name), name))
		*recent = accounts_find(&all->w->shared->accounts, name);
	return (*recent);
}

struct account *
links_account_for_interest(struct links *all, struct str name)
{
	struct account *a = links_account(all, name);
	struct err e;

	if (a != NULL || !options_operator_mode(&all->w->settings->o) ||
	    name.n != NKEY_PUBLIC_TEXT - 1 || name.p[0] != 'A' || memchr(name.p, 0, name.n) != NULL)
		return (a);
	return (accounts_named(&all->w->shared->accounts, name, &e));
}
