/*
 * STREAM.SNAPSHOT: the stream as it is now, as a NATSARC1 archive in chunks with flow control.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/s2/s2.h"
#include "common/subject/subject.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/reserved.h"
#include "natsd-js/archive/natsarc.h"
#include "natsd-js/backup/consumers.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/store/snapshot.h"
#include "natsd-js/stream/annex.h"
#include "natsd-js/stream/stream_info.h"

#define KEY_PREFIX "backup/" /* and the transfer's subject: the epoch, and the deliver subject */
#define SIZE_LEAST 1024
#define CHUNK_DEFAULT (128 << 10)
#define CHUNK_MOST (1 << 20)
#define WINDOW_DEFAULT (8 << 20)
#define WINDOW_MOST (32 << 20)
#define SLICE_BYTES ((size_t)256 << 10)
#define INTEREST_NS (2 * NS_PER_S) /* for the client to subscribe */

struct asked {
	struct str deliver_subject;
	bool no_consumers, jsck; /* every message is verified anyway */
	int64_t chunk_size, window_size, natsd_deadline;
	struct json_strs natsd_consumers, natsd_exclude;
};

static const struct json_field asked_fields[] = {
	ALWAYS(asked, STR, deliver_subject),
	ALWAYS(asked, BOOL, no_consumers),
	ALWAYS(asked, BOOL, jsck),
	ALWAYS(asked, INT, chunk_size),
	ALWAYS(asked, INT, window_size),
	ALWAYS(asked, INT, natsd_deadline),
	ALWAYS(asked, STRS, natsd_consumers),
	ALWAYS(asked, STRS, natsd_exclude),
};
static const struct json_record asked_record =
    JSON_RECORD("JSApiStreamSnapshotRequest", asked_fields);

struct sender {
	struct transfer t;
	struct snapshot *snapshot; /* NULL: all of it is in `packed` */
	struct backup_saving saving;
	struct timer saving_timer; /* of the memory lane: a full disk must not keep the stream frozen */
	bool frozen;		   /* its stream is, while the consumers are saved */
	uint64_t stream_id;
	struct buf plain, packed;
	size_t packed_sent;
	size_t chunk_bytes;
	uint64_t window, sent, acknowledged; /* chunks */
	struct watch watch;		     /* on the deliver subject */
	bool interest, deserted;
	int64_t starts_at;   /* even without interest */
	int64_t waits_until; /* for an acknowledgement */
	int64_t deadline;
};

/* ---- the head of the archive ---- */

static void
write_head(struct sender *x, struct js_stream *s, size_t consumers)
{
	struct buf text = BUF_UNBOUNDED;
	struct json_out j;

	must(buf_add_str(&x->plain, NATSARC_MAGIC));
	json_begin(&j, &text, 0);
	json_object_begin(&j);
	stream_info_write_counts(&j, s, NULL, consumers);
	json_key(&j, "natsd");
	annex_write(&j, s);
	json_object_end(&j);
	must(json_end(&j));
	must(natsarc_write(&x->plain, &(struct store_message){ .subject = NATSARC_STATE, .time = x->t.start,
	    .payload = buf_str(&text) }));
	buf_free(&text);
}

/* NULL: it has been deleted. */
static struct js_stream *
frozen_stream(const struct sender *x)
{
	struct js_stream *s = js_stream_find(x->t.account, x->t.name);

	return (s != NULL && x->frozen && s->id == x->stream_id ? s : NULL);
}

static void
end_saving(struct sender *x)
{
	struct js_stream *s = frozen_stream(x);

	if (s != NULL)
		js_stream_thaw(s);
	x->frozen = false;
	timer_stop(&js_memory_lane(x->t.account->js)->background, &x->saving_timer);
	backup_saving_free(&x->saving);
}

