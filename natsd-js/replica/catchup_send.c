/*
 * The leader sends a range of its stream to a member that catches up.  The member acknowledges each
 * message on a subject that ends in its size, which opens the window again.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "common/json/pick.h"
#include "natsd-js/replica/replica.h"

#define WINDOW_BYTES	  ((uint64_t)2 << 20)
#define SILENCE_NS	  (10 * NS_PER_S)

struct catchup_sender {
	LIST_ENTRY(catchup_sender) link;
	struct replica *replica;
	uint64_t peer, next, last;
	uint64_t outstanding; /* bytes */
	int64_t heard_at;
	bool warned;
	struct timer timer;
	struct call acks;
	struct str inbox;
};

static void
sender_free(struct catchup_sender *x)
{
	LIST_REMOVE(x, link);
	x->replica->cluster->catchup_bytes -= x->outstanding;
	js_signal(x->replica->stream->js, WAIT_PEER); /* other senders share that window */
	timer_stop(&js_memory_lane(x->replica->stream->js)->timers, &x->timer);
	call_cancel(&x->acks);
	free(x);
}

static void
send_message(struct catchup_sender *x, const struct store_message *stored)
{
	struct op_message m = { .number = stored->seq, .time = stored->time,
		.subject = stored->subject, .headers = stored->headers, .payload = stored->payload };
	struct cluster *cl = x->replica->cluster;
	size_t bytes = op_message_size(&m);
	struct wr out;

	cl->text.len = 0;
	out = must_append(&cl->text, bytes);
	op_message_encode(&out, &m);
	call_send(&x->acks, x->inbox, bytes, buf_str(&cl->text));
	x->outstanding += bytes;
	cl->catchup_bytes += bytes;
}

static void
warn_of_deletion(struct catchup_sender *x)
{
	const struct node *node = node_of(x->replica->cluster, x->peer);

	if (node->cannot_reconcile && !x->warned)
		log_warn("JetStream " REPLICA_FMT " has lost messages on every copy, from sequence %" PRIu64 "; server "
		    STR_FMT " can only take them for deleted", REPLICA_ARG(x->replica), x->next, STR_ARG(node->name));
	x->warned = true;
}

/* The first part of the gap before `end` that is all deleted or all lost. */
static void
send_gap(struct catchup_sender *x, uint64_t end)
{
	const struct stream *stored = x->replica->stream->stored;
	uint64_t lost = stream_lost_after(stored, x->next - 1);
	bool is_lost = lost != 0 && lost == x->next;
	char item[OP_RANGE_MAX];

	if (is_lost)
		warn_of_deletion(x);
	if (lost != 0)
		end = MIN(end, is_lost ? stream_lost_run_end(stored, lost) + 1 : lost);
	call_publish(x->replica->cluster->js, x->inbox, STR_NONE,
	    op_range_encode((struct seq_range){ x->next, end - x->next }, is_lost, item));
	steps_take(1);
	x->next = end;
}

/* A nats-server or an earlier release takes a loss for a deletion, so it is sent only once no member can repair it. */
static enum result
send_loss(struct catchup_sender *x)
{
	struct stream *stored = x->replica->stream->stored;
	uint64_t lost = stream_lost_after(stored, x->next - 1), first, last;
	struct err err;

	if (STORE_TRY(stream_next_run(stored, x->next, &first, &last, &err)) != RESULT_OK || first != lost)
		return (RESULT_ERROR);
	if (lost == x->next && lost <= fitness_last_repairable(x->replica))
		return (WAIT_PEER);
	send_gap(x, x->last + 1);
	return (RESULT_OK);
}

/* The next message and the gap before it. */
static enum result
send_next(struct catchup_sender *x, struct stream_filter *all)
{
	struct store_message m;
	struct err err;
	enum result found = STORE_TRY(stream_next_surviving(all, x->next, &m, &err));
	uint64_t seq = found == RESULT_OK && m.seq <= x->last ? m.seq : x->last + 1;

	if (found == RESULT_DAMAGED)
		return (send_loss(x));
	if (found != RESULT_OK && found != RESULT_NONE)
		return (is_unfinished(found) ? found : RESULT_ERROR);
	if (seq > x->next)
		send_gap(x, seq);
	if (seq == x->next && seq <= x->last) {
		send_message(x, &m);
		x->next++;
	}
	return (RESULT_OK);
}

