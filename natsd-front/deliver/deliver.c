#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/message/frame.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/deliver/stall.h"

static bool
is_here(const struct worker *w, const struct sub *s)
{
	return (s->kind == SUB_CONN && s->worker == w->index);
}

static struct sub *
result_sub(const struct trie_result *r, uint32_t i)
{
	return ((struct sub *)r->subs[i]);
}

bool
deliver_must_wait(struct worker *w, struct account *a, struct str subject)
{
	const struct trie_result *r = trie_cache_match(w->cache, a->id, a->trie, subject);
	uint32_t i;

	for (i = 0; r != NULL && i < r->total; i++) {
		const struct sub *s = result_sub(r, i);
		const struct sub_ops *ops = &w->shared->sub_ops[s->kind];

		if (ops->must_wait != NULL && ops->must_wait(w, s, subject))
			return (true);
	}
	return (false);
}

bool
deliver_has_interest(struct worker *w, struct account *a, const struct interest_query *q)
{
	struct trie_result r = { .subs = NULL };
	bool found = false;

	if (!q->exact && w->settings->imports == NULL && w->claimed_imports == NULL)
		return (trie_has(a->trie, q->subject));
	if (trie_match(a->trie, q->subject, &r) != 0)
		r.total = 0;
	for (uint32_t i = 0; i < r.total && !found; i++) {
		const struct sub *s = result_sub(&r, i);
		const struct sub_ops *ops = &w->shared->sub_ops[s->kind];

		if (ops->has_interest != NULL)
			found = ops->has_interest(w, s, q);
		else
			found = !q->exact || s->source == INTEREST_GATEWAY ||
			    (str_eq(sub_subject(s), q->subject) && str_eq(sub_queue(s), q->queue));
	}
	trie_result_free(&r);
	return (found);
}

/* Permissions and imports apply to msg->to, but the server's services act on msg->subject, which a
 * leaf node chooses freely in what it passes off as a consumer's delivery. */
static bool
is_relabelled_request(const struct msg *m, const struct sub *s)
{
	if (m->to.n == 0 || m->origin == NULL)
		return (false);
	if (s->kind != SUB_ROLE)
		return (s->kind == SUB_OWN);
	return (s->role == PEER_RAFT || reserved_js(m->to));
}

/* A stream would capture a subject that the leaf node of this delivery may not publish to. */
static bool
shows_too_much(const struct msg *m, const struct sub *s)
{
	return (m->to.n != 0 && m->origin != NULL && m->origin->stream_subject_denied &&
	    s->kind == SUB_ROLE && (s->role_sid & FRAME_SID_DELIVERIES) == 0);
}

/* The consumer has counted the delivery, so it is taken as a message to its deliver subject. */
static bool
send_as_addressed(struct delivery *d, struct sub *s)
{
	const struct msg *shown = d->msg;
	struct msg addressed = *shown;
	bool taken;

	addressed.subject = shown->to;
	addressed.to = STR_NONE;
	d->msg = &addressed;
	taken = d->w->shared->sub_ops[s->kind].take(d, s);
	d->msg = shown;
	return (taken);
}

/* With cluster_traffic: owner, Raft shares an account with its users.  They must not reach it by way
 * of a mapping, an import, a reply or a trace either. */
static bool
is_forged_raft(const struct delivery *d)
{
	return (str_starts(msg_to(d->msg), STR("$NRG.")) && d->account->id != ACCOUNT_SYSTEM &&
	    d->msg->source != MSG_FROM_SYSTEM && !msg_is_routed(d->msg));
}

bool
deliver_inside(struct delivery *d, struct sub *s)
{
	if (s->source == INTEREST_SERVICE && msg_is_routed(d->msg))
		return (false);
	if (is_relabelled_request(d->msg, s) || is_forged_raft(d)) {
		discard(d->w, is_forged_raft(d) ? DISCARD_FOREIGN_RAFT : DISCARD_DISGUISED_REQUEST,
		    d->account, msg_to(d->msg));
		return (false);
	}
	if (d->msg->reply_path != NULL && s->kind == SUB_ROLE)
		reply_paths_add_for_role(d);
	if (d->msg->reply_path != NULL && s->kind == SUB_OWN)
		reply_paths_add(d, NULL);
	if (shows_too_much(d->msg, s))
		return (send_as_addressed(d, s));
	return (d->w->shared->sub_ops[s->kind].take(d, s));
}

static inline bool
deliver_plain(struct delivery *d, const struct trie_result *r)
{
	struct worker *w = d->w;
	bool taken = false;
	struct sub *s;
	uint32_t i;

	d->several = r->total > 1;
	w->receivers_left -= r->total < w->receivers_left ? r->total : w->receivers_left;
	for (i = 0; i < r->plain; i++) {
		s = result_sub(r, i);
		if (is_here(w, s))
			taken |= deliver_here(d, s);
		else if (s->kind != SUB_CONN)
			taken |= deliver_inside(d, s);
		else
			fan_add(w, s);
	}
	return (taken);
}

static bool
wants_to_know(const struct conn *publisher, const struct msg *m)
{
	return (publisher != NULL && m->reply.n != 0 && (publisher->flags & CONN_NO_RESPONDERS) != 0);
}

/* Without memory for it the publisher waits for its answer in vain, as for one that is lost. */
static struct joint *
joint_new(void)
{
	struct joint *j = calloc(1, sizeof(*j));

	if (j != NULL)
		atomic_init(&j->holders, 1);
	return (j);
}