/* It does not wait for the client, whose window only limits the messages.  false: a consumer is gone. */
static bool
save_consumers(struct sender *x)
{
	const struct js_stream *s = frozen_stream(x);
	struct jetstream *js = x->t.account->js;
	enum result result = s == NULL ? RESULT_ERROR : backup_save_consumers(&x->saving, s, x->t.start, &x->plain);

	if (is_unfinished(result)) {
		must(snappy_frame(&x->packed, x->plain.data, x->plain.len));
		x->plain.len = 0;
		timer_resume(&js_memory_lane(js)->background, &x->saving_timer, result, js->now);
	} else if (result == RESULT_OK) {
		end_saving(x);
		transfer_wake(&x->t, 0);
	}
	return (result != RESULT_ERROR);
}

/* ---- across a crash: the snapshot is lost, but the client learns of it ---- */

static void
store_running(const struct sender *x, bool running)
{
	struct js_stream *s = js_stream_find(x->t.account, x->t.name);
	char key[sizeof(KEY_PREFIX) + TRANSFER_SUBJECT_MAX];
	struct buf value = BUF_UNBOUNDED;

	snprintf(key, sizeof(key), KEY_PREFIX "%s", x->t.subject);
	if (running) {
		must(buf_add(&value, &x->t.lane->epoch, sizeof(x->t.lane->epoch)));
		must(buf_add_str(&value, x->watch.subject));
	}
	if (s != NULL)
		(void)js_stream_flush(s, str_of(key), buf_str(&value));
	buf_free(&value);
}

static bool
end_interrupted(void *stream, struct str key, struct str value)
{
	const struct js_stream *s = stream;
	const struct str epoch = { (const char *)&s->lane->epoch, sizeof(s->lane->epoch) };

	(void)key;
	if (str_starts(value, epoch))
		lane_publish(s->lane, &(struct frame_pub){ .account = s->account->id,
		    .subject = { value.p + epoch.n, value.n - epoch.n },
		    .headers = STR("NATS/1.0 500 JetStream was restarted\r\n\r\n") });
	return (false);
}

void
backups_end_interrupted(struct js_stream *s)
{
	js_stream_read_keys(s, STR(KEY_PREFIX), end_interrupted, s);
}

/* ---- chunks ---- */

static size_t
unsent(const struct sender *x)
{
	return (x->packed.len - x->packed_sent);
}

static enum result
produce_slice(struct sender *x, struct err *err)
{
	enum result result = RESULT_OK;

	while (x->snapshot != NULL && x->plain.len < SLICE_BYTES && !steps_spent()) {
		struct store_message m = { .seq = 0 }; /* as such, it ends the archive */

		if ((result = STORE_TRY(snapshot_next(x->snapshot, &m, err))) == RESULT_ERROR)
			return (RESULT_ERROR);
		if (is_unfinished(result))
			break;
		steps_take_bytes(4 * m.payload.n); /* it is compressed, too */
		must(natsarc_write(&x->plain, &m));
		if (result == RESULT_NONE) {
			snapshot_end(x->snapshot);
			x->snapshot = NULL;
		}
	}
	if (x->packed_sent > 0)
		buf_drop_front(&x->packed, x->packed_sent);
	must(snappy_frame(&x->packed, x->plain.data, x->plain.len));
	x->packed_sent = x->plain.len = 0;
	return (is_unfinished(result) ? result : RESULT_AGAIN);
}

/* Only a full chunk asks for an acknowledgement. */
static void
send_chunk(struct sender *x, size_t bytes)
{
	char reply[2 * TRANSFER_SUBJECT_MAX] = "";

	if (bytes == x->chunk_bytes)
		snprintf(reply, sizeof(reply), "%s.%zu.%" PRIu64, x->t.subject, bytes, ++x->sent);
	lane_publish(x->t.lane, &(struct frame_pub){ .account = x->t.account->id,
	    .subject = x->watch.subject, .reply = str_of(reply),
	    .payload = { (const char *)x->packed.data + x->packed_sent, bytes } });
	x->packed_sent += bytes;
	x->waits_until = x->t.account->js->now + TRANSFER_STALL_NS;
}

