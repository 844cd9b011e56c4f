/*
 * replica - this server's copy of a stream or consumer that the cluster has assigned to it.
 *
 * A copy without peers works as on a single server.  With peers it has a group, only its leader
 * serves clients, and propose() leads into the log:
 *
 *	stream		changes when an item is committed; the leader acknowledges then.
 *	consumer	changes at once on the leader, whose output waits for the commit.
 *
 *	replica.c		leading and following; joining a group
 *	replica_leave.c		leaving a group, and deleting its log
 *	step_down.c		giving up the lead without leaving a request unanswered
 *	tenure.c		leaving service as an orphan
 *	successor.c		whether a copy that has left its group may be deleted
 *	read_back.h		whether a leading nats-server has the messages that a copy is to give up
 *	replica_keep.c		its state in the store
 *	replica_info.c		the member "cluster" of info; requests of other servers; health
 *	replica_diagnosis.c	why its group keeps a consumer or source from working
 *	replica_answer.c	replies to its creation and updates
 *	stream_log.c		the leader's proposals; stream_apply.c: committed items
 *	stream_note.c		configuration and expiry, at the same place of the log for all
 *	consumer_log.c		a consumer's log items; ledger.h: the committed state
 *	consumer_founding.c	the state of a consumer that has served alone, for its first log
 *	consumer_saving.c	a consumer's state goes to the server that makes a backup
 *	consumer_start.c	when a new consumer may choose its first sequence
 *	sync.h			the stages in which a copy becomes equal to its leader's
 *	catchup_receive.c	messages that the log no longer has; catchup_send.c: the leader's end
 *	reconcile.h		what a copy that has fetched messages still needs to equal the others
 *	copy_audit.c		compares digests with the leader
 *	fitness.h		whether the copy can do its job; refetch.c: its repair
 *	replica_check.c		its invariants
 *	letters.h		dead letters, from a consumer's leader to that of their target
 *	log_revival.c		a memory stream whose members have all lost its log
 *	roll_call.c		which members answer now
 *	consumer_sets.c		whether members know consumers that this server does not
 *	migrate.c		walks the group to the members that the meta leader wants
 */
#ifndef NATSD_JS_REPLICA_REPLICA_H
#define NATSD_JS_REPLICA_REPLICA_H

#include "natsd-js/replica/fitness.h"
#include "natsd-js/replica/ledger.h"
#include "natsd-js/replica/sync.h"
#include "natsd-js/stream/proposal.h"

struct publish;

enum duty {
	DUTY_FOLLOW,
	/* The replica is subscribed and expects to lead in a moment; requests wait until then. */
	DUTY_RESUME,
	DUTY_LEAD,
};

enum logging {
	LOGGING_NONE, /* the copy has no peers, and so no Raft log */
	/* The copy has a Raft group, perhaps not open yet, and holds state that the log does not
	 * describe. */
	LOGGING_PARTIAL,
	LOGGING_WHOLE,
};

enum start { /* whether a consumer has chosen its first sequence */
	START_CHOSEN,
	START_OPEN,
	START_SEEKING,	 /* a task is searching the stream for the first sequence */
	/* The Raft log has supplied the consumer's first sequence; the local search for it may
	 * still run. */
	START_OVERTAKEN,
};

enum departure { /* how far a replica has come in leaving its Raft group */
	DEPARTURE_NONE,
	DEPARTURE_DRAINING,
	/* A consumer's replica is still leaving its group, but the state that its Raft log has
	 * committed (the ledger) is already copied into the consumer. */
	DEPARTURE_HAS_LEDGER,
};

enum tenure {		 /* whether the cluster still assigns a stream's copy to this server */
	TENURE_ASSIGNED, /* the copy is assigned here, or has not been checked yet */
	/* The copy has no assignment, and the other servers are asked whether it was deleted or
	 * moved. */
	TENURE_UNCLEAR,
	TENURE_ORPHAN, /* no server knows of a deletion or move, so the data is kept */
	/* The copy is dropping its Raft groups and replica records, and stays on disk like a single
	 * server's stream. */
	TENURE_ENDING,
};

/* The stages of giving up the leadership; step_down.c describes them. */
enum step_down { STEP_DOWN_NONE, STEP_DOWN_WITHDRAWING, STEP_DOWN_DRAINING, STEP_DOWN_OFFERED };

/* A damaged copy of a stream is repaired by deleting messages and fetching them from the leader
 * again.  This is the state of the prior check that the leader can read all those messages. */
