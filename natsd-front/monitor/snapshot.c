#include "config.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/message/ctl.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/monitor/snapshot_gateways.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/monitor/snapshot.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/route/cluster.h"

#define COPIES_A_TURN 512u /* of connections and subscriptions: some hundred microseconds */

/*
 * One question under way.  It belongs to who asked until every worker has given it back; when a
 * worker hangs, the ask stays with it and is freed by whoever is last.
 */
struct snapshot_ask {
	struct snapshot *to;
	unsigned what;
	uint64_t cid;
	uint64_t token;
	struct frame_query query; /* SNAPSHOT_JS; its names stand in: */
	char account[QUERY_NAME_MAX], stream[QUERY_NAME_MAX], consumer[QUERY_NAME_MAX];
	struct mono until;	     /* SNAPSHOT_JS: the role must have begun by then */
	_Atomic unsigned notices;    /* from the role, that its report is in work */
	int (*order)(struct conn *); /* this and the next NULL: it is a question */
	snapshot_task_fn *task;
	struct account *task_account;
	char *task_text;
	_Atomic int obeyed;	     /* what that said; -1: nothing yet */
	_Atomic unsigned left;	    /* workers that have not answered */
	_Atomic unsigned roles_left; /* roles that have not */
	_Atomic unsigned refs;
	struct doorbell done;
	struct buf pieces;	    /* of the report, while its worker gets them */
	char *_Atomic report;	    /* of natsd-js */
	_Atomic bool part_done[];	    /* [nparts]: that part of `to` is complete */
};

static struct snapshot_ask worker_has_ended; /* stands in its pub->ask from then on */

static void
ask_unref(struct snapshot_ask *ask)
{
	if (atomic_fetch_sub(&ask->refs, 1) != 1)
		return;
	snapshot_free(ask->to);
	buf_free(&ask->pieces);
	free(atomic_load(&ask->report));
	free(ask->task_text);
	doorbell_close(&ask->done);
	free(ask);
}

/* ---- the worker's side ---- */

static int
copy_conn(struct snapshot_part *part, const struct conn *c, bool subs)
{
	if (ARRAY_RESERVE(part->conns, part->conns_size, part->nconns + 1) != 0)
		return (-1);
	return (snapshot_conn_of(&part->conns[part->nconns++], c, subs));
}

/*
 * Some of them: nobody's messages wait for all.  A connection that comes meanwhile may be among
 * them, one that goes too.  1: the next turn goes on.  0: that was all.  -1: no memory.
 */
static int
fill_conns(struct worker *w, const struct snapshot_ask *ask, struct snapshot_part *part)
{
	bool subs = (ask->what & SNAPSHOT_SUBS) != 0;
	uint32_t copies = 0;
	const struct conn *c;

	part->turns++;
	for (; w->copied < w->conns.size; w->copied++) {
		if (copies >= COPIES_A_TURN)
			return (1);
		c = slots_at(&w->conns, w->copied);
		if (c == NULL || conn_awaits_upgrade(c) || (ask->cid != 0 && c->cid != ask->cid))
			continue;
		if (c->listener == LISTENER_LEAF ? !leaf_is_established(c)
						 : (ask->what & SNAPSHOT_CONNS) == 0)
			continue;
		if (copy_conn(part, c, subs) != 0)
			return (-1);
		copies += 1 + (subs ? (uint32_t)c->subs.count : 0);
	}
	if (ask->cid == 0)
		part->conns_open = part->nconns;
	return (0);
}

static int
fill_tallies(struct worker *w, struct snapshot_part *part)
{
	uint32_t n = atomic_load_explicit(&w->shared->accounts.highest, memory_order_acquire) + 1;

	if ((part->tallies = malloc(n * sizeof(*part->tallies))) == NULL)
		return (-1);
	part->ntallies = n;
	tally_sum(w, part->tallies, n);
	return (0);
}

static int
fill_caches(struct worker *w, struct snapshot_part *part)
{
	uint32_t n = atomic_load_explicit(&w->shared->accounts.highest, memory_order_acquire) + 1;

	if ((part->caches = malloc(n * sizeof(*part->caches))) == NULL)
		return (-1);
	part->ncaches = n;
	trie_cache_shares(w->cache, part->caches, n);
	return (0);
}

