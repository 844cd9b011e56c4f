#include "config.h"

#include "natsd-front/conn/pending_links.h"

#include <stdlib.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "common/base/id_table.h"
#include "common/base/keyed_hash.h"

struct pending {
	TAILQ_ENTRY(pending) by_age;
	uintptr_t key; /* its address in memory */
	unsigned worker;
	struct local_crowded conn;
	struct network *network;
};

struct network { /* an IPv4 address, or an IPv6 /64, which one host commonly has to itself */
	uint64_t key;
	uint32_t count;
};

struct pending_links {
	pthread_mutex_t lock;
	TAILQ_HEAD(, pending) by_age;
	struct id_table by_conn, networks;
};

struct pending_links *
pending_links_new(void)
{
	struct pending_links *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return (NULL);
	pthread_mutex_init(&all->lock, NULL);
	TAILQ_INIT(&all->by_age);
	return (all);
}

void
pending_links_free(struct pending_links *all)
{
	if (all != NULL)
		pthread_mutex_destroy(&all->lock);
	free(all);
}

static struct network *
network_join(struct pending_links *all, const struct conn *c)
{
	uint64_t key = keyed_hash((struct str){ (const char *)c->addr, c->family == AF_INET6 ? 8 : 4 });
	struct network *n = id_table_get(&all->networks, key);

	if (n == NULL &&
	    ((n = calloc(1, sizeof(*n))) == NULL || id_table_put(&all->networks, key, n) != 0)) {
		free(n);
		return (NULL);
	}
	n->key = key;
	n->count++;
	return (n);
}

/* The tables go with the last one.  It may be incomplete. */
static void
pending_free(struct pending_links *all, struct pending *p)
{
	if (p->network != NULL && --p->network->count == 0) {
		id_table_remove(&all->networks, p->network->key);
		free(p->network);
	}
	id_table_remove(&all->by_conn, p->key);
	TAILQ_REMOVE(&all->by_age, p, by_age);
	free(p);
	if (all->by_conn.count != 0)
		return;
	id_table_free(&all->by_conn);
	id_table_free(&all->networks);
}

/* False: no memory. */
static bool
pending_new(struct pending_links *all, const struct conn *c)
{
	struct pending *p = malloc(sizeof(*p));

	if (p == NULL)
		return (false);
	*p = (struct pending){ .key = (uintptr_t)c, .worker = c->worker->index,
		.conn = { c->handle, (c->flags & CONN_SERVER) != 0 }, .network = network_join(all, c) };
	TAILQ_INSERT_TAIL(&all->by_age, p, by_age);
	if (p->network != NULL && id_table_put(&all->by_conn, p->key, p) == 0)
		return (true);
	pending_free(all, p);
	return (false);
}

/* It may have logged in or ended since it was chosen. */
static void
evict(struct worker *w, const struct local_crowded *m)
{
	struct conn *c = slots_find(m->is_server ? &w->server_conns : &w->conns, m->conn);

	if (c == NULL || (c->flags & CONN_PENDING) == 0)
		return;
	conn_log_seldom(c, LOG_LVL_WARN, "Closing: more than %u servers are waiting to log in", PENDING_LINKS_MAX);
	conn_close(c, REASON_MAX_CONNECTIONS);
}

/* Some network always has at least the average number. */
static void
evict_one(struct worker *w, struct pending_links *all)
{
	struct pending *p = TAILQ_FIRST(&all->by_age);

	while (p->network->count * all->networks.count < all->by_conn.count)
		p = TAILQ_NEXT(p, by_age);
	if (p->worker == w->index)
		evict(w, &p->conn);
	else if (!local_say(&w->links[p->worker], LOCAL_CROWDED, &p->conn, sizeof(p->conn)))
		return;
	pending_free(all, p);
}

void
pending_links_add(struct conn *c)
{
	struct pending_links *all = c->worker->shared->pending_links;

	c->flags |= CONN_PENDING;
	pthread_mutex_lock(&all->lock);
	if (!pending_new(all, c))
		conn_no_memory(c, REASON_READ_ERROR, "a link");
	else if (all->by_conn.count > PENDING_LINKS_MAX)
		evict_one(c->worker, all);
	pthread_mutex_unlock(&all->lock);
}

void
pending_links_remove(struct conn *c)
{
	struct pending_links *all = c->worker->shared->pending_links;
	struct pending *p;

	if ((c->flags & CONN_PENDING) == 0)
		return;
	c->flags &= ~(uint32_t)CONN_PENDING;
	pthread_mutex_lock(&all->lock);
	if ((p = id_table_get(&all->by_conn, (uintptr_t)c)) != NULL)
		pending_free(all, p);
	pthread_mutex_unlock(&all->lock);
}

void
pending_links_record(struct worker *w, const struct ring_rec *rec)
{
	struct local_crowded m;

	memcpy(&m, rec->data, sizeof(m));
	evict(w, &m);
}
