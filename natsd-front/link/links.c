#include "config.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/links.h"

#define INTERFACES_MAX 8192 /* most bytes of the list of this machine's addresses */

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
	interest_update(all->w);
}

static void
ask_for_lookup(void *w)
{
	worker_say_main(w, LOCAL_LOOKUP_ASK, NULL, 0);
}

/* Allocates each worker's struct link_worker_state.  0; -1: no memory. */
static int
make_worker_states(struct links *all)
{
	unsigned n = all->w->shared->nworkers;
	const struct buf empty = BUF_INIT(INT32_MAX);

	if ((all->rooms = aligned_alloc(alignof(struct link_worker_state), n * sizeof(*all->rooms))) == NULL)
		return (-1);
	for (unsigned i = 0; i < n; i++)
		all->rooms[i] = (struct link_worker_state){ .queues = empty, .offered = empty, .arrived_ticket = empty,
			.way_back = empty, .ticket = empty, .sealed_reply = empty, .sealed_headers = empty,
			.sent_way_back = empty };
	return (0);
}

static void
free_worker_states(struct links *all)
{
	for (unsigned i = 0; all->rooms != NULL && i < all->w->shared->nworkers; i++) {
		buf_free(&all->rooms[i].queues);
		buf_free(&all->rooms[i].offered);
		buf_free(&all->rooms[i].arrived_ticket);
		buf_free(&all->rooms[i].way_back);
		buf_free(&all->rooms[i].ticket);
		buf_free(&all->rooms[i].sealed_reply);
		buf_free(&all->rooms[i].sealed_headers);
		buf_free(&all->rooms[i].sent_way_back);
	}
	free(all->rooms);
}

static void
make_lock(struct links *all)
{
	pthread_mutexattr_t attr;

	pthread_mutexattr_init(&attr);
	pthread_mutexattr_settype(&attr, PTHREAD_MUTEX_RECURSIVE);
	pthread_mutex_init(&all->lock, &attr);
	pthread_mutexattr_destroy(&attr);
}

struct links *
links_new(struct worker *w, struct err *e)
{
	struct links *all = calloc(1, sizeof(*all));

	err_set(e, "no memory for links to other servers");
	if (all == NULL)
		return (NULL);
	all->w = w;
	make_lock(all);
	find_interfaces(&all->interfaces);
	links_control(all)->log_event =
	    event_new(w->base, w->shared->sub_log->bell.wait, EV_READ | EV_PERSIST, on_log, all);
	if (make_worker_states(all) != 0 || interest_set_init(all) != 0 || links_control(all)->log_event == NULL ||
	    event_add(links_control(all)->log_event, NULL) != 0 ||
	    (links_control(all)->hosts = lookup_link_new(w->base, ask_for_lookup, w)) == NULL) {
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
	lookup_link_free(links_control(all)->hosts);
	if (links_control(all)->log_event != NULL)
		event_free(links_control(all)->log_event);
	interest_set_free(all);
	id_table_free(&links_control(all)->asking);
	buf_free(&all->interfaces);
	free_worker_states(all);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

void
links_lock(struct links *all)
{
	pthread_mutex_lock(&all->lock);
	owner_note_lock(1);
}

void
links_unlock(struct links *all)
{
	owner_note_lock(-1);
	pthread_mutex_unlock(&all->lock);
}

void
links_wake(const struct worker *by, unsigned worker)
{
	struct link_worker_state *room = &by->shared->links->rooms[worker], *own = links_worker_state(by);

	if (room->has_post)
		return;
	room->has_post = true;
	if (worker != by->index && memchr(own->waking, (int)worker, own->nwaking) == NULL)
		own->waking[own->nwaking++] = (uint8_t)worker;
}

void
links_ring(const struct worker *by)
{
	struct link_worker_state *own = links_worker_state(by);

	while (own->nwaking > 0) {
		unsigned worker = own->waking[--own->nwaking];

		if (by->shared->links->rooms[worker].has_post)
			doorbell_ring(&by->shared->pub[worker].bell);
	}
}

struct account *
links_account(struct worker *w, struct str name)
{
	struct account **recent = &links_worker_state(w)->recent[subject_hash(name) % LINKS_RECENT_ACCOUNTS];

	if (*recent == NULL || !str_eq(str_of((*recent)->name), name))
		*recent = accounts_find(&w->shared->accounts, name);
	return (*recent);
}

struct account *
links_account_for_interest(struct worker *w, struct str name)
{
	struct account *a = links_account(w, name);
	struct err e;

	if (a != NULL || !options_operator_mode(&w->settings->o) ||
	    name.n != NKEY_PUBLIC_TEXT - 1 || name.p[0] != 'A' || memchr(name.p, 0, name.n) != NULL)
		return (a);
	return (accounts_named(&w->shared->accounts, name, &e));
}