static uint32_t
list_length(const struct conn_list *l)
{
	const struct conn *c;
	uint32_t n = 0;

	for (c = l->head; c != NULL; c = c->next)
		n++;
	return (n);
}

static void
fill_load(struct worker *w, struct snapshot_part *part)
{
	unsigned i;

	for (i = 0; i < w->shared->nworkers; i++) {
		if (i != w->index && w->links[i].to != NULL)
			part->waiting_bytes += ring_out_listed_bytes(w->links[i].to);
	}
	for (i = 0; i < PEER_COUNT; i++) {
		if (w->peers[i] == NULL || w->peers[i]->to == NULL)
			continue;
		part->waiting_bytes += ring_out_listed_bytes(w->peers[i]->to);
		part->ring_bytes[i] = ring_used(ring_out_ring(w->peers[i]->to));
	}
	part->waiting[WAIT_RING] = list_length(&w->ring_wait);
	part->waiting[WAIT_ROLE] = list_length(&w->role_wait);
	part->waiting[WAIT_STALL] = list_length(&w->stall_wait);
	part->waiting[WAIT_AUTH] = list_length(&w->auth_wait);
}

static int
fill_gateways(struct worker *w, const struct snapshot_ask *ask, struct snapshot_part *part)
{
	part->gateways =
	    snapshot_gateways_take(gateways_of(w), (ask->what & SNAPSHOT_GATEWAY_INTEREST) != 0);
	if (part->gateways == NULL)
		return (-1);
	for (uint32_t i = 0; i < part->gateways->nconns; i++)
		part->subs -= part->gateways->conns[i].outbound; /* its outlet */
	return (0);
}

/* All but the connections; room for those.  0; -1: no memory. */
static int
fill_counts(struct worker *w, const struct snapshot_ask *ask, struct snapshot_part *part)
{
	part->stats = w->stats;
	part->reply_paths = reply_paths_count(w);
	trie_cache_stats(w->cache, &part->cache);
	part->conns_open = w->conns.used - w->not_upgraded;
	part->leafs = w->leafs;
	part->conns_open -= w->shared->pub[w->index].leaf_conns - part->leafs;
	part->other_servers = w->shared->other_servers;
	if (cluster_report(w, (ask->what & SNAPSHOT_ROUTE_SUBS) != 0, &part->routes,
		&part->nroutes) != 0)
		return (-1);
	part->route_gaps = BUF_INIT(INT32_MAX);
	if (cluster_gaps(cluster_of(w), &part->route_gaps) != 0)
		return (-1);
	part->subs = w->subs.used - cluster_outlets(w) - part->leafs;
	if (gateways_of(w) != NULL && fill_gateways(w, ask, part) != 0)
		return (-1);
	if ((ask->what & SNAPSHOT_LOAD) != 0)
		fill_load(w, part);
	if ((ask->what & SNAPSHOT_TALLIES) != 0 && fill_tallies(w, part) != 0)
		return (-1);
	if ((ask->what & SNAPSHOT_CACHES) != 0 && fill_caches(w, part) != 0)
		return (-1);
	if ((ask->what & SNAPSHOT_CONNS) == 0 || ask->cid != 0 || w->conns.used == 0)
		return (0);
	return (ARRAY_RESERVE(part->conns, part->conns_size, w->conns.used));
}

static void
role_done(struct snapshot_ask *ask)
{
	if (atomic_fetch_sub(&ask->roles_left, 1) == 1 && atomic_load(&ask->left) == 0)
		doorbell_ring(&ask->done);
}

static unsigned
role_asked(const struct snapshot_ask *ask)
{
	return (ask->query.parts == QUERY_RAFTZ ? PEER_RAFT : PEER_JS);
}

static void
end_roles_ask(struct worker *w)
{
	if (w->roles_ask == NULL)
		return;
	role_done(w->roles_ask);
	ask_unref(w->roles_ask);
	w->roles_ask = NULL;
}

