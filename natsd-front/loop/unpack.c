#include "config.h"

#include "natsd-front/loop/unpack.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/client/client.h"
#include "natsd-front/client/client_image.h"
#include "natsd-front/conn/login_audit.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/conn_image.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/gateway/gateway_image.h"
#include "natsd-front/import/replies.h"
#include "natsd-front/leaf/leaf_image.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/pause.h"
#include "natsd-front/loop/counters.h"
#include "natsd-front/mqtt/broker_image.h"
#include "natsd-front/mqtt/client.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/role/peer_image.h"
#include "natsd-front/role/watch.h"
#include "natsd-front/route/route_image.h"

#define NUMBER_MAX (UINT64_C(1) << 62) /* highest restored counter, so that none can wrap */

static struct worker *
worker_at(const struct unpack *u, uint32_t index, struct err *e)
{
	if (index < u->shared->nworkers)
		return (u->shared->pub[index].worker);
	err_set(e, "there is no worker %u", index);
	return (NULL);
}

/* ---- the server ---- */

/* Restores the server-wide counters after a hand-over.  Sets w->reloading, so that connection
 * limits are skipped as in a reload: the previous front has applied them already. */
static int
on_server(struct shared *sh, const struct image_server *r, struct err *e)
{
	if (r->workers != sh->nworkers)
		return (err_set(e, "it has %u workers instead of %u", r->workers, sh->nworkers));
	if (r->last_stamp > NUMBER_MAX || r->last_heard > NUMBER_MAX || r->last_event > NUMBER_MAX)
		return (err_set(e, "a number is too high"));
	if (sh->links != NULL)
		sh->links->is_inheriting = true;
	sh->stamps = r->last_stamp;
	sh->pinned_account_fails = r->pinned_account_fails;
	watches_resume(sh->watches, r->last_heard);
	sequencer_continue(sh->sequencer, r->last_event);
	for (unsigned i = 0; i < sh->nworkers; i++) {
		struct worker *w = sh->pub[i].worker;

		w->stamp = r->last_stamp;
		w->now = mono_now();
		w->reloading = true;
	}
	return (0);
}

static int
on_counter(const struct unpack *u, const struct image_counter *r, struct err *e)
{
	struct worker *w = worker_at(u, r->worker, e);

	if (w == NULL)
		return (-1);
	counter_unpack(w, r);
	return (0);
}

static void
on_rate(const struct settings *s, const struct image_rate *r)
{
	struct rate_limit *limit = rate_limits_find(&s->rates, r->of_account ? RATE_ACCOUNT : RATE_USER, r->name);

	if (limit == NULL)
		return;
	limit->paid_off_ns[RATE_MSGS] = r->msgs_paid_off.ns;
	limit->paid_off_ns[RATE_BYTES] = r->bytes_paid_off.ns;
	limit->held_us = r->held_us;
}

/* ---- connections ---- */

static int
on_client_part(struct conn *c, const struct image_record *r, struct err *e)
{
	switch ((unsigned)r->type) {
	case IMAGE_CLIENT:
		return (client_unpack(c, &r->client, e));
	case IMAGE_LOGIN:
		return (auth_unpack(c, &r->login, e));
	case IMAGE_THROTTLE:
		throttle_unpack(c, &r->throttle);
		return (0);
	case IMAGE_SUB:
		return (client_unpack_sub(c, &r->sub, e));
	case IMAGE_GRANT:
		return (grants_unpack(&c->grants, c->permit, &r->grant) == 0 ? 0 : err_set(e, "no memory"));
	default:
		return (err_set(e, "a client has none"));
	}
}

#define BY(listener) (1U << LISTENER_##listener)
#define DIALLED BY(COUNT)

static const struct heir {
	const struct conn_kind *kind;
	/* where such a connection may come from: a BY() bit for each listener that accepts it, and
	 * DIALLED if it can be outgoing */
	unsigned origins;
	/* The value of conn.listener for an outgoing connection, which no listener has accepted. */
	enum listener_id listener;
	/* sets up a connection of this kind before its other records are restored; may be NULL */
	int (*begin)(struct conn *, struct err *);
	/* restores the records that are specific to this kind */
	int (*part)(struct conn *, const struct image_record *, struct err *);
} heirs[IMAGE_KIND_MQTT + 1] = {
	[IMAGE_KIND_CLIENT] = { &client_kind, BY(CLIENT) | BY(WEBSOCKET) | BY(UNIX), .part = on_client_part },
	[IMAGE_KIND_MQTT] = { &mqtt_kind, BY(MQTT) | BY(WEBSOCKET), .part = mqtt_client_unpack },
	[IMAGE_KIND_ROUTE] = { &route_kind, BY(ROUTE) | DIALLED, LISTENER_ROUTE, route_inherit, route_unpack },
	[IMAGE_KIND_GATEWAY] = { &gateway_kind, BY(GATEWAY) | DIALLED, LISTENER_GATEWAY, gateway_inherit, gateway_unpack },
	[IMAGE_KIND_LEAF] = { &leaf_kind, BY(LEAF) | BY(WEBSOCKET) | DIALLED, LISTENER_LEAF, leaf_inherit, leaf_unpack },
};

