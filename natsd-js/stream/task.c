#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "natsd-js/api/stored_feature.h"
#include "natsd-js/schedule/schedule.h"
#include "natsd-js/stream/message_get.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/task_priv.h"

#define TASKS_KEY STR("tasks")
#define PURGE_SPAN 4096u /* most sequences that one slice purges */
/*
 * With more consumers, even a short stream is purged in slices, since each is told of each message.
 */
#define PURGE_CONSUMERS 32u
#define TASK_STEPS 16u
#define TASK_BYTES (1 + 4 * 8 + 5 * 4) /* stored size of a task, without its strings */
#define PURGE_OF_SUBJECT 0x81u /* the stored kind of a TASK_PURGE whose `*` and `>` are no wildcards */
#define LISTED_BYTES (STORE_SLACK_BYTES / 2)
#define ERASE_WAIT_NS (30 * NS_PER_S)
#define BLOCKED_NS (500 * NS_PER_MS) /* retry interval for a task that a disk fault blocks */
/* The largest request body that a task keeps for the API audit event. */
#define REQUEST_KEPT_MAX ((size_t)256 << 10)

/* ---- one slice ---- */

/* Purges at most PURGE_SPAN sequences, since the store reads each removed message.  A purge of all
 * messages reads none, and needs no limit. */
static enum result
purge_below(struct stream *stored, uint64_t seq, uint64_t *purged, struct err *err)
{
	uint64_t first = stream_first_seq(stored);
	bool part = seq <= stream_last_seq(stored) && seq > first && seq - first > PURGE_SPAN &&
	    stream_messages(stored) > PURGE_SPAN;
	enum result r = stream_purge_below(stored, part ? first + PURGE_SPAN : seq, purged, err);

	return (r == RESULT_OK && part ? RESULT_AGAIN : r);
}

static enum result
purge_messages(struct js_stream *s, struct task *t, struct err *err)
{
	enum result r;
	uint64_t purged = 0, bytes = stream_bytes(s->stored);

	stream_tell_cost(s->stored, s->consumers.count);
	if (!filter_is_any(t->filter))
		r = stream_purge_filter(s->stored, t->filter, t->seq, t->keep, &purged, err);
	else if (t->seq > 0)
		r = purge_below(s->stored, t->seq, &purged, err);
	else if (t->keep == 0 && s->consumers.count > PURGE_CONSUMERS)
		r = stream_purge_below(s->stored, stream_last_seq(s->stored) + 1, &purged, err);
	else
		r = stream_purge_keep(s->stored, t->keep, &purged, err);
	t->purged += purged;
	if (filter_is_any(t->filter) && t->seq > 0)
		overflow_count(s, t->seq, purged);
	store_expect_space(s->lane->store, bytes - stream_bytes(s->stored));
	if (r == RESULT_OK && !filter_is_any(t->filter) && t->keep == 0 && (t->seq == 0 || t->seq > stream_last_seq(s->stored)))
		r = message_track_purge(s->stored, t->filter, err);
	return (r);
}

static enum result
purge_slice(struct js_stream *s, struct task *t, struct err *err)
{
	enum result r;

	s->purging = true;
	r = t->followers.listed ? RESULT_OK : STORE_TRY(purge_messages(s, t, err));
	if (r == RESULT_OK && t->purged > 0)
		r = consumers_follow_purge(s, &t->followers, t->filter, t->seq == 0 && t->keep == 0);
	s->purging = false;
	return (r);
}

void
task_drop_progress(struct task *t)
{
	walk_reset(&t->followers.walk);
	walk_reset(&t->sweep.searching);
	walk_reset(&t->sweep.asking);
	stream_filter_free(t->sweep.search);
	t->sweep = (struct sweep_progress){ .search = NULL };
	buf_free(&t->followers.list);
	t->followers.listed = false;
}

/* Waits for the checkpoint that overwrites the erased message's bytes. */
static enum result
await_erasure(const struct js_stream *s, const struct task *t, struct err *err)
{
	const char *obstacle = stream_erasure_obstacle(s->stored);

	if (stream_is_erased(s->stored, t->seq))
		return (RESULT_OK);
	if (obstacle == NULL && s->js->now - t->queued_at < ERASE_WAIT_NS)
		return (WAIT_ROOM);
	(void)err_set(err, "the message is removed but not yet erased: %s",
	    obstacle != NULL ? obstacle : "the disk is failing or too slow");
	return (RESULT_ERROR);
}

