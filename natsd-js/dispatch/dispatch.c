#include "config.h"

#include <assert.h>

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/dispatch/dispatch.h"
#include "natsd-js/dispatch/failover.h"
#include "natsd-js/dispatch/parallel.h"
#include "natsd-js/dispatch/commit_share.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/hold.h"
#include "natsd-js/stream/markers.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/task.h"

/* The longest that a publish waits for space on a full disk; clients time out after 5 s. */
#define ROOM_WAIT_MAX_NS (4 * NS_PER_S)

/* Chooses the lane whose commit the request's reply waits for.  A reply that depends on no
 * uncommitted change to a file stream takes the lane of memory streams, which waits for no disk. */
static struct lane *
lane_for(const struct request *rq)
{
	struct lane *files = rq->js->lanes[STORAGE_FILE], *memory = rq->js->lanes[STORAGE_MEMORY];
	const struct js_stream *s = rq->stream;

	/*
	 * No wait for the disk is needed if a Raft log's commit already holds the reply back
	 * (rq->gate), or if the request comes from another server, is marked urgent, or reads a
	 * replicated stream.
	 */
	if (rq->gate != NULL || (rq->kind & (REQUEST_CLUSTER | REQUEST_URGENT)) ||
	    (s != NULL && stream_is_replicated(s) && (rq->kind & REQUEST_READS)))
		return (memory);
	/* A read waits until the stream's last changes are committed, unless the journal cannot be
	 * written: the wait might then never end. */
	if (s != NULL)
		return ((rq->kind & REQUEST_READS) && (s->commit <= s->lane->sent || s->lane->failure != NULL) ?
		    lane_at(memory, s->lane->owner) : s->lane);
	if (files == NULL || files->failure != NULL)
		return (memory);
	if ((rq->kind & REQUEST_ACCOUNT) &&
	    (!(rq->kind & REQUEST_READS) || rq->account->commit > files->sent))
		return (files);
	return (js_account_is_unsettled(rq->account) ? files : memory);
}

/* For a request that matches no subscription: if it names a consumer of a stream that is still
 * being loaded, sets rq->stream, so that it waits for the load.  Such requests arrive after a
 * restart of natsd-js, because the front keeps the earlier process's subscriptions. */
static void
await_consumer(struct request *rq)
{
	struct js_account *a = id_table_get(&rq->js->account_by_id, rq->msg.account);
	struct js_stream *s = a == NULL ? NULL : consumer_subject_stream(a, rq->msg.subject);

	if (s != NULL && s->loading != NULL) {
		rq->account = a;
		rq->stream = s;
	}
}

void
request_route(struct request *rq)
{
	const struct endpoint *e = id_table_get(&rq->js->endpoints, rq->msg.sid);

	if (e != NULL && e->owner.account->id != rq->msg.account)
		e = NULL;
	rq->account = e == NULL ? NULL : e->owner.account;
	rq->stream = e == NULL ? NULL : e->owner.stream;
	rq->endpoint = e;
	rq->gate = rq->stream == NULL ? NULL :
	    e->owner.consumer != NULL ? e->owner.consumer->gate : rq->stream->gate;
	rq->kind = e == NULL ? 0 : e->owner.ops->kind;
	if (e == NULL)
		await_consumer(rq);
	else if (e->owner.ops->route != NULL)
		e->owner.ops->route(rq);
}

/* Replies "no responders" to a request whose subscription has been closed, unless the message also
 * went to another subscription, which may answer.  For example, a request to delete a stream that
 * captures "$JS.>" goes both to that stream and to the API. */
static void
answer_without_endpoint(const struct request *rq)
{
	if (rq->js->standalone ? (rq->msg.flags & FRAME_MSG_SHARED) == 0 : !failover_has_copies(rq))
		request_no_responders(rq);
}

