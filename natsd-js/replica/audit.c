/*
 * Finds a replica whose messages differ from its leader's, and repairs it.
 *
 * A follower walks its stream in slices and asks the leader for the digest of each; nats-server does
 * not answer.  Removals reach two members at different times, so a difference counts only when both
 * digests stay the same for three rounds.  The repair cuts the stream before that slice, and applies
 * snapshot and log again.  Messages that the medium has lost are such a difference, and a leader that
 * has lost some hands over.  So does a leader that differs from a majority.
 *
 * Under a leader that orders expiry and configuration in the log, the comparison begins at the lower of
 * the two first sequences.  Under others each member removes its oldest messages at its own time.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdio.h>

#include "natsd-js/api/pick.h"
#include "natsd-js/replica/reconcile.h"
#include "natsd-js/stream/task.h"

#define SLICE_BYTES	((uint64_t)1 << 20)
#define SLICE_MAX	4096u /* sequences */
#define STEP_NS		NS_PER_S
#define FIRST_PASS_NS	(2 * NS_PER_S)
#define PASS_NS		(3600 * NS_PER_S) /* between two passes */
#define ASK_AGAIN_NS	(5 * NS_PER_S) /* about lost messages: a new leader does not answer at once */
#define HAND_OVER_NS	(60 * NS_PER_S)
#define WITHHOLD_NS	(30 * NS_PER_S) /* for which consumers wait for lost messages */
#define CONFIRMATIONS	3u

struct audit {
	int64_t at;
	uint64_t first, last; /* the slice in question; last 0: the next one from `first` */
	uint64_t head;	      /* the leader's first sequence, if that is below this member's */
	uint64_t term;	      /* in which the leader was asked */
	uint64_t difference;  /* of the two digests */
	unsigned rounds;      /* in which it was seen */
	unsigned agreeing;    /* followers with this digest, itself included, in the last round */
	struct call call;
	int64_t room_at;      /* when a full follower asks again */
	uint64_t losses;      /* of the medium, that were noticed ... */
	int64_t lost_at;      /* ... last at this time */
};

/* A slice is small enough for one turn. */
static enum store_result
read_digest(const struct replica *r, uint64_t first, uint64_t last, uint64_t *digest)
{
	enum store_result result;
	struct err err;

	STEPS_UNIT(result = STORE_TRY(stream_digest(r->stream->stored, first, last, digest, &err)));
	return (result);
}

static uint64_t
digest_of(const struct replica *r, uint64_t first, uint64_t last)
{
	uint64_t digest;

	return (read_digest(r, first, last, &digest) == STORE_OK ? digest : 0);
}

/* ---- the other members ---- */

void
audit_take_request(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	uint64_t first = pick_u64(body, "first"), last = pick_u64(body, "last"), digest;
	uint64_t asker = pick_u64(body, "digest"); /* once it has seen a difference */
	struct replica *r = replica;
	struct json_out j;

	if (last - first >= SLICE_MAX || last > stream_last_seq(r->stream->stored))
		return;
	if (r->duty != DUTY_LEAD) {
		if (asker != 0 && asker == digest_of(r, first, last))
			request_reply(rq, STR_NONE, STR("{\"agrees\":true}"));
		return;
	}
	if (pick_bool(body, "outvoted") && !r->stepping_down)
		replica_step_down(r, 0);
	if (read_digest(r, first, last, &digest) != STORE_OK ||
	    stream_lost(r->stream->stored, false) > 0) {
		replica_due(r, rq->js->now);
		return;
	}
	call_body_begin(r->cluster->js, &j);
	json_ku64(&j, "digest", digest);
	json_ku64(&j, "first_seq", stream_first_seq(r->stream->stored));
	json_ku64(&j, "applied", r->group.applied.index);
	request_reply(rq, STR_NONE, call_body_end(&j));
}

/* ---- the follower ---- */

static void
continue_from(struct audit *a, uint64_t seq)
{
	call_cancel(&a->call);
	*a = (struct audit){ .first = seq, .losses = a->losses, .lost_at = a->lost_at };
}