bool
task_purge_ahead(struct js_stream *s, struct filter filter, uint64_t below)
{
	struct task t = { .kind = TASK_PURGE, .filter = filter, .seq = below, .overtakes = true };
	struct err err;
	enum result r = purge_slice(s, &t, &err);

	task_drop_progress(&t);
	if (r != RESULT_OK)
		task_enqueue(s, &t);
	return (r == RESULT_OK);
}

enum result
task_limits_slice(struct js_stream *s, const struct str *subject, struct err *err)
{
	enum result r;

	if (subject == NULL)
		stream_tell_cost(s->stored, s->consumers.count);
	r = STORE_TRY(stream_enforce(s->stored, &s->limits, subject, err));
	if (r != RESULT_OK || s->limits.max_per_subject == 0 || !stream_misses_limit(s->stored))
		return (r);
	errno = EAGAIN;
	(void)err_sys(err, "count the messages of a subject");
	return (RESULT_ERROR);
}

/* Enforces the limits on the whole stream.  The store may delete whole block files without
 * reporting each message, so afterwards every consumer drops its unacknowledged deliveries of
 * removed messages. */
static enum result
all_limits_slice(struct js_stream *s, struct task *t, struct err *err)
{
	enum result r = t->followers.walk != NULL ? RESULT_OK : task_limits_slice(s, NULL, err);
	struct js_consumer *c;

	/* The reply to a stream update shows the number of subjects, so wait until the store has
	 * counted them. */
	if (r == RESULT_OK && stream_is_recounting(s->stored))
		return (WAIT_STREAM);
	while (r == RESULT_OK && (c = walk_next(&t->followers.walk, &s->consumers)) != NULL) {
		steps_take(1);
		if ((r = lane_may_go_on(s->lane)) != RESULT_OK || (r = consumer_catch_up(c)) != RESULT_OK ||
		    (r = consumer_drop_outdated(c)) != RESULT_OK)
			name_walk_repeat(t->followers.walk);
	}
	return (r);
}

static enum result
start_slice(struct js_stream *s, const struct task *t)
{
	struct js_consumer *c = js_consumer_find(s, t->filter.text);

	return (c == NULL || c->offline != NULL ? RESULT_OK : consumer_find_start(c));
}

/* Continues a consumer's reset, unless it is gone or now takes its deliveries from a Raft log. */
static enum result
reset_slice(struct js_stream *s, const struct task *t)
{
	struct js_consumer *c = js_consumer_find(s, t->filter.text);

	return (c == NULL || c->id != t->seq || consumer_is_replicated(c) ? RESULT_OK : consumer_finish_reset(c));
}

/* Queues some of a consumer's unacknowledged messages for redelivery; only its leader does so. */
static enum result
requeue_slice(struct js_stream *s, struct task *t)
{
	struct js_consumer *c = js_consumer_find(s, t->filter.text);

	if (c == NULL || c->id != t->seq || c->offline != NULL || consumer_is_follower(c))
		return (RESULT_OK);
	return (consumer_requeue(c, &t->keep));
}

static enum result
slice(struct js_stream *s, struct task *t, struct err *err)
{
	switch (t->kind) {
	case TASK_PURGE:
		return (purge_slice(s, t, err));
	case TASK_ERASE:
		return (await_erasure(s, t, err));
	case TASK_LIMITS:
		if (t->seq > 0)
			return (task_batch_slice(s, t, err));
		return (t->filter.exact ? task_limits_slice(s, &t->filter.text, err) : all_limits_slice(s, t, err));
	case TASK_SWEEP:
	case TASK_SWEEP_UNWANTED:
		return (task_sweep_slice(s, t, err));
	case TASK_START:
		return (start_slice(s, t));
	case TASK_RESET:
		return (reset_slice(s, t));
	case TASK_REQUEUE:
		return (requeue_slice(s, t));
	case TASK_ROLL_UPS:
		return (task_batch_slice(s, t, err));
	}
	(void)err_set(err, "a stored task of the unknown kind %d", (int)t->kind);
	return (RESULT_ERROR);
}

