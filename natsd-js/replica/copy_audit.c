/*
 * Finds a replica whose messages differ from its leader's.
 *
 * A follower asks the leader for a hash (digest) of one range of messages after another;
 * nats-server does not answer.  Members remove messages at different times, so a mismatch counts
 * only if it is the same in three replies, with each side having applied the log as far as the
 * other had.  The follower then fetches the stream again from that range on (refetch.c).  If the
 * two hold different messages under one sequence, the follower's copy is instead taken out of
 * service and kept.  A leader that differs from a majority steps down.
 *
 * If the leader logs expiry and configuration changes, all copies should begin at the same
 * sequence, so the comparison starts at the lower of the two first sequences.  Otherwise each
 * member expires messages by its own clock, and a different beginning is ignored.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdio.h>

#include "common/json/pick.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/task.h"

#define SLICE_BYTES	((uint64_t)1 << 20)
/* Most sequences that one hash covers when two copies of a stream are compared. */
#define SLICE_MAX	4096u
#define STEP_NS		NS_PER_S
#define FIRST_PASS_NS	(2 * NS_PER_S)
#define PASS_NS		(3600 * NS_PER_S) /* pause between two comparisons of the whole stream */
/* Time until a follower asks its leader again for the hash of a range of messages.  A new leader
 * may not answer the first request. */
#define ASK_AGAIN_NS	(5 * NS_PER_S)
/* Interval at which a follower that is short of space asks again, while the leader has agreed to
 * evict old messages and has not done so yet. */
#define EVICTION_NS	(20 * NS_PER_MS)
/* Extra pause, per message of the stream, between requests for the leader's removed sequences.
 * Listing them blocks the leader's stream. */
#define GAPS_NS		10000
#define CONFIRMATIONS	3u

struct audit {
	int64_t at;
	/* The sequences being compared.  If `last` is 0, the next range from `first` is yet to be
	 * chosen. */
	uint64_t first, last;
	uint64_t head;	     /* the leader's first sequence, if that is below this member's */
	uint64_t term;	     /* the Raft term in which the leader was asked */
	/* XOR of this copy's and the leader's hash of the compared messages. */
	uint64_t difference;
	/* This member's applied log index when it first saw the present mismatch of digests. */
	uint64_t seen_at;
	unsigned rounds;     /* number of the leader's replies that showed the same mismatch */
	/* Once a range of messages is known to differ from the leader's, their timestamps are
	 * compared one by one.  This is the last sequence compared so far. */
	uint64_t examined;
	/* Number of followers, including this one, that replied to the last request that their hash
	 * of the compared messages equals this copy's. */
	unsigned agreeing;
	struct call call;
	/* When a follower with a full disk next asks what the leader has removed. */
	int64_t room_at;
	int64_t gaps_at; /* earliest time of the next request for the list of removed sequences */
	/* The leader's count of removed messages when its list of them was last requested. */
	uint64_t removed;
	/* Whether the leader evicts old messages to make room for this follower.  A missing reply
	 * counts as LEADER_DECLINES. */
	enum { LEADER_EVICTS, LEADER_ASKED, LEADER_DECLINES } eviction;
};

static uint64_t
count_removed(const struct stream *stored)
{
	return (stream_last_seq(stored) - stream_messages(stored));
}

/* The digest of the messages `first` to `last`, which must be few enough for one turn.  Returns 0
 * unless *result is RESULT_OK. */
static uint64_t
digest_of(const struct replica *r, uint64_t first, uint64_t last, enum result *result)
{
	uint64_t digest = 0;
	struct err err;

	STEPS_UNIT(*result = STORE_TRY(stream_digest(r->stream->stored, first, last, &digest, &err)));
	return (*result == RESULT_OK ? digest : 0);
}

/* The timestamp of message `seq`; 0 if it is missing or could not be read, as *result tells. */
static int64_t
time_of(const struct replica *r, uint64_t seq, enum result *result)
{
	struct store_message m;
	struct err err;

	*result = STORE_TRY(stream_load(r->stream->stored, seq, &m, &err));
	return (*result == RESULT_OK ? m.time : 0);
}

void
copy_audit_ask(const struct replica *r, const struct call *call, uint64_t first, uint64_t last, struct json_out *body)
{
	char subject[GROUP_NAME_MAX + 16];

	json_ku64(body, "first", first);
	json_ku64(body, "last", last);
	(void)snprintf(subject, sizeof(subject), "$JSC.DIGEST.%s", r->name);
	call_send(call, str_of(subject), last, call_body_end(body));
}

/* ---- answering a request for a digest ---- */

