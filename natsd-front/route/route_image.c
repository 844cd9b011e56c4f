#include "config.h"

#include "natsd-front/route/route_image.h"

#include <errno.h>

#include "natsd-front/base/cluster_name.h"
#include "natsd-front/route/route.h"

#define INFO_BYTES_USUAL 2048

/* ---- the cluster's state in a hand-over ---- */

uint32_t
cluster_count_routes(const struct cluster *cl)
{
	const struct route *r;
	uint32_t n = 0;

	if (cl != NULL)
		LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
			n += route_facts(r)->member != NULL && !route_has(r, POST_CLOSED);
	return (n);
}

void
cluster_pack(const struct cluster *cl, struct image_out *out)
{
	struct buf names = BUF_INIT(INT32_MAX);
	const struct account *a;

	if (cl == NULL)
		return;
	for (size_t at = 0; (a = id_table_next(&cluster_roster(cl)->dedicated, &at)) != NULL;)
		if (buf_addf(&names, "%s\n", a->name) != 0)
			out->error = ENOMEM;
	image_put_cluster(out, &(struct image_cluster){ .name = cluster_name(cluster_options(cl)),
	    .is_generated = cluster_name_is_generated(cluster_options(cl)), .dedicated = buf_str(&names) });
	buf_free(&names);
	targets_pack(cl, out);
}

/*
 * Restores what the configuration does not give: other servers may have named the cluster, and
 * asked for dedicated routes.
 */
int
cluster_unpack(struct cluster *cl, const struct image_record *r, struct err *e)
{
	if (cl == NULL)
		return (err_set(e, "this server has no cluster"));
	if (r->type == IMAGE_TARGET)
		return (targets_unpack(cl, &r->target, e));
	if (cluster_options(cl)->cluster_name[0] == '\0') {
		if (r->cluster.name.n == 0 || !route_is_cluster_name(r->cluster.name))
			return (err_set(e, "its name is invalid"));
		cluster_name_adopt(r->cluster.name, r->cluster.is_generated);
		log_info("Cluster name updated to " STR_FMT, STR_ARG(r->cluster.name));
	}
	for (struct str rest = r->cluster.dedicated; rest.n > 0;) {
		struct str name = str_cut(&rest, '\n');

		if (name.n == 0 || route_account_for_interest(cl->w, name) == NULL || cluster_dedicate(cl, name) == NULL)
			return (err_set(e, "a dedicated account is unknown"));
	}
	return (0);
}

/* ---- saving a route for a hand-over ---- */

static void
write_info(struct json_out *j, const struct route *r)
{
	const struct member *m = route_facts(r)->member;

	json_kstr(j, "server_id", str_of(route_facts(r)->id));
	json_kstr(j, "server_name", str_of(m->server.name));
	json_kstr_oe(j, "gateway_url", str_of(m->server.gateway_url));
	json_key(j, "leafnode_urls");
	json_array_begin(j);
	json_str(j, str_of(m->server.leaf_url));
	json_array_end(j);
	urls_write_member(m, j);
	json_kbool(j, "ln", route_facts(r)->reads_unnamed);
	json_kbool(j, "lnoc", route_facts(r)->reads_origins);
	json_kbool(j, "lnocu", route_facts(r)->reads_origin_in_unsub);
	json_ki64(j, "route_pool_size", member_roster(m)->pool_size);
	json_ki64(j, "route_pool_idx", route_facts(r)->place.slot);
	if (route_facts(r)->place.dedicated != NULL)
		json_kstr(j, "route_account", str_of(route_facts(r)->place.dedicated->name));
	cluster_write_permissions(j, buf_str(&route_control(r)->permissions));
}

static void
pack_greeting(const struct route *r, struct image_out *out)
{
	struct link_line line;
	struct str info;

	write_info(link_line_begin(&line), r);
	if ((info = link_line_end(&line)).n == 0)
		out->error = ENOMEM;
	image_put_route(out, &(struct image_route){ .info = info, .connect = buf_str(&route_own(r)->connect),
	    .target = route_control(r)->target != NULL ? route_control(r)->target->number : 0,
	    .compression = (uint8_t)route_own(r)->compression,
	    .first_worker = member_control(route_facts(r)->member)->first_worker });
	buf_free(&line.text);
}

