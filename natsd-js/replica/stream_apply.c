/*
 * Applies the committed items of a stream's Raft log, through the code that a single server uses.
 *
 * Messages carry their sequence, so one that is stored already is passed over.  Another message
 * under that sequence shows that the copy has diverged, and it is set aside as an orphan.
 * An item that cannot be stored is never skipped: the replica waits, and gives up the leadership.
 */
#include "config.h"

#include <inttypes.h>
#include <xxhash.h>

#include "common/json/pick.h"
#include "natsd-js/replica/letters.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/serve/repeats.h"
#include "natsd-js/replica/reconcile.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/task.h"

/* ---- messages ---- */

enum result
stream_store_copy(struct replica *r, const struct op_message *m, uint64_t seq, bool from_log)
{
	struct store_message copy = { .seq = seq, .time = m->time,
		.subject = m->drawn.n > 0 ? m->drawn : m->subject, .headers = m->headers, .payload = m->payload };
	struct js_stream *s = r->stream;
	struct publish p;
	enum result result;

	if ((result = js_stream_ready(s, m->subject.n + m->headers.n + m->payload.n)) != RESULT_OK)
		return (result);
	/* A leader stores what it proposed even on a full disk.  If all disks are full, it can then
	 * still lead and serve the purge that frees space. */
	copy.promised = r->group.leading || seq <= r->log.last_proposed;
	if (!copy.promised && is_unfinished(result = overflow_make_room_to_follow(s)))
		return (result);
	publish_begin(&p, s, from_log ? FROM_LOG : FROM_CATCH_UP, &copy);
	bounded_reads_begin();
	publish_derive(&p, from_log && !(m->flags & MESSAGE_VERBATIM) && m->drawn.n == 0);
	if (bounded_reads_end()) {
		publish_end(&p);
		return (WAIT_READ);
	}
	p.proposed.skipped = m->subject.n == 0 || (m->flags & MESSAGE_UNWANTED) ||
	    reconcile_omits(r, seq) ||
	    (from_log && !(m->flags & MESSAGE_WANTED) && !retention_takes(s, p.proposed.m.subject));
	/* A message that only uses up its sequence, without being stored, is accepted on a full
	 * disk too.  At most its deduplication id is written, and applying it lets the larger Raft
	 * log entry be compacted. */
	p.proposed.m.promised |= p.proposed.skipped;
	if (from_log && !p.proposed.skipped && (result = task_follower_sweep_before(s, &p.proposed.m)) != RESULT_OK) {
		publish_end(&p);
		return (result == WAIT_PEER ? group_poll(&r->group) : result);
	}
	result = publish_propose(&p);
	replica_fail(r, result == RESULT_ERROR ? p.why.text : NULL);
	if (result == RESULT_OK && p.h->source.n > 0)
		sources_see(s, p.h->source);
	if (result == RESULT_OK && !p.proposed.skipped && r->group.leading)
		retention_arrived(s, &p.proposed.m);
	else if (result == RESULT_OK && !p.proposed.skipped && from_log)
		task_follower_sweep_after(s, seq);
	publish_end(&p);
	return (result);
}

/* Sends the publisher its acknowledgement.  The Raft log has made the message durable, so the reply
 * does not wait for the stream's store. */
static void
acknowledge(struct replica *r, const struct op_message *m, uint64_t seq)
{
	struct js_stream *s = r->stream;
	struct request rq = { .js = s->js, .stream = s, .lane = js_memory_lane(s->js),
		.msg = { .account = s->account->id, .reply = m->reply } };
	struct pub_ack ack = { .seq = seq, .batch = m->batch, .count = m->batch_seq };
	struct arena memory = ARENA_INIT;

	if (s->config->allow_msg_counter)
		ack.total = pick_str(pick_document(m->payload), "val", &memory);
	if (!str_ends(m->reply, STR(".$FI")))
		publish_ack(&rq, &ack);
	arena_free(&memory);
}

/* Checks that a message replayed from the log is the one stored under `seq`.  That is done only
 * under a natsd leader: `seq` is computed by subtracting the logged messages that were rejected,
 * which a nats-server may count differently. */
