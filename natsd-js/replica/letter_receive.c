/*
 * The leader of a stream takes rounds of dead letters.  It stores as many of a round as it can at once; the consumer
 * sends the others again.
 */
#include "config.h"

#include "common/base/killpoint.h"
#include "common/base/num.h"
#include "natsd-js/replica/letters.h"
#include "natsd-js/stream/publish.h"

#define LIST_BYTES (ROUND_LETTERS * sizeof(uint64_t))
#define SWEEP_STEPS 8u

struct outcome {
	enum result waits; /* the first letter does, for the disk */
	struct wr stored, refused;
	struct api_failure why; /* of the last refusal */
	char stored_bytes[LIST_BYTES], refused_bytes[LIST_BYTES];
};

static bool
is_in_flight(const struct replica *r, const struct letter_origin *o)
{
	return (log_is_in_flight(r->stream->log->status(r->stream), o->proposal));
}

static void
forget(struct replica *r, struct letter_origin *o)
{
	if (o->seqs.len > 0 && stream_is_replicated(r->stream))
		note_forget_receipts(r, o->name);
	else
		receipts_forget(r, o->name);
	o->proposal = r->group.proposed;
}

/* ---- the letters ---- */

/* The next letter cannot be decided before the log has committed more. */
static bool
next_defers(struct js_stream *s, struct round round)
{
	struct store_message m;
	struct publish p;
	uint64_t seq;
	bool defers;

	if (!round_next(&round, &seq, &m))
		return (false);
	publish_begin(&p, s, FROM_SERVER, &m);
	defers = s->log->defers(&p);
	publish_end(&p);
	return (defers);
}

/* false: it is neither stored nor refused. */
static bool
store_letter(struct replica *r, const struct letter_origin *o, uint64_t seq, const struct store_message *m,
    struct outcome *done)
{
	char receipt[RECEIPT_MAX];
	bool decided = true;
	enum result result;
	struct publish p;

	publish_begin(&p, r->stream, FROM_SERVER, m);
	p.proposed.receipt = receipt_encode(o, seq, receipt);
	if ((result = letter_publish(&p)) == RESULT_OK) {
		if (!stream_is_replicated(r->stream))
			receipts_add(r, p.proposed.receipt);
		wr_u64(&done->stored, seq);
	} else if (is_unfinished(result) || p.why.error == API_CLUSTER_NOT_LEADER) {
		if (wr_len(&done->stored) + wr_len(&done->refused) == 0)
			done->waits = result;
		decided = false;
	} else {
		done->why = p.why;
		wr_u64(&done->refused, seq);
	}
	publish_end(&p);
	return (decided);
}

static void
store_letters(struct replica *r, struct letter_origin *o, struct round *round, struct outcome *done)
{
	struct js_stream *s = r->stream;
	struct store_message m;
	uint64_t seq;

	forget(r, o);
	for (unsigned n = 0; n < ROUND_LETTERS && round_next(round, &seq, &m); n++)
		if (!store_letter(r, o, seq, &m, done) || steps_spent() || js_stream_is_busy(s) ||
		    !lane_has_room(s->lane, rd_left(&round->letters)) || next_defers(s, *round))
			break;
	o->proposal = r->group.proposed;
	KILL_POINT("js: letters stored");
}

/* ---- a request ---- */

static void
reply(struct request *rq, uint64_t ticket, struct str receipts, const struct outcome *done)
{
	char bytes[8 + 3 * 2 + 2 * LIST_BYTES + sizeof(done->why.text)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u64(&out, ticket);
	wr_str16(&out, receipts);
	wr_str16(&out, (struct str){ done->refused_bytes, wr_len(&done->refused) });
	wr_str16(&out, str_of(done->why.text));
	rq->stream->log->confirm_read(rq->stream);
	if (wr_end(&out) == 0)
		request_reply(rq, STR_NONE, (struct str){ bytes, wr_len(&out) });
}

static void
answer(struct request *rq, struct replica *r, struct letter_origin *o, struct round *round)
{
	struct outcome done = { .why.text = "" };
	struct str receipts = buf_str(&o->seqs);

	done.stored = wr_of(done.stored_bytes, LIST_BYTES);
	done.refused = wr_of(done.refused_bytes, LIST_BYTES);
	if (o->ticket != 0 && o->ticket == round->ticket) {
		store_letters(r, o, round, &done);
		if (request_defer(rq, done.waits))
			return;
		receipts = (struct str){ done.stored_bytes, wr_len(&done.stored) };
	}
	o->ticket = round->more || receipts.n > 0 ? random_u64() | 1 : 0;
	reply(rq, o->ticket, receipts, &done);
	receipts_release(r, o);
}

static void
take(struct request *rq, void *replica)
{
	struct replica *r = replica;
	struct letter_origin *o;
	struct round round;

	if (r->duty != DUTY_LEAD || !r->stream->log->status(r->stream).leads || !round_read(rq->msg.payload, &round))
		return;
	if ((o = receipts_find(r, round.origin)) == NULL && r->receipts->origins.count >= ORIGINS_MAX)
		return;
	if (o != NULL && is_in_flight(r, o)) {
		rq->result = WAIT_PEER;
		r->awaits_log = true;
		replica_update_parking(r);
	} else if (next_defers(r->stream, round)) {
		rq->result = WAIT_PEER;
	} else {
		answer(rq, r, receipts_get(r, round.origin, round.meta_index), &round);
	}
}

const struct endpoint_ops letter_rounds = { .kind = REQUEST_INGEST, .take = take };

/* ---- consumers that were deleted during an exchange ---- */

static bool
is_gone(const struct replica *r, const struct letter_origin *o)
{
	struct str created = o->name, stream = str_cut(&created, '.'), consumer = str_cut(&created, '.');
	const struct asset *a = asset_find(r->cluster, r->stream->account->name, stream, consumer);
	int64_t time;

	return (r->cluster->current && r->cluster->meta.applied.index >= o->meta_index && (a == NULL || a->applied == NULL ||
	    num_parse_i64(created, INT64_MIN, INT64_MAX, &time) != 0 || time != a->applied->created));
}

static bool
may_sweep(struct replica *r)
{
	struct js_stream *s = r->stream;

	return (r->duty == DUTY_LEAD && !r->parks && s->log->status(s).leads && s->log->status(s).has_room && lane_has_room(s->lane, 0));
}

void
letters_sweep(struct timer *t)
{
	struct receipts *all = OWNER_OF(t, struct receipts, sweep);
	struct replica *r = all->replica;

	while (all->swept < all->origins.count && may_sweep(r) && !steps_spent()) {
		struct letter_origin *o = all->origins.at[all->swept++].item;

		steps_take(SWEEP_STEPS);
		if (is_in_flight(r, o) || !is_gone(r, o))
			continue;
		o->ticket = 0;
		forget(r, o);
		receipts_release(r, o);
	}
	if (all->swept >= all->origins.count)
		all->swept = 0;
	if (all->origins.count > 0)
		timer_set(&r->stream->lane->timers, t, r->stream->js->now + (all->swept > 0 && may_sweep(r) ? 1 : NS_PER_S));
}