/*
 * Saves a route for a hand-over.  With out->fd == -1, only measures the size of the saved state,
 * while the workers still run.  Only ROUTE_WORKER may then read the data from the route's
 * handshake, so other workers estimate its size.
 */
void
route_pack(const struct conn *c, struct image_out *out)
{
	link_pack(c, IMAGE_KIND_ROUTE, out);
	if (out->fd == -1 && c->worker->index != ROUTE_WORKER)
		out->bytes += INFO_BYTES_USUAL;
	else
		pack_greeting((const struct route *)c->link, out);
	link_pack_subs(c, out);
	conn_pack_input(c, out);
}

/* ---- restoring a route after a hand-over ---- */

static int
take_origin(struct route *r, const struct image_route *record, struct err *e)
{
	if ((route_conn(r)->flags & CONN_DIALLED) != 0) {
		if ((route_control(r)->target = targets_inherited(r->cluster, record->target)) == NULL)
			return (err_set(e, "this server does not dial its address"));
		route_control(r)->target->routes++;
		link_url_address(route_facts_to_set(r)->dialled, &route_control(r)->target->url);
		return (0);
	}
	if (record->connect.n == 0 || buf_add_str(&route_own(r)->connect, record->connect) != 0)
		return (err_set(e, "it lacks its CONNECT, or there is no memory"));
	route_check_login(r);
	return (0);
}

static int
take_info(struct route *r, const struct link_info *info, unsigned first_worker, struct err *e)
{
	str_terminate(route_facts_to_set(r)->id, sizeof(route_facts(r)->id), info->server_id);
	route_facts_to_set(r)->reads_unnamed = info->ln;
	route_facts_to_set(r)->reads_origins = info->lnoc;
	route_facts_to_set(r)->reads_origin_in_unsub = info->lnocu;
	route_control(r)->negotiated = route_control(r)->info_sent = route_own(r)->has_answered = true;
	permissions_print(&route_control(r)->permissions, info);
	if (info->server_id.n == 0 || !str_eq(str_of(route_facts(r)->id), info->server_id) ||
	    strcmp(route_facts(r)->id, route_options(r)->server_id) == 0 ||
	    permissions_compile(info->export, false, &route_control(r)->exports) != 0)
		return (err_set(e, "its INFO is invalid"));
	return (member_inherit(r, info, first_worker, e));
}

static int
unpack_greeting(struct route *r, const struct image_route *record, struct err *e)
{
	struct conn *c = route_conn(r);
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct link_info info;
	int rc;

	if (record->compression > COMPRESSION_AUTO || (record->compression >= COMPRESSION_UNCOMPRESSED) != (c->s2 != NULL))
		return (err_set(e, "it does not fit its connection"));
	route_own(r)->compression = (enum compression)record->compression;
	if (take_origin(r, record, e) != 0)
		return (-1);
	if (c->state == CONN_CLOSING || !link_inherited_open(route_link(r)))
		return (0);
	rc = link_parse_info(record->info, &info, &arena, why) == 0 ? take_info(r, &info, record->first_worker, e) : err_set(e, "%s", why);
	arena_free(&arena);
	return (rc);
}

int
route_unpack(struct conn *c, const struct image_record *record, struct err *e)
{
	struct route *r = (struct route *)c->link;
	struct link_sub line;

	if (record->type == IMAGE_ROUTE)
		return (unpack_greeting(r, &record->route, e));
	if (record->type != IMAGE_REMOTE_SUB)
		return (err_set(e, "a route has none"));
	if (link_unpack_sub(route_link(r), &record->remote_sub,
	    LINK_ORIGIN | (route_facts(r)->place.dedicated == NULL ? LINK_ACCOUNT : 0U), &line, e) != 0)
		return (-1);
	line.any_origin = line.origin.n != 0 && !route_facts(r)->reads_origin_in_unsub;
	route_take_sub(r, &line);
	return (0);
}