void
copy_audit_take_request(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	uint64_t first = pick_u64(body, "first"), last = pick_u64(body, "last"), digest;
	struct replica *r = replica;
	struct json_out j;
	enum result result;
	int64_t time;
	bool evicts;

	if (last - first >= SLICE_MAX || last > stream_last_seq(r->stream->stored))
		return;
	/* A follower whose hash differs from the leader's puts that hash into its request.  Each
	 * follower with the same hash replies, so the requester learns whether a majority
	 * contradicts the leader. */
	if (r->duty != DUTY_LEAD) {
		if (pick(body, "digest").kind == JSON_NUMBER && pick_u64(body, "digest") == digest_of(r, first, last, &result) &&
		    result == RESULT_OK)
			request_reply(rq, STR_NONE, STR("{\"agrees\":true}"));
		return;
	}
	if (pick_bool(body, "outvoted") && r->step_down == STEP_DOWN_NONE)
		replica_step_down(r, 0);
	digest = digest_of(r, first, last, &result);
	/* A leader that has lost messages to damage does not reply to a comparison.  The loss left
	 * room under the stream's limits, so it may hold old messages that its followers have
	 * correctly removed. */
	if (result != RESULT_OK || (stream_lost(r->stream->stored) > 0 && !pick_bool(body, "verify")))
		return;
	time = pick_bool(body, "time") ? time_of(r, last, &result) : 0;
	if (is_unfinished(result))
		return;
	evicts = overflow_evict_for_follower(r->stream, pick_u64(body, "evict_below"), pick_u64(body, "max_bytes"));
	call_body_begin(r->cluster->js, &j);
	json_ku64(&j, "digest", digest);
	json_ku64(&j, "first_seq", stream_first_seq(r->stream->stored));
	json_ku64(&j, "removed", count_removed(r->stream->stored));
	json_ku64(&j, "messages", stream_messages(r->stream->stored));
	/* Report applied index 0 while the stream is busy: it may still be removing messages for an
	 * entry that counts as applied, so the hash may not match that index. */
	json_ku64(&j, "applied", js_stream_is_busy(r->stream) ? 0 : r->group.applied.index);
	json_kbool_oe(&j, "evicts", evicts);
	json_ku64_oe(&j, "time", (uint64_t)time);
	request_reply(rq, STR_NONE, call_body_end(&j));
}

/* ---- the follower ---- */

static void
continue_from(struct audit *a, uint64_t seq)
{
	call_cancel(&a->call);
	*a = (struct audit){ .first = seq };
}

static void
count_difference(struct audit *a, uint64_t difference, uint64_t applied, uint64_t leader_applied)
{
	if (difference != a->difference) {
		a->difference = difference;
		a->seen_at = applied;
		a->rounds = 0;
	}
	a->rounds += leader_applied >= a->seen_at;
}

static void
take_digest(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct replica *r = replica;
	struct audit *a = r->log.audit;
	enum result result;
	uint64_t difference = pick_u64(body, "digest") ^ digest_of(r, a->first, a->last, &result);
	uint64_t leader_first = pick_u64(body, "first_seq"), own_first = stream_first_seq(r->stream->stored);
	bool exact = r->log.noted_term == a->term;

	if (pick_bool(body, "agrees")) {
		a->agreeing++;
		return;
	}
	/* Ignore the reply if the local messages could not be read in time, or if this copy has
	 * lost messages to damage, for which it is repaired anyway. */
	if (is_unfinished(result) || stream_lost(r->stream->stored) > 0)
		return;
	if (exact && leader_first > 0 && leader_first < a->first && own_first >= a->first) {
		continue_from(a, leader_first);
		a->head = leader_first;
	} else if (difference == 0 || (!exact && (leader_first > a->first || own_first > a->first))) {
		continue_from(a, a->last + 1);
	} else if (r->group.applied.index >= pick_u64(body, "applied")) {
		count_difference(a, difference, r->group.applied.index, pick_u64(body, "applied"));
	}
	a->at = rq->js->now + STEP_NS;
	replica_due(r, a->at);
}

uint64_t
copy_audit_slice_span(uint64_t messages, uint64_t bytes)
{
	return (MIN(SLICE_BYTES / MAX(bytes / MAX(messages, 1), 1) + 1, SLICE_MAX));
}

uint64_t
copy_audit_slice_end(const struct stream *stored, uint64_t first)
{
	uint64_t span = copy_audit_slice_span(stream_messages(stored), stream_bytes(stored));

	return (first + MIN(span - 1, stream_last_seq(stored) - first));
}