/* Worker 0 asks the role and keeps the ask for the reply. */
static void
ask_roles(struct worker *w, struct snapshot_ask *ask)
{
	struct frame_status_ask frame = { .token = ask->token, .until_ns = (uint64_t)ask->until.ns,
		.query = ask->query };

	end_roles_ask(w);
	if (!peer_ask_status(w, role_asked(ask), &frame)) {
		role_done(ask);
		return;
	}
	worker_publish(w);
	atomic_fetch_add(&ask->refs, 1);
	w->roles_ask = ask;
}

/* Its part is filled as far as it will be. */
static void
answered(struct worker *w, struct snapshot_ask *ask, bool whole)
{
	if (whole)
		atomic_store_explicit(&ask->part_done[w->index], true, memory_order_release);
	if (atomic_fetch_sub(&ask->left, 1) == 1 && atomic_load(&ask->roles_left) == 0)
		doorbell_ring(&ask->done);
	ask_unref(ask);
}

/* The question, or the order, that waits for this worker; NULL: none of that kind. */
static struct snapshot_ask *
take_ask(struct worker *w, bool order)
{
	struct snapshot_ask *_Atomic *at = &w->shared->pub[w->index].ask;
	const struct snapshot_ask *ask = atomic_load_explicit(at, memory_order_acquire);

	if (ask == NULL || (ask->order != NULL || ask->task != NULL) != order)
		return (NULL);
	return (atomic_exchange(at, NULL));
}

void
snapshot_task_done(struct worker *w, void *task, int result)
{
	struct snapshot_ask *ask = task;

	if (result >= 0)
		atomic_store(&ask->obeyed, result);
	answered(w, ask, false);
}

void
snapshot_obey(struct worker *w)
{
	struct snapshot_ask *ask = take_ask(w, true);
	struct conn *c;
	uint32_t i;

	if (ask == NULL)
		return;
	if (ask->task != NULL) {
		ask->task(w, ask->task_account, ask->task_text, ask);
		return;
	}
	for (i = 0; i < w->conns.size; i++)
		if ((c = slots_at(&w->conns, i)) != NULL && c->cid == ask->cid &&
		    c->state != CONN_CLOSING)
			atomic_store(&ask->obeyed, ask->order(c));
	answered(w, ask, false);
}

void
snapshot_answer(struct worker *w)
{
	struct snapshot_ask *ask = w->copying;
	struct snapshot_part *part;
	int rc = 0;

	if (ask == NULL) {
		if ((ask = take_ask(w, false)) == NULL)
			return;
		w->copied = 0;
		rc = fill_counts(w, ask, &ask->to->parts[w->index]);
		if (w->index == 0 && (ask->what & SNAPSHOT_JS) != 0)
			ask_roles(w, ask);
	}
	part = &ask->to->parts[w->index];
	if (rc == 0 && (ask->what & (SNAPSHOT_CONNS | SNAPSHOT_LEAFS)) != 0)
		rc = fill_conns(w, ask, part);
	w->copying = rc == 1 ? ask : NULL;
	if (rc != 1)
		answered(w, ask, rc == 0);
}

/* false: a piece is missing, or there is no room for this one. */
static bool
add_piece(struct buf *pieces, const struct frame_status *f)
{
	if (f->offset == 0)
		pieces->len = 0;
	return (f->offset == pieces->len && buf_add_str(pieces, f->json) == 0);
}

void
snapshot_status(struct worker *w, unsigned role, const struct frame_status *f)
{
	struct snapshot_ask *ask = w->roles_ask;
	bool added;

	if (ask == NULL || role != role_asked(ask) || (f == NULL ? ask->pieces.len == 0 : ask->token != f->token))
		return;
	if ((added = f != NULL && add_piece(&ask->pieces, f)) && f->more) {
		atomic_fetch_add(&ask->notices, 1);
		return;
	}
	if (added && buf_add(&ask->pieces, "", 1) == 0) {
		atomic_store(&ask->report, (char *)ask->pieces.data);
		ask->pieces = BUF_INIT(0);
	}
	end_roles_ask(w);
}

void
snapshot_role_ended(struct worker *w, unsigned role)
{
	if (w->roles_ask != NULL && role == role_asked(w->roles_ask))
		end_roles_ask(w);
}

