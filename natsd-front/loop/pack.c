#include "config.h"

#include "natsd-front/loop/pack.h"

#include <errno.h>

#include "common/base/array.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/conn_image.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/gateway/gateway_image.h"
#include "natsd-front/import/replies.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/loop/counters.h"
#include "natsd-front/loop/causal_order.h"
#include "natsd-front/mqtt/broker_image.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/role/peer_image.h"
#include "natsd-front/role/watch.h"
#include "natsd-front/route/route_image.h"

/* ---- finishing the work between workers before their state is saved ---- */

/*
 * Ends the waits that a hand-over cannot save.  Message traces are sent without waiting for
 * natsd-js.  A client that is due to be closed for too many subscriptions is closed now.  So is one
 * that has subscriptions while its login is undecided, since the next front would not accept them.
 */
static void
end_waits(struct worker *w)
{
	for (unsigned i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL)
			dry_runs_end(&w->peers[i]->dry_runs, w);
	for (uint32_t i = 0; i < w->conns.size; i++) {
		struct conn *c = slots_at(&w->conns, i);

		if (c != NULL && (c->flags & CONN_SUBS_OVER) != 0)
			auth_late(c);
		else if (c != NULL && c->link == NULL && c->subs.count > 0 && !auth_is_admitted(c))
			conn_close(c, REASON_SHUTDOWN);
	}
}

/* A turn that takes in no new work: it reads neither sockets nor the rings from natsd-js and
 * natsd-raft, runs no timer, and takes no result from a helper thread. */
static void
take_quiet_turn(struct worker *w)
{
	w->now = mono_now();
	order_input(w);
	if (w->awaited == NULL)
		sequencer_flush(w);
	cluster_turn(w);
	(void)mqtt_close_unsettled(w);
	own_msg_send(w);
	msg_trace_send(w);
	if (w->shared->links != NULL)
		interest_update(w);
	worker_publish(w);
	while (w->dirty.head != NULL || w->closing.head != NULL) {
		conn_flush_dirty(w);
		conn_end_turn(w);
		worker_publish(w);
	}
}

static bool
links_are_settled(const struct worker *w)
{
	return (w->shared->links == NULL || (!w->shared->sub_log->waiting && !links_worker_state(w)->has_post && !cluster_is_due(w)));
}

static bool
is_settled(struct worker *w)
{
	if (!links_are_settled(w))
		return (false);
	for (unsigned i = 0; i < w->shared->nworkers; i++)
		if (w->inbound[i] != NULL && ring_write_seen(w->inbound[i]) != ring_read_at(w->inbound[i]))
			return (false);
	return (!w->congested && w->awaited == NULL && w->own == NULL && w->traced == NULL && !sequencer_has_input(w));
}

/*
 * Runs all workers, without new input, until no message between them is left.  The loop ends
 * because each message between workers causes only a bounded number of others; a search for a queue
 * member, for example, asks each worker once.
 */
void
pack_settle(struct shared *sh)
{
	bool settled = false;

	for (unsigned i = 0; i < sh->nworkers; i++)
		end_waits(sh->pub[i].worker);
	while (!settled) {
		for (unsigned i = 0; i < sh->nworkers; i++)
			take_quiet_turn(sh->pub[i].worker);
		settled = true;
		for (unsigned i = 0; i < sh->nworkers; i++)
			settled = settled && is_settled(sh->pub[i].worker);
	}
	for (unsigned i = 0; i < sh->nworkers; i++)
		mqtt_halt(sh->pub[i].worker);
}

/* ---- records ---- */

void
pack_head(struct shared *sh, struct image_out *out)
{
	image_put_server(out, &(struct image_server){ .workers = sh->nworkers, .last_stamp = sh->stamps,
	    .last_heard = watches_last_heard(sh->watches), .last_event = sequencer_last(sh->sequencer),
	    .pinned_account_fails = sh->pinned_account_fails });
}

static void
pack_rates(const struct rate_limits *all, struct image_out *out)
{
	for (size_t i = 0; i < all->rules.n; i++)
		image_put_rate(out, &(struct image_rate){ .of_account = all->rules.at[i].kind == RATE_ACCOUNT,
		    .name = all->rules.at[i].name, .msgs_paid_off = { all->at[i]->paid_off_ns[RATE_MSGS] },
		    .bytes_paid_off = { all->at[i]->paid_off_ns[RATE_BYTES] }, .held_us = all->at[i]->held_us });
}