static enum result
check_replay(struct replica *r, const struct op_message *m, uint64_t seq)
{
	struct store_message stored;
	enum result result;
	struct err err;

	if (r->log.replay_next == 0 || !note_orders_config(r))
		return (RESULT_OK);
	if ((result = STORE_TRY(stream_load(r->stream->stored, seq, &stored, &err))) != RESULT_OK)
		return (is_unfinished(result) ? result : RESULT_OK);
	if (stored.time == m->time)
		return (RESULT_OK);
	(void)err_set(&err, "the two have different messages under sequence %" PRIu64, seq);
	return (replica_leave_history(r, seq, err.text));
}

static enum result
apply_message(struct replica *r, const struct op_message *m, uint64_t index)
{
	const struct js_stream *s = r->stream;
	uint64_t last = stream_last_seq(s->stored), seq = m->number + 1 - r->log.failed;
	enum result result;

	/* Skip a source's flow control message, which mattered only to the leader that logged
	 * it. */
	if (m->payload.n == 0 && m->reply.n > 0 && str_starts(m->headers, STR("NATS/1.0 100 ")))
		return (RESULT_OK);
	r->log.replaying = m->number < r->log.failed || seq < last;
	r->log.replay_next = m->number < r->log.failed ? 0 : seq + 1;
	if (r->log.replaying || seq == last)
		return (check_replay(r, m, seq));
	if ((sync_is_fetching(r->log.stage) || (seq > last + 1 && s->config->mirror == NULL)) &&
	    ((result = catchup_to_sequence(r, seq - 1, index)) != RESULT_OK || (result = reconcile_advance(r)) != RESULT_OK))
		return (result);
	if ((result = stream_store_copy(r, m, seq, true)) != RESULT_OK)
		return (result);
	if (m->reply.n > 0 && group_owns_entry(&r->group))
		acknowledge(r, m, seq);
	return (RESULT_OK);
}

/* ---- atomic batches: kept back until their last message is committed ---- */

static void
end_batch(struct replica *r)
{
	fifo_free(&r->log.batch.items);
	r->log.batch.count = 0;
	r->log.batch.complete = false;
}

static void
reject_batch(struct replica *r)
{
	r->log.failed += r->log.batch.count;
	if (r->group.leading)
		r->log.last_proposed -= r->log.batch.count;
	end_batch(r);
}

static void
add_to_batch(struct replica *r, const struct op_message *m, struct str item)
{
	uint64_t id = XXH3_64bits(m->batch.p, m->batch.n);
	struct stream_log *log = &r->log;
	struct wr out;

	if (log->batch.count > 0 && (id != log->batch.id || m->batch_seq == 1))
		reject_batch(r);
	if (log->batch.count == 0 && m->batch_seq > 1 &&
	    m->number - log->failed < stream_last_seq(r->stream->stored))
		/* Skip the item: its batch began before a snapshot, and the stream already has the
		 * batch's messages. */
		return;
	if (log->batch.count++ == 0)
		log->batch.start = r->group.applied;
	log->batch.id = id;
	log->batch.complete = m->batch_ends;
	out = fifo_push(&log->batch.items, 4 + item.n);
	wr_str32(&out, item);
	if (m->batch_seq != log->batch.count)
		reject_batch(r);
}

/* Stores the messages of a complete atomic batch.  If this takes several turns, requests wait, so
 * that readers see all of the batch or nothing. */
static enum result
store_batch(struct replica *r, uint64_t index)
{
	struct fifo *items = &r->log.batch.items;
	struct op_message m;
	enum result result;

	while (fifo_size(items) > 0) {
		struct rd in = fifo_peek(items);

		(void)op_message_decode(rd_str32(&in), &m, &r->cluster->unpacked);
		if ((result = apply_message(r, &m, index)) != RESULT_OK)
			return (result);
		fifo_drop_to(items, &in);
		if (fifo_size(items) > 0 && steps_spent())
			return (RESULT_AGAIN);
	}
	end_batch(r);
	return (RESULT_OK);
}