struct refetch {
	uint64_t differs_from; /* a copy in memory with another history is to be cut from here on; 0: no */
	struct call call;
	/* The leader of Raft term `term` has reported that it holds the messages from sequence
	 * `from` on, which this copy needs for its repair.  `from` is 0 if no leader has. */
	uint64_t term, from;
	uint64_t shared_above; /* messages lost above this sequence are lost on every copy */
	/* Progress of the check that the leader can read its messages: the last sequence that it
	 * has read, the last that it was asked to read, and the last that it has to read. */
	uint64_t verified, asked, end;
	/* For the repair of an unreadable copy: the peer id of the leader that is checking that it
	 * can read its own messages, and the number of sequences per request. */
	uint64_t leader, span;
};

/* A copy that has left its group is deleted only after this check that another server, normally the
 * stream's leader, can read all of the copy's messages. */
struct successor {
	struct call call;
	/* The natsd that is reading its messages, the sequence that it has reached, and when. */
	uint64_t peer, read_up_to;
	int64_t read_at;
	uint64_t has_up_to; /* the copy's last sequence, once the check is complete */
};

/* A memory stream's restart from a copy that may have lacked messages of an unreachable server
 * (log_revival.c).  Messages from `first_seq` on that are older than `time` have been replaced.
 * A server that misses more than REVIVALS_MAX finds such messages only by its audit (copy_audit.c). */
#define REVIVALS_MAX 8
struct revival {
	uint64_t first_seq; /* the first sequence given out after it; 0: there was none */
	int64_t time;
};

struct stream_log {
	/* The members from `failed` to `revivals` survive a restart (replica_keep.c). */
	/* Number of logged messages that got no sequence because their atomic batch was
	 * incomplete. */
	uint64_t failed;
	/* The last Raft term whose leader logged the stream's configuration in the stream's own log
	 * (stream_note.c).  0 if this copy takes the configuration from the meta log instead. */
	uint64_t noted_term;
	/* Not 0: the assignment's configuration waits for this follower's sweep.  The log and expiry wait with it,
	 * but not beyond this monotonic time, which each retry renews. */
	int64_t update_owed_until;
	/* The meta log index that goes with the latest configuration in the stream's own Raft log;
	 * 0 if none.  Until this server has applied the meta log that far, its assignment of the
	 * stream may be outdated, and consumers restored from a backup may be missing. */
	uint64_t configured;
	/* This server's peer id when the copy was last matched to its assignment; 0 if not
	 * known. */
	uint64_t member;
	/* The copy's stage of catching up with its leader (sync.h).  Only two facts about it
	 * survive a restart: whether the leader's deduplication ids and deleted sequences are still
	 * needed, and the sequence at which a repair truncates the copy. */
	enum sync_stage stage;
	bool replaying; /* the entries being applied have messages that the store already holds */
	/* During a replay, the sequence that the log's next message gets; 0 if not known. */
	uint64_t replay_next;
	/* The last configuration that a replay has passed, as JSON; may be empty.  It takes effect when
	 * the replay ends, since an earlier one's limits must not remove later messages. */
	struct buf replayed_config;
	struct revival revivals[REVIVALS_MAX]; /* the newest first, as last learned from a leader */

	/* This server has followed a serving leader, and has since seen no sign of lost log entries. */
	bool has_whole_log;
	enum tenure tenure;
	/* was_loaded: the replica was read from the store, and an earlier process created its stream.
	 * had_lost_meta_log: its stored record says that the meta log that assigned it was lost. */
	bool was_loaded, had_lost_meta_log;
	/* How often the other servers were asked whether the stream was deleted, while the meta log
	 * was current and the check of the leader's messages (successor.c) did not advance. */
	unsigned inquiries;
	int64_t inquire_at; /* the earliest time at which they are asked again */
	/* Cursor over the consumers of an unassigned stream while orphans_release removes their
	 * replicas. */
	struct name_walk *released;
	/* A sequence below this copy's first that the leader still has, from which the repair must
	 * fetch; 0 if none. */
	uint64_t missing_first_seq;

	/* The members from `config_note` to `senders` are maintained by the leader. */
	/* Serial numbers of this leader's last Raft proposals to change the configuration, and to
	 * expire messages. */
	uint64_t config_note, expiry_note;
	uint64_t last_proposed; /* the stream's last sequence, counting the proposals in flight */
	/* Serial number of the last Raft proposal for which the leader has not recorded which
	 * subjects it changes.  A publish whose checks depend on the stored messages of a subject
	 * waits until that proposal is applied. */
	uint64_t barrier;
	/* Whether the leader records in `touched` the subjects and message ids of its unapplied
	 * proposals.  Off until the checks of a publish first need them. */
	bool tracking;
	/* Maps the hash of each subject and message id in an unapplied proposal to the last such
	 * proposal. */
	struct id_table touched;
	/* The subject and message id hashes of `touched`, oldest first, to drop each once its
	 * proposal is applied.  Each record: proposal number u64, hash u64. */
	struct fifo touches;
	/* Subject filters (str32) of applied purges with the option "keep".  For each, the leader
	 * has yet to log a second purge with an explicit end sequence, so that all members keep the
	 * same messages. */
	struct fifo purges;
	LIST_HEAD(, catchup_sender) senders;

