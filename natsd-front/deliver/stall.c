#include "config.h"

#include "natsd-front/deliver/stall.h"

#include <string.h>

#include "common/base/array.h"
#include "natsd-front/base/text.h"

#define MESSAGE_NS (2 * NS_PER_MS)
#define READ_NS (10 * NS_PER_MS) /* for WORKER_READ_BYTES */
#define STUCK_NS NS_PER_S
#define NOTABLE_NS (5 * NS_PER_MS) /* a stall that is worth a line in the log */

struct hold {
	struct local_source publisher;
	struct handle receiver; /* the subscription that it waits for; HANDLE_NONE: none */
	struct mono since;
	uint64_t messages, bytes; /* that have met a receiver above the gate */
	uint32_t pauses;	  /* its part of the publisher's conn->holds; 0: not announced yet */
	uint32_t sharers;	  /* publishers that waited for its receiver when it began, itself included; 0: not counted yet */
	bool holds_itself;	  /* a publisher of this worker, which is paused for another one at the end of the turn */
};

/* Makes one if there is none.  NULL: no memory. */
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

/* It may finish its read, like a publisher on the receiver's worker: each part of a read would get a hold of its own. */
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

/* near_gate is read second: a receiver shows there before the bytes that took it so far leave on_their_way. */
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

/* False: no memory. */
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

/* NULL: it is below the gate, or gone. */
static const struct conn *
gated_receiver(const struct worker *w, const struct hold *h)
{
	const struct sub *s = slots_find(&w->subs, h->receiver);

	return (s != NULL && s->conn->state != CONN_CLOSING && (s->conn->flags & CONN_GATED) != 0 ? s->conn : NULL);
}

static struct mono
stuck_at(const struct conn *c)
{
	return (mono_add_ns(c->blocked_at, STUCK_NS));
}

/* Of several receivers, a publisher waits for the one with the longest backlog among those that still read. */
static bool
needs_more_time(const struct conn *c, const struct conn *other)
{
	struct mono now = c->worker->now;
	bool reads = mono_before(now, stuck_at(c));

	if (other == NULL)
		return (true);
	return (reads != mono_before(now, stuck_at(other)) ? reads : c->out.pending > other->out.pending);
}

void
stall_publisher(struct delivery *d, struct sub *sub)
{
	struct worker *w = d->w;
	struct hold *h;

	if (d->msg->source != MSG_FROM_CLIENT || w->settings->o.no_fast_producer_stall)
		return;
	sub->conn->stalls++;
	w->stats.stalled++;
	if (d->source.conn.life == 0 || (h = hold_of(w, d->source)) == NULL)
		return;
	if (needs_more_time(sub->conn, gated_receiver(w, h)))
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

static int64_t
between(int64_t least, int64_t n, int64_t most)
{
	return (n < least ? least : n > most ? most : n);
}

/* No hold is for more bytes than fit between the gate and the limit. */
static struct mono
deadline(const struct settings *s, const struct hold *h, const struct conn *receiver)
{
	int64_t bytes = between(0, (int64_t)(h->bytes * h->sharers), (int64_t)(s->max_pending - s->stall_gate));
	int64_t by_messages = (int64_t)h->messages * MESSAGE_NS;
	int64_t longest = between(between(0, by_messages, READ_NS), bytes * READ_NS / WORKER_READ_BYTES, INT64_MAX);
	int64_t shortest = between(0, by_messages, longest);

	return (mono_add_ns(h->since, between(shortest, mono_diff_ns(stuck_at(receiver), h->since), longest)));
}

static uint32_t
count_waiting(const struct worker *w, size_t nholds, const struct conn *receiver)
{
	uint32_t n = 0;

	for (size_t i = 0; receiver != NULL && i < nholds; i++)
		n += gated_receiver(w, &w->holds[i]) == receiver;
	return (n);
}

/* False: the hold is over. */
static bool
keep(struct worker *w, struct hold *h)
{
	const struct conn *receiver = gated_receiver(w, h);
	struct mono until = receiver != NULL ? deadline(w->settings, h, receiver) : w->now;
	struct local_hold end = { .pauses = h->pauses, .timed_out = receiver != NULL,
		.stalled_ns = mono_diff_ns(receiver != NULL ? until : w->now, h->since) };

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
		if (h->sharers == 0)
			h->sharers = 1 + count_waiting(w, kept, gated_receiver(w, h));
		if (keep(w, h))
			w->holds[kept++] = *h;
	}
	w->nholds = kept;
}
