/*
 * STREAM.RESTORE: chunks fill a hidden stream, which appears with the reply to the empty message
 * that ends them.  Each chunk is answered when it has been read; after a failure they are still
 * answered, because clients look for an error only at the end.
 */
#include "config.h"

#include <inttypes.h>

#include "common/json/json_in.h"
#include "common/json/pick.h"
#include "natsd-js/archive/unpack_backup.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/annex.h"
#include "natsd-js/stream/stream_info.h"

#define RESUMABLE_NS (600 * NS_PER_S)
/* How long the reply to a restore waits for each restored consumer to get its replicas. */
#define SPREADING_NS (60 * NS_PER_S)
#define REPLIES_MAX ((size_t)1 << 20)
/* Largest size of a stream to restore, so that adding it to the storage totals cannot overflow. */
#define BYTES_MAX (UINT64_C(1) << 56)

struct receiver {
	struct transfer t;
	enum {
		READING, /* the backup is being received and unpacked */
		WRITING, /* the store is writing the stream's files */
		SHOWN,	 /* the restored stream is visible to clients */
		FAILED	 /* the restore has failed; `why` has the reason */
	} phase;
	const struct restore_ops *ops;
	struct stream_config *config;
	struct loader loader;
	struct unpack *unpack;
	struct api_failure why;
	uint64_t received; /* bytes of chunks */
	/* Bytes that this restore has added to used_bytes of its account and its lane. */
	uint64_t counted;
	/* The reply subjects of the chunks that are not acknowledged yet, each followed by a
	 * space. */
	struct buf replies;
	/* The whole backup has been read; only its consumers may be left to store. */
	bool unpacked;
	/* Reply subject of the empty chunk that ends the client's upload; empty until that
	 * arrives. */
	struct str end_reply;
	/* The token with which the client can resume an interrupted restore; empty: none. */
	struct str resume;
	int64_t gives_up_at;  /* when to stop waiting for the client's next chunk; 0: not waiting */
	/* Iterates over the restored consumers; the reply to the restore waits for each to get its
	 * replicas. */
	struct name_walk spread;
	/* The reply to a restore waits for each restored consumer in turn to get its replicas.
	 * This is the deadline for the current consumer; 0: that wait has not begun. */
	int64_t spread_until;
};

static struct request
request_of(const struct receiver *x, struct str reply)
{
	return ((struct request){ .js = x->t.account->js, .account = x->t.account,
	    .lane = x->t.lane, .msg = { .account = x->t.account->id, .reply = reply } });
}

/* ---- failure and end ---- */

static void
count_bytes(struct receiver *x, uint64_t bytes)
{
	x->t.account->used_bytes[x->t.lane->index] += bytes - x->counted;
	x->t.lane->first->used_bytes += bytes - x->counted;
	x->counted = bytes;
}

static void
release(struct receiver *x)
{
	count_bytes(x, 0);
	unpack_free(x->unpack);
	x->unpack = NULL;
	loader_free(&x->loader);
}

static void
fail(struct receiver *x, enum api_error error, const char *text)
{
	if (x->phase != FAILED)
		api_fail(&x->why, error, text, NULL);
	x->phase = FAILED;
	release(x);
}

static void
fail_to_add(struct receiver *x, const struct api_failure *why)
{
	struct err err;

	err_set(&err, "error adding stream: %s (%d)", why->text, (int)why->error);
	fail(x, API_STREAM_RESTORE, err.text);
}

static void
send_result(struct receiver *x)
{
	struct request rq = request_of(x, x->end_reply);
	struct buf text = BUF_UNBOUNDED;
	struct json_out j;

	json_begin(&j, &text, 0);
	json_object_begin(&j);
	json_kstr(&j, "type", STR("io.nats.jetstream.api.v1.stream_create_response"));
	if (x->phase == SHOWN) {
		stream_info_write(&j, js_stream_find(rq.account, x->t.name), INFO_VERSIONS, NULL);
	} else {
		json_key(&j, "error");
		api_failure_write(&j, &x->why);
	}
	json_object_end(&j);
	must(json_end(&j));
	request_reply(&rq, STR_NONE, buf_str(&text));
	buf_free(&text);
}