	struct {
		struct fifo items; /* the log items of the open atomic batch, each a str32 */
		struct log_position start;
		uint64_t id, count;
		bool complete; /* the batch's last message is committed, and it is being stored */
	} batch;
	struct catchup *catchup; /* the running fetch of messages from the leader, or NULL */
	struct reconciliation *reconciliation;
	struct audit *audit;
	struct standing standing;
	struct refetch refetch;
	struct successor successor;
	struct read_back *read_back;
	struct stream_summary summary; /* the contents of the snapshot that is being taken */
	uint64_t summarized; /* `summary` lists the deleted messages up to this sequence */
	bool summarizing;
	/* How many replicas, of the stream and its consumers, are making requests wait. */
	uint32_t parking;
	uint32_t consumers; /* number of the stream's consumers that have a replica here */
	/* At the last count, some of the stream's consumers were missing or not yet loaded on this
	 * server. */
	bool lacks_consumers;
	/* cluster->currency counts how often this server has fallen behind or caught up with the
	 * meta log.  This is its value when the server last checked that it has all the stream's
	 * consumers; if the two differ, that check is outdated. */
	uint64_t consumers_counted_epoch;
	/* The meta log's applied index when this server last checked that it has all of the
	 * stream's consumers. */
	uint64_t consumers_counted_index;
	/* The Raft term in which a majority of the stream's members confirmed that they know no
	 * newer consumer than this server does; 0 if none. */
	uint64_t consumers_agreed_term;
	/* After a restore, the stream's Raft log is opened only once all its consumers have
	 * assignments.  This iterates over the consumers to check that. */
	struct name_walk *assigned;
};

struct replica {
	struct cluster *cluster;
	struct js_stream *stream;
	struct js_consumer *consumer; /* NULL if this is the replica of the stream itself */

	/* The members from `created` to `start` survive a restart (replica_keep.c). */
	/* Creation time of the assignment.  With the group's `name`, it distinguishes this stream
	 * or consumer from an earlier one of the same name. */
	int64_t created;
	uint64_t assigned; /* meta log index of the assignment that was last carried out */
	char name[GROUP_NAME_MAX + 1];
	enum logging logging;
	/* A restored consumer's first state, encoded as a snapshot.  A nats-server or an earlier natsd
	 * logs only the changes to it.  Emptied when this member applies a snapshot that a leader logged. */
	struct buf base;
	enum start start;
	struct dirty dirty;

	struct group group;
	enum duty duty;
	enum departure departure;
	enum step_down step_down;
	/* While the leader steps down: the serial number of its request to unsubscribe, used to ask
	 * whether messages may still arrive (withdrawal_is_pending); otherwise 0. */
	uint64_t withdrawal;
	int64_t resume_until;
	int64_t leads_since; /* monotonic; requests that arrived earlier were for another leader */
	/* Monotonic time at which this server last took over as the Raft leader.  Copied from the
	 * group, so that it is still known after the replica leaves the group. */
	int64_t took_over_at;
	struct rival rival;
	/* Requests are being postponed until this replica can serve them.  Its stream counts such
	 * replicas in `parking`. */
	bool parks;
	/* Since its start, this server has learned that the replica is still assigned to it. */
	bool confirmed;
	bool awaits_log; /* a request is waiting for proposals in flight to be applied */
	/* A restart may have interrupted the stream's restore here, so only a peer could have the
	 * messages. */
	bool unrestored;
	/* Another server restores the stream from a backup, and this copy has not caught up with it
	 * yet. */
	bool awaits_restore;
	/* Delivery is stopped because a member does not support a setting of the consumer, and the
	 * error has been logged. */
	bool held_back;
	bool unannounced; /* the advisory of its creation has yet to be published */
	uint64_t successor, joined_commit, left_commit;
	uint64_t complete_commit; /* the first lane_sync for a leader since the copy became complete; 0: none */
	int64_t quorum_advised_at;
	char *failure; /* why the replica cannot apply its log; NULL if it can */
	struct timer timer;
	struct endpoint *endpoints;
	/* The running poll of the stream's servers, or NULL.  It shows, for example, which of them
	 * know a new consumer before the creation is confirmed to the client. */
	struct roll_call *roll_call;
	/* The snapshot that a consumer is preparing to begin its Raft log with; may be NULL. */
	struct founding *founding;
	/* The running transfer of a consumer's state for a backup, or NULL. */
	struct saving *saving;
	struct left_log *left_log;   /* a Raft log that is still to be deleted, or NULL */
	struct migration *migration; /* the running change of the group's members, or NULL */
	struct letters *letters;     /* the dead letters that a consumer is sending, or NULL */
	/* A stream's record of the dead letters that it has stored, so that none is stored
	 * twice. */
	struct receipts *receipts;
	union {
		struct stream_log log;
		struct ledger ledger;
	};
};

