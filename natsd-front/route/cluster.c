#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/crypto/name_hash.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/route/route.h"
#include "natsd-front/tls/tls.h"

#define GENERATED_LENGTH 22

struct str
cluster_random_text(struct cluster *cl, char *out, size_t n)
{
	for (size_t i = 0; i < n; i++)
		out[i] = NAME_HASH_DIGITS[worker_random(cl->w, sizeof(NAME_HASH_DIGITS) - 1)];
	return ((struct str){ out, n });
}

static void
close_all(struct cluster *cl, const struct route *except, enum reason why)
{
	struct route *r;

	LIST_FOREACH(r, &cl->routes, in_cluster)
		if (r != except)
			conn_close(r->link.conn, why);
}

static void
name_changed(struct cluster *cl)
{
	log_info("Cluster name updated to %s", cluster_name(cluster_options(cl)).p);
	for (const struct cluster_observer *o = cl->observers; o != NULL; o = o->next)
		if (o->renamed != NULL)
			o->renamed(o->ctx);
}

void
cluster_rename(struct route *by, struct str name, bool generated)
{
	cluster_name_adopt(name, generated);
	by->renamed = true;
	close_all(by->cluster, by, REASON_CLUSTER_NAME);
	name_changed(by->cluster);
}

/* ---- dedicated accounts ---- */

struct account *
cluster_dedicate(struct cluster *cl, struct str name)
{
	struct account *a = links_account_for_interest(cl->links, name);

	return (a != NULL && id_table_put(&cl->dedicated, a->id, a) == 0 ? a : NULL);
}

static bool
is_dedicated_in(const struct options *o, struct str name)
{
	for (struct str rest = str_of(o->cluster_accounts); rest.n > 0;)
		if (str_eq(str_cut(&rest, '\n'), name))
			return (true);
	return (false);
}

static void
add_dedicated(struct cluster *cl, struct str name)
{
	size_t before = cl->dedicated.count;
	char text[GENERATED_LENGTH];

	if (cluster_dedicate(cl, name) == NULL)
		log_error("Unable to lookup account \"" STR_FMT "\" for its route", STR_ARG(name));
	for (const struct cluster_server *s = cl->members; s != NULL; s = s->next)
		if (cl->dedicated.count != before && ((const struct member *)s)->pool_size != 0)
			route_send_dedication((struct route *)cluster_route_to(s, NULL), name,
			    cluster_random_text(cl, text, sizeof(text)));
}

static void
add_all_dedicated(struct cluster *cl)
{
	const struct options *o = cluster_options(cl);

	if (o->access->system_account != ACCESS_NO_ACCOUNT)
		add_dedicated(cl, str_of(cl->w->shared->accounts.system->name));
	for (struct str rest = str_of(o->cluster_accounts); rest.n > 0;)
		add_dedicated(cl, str_cut(&rest, '\n'));
}

static void
remove_dedicated(struct cluster *cl, struct account *a)
{
	struct route *r;

	if (a == NULL || a->id == ACCOUNT_SYSTEM)
		return;
	id_table_remove(&cl->dedicated, a->id);
	LIST_FOREACH(r, &cl->routes, in_cluster)
		if (r->place.dedicated == a)
			conn_close(r->link.conn, REASON_ROUTE_REMOVED);
		else if (r->member != NULL)
			announce_account(r, a);
}

/* ---- from start to stop ---- */

static void
warn_if_insecure(const struct options *o)
{
	if (o->cluster_tls != NULL && o->cluster_tls->insecure)
		log_warn("TLS certificate chain and hostname of solicited routes will not be verified. "
			 "DO NOT USE IN PRODUCTION!");
}