static enum result
drop_stale(struct request *rq)
{
	struct lane *memory = rq->js->lanes[STORAGE_MEMORY];

	if (!lane_has_room(memory, 0))
		return (WAIT_ROOM);
	request_count_stale(rq);
	lane_finish(memory, &rq->place);
	request_drop_lookup(rq);
	return (RESULT_OK);
}

void
request_refuse(struct request *rq, enum api_error error, const char *text)
{
	struct api_failure why;

	rq->lane = rq->js->lanes[STORAGE_MEMORY];
	assert(!rq->lane->forked);
	rq->result = RESULT_OK;
	api_fail(&why, error, text, NULL);
	if (rq->endpoint == NULL)
		answer_without_endpoint(rq);
	else if (rq->endpoint->owner.ops->refuse != NULL)
		rq->endpoint->owner.ops->refuse(rq, &why);
	lane_finish(rq->lane, &rq->place);
	request_drop_lookup(rq);
}

/* Whether a full disk forbids the request.  Publishes pass, since their stream reports a full disk
 * with a different error. */
static bool
lacks_space(const struct request *rq)
{
	const struct lane *lane = rq->gate != NULL && rq->stream != NULL ? rq->stream->lane : rq->lane;

	return (!(rq->kind & (REQUEST_READS | REQUEST_INGEST)) &&
	    lane_lacks_space_for(lane, (rq->kind & (REQUEST_FREES | REQUEST_REMOVES)) ? USE_REMOVAL : USE_REQUEST));
}

static bool
repair_fails(const struct js_stream *s)
{
	return (s->replica != NULL && s->replica->log.stage == SYNC_CUT_FAILS);
}

/* Returns the storage fault, such as a full disk, for which the request must be refused, or NULL.
 * The request cannot wait instead: requests run in order, so it would block a later purge or
 * deletion that could end the fault. */
static const char *
refusal_of(const struct request *rq)
{
	if (rq->lane->failure != NULL)
		return (rq->lane->failure);
	if (rq->stream != NULL && repair_fails(rq->stream) && !(rq->kind & REQUEST_FREES))
		return ("this replica cannot be repaired");
	return (lacks_space(rq) ? "the disk is full" : NULL);
}

static bool
is_busy_for(const struct request *rq)
{
	return (js_stream_is_busy(rq->stream) && !repair_fails(rq->stream) &&
	    !((rq->kind & (REQUEST_FREES | REQUEST_READS)) && tasks_admit_removal(rq->stream)));
}

/* If the disk is full, tries to free space for a publish; RESULT_OK: stop waiting.  Earlier
 * publishes may use up the freed space again and again.  So after ROOM_WAIT_MAX_NS the publish goes
 * on regardless, and the store refuses it if the disk is still full. */
static enum result
make_room(const struct request *rq)
{
	return (rq->parked_at != 0 && rq->js->now - rq->parked_at >= ROOM_WAIT_MAX_NS ? RESULT_OK : overflow_make_room(rq->stream));
}

static enum result
admit(struct request *rq)
{
	struct js_stream *s = rq->stream;
	enum result room = WAIT_ROOM;

	rq->lane = lane_for(rq);
	rq->refusal = refusal_of(rq);
	/* All refusals use the first owner's memory lane, so a fork leaves them to the hub's thread. */
	if (rq->poisoned || rq->refusal != NULL)
		return (rq->lane->forked ? RESULT_AGAIN : lane_room(js_memory_lane(rq->js), 0));
	if (s != NULL && !hold_is_own(rq)) {
		if (is_busy_for(rq))
			return (WAIT_STREAM);
		if (s->replica != NULL && s->replica->log.parking > 0)
			return (WAIT_PEER);
		if (rq->gate != NULL && !lane_has_room(s->lane, 0))
			return (WAIT_ROOM);
	}
	if (s != NULL && (rq->kind & REQUEST_INGEST)) {
		if (message_last_waits(s))
			return (WAIT_READ);
		if (hold_is_own(rq) ? store_rule(s->lane->store, USE_MESSAGE) == SPACE_WAIT : is_unfinished(room = make_room(rq)))
			return (room);
		if (stream_should_pause(s->stored) || share_is_spent(rq))
			return (WAIT_ROOM);
	}
	if (s == NULL && rq->account != NULL && rq->account->loading)
		return (WAIT_STREAM);
	return (lane_room(rq->lane, request_size(rq)));
}

