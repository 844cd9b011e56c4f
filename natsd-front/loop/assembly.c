#include "config.h"

#include <sys/random.h>

#include <event2/event.h>
#include <stdlib.h>

#include "natsd-front/auth/permit_cache.h"
#include "natsd-front/conn/login_audit.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/pending_links.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/import/crossing.h"
#include "natsd-front/import/import.h"
#include "natsd-front/import/replies.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/link/links.h"
#include "natsd-front/loop/assembly.h"
#include "natsd-front/loop/causal_order.h"
#include "natsd-front/loop/turn.h"
#include "natsd-front/monitor/problem/problem_log.h"
#include "natsd-front/monitor/closed.h"
#include "natsd-front/monitor/snapshot.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/request/request.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/role/early.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/role/watch.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/request/callout.h"
#include "natsd-front/mqtt/mqtt.h"
#include "natsd-front/mqtt/siblings.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/request/conns_event.h"

#define CONNS_PER_SLAB 16

static const struct sub_ops sub_ops[SUB_KINDS] = {
	[SUB_ROLE] = { .take = peer_take_msg, .must_wait = peer_must_wait },
	[SUB_OWN] = { .take = request_take },
	[SUB_REMOTE] = { .take = deliver_remote_take },
	[SUB_IMPORT] = { .take = import_take, .must_wait = import_must_wait,
	    .has_interest = import_has_interest },
};

static void
record_closed(struct conn *c)
{
	closed_ring_add(c->worker->shared->closed, c, wall_now().ns);
}

/*
 * Called when a subject gains or loses subscribers.  A server that joins subscribes to the STATSZ
 * events of the others.  It needs their statistics at once, so ours are published when that
 * subscription appears.
 */
static void
interest_changed(struct worker *w, struct account *a, struct str subject, bool added)
{
	import_interest_changed(w, a, subject, added);
	if (added && a->id == ACCOUNT_SYSTEM && str_eq(subject, STR("$SYS.SERVER.*.STATSZ")))
		request_announce(w);
}

/* The link on which to send a reply whose subject has a gateway's prefix: the route to the server
 * that the prefix names, or else the gateway to its cluster.  OUTLET_NONE: there is neither. */
static struct outlet
outlet_towards(struct worker *w, const struct account *a, const char *prefix)
{
	struct outlet route = cluster_outlet_to(cluster_of(w), prefix + REPLY_SERVER_AT, a);
	const struct shared *sh = w->shared;

	if (route.handle.life != 0)
		return (route);
	return (sh->gateways != NULL ? sh->links->gateway_hooks->outlet(w, prefix) : OUTLET_NONE);
}

static bool
follow_prefix(struct worker *w, struct account *a, const struct msg *m)
{
	return (w->shared->links->gateway_hooks->deliver(w, a, m));
}

static void
ping_routes(struct worker *w, int64_t time)
{
	cluster_ping(cluster_of(w), time);
}

static const struct worker_hooks hooks = {
	.enter = turn_enter,
	.drain = order_input,
	.cross = crossing_begin,
	.interest_changed = interest_changed,
	.callout = callout_start,
	.conns_changed = conns_event_due,
	.tracked_request = latency_note_request,
	.outlet_towards = outlet_towards,
	.follow_prefix = follow_prefix,
	.ping_routes = ping_routes,
	.confirm_withdrawal = cluster_confirm_withdrawal,
	.conn_closed = record_closed,
	.role_status = snapshot_status,
	.role_ended = snapshot_role_ended,
	.delivery_denied = peer_tell_denial,
	.mqtt_imported = mqtt_imported,
	.task_done = snapshot_task_done,
	.mqtt_kind = &mqtt_kind,
	.leaf_kind = &leaf_kind,
};

struct shared *
assembly_shared_new(unsigned nworkers, uint64_t natsd_life, uint32_t max_closed)
{
	struct shared *sh = shared_new(nworkers, natsd_life);

	if (sh == NULL)
		return (NULL);
	sh->sub_ops = sub_ops;
	sh->token_base = (uint64_t)mono_now().ns;
	sh->closed = closed_ring_new(max_closed);
	sh->interest = interest_new();
	sh->watches = watches_new();
	sh->sequencer = sequencer_new(&sh->pub[ROUTE_WORKER].bell);
	sh->replies = replies_new(nworkers);
	sh->pending_links = pending_links_new();
	sh->mqtt_siblings = mqtt_siblings_new(nworkers);
	if (sh->closed == NULL || sh->interest == NULL || sh->watches == NULL ||
	    sh->sequencer == NULL || sh->replies == NULL || sh->mqtt_siblings == NULL || sh->pending_links == NULL) {
		assembly_shared_free(sh);
		return (NULL);
	}
	return (sh);
}

void
assembly_shared_free(struct shared *sh)
{
	if (sh == NULL)
		return;
	if (sh->interest != NULL)
		interest_free(sh->interest, sh);
	sub_log_free(sh->sub_log);
	replies_free(sh->replies, sh->nworkers);
	pending_links_free(sh->pending_links);
	mqtt_siblings_free(sh->mqtt_siblings);
	sequencer_free(sh->sequencer);
	watches_free(sh->watches);
	closed_ring_free(sh->closed);
	shared_free(sh);
}