struct cluster *
cluster_new(struct worker *w, struct err *e)
{
	const struct options *o = &w->settings->o;
	struct cluster *cl = calloc(1, sizeof(*cl));
	char name[GENERATED_LENGTH];

	if (cl == NULL || permissions_load(o, &cl->imports, &cl->exports) != 0) {
		err_set(e, "no memory for routes");
		free(cl);
		return (NULL);
	}
	cl->w = w;
	cl->links = w->shared->links;
	cl->interest = (struct interest_observer){ .changed = announce_change, .ctx = cl,
		.sources = INTEREST_BIT(INTEREST_LOCAL) | INTEREST_BIT(INTEREST_LEAF) };
	interest_observe(cl->links, &cl->interest);
	pthread_mutex_init(&cl->urls_lock, NULL);
	cluster_name_adopt(cluster_random_text(cl, name, sizeof(name)), true);
	if (cluster_name_is_generated(o)) {
		log_info("Cluster name is %s", cluster_name(o).p);
		log_warn("Cluster name was dynamically generated, consider setting one");
	}
	warn_if_insecure(o);
	add_all_dedicated(cl);
	urls_collect(cl);
	targets_configure(cl);
	return (cl);
}

void
cluster_free(struct cluster *cl)
{
	if (cl == NULL)
		return;
	targets_free(cl);
	permit_free(cl->imports);
	permit_free(cl->exports);
	id_table_free(&cl->by_hash);
	id_table_free(&cl->dedicated);
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		buf_free(&cl->urls[i]);
	pthread_mutex_destroy(&cl->urls_lock);
	free(cl);
}

void
cluster_observe(struct cluster *cl, struct cluster_observer *o)
{
	if (cl == NULL)
		return;
	o->next = cl->observers;
	cl->observers = o;
}

struct cluster *
cluster_of(const struct worker *w)
{
	return (w->index == ROUTE_WORKER ? w->shared->cluster : NULL);
}

const struct cluster_server *
cluster_servers(const struct cluster *cl)
{
	return (cl != NULL ? cl->members : NULL);
}

void
cluster_accept(struct cluster *cl, const struct local_adopt *a)
{
	if (cl == NULL)
		close(a->fd);
	else
		(void)route_new(cl, a, NULL);
}

void
cluster_lame_duck(struct cluster *cl)
{
	if (cl == NULL)
		return;
	cl->lame = true;
	for (const struct cluster_server *s = cl->members; s != NULL; s = s->next)
		route_send_info((struct route *)cluster_route_to(s, NULL), false);
}

void
cluster_ping(struct cluster *cl, int64_t time)
{
	struct route *r;

	if (cl == NULL)
		return;
	LIST_FOREACH(r, &cl->routes, in_cluster)
		link_ping_since(&r->link, time);
}

void
cluster_stop(struct cluster *cl)
{
	if (cl != NULL)
		close_all(cl, NULL, REASON_SHUTDOWN);
}

/* ---- reload ---- */

static bool
is_not_exported(const struct sub *s, void *exports)
{
	return (!permissions_export(exports, sub_subject(s)));
}

static void
reload_permissions(struct cluster *cl)
{
	struct permit *imports = cl->imports, *exports = cl->exports;
	struct route *r;

	if (permissions_load(cluster_options(cl), &cl->imports, &cl->exports) != 0) {
		log_error("No memory for the new cluster permissions; the old ones stay");
		return;
	}
	LIST_FOREACH(r, &cl->routes, in_cluster) {
		if (r->member == NULL) { /* it may have been sent the old ones */
			conn_close(r->link.conn, REASON_ROUTE_REMOVED);
			continue;
		}
		route_send_info(r, false);
		announce_imports(r, imports);
		link_drop_subs(&r->link, is_not_exported, cl->exports);
	}
	permit_free(imports);
	permit_free(exports);
}

static void
reload_route(struct route *r, const struct options *old)
{
	const struct options *o = cluster_options(r->cluster);
	struct conn *c = r->link.conn;

	route_set_timing(r);
	if (strcmp(o->cluster_user, old->cluster_user) != 0 ||
	    strcmp(o->cluster_password, old->cluster_password) != 0 ||
	    !tls_options_equal(o->cluster_tls, old->cluster_tls))
		route_check_login(r);
	if (o->cluster_tls != NULL && o->cluster_tls->npins != 0 &&
	    (c->flags & CONN_TLS_READY) != 0 && !tls_peer_pinned(c->tls->peer, o->cluster_tls))
		conn_close(c, REASON_TLS_HANDSHAKE);
	if (o->cluster_pool_size != old->cluster_pool_size && r->place.dedicated == NULL)
		conn_close(c, REASON_ROUTE_REMOVED);
	if (strcmp(o->cluster_compression, old->cluster_compression) == 0)
		return;
	if (r->member != NULL)
		r->compression = compression_reload(&r->link, o->cluster_compression, r->compression);
	else
		conn_close(c, REASON_CLIENT_CLOSED);
}