/* printf format and arguments that name a replica in log messages. */
#define REPLICA_FMT "%s '%s > %s%s%s'"
#define REPLICA_ARG(r)                                                                             \
	(r)->consumer == NULL ? "stream" : "consumer", STREAM_ARG((r)->stream),                    \
	    (r)->consumer == NULL ? "" : " > ", (r)->consumer == NULL ? "" : (r)->consumer->name.p

static inline bool
replica_has_log(const struct replica *r)
{
	return (r->logging != LOGGING_NONE);
}

/* replica_is_assigned - false if the cluster does not, or may not, assign this copy to this server
 * any more.  Such a copy serves nothing, and a catalogue entry of the same name does not refer to
 * it. */
static inline bool
replica_is_assigned(const struct replica *r)
{
	return (r->stream->replica->log.tenure == TENURE_ASSIGNED);
}

static inline bool
replica_lacks_start(const struct replica *r)
{
	return (r->start == START_OPEN || r->start == START_SEEKING);
}

static inline const struct sync_rules *
replica_rules(const struct replica *stream)
{
	return (sync_rules(stream->log.stage));
}

/* replica_blame_crashes - from now on, a crash of natsd-js is blamed on this stream or consumer. */
static inline void
replica_blame_crashes(const struct replica *r, enum work work)
{
	if (r->consumer != NULL)
		consumer_at_work(r->consumer, work);
	else
		js_stream_at_work(r->stream, work);
}

/* ---- replica.c ---- */

/* replica_new - creates a follower for the consumer or, if that is NULL, for the stream. */
struct replica *replica_new(struct js_stream *, struct js_consumer *);
void replica_free(struct replica *); /* keeps the Raft log and the stored state */
/* replica_open_group - opens the Raft group `name`, which has these members if its log names none.
 * replica_close_group - frees all that the replica holds for its group; the log stays.
 * replica_is_only_member - whether the group has no member but this server. */
void replica_open_group(struct replica *, const struct peers *, uint32_t options);
void replica_close_group(struct replica *);
bool replica_is_only_member(const struct replica *);
/* replica_retire - stops the replica from serving and leading, and keeps its messages. */
void replica_retire(struct replica *);

/* replica_set_tenure - sets whether a stream's copy is assigned here, and withdraws it if not.
 * replica_withdraw - takes an unassigned stream, or one of its consumers, out of service. */
void replica_set_tenure(struct replica *, enum tenure);
void replica_withdraw(struct replica *);

/* successor_ask - for a copy that has left its group: starts or continues the check that the stream's
 *	leader has all of its messages.  If it has, the copy is considered for deletion again.
 * successor_cancel - stops an incomplete check; the next one starts over.
 * successor_answer - on the server that is asked: adds its part to the reply with stream info, if
 *	`question` is from successor_ask().  If it is unfinished, repeat the request. */
void successor_ask(struct replica *);
bool successor_has_all(const struct replica *);
void successor_cancel(struct replica *);
enum result successor_answer(struct json_out *, const struct replica *, struct json_value question);

/* replica_set_aside - permanently takes a stream's copy out of service, keeping its data, because
 * its contents contradict the leader's.
 * replica_may_set_aside - whether that is allowed: only for the assigned, readable copy of a file
 * stream. */
bool replica_may_set_aside(const struct replica *);
void replica_set_aside(struct replica *, const char *why);
/* replica_leave_history - for a copy whose messages from `seq` on are not its leader's.  One in
 * files is set aside: RESULT_ERROR.  One in memory, which no tool could read, is fetched again as a
 * whole. */
enum result replica_leave_history(struct replica *, uint64_t seq, const char *why);

/* asset_of - the replica's catalogue entry; NULL if there is none, or the replica is not assigned
 * here. */
struct asset *asset_of(const struct replica *);
/* asset_replica - the local replica of a catalogue entry; NULL if there is none, or only an
 * orphan. */
struct replica *asset_replica(const struct asset *);