static void
take_digest(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct replica *r = replica;
	struct audit *a = r->log.audit;
	uint64_t own = 0, difference;
	enum store_result result = read_digest(r, a->first, a->last, &own);
	uint64_t leader_first = pick_u64(body, "first_seq"), own_first = stream_first_seq(r->stream->stored);
	bool exact = r->log.noted_term == a->term;
	bool lost = stream_lost_after(r->stream->stored, a->first - 1) == a->first;

	if (pick_bool(body, "agrees")) {
		a->agreeing++;
		return;
	}
	if (result == STORE_BUSY)
		return; /* a slow disk is no difference; the next pass asks again */
	difference = pick_u64(body, "digest") ^ (result == STORE_OK ? own : 0);
	if (lost && leader_first > a->first) {
		continue_from(a, leader_first);
	} else if (exact && leader_first > 0 && leader_first < a->first && own_first >= a->first) {
		continue_from(a, leader_first);
		a->head = leader_first;
	} else if (!lost && (difference == 0 || (!exact && (leader_first > a->first || own_first > a->first)))) {
		continue_from(a, a->last + 1);
	} else if (r->group.applied.index >= pick_u64(body, "applied")) {
		a->rounds = lost || difference == a->difference ? a->rounds + 1 : 1;
		a->difference = difference;
	}
	a->at = rq->js->now + (lost && a->rounds > 0 ? 0 : STEP_NS);
	replica_due(r, a->at);
}

/* false: the pass is over. */
static bool
choose_slice(struct stream *stored, struct audit *a)
{
	uint64_t span = SLICE_BYTES / (stream_bytes(stored) / (stream_messages(stored) + 1) + 1);
	uint64_t lost = stream_lost_after(stored, a->first - (a->first > 0));
	uint64_t first = stream_first_seq(stored), last = stream_last_seq(stored);

	if (lost != 0)
		a->first = lost;
	else if (a->head == 0 && a->first < first)
		a->first = a->first == 0 && first > last ? last : first; /* an empty copy asks too */
	if (a->first == 0 || a->first > last)
		return (false);
	span = span < SLICE_MAX ? span : SLICE_MAX - 1;
	a->last = last - a->first > span ? a->first + span : last;
	return (true);
}

static void
ask(struct replica *r, struct audit *a)
{
	char subject[GROUP_NAME_MAX + 16];
	struct json_out j;

	call_begin(&a->call, r->stream->js, take_digest, r);
	(void)snprintf(subject, sizeof(subject), "$JSC.DIGEST.%s", r->name);
	call_body_begin(r->cluster->js, &j);
	json_ku64(&j, "first", a->first);
	json_ku64(&j, "last", a->last);
	json_ku64_oe(&j, "digest", a->rounds > 0 ? digest_of(r, a->first, a->last) : 0);
	json_kbool_oe(&j, "outvoted", a->rounds >= CONFIRMATIONS);
	a->rounds %= CONFIRMATIONS;
	a->agreeing = 0;
	call_send(&a->call, str_of(subject), 0, call_body_end(&j));
}

static void
take_first_seq(struct request *rq, void *replica)
{
	uint64_t first = pick_u64(pick_document(rq->msg.payload), "first_seq");
	struct js_stream *s = ((struct replica *)replica)->stream;
	uint64_t below = MIN(first, stream_last_seq(s->stored) + 1);

	if (below <= stream_first_seq(s->stored) || js_stream_is_busy(s) || !lane_admits_removal(s->lane))
		return;
	task_purge(s, &(struct proposed_purge){ .below = below });
	js_stream_changed(s);
}

/*
 * A follower with a full disk waits at a message, and never reaches the purge behind it that would make room.
 * What lies below the leader's first sequence is gone for good, so it removes that ahead of its log.
 */
static void
ask_for_room(struct replica *r, struct audit *a, int64_t now)
{
	char subject[GROUP_NAME_MAX + 16];

	if (now >= a->room_at) {
		a->room_at = now + STEP_NS;
		call_begin(&a->call, r->stream->js, take_first_seq, r);
		(void)snprintf(subject, sizeof(subject), "$JSC.DIGEST.%s", r->name);
		call_send(&a->call, str_of(subject), 0, STR("{\"first\":1,\"last\":1}"));
	}
	replica_due(r, a->room_at);
}

/* Its consumers cannot deliver here meanwhile.  NULL: it works. */
static void
set_repair_failure(struct replica *r, const char *why)
{
	struct js_consumer *c;

	replica_fail(r, why);
	if (r->stream->repair_fails == (why != NULL))
		return;
	r->stream->repair_fails = why != NULL;
	STEPS_UNIT(NAME_LIST_FOREACH(c, &r->stream->consumers) if (c->replica != NULL) replica_update_observing(c->replica));
}

