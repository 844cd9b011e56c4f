/*
 * A note is a JSON object that a natsd leader adds to a stream's Raft log.  It decides for all
 * members what nats-server leaves to each replica, chiefly when a new configuration takes effect
 * and when messages expire.  All natsd members thereby remove the same messages, and one that is
 * behind or cut off removes none.
 *
 * Notes are placed where nats-server ignores them: in the log, under the key "natsd" of an empty
 * OP_DELETE_RANGE; in a snapshot, in the identity field of a dummy stream source with an invalid
 * name.  A note's keys:
 *
 *	last_seq	the stream's last sequence; a store beyond it has applied the note
 *	config		the configuration; meta_index is the meta log entry that assigned it
 *	term		in a snapshot: the Raft term of the leader that writes notes
 *	time		messages that are due by this time expire
 *	annex		the last message's time and id, and the positions of sources
 *	letters		in a snapshot: receipts, which record the stored dead letters (letters.h)
 *	forget		a sender of dead letters whose receipts are dropped
 *	mirrored	a mirror has caught up with its origin by this point of the log
 *
 * A natsd leader begins its term with a note.  Under any other leader a replica takes its
 * configuration from the meta log, and expires messages by its own clock while it is up to date
 * with the meta log and the stream's log.
 */
#include "config.h"

#include <sys/param.h>

#include "common/json/pick.h"
#include "natsd-js/replica/letters.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/source/position.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/annex.h"
#include "natsd-js/stream/markers.h"
#include "natsd-js/stream/task.h"

#define SNAPSHOT_SOURCE STR(" natsd")
/* A natsd leader begins its term by logging the stream's configuration (a note).  One that has not
 * done so this long after its election is assumed to log no notes. */
#define FIRST_NOTE_NS	(3 * NS_PER_S)

enum { WITH_TIME = 1, WITH_ANNEX = 2, WITH_MIRRORED = 4 };

struct note {
	unsigned with;
	const struct stream_config *config; /* the configuration to log; NULL for none */
	uint64_t meta_index;
	struct str forget;
};

bool
note_orders_config(const struct replica *r)
{
	return (replica_has_log(r) && (r->log.noted_term != 0 || r->duty == DUTY_LEAD));
}

bool
note_config_is_in_flight(const struct replica *r)
{
	return (r->consumer == NULL && r->log.config_note > r->group.confirmed);
}

/* ---- the leader ---- */

static void
write_note(struct json_out *j, struct js_stream *s, uint64_t last_seq, struct note n)
{
	json_ku64(j, "last_seq", last_seq);
	if (n.with & WITH_TIME)
		json_ki64(j, "time", stream_expiry_time(s->stored, s->js->wall));
	if (n.config != NULL) {
		json_ku64(j, "meta_index", n.meta_index);
		json_key(j, "config");
		STEPS_UNIT(stream_config_write(j, n.config, false));
	}
	if (n.with & WITH_ANNEX) {
		json_key(j, "annex");
		annex_write(j, s);
		log_revival_write(j, s->replica);
	}
	json_kbool_oe(j, "mirrored", (n.with & WITH_MIRRORED) || sources_have_mirrored(s));
	json_kstr_oe(j, "forget", n.forget);
}

static void
propose_note(struct replica *r, struct note n)
{
	struct js_stream *s = r->stream;
	struct buf item = BUF_UNBOUNDED;
	struct json_out j;

	r->log.last_proposed = s->log->last_seq(s);
	must(buf_add(&item, &(uint8_t){ OP_DELETE_RANGE }, 1));
	json_begin(&j, &item, 0);
	json_object_begin(&j);
	json_ku64(&j, "First", 0);
	json_ku64(&j, "Num", 0);
	json_key(&j, "natsd");
	json_object_begin(&j);
	write_note(&j, s, r->log.last_proposed, n);
	json_object_end(&j);
	group_propose_bytes(&r->group, ITEM_NORMAL, call_body_end(&j));
	buf_free(&item);
}

static void
set_mirrored(struct replica *r)
{
	if (sources_have_mirrored(r->stream))
		return;
	sources_set_mirrored(r->stream);
	replica_listen(r);
}

