#include "config.h"

#include "natsd-front/deliver/stall.h"

#include <string.h>

#include "common/base/array.h"
#include "natsd-front/base/text.h"
#include "natsd-front/conn/server_link.h"

#define MESSAGE_NS (2 * NS_PER_MS)
/* Longest pause of a publisher for each WORKER_READ_BYTES that it sends to a slow receiver. */
#define READ_NS (10 * NS_PER_MS)
/*
 * While a link is paused for a hand-over (link/pause.h), publishers that fill its output are
 * stalled.  They may still be stalled for this long after the pause, while the backlog drains.
 */
#define CATCH_UP_NS (10 * NS_PER_S)
#define NOTABLE_NS (5 * NS_PER_MS) /* a stall that is worth a line in the log */

struct hold {
	struct local_source publisher;
	/*
	 * A subscription of the slowest receiver that the publisher has sent to; HANDLE_NONE: none.
	 */
	struct handle receiver;
	struct mono since;
	/* What the publisher has sent to slow receivers (backlog above stall_gate). */
	uint64_t messages, bytes;
	/* How often this record has paused the publisher (its share of conn->holds); 0: not yet. */
	uint32_t pauses;
	/*
	 * The publisher is on this worker, and is to be paused at the end of the turn because of a
	 * receiver on another worker.
	 */
	bool holds_itself;
};

/* Finds or adds the record of this publisher's pause for slow receivers.  NULL: no memory. */
static struct hold *
hold_of(struct worker *w, struct local_source publisher)
{
	for (size_t i = w->nholds; i-- > 0;) {
		const struct local_source *held = &w->holds[i].publisher;

		if (held->worker == publisher.worker && held->conn.slot == publisher.conn.slot &&
		    held->conn.life == publisher.conn.life)
			return (&w->holds[i]);
	}
	if (ARRAY_RESERVE(w->holds, w->holds_size, w->nholds + 1) != 0)
		return (NULL);
	w->holds[w->nholds] = (struct hold){ .publisher = publisher, .since = w->now };
	return (&w->holds[w->nholds++]);
}

/* ---- the publisher's worker ---- */

static void
pause_publisher(struct conn *c)
{
	c->holds++;
	conn_pause(c, CONN_PAUSE_STALL, (struct mono){ 0 });
}

static void
log_stall(const struct conn *c, const struct local_hold *m)
{
	char span[TEXT_DURATION_MAX];

	if (m->timed_out && log_wants(LOG_LVL_DEBUG)) {
		text_duration(span, m->stalled_ns);
		conn_log(c, LOG_LVL_DEBUG, "Timed out of fast producer stall (%s)", span);
	}
	if (m->stalled_ns >= NOTABLE_NS)
		conn_log_seldom(c, LOG_LVL_WARN, "Producer was stalled for a total of %ums",
		    (unsigned)(m->stalled_ns / NS_PER_MS));
}

static void
obey(struct worker *w, enum local_type type, const struct local_hold *m)
{
	struct conn *c = slots_find(&w->conns, m->conn);

	if (c == NULL)
		return;
	if (type == LOCAL_HOLD) {
		pause_publisher(c);
		return;
	}
	log_stall(c, m);
	if ((c->holds -= m->pauses) == 0)
		conn_resume(c, CONN_PAUSE_STALL);
}

void
stall_record(struct worker *w, const struct ring_rec *rec)
{
	struct local_hold m;

	memcpy(&m, rec->data, sizeof(m));
	obey(w, (enum local_type)rec->type, &m);
}

/*
 * Pauses the publisher at the end of the turn, so that it finishes the input already read.  If it
 * were paused at once, each part of that input would be stalled separately.
 */
static void
pause_after_turn(const struct delivery *d)
{
	struct hold *h = hold_of(d->w, d->source);

	if (h == NULL) {
		pause_publisher(d->publisher);
		return;
	}
	d->publisher->holds++;
	h->holds_itself = true;
}

static void
pause_unless_released(struct worker *w, struct hold *h)
{
	struct conn *c = slots_find(&w->conns, h->publisher.conn);

	h->holds_itself = false;
	if (c != NULL && c->holds != 0)
		conn_pause(c, CONN_PAUSE_STALL, (struct mono){ 0 });
}

/*
 * Counts a client's bytes as in transit to worker `to`, and pauses the client if there are too many
 * or a receiver there is nearly full.  on_their_way (bytes in transit) must be accessed before
 * near_gate (nearly full receivers).  The receiving worker updates them in the opposite order, so
 * bytes that have just filled a receiver show in at least one of the two.
 */
void
stall_count_out(const struct delivery *d, unsigned to, struct local_msg *head)
{
	struct worker *w = d->w;
	struct worker_public *there = &w->shared->pub[to];
	size_t bytes = w->links[to].uncounted;
	uint64_t receivers = w->links[to].receivers;

	w->links[to].uncounted = 0;
	w->links[to].receivers = 0;
	if (d->publisher == NULL || d->msg->source != MSG_FROM_CLIENT)
		return;
	head->counted = (uint32_t)bytes;
	if (atomic_fetch_add(&there->on_their_way, head->counted) + head->counted > w->settings->stall_window)
		pause_publisher(d->publisher);
	else if ((atomic_load(&there->near_gate) & receivers) != 0 && !w->settings->o.no_fast_producer_stall)
		pause_after_turn(d);
	else
		return;
	head->flags |= LOCAL_HELD;
}

/* ---- the receiver's worker ---- */

