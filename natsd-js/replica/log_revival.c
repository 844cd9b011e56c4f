/*
 * Restarts a memory stream after a majority of its members has lost its Raft log.  The elected
 * member's log is then empty or may be outdated, while others still have later messages or
 * consumers.  So such a leader first asks the members what they have.  If one has more recent
 * messages, the leader steps down in its favour.  Otherwise it numbers new messages above every
 * sequence that a copy or a consumer remembers.
 *
 * A server that cannot be asked may hold messages under those new sequences.  So the first sequence and
 * the time of such a *revival* travel in the log and in every later snapshot, and that server drops them.
 *
 * Any stream that has lost all its copies is likewise numbered above the sequences that its restored consumers
 * remember.  Their first state is in the meta log, so it outlasts the messages.
 */
#include "config.h"

#include <sys/param.h>

#include <string.h>

#include "common/json/pick.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/replica/replica.h"

#define PATIENCE_NS (3 * NS_PER_S)

static bool
has_log_in_memory(const struct replica *r)
{
	return ((r->group.opening.options & GROUP_VOLATILE) != 0);
}

/* A natsd leader logs the configuration when it begins to serve, which sets `noted_term`.  Until then
 * it may be looking for lost entries, so its followers do not take their own logs for complete. */
void
log_revival_track(struct replica *r)
{
	const struct group_status *st = &r->group.status;
	bool follows = st->leader != 0 && !group_is_elected(&r->group);

	if (r->log.noted_term == 0 || (st->state & GROUP_IN_DOUBT) != 0)
		r->log.has_whole_log = false;
	else if (r->log.noted_term == st->term || follows || (st->state & GROUP_ELECTED_IN_DOUBT) != 0)
		r->log.has_whole_log = r->log.noted_term == st->term;
}

/* The highest sequence that a consumer with that progress has passed.  0 if it is still at its
 * opt_start_seq or where a reset has put it, since clients may choose a future sequence. */
static uint64_t
last_passed(const struct progress *p, const struct consumer_config *config)
{
	if (p->next_seq <= config->opt_start_seq || (p->delivered.number == 0 && p->next_seq <= p->settled_from))
		return (0);
	return (MAX(p->next_seq - 1, p->lasts_until));
}

static uint64_t
last_passed_here(const struct js_stream *s)
{
	const struct js_consumer *c;
	uint64_t last = 0;

	NAME_LIST_FOREACH(c, &s->consumers) {
		last = MAX(last, last_passed(&c->progress, c->config));
		if (c->replica != NULL)
			last = MAX(last, last_passed(&c->replica->ledger.progress, c->config));
	}
	return (last);
}

/* A consumer that is still at its opt_start_seq is ignored, since it has seen no message. */
uint64_t
log_revival_last_used(const struct replica *r)
{
	const struct js_consumer *c;
	uint64_t last = stream_last_seq(r->stream->stored);

	if (!has_log_in_memory(r))
		return (js_stream_is_blank(r->stream) ? last_passed_here(r->stream) : 0);
	NAME_LIST_FOREACH(c, &r->stream->consumers) {
		uint64_t next = MAX(c->progress.next_seq, c->replica == NULL ? 0 : c->replica->ledger.progress.next_seq);

		if (next > c->config->opt_start_seq)
			last = MAX(last, next - 1);
	}
	return (last);
}

/* Whether this elected member's log may lack entries that were committed.  A nats-server does not
 * log that it serves, so beside one only the election and the stored messages can tell. */
static bool
may_lack_entries(const struct replica *r)
{
	const struct group_status *st = &r->group.status;

	if (!has_log_in_memory(r) || r->log.has_whole_log || st->term == 1)
		return (false);
	return ((st->state & GROUP_ELECTED_IN_DOUBT) != 0 || r->log.replaying || support_plain_host(asset_of(r)) == 0);
}

static bool
is_late(const struct group *g, const struct roll_call *call)
{
	return (g->js->now >= MAX(g->leader_changed_at, call->began_at) + PATIENCE_NS);
}

/* A running natsd that has yet to say what it holds, or 0.  If the election has shown that a majority
 * lost its log, any assigned member may hold the only copy, and is awaited for as long as it runs. */