/* A cut that is interrupted may leave a gap, so the repair ends only with a complete one. */
void
audit_continue_repair(struct replica *r)
{
	struct js_stream *s = r->stream;
	enum store_result result;
	struct err err;

	if (s->loading != NULL) {
		replica_due(r, s->js->now + BUSY_RETRY_NS);
		return;
	}
	result = STORE_TRY(stream_truncate(s->stored, s->repair_from - 1, &err));
	js_stream_drop_filters(s);
	js_stream_changed(s);
	if (result != STORE_OK) {
		if (result != STORE_BUSY)
			set_repair_failure(r, err.text);
		replica_due(r, s->js->now + (result == STORE_BUSY ? 1 : STEP_NS));
		return;
	}
	s->repair_from = 0;
	stream_forget_time(s->stored);
	replica_changed(r);
	set_repair_failure(r, NULL);
	replica_update_observing(r);
	group_wake(&r->group);
}

void
audit_resume_repair(struct replica *r, uint64_t from)
{
	if (from == 0 || r->stream->offline != NULL)
		return;
	log_warn("JetStream " REPLICA_FMT " continues its repair from sequence %" PRIu64, REPLICA_ARG(r), from);
	r->stream->repair_from = from;
	replica_due(r, r->stream->js->now);
}

/*
 * The messages come back, so consumers keep their open deliveries.  The repair is stored, and the position in the
 * log is reset, before any is removed: after a crash the replica must not take itself for complete.
 */
static void
repair(struct replica *r, uint64_t from)
{
	log_warn("JetStream " REPLICA_FMT " differs from its leader, and is fetched again from "
	    "sequence %" PRIu64, REPLICA_ARG(r), from);
	r->stream->repair_from = from;
	replica_replay(r);
	/* If the log itself leads to the difference, the next repair must start behind it. */
	r->group.compaction.entries = r->group.compact_entries;
	reconcile_require(r, from - 1);
	audit_continue_repair(r);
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
	if (stream_lost(r->stream->stored, false) > 0)
		a->at = now + ASK_AGAIN_NS;
	ask(r, a);
}

/* A loss at the start of the stream looks like a removal, so each new one begins a pass. */
static void
notice_losses(struct replica *r, struct audit *a, int64_t now)
{
	uint64_t losses = stream_lost(r->stream->stored, true);

	if (losses <= a->losses)
		return;
	continue_from(a, 0);
	a->losses = losses;
	a->lost_at = now;
}

/* If all members have lost messages, each leads for a while. */
static void
hand_over_if_damaged(struct replica *r, const struct audit *a, int64_t now)
{
	bool recent = a->losses > 0 && now < a->lost_at + WITHHOLD_NS;
	int64_t at = r->group.leader_changed_at + (recent ? STEP_NS : HAND_OVER_NS);

	if (r->group.status.size < 2 || (!recent && stream_lost(r->stream->stored, false) == 0))
		return;
	if (now < at)
		replica_due(r, at);
	else if (!r->stepping_down)
		replica_step_down(r, 0);
}

bool
audit_awaits_repair(struct js_stream *s, uint64_t seq)
{
	struct replica *r = s->replica;
	const struct audit *a = r->log.audit;

	if (r->group.status.size < 2 || stream_lost_after(s->stored, seq - 1) == 0)
		return (false);
	replica_due(r, s->js->now);
	return (a == NULL || a->losses < stream_lost(s->stored, true) ||
	    s->js->now < a->lost_at + WITHHOLD_NS);
}

void
audit_tend(struct replica *r)
{
	struct audit *a = r->log.audit;
	int64_t now = r->stream->js->now;

	if (a == NULL) {
		a = r->log.audit = must_alloc(sizeof(*a));
		a->at = now + FIRST_PASS_NS;
	}
	notice_losses(r, a, now);
	if (stream_lost(r->stream->stored, false) > 0)
		a->at = earlier_of(a->at, now + HAND_OVER_NS);
	if (call_is_open(&a->call) && a->term != r->group.status.term)
		a->at = earlier_of(a->at, now + STEP_NS);
	if (r->duty == DUTY_LEAD) {
		hand_over_if_damaged(r, a, now);
	} else if (store_is_full(r->stream->lane->store) || stream_fenced(r->stream->stored) != NULL) {
		ask_for_room(r, a, now);
	} else if (now < a->at) {
		replica_due(r, a->at);
	} else if (js_stream_is_busy(r->stream)) { /* as after a loss, while its sums are rebuilt */
		replica_due(r, now + STEP_NS);
	} else if (group_is_current(&r->group) && r->log.catchup == NULL) {
		if (a->rounds >= CONFIRMATIONS && a->agreeing < r->group.status.quorum) {
			repair(r, a->first);
			return;
		}
		step(r, a, now);
		replica_due(r, a->at);
	}
}

void
audit_free(struct replica *r)
{
	if (r->log.audit != NULL)
		call_cancel(&r->log.audit->call);
	free(r->log.audit);
	r->log.audit = NULL;
}