void
cluster_reload(struct cluster *cl, const struct settings *old)
{
	const struct options *o;
	struct route *r;

	if (cl == NULL)
		return;
	o = cluster_options(cl);
	if (o->cluster_name[0] == '\0')
		cluster_name_adopt(cluster_name(&old->o), cluster_name_is_generated(&old->o));
	else if (!str_eq(cluster_name(&old->o), str_of(o->cluster_name)))
		name_changed(cl);
	LIST_FOREACH(r, &cl->routes, in_cluster)
		reload_route(r, &old->o);
	if (strcmp(o->cluster_permissions, old->o.cluster_permissions) != 0)
		reload_permissions(cl);
	for (struct str rest = str_of(old->o.cluster_accounts), name; rest.n > 0;)
		if (!is_dedicated_in(o, name = str_cut(&rest, '\n')))
			remove_dedicated(cl, links_account(cl->links, name));
	warn_if_insecure(o);
	add_all_dedicated(cl);
	targets_configure(cl);
	urls_update(cl);
}

/* ---- monitoring ---- */

static int
list_subs(struct buf *out, const struct id_table *subs)
{
	const struct sub *s;

	for (size_t at = 0; (s = id_table_next(subs, &at)) != NULL;) {
		if (buf_addf(out, "%s " STR_FMT " " STR_FMT "\n", s->account->name,
		    STR_ARG(sub_subject(s)), STR_ARG(sub_queue(s))) != 0)
			return (-1);
	}
	return (0);
}

static int
report_one(struct route_report *to, const struct route *r, bool subs)
{
	const struct conn *c = r->link.conn;

	*to = (struct route_report){ .rid = c->cid, .port = c->port, .rtt_ns = c->rtt_ns,
		.in_msgs = c->in_msgs, .in_bytes = c->in_bytes,
		.out_msgs = c->out_msgs, .out_bytes = c->out_bytes,
		.pending = c->out.pending, .subs = c->subs.count,
		.start_wall_ns = c->start_wall_ns, .last_wall_ns = c->last_wall_ns,
		.account = r->place.dedicated != NULL ? r->place.dedicated->name : NULL,
		.compression = compression_name(compression_in_use(&r->link, r->compression)),
		.first = r == LIST_FIRST(&r->member->routes),
		.solicited = targets_reach(r->cluster, r->id, false),
		.configured = targets_reach(r->cluster, r->id, true) };
	memcpy(to->id, r->id, sizeof(to->id));
	memcpy(to->name, r->link.name, sizeof(to->name));
	conn_ip(c, to->ip);
	to->permissions = to->subscriptions = BUF_INIT(INT32_MAX);
	if (subs && list_subs(&to->subscriptions, &c->subs) != 0)
		return (-1);
	return (buf_add_str(&to->permissions, buf_str(&r->permissions)));
}

int
cluster_report(const struct cluster *cl, bool subs, struct route_report **out, uint32_t *n)
{
	const struct route *r;
	uint32_t count = 0;

	*out = NULL;
	*n = 0;
	if (cl == NULL)
		return (0);
	LIST_FOREACH(r, &cl->routes, in_cluster)
		count += r->member != NULL;
	if ((*out = calloc(count + 1, sizeof(**out))) == NULL)
		return (-1);
	*n = count;
	LIST_FOREACH(r, &cl->routes, in_cluster)
		if (r->member != NULL && report_one(&(*out)[--count], r, subs) != 0)
			return (-1);
	return (0);
}

void
cluster_report_free(struct route_report *all, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		buf_free(&all[i].permissions);
		buf_free(&all[i].subscriptions);
	}
	free(all);
}