void
delivery_begin(struct delivery *d, struct worker *w, struct account *a, const struct msg *m,
    struct conn *publisher)
{
	*d = (struct delivery){ .w = w, .account = a, .msg = m, .publisher = publisher,
		.chosen_from = (uint32_t)w->fan->chosen.len };
	if (publisher != NULL) {
		d->source = (struct local_source){ publisher->handle, (uint16_t)w->index };
		d->cid = publisher->cid;
		d->subs_made = publisher->subs_made;
	}
}

/*
 * Writes the records for the other workers; false: there are none.  With `only`, nobody else takes
 * the message, and those workers tell the publisher if their receivers refuse it too.
 */
static inline bool
send_away(struct delivery *d, bool only)
{
	struct fan *fan = d->w->fan;
	uint32_t away = fan->remote + fan->nqueues;

	if (away != 0) {
		uint16_t flags = only && away == 1 ? LOCAL_SOLE : 0;

		if (only && away > 1 && (fan->traits & SUB_SURE) == 0 &&
		    (wants_to_know(d->publisher, d->msg) || is_from_own_consumer(d->msg)))
			d->joint = joint_new();
		deliver_fan_out(d, flags);
		joint_drop(d, d->joint, false);
		fan->traits = 0;
	}
	if (fan->starved) {
		fan->starved = false;
		delivery_lost(d->w, d->publisher);
	}
	return (away != 0);
}

bool
deliver_to_plain(struct delivery *d, const struct trie_result *r)
{
	bool taken = deliver_plain(d, r);

	return (send_away(d, false) || taken);
}

bool
deliver_to_queue(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	bool taken = queue_offer(d, r, q) == OFFER_TAKEN;

	return (send_away(d, false) || taken);
}

enum deliver_result
deliver(struct worker *w, struct account *a, const struct msg *m, struct conn *publisher)
{
	const struct trie_result *r;
	struct delivery d;
	bool taken;

	if (w->reply_paths != NULL && reply_paths_send(w, a, m, publisher))
		return (DELIVER_TAKEN);
	if ((r = trie_cache_match(w->cache, a->id, a->trie, msg_to(m))) == NULL) {
		delivery_lost(w, publisher);
		return (DELIVER_TAKEN);
	}
	if (r->total == 0)
		return (DELIVER_NOBODY);
	w->asked |= m->reply.n != 0;
	delivery_begin(&d, w, a, m, publisher);
	taken = deliver_plain(&d, r);
	for (uint32_t i = 0; i < r->nqueues && !d.meets_import; i++)
		taken |= queue_choose_in(&d, r, &r->queues[i]) == OFFER_TAKEN;
	taken |= send_away(&d, !taken && !d.meets_import);
	if (d.meets_import)
		taken |= w->hooks->cross(&d, r);
	if (!taken)
		delivery_untaken(&d);
	delivery_end(&d);
	return (taken ? DELIVER_TAKEN : DELIVER_NOBODY);
}

/* ---- nobody took it ---- */

void
deliver_nobody(struct worker *w, struct conn *c, struct str subject, struct str reply,
    uint64_t subs_made)
{
	const struct trie_result *r;
	struct sub *s;
	uint32_t i;

	if (reply.n == 0 || (c->flags & CONN_NO_RESPONDERS) == 0 || c->state == CONN_CLOSING)
		return;
	r = trie_cache_match(w->cache, c->account->id, c->account->trie, reply);
	if (r == NULL)
		conn_no_memory(c, REASON_WRITE_ERROR, "an answer to it");
	for (i = 0; r != NULL && i < r->plain; i++) {
		s = result_sub(r, i);
		if (is_here(w, s) && s->conn == c && s->number <= subs_made) {
			c->kind->write_no_responders(s, subject, reply);
			return;
		}
	}
}

/* ---- scratch ---- */

struct fan *
fan_new(unsigned nworkers)
{
	struct fan *f = calloc(1, sizeof(*f));

	if (f == NULL)
		return (NULL);
	f->chosen = f->chosen_queues = f->search_words = BUF_INIT(INT32_MAX);
	f->to = calloc(nworkers, sizeof(*f->to));
	if (f->to == NULL) {
		free(f);
		return (NULL);
	}
	return (f);
}

void
fan_free(struct fan *f, unsigned nworkers)
{
	unsigned i;

	if (f == NULL)
		return;
	for (i = 0; i < nworkers; i++)
		free(f->to[i].at);
	free(f->to);
	free(f->queues);
	buf_free(&f->chosen);
	buf_free(&f->chosen_queues);
	buf_free(&f->search_words);
	free(f->ranks);
	free(f->line);
	free(f);
}

bool
fan_add(struct worker *w, struct sub *s)
{
	struct fan *f = w->fan;
	struct fan_list *l = &f->to[s->worker];

	if (!sub_claim(s))
		return (false);
	if (ARRAY_RESERVE(l->at, l->size, l->n + 1) != 0) {
		f->starved = true;
		return (false);
	}
	l->at[l->n++] = s->handle;
	stall_note_receiver(w, s);
	f->remote++;
	f->traits |= sub_traits(s);
	return (true);
}

bool
fan_add_queue(struct fan *f, struct sub *s)
{
	if (!sub_claim(s))
		return (false);
	if (ARRAY_RESERVE(f->queues, f->queues_size, f->nqueues + 1) != 0) {
		f->starved = true;
		return (false);
	}
	f->traits |= sub_traits(s);
	f->queues[f->nqueues++] = (struct fan_queue){ s->handle, s->worker, sub_queue(s) };
	return (true);
}
