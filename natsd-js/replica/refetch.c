/*
 * The repair of a copy that has lost messages, differs from its leader, or is offline because of its files.
 *
 * The copy is truncated before the first bad sequence, or deleted as a whole, and is then rebuilt
 * from the leader's messages and the Raft log.  Truncating also removes good messages, so the
 * repair begins only when a leader has shown that it holds them all.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "common/json/pick.h"
#include "natsd-js/replica/read_back.h"
#include "natsd-js/replica/reconcile.h"

#define RETRY_NS NS_PER_S

/* ---- truncating the copy ---- */

/* Truncates the stream before repair_from, in slices.  An interrupted truncation may leave a gap,
 * so it is retried until it completes. */
static void
continue_cut(struct replica *r)
{
	struct js_stream *s = r->stream;
	enum result result;
	struct err err;

	if (s->loading != NULL) {
		replica_resume(r, WAIT_STREAM);
		return;
	}
	result = STORE_TRY(stream_truncate(s->stored, s->repair_from - 1, &err));
	js_stream_drop_filters(s);
	js_stream_changed(s);
	if (is_unfinished(result)) {
		replica_resume(r, result);
		return;
	}
	if (result != RESULT_OK) {
		replica_sync(r, SYNC_FAILED);
		replica_fail(r, err.text);
		replica_due(r, s->js->now + RETRY_NS);
		return;
	}
	s->repair_from = 0;
	js_signal(s->js, WAIT_STREAM);
	replica_changed(r);
	replica_sync(r, SYNC_DONE);
	replica_fail(r, NULL);
	fitness_review(r);
	group_wake(&r->group);
}

void
refetch_resume(struct replica *r, uint64_t from)
{
	if (from == 0 || r->stream->offline != NULL)
		return;
	log_warn("JetStream " REPLICA_FMT " continues its repair from sequence %" PRIu64, REPLICA_ARG(r), from);
	r->stream->repair_from = from;
	replica_sync(r, SYNC_DIFFERS);
	replica_due(r, r->stream->js->now);
}

/*
 * Truncates the stream before `from`, to fetch the rest again.  The messages come back, so
 * consumers keep their pending deliveries.  The repair and the reset log position are stored before
 * any message is removed, so that the copy does not look complete after a crash.
 */
void
refetch_begin(struct replica *r, uint64_t from)
{
	log_warn("JetStream " REPLICA_FMT " differs from its leader, and is fetched again from "
	    "sequence %" PRIu64, REPLICA_ARG(r), from);
	r->stream->repair_from = from;
	read_back_free(r);
	replica_replay(r);
	/* Force a compaction of the Raft log soon after this replay.  If the log's own entries make
	 * the copy differ from the leader's, a second repair then cannot replay them, and fetches
	 * their messages from the leader instead. */
	r->group.compaction.entries = r->group.compact_entries;
	reconcile_begin(r, from - 1);
	replica_sync(r, SYNC_DIFFERS);
	fitness_review(r);
	continue_cut(r);
}

static bool
may_cut(const struct replica *r)
{
	return (stream_lost(r->stream->stored) > 0 && group_hears_leader(&r->group) && !group_is_elected(&r->group) &&
	    !sync_is_fetching(r->log.stage) && !js_stream_is_busy(r->stream));
}

bool
refetch_tend(struct replica *r)
{
	const struct refetch *x = &r->log.refetch;

	if (sync_is_cutting(r->log.stage))
		continue_cut(r);
	else if (x->differs_from != 0 && js_stream_is_busy(r->stream))
		replica_resume(r, WAIT_STREAM);
	else if (x->differs_from != 0)
		refetch_begin(r, x->differs_from);
	else if (x->from != 0 && x->verified >= x->end && x->term == r->group.status.term && may_cut(r) &&
	    stream_lost_after(r->stream->stored, x->from - 1) == x->from)
		refetch_begin(r, x->from);
	else
		return (false);
	return (true);
}

/* ---- an offline copy ---- */

/* Whether an offline copy may be deleted and fetched again: it is replicated, and not even its
 * configuration can be read.  A stream that has crashed natsd-js is excluded, as it would do so
 * again. */
static bool
can_be_replaced(const struct js_stream *s, const struct assignment *as)
{
	struct str value;

	return (s->offline != NULL && as->unsupported == NULL && as->group.peers.n > 1 &&
	    stream_created(s->stored) == as->created && stream_get(s->stored, STREAM_CONFIG_KEY, &value) != RESULT_OK &&
	    blame_reason(s->blame) == NULL &&
	    blame_reason(blame_key_of_file(s->lane->index, stream_uid(s->stored))) == NULL);
}