/* Whether the connection was closed because the JWT of its user, account or operator is no longer
 * valid.  Such a link could not reconnect either, so its loss does not fail the whole hand-over. */
static bool
has_outlived_jwt(const struct conn *c)
{
	return (c->reason == REASON_MISSING_ACCOUNT || (c->reason == REASON_AUTH_FAILURE && c->jwt != NULL));
}

static int
refuse(struct unpack *u, enum reason why, bool ends_alone, struct err *e)
{
	u->refused++;
	if ((heirs[u->counted.kind].origins & DIALLED) == 0 || ends_alone)
		return (0);
	return (err_set(e, "link %llu cannot be kept: %s", (unsigned long long)u->counted.cid, reason_text(why)));
}

static int
on_conn(struct unpack *u, const struct image_conn *r, struct err *e)
{
	const struct heir *heir = &heirs[r->kind <= IMAGE_KIND_MQTT ? r->kind : 0];
	bool is_dialled = r->listener == IMAGE_DIALLED;
	enum listener_id origin = is_dialled ? LISTENER_COUNT : (enum listener_id)r->listener;
	struct local_adopt a = { .kind = heir->kind, .listener = (uint8_t)(is_dialled ? heir->listener : origin) };
	struct worker *w = worker_at(u, r->worker, e);
	int taken;

	if (w == NULL)
		return (-1);
	if (r->cid == 0 || r->cid > u->shared->last_cid || a.listener >= LISTENER_COUNT || (heir->origins & 1U << origin) == 0)
		return (err_set(e, "it is invalid"));
	u->counted = *r;
	if ((taken = u->take_socket(u->ctx, origin, &a, e)) != 1)
		return (taken == 0 ? refuse(u, REASON_WRONG_PORT, false, e) : -1);
	if ((u->conn = conn_unpack(w, a, r, e)) == NULL)
		return (-1);
	return (heir->begin != NULL ? heir->begin(u->conn, e) : 0);
}

/* Finishes restoring u->conn after its last hand-over record, and counts it as kept or refused.
 * Returns 0, or -1 on error. */
static int
finish_conn(struct unpack *u, struct err *e)
{
	struct conn *c = u->conn;

	if (conn_unpack_end(c, &u->counted, e) != 0 || (c->kind == &mqtt_kind && mqtt_client_unpack_end(c, e) != 0))
		return (-1);
	u->conn = NULL;
	if (c->state == CONN_CLOSING)
		return (refuse(u, (enum reason)c->reason, has_outlived_jwt(c), e));
	u->kept++;
	u->kept_links += conn_is_link(c);
	return (0);
}

static int
on_body(struct unpack *u, struct str bytes, struct err *e)
{
	struct blob *b;

	if (bytes.n == 0 || ARRAY_RESERVE(u->bodies, u->bodies_room, u->nbodies + 1) != 0 ||
	    (b = blob_new(u->shared->pub[0].worker->mem.blobs, bytes.n)) == NULL)
		return (err_set(e, "it is empty, or there is no memory"));
	memcpy(b->data, bytes.p, bytes.n);
	u->bodies[u->nbodies++] = (struct unpack_body){ b, bytes.n };
	return (0);
}

static int
on_share(const struct unpack *u, struct conn *c, const struct image_share *r, struct err *e)
{
	const struct unpack_body *body = r->body < u->nbodies ? &u->bodies[r->body] : NULL;

	if (body == NULL || r->n == 0 || r->at > body->n || r->n > body->n - r->at)
		return (err_set(e, "it lies outside its body"));
	return (out_refer(&c->out, &c->worker->mem, body->blob, (size_t)r->at, (size_t)r->n) == 0 ? 0 : err_set(e, "no memory"));
}

static int
on_conn_part(const struct unpack *u, struct conn *c, const struct image_record *r, struct err *e)
{
	switch ((unsigned)r->type) {
	case IMAGE_OUTPUT:
		return (out_fill(&c->out, &c->worker->mem, r->output.bytes.p, r->output.bytes.n) == 0 ? 0 : err_set(e, "no memory"));
	case IMAGE_SHARE:
		return (on_share(u, c, &r->share, e));
	case IMAGE_TLS:
		return (conn_tls_unpack(c, &r->tls, e));
	case IMAGE_TLS_DIAL:
		return (conn_tls_unpack_dial(c, &r->tls_dial, e));
	case IMAGE_CERTS:
		return (conn_tls_unpack_certs(c, &r->certs, e));
	case IMAGE_WS:
		return (conn_ws_unpack(c, &r->ws, e));
	case IMAGE_S2:
		return (conn_s2_unpack(c, &r->s2, e));
	case IMAGE_LINK:
		return (link_unpack(c, &r->link, e));
	case IMAGE_INPUT:
		return (conn_unpack_input(c, &r->input, e));
	case IMAGE_WS_INPUT:
		return (conn_ws_unpack_input(c, &r->ws_input, e));
	default:
		return (heirs[u->counted.kind].part(c, r, e));
	}
}

/* ---- natsd-js and natsd-raft ---- */

