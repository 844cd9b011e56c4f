/* Routes for monitoring.  ROUTE_WORKER lists them all, and each worker adds the traffic of its own. */
#include "config.h"

#include <stdlib.h>

#include "natsd-front/route/route.h"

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
report_traffic(struct route_report *to, const struct route *r, bool subs)
{
	const struct conn *c = route_conn(r);

	*to = (struct route_report){ .rid = c->cid, .port = c->port, .rtt_ns = c->rtt_ns,
		.in_msgs = c->in_msgs, .in_bytes = c->in_bytes,
		.out_msgs = c->out_msgs, .out_bytes = c->out_bytes,
		.pending = c->out.pending, .subs = c->subs.count,
		.start_wall_ns = c->start_wall_ns, .last_wall_ns = c->last_wall_ns,
		.account = route_facts(r)->place.dedicated != NULL ? route_facts(r)->place.dedicated->name : NULL,
		.compression = compression_name(compression_in_use(route_link(r), route_own(r)->compression)),
		.subscriptions = BUF_INIT(INT32_MAX) };
	memcpy(to->id, route_facts(r)->id, sizeof(to->id));
	memcpy(to->name, route_link(r)->name, sizeof(to->name));
	conn_ip(c, to->ip);
	return (subs ? list_subs(&to->subscriptions, &c->subs) : 0);
}

static int
report_own(struct worker *w, bool subs, struct route_report *out, uint32_t *n)
{
	const struct route *r;

	for (uint32_t at = 0; (r = route_next_of(w, &at)) != NULL;)
		if (route_facts(r)->member != NULL && report_traffic(&out[(*n)++], r, subs) != 0)
			return (-1);
	return (0);
}

static int
report_one(struct route_report *to, const struct route *r, bool subs)
{
	if (route_is_served_by(r, r->cluster->w) && report_traffic(to, r, subs) != 0)
		return (-1);
	to->rid = route_facts(r)->rid;
	to->solicited = targets_reach(r->cluster, route_facts(r)->id, false);
	to->configured = targets_reach(r->cluster, route_facts(r)->id, true);
	to->permissions = BUF_INIT(INT32_MAX);
	return (buf_add_str(&to->permissions, buf_str(&route_control(r)->permissions)));
}

static int
report_all(const struct cluster *cl, bool subs, struct route_report *out, uint32_t *n)
{
	const struct route *r;

	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		if (route_facts(r)->member != NULL && !route_has(r, POST_CLOSED) &&
		    report_one(&out[(*n)++], r, subs) != 0)
			return (-1);
	return (0);
}

int
cluster_report(struct worker *w, bool subs, struct route_report **out, uint32_t *n)
{
	const struct cluster *cl = w->shared->cluster;

	*out = NULL;
	*n = 0;
	if (cl == NULL)
		return (0);
	if ((*out = calloc((w == cl->w ? cluster_count_routes(cl) : w->server_conns.used) + 1, sizeof(**out))) == NULL)
		return (-1);
	return (w == cl->w ? report_all(cl, subs, *out, n) : report_own(w, subs, *out, n));
}

void
cluster_report_add(struct route_report *all, uint32_t n, struct route_report *part, uint32_t npart)
{
	for (struct route_report *from = part; npart-- > 0; from++)
		for (uint32_t i = 0; i < n; i++) {
			struct route_report *to = &all[i];

			if (to->rid != from->rid)
				continue;
			from->solicited = to->solicited;
			from->configured = to->configured;
			from->permissions = to->permissions;
			*to = *from;
			from->permissions = from->subscriptions = BUF_INIT(0);
		}
}

static int
by_rid(const void *a, const void *b)
{
	uint64_t x = ((const struct route_report *)a)->rid, y = ((const struct route_report *)b)->rid;

	return ((x > y) - (x < y));
}

uint32_t
cluster_report_finish(struct route_report *all, uint32_t n)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < n; i++) {
		if (all[i].compression == NULL) { /* no worker has reported its traffic */
			buf_free(&all[i].permissions);
			continue;
		}
		all[i].first = true;
		for (uint32_t k = 0; k < kept; k++)
			all[i].first &= strcmp(all[k].id, all[i].id) != 0;
		all[kept++] = all[i];
	}
	if (kept > 1)
		qsort(all, kept, sizeof(*all), by_rid);
	return (kept);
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

/* Adds a server to `gaps`, the list of those to which routes are missing, unless its id is listed
 * already: several URLs may lead to one server. */
static int
add_gap(struct buf *gaps, const char *where, const char *id)
{
	const struct route_gap *all = (const void *)gaps->data;
	struct route_gap gap = { .where = "" };

	for (size_t i = 0; id[0] != '\0' && i < gaps->len / sizeof(gap); i++)
		if (strcmp(all[i].id, id) == 0)
			return (0);
	str_terminate(gap.where, sizeof(gap.where), str_of(where));
	str_terminate(gap.id, sizeof(gap.id), str_of(id));
	return (buf_add(gaps, &gap, sizeof(gap)));
}

/*
 * Lists the servers to which routes are missing.  A lost server is reported only if its URL is
 * configured.  One that was only discovered may have left for good.
 */
int
cluster_gaps(const struct cluster *cl, struct buf *gaps)
{
	char address[LINK_ADDRESS_MAX];
	struct route_place place;
	const struct target *t;

	if (cl == NULL)
		return (0);
	LIST_FOREACH(t, &cluster_control(cl)->targets, entry) {
		const char *id = t->configured && !t->removed ? target_lost_server(t) : NULL;

		if (id != NULL && add_gap(gaps, link_url_address(address, &t->url), id) != 0)
			return (-1);
	}
	for (const struct cluster_server *s = cluster_servers(cl); s != NULL; s = s->next)
		if (member_lacks((const struct member *)s, 0, &place) && add_gap(gaps, s->name, s->id) != 0)
			return (-1);
	return (0);
}

uint32_t
cluster_outlets(struct worker *w)
{
	const struct route *r;
	uint32_t n = 0;

	for (uint32_t at = 0; (r = route_next_of(w, &at)) != NULL;)
		n += route_link(r)->outlet != NULL;
	return (n);
}