void
refetch_recreate_replica(const struct asset *a)
{
	const struct js_account *account = a->parent == NULL && a->applied != NULL ? asset_account(a) : NULL;
	struct js_stream *s = account == NULL ? NULL : js_stream_find(account, a->name);

	if (s == NULL || s->offline == NULL)
		return;
	if (s->replica == NULL && can_be_replaced(s, a->applied)) {
		replica_new(s, NULL)->created = a->applied->created;
		replica_set_logging(s->replica, LOGGING_WHOLE);
	}
	if (s->replica != NULL && s->replica->assigned == 0 && s->replica->created == a->applied->created &&
	    (asset_is_here(a) || s->replica->name[0] == '\0'))
		memcpy(s->replica->name, a->applied->group.name, sizeof(s->replica->name));
}

static bool
has_only_copy_of_consumer(const struct asset *stream)
{
	const struct asset *c;

	NAME_LIST_FOREACH(c, &stream->consumers)
		if (asset_is_here(c) && c->applied->group.peers.n == 1 && !c->applied->group.memory)
			return (true);
	return (false);
}

static bool
may_discard(const struct replica *r, const struct asset *a)
{
	return (can_be_replaced(r->stream, a->applied) &&
	    (stream_state_is_lost(r->stream->stored) || !has_only_copy_of_consumer(a)));
}

/* Whether this unreadable copy is to be deleted now and fetched again.  The conditions are checked
 * once more, because consumers may have been assigned here since the leader was asked. */
bool
refetch_should_discard(const struct replica *r, const struct asset *a)
{
	return (r->log.stage == SYNC_DISCARD && may_discard(r, a));
}

/* ---- asking the leader, which may be a nats-server ---- */

/* Makes the leader read its messages `first` to `last`, by asking for their hash.  The repair will
 * delete them here and fetch them again, so any damage on the leader has to be found first. */
static void
ask_to_read(struct replica *r, uint64_t first, uint64_t last)
{
	struct json_out j;

	r->log.refetch.asked = last;
	call_body_begin(r->stream->js, &j);
	json_kbool(&j, "verify", true);
	copy_audit_ask(r, &r->log.refetch.call, first, last, &j);
}

static void
verify_next_slice(struct replica *r)
{
	struct stream *stored = r->stream->stored;
	struct refetch *x = &r->log.refetch;
	uint64_t first, last, shared;
	struct err err;

	for (;;) {
		first = x->verified + 1;
		if (x->verified >= x->end || first > stream_last_seq(stored) ||
		    STORE_TRY(stream_next_run(stored, first, &first, &last, &err)) == RESULT_NONE) {
			x->verified = x->end;
			replica_due(r, r->stream->js->now);
			return;
		}
		if ((shared = stream_lost_after(stored, MAX(first - 1, x->shared_above))) != first)
			break;
		x->verified = stream_lost_run_end(stored, shared);
		if (steps_spent())
			/* The time slice is used up.  The search continues at the leader's next
			 * reply to refetch_ask(). */
			return;
	}
	last = MIN(copy_audit_slice_end(stored, first), MAX(first, x->end));
	ask_to_read(r, first, shared != 0 ? MIN(last, shared - 1) : last);
}

/* Before an unreadable local copy is deleted and fetched again, the leader must prove that it can
 * read all its own messages.  Asks the leader to read the next range or, after the last, queues the
 * deletion. */
static void
verify_for_discard(struct replica *r)
{
	struct refetch *x = &r->log.refetch;

	replica_sync(r, x->verified >= x->end ? SYNC_UNREADABLE : SYNC_FAILED);
	if (x->verified >= x->end)
		replica_unsettle(r);
	else
		ask_to_read(r, x->verified + 1, MIN(x->verified + x->span, x->end));
}

static void
plan_discard(struct replica *r, uint64_t leader, struct json_value state)
{
	uint64_t first = pick_u64(state, "first_seq");
	struct refetch *x = &r->log.refetch;

	if (x->leader != leader) {
		x->leader = leader;
		x->verified = x->asked = 0;
		x->end = pick_u64(state, "last_seq");
		x->span = copy_audit_slice_span(pick_u64(state, "messages"), pick_u64(state, "bytes"));
	}
	/* A nats-server answers no such request, and may be recognised only after its first reply. */
	if (node_of(r->cluster, leader)->plain)
		x->end = 0;
	x->verified = MAX(x->verified, first - (first > 0));
	verify_for_discard(r);
}