/* replica_assign - joins, updates or leaves the Raft group as the assignment requires.  created:
 * the stream or consumer is new.  Repeat it until RESULT_OK: it may wait for the store even after
 * the assignment has taken effect. */
enum result replica_assign(struct replica *, const struct assignment *, bool created);
/* replica_assignment - the replica's committed assignment, or NULL. */
const struct assignment *replica_assignment(const struct replica *);
/* replica_has_dropped - whether the assignment has dropped a server that the Raft log may still list as a member.
 * That server still votes, but it never leads, reports no health and answers no poll. */
bool replica_has_dropped(const struct replica *, uint64_t peer);
/* replica_unsettle - queues the replica to be matched to its assignment again. */
void replica_unsettle(struct replica *);

/* replica_lead_from - records that requests that arrived before `at` were meant for another leader,
 * or for an earlier stream or consumer of the same name. */
void replica_lead_from(struct replica *, int64_t at);
void replica_set_duty(struct replica *, enum duty);
void replica_set_logging(struct replica *, enum logging);
void replica_due(struct replica *, int64_t at);
/* replica_resume - sets the replica's timer to continue work that ended with the given result: for
 * a WAIT_* result, when that event occurs. */
void replica_resume(struct replica *, enum result);
void replica_update_parking(struct replica *);
void replica_group_changed(struct replica *);
/* replica_confirm - records that the replica's assignment is still valid, so that a copy without
 * peers may serve. */
void replica_confirm(struct replica *);
void replica_lose_log(struct group *);
/* replica_track_logged - call after each applied log item.  If the replica had state that its Raft
 * log lacked (LOGGING_PARTIAL), a normal or snapshot item marks the log as complete.  A snapshot
 * item may also schedule the log's compaction. */
void replica_track_logged(struct replica *, const struct log_item *);
/* replica_sync - moves the copy to the stage of catching up with its leader (sync.h) that follows
 * from the event. */
void replica_sync(struct replica *stream, enum sync_event);
/* replica_replay - reopens the Raft group, so that its snapshot and log are applied again. */
void replica_replay(struct replica *);
/* replica_open_offline - opens the Raft group of an offline copy, so that it votes.  Nothing is
 * applied. */
void replica_open_offline(struct replica *, const struct membership *);

/* replica_fail - records that the replica cannot apply its next item, and so must not lead.  A NULL
 * `why` clears the failure. */
void replica_fail(struct replica *, const char *why);
/* replica_reject - calls replica_fail for a malformed log item, and returns RESULT_ERROR. */
enum result replica_reject(struct replica *, unsigned op);

/* replica_is_leaderless - its group has no leader, and has had time to elect one. */
bool replica_is_leaderless(const struct replica *);

/* ---- replica_leave.c ---- */

/* replica_delete - removes the Raft log and stored state of a replica whose stream or consumer is
 * about to be deleted.  Without `announce` it first stops leading, so that no advisory is
 * published. */
void replica_delete(struct replica *, bool announce);
/* replica_release - frees an unassigned replica, and deletes its Raft log and its stored record.  A
 * consumer keeps what its log has committed. */
enum result replica_release(struct replica *);

struct left_log { /* the log of a Raft group that the replica has left */
	uint64_t commit; /* the log may be deleted once `synced` of the stream's lane has reached this */
	char name[GROUP_NAME_MAX + 1];
};

/* replica_leave_log - applies the Raft log and leaves its group, for a copy that stays assigned here.
 * replica_finish_leaving - deletes that log, once the replica's record no longer names it.  Otherwise
 * a restart would open the group empty, and begin a second history beside that of its former members.
 * replica_delete_left_log - deletes that log without waiting. */
enum result replica_leave_log(struct replica *);
enum result replica_finish_leaving(struct replica *);
void replica_delete_left_log(struct replica *);

/* ---- step_down.c ---- */

/* replica_step_down - begins to pass the leadership to `successor`, or with 0 to any member. */
void replica_step_down(struct replica *, uint64_t successor);
void step_down_tend(struct replica *); /* Advances a step-down.  Called from the replica's timer. */
/* step_down_end - ends a step-down, and renews the subscriptions if the replica still leads. */
void step_down_end(struct replica *);

/* replica_leave - at a shutdown: a leader steps down, and a copy without peers withdraws its subscriptions. */
void replica_leave(struct replica *);

/* ---- replica_keep.c ---- */

/* replicas_load - loads the stream's replica from the store, and those of its consumers unless the
 * consumers are still being loaded.
 * replicas_load_consumers - loads the next slice of the consumers' replicas. */