/* Chooses the next range of sequences to compare.  Returns false at the end of the stream. */
static bool
choose_slice(struct stream *stored, struct audit *a)
{
	uint64_t first = stream_first_seq(stored), last = stream_last_seq(stored);

	/* Start no earlier than this copy's first message, unless the leader has older ones
	 * (a->head).  An empty copy starts at its last sequence, so that it still has a range to
	 * compare with the leader. */
	if (a->head == 0 && a->first < first)
		a->first = a->first == 0 && first > last ? last : first;
	if (a->first == 0 || a->first > last)
		return (false);
	a->last = copy_audit_slice_end(stored, a->first);
	return (true);
}

static void
ask(struct replica *r, struct audit *a)
{
	struct json_out j;
	enum result result = RESULT_NONE;
	uint64_t digest = a->rounds > 0 ? digest_of(r, a->first, a->last, &result) : 0;

	call_begin(&a->call, r->stream->js, take_digest, r);
	call_body_begin(r->cluster->js, &j);
	if (result == RESULT_OK)
		json_ku64(&j, "digest", digest);
	json_kbool_oe(&j, "outvoted", a->rounds >= CONFIRMATIONS);
	a->rounds %= CONFIRMATIONS;
	a->agreeing = 0;
	a->examined = 0;
	copy_audit_ask(r, &a->call, a->first, a->last, &j);
}

/* Handles the leader's reply with the timestamp of one message.  If the local timestamp differs,
 * the copies hold different messages under one sequence, and this copy is taken out of service.
 * Contents are not compared: they can differ just because a subject transform took effect at
 * different moments.  natsd up to 1.1.0 sends no timestamp. */
static void
take_time(struct request *rq, void *replica)
{
	uint64_t seq = call_part(rq), theirs = pick_u64(pick_document(rq->msg.payload), "time");
	struct replica *r = replica;
	struct audit *a = r->log.audit;
	enum result result;
	uint64_t own = (uint64_t)time_of(r, seq, &result);
	struct err why;

	if (is_unfinished(result) || !replica_may_set_aside(r))
		return;
	if (own != 0 && theirs != 0 && own != theirs) {
		(void)err_set(&why, "the two have different messages under sequence %" PRIu64, seq);
		replica_set_aside(r, why.text);
		return;
	}
	a->examined = seq;
	replica_due(r, a->at = rq->js->now);
}

static void
resolve_difference(struct replica *r, struct audit *a, int64_t now)
{
	uint64_t seq = MAX(a->first, a->examined + 1);
	struct json_out j;

	if (seq > a->last || !replica_may_set_aside(r)) {
		r->log.missing_first_seq = a->first < stream_first_seq(r->stream->stored) ? a->first : 0;
		refetch_begin(r, a->first);
		return;
	}
	call_begin(&a->call, r->stream->js, take_time, r);
	call_body_begin(r->cluster->js, &j);
	json_kbool(&j, "time", true);
	copy_audit_ask(r, &a->call, seq, seq, &j);
	replica_due(r, a->at = now + STEP_NS);
}

static void
fetch_removals_if_full(struct replica *r, struct json_value leader)
{
	uint64_t removed = pick_u64(leader, "removed");
	const struct js_stream *s = r->stream;
	struct audit *a = r->log.audit;

	if (removed < pick_u64(leader, "first_seq") || removed <= MAX(a->removed, count_removed(s->stored)) ||
	    (r->failure == NULL && replica_rules(r)->applies) || r->duty == DUTY_LEAD || !store_is_full(s->lane->store) || s->js->now < a->gaps_at)
		return;
	a->removed = removed;
	a->gaps_at = s->js->now + ASK_AGAIN_NS + GAPS_NS * (int64_t)MIN(pick_u64(leader, "messages"), UINT32_MAX);
	replica_sync(r, SYNC_LACKS_ROOM);
	group_wake(&r->group);
}

bool
copy_audit_leader_evicts(const struct js_stream *s)
{
	const struct replica *r = s->replica;

	return (r->duty != DUTY_LEAD && r->group.known && r->log.audit != NULL && r->log.audit->eviction != LEADER_DECLINES);
}

void
copy_audit_ask_to_evict(struct js_stream *s)
{
	struct audit *a = s->replica->log.audit;

	/* Send the leader the request to evict old messages now, unless one is still unanswered or
	 * the leader has declined.  The reply to an unanswered request schedules the next. */
	if (a->eviction == LEADER_EVICTS)
		a->room_at = s->js->now;
	replica_due(s->replica, a->room_at);
}