/* Sends LOCAL_HOLD or LOCAL_RELEASE to the publisher's worker.  False: no memory. */
static bool
tell(struct worker *w, struct local_source publisher, enum local_type type, struct local_hold m)
{
	m.conn = publisher.conn;
	if (publisher.worker != w->index)
		return (local_say(&w->links[publisher.worker], type, &m, sizeof(m)));
	obey(w, type, &m);
	return (true);
}

static void
announce(struct worker *w, struct hold *h)
{
	if (h->pauses == 0 && tell(w, h->publisher, LOCAL_HOLD, (struct local_hold){ .pauses = 1 }))
		h->pauses = 1;
}

/*
 * The slow receiver for which the publisher is paused.  NULL: it is gone, or its backlog is below
 * the threshold stall_gate.
 */
static const struct conn *
gated_receiver(const struct worker *w, const struct hold *h)
{
	const struct sub *s = slots_find(&w->subs, h->receiver);

	return (s != NULL && s->conn->state != CONN_CLOSING && (s->conn->flags & CONN_GATED) != 0 ? s->conn : NULL);
}

/*
 * Until when publishers to this link may be held because the other server has announced a pause
 * (link/pause.h); a past time if not at all.  A leaf node can open any number of connections, so
 * the leaf connections of an account share one time budget.
 */
static struct mono
held_for_pause(const struct conn *c)
{
	struct mono now = c->worker->now, end = link_paused_until(c->link);

	if (end.ns == 0 || !mono_before(now, mono_add_ns(end, CATCH_UP_NS)))
		return (end);
	return (hold_credit_draw(c->listener == LISTENER_LEAF ? &c->account->leaf_holds : &c->link->holds, now));
}

static bool
is_paused(const struct conn *c)
{
	return (mono_before(c->worker->now, held_for_pause(c)));
}

static bool
needs_more_time(const struct conn *c, const struct conn *other)
{
	return (is_paused(c) != is_paused(other) ? is_paused(c) : c->out.pending > other->out.pending);
}

void
stall_publisher(struct delivery *d, struct sub *sub)
{
	struct worker *w = d->w;
	const struct conn *other;
	struct hold *h;

	if (d->msg->source != MSG_FROM_CLIENT || w->settings->o.no_fast_producer_stall)
		return;
	sub->conn->stalls++;
	w->stats.stalled++;
	if (d->source.conn.life == 0 || (h = hold_of(w, d->source)) == NULL)
		return;
	if ((other = gated_receiver(w, h)) == NULL || needs_more_time(sub->conn, other))
		h->receiver = sub->handle;
	if (d->stalled)
		return;
	d->stalled = true;
	h->messages++;
	h->bytes += d->msg->subject.n + d->msg->line.n + d->msg->body.n;
	if (h->pauses == 0 && h->bytes > w->settings->stall_window) {
		announce(w, h);
		worker_publish(w);
	}
}

void
stall_count_in(struct worker *w, const struct local_msg *head)
{
	struct hold *h;

	atomic_fetch_sub(&w->shared->pub[w->index].on_their_way, head->counted);
	if ((head->flags & LOCAL_HELD) == 0)
		return;
	if ((h = hold_of(w, head->source)) != NULL)
		h->pauses++;
	else if (!tell(w, head->source, LOCAL_RELEASE, (struct local_hold){ .pauses = 1 }))
		w->stats.dropped++;
}

/*
 * When the pause of a publisher for a slow receiver times out.  The time grows with the bytes sent,
 * since a publisher on another worker may get several reads through before it is paused.  It is
 * halved while the receiver writes a large batch, to match nats-server, which counts a whole batch
 * as pending until its last byte is written.
 */
static struct mono
deadline(const struct hold *h, const struct conn *receiver)
{
	struct mono pause = held_for_pause(receiver), from = mono_before(h->since, pause) ? pause : h->since;
	uint64_t bytes = h->bytes > WORKER_READ_BYTES ? h->bytes : WORKER_READ_BYTES;
	int64_t by_reads = (int64_t)bytes * READ_NS / WORKER_READ_BYTES;
	int64_t by_messages = (int64_t)h->messages * MESSAGE_NS;
	int64_t ns = by_messages < by_reads ? by_messages : by_reads;

	if (mono_before(receiver->worker->now, pause))
		return (pause);
	return (mono_add_ns(from, receiver->batch_bytes > receiver->worker->settings->max_pending / 2 ? ns / 2 : ns));
}

/* Keeps the publisher paused, or releases it.  False: the hold is over. */
static bool
keep(struct worker *w, struct hold *h)
{
	const struct conn *receiver = gated_receiver(w, h);
	struct mono until = receiver != NULL ? deadline(h, receiver) : w->now;
	struct local_hold end = { .pauses = h->pauses, .timed_out = receiver != NULL,
		.stalled_ns = mono_diff_ns(receiver != NULL ? until : w->now, h->since) };

	if (receiver != NULL && !mono_before(w->now, until))
		conn_log_seldom(receiver, LOG_LVL_WARN,
		    "Slow receiver stalls its publishers: %zu bytes pending", receiver->out.pending);
	if (mono_before(w->now, until))
		announce(w, h);
	else if (h->pauses == 0 || tell(w, h->publisher, LOCAL_RELEASE, end))
		return (false);
	else
		until = mono_add_ns(w->now, MESSAGE_NS);
	if (w->holds_due.ns == 0 || mono_before(until, w->holds_due))
		w->holds_due = until;
	return (true);
}

void
stall_run(struct worker *w)
{
	size_t kept = 0;

	w->holds_due = (struct mono){ 0 };
	for (struct hold *h = w->holds; h < w->holds + w->nholds; h++) {
		if (h->holds_itself)
			pause_unless_released(w, h);
		if (keep(w, h))
			w->holds[kept++] = *h;
	}
	w->nholds = kept;
}