void replicas_load(struct js_stream *);
enum result replicas_load_consumers(struct js_stream *, struct stream_keys_cursor *);
/* replicas_load_alone - replaces replicas_load on a server without a cluster.  A replicated stream
 * stops being a replica when it is first changed there. */
void replicas_load_alone(struct js_stream *);
/* replica_lost_meta_log - whether the meta log that assigned this copy was lost, and no later meta
 * log has assigned it.  Such a copy is kept even if the stream is recorded as deleted: it may come
 * from a restored disk, and hold messages accepted after the deletion. */
bool replica_lost_meta_log(const struct replica *);
/* replica_mark_meta_loss - for a stream that is not loaded, records in its stored replica state
 * that the meta log that assigned it was lost. */
enum result replica_mark_meta_loss(struct stream *);
/* replica_changed - has the replica's state stored with the lane's next commit. */
void replica_changed(struct replica *);
enum result replica_forget(struct replica *);

/* ---- replica_info.c ---- */

/* replica_listen - renews the replica's subscriptions to match its role and configuration. */
void replica_listen(struct replica *);
void replica_write_cluster(struct json_out *, const struct js_stream *, const struct js_consumer *);
/* replica_advise - publishes the advisory "leader elected" or, if `elected` is false, "quorum
 * lost". */
void replica_advise(const struct replica *, bool elected);
/* replica_log_fault - the error text for a Raft group with GROUP_FAILED or GROUP_DIVERGED. */
const char *replica_log_fault(const struct replica *);
/* replica_peer_lags - on the leader: whether `peer` is silent or far behind.  A reachable peer to
 * which the missing messages are being sent does not count. */
bool replica_peer_lags(const struct replica *, uint64_t peer);
const char *replica_fault(const struct replica *); /* why it is unhealthy, or NULL */

/* replica_is_held_back - whether the consumer must not deliver, because a member of its group does
 * not support one of its settings.  Logs the error once. */
bool replica_is_held_back(struct replica *);

/* ---- replica_diagnosis.c, for struct stream_log_ops ---- */

bool replica_diagnose(const struct js_stream *, const struct js_consumer *, bool as_input, struct diagnosis *);

/* ---- replica_answer.c ---- */

/* answers_send - on the leader, replies to the pending create and update requests.  A follower
 * drops them once another server leads. */
void answers_send(struct replica *);

/* ---- stream_log.c ---- */

extern const struct stream_log_ops replica_stream_log;

/* stream_log_prepare_lead - reads from the store what a new leader needs for its first log entries.
 * To be repeated until it returns RESULT_OK. */
enum result stream_log_prepare_lead(struct replica *);
void stream_log_lead(struct replica *);
void stream_log_forget_applied(struct replica *);

/* ---- stream_note.c ---- */

/* note_orders_config - whether configuration changes take effect through an entry in the stream's
 * own log (a note), rather than directly from the meta log. */
bool note_orders_config(const struct replica *);

/* note_propose - on the leader, proposes a log item that tells all members to expire old messages,
 * how far the stream's sources have been read, or that a mirror has caught up. */
enum result note_propose(struct js_stream *, enum log_note);

/* note_config - on the leader, proposes the stream's configuration to the stream's own log, if the
 * assignment has changed it or if `begins_term` is set. */
void note_config(struct replica *, bool begins_term);
bool note_config_is_in_flight(const struct replica *);
void note_forget_receipts(struct replica *, struct str origin);

/*
 * note_apply - applies a committed note: a Raft log item, written only by natsd, that changes the
 * stream's configuration or expires messages.  own: this server proposed it.
 *
 * note_before_item - call it before applying any other item.  It detects a new leader that writes
 * no notes, such as a nats-server, and makes this follower take the stream's configuration from the
 * meta log instead.  It then returns WAIT_PEER once, so that this happens before the item is
 * applied.
 */
enum result note_apply(struct replica *, struct json_value note, uint64_t term, bool own);
/* note_apply_summary - applies the configuration and other state that natsd adds to a stream's
 * snapshot (its note).  `note` is empty if the snapshot has none. */
enum result note_apply_summary(struct replica *, struct str note);
/* note_end_replay - after a replay, restores the log's configuration if damage has swallowed an update. */
enum result note_end_replay(struct replica *);
enum result note_before_item(struct replica *, const struct log_item *);
/* note_postpones_update - this follower must sweep its copy before it takes the assignment's configuration.  It will
 * be matched to the assignment again then. */
bool note_postpones_update(struct replica *, const struct stream_config *);
void note_tend(struct replica *);

/* note_summarize - adds natsd's own state, such as the configuration, to a stream's snapshot.  It
 * is appended to the encoded `sources` as an extra source, which nats-server ignores. */