static uint64_t
awaited_peer(const struct replica *r, const struct roll_call *call)
{
	const struct group *g = &r->group;
	struct peers awaited = group_peers(g, is_late(g, call) ? PEER_MEMBER | PEER_LIVE : PEER_LIVE);

	if (is_late(g, call) && (g->status.state & GROUP_ELECTED_IN_DOUBT) == 0)
		return (0);
	PEERS_FOREACH(id, &awaited)
		if (!peers_has(&call->present, id) && !node_of(r->cluster, id)->plain &&
		    !(is_late(g, call) && replica_has_dropped(r, id)))
			return (id);
	return (0);
}

uint64_t
log_revival_silent_member(const struct replica *r)
{
	const struct group *g = &r->group;

	if (r->consumer != NULL || r->duty == DUTY_LEAD || !has_log_in_memory(r) || r->roll_call == NULL ||
	    r->roll_call->term != g->status.term || !is_late(g, r->roll_call))
		return (0);
	return (awaited_peer(r, r->roll_call));
}

static void
warn_of_silent_member(struct replica *r)
{
	uint64_t silent = log_revival_silent_member(r);

	if (silent == 0 || r->roll_call->has_warned)
		return;
	r->roll_call->has_warned = true;
	log_warn("JetStream " REPLICA_FMT " " LOG_REVIVAL_WAIT_FMT, REPLICA_ARG(r), STR_ARG(node_of(r->cluster, silent)->name));
}

static void
add_revival(struct replica *r, struct revival revival)
{
	memmove(r->log.revivals + 1, r->log.revivals, sizeof(r->log.revivals) - sizeof(revival));
	r->log.revivals[0] = revival;
	replica_changed(r);
}

void
log_revival_write(struct json_out *j, const struct replica *r)
{
	if (r->log.revivals[0].first_seq == 0)
		return;
	json_key(j, "revivals");
	json_array_begin(j);
	for (unsigned i = 0; i < REVIVALS_MAX && r->log.revivals[i].first_seq != 0; i++) {
		json_object_begin(j);
		json_ku64(j, "first_seq", r->log.revivals[i].first_seq);
		json_ki64(j, "time", r->log.revivals[i].time);
		json_object_end(j);
	}
	json_array_end(j);
}

/* A copy may also have followed the revived stream without learning of the revival, under an earlier
 * release.  Its last message is then newer than the revival. */
static bool
has_replaced_messages(const struct replica *r, struct revival revival)
{
	struct stream_state copy;

	for (unsigned i = 0; i < REVIVALS_MAX; i++)
		if (r->log.revivals[i].time == revival.time)
			return (false);
	stream_state(r->stream->stored, &copy);
	return (revival.first_seq != 0 && copy.last_seq >= revival.first_seq && copy.last_time < revival.time);
}

void
log_revival_read(struct replica *r, struct json_value note)
{
	struct revival all[REVIVALS_MAX] = { { 0, 0 } };
	struct json_value list = pick(note, "revivals"), item;
	uint64_t first_replaced = 0;
	size_t at = 0;

	for (unsigned i = 0; i < REVIVALS_MAX && pick_next(list, &at, &item); i++)
		all[i] = (struct revival){ pick_u64(item, "first_seq"), (int64_t)MIN(pick_u64(item, "time"), INT64_MAX) };
	if (all[0].first_seq == 0 || all[0].time == r->log.revivals[0].time || !has_log_in_memory(r))
		return;
	for (unsigned i = 0; i < REVIVALS_MAX; i++)
		if (has_replaced_messages(r, all[i]))
			first_replaced = all[i].first_seq;
	memcpy(r->log.revivals, all, sizeof(all));
	replica_changed(r);
	if (first_replaced != 0)
		(void)replica_leave_history(r, first_replaced, "the stream went on from an older copy while this server was unreachable");
}