void
note_forget_receipts(struct replica *r, struct str origin)
{
	propose_note(r, (struct note){ .forget = origin });
}

/* The assignment's configuration if it has to be proposed; the caller frees it.  NULL if the stream
 * already has it, or this server is behind with the meta log. */
static struct stream_config *
newer_config(const struct replica *r)
{
	const struct asset *a = r->cluster->meta_index < r->log.configured ? NULL : asset_of(r);
	const struct assignment *as = a == NULL ? NULL : a->applied;
	struct stream_config *config;

	if (as == NULL || as->unsupported != NULL || !assignment_is(as, r->created, r->name) ||
	    as->stream_config->storage != r->stream->config->storage)
		return (NULL);
	config = assignment_config_in_effect(as);
	if (note_config_is_in_flight(r) || !stream_config_same(config, r->stream->config))
		return (config);
	stream_config_free(config);
	return (NULL);
}

/* Proposes the assigned configuration if it is new, or else the present one at the start of a term.
 * Requests wait while a new configuration is in flight, since they are checked against the applied
 * one. */
void
note_config(struct replica *r, bool begins_term)
{
	struct stream_config *config = newer_config(r);
	unsigned with = WITH_TIME | (begins_term ? WITH_ANNEX : 0);

	/* An update that waited for the previous leader's sweep waits for this one's, and is then matched again. */
	if (config != NULL && begins_term && task_sweep_delays_update(r->stream, config)) {
		propose_note(r, (struct note){ with, r->stream->config, .meta_index = r->log.configured });
		replica_unsettle(r);
	} else if (config != NULL) {
		propose_note(r, (struct note){ with, config, .meta_index = MAX(asset_of(r)->index, r->log.configured) });
		r->log.config_note = r->group.proposed;
		replica_update_parking(r);
	} else if (begins_term) {
		propose_note(r, (struct note){ with, r->stream->config, .meta_index = r->log.configured });
	}
	stream_config_free(config);
}

/*
 * On the leader, proposes a Raft log item that tells all members one of three things: to expire old
 * messages, how far the sources have been read, or that a mirror has caught up.
 *
 * No expiry is proposed while an earlier one is in flight, or on a follower.  That loses nothing,
 * since the expiry timer is set again when the earlier item, or a new leader's first, is applied.
 */
enum result
note_propose(struct js_stream *s, enum log_note note)
{
	struct replica *r = s->replica;
	bool leads = r->duty == DUTY_LEAD && r->group.leading;

	if (note == NOTE_MIRRORED) {
		if (leads)
			propose_note(r, (struct note){ .with = WITH_MIRRORED });
		else if (!replica_has_log(r))
			set_mirrored(r);
		return (RESULT_OK);
	}
	if (note == NOTE_POSITIONS) {
		if (leads)
			propose_note(r, (struct note){ .with = WITH_TIME | WITH_ANNEX });
		return (leads ? RESULT_OK : RESULT_NONE);
	}
	if (!note_orders_config(r))
		return (RESULT_NONE);
	if (r->duty == DUTY_LEAD && group_admit(&r->group, ADMIT_RESERVE) != RESULT_OK)
		return (WAIT_PEER);
	if (leads && r->log.expiry_note <= r->group.confirmed) {
		propose_note(r, (struct note){ .with = WITH_TIME });
		r->log.expiry_note = r->group.proposed;
	}
	return (RESULT_OK);
}

/* ---- under leaders that do not log configuration changes and expiry ---- */

static void
follow_meta_log(struct replica *r)
{
	r->log.noted_term = 0;
	buf_free(&r->log.replayed_config);
	replica_changed(r);
	markers_expiry_due(r->stream);
	task_resume_sweeps(r->stream);
	replica_unsettle(r);
}

enum result
note_before_item(struct replica *r, const struct log_item *item)
{
	if (r->stream->js->now < r->log.update_owed_until) /* the leader may have logged the item under the new configuration */
		return (group_poll(&r->group));
	if (r->log.noted_term == 0 || item->term <= r->log.noted_term || r->duty == DUTY_LEAD)
		return (RESULT_OK);
	follow_meta_log(r);
	return (WAIT_PEER);
}