/* Sends the empty message at the end and frees the sender.  Both texts may be NULL. */
static void
finish(struct sender *x, const char *status, const char *error)
{
	char headers[ERR_TEXT_MAX + 32] = "";
	struct advisory a;

	if (status != NULL)
		snprintf(headers, sizeof(headers), "NATS/1.0 %s\r\n\r\n", status);
	lane_publish(x->t.lane, &(struct frame_pub){ .account = x->t.account->id,
	    .subject = x->watch.subject, .headers = str_of(headers) });
	log_info("Snapshot of stream '%s > " STR_FMT "' ended: %s", x->t.account->name.p,
	    STR_ARG(x->t.name), error == NULL ? "complete" : error);
	transfer_advisory_begin(&a, &x->t, "advisory.v1.snapshot_complete", true);
	transfer_advisory_send(&a, &x->t, "SNAPSHOT_COMPLETE", error);
	store_running(x, false);
	end_saving(x);
	watch_end(x->t.account->js, &x->watch);
	transfer_end(&x->t);
	snapshot_end(x->snapshot);
	buf_free(&x->plain);
	buf_free(&x->packed);
	free(x);
}

static bool
may_send(const struct sender *x)
{
	return (x->sent - x->acknowledged < x->window);
}

static void
work(struct sender *x)
{
	char status[ERR_TEXT_MAX + 4];
	enum result result = RESULT_AGAIN;
	struct err err;

	if (x->frozen)
		return;
	if (x->snapshot != NULL && unsent(x) < x->chunk_bytes && (result = produce_slice(x, &err)) == RESULT_ERROR) {
		snprintf(status, sizeof(status), "500 %s", err.text);
		finish(x, status, err.text);
		return;
	}
	while (unsent(x) >= x->chunk_bytes && may_send(x) && lane_has_room(x->t.lane, 0))
		send_chunk(x, x->chunk_bytes);
	if (x->snapshot != NULL || unsent(x) >= x->chunk_bytes) {
		transfer_resume(&x->t, result);
		return;
	}
	if (unsent(x) > 0)
		send_chunk(x, unsent(x));
	finish(x, x->sent > 0 ? "204" : NULL, NULL);
}

static void
on_timer(struct timer *timer)
{
	struct sender *x = OWNER_OF(timer, struct sender, t.timer);
	int64_t now = x->t.account->js->now;

	blame_track(blame_key(x->t.account->blame, x->t.name), WORK_REQUEST);
	if (now >= x->deadline)
		finish(x, "408 Deadline Exceeded", "deadline exceeded");
	else if (x->deserted)
		finish(x, "408 No Interest", "no interest");
	else if (!x->interest && now < x->starts_at)
		transfer_wake(&x->t, earlier_of(x->starts_at, x->deadline) - now);
	else if (may_send(x))
		work(x);
	else if (now < x->waits_until)
		transfer_wake(&x->t, earlier_of(x->waits_until, x->deadline) - now);
	else
		finish(x, "408 No Flow Response", "no flow response");
}

static void
on_saving_timer(struct timer *timer)
{
	struct sender *x = OWNER_OF(timer, struct sender, saving_timer);

	blame_track(blame_key(x->t.account->blame, x->t.name), WORK_REQUEST);
	if (!save_consumers(x))
		finish(x, "500 the stream or a consumer was deleted", "the stream or a consumer was deleted");
}

/* Only a subscription to exactly this subject counts.  The `nats` tool chooses a subject that its
 * reply wildcard matches too, and subscribes to it after it has our reply. */
static void
on_interest(struct watch *watch, bool interest)
{
	struct sender *x = OWNER_OF(watch, struct sender, watch);

	x->deserted |= x->interest && !interest;
	x->interest = interest;
	transfer_wake(&x->t, 0);
}

static void
on_acknowledgement(struct request *rq, void *transfer)
{
	struct sender *x = OWNER_OF(transfer, struct sender, t);

	(void)rq;
	if (x->acknowledged < x->sent)
		x->acknowledged++;
	transfer_wake(&x->t, 0);
}

static void
on_cancel(struct transfer *t)
{
	finish(OWNER_OF(t, struct sender, t), "500 JetStream was stopped", "JetStream was stopped");
}

/* ---- the request ---- */

