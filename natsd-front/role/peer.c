#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/message/ctl.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-front/account/request_info.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/base/shown.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/role/admission.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/role/early.h"
#include "natsd-front/role/oversize.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/role/peer_rules.h"
#include "natsd-front/role/watch.h"

#define PEER_LIST_MAX (LINK_BUFFER_BYTES + RESERVE_BYTES + ((size_t)96 << 20)) /* and the largest message */
#define PEER_DRAIN_FRAMES 1024		 /* of one role in one turn */

enum role
peer_role(unsigned index)
{
	return (index == PEER_JS ? ROLE_JS : ROLE_RAFT);
}

int
peer_index(uint32_t role)
{
	return (role == ROLE_JS ? PEER_JS : role == ROLE_RAFT ? PEER_RAFT : -1);
}

static void
rings_drop(const struct local_peer_rings *r)
{
	ring_detach(r->to);
	ring_detach(r->from);
	close(r->bell_fd[0]);
	close(r->bell_fd[1]);
}

struct peer *
peer_new(unsigned index, const struct local_peer_rings *r)
{
	struct ring *to = r->to, *from = r->from;
	struct peer *p = calloc(1, sizeof(*p));

	if (p == NULL || (p->to = ring_out_new(to, PEER_LIST_MAX)) == NULL) {
		free(p);
		rings_drop(r);
		return (NULL);
	}
	memcpy(p->bell_fd, r->bell_fd, sizeof(p->bell_fd));
	p->index = index;
	p->role = peer_role(index);
	p->from = from;
	p->taken = BUF_INIT(ring_size(from));
	p->scratch = BUF_INIT(UINT16_MAX);
	frame_join_init(&p->join);
	p->state = CTL_PEER_STARTING;
	return (p);
}

void
peer_free(struct peer *p)
{
	if (p == NULL)
		return;
	ring_out_free(p->to);
	ring_detach(p->from);
	frame_join_free(&p->join);
	buf_free(&p->taken);
	buf_free(&p->scratch);
	dry_runs_free(&p->dry_runs);
	answered_free(&p->answered);
	close(p->bell_fd[0]);
	close(p->bell_fd[1]);
	free(p);
}

/* ---- is it there ---- */

static bool
has_room(struct peer *p)
{
	uint32_t size = ring_size(ring_out_ring(p->to));

	return (!p->faulty && ring_out_listed_bytes(p->to) == 0 &&
	    !ring_used_above(ring_out_ring(p->to), size / 4 * 3));
}

static void
peer_look(struct peer *p)
{
	p->ready = p->state == CTL_PEER_UP && has_room(p);
}

void
peers_look(struct worker *w)
{
	bool unready = false;

	for (unsigned i = 0; i < PEER_COUNT; i++) {
		if (w->peers[i] == NULL)
			continue;
		peer_look(w->peers[i]);
		if (i == PEER_JS && w->early != NULL)
			w->peers[i]->ready = false;
		unready |= !w->peers[i]->ready;
	}
	if (unready && !w->roles_unready)
		w->role_epoch++;
	w->roles_unready = unready;
}

static void
peer_accuse(struct worker *w, struct peer *p, const char *why)
{
	struct local_peer_fault f = { .role = p->role };

	if (p->faulty)
		return;
	p->faulty = true;
	snprintf(f.why, sizeof(f.why), "%s", why);
	worker_say_main(w, LOCAL_PEER_FAULT, &f, sizeof(f));
	peers_look(w);
}

bool
peer_caught_up(struct peer *p)
{
	if (p == NULL || p->faulty)
		return (true);
	if (p->barrier == 0)
		p->barrier = ring_write_seen(p->from);
	if (ring_read_at(p->from) < p->barrier)
		return (false);
	p->barrier = 0;
	return (true);
}

static void
peer_remove(struct worker *w, unsigned index)
{
	interest_synced(w->shared->interest, w->shared, index, w->index, UINT64_MAX);
	if (index == PEER_JS)
		watches_synced(w, UINT64_MAX);
	peer_free(w->peers[index]);
	w->peers[index] = NULL;
	w->to_role[index] = NULL;
}

