#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/subject/subject.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/net/dns.h"
#include "natsd-front/route/route.h"

void
cluster_link(struct route **list, struct route *r)
{
	r->at = list;
	if ((r->next = *list) != NULL)
		r->next->at = &r->next;
	*list = r;
}

void
cluster_unlink(struct route *r)
{
	if ((*r->at = r->next) != NULL)
		r->next->at = r->at;
}

struct route *
cluster_find(const struct cluster *cl, struct str id)
{
	for (struct route *r = cl->registered; r != NULL; r = r->next)
		if (r->conn->state != CONN_CLOSING && str_eq(str_of(r->id), id))
			return (r);
	return (NULL);
}

static void
close_all(struct route *list, enum reason why)
{
	for (struct route *r = list; r != NULL; r = r->next)
		conn_close(r->conn, why);
}

/* ---- accounts by name ---- */

static uint64_t
account_slot(const struct cluster *cl, struct str name)
{
	uint64_t slot = subject_hash(name);
	const struct account *a;

	while ((a = id_table_get(&cl->accounts, slot)) != NULL && !str_eq(str_of(a->name), name))
		slot++;
	return (slot);
}

/* Accounts are never freed, so those that have left the configuration may stay. */
static int
index_accounts(struct cluster *cl)
{
	const struct settings *s = cl->w->settings;

	for (size_t i = 0; i < s->o.access->naccounts; i++) {
		struct account *a = s->accounts[i].account;

		if (id_table_put(&cl->accounts, account_slot(cl, str_of(a->name)), a) != 0)
			return (-1);
	}
	return (0);
}

struct account *
cluster_account(struct cluster *cl, struct str name)
{
	if (cl->last_account == NULL || !str_eq(str_of(cl->last_account->name), name))
		cl->last_account = id_table_get(&cl->accounts, account_slot(cl, name));
	return (cl->last_account);
}

/* ---- this server's interest ---- */

bool
cluster_subscribe(struct cluster *cl, struct sub *s)
{
	s->announced = cl != NULL && announced_add(&cl->announced, s);
	return (cl == NULL || s->announced);
}

void
cluster_unsubscribe(struct cluster *cl, const struct sub *s)
{
	if (s->announced)
		announced_remove(&cl->announced, s);
}

void
cluster_announce(struct cluster *cl, struct route *joining)
{
	struct buf changes, all = BUF_INIT(ANNOUNCED_LINES_MAX);

	if (announced_take(&cl->announced, &changes, joining != NULL ? &all : NULL) != 0) {
		log_error("No memory to announce subscriptions; closing all routes");
		close_all(cl->registered, REASON_WRITE_ERROR);
	}
	for (struct route *r = cl->registered; r != NULL; r = r->next)
		route_put(r, buf_str(r == joining ? &all : &changes));
	buf_free(&changes);
	buf_free(&all);
}

static void
on_bell(evutil_socket_t fd, short what, void *arg)
{
	struct cluster *cl = arg;

	(void)fd;
	(void)what;
	cl->w->hooks->enter(cl->w);
	doorbell_clear(&cl->announced.bell);
	cluster_announce(cl, NULL);
}

static void
announce_service(struct trie_sub *node, void *cl)
{
	struct sub *s = (struct sub *)node;

	if (str_starts(sub_subject(s), STR("$SYS.")) && !cluster_subscribe(cl, s))
		log_error("No memory to announce " STR_FMT, STR_ARG(sub_subject(s)));
}

/* ---- from start to stop ---- */

struct cluster *
cluster_new(struct worker *w, struct err *e)
{
	struct cluster *cl = calloc(1, sizeof(*cl));

	err_set(e, "no memory for routes");
	if (cl == NULL || announced_init(&cl->announced, e) != 0) {
		free(cl);
		return (NULL);
	}
	cl->w = w;
	cl->interfaces = BUF_INIT(ROUTE_URLS_MAX);
	pthread_mutex_init(&cl->urls_lock, NULL);
	cl->announce_event =
	    event_new(w->base, cl->announced.bell.wait, EV_READ | EV_PERSIST, on_bell, cl);
	if (cl->announce_event == NULL || event_add(cl->announce_event, NULL) != 0 ||
	    index_accounts(cl) != 0 || (cl->dns = dns_new(w->base, e)) == NULL) {
		cluster_free(cl);
		return (NULL);
	}
	trie_visit(w->shared->accounts.system->trie, announce_service, cl);
	urls_find_interfaces(cl);
	urls_collect(cl);
	dials_configure(cl);
	return (cl);
}

void
cluster_free(struct cluster *cl)
{
	if (cl == NULL)
		return;
	dns_free(cl->dns);
	dials_free(cl);
	if (cl->announce_event != NULL)
		event_free(cl->announce_event);
	announced_free(&cl->announced);
	id_table_free(&cl->accounts);
	buf_free(&cl->interfaces);
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		buf_free(&cl->urls[i]);
	pthread_mutex_destroy(&cl->urls_lock);
	free(cl);
}

struct cluster *
cluster_of(const struct worker *w)
{
	return (w->index == ROUTE_WORKER ? w->shared->cluster : NULL);
}

void
cluster_accept(struct cluster *cl, const struct local_adopt *a)
{
	struct route *r;

	if (cl == NULL) {
		close(a->fd);
	} else if ((r = route_new(cl, a)) != NULL) {
		conn_log(r->conn, LOG_LVL_INFO, "Route connection created");
		route_send_info(r);
	}
}

void
cluster_reload(struct cluster *cl)
{
	if (cl == NULL)
		return;
	if (index_accounts(cl) != 0)
		log_error("No memory to route new accounts");
	dials_configure(cl);
	urls_update(cl);
}

void
cluster_lame_duck(struct cluster *cl)
{
	if (cl == NULL)
		return;
	cl->lame = true;
	for (struct route *r = cl->registered; r != NULL; r = r->next)
		route_send_info(r);
}

void
cluster_stop(struct cluster *cl)
{
	if (cl == NULL)
		return;
	close_all(cl->opening, REASON_SHUTDOWN);
	close_all(cl->registered, REASON_SHUTDOWN);
}

/* ---- monitoring ---- */

static void
report_one(struct route_report *to, const struct route *r)
{
	const struct conn *c = r->conn;

	*to = (struct route_report){ .rid = c->cid, .port = c->port, .rtt_ns = c->rtt_ns,
		.in_msgs = c->in_msgs, .in_bytes = c->in_bytes,
		.out_msgs = c->out_msgs, .out_bytes = c->out_bytes,
		.pending = c->out.pending, .subs = c->subs.used,
		.start_wall_ns = c->start_wall_ns, .last_wall_ns = c->last_wall_ns,
		.solicited = dials_reach(r->cluster, r, false),
		.configured = dials_reach(r->cluster, r, true) };
	memcpy(to->id, r->id, sizeof(to->id));
	memcpy(to->name, r->name, sizeof(to->name));
	conn_ip(c, to->ip);
}

int
cluster_report(const struct cluster *cl, struct route_report **out, uint32_t *n)
{
	const struct route *first = cl == NULL ? NULL : cl->registered;
	size_t count = 0;

	*out = NULL;
	*n = 0;
	for (const struct route *r = first; r != NULL; r = r->next)
		count++;
	if (count != 0 && (*out = calloc(count, sizeof(**out))) == NULL)
		return (-1);
	for (const struct route *r = first; r != NULL; r = r->next)
		report_one(&(*out)[(*n)++], r);
	return (0);
}