static enum result
take_message(struct replica *r, const struct log_item *item, unsigned op)
{
	struct op_message m;
	enum result result;

	if (op_message_decode(item->bytes, &m, &r->cluster->unpacked) != 0)
		return (replica_reject(r, op));
	if (m.batch.n == 0) {
		if ((result = apply_message(r, &m, item->index)) == RESULT_OK && m.receipt.n > 0)
			receipts_add(r, m.receipt);
		return (result);
	}
	if (!r->log.batch.complete)
		add_to_batch(r, &m, item->bytes);
	return (r->log.batch.complete ? store_batch(r, item->index) : RESULT_OK);
}

/* ---- removals ---- */

struct removed {
	struct proposal p;
	struct api_failure why;
	int result;
};

static int
write_removed(struct api_call *c, void *arg)
{
	const struct removed *done = arg;

	if (done->result != 0) {
		c->why = done->why;
	} else if (c->rq->stream == NULL || !task_defers_reply(c)) {
		json_kbool(c->j, "success", true);
		if (done->p.kind == PROPOSE_PURGE)
			json_ku64(c->j, "purged", done->p.purge.purged);
	}
	return (done->result);
}

/* Parses a logged purge into *what.  Returns false if it has nothing to remove. */
static bool
read_purge(const struct replica *r, struct json_value op, struct proposed_purge *what,
    struct arena *memory)
{
	struct json_value request = pick(op, "request");

	*what = (struct proposed_purge){ .filter = filter_parse(pick_str(request, "filter", memory)),
		.below = pick_u64(request, "seq"), .keep = pick_u64(request, "keep") };
	if (str_eq(what->filter.text, STR(">")))
		what->filter = FILTER_ALL;
	if (what->below == 0 && what->keep > 0)
		return (!r->log.replaying);
	/* Limit the purge to the messages that existed when it was logged, so that a replay spares
	 * later ones. */
	if (what->below == 0 ||
	    (r->log.replaying && !filter_is_any(what->filter) && what->below > pick_u64(op, "last_seq")))
		what->below = pick_u64(op, "last_seq") + 1;
	return (what->below > 1);
}

/* After a purge that keeps the newest N messages, the leader logs a second purge of all matching
 * messages below the first one that it still has.  A member that was catching up may have lacked
 * some of the newest N, and kept older ones instead.  The second purge removes those, and removes
 * nothing on the leader. */
static void
log_ends_of_purges(struct replica *r)
{
	struct js_stream *s = r->stream;

	while (fifo_size(&r->log.purges) > 0 && !js_stream_is_busy(s)) {
		struct rd in = fifo_peek(&r->log.purges);
		struct proposal end = { .kind = PROPOSE_PURGE, .stream = s, .purge.what.filter = filter_parse(rd_str32(&in)) };
		struct api_failure why;

		STEPS_UNIT(end.purge.what.below = message_first_matching(s->stored, end.purge.what.filter));
		if (end.purge.what.below > 1 && stream_lost(s->stored) == 0)
			(void)propose(&end, &why);
		fifo_drop_to(&r->log.purges, &in);
	}
	if (fifo_size(&r->log.purges) > 0)
		group_resume(&r->group, WAIT_STREAM);
}

/* Whether, during a replay, message `seq` did not exist yet at the present position of the log. */
static bool
is_ahead_of_replay(const struct replica *r, uint64_t seq)
{
	return (r->log.replaying && r->log.replay_next != 0 && seq >= r->log.replay_next);
}

/* Whether a logged removal can be applied now.  Only a purge without filter and "keep" may overtake
 * an unfinished removal; any other would give different results on different replicas. */
static enum result
may_remove_now(const struct js_stream *s, const struct proposal *p, const struct requester *asked)
{
	bool overtakes = p->kind == PROPOSE_PURGE && p->purge.what.keep == 0 && filter_is_any(p->purge.what.filter);

	if (overtakes ? !tasks_admit_removal(s) : js_stream_is_busy(s))
		return (WAIT_STREAM);
	if (!lane_has_room(s->lane, 0))
		return (WAIT_ROOM);
	return (consumers_are_delivering(s) && asked->client.n > 0 ? RESULT_AGAIN : RESULT_OK);
}

