/*
 * Stores an accepted message, tells the consumers, republishes it, and removes the messages that
 * limits or a roll-up displace.
 */
#include "config.h"

#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/api/reserved.h"
#include "natsd-js/schedule/schedule.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define LAST_KEY STR("last") /* its value: sequence u64, time i64, message id */

/* ---- the last sequence ---- */

struct str
message_lasting_id(const struct last_message *last)
{
	return (last->is_erased ? STR("") : buf_str(&last->id));
}

static enum result
flush_last(struct dirty *d)
{
	struct js_stream *s = OWNER_OF(d, struct js_stream, last.dirty);
	struct str id = message_lasting_id(&s->last);
	size_t bytes = 16 + id.n;
	struct buf *value = &s->lane->scratch;
	struct wr out;

	value->len = 0;
	out = wr_of(must_have(buf_room(value, bytes)), bytes);
	wr_u64(&out, stream_last_seq(s->stored));
	wr_u64(&out, (uint64_t)s->last.time);
	wr_bytes(&out, id.p, id.n);
	value->len = bytes;
	return (js_stream_flush(s, LAST_KEY, buf_str(value)));
}

static void
set_last(struct js_stream *s, int64_t time, struct str id)
{
	s->last.known = true;
	s->last.is_erased = false;
	s->last.time = time;
	s->last.id.len = 0;
	if (id.n > 0)
		must(buf_add_str(&s->last.id, id));
}

const struct last_message *
message_last_used(struct js_stream *s)
{
	uint64_t seq = stream_last_seq(s->stored);
	struct store_message m;
	struct str value;
	struct err err;

	if (!s->last.known && stream_get(s->stored, LAST_KEY, &value) == RESULT_OK) {
		struct rd in = rd_of(value.p, value.n);

		if (rd_u64(&in) == seq) {
			int64_t time = (int64_t)rd_u64(&in);

			set_last(s, time, rd_bytes(&in, rd_left(&in)));
		}
	}
	if (!s->last.known && seq > 0 && STORE_TRY(stream_load(s->stored, seq, &m, &err)) == RESULT_OK)
		set_last(s, m.time, header_get(m.headers, STR("Nats-Msg-Id")));
	return (&s->last);
}

bool
message_last_waits(struct js_stream *s)
{
	if (s->last.known || s->offline != NULL)
		return (false);
	bounded_reads_begin();
	(void)message_last_used(s);
	return (bounded_reads_end());
}

int64_t
message_last_time(struct js_stream *s)
{
	struct stream_state st;

	if (message_last_used(s)->time != 0)
		return (s->last.time);
	stream_state(s->stored, &st);
	return (st.last_time);
}

static void
store_last(struct js_stream *s)
{
	s->last.dirty.flush = flush_last;
	lane_dirty(s->lane, &s->last.dirty, s->last.id.len + STORE_CHANGE_BYTES);
}

void
message_restore_last(struct js_stream *s, int64_t time, struct str id)
{
	if (!message_last_waits(s) && message_last_used(s)->time == time && str_eq(message_lasting_id(&s->last), id))
		return;
	set_last(s, time, id);
	store_last(s);
}

/* Removes the Nats-Msg-Id of the erased message `seq` from the stored record of the stream's last
 * message (LAST_KEY).  Messages without an id do not update that record, so it may describe `seq`
 * even if newer messages exist. */
void
message_erase_id(struct js_stream *s, uint64_t seq)
{
	struct str value;

	if (seq == stream_last_seq(s->stored)) {
		s->last.time = message_last_time(s);
		s->last.known = s->last.is_erased = true;
		store_last(s);
	} else if (stream_get(s->stored, LAST_KEY, &value) == RESULT_OK) {
		struct rd in = rd_of(value.p, value.n);

		if (rd_u64(&in) == seq)
			(void)js_stream_flush(s, LAST_KEY, STR_NONE);
	}
}

/* ---- messages that reads must not return ---- */

/* Whether message `seq` is not durable yet and the journal cannot be written.  During such a
 * failure reads are answered without waiting for a commit.  They must not show this message, since
 * after a power cut its sequence would go to another one. */
static bool
awaits_journal(const struct js_stream *s, uint64_t seq)
{
	for (unsigned i = 0; i < 2 && s->lane->failure != NULL && !stream_is_replicated(s); i++)
		if (s->first_stored[i].commit > s->lane->durable && seq >= s->first_stored[i].seq)
			return (true);
	return (false);
}