/*
 * The order in which connections are saved and restored.  Routes come first; otherwise the other
 * links would announce the cluster's servers as new.  The system account's route follows the pooled
 * ones, so that the next front reads it later.  Links come before clients, since each link must get
 * its old slot in the worker's table of subscriptions (server_link.id).
 */
enum pass { PASS_ROUTES, PASS_SYSTEM_ROUTES, PASS_GATEWAYS, PASS_LEAVES, PASS_CLIENTS, PASSES };

static enum pass
pass_of(const struct conn *c)
{
	if (c->listener == LISTENER_ROUTE)
		return ((c->flags & CONN_FLUSH_LAST) != 0 ? PASS_SYSTEM_ROUTES : PASS_ROUTES);
	return (c->listener == LISTENER_GATEWAY ? PASS_GATEWAYS : c->listener == LISTENER_LEAF ? PASS_LEAVES : PASS_CLIENTS);
}

/* Saves the worker's connections of the kind that `pass` selects, and appends their descriptors to
 * `sockets` unless that is NULL.  An established link that cannot be kept sets out->error. */
static void
pack_conns(const struct worker *w, enum pass pass, struct image_out *out, struct pack_sockets *sockets)
{
	const struct slots *conns = pass < PASS_LEAVES ? &w->server_conns : &w->conns;

	if (w->retire.has_lost_link)
		out->error = ECONNABORTED;
	for (uint32_t i = 0; i < conns->size; i++) {
		const struct conn *c = slots_at(conns, i);

		if (c == NULL || pass_of(c) != pass)
			continue;
		if (conn_keeping(c) != KEEP_IT) {
			if (conn_is_established_link(c))
				out->error = ECONNABORTED;
			continue;
		}
		c->kind->pack(c, out);
		if (sockets != NULL && ARRAY_RESERVE(sockets->at, sockets->room, sockets->n + 1) != 0)
			out->error = ENOMEM;
		else if (sockets != NULL)
			sockets->at[sockets->n++] = c->fd;
	}
}

void
pack_tables(struct shared *sh, struct image_out *out)
{
	if (sh->links != NULL)
		interest_set_pack(sh->links, out);
	replies_pack(sh, out);
	interest_pack(sh->interest, out);
	watches_pack(sh->watches, out);
}

void
pack_rest(struct shared *sh, struct image_out *out, struct pack_sockets *sockets)
{
	for (unsigned i = 0; i < sh->nworkers; i++)
		counters_pack(sh->pub[i].worker, out);
	pack_rates(&sh->pub[0].worker->settings->rates, out);
	cluster_pack(sh->cluster, out);
	gateways_pack(sh->gateways, out);
	for (enum pass pass = 0; pass < PASSES; pass++) {
		/* MQTT sessions are restored after the links, so that their subscriptions do not
		 * take the table slots that the links need again. */
		if (pass == PASS_CLIENTS)
			mqtt_pack(sh, out);
		for (unsigned i = 0; i < sh->nworkers; i++)
			pack_conns(sh->pub[i].worker, pass, out, sockets);
	}
	for (unsigned i = 0; i < sh->nworkers; i++)
		reply_paths_pack(sh->pub[i].worker, out);
	server_reports_pack(sh->census, out);
	pack_tables(sh, out);
	for (unsigned i = 0; i < sh->nworkers; i++)
		peers_pack(sh->pub[i].worker, out);
	image_put_end(out, &(struct image_end){ .conns = sockets->n });
}

uint64_t
pack_worker_bytes(const struct worker *w)
{
	struct image_out out;

	image_out_begin(&out, -1, NULL, w->now);
	counters_pack(w, &out);
	cluster_pack(cluster_of(w), &out);
	gateways_pack(gateways_of(w), &out);
	for (enum pass pass = 0; pass < PASSES; pass++)
		pack_conns(w, pass, &out, NULL);
	reply_paths_pack(w, &out);
	server_reports_pack(w->index == ROUTE_WORKER ? w->shared->census : NULL, &out);
	mqtt_pack_broker(w, &out);
	peers_pack(w, &out);
	(void)image_out_end(&out, NULL);
	return (out.bytes);
}