static int64_t
size_within(int64_t asked, int64_t otherwise, int64_t least, int64_t most)
{
	if (asked == 0)
		return (otherwise);
	return (asked < least ? least : asked > most ? most : asked);
}

static struct sender *
start(struct api_call *c, const struct asked *asked, struct snapshot *snapshot)
{
	static const struct endpoint_ops acknowledgements = { .take = on_acknowledgement };
	int64_t chunk = size_within(asked->chunk_size, CHUNK_DEFAULT, SIZE_LEAST, CHUNK_MOST);
	int64_t window = size_within(asked->window_size, WINDOW_DEFAULT, chunk, WINDOW_MOST);
	int64_t allowed = asked->natsd_deadline > 0 ? asked->natsd_deadline : TIMER_NEVER;
	struct sender *x = must_alloc(sizeof(*x));
	struct advisory a;

	*x = (struct sender){ .t = { .cancel = on_cancel, .timer.fire = on_timer },
		.snapshot = snapshot, .plain = BUF_UNBOUNDED, .packed = BUF_UNBOUNDED,
		.chunk_bytes = (size_t)chunk, .window = (uint64_t)(window / chunk),
		.watch = { .changed = on_interest },
		.starts_at = c->js->now + INTEREST_NS, .deadline = later(c->js->now, allowed) };
	transfer_begin(&x->t, c, "ACK", ".>", &acknowledgements);
	watch_begin(c->account, &x->watch, must_copy(&x->t.memory, asked->deliver_subject),
	    STR_NONE);
	store_running(x, true);
	transfer_wake(&x->t, 0);
	transfer_advisory_begin(&a, &x->t, "advisory.v1.snapshot_create", false);
	stream_info_write_state(&a.j, c->rq->stream, NULL);
	transfer_advisory_send(&a, &x->t, "SNAPSHOT_CREATE", NULL);
	return (x);
}

/* The archive shows the consumers of the moment of its messages. */
static void
begin_archive(struct sender *x, struct js_stream *s, struct backup_consumers *consumers)
{
	uint64_t phase;

	STEPS_UNIT(write_head(x, s, consumers->count));
	x->saving = (struct backup_saving){ .consumers = *consumers, .text = BUF_UNBOUNDED };
	*consumers = (struct backup_consumers){ .memory = ARENA_INIT };
	x->saving_timer.fire = on_saving_timer;
	x->stream_id = s->id;
	x->frozen = true;
	s->frozen++;
	phase = steps_begin_item();
	if (!save_consumers(x))
		bug("a backup lists a consumer that does not exist");
	steps_end_item(phase);
}

static int
take_request(struct api_call *c, struct backup_consumers *consumers, struct arena *memory)
{
	struct asked asked = { .chunk_size = 0 };
	struct snapshot *snapshot;
	struct js_stream *s;
	struct sender *x;
	struct err err;

	if (api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_BAD_REQUEST));
	if ((s = api_stream(c)) == NULL || api_read(c, &asked_record, &asked, memory) != 0 ||
	    transfer_may_begin(c) != 0)
		return (-1);
	if (asked.deliver_subject.n > FRAME_SUBJECT_MAX / 2 ||
	    !subject_valid_publish(asked.deliver_subject) || js_is_reserved(asked.deliver_subject))
		return (api_refuse(c, API_SNAPSHOT_DELIVER_SUBJECT_INVALID));
	if (snapshot_begin(s->stored, &snapshot, &err) != RESULT_OK)
		return (api_fail(&c->why, API_STREAM_SNAPSHOT, err.text, NULL));
	STEPS_UNIT(x = start(c, &asked, snapshot));
	begin_archive(x, s, consumers);
	json_key(c->j, "config");
	stream_config_write(c->j, s->config, false);
	stream_info_write_state(c->j, s, NULL);
	return (0);
}

int
backup_begin(struct api_call *c, struct backup_consumers *consumers)
{
	struct arena memory = ARENA_INIT;
	int result = take_request(c, consumers, &memory);

	arena_free(&memory);
	return (result);
}