enum result
message_vouch(const struct js_stream *s, const struct store_message *m, struct err *err)
{
	if (awaits_journal(s, m->seq))
		(void)err_set(err, "%s", s->lane->failure);
	else if (tasks_block_message(s, m))
		(void)err_set(err, TASKS_BLOCKED_TEXT);
	else if (stream_is_replicated(s) && stream_lost_removals(s->stored))
		(void)err_set(err, "this replica may hold messages that were removed");
	else
		return (RESULT_OK);
	return (RESULT_ERROR);
}

/* ---- storing a message ---- */

static enum result
store(struct stream *stored, struct proposed_message *pm, struct err *err)
{
	uint64_t unused = pm->m.seq - !pm->skipped; /* sequences up to this one get no message */
	enum result r = RESULT_OK;

	if (!pm->skipped && pm->m.seq <= stream_last_seq(stored)) {
		(void)err_set(err, "its sequence is already used");
		return (RESULT_ERROR);
	}
	/*
	 * A skipped message takes a sequence, but only its Nats-Msg-Id is stored.  Store the id
	 * first: once the sequence is taken, a replica would not retry the message.
	 */
	if (pm->skipped && pm->m.id.n > 0 && (r = stream_id_put(stored, &pm->m, err)) != RESULT_OK)
		return (r);
	if (unused > stream_last_seq(stored) && (r = stream_advance(stored, unused, err)) != RESULT_OK)
		return (r);
	return (pm->skipped ? RESULT_OK : stream_append(stored, &pm->m, err));
}

int
message_record(struct proposal *p, struct api_failure *why)
{
	struct err err;
	enum result r = store(p->stream->stored, p->message, &err);

	if (r == RESULT_OK)
		return (0);
	p->result = r;
	if (r != RESULT_FULL || stream_fenced(p->stream->stored) != NULL)
		return (api_fail(why, API_STREAM_STORE_FAILED, err.text, NULL));
	advise_out_of_storage(p->stream);
	return (api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
}

static void
republish(const struct js_stream *s, const struct proposed_message *pm)
{
	struct frame_pub pub = { .account = s->account->id, .subject = pm->m.subject };
	struct buf *headers = &s->lane->scratch;
	struct arena memory = ARENA_INIT;

	if (js_transform(s->republish, &pub.subject, &memory) && subject_valid_publish(pub.subject) &&
	    !js_is_reserved(pub.subject)) {
		headers_begin(headers, pm->m.headers);
		headers_add_place(headers, s->name, &pm->m);
		headers_add_number(headers, "Nats-Last-Sequence", pm->previous);
		if (s->config->republish->headers_only)
			headers_add_number(headers, "Nats-Msg-Size", pm->m.payload.n);
		else
			pub.payload = pm->m.payload;
		pub.headers = headers_end(headers);
		lane_publish(s->lane, &pub);
	}
	arena_free(&memory);
}

static void
purge_subject(struct js_stream *s, const struct store_message *m, struct str subject)
{
	task_purge(s, &(struct proposed_purge){ .filter = headers_purge_filter(m, subject), .below = m->seq });
}

void
message_apply(struct proposal *p)
{
	const struct proposed_message *pm = p->message;
	const struct store_message *m = &pm->m;
	struct js_stream *s = p->stream;
	struct first_stored *first = &s->first_stored[s->lane->open % 2];
	bool passed = false, covered = task_covers_message(s, m->seq);

	if (first->commit != s->lane->open)
		*first = (struct first_stored){ s->lane->open, m->seq };
	set_last(s, m->time, pm->id);
	if (pm->id.n > 0 || pm->skipped)
		store_last(s);
	if (pm->ends_schedule.n > 0 && (!covered || pm->skipped))
		purge_subject(s, m, pm->ends_schedule);
	if (!pm->skipped) {
		passed = consumers_see(s, m->seq, m->subject);
		if (s->schedules != NULL)
			schedules_see(s, m);
		if (s->republish != NULL && s->log->status(s).owns_entry)
			republish(s, pm);
		if (!pm->fetched && !covered)
			task_enforce_limits(s, &m->subject);
	}
	/* A Nats-Rollup header removes the older messages of the subject, or of the stream.  If
	 * `covered`, a queued task does that later, by reading the stored messages' headers.  But a
	 * `skipped` message is not stored, because no consumer wants its subject, so the task would
	 * miss it.  If such a message rolls up the whole stream, that is done here.  If it rolls up
	 * only its subject, there is nothing to remove. */
	if (pm->rollup == ROLLUP_SUBJECT && !covered)
		purge_subject(s, m, m->subject);
	else if (pm->rollup == ROLLUP_ALL && (!covered || pm->skipped))
		task_purge(s, &(struct proposed_purge){ .filter = FILTER_ALL, .below = m->seq });
	if (passed && !stream_is_replicated(s))
		retention_arrived(s, &p->message->m);
}