static enum result
apply_removal(struct replica *r, unsigned op, struct json_value body, struct arena *memory)
{
	struct js_stream *s = r->stream;
	struct removed done = { .p = { .kind = op == OP_PURGE ? PROPOSE_PURGE : PROPOSE_REMOVE,
		.time = s->js->wall, .stream = s, .committed = true } };
	struct requester asked = { .client = pick_object(body, "client") };
	bool removes = op != OP_PURGE || read_purge(r, body, &done.p.purge.what, memory);
	enum result result;

	if (body.kind != JSON_OBJECT)
		return (replica_reject(r, op));
	if ((result = may_remove_now(s, &done.p, &asked)) != RESULT_OK)
		return (result);
	if (op == OP_PURGE && removes && done.p.purge.what.keep > 0 && task_follower_awaits_sweep(s))
		return (group_poll(&r->group));
	if (op == OP_DELETE_MESSAGE) {
		done.p.removal.seq = pick_u64(body, "seq");
		done.p.removal.erase = !pick_bool(body, "no_erase");
	}
	if (op == OP_DELETE_MESSAGE && is_ahead_of_replay(r, done.p.removal.seq))
		done.result = api_failf(&done.why, API_SEQUENCE_NOT_FOUND, "%" PRIu64, done.p.removal.seq);
	else if (removes)
		done.result = propose(&done.p, &done.why);
	if (is_unfinished(done.p.result))
		return (done.p.result);
	replica_fail(r, done.result == 0 ? NULL : stream_fenced(s->stored));
	/* A purge up to a sequence beyond the last message makes that sequence the stream's next
	 * one. */
	if (op == OP_PURGE && r->log.replay_next != 0 && done.p.purge.what.below > r->log.replay_next)
		r->log.replay_next = done.p.purge.what.below;
	if (op == OP_PURGE && done.result == 0 && r->group.leading && done.p.purge.what.keep > 0 &&
	    (done.p.purge.purged > 0 || done.p.purge.unfinished)) {
		struct wr out = fifo_push(&r->log.purges, 4 + done.p.purge.what.filter.text.n);

		wr_str32(&out, done.p.purge.what.filter.text);
	}
	if (r->failure == NULL && asked.client.n > 0) {
		asked.subject = pick_str(body, "subject", memory);
		asked.reply = pick_str(body, "reply", memory);
		if (group_owns_entry(&r->group))
			(void)answer_requester(s->account, js_memory_lane(s->js), &asked, write_removed, &done);
		else
			repeats_record_served(s->js, asked.subject, asked.reply);
	}
	return (r->failure == NULL ? RESULT_OK : RESULT_ERROR);
}

static enum result
take_range(struct replica *r, struct str body)
{
	struct seq_range gap;

	if (op_range_decode(body, &gap) != 0)
		return (replica_reject(r, OP_DELETE_RANGE));
	r->log.replaying &= gap.first + gap.count <= stream_last_seq(r->stream->stored);
	if (gap.count > 0 && gap.first + gap.count > r->log.replay_next && r->log.replay_next != 0)
		r->log.replay_next = gap.first + gap.count;
	return (gap.count == 0 || gap.first + gap.count - 1 <= stream_last_seq(r->stream->stored) ? RESULT_OK :
	    stream_store_copy(r, &(struct op_message){ .time = 0 }, gap.first + gap.count - 1, false));
}

/* ---- callbacks of the stream's Raft group ---- */