void note_summarize(struct replica *, struct stream_summary *, struct buf *sources);
struct str note_of_summary(const struct stream_summary *);

/* ---- stream_apply.c ---- */

extern const struct group_ops stream_group_ops;
void stream_log_free(struct replica *);

/* stream_store_copy - stores a message under the sequence that the leader gave it; one without a
 * subject only skips to `seq`.  from_log: it comes from the Raft log, not from a catch-up. */
enum result stream_store_copy(struct replica *, const struct op_message *, uint64_t seq, bool from_log);

/* ---- consumer_log.c ---- */

extern const struct consumer_log_ops replica_consumer_log;
extern const struct group_ops consumer_group_ops;

/* consumer_log_prepare_lead - prepares, in slices, the state that consumer_log_lead needs.  Returns
 * RESULT_OK when done. */
enum result consumer_log_prepare_lead(struct replica *);
void consumer_log_lead(struct replica *);
/* consumer_log_leave - copies the state that the Raft log has committed into the consumer, before
 * the log is deleted.  Returns RESULT_OK once the store's next commit will make all of that state
 * durable. */
enum result consumer_log_leave(struct replica *);
/* consumer_take_ledger - replaces the consumer's positions and pending deliveries by those that its
 * Raft log has committed, which the struct ledger holds. */
void consumer_take_ledger(struct js_consumer *, struct ledger *);

/* ---- consumer_saving.c ---- */

/* consumer_backup_begin - starts sending the consumer's state to `reply`, for a backup.  Ignored on a
 * follower, and while an earlier transfer runs.
 * consumer_backup_stop - cancels the transfer, if there is one. */
void consumer_backup_begin(struct replica *, struct str reply, bool in_pieces);
void consumer_backup_stop(struct replica *);

/* ---- consumer_founding.c ---- */

struct founding {
	struct ledger state;
	uint64_t from; /* sequence of the next pending delivery to copy into `state` */
	bool encoded;
	/* The encoded state; empty until all pending deliveries are copied. */
	struct buf snapshot;
	/* Changes of the consumer since copying began, which are logged after the snapshot.  `lost`
	 * is an array of struct position: deliveries dropped since being copied to `state`. */
	struct buf lost;
	bool moved;
};

/* founding_advance - builds, in slices, the snapshot with which an existing consumer begins a Raft
 * log (r->founding).
 * founding_read_assigned - sets the ledger to the state in a restored consumer's assignment.
 * founding_keep_base - keeps the ledger's present state as r->base.
 * founding_read_base - sets the ledger to r->base, if there is one.
 * founding_drop_base - the log no longer needs r->base.
 * founding_track - records that meanwhile the consumer has dropped this delivery or, with NULL, has
 * moved its position.  Does nothing if no snapshot is being built. */
enum result founding_advance(struct replica *);
void founding_read_assigned(struct replica *, const struct assignment *);
void founding_keep_base(struct replica *);
void founding_read_base(struct replica *);
void founding_drop_base(struct replica *);
void founding_track(struct replica *, const struct position *);
void founding_free(struct replica *);

/* ---- consumer_start.c ---- */

/* consumer_start - chooses a new consumer's first sequence, once the local copy of its stream is
 * current.  The replica may serve only after RESULT_OK. */
enum result consumer_start(struct replica *);
void consumer_start_is_logged(struct replica *);

/* ---- catchup_receive.c, catchup_send.c ---- */

enum result catchup_to_snapshot(struct replica *, const struct log_item *);
enum result catchup_to_sequence(struct replica *, uint64_t seq, uint64_t index);
enum result catchup_remove(struct js_stream *, uint64_t below, struct buf *ranges, size_t *next_range);
/* catchup_give_up - logs the messages up to `last` as lost and skips them, because no member has
 * them. */
enum result catchup_give_up(struct replica *, uint64_t last);
bool catchup_is_stuck(const struct replica *); /* several requests to the leader have brought no message */
void catchup_cancel(struct replica *);

void catchup_take_request(struct request *, void *replica);
void catchup_stop_sending(struct replica *);
/* catchup_lag - the number of messages still to be sent to a peer that is catching up. */
uint64_t catchup_lag(const struct replica *, uint64_t peer);

/* ---- copy_audit.c ---- */

void copy_audit_tend(struct replica *);
/* copy_audit_ask - asks the stream's members for a hash of the messages `first` to `last`.
 * Completes and sends the JSON `body`, which the caller has begun.  Replies are tagged with `last`,
 * which call_part() returns. */
void copy_audit_ask(const struct replica *, const struct call *, uint64_t first, uint64_t last, struct json_out *body);
void copy_audit_take_request(struct request *, void *replica);
/* copy_audit_leader_evicts - whether this follower can expect its leader to evict old messages when
 * space is short here.  copy_audit_ask_to_evict requests that. */