static void
finish(struct receiver *x)
{
	struct advisory a;

	send_result(x);
	log_info("Restore of stream '%s > " STR_FMT "' ended after %" PRIu64 " bytes: %s",
	    x->t.account->name.p, STR_ARG(x->t.name), x->received,
	    x->phase == SHOWN ? "complete" : x->why.text);
	transfer_advisory_begin(&a, &x->t, "advisory.v1.restore_complete", true);
	json_ku64(&a.j, "bytes", x->received);
	transfer_advisory_send(&a, &x->t, "RESTORE_COMPLETE", NULL);
	release(x);
	transfer_end(&x->t);
	stream_config_free(x->config);
	buf_free(&x->replies);
	free(x);
}

static void
on_cancel(struct transfer *t)
{
	struct receiver *x = OWNER_OF(t, struct receiver, t);

	fail(x, API_STREAM_RESTORE, "JetStream was stopped");
	finish(x);
}

/* ---- reading ---- */

/* Charges the stream being restored to its account, and returns whether the storage limits allow
 * it.  At least the size that the archive declares is charged, so that an oversized backup is
 * refused early. */
static bool
fits_limits(struct receiver *x)
{
	uint64_t bytes = stream_bytes(restore_stream(x->loader.restore));
	struct api_failure why;

	if (x->loader.announced_bytes > bytes)
		bytes = x->loader.announced_bytes;
	if (bytes > BYTES_MAX)
		return (false);
	count_bytes(x, bytes);
	return (js_account_may_store(x->t.account, x->config, 0, &why) == 0);
}

static int
admit_consumer(struct loader *l, const struct consumer_config *config, struct api_failure *why)
{
	const struct receiver *x = OWNER_OF(l, struct receiver, loader);

	return (x->ops->admit(x->t.account, x->t.name, config, why));
}

static enum result
complete(struct receiver *x, struct err *err)
{
	int64_t most = js_account_limits(x->t.account, x->config->num_replicas)->max_consumers;
	enum result result;

	/* Check only the account's max_consumers.  A valid backup may exceed the stream's own
	 * max_consumers, which may have been lowered after the consumers were created. */
	if (most > 0 && x->loader.consumers.count > most)
		return (result_of(err_set(err, "maximum consumers limit reached")));
	x->unpacked = true;
	if ((result = loader_store_consumers(&x->loader, err)) != RESULT_OK)
		return (result);
	x->phase = WRITING;
	return (result_of(loader_complete(&x->loader, err)));
}

/* Unpacks one slice of the received backup and, at its end, stores the consumers.  RESULT_OK: all
 * input so far is read, or the restore has failed.  Any other result means that work remains. */
static enum result
read_slice(struct receiver *x)
{
	bool memory = x->config->storage == STORAGE_MEMORY;
	struct err err;
	enum result result = restore_ready(x->loader.restore, &err);

	if (result == RESULT_OK && !x->unpacked)
		result = unpack_slice(x->unpack, x->end_reply.n > 0, &err);
	if (!fits_limits(x)) {
		fail(x, memory ? API_MEMORY_RESOURCES_EXCEEDED : API_STORAGE_RESOURCES_EXCEEDED, NULL);
		return (RESULT_OK);
	}
	if (result == RESULT_OK)
		result = complete(x, &err);
	if (result != RESULT_OK && !is_unfinished(result))
		fail(x, API_STREAM_RESTORE, err.text);
	return (is_unfinished(result) && result != WAIT_PEER ? result : RESULT_OK);
}

static void
answer_chunks(struct receiver *x)
{
	struct str all = buf_str(&x->replies);

	for (size_t from = 0, at = 0; at < all.n; at++)
		if (all.p[at] == ' ') {
			struct request rq = request_of(x, (struct str){ all.p + from, at - from });

			request_reply(&rq, STR_NONE, STR_NONE);
			from = at + 1;
		}
	x->replies.len = 0;
}

static void
take_annex(const struct receiver *x, struct js_stream *s)
{
	if (s->offline == NULL)
		annex_apply(s, pick_document(buf_str(&x->loader.annex)));
}

/* Checks the restored stream's name, subjects and limits again, since other streams may have
 * claimed them during the transfer.  The storage limit can depend on the free disk space plus
 * JetStream's usage.  So during the check the restored files count as usage at their full size on
 * disk, or they would lower that limit. */