/* For a worker that ends before it has begun with the ask. */
static void
decline(unsigned worker, struct snapshot_ask *ask)
{
	if (worker == 0)
		atomic_store(&ask->roles_left, 0);
	atomic_fetch_sub(&ask->left, 1);
	doorbell_ring(&ask->done);
}

void
snapshot_forget(struct worker *w)
{
	struct snapshot_ask *ask = atomic_exchange(&w->shared->pub[w->index].ask, &worker_has_ended);

	if (ask != NULL) {
		decline(w->index, ask);
		ask_unref(ask);
	}
	if (w->copying != NULL)
		answered(w, w->copying, false);
	w->copying = NULL;
	end_roles_ask(w);
}

/* ---- the monitor's side ---- */

static struct snapshot_ask *
ask_new(struct shared *sh, unsigned what, uint64_t cid)
{
	static _Atomic uint64_t tokens;
	struct snapshot_ask *ask = calloc(1, sizeof(*ask) + sh->nworkers * sizeof(_Atomic bool));

	if (ask == NULL)
		return (NULL);
	ask->to = calloc(1, sizeof(*ask->to));
	if (ask->to == NULL)
		goto fail;
	ask->to->nparts = sh->nworkers;
	ask->to->parts = calloc(sh->nworkers, sizeof(*ask->to->parts));
	if (ask->to->parts == NULL || doorbell_make(&ask->done, NULL) != 0)
		goto fail;
	ask->pieces = BUF_INIT(FRAME_STATUS_MAX + 1);
	ask->what = what;
	ask->cid = cid;
	ask->token = sh->token_base + atomic_fetch_add(&tokens, 1) + 1;
	atomic_init(&ask->left, sh->nworkers);
	atomic_init(&ask->roles_left, (what & SNAPSHOT_JS) != 0 ? 1 : 0);
	atomic_init(&ask->refs, 1);
	atomic_init(&ask->obeyed, -1);
	return (ask);
fail:
	snapshot_free(ask->to);
	free(ask);
	return (NULL);
}

/* To every worker that is not still busy with an older question. */
static void
ask_send(struct shared *sh, struct snapshot_ask *ask)
{
	struct snapshot_ask *none;
	unsigned i;

	for (i = 0; i < sh->nworkers; i++) {
		none = NULL;
		atomic_fetch_add(&ask->refs, 1);
		if (!atomic_compare_exchange_strong(&sh->pub[i].ask, &none, ask)) {
			atomic_fetch_sub(&ask->refs, 1);
			if (none == &worker_has_ended)
				decline(i, ask);
			continue;
		}
		doorbell_ring(&sh->pub[i].bell);
	}
}

static void
ask_wait(struct snapshot_ask *ask, int timeout_ms)
{
	struct pollfd p = { .fd = ask->done.wait, .events = POLLIN };
	struct mono until = mono_add_ms(mono_now(), timeout_ms);
	int64_t left;

	while (atomic_load(&ask->left) != 0 || atomic_load(&ask->roles_left) != 0) {
		left = (mono_diff_ns(until, mono_now()) + NS_PER_MS - 1) / NS_PER_MS; /* not before the role's deadline */
		if (left <= 0 || (poll(&p, 1, (int)left) == -1 && errno != EINTR))
			return;
		doorbell_clear(&ask->done);
	}
}

/* What is complete changes hands; a worker that comes late writes into the ask's own snapshot. */
static void
ask_move(struct snapshot_ask *ask, struct snapshot *out)
{
	unsigned i;

	for (i = 0; i < out->nparts; i++) {
		if (!atomic_load_explicit(&ask->part_done[i], memory_order_acquire))
			continue;
		out->parts[i] = ask->to->parts[i];
		out->parts[i].done = true;
		ask->to->parts[i] = (struct snapshot_part){ .done = false };
	}
}

/* The part of ROUTE_WORKER gets the routes of all. */
static void
join_routes(struct snapshot *s)
{
	struct snapshot_part *all = &s->parts[ROUTE_WORKER];

	for (unsigned i = 0; i < s->nparts; i++)
		if (i != ROUTE_WORKER)
			cluster_report_add(all->routes, all->nroutes, s->parts[i].routes, s->parts[i].nroutes);
	all->nroutes = cluster_report_finish(all->routes, all->nroutes);
}

