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

struct roll_call {
	struct replica *replica;
	uint64_t meta_index;
	int64_t ask_at, interval;
	struct peers present;
	struct peers counted;	 /* those that have said `assigned` */
	uint64_t term;		 /* of the stream's group, when it began */
	uint64_t last_seq, applied, assigned; /* the highest among the answers */
	struct call question;
};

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
	call->assigned = MAX(call->assigned, pick_u64(body, "assigned"));
	peers_add(&call->present, peer != 0 ? peer : r->stream->replica->group.status.leader);
	replica_due(r, rq->js->now);
}

static struct roll_call *
begin(struct replica *r, uint64_t meta_index)
{
	struct roll_call *call = must_alloc(sizeof(*call));

	*call = (struct roll_call){ .replica = r, .meta_index = meta_index,
		.term = r->stream->replica->group.status.term,
		.interval = REPEAT_MIN_NS, .present = { 1, { r->cluster->self } } };
	call_begin(&call->question, r->stream->js, take_answer, call);
	return (call);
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

static void
keep_asking(struct roll_call **call, struct replica *r, uint64_t meta_index)
{
	if (*call != NULL && (*call)->meta_index != meta_index)
		roll_call_end(call);
	if (*call == NULL)
		*call = begin(r, meta_index);
	if (r->stream->js->now >= (*call)->ask_at)
		ask(*call);
	replica_due(r, (*call)->ask_at);
}

struct peers
roll_call_poll(struct roll_call **call, struct replica *r)
{
	keep_asking(call, r, asset_of(r)->index);
	return ((*call)->present);
}

uint64_t
roll_call_last_seq(const struct roll_call *call)
{
	return (call->last_seq);
}

bool
roll_call_is_ahead(const struct roll_call *call)
{
	return (call->applied > call->replica->stream->replica->group.applied.index);
}

/* The index in the meta log of the last change of the stream or its consumers.  0: this server cannot tell, because
 * its store is ahead of what it has applied of that log. */
static uint64_t
last_assigned(const struct replica *r)
{
	const struct asset *a = asset_of(r);

	if (a == NULL || !r->cluster->recovered || r->stream->loading != NULL || r->log.consumers > a->applied_consumers)
		return (0);
	return (MAX(a->index, a->consumers_index));
}

void
roll_call_write_census(struct json_out *j, const struct replica *r)
{
	json_ku64_oe(j, "assigned", last_assigned(r));
}

/* Earlier releases do not say `assigned`.  Their answers count while the meta log is current here. */
enum census
roll_call_census(struct roll_call **call, struct replica *r)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER), counted;

	if (*call != NULL && (*call)->term != r->group.status.term)
		roll_call_end(call);
	keep_asking(call, r, 1); /* members that are behind answer too */
	if ((*call)->assigned > r->cluster->meta.applied.index || (!r->cluster->current && last_assigned(r) == 0))
		return (CENSUS_FAILED);
	counted = r->cluster->current ? (*call)->present : (*call)->counted;
	peers_add(&counted, r->cluster->self);
	return (peers_common(&counted, &members).n >= majority_of(members.n) ? CENSUS_AGREES : CENSUS_OPEN);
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