enum result
log_revival_advance(struct replica *r)
{
	struct group *g = &r->group;
	const struct roll_call *call;
	struct peers members;
	uint64_t used;

	if (r->duty == DUTY_LEAD || asset_of(r) == NULL || !may_lack_entries(r))
		return (RESULT_OK);
	members = group_peers(g, PEER_MEMBER | PEER_LIVE);
	call = roll_call_poll_members(r);
	if (awaited_peer(r, call) != 0) {
		warn_of_silent_member(r);
		return (WAIT_PEER);
	}
	if (call->fullest_seq > stream_last_seq(r->stream->stored) && peers_has(&members, call->fullest)) {
		group_command(g, GROUP_STEP_DOWN, call->fullest, STR_NONE);
		return (WAIT_PEER);
	}
	/* A copy that has refilled its log from an outdated one holds more than that log says. */
	if (r->log.noted_term != 0 || r->log.replaying)
		r->logging = LOGGING_PARTIAL;
	/* nats-server and natsd 1.1.0 may report only their last sequence. */
	used = MAX(call->used, call->last_seq);
	used = MAX(used, log_revival_last_used(r));
	if (r->stream->config->mirror != NULL) /* Its sequences are its origin's. */
		return (RESULT_OK);
	if (replica_assignment(r) == NULL || !peers_within(&replica_assignment(r)->group.peers, &call->present))
		add_revival(r, (struct revival){ used + 1, g->js->wall });
	if (used <= stream_last_seq(r->stream->stored))
		return (RESULT_OK);
	/* Have this leader log a snapshot, which makes the followers remove the messages that it
	 * lacks. */
	r->logging = LOGGING_PARTIAL;
	return (catchup_give_up(r, used));
}

/* ---- a restored stream that has lost all its copies ---- */

static uint64_t
last_passed_in_assignment(const struct assignment *as)
{
	struct json_value state = pick_document(as->state), delivered = pick(state, "delivered"), bounds = pick(state, "natsd");
	struct progress p = { .next_seq = MAX(pick_u64(delivered, "stream_seq") + 1, pick_u64(bounds, "next_seq")),
		.delivered.number = pick_u64(delivered, "consumer_seq"), .lasts_until = pick_u64(bounds, "lasts_until"),
		.settled_from = pick_u64(bounds, "settled_from") };

	return (last_passed(&p, as->consumer_config));
}

/* A consumer may not have been created from its assignment yet.  If it has, a later assignment may lack the state. */
static uint64_t
last_passed_by_any(const struct js_stream *s, const struct asset *stream)
{
	uint64_t last = last_passed_here(s);
	const struct asset *a;

	NAME_LIST_FOREACH(a, &stream->consumers)
		if (a->applied != NULL && a->applied->state.n > 0 && a->applied->unsupported == NULL)
			last = MAX(last, last_passed_in_assignment(a->applied));
	return (last);
}

bool
log_revival_awaits_meta_log(const struct replica *r)
{
	return (!r->cluster->was_current && !r->log.was_loaded && js_stream_is_blank(r->stream));
}

enum result
log_revival_pass_restored(struct replica *r)
{
	const struct js_stream *s = r->stream;
	const struct roll_call *call;
	const struct asset *a;
	uint64_t passed;

	/* A mirror's sequences are its origin's, so they still name the same messages. */
	if (r->duty == DUTY_LEAD || s->offline != NULL || !js_stream_is_blank(s) || s->config->mirror != NULL ||
	    (a = asset_of(r)) == NULL || a->applied == NULL)
		return (RESULT_OK);
	if (a->applied->state.n > 0 && log_revival_awaits_meta_log(r))
		return (WAIT_PEER); /* the consumers' assignments follow that of the restore */
	passed = last_passed_by_any(s, a);
	if (replica_has_log(r) && (passed > stream_last_seq(s->stored) || (r->group.status.state & GROUP_ELECTED_IN_DOUBT) != 0)) {
		call = roll_call_poll_members(r);
		if (!is_late(&r->group, call) && awaited_peer(r, call) != 0)
			return (WAIT_PEER);
		/* A member that still has messages must see that this history lacks them, and keep them as an orphan. */
		passed = call->last_seq > stream_last_seq(s->stored) ? 0 : MAX(passed, call->used);
	}
	if (passed <= stream_last_seq(s->stored))
		return (RESULT_OK);
	if (replica_has_log(r))
		r->logging = LOGGING_PARTIAL; /* so this leader logs a snapshot */
	return (catchup_give_up(r, passed));
}