static enum result
take_item(struct replica *r, const struct log_item *item, unsigned op, struct str body)
{
	struct arena memory = ARENA_INIT;
	struct json_value note;
	enum result result;

	if ((item->type == ITEM_NORMAL || sync_is_making_room(r->log.stage)) && (result = reconcile_advance(r)) != RESULT_OK)
		return (result);
	if (item->type == ITEM_NORMAL && (result = note_end_replay(r)) != RESULT_OK)
		return (result);
	if (item->type != ITEM_NORMAL)
		return (item->type != ITEM_SNAPSHOT || item->own ? RESULT_OK : catchup_to_snapshot(r, item));
	if (op == OP_DELETE_RANGE && (note = pick(pick_document(body), "natsd")).kind == JSON_OBJECT)
		return (note_apply(r, note, item->term, item->own));
	if ((result = note_before_item(r, item)) != RESULT_OK)
		return (result);
	if (op != OP_PURGE && op != OP_DELETE_MESSAGE)
		return (op == OP_DELETE_RANGE ? take_range(r, body) : take_message(r, item, op));
	result = apply_removal(r, op, pick_document(body), &memory);
	arena_free(&memory);
	return (result);
}

static enum result
apply(struct group *g, const struct log_item *item)
{
	struct replica *r = OWNER_OF(g, struct replica, group);
	struct str body = item->bytes;
	unsigned op = item->type == ITEM_NORMAL ? op_cut(&body) : OP_NONE;
	enum result result;

	if (r->cluster->removed || r->stream->offline != NULL || !replica_is_assigned(r))
		return (RESULT_ERROR);
	if (sync_is_cutting(r->log.stage))
		return (WAIT_STREAM);
	replica_blame_crashes(r, WORK_APPLY);
	replica_changed(r);
	/* The log is applied from its start: it is new, is replayed or was lost. */
	if (g->applied.index == 0 && g->applied.items == 0) {
		r->log.failed = 0;
		r->log.replaying = stream_messages(r->stream->stored) > 0;
		r->log.replay_next = 1;
		end_batch(r);
	}
	r->log.replaying &= !item->own || item->type != ITEM_SNAPSHOT;
	if (item->type == ITEM_SNAPSHOT || (g->applied.index == 0 && g->applied.items == 0))
		buf_free(&r->log.replayed_config);
	if (r->log.batch.count > 0 && op != OP_BATCH_MESSAGE && op != OP_BATCH_COMMIT)
		reject_batch(r);
	if ((result = take_item(r, item, op, body)) != RESULT_OK)
		return (result);
	replica_track_logged(r, item);
	if (item->term > g->copy_term)
		g->copy_term = item->term;
	return (RESULT_OK);
}

/* Whether this follower holds messages beyond the end of its natsd leader's whole log.  A follower
 * stores only what is committed, so such a copy has diverged. */
static bool
exceeds_log(const struct replica *r)
{
	const struct group *g = &r->group;

	return (r->log.replaying && r->log.replay_next != 0 && stream_last_seq(r->stream->stored) >= r->log.replay_next &&
	    r->logging == LOGGING_WHOLE && r->log.noted_term == g->status.term && r->log.batch.count == 0 &&
	    group_is_current(g) && !group_is_elected(g) && g->applied.index >= g->status.last);
}

static void
check_history(struct replica *r)
{
	const struct group *g = &r->group;

	if (r->stream->offline != NULL || !replica_is_assigned(r))
		return;
	if ((g->status.state & GROUP_DIVERGED) && g->applied.index >= g->status.commit && replica_may_set_aside(r))
		replica_set_aside(r, "the leader's log lacks entries that are committed here");
	else if (exceeds_log(r))
		(void)replica_leave_history(r, r->log.replay_next, "it holds messages that the leader's log has not given out");
}

static void
changed(struct group *g)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	check_history(r);
	log_revival_track(r);
	stream_log_forget_applied(r);
	log_ends_of_purges(r);
	/* If this copy is catching up, continue to fetch the leader's deduplication ids and deleted
	 * sequences.  Applying a log item does so too, but the stream may be idle. */
	if (g->applied.index > 0 && r->stream->offline == NULL && replica_is_assigned(r) && !sync_is_cutting(r->log.stage))
		group_resume(g, reconcile_advance(r));
	replica_group_changed(r);
	if (r->log.stage == SYNC_BACKLOG && group_is_current(g))
		replica_sync(r, SYNC_DONE);
}

