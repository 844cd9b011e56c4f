#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/crypto/name_hash.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/route/route.h"

#define GENERATED_LENGTH 22

struct str
cluster_random_text(struct cluster *cl, char *out, size_t n)
{
	for (size_t i = 0; i < n; i++)
		out[i] = NAME_HASH_DIGITS[worker_random(cl->w, sizeof(NAME_HASH_DIGITS) - 1)];
	return ((struct str){ out, n });
}

static void
name_changed(struct cluster *cl)
{
	log_info("Cluster name updated to %s", cluster_name(cluster_options(cl)).p);
	for (const struct cluster_observer *o = cluster_control(cl)->observers; o != NULL; o = o->next)
		if (o->renamed != NULL)
			o->renamed(o->ctx);
}

void
cluster_rename(struct route *by, struct str name, bool generated)
{
	struct route *r;

	cluster_name_adopt(name, generated);
	route_control(by)->renamed = true;
	LIST_FOREACH(r, &cluster_roster(by->cluster)->routes, in_cluster)
		if (r != by)
			route_close(r, r->cluster->w, REASON_CLUSTER_NAME);
	name_changed(by->cluster);
}

/* ---- dedicated accounts: those with a route of their own ---- */

struct account *
cluster_dedicate(struct cluster *cl, struct str name)
{
	struct account *a = links_account_for_interest(cl->w, name);

	links_lock(cl->links);
	if (a != NULL && id_table_put(&cluster_roster_to_change(cl)->dedicated, a->id, a) != 0)
		a = NULL;
	links_unlock(cl->links);
	return (a);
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
	size_t before = cluster_roster(cl)->dedicated.count;
	char text[GENERATED_LENGTH];

	if (cluster_dedicate(cl, name) == NULL)
		log_error("Unable to lookup account \"" STR_FMT "\" for its route", STR_ARG(name));
	for (const struct cluster_server *s = cluster_roster(cl)->members; s != NULL; s = s->next)
		if (cluster_roster(cl)->dedicated.count != before &&
		    member_roster((const struct member *)s)->pool_size != 0)
			route_send_dedication(member_any_route((const struct member *)s), name,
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
	links_lock(cl->links);
	id_table_remove(&cluster_roster_to_change(cl)->dedicated, a->id);
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		if (route_facts(r)->place.dedicated == a)
			route_close(r, cl->w, REASON_ROUTE_REMOVED);
		else if (route_facts(r)->member != NULL)
			announce_account(r, a);
	links_unlock(cl->links);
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
	struct cluster_permits *permits = cl != NULL ? permissions_load(o) : NULL;
	char name[GENERATED_LENGTH];

	if (permits == NULL) {
		err_set(e, "no memory for routes");
		free(cl);
		return (NULL);
	}
	cl->w = w;
	cl->permits = permits;
	cl->links = w->shared->links;
	cluster_roster_to_change(cl)->pool_size = o->cluster_pool_size;
	cluster_control(cl)->next_worker = ROUTE_WORKER + 1;
	cl->interest = (struct interest_observer){ .changed = announce_change, .collect = route_collect, .ctx = cl,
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

/*
 * Frees the routes and servers that are left at shutdown: a route may have ended, or been sent to
 * another worker, after the last turn of the worker that would have cleaned it up.
 */
static void
free_routes(struct cluster *cl)
{
	for (struct route *r = LIST_FIRST(&cluster_roster(cl)->routes), *next; r != NULL; r = next) {
		next = LIST_NEXT(r, in_cluster);
		route_free(r);
	}
	for (struct cluster_server *s = cluster_roster(cl)->members, *next; s != NULL; s = next) {
		next = s->next;
		member_free((struct member *)s);
	}
}

void
cluster_free(struct cluster *cl)
{
	if (cl == NULL)
		return;
	free_routes(cl);
	targets_free(cl);
	permissions_free(&cl->permits->retire);
	id_table_free(&cluster_control(cl)->by_hash);
	id_table_free(&cluster_roster_to_change(cl)->dedicated);
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		buf_free(&cl->unchecked_urls.lists[i]);
	pthread_mutex_destroy(&cl->urls_lock);
	free(cl);
}

void
cluster_observe(struct cluster *cl, struct cluster_observer *o)
{
	if (cl == NULL)
		return;
	o->next = cluster_control(cl)->observers;
	cluster_control(cl)->observers = o;
}

struct cluster *
cluster_of(const struct worker *w)
{
	return (w->index == ROUTE_WORKER ? w->shared->cluster : NULL);
}

const struct cluster_server *
cluster_servers(const struct cluster *cl)
{
	return (cl != NULL ? cluster_roster(cl)->members : NULL);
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
	cluster_control(cl)->lame = true;
	for (const struct cluster_server *s = cluster_roster(cl)->members; s != NULL; s = s->next)
		route_send_info(member_any_route((const struct member *)s), false);
}

void
cluster_ping(struct cluster *cl, int64_t time)
{
	struct route *r;

	if (cl == NULL)
		return;
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		route_ping_since(r, time);
}

void
cluster_report_subs(struct cluster *cl)
{
	struct route *r;

	if (cl == NULL)
		return;
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		route_post(r, cl->w, POST_REVIEW);
}

void
cluster_send_info(const struct cluster_server *s, struct link_line *line)
{
	route_send_line(member_any_route((const struct member *)s), line);
}

void
cluster_stop(struct worker *w)
{
	struct route *r;

	for (uint32_t at = 0; (r = route_next_of(w, &at)) != NULL;)
		conn_close(route_conn(r), REASON_SHUTDOWN);
}

/* ---- reload ---- */

static void
reload_permissions(struct cluster *cl)
{
	struct cluster_permits *old = cl->permits, *fresh = permissions_load(cluster_options(cl));
	struct route *r;

	if (fresh == NULL) {
		log_error("No memory for the new cluster permissions; the old ones stay");
		return;
	}
	links_lock(cl->links);
	cl->permits = fresh;
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster) {
		/* A route that is still in its handshake may have been sent the old permissions. */
		if (route_facts(r)->member == NULL) {
			route_close(r, cl->w, REASON_ROUTE_REMOVED);
			continue;
		}
		route_send_info(r, false);
		announce_imports(r, old->imports);
		route_post(r, cl->w, POST_REVIEW);
	}
	links_unlock(cl->links);
	qsbr_retire(cl->w->shared->qsbr, &old->retire, permissions_free);
}

static void
reload_pool(struct cluster *cl)
{
	struct route *r;

	links_lock(cl->links);
	cluster_roster_to_change(cl)->pool_size = cluster_options(cl)->cluster_pool_size;
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		if (route_facts(r)->place.dedicated == NULL)
			route_close(r, cl->w, REASON_ROUTE_REMOVED);
	links_unlock(cl->links);
}

static void
reload_cluster(struct cluster *cl, const struct settings *old)
{
	const struct options *o = cluster_options(cl);

	if (o->cluster_name[0] == '\0')
		cluster_name_adopt(cluster_name(&old->o), cluster_name_is_generated(&old->o));
	else if (!str_eq(cluster_name(&old->o), str_of(o->cluster_name)))
		name_changed(cl);
	if (o->cluster_pool_size != cluster_roster(cl)->pool_size)
		reload_pool(cl);
	if (strcmp(o->cluster_permissions, old->o.cluster_permissions) != 0)
		reload_permissions(cl);
	for (struct str rest = str_of(old->o.cluster_accounts), name; rest.n > 0;)
		if (!is_dedicated_in(o, name = str_cut(&rest, '\n')))
			remove_dedicated(cl, links_account(cl->w, name));
	warn_if_insecure(o);
	add_all_dedicated(cl);
	targets_configure(cl);
	urls_update(cl);
}

void
cluster_reload(struct worker *w, const struct settings *old)
{
	struct route *r;

	for (uint32_t at = 0; (r = route_next_of(w, &at)) != NULL;)
		route_reload(r, &old->o);
	if (cluster_of(w) != NULL)
		reload_cluster(cluster_of(w), old);
}