struct snapshot *
snapshot_take(struct shared *sh, unsigned what, uint64_t cid, int timeout_ms)
{
	struct snapshot_ask *ask = ask_new(sh, what, cid);
	struct snapshot *out = calloc(1, sizeof(*out));

	if (out != NULL)
		out->parts = calloc(sh->nworkers, sizeof(*out->parts));
	if (ask == NULL || out == NULL || out->parts == NULL) {
		snapshot_free(out);
		if (ask != NULL)
			ask_unref(ask);
		return (NULL);
	}
	out->nparts = sh->nworkers;
	ask_send(sh, ask);
	ask_wait(ask, timeout_ms);
	ask_move(ask, out);
	join_routes(out);
	ask_unref(ask);
	return (out);
}

/* A name that had to be cut is still too long to match anything. */
static struct str
keep_name(char to[QUERY_NAME_MAX], struct str name)
{
	struct str kept = { to, name.n < QUERY_NAME_MAX ? name.n : QUERY_NAME_MAX };

	if (kept.n > 0)
		memcpy(to, name.p, kept.n);
	return (kept);
}

char *
snapshot_js(struct shared *sh, const struct frame_query *query, int timeout_ms)
{
	struct snapshot_ask *ask = ask_new(sh, SNAPSHOT_JS, 0);
	struct mono latest = mono_add_ms(mono_now(), FRAME_STATUS_WORK_MS);
	char *report;

	if (ask == NULL)
		return (NULL);
	ask->query = *query;
	ask->query.account = keep_name(ask->account, query->account);
	ask->query.stream = keep_name(ask->stream, query->stream);
	ask->query.consumer = keep_name(ask->consumer, query->consumer);
	ask->until = mono_add_ms(mono_now(), timeout_ms);
	ask_send(sh, ask);
	do
		ask_wait(ask, timeout_ms);
	while (atomic_exchange(&ask->notices, 0) > 0 && mono_before(mono_now(), latest));
	report = atomic_exchange(&ask->report, NULL);
	ask_unref(ask);
	return (report);
}

int
snapshot_order(struct shared *sh, uint64_t cid, int (*fn)(struct conn *), int timeout_ms)
{
	struct snapshot_ask *ask = ask_new(sh, 0, cid);
	int said;

	if (ask == NULL)
		return (-1);
	ask->order = fn;
	ask_send(sh, ask);
	ask_wait(ask, timeout_ms);
	said = atomic_load(&ask->obeyed);
	ask_unref(ask);
	return (said);
}

void
snapshot_free(struct snapshot *s)
{
	unsigned i;
	uint32_t j;

	if (s == NULL)
		return;
	for (i = 0; s->parts != NULL && i < s->nparts; i++) {
		for (j = 0; j < s->parts[i].nconns; j++)
			snapshot_conn_clear(&s->parts[i].conns[j]);
		free(s->parts[i].conns);
		cluster_report_free(s->parts[i].routes, s->parts[i].nroutes);
		buf_free(&s->parts[i].route_gaps);
		snapshot_gateways_free(s->parts[i].gateways);
		free(s->parts[i].tallies);
		free(s->parts[i].caches);
	}
	free(s->parts);
	free(s);
}

void *
snapshot_task_begin(struct shared *sh, snapshot_task_fn *fn, struct account *account, struct str text,
    int timeout_ms)
{
	struct snapshot_ask *ask = ask_new(sh, 0, 0);

	if (ask == NULL)
		return (NULL);
	if ((ask->task_text = strndup(text.p, text.n)) == NULL) {
		ask_unref(ask);
		return (NULL);
	}
	ask->task = fn;
	ask->task_account = account;
	ask_send(sh, ask);
	ask_wait(ask, timeout_ms);
	return (ask);
}

int
snapshot_task_end(void *task, int timeout_ms)
{
	struct snapshot_ask *ask = task;
	int result;

	ask_wait(ask, timeout_ms);
	result = atomic_load(&ask->obeyed);
	ask_unref(ask);
	return (result);
}