static bool
has_window(const struct catchup_sender *x)
{
	const struct cluster *cl = x->replica->cluster;

	return (x->outstanding < WINDOW_BYTES && lane_has_room(js_memory_lane(cl->js), 0) &&
	    cl->catchup_bytes < (uint64_t)cl->js->options->js_max_catchup);
}

static void
on_timer(struct timer *t)
{
	struct catchup_sender *x = OWNER_OF(t, struct catchup_sender, timer);
	struct js_stream *s = x->replica->stream;
	struct stream_filter *all = must_have(stream_filter_new(s->stored, FILTERS_ALL));
	enum result state = s->js->now - x->heard_at < SILENCE_NS ? RESULT_OK : RESULT_ERROR;

	js_stream_at_work(s, WORK_TIMER);
	while (state == RESULT_OK && !steps_spent() && x->next <= x->last && has_window(x))
		state = send_next(x, all);
	stream_filter_free(all);
	if (state != RESULT_ERROR && x->next <= x->last) {
		if (state == RESULT_OK)
			state = has_window(x) || !lane_has_room(js_memory_lane(s->js), 0) ? RESULT_AGAIN : WAIT_PEER;
		timer_advance(&js_memory_lane(s->js)->timers, t, x->heard_at + SILENCE_NS);
		js_resume(s->js, t, state);
		return;
	}
	if (state != RESULT_ERROR)
		call_publish(x->replica->cluster->js, x->inbox, STR_NONE, STR_NONE);
	sender_free(x);
}

static void
take_ack(struct request *rq, void *sender)
{
	struct catchup_sender *x = sender;
	uint64_t bytes = call_part(rq);

	if (rq->msg.payload.n > 0) {
		sender_free(x);
	} else if (bytes <= x->outstanding) {
		x->outstanding -= bytes;
		x->replica->cluster->catchup_bytes -= bytes;
		x->heard_at = rq->js->now;
		js_signal(rq->js, WAIT_PEER);
	}
}

static struct catchup_sender *
sender_of(const struct replica *r, uint64_t peer)
{
	struct catchup_sender *x;

	LIST_FOREACH(x, &r->log.senders, link)
		if (x->peer == peer)
			break;
	return (x);
}

void
catchup_take_request(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	uint64_t peer = pick_peer(body, "peer"), last = pick_u64(body, "last_seq");
	struct replica *r = replica;
	struct catchup_sender *x;
	char *text;

	if ((x = sender_of(r, peer)) != NULL)
		sender_free(x);
	if (group_peer(&r->group, peer)->id == 0 || last > stream_last_seq(r->stream->stored) ||
	    !str_starts(rq->msg.reply, STR("$JSC.R.")))
		return; /* it asks again */
	x = must_alloc(sizeof(*x) + rq->msg.reply.n);
	text = (char *)(x + 1);
	*x = (struct catchup_sender){ .replica = r, .peer = peer, .next = pick_u64(body, "first_seq"),
		.last = last, .heard_at = rq->js->now, .timer.fire = on_timer,
		.inbox = str_place(&text, rq->msg.reply) };
	LIST_INSERT_HEAD(&r->log.senders, x, link);
	call_begin(&x->acks, rq->js, take_ack, x);
	timer_advance(&js_memory_lane(rq->js)->timers, &x->timer, rq->js->now);
}

void
catchup_stop_sending(struct replica *r)
{
	for (struct catchup_sender *x = LIST_FIRST(&r->log.senders), *next; x != NULL; x = next) {
		next = LIST_NEXT(x, link);
		sender_free(x);
	}
}

uint64_t
catchup_lag(const struct replica *r, uint64_t peer)
{
	const struct catchup_sender *x = sender_of(r, peer);

	return (x == NULL ? 0 : x->last + 1 - x->next);
}