static void
take_removals(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct js_stream *s = ((struct replica *)replica)->stream;
	struct audit *a = s->replica->log.audit;
	uint64_t below = MIN(pick_u64(body, "first_seq"), stream_last_seq(s->stored) + 1);

	a->eviction = pick_bool(body, "evicts") ? LEADER_EVICTS : LEADER_DECLINES;
	if (a->eviction == LEADER_EVICTS && stream_first_seq(s->stored) < s->eviction.below)
		replica_due(replica, a->room_at = s->js->now + EVICTION_NS);
	if (js_stream_is_busy(s) || !lane_has_room(s->lane, 0))
		return;
	fetch_removals_if_full(replica, body);
	if (below <= stream_first_seq(s->stored))
		return;
	task_purge(s, &(struct proposed_purge){ .below = below });
	js_stream_changed(s);
}

/*
 * Asks the leader which messages it has removed, to free space on this follower.  With a full disk
 * the follower cannot store the next message in its log, and so never reaches a later purge.
 * Removed messages never return, so it may remove them ahead of its log.
 */
static void
ask_for_room(struct replica *r, struct audit *a, int64_t now)
{
	const struct js_stream *s = r->stream;
	bool is_due = stream_first_seq(s->stored) < s->eviction.below;
	struct json_out j;

	if (now >= a->room_at) {
		a->room_at = now + STEP_NS;
		a->eviction = a->eviction == LEADER_EVICTS ? LEADER_ASKED : LEADER_DECLINES;
		call_begin(&a->call, r->stream->js, take_removals, r);
		call_body_begin(r->cluster->js, &j);
		json_ku64_oe(&j, "evict_below", is_due ? s->eviction.below : 0);
		json_ku64_oe(&j, "max_bytes", is_due ? s->eviction.limit : s->limits.max_bytes);
		copy_audit_ask(r, &a->call, 1, 1, &j);
	}
	replica_due(r, a->room_at);
}

static void
step(struct replica *r, struct audit *a, int64_t now)
{
	a->term = r->group.status.term;
	a->at = now + PASS_NS;
	if (a->last == 0 && !choose_slice(r->stream->stored, a)) {
		a->first = 0;
		return;
	}
	ask(r, a);
}

/* Only a natsd that serves as the leader answers requests for digests.  So an unanswered request is
 * repeated in a new term, or once this term's leader has logged the stream's configuration. */
static void
plan_repetition(const struct replica *r, struct audit *a, int64_t now)
{
	if (call_is_open(&a->call) && a->term != r->group.status.term)
		a->at = earlier_of(a->at, now + STEP_NS);
	else if (call_is_open(&a->call) && a->term == r->log.noted_term)
		a->at = earlier_of(a->at, now + ASK_AGAIN_NS);
}

void
copy_audit_tend(struct replica *r)
{
	struct audit *a = r->log.audit;
	int64_t now = r->stream->js->now;

	if (a == NULL) {
		a = r->log.audit = must_alloc(sizeof(*a));
		a->at = now + FIRST_PASS_NS;
	}
	plan_repetition(r, a, now);
	if (r->duty == DUTY_LEAD)
		return;
	if (!store_is_full(r->stream->lane->store)) {
		r->stream->eviction.below = MIN(r->stream->eviction.below, stream_first_seq(r->stream->stored));
		a->eviction = LEADER_EVICTS;
	}
	if (store_is_full(r->stream->lane->store) || stream_fenced(r->stream->stored) != NULL ||
	    (a->eviction != LEADER_DECLINES && stream_first_seq(r->stream->stored) < r->stream->eviction.below)) {
		ask_for_room(r, a, now);
	} else if (now < a->at) {
		replica_due(r, a->at);
	} else if (js_stream_is_busy(r->stream)) { /* for example, rebuilding after a loss */
		replica_due(r, now + STEP_NS);
	} else if (group_is_current(&r->group) && !sync_is_fetching(r->log.stage)) {
		if (a->term != r->group.status.term)
			/* Count mismatches anew: the new leader's copy may equal ours, or it may
			 * send no hashes to compare. */
			a->rounds = 0;
		if (a->rounds >= CONFIRMATIONS && a->agreeing < r->group.status.quorum) {
			resolve_difference(r, a, now);
			return;
		}
		step(r, a, now);
		plan_repetition(r, a, now);
		replica_due(r, a->at);
	}
}

void
copy_audit_free(struct replica *r)
{
	if (r->log.audit != NULL)
		call_cancel(&r->log.audit->call);
	free(r->log.audit);
	r->log.audit = NULL;
}