void
peer_state(struct worker *w, const struct local_peer_state *st)
{
	int i = peer_index(st->role);

	if (i < 0 || w->peers[i] == NULL)
		return;
	w->peers[i]->life = st->life;
	w->peers[i]->state = st->state;
	if (ctl_peer_has_ended(st->state)) {
		dry_runs_end(&w->peers[i]->dry_runs, w);
		w->hooks->role_ended(w, (unsigned)i);
	}
	if (st->state == CTL_PEER_OFF)
		peer_remove(w, (unsigned)i);
	peers_look(w);
}

void
peer_fresh_rings(struct worker *w, const struct local_peer_rings *r)
{
	int i = peer_index(r->role);
	struct peer *old, *fresh;
	bool first;

	if (i < 0) {
		rings_drop(r);
		return;
	}
	old = w->peers[i];
	first = old == NULL;
	fresh = peer_new((unsigned)i, r);
	if (fresh == NULL) {
		log_error("no memory for fresh rings with natsd-%s",
		    role_name(peer_role((unsigned)i)));
		return;
	}
	frame_send_hello(fresh->to, &(struct frame_hello){ .life = w->shared->natsd_life }, NULL);
	if (old != NULL) {
		fresh->life = old->life;
		fresh->state = old->state;
		peer_free(old);
	}
	w->peers[i] = fresh;
	w->to_role[i] = fresh->to;
	ring_out_follow(fresh->to, &w->stamp);
	if (i == PEER_JS && first && w->settings->o.jetstream)
		early_begin(w);
	peers_look(w);
}

/* ---- to it ---- */

static void
peer_sent(struct worker *w, struct peer *p)
{
	if (p->ready)
		peer_look(p);
	if (!p->ready && !w->roles_unready)
		peers_look(w);
}

bool
peer_must_wait(struct worker *w, const struct sub *s, struct str subject)
{
	struct peer *p = w->peers[s->role];

	return (!peer_ready(w, s->role) &&
	    (p == NULL || w->early != NULL || admission_is_api_request(p, subject) || !has_room(p)));
}

/* False: only the trace was to go.  A stored message does not ask for a trace again. */
static bool
send_trace(struct worker *w, struct peer *p, struct frame_msg *f, struct msg_trace *t)
{
	if (p->index == PEER_JS && !str_starts(f->subject, STR("$JS.")) && !str_starts(f->subject, STR("$SYS."))) {
		if (!ctl_peer_has_ended(p->state))
			dry_run_ask(&p->dry_runs, p->to, f, t);
		peer_sent(w, p);
		if (header_set(&p->scratch, f->headers, STR("Nats-Trace-Dest"), STR("trace disabled")) == 0)
			f->headers = buf_str(&p->scratch);
	}
	return (!msg_trace_only(t));
}

static bool
requester_has_leaves(struct worker *w, const struct account *a, const struct msg *m)
{
	if (a->id == ACCOUNT_SYSTEM)
		a = request_info_account(&w->shared->accounts, (struct str){ m->body.p, m->hdr }, true);
	return (a != NULL && (a->leafs > 0 || a->remote_leafs > 0));
}