/* For a stream with interest retention: once the meta log has caught up with the stream's
 * configuration, schedules the check that all its consumers exist here.  Until then the stream
 * removes no messages. */
static void
schedule_consumer_count(struct replica *r)
{
	if (r->log.consumers_counted_index >= r->log.configured || r->stream->config->retention != RETENTION_INTEREST)
		return;
	if (r->cluster->meta.applied.index >= r->log.configured)
		replica_unsettle(r);
	else
		replica_resume(r, WAIT_PEER);
}

/* The assignment cannot wait instead: those of the consumers wait for it, and the sweep needs them. */
bool
note_postpones_update(struct replica *r, const struct stream_config *config)
{
	if (!task_follower_delays_update(r->stream, config))
		return (false);
	r->log.update_owed_until = r->stream->js->now + NS_PER_S;
	replica_due(r, r->stream->js->now + WAIT_LIMIT_NS);
	return (true);
}

static void
retry_update(struct replica *r)
{
	const struct asset *a = asset_of(r);

	if (a == NULL || a->applied == NULL || a->applied->unsupported != NULL)
		r->log.update_owed_until = 0;
	else if (!note_postpones_update(r, a->applied->stream_config))
		replica_unsettle(r);
}

void
note_tend(struct replica *r)
{
	const struct group *g = &r->group;
	int64_t at = g->leader_changed_at + FIRST_NOTE_NS;
	enum result result;

	if (r->failure == NULL && is_unfinished(result = note_end_replay(r)))
		replica_resume(r, result);
	schedule_consumer_count(r);
	if (r->log.update_owed_until != 0)
		retry_update(r);
	if (r->log.noted_term == 0 || r->log.noted_term == g->status.term || group_is_elected(g) ||
	    !group_is_current(g) || g->applied.index < g->status.commit)
		return;
	if (g->js->now < at)
		replica_due(r, at);
	else
		follow_meta_log(r);
}

/* ---- applying ---- */

static bool
apply_config(struct replica *r, struct str text)
{
	struct js_stream *s = r->stream;
	struct api_failure why;
	struct stream_config *config = assignment_stream_config(&(struct assignment){ .config = text }, &why);
	struct proposal p = { .kind = PROPOSE_STREAM_UPDATE, .time = s->js->wall, .stream = s,
		.setup = { .account = s->account, .config = config } };
	bool same = config != NULL && (config->storage != s->config->storage || !str_eq(config->name, s->name) ||
	    stream_config_same(config, s->config));

	if (config == NULL || same || propose(&p, &why) != 0) {
		stream_config_free(config);
		replica_fail(r, same ? NULL : why.text);
		return (same);
	}
	replica_fail(r, NULL);
	replica_listen(r);
	/* Queue the stream to be compared with its assignment.  That step replies to the client's
	 * update request, and checks again whether all consumers exist here. */
	replica_unsettle(r);
	return (true);
}

/* A replay does not count as one on an empty copy, from which no limit can remove anything. */
static void
keep_replayed_config(struct replica *r, struct str config, uint64_t meta_index)
{
	if ((!r->log.replaying && stream_messages(r->stream->stored) > 0) || meta_index < r->log.configured)
		return;
	r->log.configured = meta_index;
	r->log.replayed_config.len = 0;
	must(buf_add_str(&r->log.replayed_config, config));
}

enum result
note_end_replay(struct replica *r)
{
	struct js_stream *s = r->stream;
	struct str config = buf_str(&r->log.replayed_config);

	if (config.n == 0 || (r->log.replaying && r->log.replay_next <= stream_last_seq(s->stored)))
		return (RESULT_OK);
	if (js_stream_is_busy(s))
		return (WAIT_STREAM);
	if (!lane_has_room(s->lane, 2 * config.n))
		return (WAIT_ROOM);
	if (!apply_config(r, config))
		return (RESULT_ERROR);
	buf_free(&r->log.replayed_config);
	replica_changed(r);
	return (js_stream_is_busy(s) ? WAIT_STREAM : RESULT_OK);
}