/* ---- the stored list ---- */

size_t
task_bytes(const struct task *t)
{
	const struct frame_msg *m = &t->request;

	return (TASK_BYTES + t->filter.text.n + m->subject.n + m->reply.n + m->payload.n + m->tail.client.n);
}

static void
task_encode(struct wr *out, const struct task *t, uint64_t epoch)
{
	bool looks_wild = t->kind == TASK_PURGE && t->filter.exact && subject_has_wildcard(t->filter.text);

	wr_u8(out, looks_wild ? PURGE_OF_SUBJECT : (uint8_t)t->kind);
	wr_u64(out, t->seq);
	wr_u64(out, t->keep);
	wr_u64(out, t->purged);
	wr_str32(out, t->filter.text);
	wr_str32(out, t->request.subject);
	wr_str32(out, t->request.reply);
	wr_str32(out, t->request.payload);
	wr_str32(out, t->request.tail.client);
	wr_u64(out, epoch);
}

static bool
task_decode(struct rd *in, struct task *t, uint64_t epoch)
{
	unsigned kind = rd_u8(in);

	*t = (struct task){ .kind = kind == PURGE_OF_SUBJECT ? TASK_PURGE : (enum task_kind)kind };
	t->seq = rd_u64(in);
	t->keep = rd_u64(in);
	t->purged = rd_u64(in);
	t->filter.text = rd_str32(in);
	t->filter.exact = kind == PURGE_OF_SUBJECT || (kind == TASK_LIMITS && t->filter.text.n > 0);
	t->request.subject = rd_str32(in);
	t->request.reply = rd_str32(in);
	t->request.payload = rd_str32(in);
	t->request.tail.client = rd_str32(in);
	if (rd_u64(in) != epoch)
		t->request.subject = STR_NONE; /* no reply: the server has restarted since */
	return (!in->short_);
}

bool
tasks_may_quote(struct str stored)
{
	struct task t;

	for (struct rd in = rd_of(stored.p, stored.n); task_decode(&in, &t, 0);)
		if (t.kind != TASK_ERASE && t.filter.text.n + t.request.reply.n + t.request.payload.n > 0)
			return (true);
	return (false);
}

/* The feature that a release must know to load a stored task of this kind.  Earlier releases drop
 * unknown tasks; STORED_HARMLESS means that this is acceptable. */
static enum stored_feature
feature_of(enum task_kind kind)
{
	switch (kind) {
	case TASK_PURGE:
	case TASK_ERASE:
	case TASK_LIMITS:
	case TASK_SWEEP:
	case TASK_SWEEP_UNWANTED:
	case TASK_ROLL_UPS: /* if the task is dropped, the rolled-up messages merely stay */
	case TASK_REQUEUE: /* if the task is dropped, the deliveries still time out */
		break;
	case TASK_START:
	case TASK_RESET:
		return (STORED_CONSUMER_TASK);
	}
	return (STORED_HARMLESS);
}

size_t
tasks_purge_bytes(const struct proposed_message *pm)
{
	return (pm->ends_schedule.n == 0 || !pm->skipped ? 0 : TASK_BYTES + pm->ends_schedule.n);
}

/* Whether one task of the same kind for the whole stream could replace this task. */
static bool
has_general_form(const struct task *t)
{
	return ((t->kind == TASK_LIMITS || task_is_sweep(t)) && t->request.subject.n == 0);
}

static void
append_task(struct buf *value, const struct task *t, uint64_t epoch)
{
	struct wr out = wr_of(must_have(buf_room(value, task_bytes(t))), task_bytes(t));

	task_encode(&out, t, epoch);
	value->len += wr_len(&out);
}

/* Appends the encoded tasks to `value`.  The list is stored again with each commit, and so must
 * stay small: beyond LISTED_BYTES, tasks that enforce limits or retention are replaced by one of
 * each kind for the whole stream.  Returns the stored_feature bits that a release needs to load the
 * list. */