static int
check_again(struct receiver *x, struct api_call *call)
{
	uint64_t counted = x->counted, real;
	int rc;

	STEPS_UNIT(real = stream_real_bytes(restore_stream(x->loader.restore)));
	if (x->t.lane->index == STORAGE_FILE && real > counted)
		count_bytes(x, real);
	rc = x->ops->check(call, x->config);
	count_bytes(x, counted);
	return (rc);
}

static enum result
try_to_show(struct receiver *x)
{
	struct request rq = request_of(x, STR_NONE);
	struct api_call call = { .js = rq.js, .account = rq.account, .rq = &rq, .restores = true };
	enum result result = WAIT_ROOM;
	struct stream *stored = NULL;
	struct err err;

	if (js_stream_find(rq.account, x->t.name) != NULL)
		fail(x, API_STREAM_NAME_EXIST_RESTORE_FAILED, NULL);
	else if (check_again(x, &call) != 0)
		fail_to_add(x, &call.why);
	else if (request_claims(&rq, x->t.lane))
		result = restore_end(&x->loader.restore, &stored, &err);
	if (result == RESULT_OK) {
		struct js_stream *s = x->ops->load(rq.account, x->t.lane, stored);

		if (s == NULL)
			bug("a stream was restored under a name in use");
		js_stream_restored(s);
		take_annex(x, s);
		count_bytes(x, 0);
		x->phase = SHOWN;
	} else if (!is_unfinished(result)) {
		fail(x, API_STREAM_RESTORE, err.text);
	}
	return (result);
}