bool copy_audit_leader_evicts(const struct js_stream *);
void copy_audit_ask_to_evict(struct js_stream *);
/* copy_audit_slice_end - copies of a stream are compared by hashing ranges of messages.  Returns
 * the last sequence of the range that begins at `first`. */
uint64_t copy_audit_slice_end(const struct stream *, uint64_t first);
/* copy_audit_slice_span - how many sequences are hashed at a time to compare the copies of a stream
 * with this many messages and bytes. */
uint64_t copy_audit_slice_span(uint64_t messages, uint64_t bytes);
void copy_audit_free(struct replica *);

/* ---- refetch.c ---- */

/* refetch_ask - asks the leader whether it has what this copy has lost.  Does nothing if nothing is
 * lost. */
void refetch_ask(struct replica *);
void refetch_begin(struct replica *, uint64_t from);
/* refetch_resume - continues, after loading, a repair from sequence `from`; 0 means that none was
 * running. */
void refetch_resume(struct replica *, uint64_t from);
/* refetch_tend - begins or continues to truncate a damaged copy, whose later messages are then
 * fetched from the leader again.  Returns false if there is nothing to do. */
bool refetch_tend(struct replica *);

/* refetch_should_discard - whether this offline copy is to be deleted now, because its leader has shown
 * that it can replace it.
 * refetch_recreate_replica - called for each applied assignment.  Recreates the replica of an offline copy
 * that has lost its stored state. */
bool refetch_should_discard(const struct replica *, const struct asset *);
void refetch_recreate_replica(const struct asset *);

/* ---- replica_check.c ---- */

/* replica_check - ends natsd-js if the replica violates an invariant.  Builds with kill points
 * check more. */
void replica_check(const struct replica *);

/* ---- consumer_sets.c, for the replica of a stream ---- */

/* consumer_sets_are_known - whether this server knows every consumer of the stream whose creation
 * has been confirmed to a client. */
bool consumer_sets_are_known(const struct replica *);
uint64_t consumer_sets_last_index(const struct replica *);
/* consumer_sets_tend - when needed, checks that this server knows all of the stream's consumers, by
 * asking the other members whether they have newer assignments.  A successful check holds for the
 * Raft term, unless `repeat` is set. */
void consumer_sets_tend(struct replica *, bool repeat);

/* ---- roll_call.c ---- */

struct roll_call {
	struct replica *replica;
	uint64_t meta_index;
	int64_t began_at, ask_at, interval;
	struct peers present;
	/* The peers whose reply gave the meta log index of the last change that they know to the
	 * stream or its consumers.  Older releases do not send that index. */
	struct peers counted;
	uint64_t term;	      /* term of the stream's group when the roll call began */
	/* The highest values in the replies: the stream's last sequence, its log's applied index,
	 * and the meta log index of the last change to the stream or its consumers. */
	uint64_t last_seq, applied, assigned;
	/* The highest sequence of a memory stream or a blank one that any peer has stored,
	 * or that one of its consumers has passed; 0 if none. */
	uint64_t used;
	/* Among the members that can lead a memory stream, the one with the highest last
	 * sequence, and that sequence.  An outdated log may not list all peers as members. */
	uint64_t fullest, fullest_seq;
	bool has_warned; /* the log has named a member that does not answer */
	struct call question;
};

/* roll_call_poll - starts or continues polling the stream's servers, and returns the replies so
 * far in the stream's present term.  A server replies once it has applied the meta log up to
 * `meta_index`.  The replica must have a committed assignment.  Its timer fires for each reply, and
 * when it is time to call this again. */
const struct roll_call *roll_call_poll(struct roll_call **, struct replica *, uint64_t meta_index);
/* roll_call_poll_slowly - likewise, but without the quick first repeats of the question.  For polls
 * that no client waits for, and of which thousands may run at once. */
const struct roll_call *roll_call_poll_slowly(struct roll_call **, struct replica *, uint64_t meta_index);
/* roll_call_poll_members - starts or continues polling the stream's servers to see which of them
 * answer.  A server replies even if it is behind with the meta log. */
const struct roll_call *roll_call_poll_members(struct replica *stream);
/* roll_call_end - frees the roll call, if there is one, and sets the pointer to NULL. */
void roll_call_end(struct roll_call **);
bool roll_call_may_answer(const struct replica *stream, struct json_value question);

/* ---- migrate.c ---- */

void migration_tend(struct replica *);
void migration_write_status(struct json_out *, const struct migration *);
void migration_free(struct replica *);

#endif