static int
on_peer(struct unpack *u, const struct image_peer *r, struct err *e)
{
	struct worker *w = worker_at(u, r->worker, e);
	int role = peer_index(r->role), rc;

	if (w == NULL || role < 0)
		return (err_set(e, "it is invalid"));
	u->peer = NULL;
	if (!peer_is_in_image(&u->rings[w->index][role], r))
		return (0);
	rc = peer_unpack(w, &u->rings[w->index][role], r, e);
	u->rings[w->index][role] = (struct local_peer_rings){ .to = NULL };
	u->peer = w->peers[role];
	return (rc);
}

/* Whether that program is running.  Saved subscriptions of one that is not are ignored, since
 * nothing would ever remove them. */
static bool
runs(const struct unpack *u, uint32_t role)
{
	return (peer_index(role) >= 0 && u->rings[0][peer_index(role)].to != NULL);
}

/* ---- all records ---- */

static int
on_whole(struct unpack *u, const struct image_record *r, struct err *e)
{
	struct shared *sh = u->shared;

	switch ((unsigned)r->type) {
	case IMAGE_SERVER:
		return (on_server(sh, &r->server, e));
	case IMAGE_COUNTER:
		return (on_counter(u, &r->counter, e));
	case IMAGE_RATE:
		on_rate(sh->pub[0].worker->settings, &r->rate);
		return (0);
	case IMAGE_CLUSTER:
	case IMAGE_TARGET:
		return (cluster_unpack(sh->cluster, r, e));
	case IMAGE_NEIGHBOUR:
		return (gateways_unpack(sh->gateways, &r->neighbour, e));
	case IMAGE_MQTT:
		return (mqtt_unpack(sh, &u->tenant, r, e));
	case IMAGE_CONN:
		return (on_conn(u, &r->conn, e));
	case IMAGE_REPLY_PATH:
		return (reply_paths_unpack(sh, &r->reply_path, e));
	case IMAGE_CENSUS:
	case IMAGE_REPORT:
		return (server_reports_unpack(sh->census, r, e));
	/* Interest that the old front had announced to other servers.  It is skipped if this front
	 * has no links, as when a reload has removed the last leaf remote. */
	case IMAGE_ANNOUNCED:
		return (sh->links != NULL ? interest_set_unpack(sh->links, &r->announced, e) : 0);
	case IMAGE_REPLY:
		return (replies_unpack(sh, &r->reply, e));
	case IMAGE_INTEREST:
		return (runs(u, r->interest.role) ? peer_unpack_interest(sh, &r->interest, e) : 0);
	case IMAGE_WATCH:
		return (runs(u, ROLE_JS) ? peer_unpack_watch(sh, &r->watch, e) : 0);
	case IMAGE_PEER:
		return (on_peer(u, &r->peer, e));
	case IMAGE_END:
		return (r->end.conns == u->kept + u->refused ? 0 : err_set(e, "connections are missing"));
	default:
		return (err_set(e, "this server has no use for it"));
	}
}

static int
on_record(struct unpack *u, const struct image_record *r, struct err *e)
{
	if (r->type == IMAGE_BODY)
		return (on_body(u, r->body.bytes, e));
	if (image_owner(r->type) == IMAGE_CONN)
		return (u->conn == NULL || u->conn->state == CONN_CLOSING ? 0 : on_conn_part(u, u->conn, r, e));
	if (image_owner(r->type) == IMAGE_MQTT)
		return (mqtt_unpack(u->shared, &u->tenant, r, e));
	if (image_owner(r->type) == IMAGE_PEER)
		return (u->peer == NULL ? 0 : peer_unpack_part(u->peer, r, e));
	return (u->conn != NULL && finish_conn(u, e) != 0 ? -1 : on_whole(u, r, e));
}

int
unpack_record(struct unpack *u, const struct image_record *r, struct err *e)
{
	return (on_record(u, r, e) == 0 ? 0 : err_wrap(e, "%s", image_name(r->type)));
}

static void
begin_all(const struct slots *conns)
{
	for (uint32_t i = 0; i < conns->size; i++) {
		struct conn *c = slots_at(conns, i);

		if (c == NULL)
			continue;
		conn_inherited_begin(c);
		if (c->link != NULL && c->state != CONN_CLOSING)
			link_pause_end(c->link);
	}
}

static void
serve(struct worker *w)
{
	w->now = mono_now();
	w->reloading = false;
	mqtt_continue(w);
	begin_all(&w->server_conns);
	begin_all(&w->conns);
	login_audit_begin(w);
}

void
unpack_serve(struct unpack *u)
{
	for (uint32_t i = 0; i < u->nbodies; i++)
		blob_drop(u->shared->pub[0].worker->mem.blobs, u->bodies[i].blob);
	free(u->bodies);
	if (u->conn != NULL) /* unpacking failed in the middle of this connection */
		conn_close(u->conn, REASON_READ_ERROR);
	if (u->shared->links != NULL)
		interest_set_serve(u->shared->links);
	gateways_serve(u->shared->gateways);
	for (unsigned i = 0; i < u->shared->nworkers; i++)
		serve(u->shared->pub[i].worker);
	watches_review(u->shared->pub[0].worker);
}