static enum result
await_replicas(struct receiver *x, const struct js_stream *s)
{
	const struct js_consumer *c;
	struct err err;

	for (;;) {
		if (!name_walk_next(&x->spread, &s->consumers, NULL))
			return (RESULT_OK);
		if (x->ops->is_spreading(c = x->spread.item[0]))
			break;
		x->spread_until = 0;
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	name_walk_repeat(&x->spread);
	if (x->spread_until == 0)
		x->spread_until = s->js->now + SPREADING_NS;
	if (s->js->now < x->spread_until) {
		timer_advance(&x->t.lane->timers, &x->t.timer, x->spread_until);
		return (WAIT_PEER);
	}
	err_set(&err, "the stream exists, but its consumer \"" STR_FMT "\" is not replicated yet", STR_ARG(c->name));
	fail(x, API_STREAM_RESTORE, err.text);
	return (RESULT_OK);
}

/* Waits until the restored stream's consumers are loaded and have reached their replicas, because
 * the reply to the restore includes their number. */
static enum result
await_consumers(struct receiver *x)
{
	const struct js_stream *s = js_stream_find(x->t.account, x->t.name);

	if (s != NULL)
		return (s->loading != NULL ? WAIT_STREAM : await_replicas(x, s));
	fail(x, API_STREAM_RESTORE, "the stream was deleted");
	return (RESULT_OK);
}

static void
await_client(struct receiver *x)
{
	int64_t now = x->t.account->js->now;

	if (x->gives_up_at == 0)
		x->gives_up_at = now + (x->resume.n > 0 ? RESUMABLE_NS : TRANSFER_STALL_NS);
	if (now < x->gives_up_at) {
		transfer_wake(&x->t, x->gives_up_at - now);
		return;
	}
	fail(x, API_STREAM_RESTORE, "the client sent no more chunks");
	finish(x);
}

static void
on_timer(struct timer *timer)
{
	struct receiver *x = OWNER_OF(timer, struct receiver, t.timer);
	enum result result = WAIT_ROOM;

	if (x->phase == READING && (result = read_slice(x)) != RESULT_OK) {
		transfer_resume(&x->t, result);
		return;
	}
	answer_chunks(x);
	if (x->end_reply.n > 0 && x->phase == WRITING)
		result = try_to_show(x);
	if (x->end_reply.n == 0)
		await_client(x);
	else if (x->phase == WRITING || (x->phase == SHOWN && (result = await_consumers(x)) != RESULT_OK))
		transfer_resume(&x->t, result);
	else
		finish(x);
}

static void
on_chunk(struct request *rq, void *transfer)
{
	struct receiver *x = OWNER_OF(transfer, struct receiver, t);
	const struct frame_msg *m = &rq->msg;
	struct err err;

	if (x->end_reply.n > 0)
		return;
	x->received += m->payload.n;
	x->gives_up_at = 0;
	if (m->reply.n == 0)
		fail(x, API_STREAM_RESTORE, "a chunk has no reply subject");
	else if (m->payload.n == 0)
		x->end_reply = must_copy(&x->t.memory, m->reply);
	else if (buf_addf(&x->replies, STR_FMT " ", STR_ARG(m->reply)) != 0)
		fail(x, API_STREAM_RESTORE, "too many chunks wait for their replies");
	else if (x->phase == READING && unpack_add(x->unpack, m->payload, &err) != 0)
		fail(x, API_STREAM_RESTORE, err.text);
	transfer_wake(&x->t, 0);
}

/* ---- for a cluster, whose assignment a restore follows ---- */

static struct receiver *
find_running(const struct js_account *a, struct str name)
{
	struct transfer *t;

	LIST_FOREACH(t, &a->transfers, link)
		if (t->cancel == on_cancel && str_eq(t->name, name) && OWNER_OF(t, struct receiver, t)->phase != FAILED)
			return (OWNER_OF(t, struct receiver, t));
	return (NULL);
}

bool
restore_is_running(const struct js_account *a, struct str name)
{
	return (find_running(a, name) != NULL);
}

void
restore_fail(const struct js_account *a, struct str name, const char *why)
{
	struct receiver *x = find_running(a, name);

	if (x != NULL)
		fail(x, API_STREAM_RESTORE, why);
}

void
restore_set_created(const struct js_account *a, struct str name, int64_t created)
{
	struct receiver *x = find_running(a, name);

	if (x != NULL)
		x->loader.created = created;
}

/* ---- the request ---- */

static struct receiver *
find_resumable(const struct api_call *c, struct str resume)
{
	struct transfer *t;

	LIST_FOREACH(t, &c->account->transfers, link) {
		struct receiver *x = OWNER_OF(t, struct receiver, t);

		if (t->cancel == on_cancel && resume.n > 0 && str_eq(t->name, c->stream) &&
		    str_eq(x->resume, resume) && x->phase != FAILED && x->end_reply.n == 0)
			return (x);
	}
	return (NULL);
}

static void
invite(struct api_call *c, struct receiver *x)
{
	x->gives_up_at = 0;
	transfer_wake(&x->t, 0);
	json_kstr(c->j, "deliver_subject", str_of(x->t.subject));
	if (x->resume.n > 0)
		json_ku64(c->j, "natsd_offset", x->received);
}

struct str
restore_token(struct str object)
{
	struct json_value token = pick(pick_document(object), "natsd_resume");

	return (token.kind == JSON_STRING ? token.text : STR(""));
}

bool
restore_is_resumable(const struct api_call *c, struct str resume)
{
	return (find_resumable(c, resume) != NULL);
}

bool
restore_resume(struct api_call *c, struct str resume)
{
	struct receiver *x = find_resumable(c, resume);

	if (x != NULL)
		invite(c, x);
	return (x != NULL);
}

void
restore_receive(struct api_call *c, struct stream_config *config, struct str resume, const struct restore_ops *ops)
{
	static const struct endpoint_ops chunks = { .take = on_chunk };
	const struct options *o = c->js->options;
	struct receiver *x = must_alloc(sizeof(*x));
	struct advisory a;
	struct err err;

	*x = (struct receiver){ .t = { .cancel = on_cancel, .timer.fire = on_timer },
		.ops = ops, .config = config, .replies = BUF_INIT(REPLIES_MAX),
		.unpack = must_have(unpack_new(&x->loader)) };
	transfer_begin(&x->t, c, "RESTORE", "", &chunks);
	x->resume = must_copy(&x->t.memory, resume);
	if (c->why.error == API_STREAM_SUBJECT_OVERLAP)
		fail_to_add(x, &c->why);
	else if (loader_begin(&x->loader, x->t.lane->store, c->account->name, config, &err) != 0)
		fail(x, API_STREAM_RESTORE, err.text);
	x->loader.max_payload = (uint64_t)o->max_payload;
	x->loader.admit = admit_consumer;
	x->loader.epoch = x->t.lane->epoch;
	x->loader.around = js_account_consumer_limits(c->account, config);
	x->loader.around.existing = true;
	transfer_advisory_begin(&a, &x->t, "advisory.v1.restore_create", false);
	transfer_advisory_send(&a, &x->t, "RESTORE_CREATE", NULL);
	invite(c, x);
}
