/*
 * Finds out which servers of a stream answer now, and whether they have followed an assignment.  The
 * question is the one for a member's state, so nats-server answers too; it never reports being behind.
 */
#include "config.h"

#include <sys/param.h>

#include "common/json/pick.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/retention.h"

#define REPEAT_MIN_NS (2 * NS_PER_MS)
#define REPEAT_MAX_NS (200 * NS_PER_MS)

/* Of nats-server 2.14 only the leader answers, and without its id. */
static void
take_answer(struct request *rq, void *roll_call)
{
	struct json_value body = pick_document(rq->msg.payload);
	uint64_t peer = pick_peer(body, "peer"), last_seq = pick_u64(pick(body, "state"), "last_seq");
	struct roll_call *call = roll_call;
	struct replica *r = call->replica;

	if (body.kind != JSON_OBJECT)
		return;
	if (last_seq > call->last_seq && !peers_has(&call->present, peer))
		call->last_seq = last_seq;
	if (pick_u64(body, "applied") > call->applied && !peers_has(&call->present, peer))
		call->applied = pick_u64(body, "applied");
	if (pick_u64(body, "assigned") != 0)
		peers_add(&call->counted, peer);
	if (pick_bool(body, "can_lead") && last_seq > call->fullest_seq &&
	    (group_peer(&r->stream->replica->group, peer)->state & PEER_MEMBER) != 0) {
		call->fullest = peer;
		call->fullest_seq = last_seq;
	}
	call->used = MAX(call->used, pick_u64(body, "used"));
	call->assigned = MAX(call->assigned, pick_u64(body, "assigned"));
	peers_add(&call->present, peer != 0 ? peer : r->stream->replica->group.status.leader);
	replica_due(r, rq->js->now);
}

static void
ask(struct roll_call *call)
{
	const struct replica *r = call->replica;
	char subject[CALL_SUBJECT_MAX];
	struct json_out j;

	call_body_begin(r->cluster->js, &j);
	json_kbool(&j, "state", true);
	json_ku64(&j, "meta_index", call->meta_index);
	json_kstr_oe(&j, "consumer", r->consumer == NULL ? STR_NONE : r->consumer->name);
	call_send(&call->question, asset_info_subject(asset_of(r->stream->replica), subject), 0, call_body_end(&j));
	call->ask_at = r->stream->js->now + call->interval;
	call->interval = earlier_of(2 * call->interval, REPEAT_MAX_NS);
}

static const struct roll_call *
poll_from(int64_t interval, struct roll_call **call, struct replica *r, uint64_t meta_index)
{
	uint64_t term = r->stream->replica->group.status.term;

	/* Answers from an earlier term may describe messages that were in memory and are lost. */
	if (*call != NULL && ((*call)->meta_index != meta_index || (*call)->term != term))
		roll_call_end(call);
	if (*call == NULL) {
		*call = must_alloc(sizeof(**call));
		**call = (struct roll_call){ .replica = r, .meta_index = meta_index, .term = term,
			.began_at = r->stream->js->now, .interval = interval, .present = { 1, { r->cluster->self } } };
		call_begin(&(*call)->question, r->stream->js, take_answer, *call);
	}
	if (r->stream->js->now >= (*call)->ask_at)
		ask(*call);
	replica_due(r, (*call)->ask_at);
	return (*call);
}

const struct roll_call *
roll_call_poll(struct roll_call **call, struct replica *r, uint64_t meta_index)
{
	return (poll_from(REPEAT_MIN_NS, call, r, meta_index));
}

const struct roll_call *
roll_call_poll_slowly(struct roll_call **call, struct replica *r, uint64_t meta_index)
{
	return (poll_from(REPEAT_MAX_NS, call, r, meta_index));
}

const struct roll_call *
roll_call_poll_members(struct replica *r)
{
	/* The term alone does not identify an election, since the terms of a new log begin anew. */
	if (r->roll_call != NULL && r->roll_call->began_at < r->group.leader_changed_at)
		roll_call_end(&r->roll_call);
	return (roll_call_poll(&r->roll_call, r, 1));
}

void
roll_call_end(struct roll_call **call)
{
	if (*call != NULL)
		call_cancel(&(*call)->question);
	free(*call);
	*call = NULL;
}

bool
roll_call_may_answer(const struct replica *r, struct json_value question)
{
	struct arena memory = ARENA_INIT;
	const struct asset *a = asset_find(r->cluster, r->stream->account->name, r->stream->name,
	    pick_str(question, "consumer", &memory));

	arena_free(&memory);
	return (r->cluster->meta_index >= pick_u64(question, "meta_index") &&
	    (r->duty == DUTY_LEAD || !group_is_elected(&r->group)) &&
	    (a == NULL || asset_is_settled(a)) && !retention_is_withdrawing(r->stream));
}
