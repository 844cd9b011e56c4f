#include "config.h"

#include "natsd-front/conn/pending_links.h"

#include <stdlib.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "common/base/id_table.h"
#include "common/base/keyed_hash.h"

struct pending {
	TAILQ_ENTRY(pending) by_age;
	struct conn *conn;
	struct network *network;
};

struct network { /* an IPv4 address, or an IPv6 /64, which one host commonly has to itself */
	uint64_t key;
	uint32_t count;
};

struct pending_links {
	TAILQ_HEAD(, pending) by_age;
	struct id_table by_conn, networks;
};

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
pending_free(struct worker *w, struct pending *p)
{
	struct pending_links *all = w->pending_links;

	if (p->network != NULL && --p->network->count == 0) {
		id_table_remove(&all->networks, p->network->key);
		free(p->network);
	}
	id_table_remove(&all->by_conn, (uintptr_t)p->conn);
	TAILQ_REMOVE(&all->by_age, p, by_age);
	free(p);
	if (all->by_conn.count != 0)
		return;
	id_table_free(&all->by_conn);
	id_table_free(&all->networks);
	free(all);
	w->pending_links = NULL;
}

/* False: no memory. */
static bool
pending_new(struct worker *w, struct conn *c)
{
	struct pending_links *all = w->pending_links;
	struct pending *p = malloc(sizeof(*p));

	if (p != NULL && all == NULL && (all = w->pending_links = calloc(1, sizeof(*all))) != NULL)
		TAILQ_INIT(&all->by_age);
	if (p == NULL || all == NULL) {
		free(p);
		return (false);
	}
	*p = (struct pending){ .conn = c, .network = network_join(all, c) };
	TAILQ_INSERT_TAIL(&all->by_age, p, by_age);
	if (p->network != NULL && id_table_put(&all->by_conn, (uintptr_t)c, p) == 0)
		return (true);
	pending_free(w, p);
	return (false);
}

/* Some network always has at least the average number. */
static void
evict_one(struct worker *w)
{
	const struct pending_links *all = w->pending_links;
	struct pending *p = TAILQ_FIRST(&all->by_age);

	while (p->network->count * all->networks.count < all->by_conn.count)
		p = TAILQ_NEXT(p, by_age);
	conn_log_seldom(p->conn, LOG_LVL_WARN, "Closing: more than %u servers are waiting to log in",
	    PENDING_LINKS_MAX);
	conn_close(p->conn, REASON_MAX_CONNECTIONS);
	pending_free(w, p);
}

void
pending_links_add(struct conn *c)
{
	if (!pending_new(c->worker, c))
		conn_no_memory(c, REASON_READ_ERROR, "a link");
	else if (c->worker->pending_links->by_conn.count > PENDING_LINKS_MAX)
		evict_one(c->worker);
}

void
pending_links_remove(struct conn *c)
{
	const struct pending_links *all = c->worker->pending_links;
	struct pending *p = all != NULL ? id_table_get(&all->by_conn, (uintptr_t)c) : NULL;

	if (p != NULL)
		pending_free(c->worker, p);
}