/* Plans the repair of a copy that has lost messages: chooses the lost message from which the copy
 * is truncated and fetched again.  The leader must have all messages from there on, except those
 * that every copy has lost. */
static void
plan_cut(struct replica *r, const struct fitness_report *leader, uint64_t its_last_seq)
{
	struct loss_match m = loss_match_now(r->stream->stored, leader->losses);
	bool passes_shared = m.offers > m.needs && m.offers == fitness_last_repairable(r);
	uint64_t from = stream_lost_after(r->stream->stored, passes_shared ? m.lost_below : m.last_lost);
	struct refetch *x = &r->log.refetch;

	x->shared_above = m.offers;
	if (x->from != from || x->term != r->group.status.term) {
		x->term = r->group.status.term;
		x->from = from;
		x->verified = from - (from > 0);
		x->asked = 0;
		x->end = its_last_seq;
		read_back_free(r);
	}
}

/* Has the leader show that it can read the messages that the planned cut removes here. */
static void
verify_for_cut(struct replica *r, uint64_t leader, struct request *rq, struct json_value info)
{
	struct refetch *x = &r->log.refetch;

	if (x->from == 0)
		return;
	if (!node_of(r->cluster, leader)->plain) {
		verify_next_slice(r);
	} else if (read_back_continue(r, (struct read_back_goal){ leader, x->from, x->end, refetch_ask }, rq, info)) {
		x->verified = x->end;
		replica_due(r, rq->js->now);
	}
}

static void
take_info(struct replica *r, struct request *rq)
{
	struct json_value info = pick_document(rq->msg.payload);
	struct arena memory = ARENA_INIT;
	struct str name = pick_str(pick(info, "cluster"), "leader", &memory);
	struct fitness_report leader = fitness_of_peer(asset_of(r), name.n > 0 ? peer_of_name(name) : 0);
	bool has_losses = pick(pick(info, "state"), "lost").kind == JSON_OBJECT;

	arena_free(&memory);
	if (leader.peer == 0 || (has_losses ? leader.state != FITNESS_DAMAGED : leader.state >= FITNESS_UNREADABLE))
		return;
	if (r->stream->offline == NULL) {
		plan_cut(r, &leader, pick_u64(pick(info, "state"), "last_seq"));
		verify_for_cut(r, leader.peer, rq, info);
	} else if (!has_losses) {
		plan_discard(r, leader.peer, pick(info, "state"));
	}
}

static void
take_reply(struct request *rq, void *replica)
{
	struct replica *r = replica;

	if (call_part(rq) == 0) {
		take_info(r, rq);
	} else if (call_part(rq) == r->log.refetch.asked) {
		r->log.refetch.verified = r->log.refetch.asked;
		(r->stream->offline != NULL ? verify_for_discard : verify_next_slice)(r);
	}
}

/* If this copy has lost its record of removed messages, gets the leader's list.  No messages have
 * to be fetched for that. */
static void
ask_for_removals(struct replica *r)
{
	if (!stream_lost_removals(r->stream->stored))
		return;
	replica_changed(r);
	if (!group_hears_leader(&r->group) || group_is_elected(&r->group))
		return;
	log_warn("JetStream " REPLICA_FMT " asks its leader which messages are removed", REPLICA_ARG(r));
	stream_trust_removals(r->stream->stored);
	reconcile_begin(r, 0);
	replica_sync(r, SYNC_LACKS_REMOVALS);
	group_wake(&r->group);
}

void
refetch_ask(struct replica *r)
{
	const struct asset *a = asset_of(r);
	char subject[CALL_SUBJECT_MAX];

	ask_for_removals(r);
	if (a == NULL || a->applied == NULL || !(r->stream->offline != NULL ? may_discard(r, a) : may_cut(r)))
		return;
	if (!call_is_open(&r->log.refetch.call))
		call_begin(&r->log.refetch.call, r->stream->js, take_reply, r);
	/* If no leader has replied, open the Raft log: an election may need our vote. */
	else if (r->stream->offline != NULL && r->log.refetch.leader == 0)
		replica_open_offline(r, &a->applied->group);
	call_send(&r->log.refetch.call, asset_info_subject(a, subject), 0, STR_NONE);
}