static enum result
take(struct request *rq)
{
	const struct endpoint *e = rq->endpoint;

	if (rq->stream != NULL && rq->lane == rq->stream->lane)
		js_stream_touch(rq->stream);
	if (e == NULL)
		answer_without_endpoint(rq);
	else
		e->owner.ops->take(rq, e->owner.arg);
	if (request_is_deferred(rq))
		return (rq->result);
	if (rq->kind & REQUEST_INGEST)
		share_count(rq);
	if (rq->kind & REQUEST_CLUSTER)
		js_signal(rq->js, WAIT_PEER);
	if (!rq->adopted)
		lane_finish(rq->lane, &rq->place);
	request_drop_lookup(rq);
	return (RESULT_OK);
}

static enum result
take_volatile(struct request *rq)
{
	struct stream_bypass bypass = js_stream_begin_bypass(rq->stream);
	enum result result = take(rq);

	js_stream_end_bypass(bypass);
	return (result);
}

static enum result
run(struct request *rq)
{
	enum result screened = rq->js->standalone ? RESULT_OK : failover_screen(rq);

	if (screened != RESULT_OK)
		return (screened == RESULT_NONE ? drop_stale(rq) : screened);
	if ((rq->stream != NULL && !rq->poisoned && request_defer(rq, markers_catch_up(rq->stream))) ||
	    request_defer(rq, admit(rq)))
		return (rq->result);
	if (rq->poisoned) {
		request_refuse(rq, API_INSUFFICIENT_RESOURCES, NULL);
		return (RESULT_OK);
	}
	if (rq->refusal != NULL) {
		request_refuse(rq, API_STREAM_STORE_FAILED, rq->refusal);
		return (RESULT_OK);
	}
	return ((rq->kind & REQUEST_VOLATILE) ? take_volatile(rq) : take(rq));
}

bool
request_run(struct request *rq)
{
	bool noted = rq->stream != NULL && !rq->poisoned && !rq->stream->lane->forked;
	uint64_t phase = steps_begin_item();

	if (noted)
		js_stream_at_work(rq->stream, WORK_REQUEST);
	rq->result = run(rq);
	steps_end_item(phase);
	if (noted)
		blame_nobody();
	return (!request_is_deferred(rq));
}

bool
request_try(struct request *rq)
{
	return (!rq->slow && request_is_next(rq) && request_run(rq));
}

void
request_run_or_park(struct request *rq)
{
	if (!request_try(rq))
		request_park(rq);
}

void
request_arrived(struct jetstream *js, const struct hub_request *from)
{
	struct request rq = { .js = js, .msg = from->msg, .poisoned = from->poisoned,
		.place = { from->ingress.ring, from->at, from->end } };
	const struct endpoint *e;

	if (verdict_kind(from->verdict) == VERDICT_STORED) {
		rq.progress = verdict_number(from->verdict);
	} else if (from->verdict != 0) { /* finished before a restart */
		hub_done(from->link, from->at, from->end);
		return;
	}
	rq.untimed = !js->standalone && rq.msg.tail.arrived == 0;
	if (rq.untimed)
		rq.msg.tail.arrived = failover_arrival(&rq);
	request_route(&rq);
	e = rq.endpoint;
	if (parallel_queue(&rq))
		return;
	parallel_settle(js);
	if ((rq.msg.flags & FRAME_MSG_DRY_RUN) != 0) {
		if (e != NULL && e->owner.ops->dry_run != NULL && !rq.poisoned)
			e->owner.ops->dry_run(&rq, from);
		else
			hub_traced(from, &(struct frame_traced){ .token = rq.msg.tail.serial });
		return;
	}
	request_run_or_park(&rq);
}