bool
peer_take_msg(struct delivery *d, struct sub *s)
{
	struct worker *w = d->w;
	const struct msg *m = d->msg;
	const struct conn *publisher = delivery_sender(d);
	struct peer *p = w->peers[s->role];
	bool is_timed = s->role == PEER_JS && w->settings->o.js_cluster_size > 0;
	struct frame_msg f = {
		.account = s->account->id,
		.sid = s->role_sid,
		.subject = m->subject,
		.reply = m->reply,
		.headers = { m->body.p, m->hdr },
		.payload = { m->body.p + m->hdr, m->body.n - m->hdr },
		.tail = { .has_cid = true, .arrived = is_timed ? mono_now().ns : 0,
		    .withdraws = is_timed && s->account->id == ACCOUNT_SYSTEM },
	};

	if (p == NULL || ((sub_traits(s) & SUB_WITHDRAWN) && admission_is_of_client(p, m)) ||
	    (!p->ready && !admission_grants(w, p, s->account, m)))
		return (false);
	if (s->role == PEER_RAFT && m->source == MSG_FROM_SYSTEM) /* its own broadcast */
		return (false);
	if (peer_rules_withhold(m->subject) || (d->streamed && reserved_js_request(msg_to(m)).n != 0))
		return (false);
	if (m->trace != NULL && !send_trace(w, p, &f, m->trace))
		return (true);
	if (m->reply.n != 0 && str_starts(m->subject, STR("$JS.")) &&
	    (m->reply_path != NULL || trie_has(s->account->trie, m->reply)))
		f.flags |= FRAME_MSG_REPLY_HEARD;
	if (is_timed && m->origin != NULL && m->origin->link->source == INTEREST_ROUTE)
		f.tail.pinged = m->origin->link->pinged;
	if (p->state != CTL_PEER_UP && m->source != MSG_FROM_JETSTREAM)
		f.flags |= FRAME_MSG_KEPT;
	if (d->several && str_starts(m->subject, STR("$JS.")))
		f.flags |= FRAME_MSG_SHARED;
	if (str_starts(m->subject, STR("$JS.API.")) && requester_has_leaves(w, s->account, m))
		f.flags |= FRAME_MSG_LEAVES;
	if (publisher != NULL) {
		f.tail.cid = publisher->cid;
		if (peer_rules_audit(m->subject))
			f.tail.client = client_event_requester(w,
			    &(struct requester){ .conn = publisher, .details = true }, &p->scratch);
	}
	if (frame_send_msg(p->to, &f, &p->sent_at) != 0) {
		oversize_log(p, s->account, &f);
		return (false);
	}
	peer_sent(w, p);
	return (true);
}

void
peer_send_heard(struct worker *w, const struct frame_heard *f)
{
	struct peer *p = w->peers[PEER_JS];

	if (p != NULL && !p->faulty && frame_send_heard(p->to, f, NULL) == 0)
		peer_sent(w, p);
}

void
peer_tell_denial(struct worker *w, const struct account *a, struct str reply)
{
	struct frame_nobody f = { .account = a->id, .reply = reply, .denied = true };

	if (peer_ready(w, PEER_JS) && frame_send_nobody(w->peers[PEER_JS]->to, &f, NULL) == 0)
		peer_sent(w, w->peers[PEER_JS]);
}

static void
tell_account(struct worker *w, uint32_t account, uint32_t what)
{
	struct frame_account f = { .account = account, .what = what };
	struct peer *p = w->peers[PEER_JS];

	if (p != NULL && !p->faulty && frame_send_account(p->to, &f, NULL) == 0)
		peer_sent(w, p);
}

void
peer_account_changed(struct worker *w, uint32_t account)
{
	tell_account(w, account, FRAME_ACCOUNT_CHANGED);
}

void
peer_leaf_news(struct worker *w, struct account *a, uint32_t what)
{
	if (a->reported_leaf_state != what)
		tell_account(w, a->id, what);
	a->reported_leaf_state = what;
}

/* An earlier front may have reported a remote as cut off that is no longer configured. */
static void
repeat_leaf_news(struct account *a, void *arg)
{
	struct worker *w = arg;

	if (a->reported_leaf_state != 0)
		tell_account(w, a->id, a->reported_leaf_state);
	else if (w->shared->restarted && w->shared->links != NULL)
		tell_account(w, a->id, FRAME_ACCOUNT_LINKED);
}

bool
peer_ask_status(struct worker *w, unsigned index, const struct frame_status_ask *ask)
{
	struct peer *p = w->peers[index];

	if (p == NULL || p->faulty || ctl_peer_has_ended(p->state) || frame_send_status_ask(p->to, ask, NULL) != 0)
		return (false);
	peer_sent(w, p);
	return (true);
}

void
peers_check(struct worker *w)
{
	bool look = w->roles_unready;

	for (unsigned i = 0; i < PEER_COUNT; i++) {
		struct peer *p = w->peers[i];

		if (p == NULL)
			continue;
		if (ring_out_pending(p->to))
			look = true;
		if (ring_dead(ring_out_ring(p->to)))
			peer_accuse(w, p, ring_why(ring_out_ring(p->to)));
	}
	if (!look)
		return;
	peers_look(w);
	/* Woken when it releases something: then the waiting publishers go on. */
	for (unsigned i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL && !w->peers[i]->ready)
			ring_want_room(ring_out_ring(w->peers[i]->to));
	peers_look(w); /* a release just before the request rang no bell */
}