static enum result
list_gaps(struct replica *r)
{
	struct stream_summary *s = &r->log.summary;
	uint64_t first, last;
	struct err err;

	while (s->messages > 0 && r->log.summarized < s->last_seq) {
		uint64_t seq = r->log.summarized + 1;
		enum result found = STORE_TRY(stream_next_run(r->stream->stored, seq, &first, &last, &err));

		if (found == RESULT_NONE || (found == RESULT_OK && first > s->last_seq))
			first = (last = s->last_seq) + 1;
		else if (found != RESULT_OK)
			return (is_unfinished(found) ? found : RESULT_NONE);
		if (first > seq)
			must(buf_add(&s->deleted, &(struct seq_range){ seq, first - seq },
			    sizeof(struct seq_range)));
		r->log.summarized = last;
		steps_take(1);
		if (last < s->last_seq && steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

static void
begin_summary(struct replica *r)
{
	struct stream *stored = r->stream->stored;
	struct stream_summary *s = &r->log.summary;

	buf_free(&s->deleted);
	*s = (struct stream_summary){ .messages = stream_messages(stored), .bytes = stream_bytes(stored),
		.last_seq = stream_last_seq(stored), .failed = r->log.failed, .deleted = BUF_UNBOUNDED };
	s->first_seq = s->last_seq == 0 ? (uint64_t)stream_info_begins_at_one(stored) : stream_first_seq(stored);
	if (s->messages > 0 && stream_lost(stored) > 0 && stream_lost_after(stored, 0) < s->first_seq)
		s->first_seq = stream_lost_after(stored, 0);
	r->log.summarized = s->first_seq - (s->first_seq > 0);
}

/* Writes the stream's snapshot: its totals and deleted sequences.  None is taken while lost
 * messages await repair, because other members would take them for deleted ones. */
static enum result
snapshot(struct group *g, struct buf *out)
{
	struct replica *r = OWNER_OF(g, struct replica, group);
	struct stream_summary *s = &r->log.summary;
	enum result result = RESULT_NONE;

	replica_blame_crashes(r, WORK_APPLY);
	if (!r->log.summarizing)
		begin_summary(r);
	if ((r->logging == LOGGING_PARTIAL && g->leading) ||
	    (replica_rules(r)->snapshots && r->log.batch.count == 0 && !r->log.replaying && r->log.replayed_config.len == 0 &&
	    !js_stream_is_busy(r->stream)))
		result = list_gaps(r);
	if (stream_awaits_repair(r->stream->stored) && !(r->logging == LOGGING_PARTIAL && g->leading))
		result = RESULT_NONE;
	if (result == RESULT_OK && message_last_waits(r->stream))
		result = WAIT_READ;
	if ((r->log.summarizing = is_unfinished(result)))
		return (result);
	if (result == RESULT_OK &&
	    (g->js->options->js_snapshot_sources || nodes_accept_snapshot_sources(r->cluster) || receipts_exist(r))) {
		s->source_count = sources_summarize(r->stream, &r->cluster->text);
		note_summarize(r, s, &r->cluster->text);
	}
	if (result == RESULT_OK)
		stream_summary_encode(out, s);
	buf_free(&s->deleted);
	return (result);
}

const struct group_ops stream_group_ops = { apply, changed, snapshot, replica_lose_log };

void
stream_log_free(struct replica *r)
{
	catchup_cancel(r);
	catchup_stop_sending(r);
	reconcile_free(r);
	copy_audit_free(r);
	r->log.refetch.differs_from = 0;
	call_cancel(&r->log.standing.poll);
	call_cancel(&r->log.refetch.call);
	successor_cancel(r);
	r->log.refetch.from = 0;
	end_batch(r);
	walk_reset(&r->log.assigned);
	id_table_free(&r->log.touched);
	fifo_free(&r->log.touches);
	fifo_free(&r->log.purges);
	r->log.last_proposed = r->log.barrier = r->log.config_note = r->log.expiry_note = 0;
	buf_free(&r->log.summary.deleted);
	buf_free(&r->log.replayed_config);
	r->log.replaying = r->log.summarizing = false;
}