static int
worker_memory(struct worker *w)
{
	const struct settings *s = w->settings;

	w->links = calloc(w->shared->nworkers, sizeof(*w->links));
	w->inbound = calloc(w->shared->nworkers, sizeof(struct ring *));
	w->conn_pool = pool_new(sizeof(struct conn), CONNS_PER_SLAB, 0);
	w->cache = trie_cache_new(s->o.no_sublist_cache ? 0 : TRIE_CACHE_ENTRIES);
	w->wheel = wheel_new(mono_now());
	w->fan = fan_new(w->shared->nworkers);
	w->permits = permit_cache_new();
	if (w->links == NULL || w->conn_pool == NULL || w->cache == NULL || w->wheel == NULL ||
	    w->fan == NULL || w->permits == NULL || w->inbound == NULL ||
	    conn_io_init(&w->io) != 0)
		return (-1);
	if (options_operator_mode(&s->o) &&
	    (w->claimed_imports = calloc(ACCOUNTS_MAX, sizeof(struct imports *))) == NULL)
		return (-1);
	return (out_mem_init(&w->mem));
}

struct worker *
assembly_worker_new(struct shared *sh, unsigned index, const struct settings *s, struct err *e)
{
	struct worker *w = calloc(1, sizeof(*w));

	if (w == NULL) {
		err_set(e, "no memory for worker %u", index);
		return (NULL);
	}
	w->index = index;
	w->hooks = &hooks;
	w->shared = sh;
	sh->pub[index].worker = w;
	w->settings = s;
	w->conns = w->server_conns = w->subs = SLOTS_INIT;
	w->second = w->now = mono_now();
	w->wall_offset_ns = wall_now().ns - w->now.ns;
	w->crossings = w->request_info = w->headers = BUF_INIT(INT32_MAX);
	w->role_epoch = 1;
	while (w->random == 0)
		if (getrandom(&w->random, sizeof(w->random), 0) != sizeof(w->random))
			w->random = (uint64_t)w->now.ns;
	if (worker_memory(w) != 0 || turn_make_events(w) != 0) {
		err_set(e, "no memory or event loop for worker %u", index);
		assembly_worker_free(w);
		return (NULL);
	}
	return (w);
}

static void
free_conns(struct worker *w)
{
	struct conn_list *rest[] = { &w->closing, &w->lingering };
	unsigned i;

	for (i = 0; i < sizeof(rest) / sizeof(rest[0]); i++)
		while (rest[i]->head != NULL)
			conn_free(rest[i]->head);
}

/* Frees the messages that other workers sent after this worker's last turn. */
static void
discard_unread(struct ring *r)
{
	struct ring_rec rec;

	while (r != NULL && ring_peek(r, &rec) == 1) {
		deliver_discard(&rec);
		ring_next(r, &rec);
	}
}

static void
discard_unsent(void *unused, const struct ring_rec *rec)
{
	(void)unused;
	deliver_discard(rec);
}

void
assembly_worker_free(struct worker *w)
{
	unsigned i;

	if (w == NULL)
		return;
	free_conns(w);
	early_free(w->early);
	login_audit_free(w->audit);
	for (i = 0; w->links != NULL && i < w->shared->nworkers; i++) {
		discard_unread(w->links[i].from);
		if (w->links[i].to != NULL)
			ring_out_each_listed(w->links[i].to, discard_unsent, NULL);
		link_free(&w->links[i]);
	}
	link_free(&w->main);
	for (i = 0; i < PEER_COUNT; i++)
		peer_free(w->peers[i]);
	if (w->bell_event != NULL)
		event_free(w->bell_event);
	if (w->tick_event != NULL)
		event_free(w->tick_event);
	if (w->base != NULL)
		event_base_free(w->base);
	out_mem_free(&w->mem);
	if (w->conn_pool != NULL)
		pool_free(w->conn_pool);
	trie_cache_free(w->cache);
	wheel_free(w->wheel);
	free(w->holds);
	fan_free(w->fan, w->shared->nworkers);
	permit_cache_free(w->permits);
	latency_table_free(w->latencies);
	msg_trace_discard(w);
	own_msg_discard(w);
	reply_paths_free(w);
	slots_free(&w->conns);
	slots_free(&w->server_conns);
	slots_free(&w->subs);
	free(w->tallies.at);
	free(w->links);
	free(w->claimed_imports);
	free(w->inbound);
	buf_free(&w->crossings);
	buf_free(&w->request_info);
	buf_free(&w->headers);
	free(w->scratch);
	free(w->mapped);
	conn_io_free(&w->io);
	conn_ws_room_free(w->ws_room);
	free(w);
}

int
assembly_links_new(struct worker *w, struct err *e)
{
	const struct options *o = &w->settings->o;
	struct shared *sh = w->shared;

	if (!options_have_links(o))
		return (0);
	sh->links = links_new(w, e);
	if (sh->links == NULL)
		return (-1);
	interest_swap_imports(w, NULL, NULL, w->settings->imports);
	if (o->cluster_port != 0 && (sh->cluster = cluster_new(w, e)) == NULL)
		return (-1);
	if (o->gateway_port != 0 && (sh->gateways = gateways_new(sh->links, e)) == NULL)
		return (-1);
	sh->leaves = o->leaf.given ? leaves_new(w, e) : NULL;
	return (o->leaf.given && sh->leaves == NULL ? -1 : 0);
}

void
assembly_links_free(struct shared *sh)
{
	leaves_free(sh->leaves);
	gateways_free(sh->gateways);
	cluster_free(sh->cluster);
	server_reports_free(sh->census);
	conns_events_free(sh->conns_events);
	problem_log_free(sh->problem_log);
	links_free(sh->links);
}