/* ---- from it ---- */

static int
on_account(struct worker *w, struct rd *in, struct err *e)
{
	struct local_account m = { .id = 0 };
	struct frame_account f;

	if (frame_account_decode(in, &f) != 0 ||
	    (f.what != FRAME_ACCOUNT_SERVED && f.what != FRAME_ACCOUNT_WANTED))
		return (err_set(e, "broken ACCOUNT"));
	m.id = f.account;
	str_terminate(m.name, sizeof(m.name), f.name);
	if (options_operator_mode(&w->settings->o))
		worker_say_main(w, f.what == FRAME_ACCOUNT_SERVED ? LOCAL_JS_SERVES : LOCAL_JS_WANTS, &m,
		    sizeof(m));
	return (0);
}

static int
on_sub(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_sub f;
	struct account *a;

	if (frame_sub_decode(in, &f) != 0)
		return (err_set(e, "broken SUB"));
	a = accounts_get(&w->shared->accounts, f.account);
	if (a == NULL)
		return (err_set(e, "SUB in account %u, which does not exist", f.account));
	if (!subject_valid(f.subject) || !subject_valid_sub(f.subject) ||
	    (f.queue.n != 0 && !subject_valid(f.queue)))
		return (err_set(e, "SUB to what is no subject"));
	if (!peer_rules_sub(p->index, f.account, f.subject)) { /* a client may have asked for a stream of it */
		log_error("natsd-%s may not listen on " STR_FMT, role_name(p->role), STR_ARG(f.subject));
		return (0);
	}
	if (interest_sub(w->shared->interest, w->shared, p->index, w->index, p->hello_life, a,
	    f.sid, f.subject, f.queue) != 0)
		log_error("no memory for interest of natsd-%s", role_name(p->role));
	w->hooks->interest_changed(w, a, f.subject, true);
	return (0);
}

static int
on_unsub(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_unsub f;
	struct str subject;
	struct account *a;

	if (frame_unsub_decode(in, &f) != 0)
		return (err_set(e, "broken UNSUB"));
	a = accounts_get(&w->shared->accounts, f.account);
	if (a == NULL)
		return (err_set(e, "UNSUB in account %u, which does not exist", f.account));
	if (f.tail.serial != 0) {
		a->withdrawn_ns = w->now.ns;
		w->hooks->confirm_withdrawal(w, f.tail.serial);
		interest_withdraw(w->shared->interest, w->shared, p->index, a, f.sid);
		return (0);
	}
	subject = interest_unsub(w->shared->interest, w->shared, p->index, a, f.sid);
	if (subject.n > 0)
		w->hooks->interest_changed(w, a, subject, false);
	return (0);
}

static int
on_watch(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_watch f;
	struct account *a;

	if (frame_watch_decode(in, &f) != 0)
		return (err_set(e, "broken WATCH"));
	a = accounts_get(&w->shared->accounts, f.account);
	if (a == NULL || !subject_valid_publish(f.subject))
		return (err_set(e, "WATCH of what cannot be"));
	if (watch_begin(w, p->hello_life, a, &f) != 0)
		log_error("no memory for what natsd-%s watches", role_name(p->role));
	return (0);
}

static int
on_unwatch(struct worker *w, struct rd *in, struct err *e)
{
	struct frame_unwatch f;

	if (frame_unwatch_decode(in, &f) != 0)
		return (err_set(e, "broken UNWATCH"));
	watch_end(w, &f);
	return (0);
}

static int
on_synced(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_synced f;
	struct local_peer_state st = { .role = p->role };

	if (frame_synced_decode(in, &f) != 0)
		return (err_set(e, "broken SYNCED"));
	if (f.life != p->hello_life && f.life != 0)
		return (err_set(e, "SYNCED of life %llu in life %llu", (unsigned long long)f.life,
		    (unsigned long long)p->hello_life));
	interest_synced(w->shared->interest, w->shared, p->index, w->index, f.life);
	if (p->index == PEER_JS)
		watches_synced(w, f.life);
	if (p->index == PEER_JS && w->index == ROUTE_WORKER)
		accounts_each(&w->shared->accounts, repeat_leaf_news, w);
	worker_say_main(w, LOCAL_SYNCED, &st, sizeof(st));
	return (0);
}