enum result
note_apply(struct replica *r, struct json_value note, uint64_t term, bool own)
{
	struct str config = pick_object(note, "config");
	uint64_t time = pick_u64(note, "time");
	struct js_stream *s = r->stream;
	struct arena memory = ARENA_INIT;
	enum result result;

	/* A natsd that takes over from a nats-server may have swept its own copy, and will not log those removals. */
	if (config.n > 0 && task_owes_withdrawal(s) && task_follower_awaits_sweep(s))
		return (group_poll(&r->group));
	log_revival_read(r, note);
	if (stream_last_seq(s->stored) <= pick_u64(note, "last_seq")) {
		if (js_stream_is_busy(s))
			return (WAIT_STREAM);
		if (!lane_has_room(s->lane, 2 * note.text.n))
			return (WAIT_ROOM);
		if (config.n > 0 && !apply_config(r, config))
			return (RESULT_ERROR);
		/* From now on the stream's log decides the configuration.  Record that before any wait,
		 * during which the assignment's configuration would otherwise replace this one. */
		if (config.n > 0) {
			r->log.noted_term = term;
			r->log.configured = pick_u64(note, "meta_index");
			buf_free(&r->log.replayed_config);
		}
		if (js_stream_is_busy(s))
			return (WAIT_STREAM);
		if (!own)
			annex_apply(s, pick(note, "annex"));
		if (time > 0 && time <= INT64_MAX && (result = markers_expire_at(s, (int64_t)time)) != RESULT_OK)
			return (result);
	} else if (config.n > 0) {
		r->log.noted_term = term;
		keep_replayed_config(r, config, pick_u64(note, "meta_index"));
	}
	if (pick_bool(note, "mirrored"))
		set_mirrored(r);
	receipts_forget(r, pick_str(note, "forget", &memory));
	arena_free(&memory);
	return (RESULT_OK);
}

/* ---- snapshots ---- */

void
note_summarize(struct replica *r, struct stream_summary *to, struct buf *memory)
{
	struct buf text = BUF_UNBOUNDED;
	struct json_out j;

	json_begin(&j, &text, 0);
	json_object_begin(&j);
	write_note(&j, r->stream, to->last_seq, (struct note){ WITH_ANNEX, r->log.noted_term != 0 ? r->stream->config : NULL,
	    .meta_index = r->log.configured });
	json_ku64_oe(&j, "term", r->log.noted_term);
	STEPS_UNIT(receipts_write(&j, r));
	must(source_position_encode(memory, &(struct source_position){ SNAPSHOT_SOURCE, call_body_end(&j), 1 }));
	to->source_count++;
	to->sources = buf_str(memory);
	buf_free(&text);
}

/* Returns the JSON that natsd adds to a stream's snapshot, disguised as one of the stream's
 * sources; empty if there is none.  Its last_seq must equal the snapshot's, because a nats-server
 * may copy that source from an older snapshot into its own. */
struct str
note_of_summary(const struct stream_summary *s)
{
	for (struct rd in = rd_of(s->sources.p, s->sources.n); s->source_count > 0 && rd_left(&in) > 0;) {
		struct source_position p = source_position_decode(&in);

		if (str_eq(p.name, SNAPSHOT_SOURCE) && pick_u64(pick_document(p.identity), "last_seq") == s->last_seq)
			return (p.identity);
	}
	return (STR_NONE);
}

enum result
note_apply_summary(struct replica *r, struct str text)
{
	struct json_value note = pick_document(text);
	uint64_t term = pick_u64(note, "term");
	enum result result;

	if (note.kind == JSON_OBJECT && (result = note_apply(r, note, term, false)) != RESULT_OK)
		return (result);
	STEPS_UNIT(receipts_read(r, note));
	if (term == 0 && r->log.noted_term != 0)
		follow_meta_log(r);
	else if (term != 0)
		r->log.noted_term = term;
	return (RESULT_OK);
}