static unsigned
encode_list(struct buf *value, const struct task_list *list, uint64_t epoch)
{
	unsigned features = 0, general = 0;
	const struct task *t;

	STAILQ_FOREACH(t, list, link) {
		if (value->len + task_bytes(t) > LISTED_BYTES && has_general_form(t))
			general |= 1u << t->kind;
		else
			append_task(value, t, epoch);
		features |= feature_of(t->kind);
	}
	for (unsigned kind = 0; general >> kind != 0; kind++)
		if ((general >> kind & 1) != 0)
			append_task(value, &(struct task){ .kind = (enum task_kind)kind }, epoch);
	return (features);
}

static enum result
flush_tasks(struct dirty *d)
{
	struct js_stream *s = OWNER_OF(d, struct js_stream, tasks_dirty);
	struct buf *value = &s->lane->scratch;
	unsigned features;

	value->len = 0;
	features = encode_list(value, &s->blocked_tasks, s->lane->epoch);
	features |= encode_list(value, &s->tasks, s->lane->epoch);
	if (!stream_is_replicated(s)) /* see task_owes_withdrawal */
		features |= encode_list(value, &s->background_sweeps.list, s->lane->epoch);
	if (js_stream_flush_label(s, features, true) != RESULT_OK || js_stream_flush(s, TASKS_KEY, buf_str(value)) != RESULT_OK)
		return (WAIT_ROOM);
	return (js_stream_flush_label(s, STORED_CONSUMER_TASK & ~features, false));
}

void
task_changed(struct js_stream *s, const struct task *t)
{
	s->tasks_dirty.flush = flush_tasks;
	lane_dirty(s->lane, &s->tasks_dirty, task_bytes(t));
}