static int
on_hello(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_hello f;

	if (frame_hello_decode(in, &f) != 0)
		return (err_set(e, "broken HELLO"));
	if (f.life < p->hello_life)
		return (err_set(e, "HELLO of life %llu after life %llu", (unsigned long long)f.life,
		    (unsigned long long)p->hello_life));
	p->hello_life = f.life;
	w->hooks->role_status(w, p->index, NULL);
	return (0);
}

/* 1: answer to a request of ours that was not answered yet, or no answer at all; 0: drop it. */
static int
pub_is_new(struct worker *w, struct peer *p, const struct frame_pub *f, struct err *e)
{
	const struct ingress *in = &f->tail.ingress;
	uint64_t *highest = &p->serials[f->tail.serial >> FRAME_LANE_SHIFT];

	if (f->tail.serial != 0) {
		if (f->tail.serial <= *highest)
			return (0);
		*highest = f->tail.serial;
	}
	if (!f->tail.has_ingress)
		return (1);
	if (in->life != w->shared->natsd_life || in->ring != ring_serial(ring_out_ring(p->to)))
		return (0); /* asked by a front that is gone, or another ring */
	if (in->at > p->sent_at)
		return (err_set(e, "PUB answers a request that was never made"));
	return (answered_add(&p->answered, in->at) != 0);
}

/* Clients say where they want their answers: what cannot be published there, or may not, is nobody's fault and reaches
 * nobody. */
static bool
pub_may_go(const struct peer *p, const struct frame_pub *f)
{
	struct str to = f->tail.to.n > 0 ? f->tail.to : f->subject;

	return ((f->tail.to.n == 0 ? subject_valid(to) : shown_is_valid(f->subject) && subject_valid_publish(to)) &&
	    (f->reply.n == 0 || subject_valid(f->reply)) &&
	    peer_rules_pub(p->index, f->account, to, f->tail.has_ingress));
}

static enum deliver_result
pub_route(struct worker *w, enum role from, struct account *a, const struct frame_pub *f)
{
	struct msg m = { .subject = f->subject, .to = f->tail.to,
		.source = from == ROLE_JS ? MSG_FROM_JETSTREAM : MSG_FROM_SYSTEM };
	enum deliver_result result;

	if (msg_compose(&m, w->mem.blobs, f->reply, f->headers, f->payload) != 0) {
		w->stats.dropped++;
		return (DELIVER_TAKEN);
	}
	result = deliver(w, a, &m, NULL);
	blob_drop(w->mem.blobs, m.blob);
	return (result);
}

/* When there is no room for this either its sender finds out by the clock. */
static void
say_nobody(struct worker *w, struct peer *p, const struct frame_pub *f)
{
	struct frame_nobody nobody = { .account = f->account, .to = f->tail.to.n > 0 ? f->tail.to : f->subject,
		.reply = f->reply };

	if (frame_send_nobody(p->to, &nobody, NULL) == 0)
		peer_sent(w, p);
}

static int
on_pub(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_pub f;
	struct account *a;
	int fresh;

	if (frame_pub_decode(in, &f) != 0)
		return (err_set(e, "broken PUB"));
	a = accounts_get(&w->shared->accounts, f.account);
	if (a == NULL)
		return (err_set(e, "PUB in account %u, which does not exist", f.account));
	if ((fresh = pub_is_new(w, p, &f, e)) < 0)
		return (-1);
	if (f.tail.pinged != 0)
		w->hooks->ping_routes(w, f.tail.pinged);
	if (!pub_may_go(p, &f)) {
		log_debug("natsd-%s may not publish to " STR_FMT, role_name(p->role), STR_ARG(f.subject));
		if (fresh)
			discard(w, DISCARD_RESERVED_REPLY, a, f.subject);
		return (0);
	}
	if (fresh && pub_route(w, p->role, a, &f) == DELIVER_NOBODY &&
	    (f.flags & FRAME_PUB_TELL) != 0)
		say_nobody(w, p, &f);
	return (0);
}