enum result
tasks_store_cleanup(struct stream *stored, const struct stream_config *c, struct err *err)
{
	char bytes[2 * TASK_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	task_encode(&out, &(struct task){ .kind = TASK_LIMITS }, 0);
	if (c->retention != RETENTION_LIMITS)
		task_encode(&out, &(struct task){ .kind = TASK_SWEEP }, 0);
	return (stream_put(stored, TASKS_KEY, (struct str){ bytes, wr_len(&out) }, err));
}

/* ---- the queue ---- */

struct outcome {
	const struct task *task;
	const char *failure; /* the error text; NULL: success */
};

static int
write_outcome(struct api_call *c, void *arg)
{
	const struct outcome *o = arg;
	enum task_kind kind = o->task->kind;

	if (o->failure != NULL)
		return (api_fail(&c->why, kind == TASK_ERASE ? API_STREAM_MSG_DELETE_FAILED :
		    API_STREAM_GENERAL, o->failure, NULL));
	if (str_starts(c->rq->msg.subject, STR("$JS.API.STREAM.UPDATE."))) {
		stream_info_write(c->j, c->rq->stream, INFO_VERSIONS | INFO_DOMAIN, NULL);
		return (0);
	}
	json_kbool(c->j, "success", true);
	if (kind == TASK_PURGE)
		json_ku64(c->j, "purged", o->task->purged);
	return (0);
}

void
task_free(struct task *t)
{
	task_drop_progress(t);
	arena_free(&t->memory);
	free(t);
}

static void
drop_first(struct js_stream *s)
{
	struct task *t = STAILQ_FIRST(&s->tasks);

	STAILQ_REMOVE_HEAD(&s->tasks, link);
	if (s->newest_task == t)
		s->newest_task = NULL;
	task_free(t);
	js_signal(s->js, WAIT_STREAM);
}

void
task_report(struct js_stream *s, const struct task *t, const char *failure)
{
	struct request rq = { .js = s->js, .account = s->account, .lane = s->lane, .msg = t->request };

	if (failure != NULL)
		log_error("stream " STREAM_FMT ": removing messages: %s", STREAM_ARG(s), failure);
	if (rq.msg.subject.n > 0)
		s->js->api->reply_later(&rq, write_outcome, &(struct outcome){ t, failure });
}

/* Retries the tasks that a disk fault has blocked, by moving them to the head of the queue. */
static void
on_unblock(struct timer *timer)
{
	struct js_stream *s = OWNER_OF(timer, struct js_stream, unblock_timer);

	/* Let the queued tasks finish before the blocked ones: the first may be half done. */
	if (!STAILQ_EMPTY(&s->tasks) && !js_stream_is_blocked(s)) {
		timer_resume(&s->lane->background, timer, WAIT_STREAM, s->js->now);
	} else {
		STAILQ_CONCAT(&s->blocked_tasks, &s->tasks);
		STAILQ_CONCAT(&s->tasks, &s->blocked_tasks);
	}
	timer_advance(&s->lane->background, &s->task_timer, s->js->now);
}

static void
block_first(struct js_stream *s)
{
	struct task *t = STAILQ_FIRST(&s->tasks);

	if (task_joins_sweep(STAILQ_FIRST(&s->blocked_tasks), t)) {
		drop_first(s);
		return;
	}
	STAILQ_REMOVE_HEAD(&s->tasks, link);
	STAILQ_INSERT_TAIL(&s->blocked_tasks, t, link);
	if (s->newest_task == t)
		s->newest_task = NULL;
	task_drop_progress(t);
	t->began_alone = false;
	js_signal(s->js, WAIT_STREAM);
	s->unblock_timer.fire = on_unblock;
	timer_advance(&s->lane->background, &s->unblock_timer, s->js->now + BLOCKED_NS);
}

/* Runs one slice of the stream's first queued task.  RESULT_OK: the task has left the queue. */
static enum result
run_first_task_slice(struct js_stream *s)
{
	struct task *t = STAILQ_FIRST(&s->tasks);
	struct err err = { .sys = 0 };
	enum result r = slice(s, t, &err);

	if (!is_unfinished(r) || (t->kind != TASK_ERASE && t->kind != TASK_START)) {
		js_stream_changed(s);
		task_changed(s, t);
	}
	if (r != RESULT_OK && !is_unfinished(r) && task_outlasts(s, t, &err)) {
		block_first(s);
	} else if (!is_unfinished(r)) {
		task_report(s, t, r == RESULT_OK ? NULL : err.text);
		drop_first(s);
	}
	return (is_unfinished(r) ? r : RESULT_OK);
}

static enum result
advance(struct js_stream *s)
{
	const struct task *t = STAILQ_FIRST(&s->tasks);
	const struct js_consumer *c = t->kind == TASK_START ? js_consumer_find(s, t->filter.text) : NULL;
	struct stream_bypass bypass = consumer_begin_bypass(c);
	enum result result = run_first_task_slice(s);

	js_stream_end_bypass(bypass);
	return (result);
}

bool
tasks_admit_removal(const struct js_stream *s)
{
	if ((STAILQ_EMPTY(&s->tasks) && !js_stream_is_blocked(s)) || s->hold.active)
		return (!js_stream_is_busy(s));
	return (s->repair_from == 0 && s->loading == NULL && !stream_is_recounting(s->stored) && js_stream_is_blocked(s));
}

/*
 * Runs as many of the stream's queued tasks as the slice allows.  One per turn would be costly,
 * since each commit stores the whole list of remaining tasks.
 */
static enum result
advance_all(struct js_stream *s)
{
	enum result result;

	if (stream_is_recounting(s->stored) || s->news_full || s->loading != NULL || s->hold.active)
		return (WAIT_STREAM);
	if (js_stream_is_blocked(s) || STAILQ_EMPTY(&s->tasks))
		return (RESULT_OK);
	if (stream_should_pause(s->stored))
		return (WAIT_ROOM);
	while ((result = advance(s)) == RESULT_OK && !STAILQ_EMPTY(&s->tasks) && !js_stream_is_blocked(s) &&
	    (result = lane_may_go_on(s->lane)) == RESULT_OK)
		steps_take(TASK_STEPS);
	return (result);
}

static void
on_timer(struct timer *timer)
{
	struct js_stream *s = OWNER_OF(timer, struct js_stream, task_timer);
	const struct task *t;

	js_stream_at_work(s, WORK_TIMER);
	timer_resume(&s->lane->background, timer, advance_all(s), s->js->now);
	if ((t = STAILQ_FIRST(&s->tasks)) != NULL && t->kind == TASK_ERASE && t->queued_at + ERASE_WAIT_NS > s->js->now)
		timer_advance(&s->lane->background, timer, t->queued_at + ERASE_WAIT_NS);
}

static void
keep_request(struct task *t, struct frame_msg m)
{
	t->request.subject = must_copy(&t->memory, m.subject);
	t->request.reply = must_copy(&t->memory, m.reply);
	t->request.payload = must_copy(&t->memory, m.payload.n > REQUEST_KEPT_MAX ? STR_NONE : m.payload);
	t->request.tail.client = must_copy(&t->memory, m.tail.client);
}

struct task *
task_copy(const struct js_stream *s, const struct task *from)
{
	struct task *t = must_alloc(sizeof(*t));

	*t = *from;
	if (!task_is_sweep(t) || t->queued_at == 0) /* a sweep keeps its place among the waiting requests */
		t->queued_at = s->js->now;
	t->filter.text = must_copy(&t->memory, from->filter.text);
	keep_request(t, from->request);
	return (t);
}

void
task_enqueue(struct js_stream *s, const struct task *from)
{
	struct task *t = task_copy(s, from);

	/* A purge caused by a Nats-Rollup header in an atomic batch goes first.  Otherwise the
	 * stream's limits would still count the superseded messages, and remove others
	 * needlessly. */
	if (t->overtakes || (s->batch_bytes > 0 && t->kind == TASK_PURGE))
		STAILQ_INSERT_HEAD(&s->tasks, t, link);
	else
		STAILQ_INSERT_TAIL(&s->tasks, t, link);
	s->newest_task = t;
	s->task_timer.fire = on_timer;
	timer_advance(&s->lane->background, &s->task_timer, s->js->now);
	task_changed(s, t);
}

/* Removals by subject queue behind earlier tasks, so that every replica makes them in the same
 * order, however its work is sliced. */
static bool
waits_for_earlier_task(const struct js_stream *s, const struct task *t)
{
	return (!STAILQ_EMPTY(&s->tasks) && !filter_is_any(t->filter) && (t->kind == TASK_PURGE || t->kind == TASK_LIMITS));
}

void
task_start(struct js_stream *s, struct task *t)
{
	struct err err;
	enum result r = s->hold.active || task_waits_for_batch(s) || waits_for_earlier_task(s, t) ? WAIT_STREAM :
	    slice(s, t, &err);

	task_drop_progress(t);
	if (r != RESULT_OK)
		task_enqueue(s, t);
}

void
task_purge(struct js_stream *s, const struct proposed_purge *what)
{
	task_start(s, &(struct task){ .kind = TASK_PURGE, .filter = what->filter, .seq = what->below,
	    .keep = what->keep });
}

void
task_enforce_limits(struct js_stream *s, const struct str *subject)
{
	struct err err;

	/* Fast path: one slice nearly always finishes the work, and no task is needed. */
	if (task_waits_for_batch(s) || !STAILQ_EMPTY(&s->tasks) || task_limits_slice(s, subject, &err) != RESULT_OK)
		task_start(s, &(struct task){ .kind = TASK_LIMITS,
		    .filter = subject != NULL ? filter_only(*subject) : FILTER_ALL });
}

void
task_find_start(struct js_consumer *c)
{
	task_start(c->stream, &(struct task){ .kind = TASK_START, .filter.text = c->name });
}

void
task_finish_reset(struct js_consumer *c)
{
	task_start(c->stream, &(struct task){ .kind = TASK_RESET, .filter.text = c->name, .seq = c->id });
}

void
task_requeue(struct js_consumer *c)
{
	task_start(c->stream, &(struct task){ .kind = TASK_REQUEUE, .filter.text = c->name, .seq = c->id });
}

bool
task_defers_reply(struct api_call *c)
{
	struct task *t = c->rq->stream->newest_task;

	if (t != NULL) {
		keep_request(t, c->rq->msg);
		c->silent = true;
	}
	return (t != NULL);
}

bool
removal_defers_reply(struct api_call *c)
{
	if (!stream_is_replicated(c->rq->stream))
		return (task_defers_reply(c));
	/* The Raft proposal for the removal goes out through the lane of memory streams.  Mark the
	 * request as finished in the same lane, so that one commit has both. */
	c->rq->lane = js_memory_lane(c->js);
	c->silent = true;
	return (true);
}

void
tasks_load(struct js_stream *s)
{
	struct str value;
	struct task t;

	if (stream_get(s->stored, TASKS_KEY, &value) != RESULT_OK)
		return;
	for (struct rd in = rd_of(value.p, value.n); task_decode(&in, &t, s->lane->epoch);) {
		/* An erasure waits for the store checkpoint numbered t.seq.  Each process numbers
		 * checkpoints anew, so the stored number has to be replaced. */
		if (t.kind == TASK_ERASE)
			t.seq = stream_resume_erasure(s->stored, t.keep);
		t.queued_at = BEFORE_ALL_REQUESTS;
		task_enqueue(s, &t);
	}
}

void
tasks_drop_filter(struct js_stream *s)
{
	struct task *t;

	STAILQ_FOREACH(t, &s->tasks, link)
		task_drop_progress(t);
	STAILQ_FOREACH(t, &s->background_sweeps.list, link)
		task_drop_progress(t);
}

void
tasks_free(struct js_stream *s)
{
	timer_stop(&s->lane->background, &s->task_timer);
	timer_stop(&s->lane->background, &s->unblock_timer);
	timer_stop(&s->lane->background, &s->background_sweeps.timer);
	lane_clean(s->lane, &s->tasks_dirty);
	STAILQ_CONCAT(&s->tasks, &s->background_sweeps.list);
	STAILQ_CONCAT(&s->tasks, &s->blocked_tasks);
	while (!STAILQ_EMPTY(&s->tasks))
		drop_first(s);
}

/* ---- proposals ---- */

static struct task
purge_task(const struct proposal *p)
{
	return ((struct task){ .kind = TASK_PURGE, .filter = p->purge.what.filter,
	    .seq = p->purge.what.below, .keep = p->purge.what.keep, .purged = p->purge.purged });
}

int
purge_record(struct proposal *p, struct api_failure *why)
{
	struct task t = purge_task(p);
	struct err err;
	enum result r;

	p->stream->newest_task = NULL;
	r = purge_slice(p->stream, &t, &err);
	task_drop_progress(&t);
	p->purge.purged = t.purged;
	p->purge.unfinished = r != RESULT_OK;
	if (r != RESULT_OK && !is_unfinished(r) && t.purged == 0 && !p->committed)
		return (api_fail(why, API_STREAM_GENERAL, err.text, NULL));
	return (0);
}

void
purge_apply(struct proposal *p)
{
	struct task t = purge_task(p);

	if (p->purge.unfinished)
		task_enqueue(p->stream, &t);
}

int
removal_record(struct proposal *p, struct api_failure *why)
{
	struct stream *stored = p->stream->stored;
	struct err err = { .sys = 0 };
	enum result r;

	if (!p->committed && tasks_block_limits(p->stream))
		return (api_fail(why, API_STREAM_MSG_DELETE_FAILED, TASKS_BLOCKED_TEXT, NULL));
	bounded_reads_begin();
	r = p->removal.erase ? stream_erase(stored, p->removal.seq, &p->removal.cut, &err) :
	    stream_remove(stored, p->removal.seq, &err);
	p->result = bounded_reads_end() && r != RESULT_OK ? WAIT_READ : RESULT_OK;
	if (r == RESULT_NONE)
		return (api_failf(why, API_SEQUENCE_NOT_FOUND, "%" PRIu64, p->removal.seq));
	if (p->committed && r != RESULT_OK && removal_may_succeed_later(p->stream, &err))
		p->result = removal_await_disk(p->stream);
	return (r == RESULT_OK ? 0 : api_fail(why, API_STREAM_MSG_DELETE_FAILED, err.text, NULL));
}

void
removal_apply(struct proposal *p)
{
	p->stream->newest_task = NULL;
	if (!p->removal.erase)
		return;
	message_erase_id(p->stream, p->removal.seq);
	if (p->stream->schedules != NULL)
		schedules_erase(p->stream, p->removal.seq);
	task_enqueue(p->stream, &(struct task){ .kind = TASK_ERASE, .seq = p->removal.cut, .keep = p->removal.seq });
}