static int
on_status(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_status f;

	if (frame_status_decode(in, &f) != 0)
		return (err_set(e, "broken STATUS"));
	w->hooks->role_status(w, p->index, &f);
	return (0);
}

static int
on_traced(struct worker *w, struct peer *p, struct rd *in, struct err *e)
{
	struct frame_traced f;

	if (frame_traced_decode(in, &f) != 0)
		return (err_set(e, "broken TRACED"));
	dry_run_answer(&p->dry_runs, w, &f);
	return (0);
}

static int
on_frame(struct worker *w, struct peer *p, const struct ring_rec *rec, struct err *e)
{
	struct rd in = rd_of(rec->data, rec->len);

	if (frame_may(p->role, ROLE_FRONT, rec->type, rec->len, e) != 0)
		return (-1);
	if (p->hello_life == 0 && rec->type != FRAME_HELLO)
		return (err_set(e, "%s before HELLO", frame_name(rec->type)));
	switch ((enum frame_type)rec->type) {
	case FRAME_HELLO:
		return (on_hello(w, p, &in, e));
	case FRAME_SUB:
		return (on_sub(w, p, &in, e));
	case FRAME_UNSUB:
		return (on_unsub(w, p, &in, e));
	case FRAME_SYNCED:
		return (on_synced(w, p, &in, e));
	case FRAME_WATCH:
		return (on_watch(w, p, &in, e));
	case FRAME_UNWATCH:
		return (on_unwatch(w, &in, e));
	case FRAME_PUB:
		return (on_pub(w, p, &in, e));
	case FRAME_TRACED:
		return (on_traced(w, p, &in, e));
	case FRAME_STATUS:
		return (on_status(w, p, &in, e));
	case FRAME_ACCOUNT:
		return (on_account(w, &in, e));
	case FRAME_MSG:
	case FRAME_STATUS_ASK:
	case FRAME_NOBODY:
	case FRAME_HEARD:
	case FRAME_GROUP:
		break;
	}
	return (err_set(e, "%s is not said to the front", frame_name(rec->type)));
}

/* 1: one frame or a part of one was handled; 0: nothing there; -1: a violation. */
static int
peer_take(struct worker *w, struct peer *p, uint64_t *end, struct err *e)
{
	struct ring_rec rec, whole;
	int rc = ring_take(p->from, &p->taken, &rec);

	if (rc == 0)
		return (0);
	if (rc < 0)
		return (err_set(e, "%s", ring_why(p->from)));
	ring_next(p->from, &rec);
	rc = frame_join(&p->join, &rec, &whole, e);
	if (rc == 1)
		rc = on_frame(w, p, &whole, e) == 0 ? 1 : -1;
	else if (rc == 0)
		rc = 1;
	*end = rec.end;
	return (rc);
}

static bool
peer_drain(struct worker *w, struct peer *p)
{
	struct err e;
	unsigned i;
	uint64_t end = 0;
	int rc = 1;

	for (i = 0; i < PEER_DRAIN_FRAMES && !w->congested; i++) {
		if (ring_read_at(p->from) >= p->input_end && !ring_dead(p->from))
			break;
		rc = peer_take(w, p, &end, &e);
		if (rc <= 0)
			break;
	}
	if (end != 0)
		ring_release(p->from, end);
	if (rc < 0)
		peer_accuse(w, p, e.text);
	else if (i != 0)
		answered_forget(&p->answered, ring_released(ring_out_ring(p->to)),
		    ring_write_seen(p->from), ring_read_at(p->from));
	return (i != 0);
}

void
peers_note_input(struct worker *w)
{
	for (unsigned i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL && !w->peers[i]->faulty)
			w->peers[i]->input_end = ring_write_seen(w->peers[i]->from);
}

bool
peers_drain(struct worker *w)
{
	bool any = false;
	unsigned i;

	for (i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL && !w->peers[i]->faulty)
			any |= peer_drain(w, w->peers[i]);
	return (any);
}
