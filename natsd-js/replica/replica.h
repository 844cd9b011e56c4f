/*
 * replica - this server's copy of a stream or consumer that the cluster has assigned to it.
 *
 * A copy without peers works as on a single server.  With peers it has a group, only its leader
 * serves clients, and propose() leads into the log:
 *
 *	stream		changes when an item is committed; the leader acknowledges then.
 *	consumer	changes at once on the leader, whose output waits for the commit.
 *
 *	replica.c		leading and following; joining and leaving a group
 *	step_down.c		giving up the lead without leaving a request unanswered
 *	tenure.c		leaving service as an orphan
 *	replica_keep.c		its state in the store
 *	replica_info.c		the member "cluster" of info; requests of other servers; health
 *	replica_diagnosis.c	why its group keeps a consumer or source from working
 *	replica_answer.c	replies to its creation and updates
 *	stream_log.c		the leader's proposals; stream_apply.c: committed items
 *	stream_note.c		configuration and expiry, at the same place of the log for all
 *	consumer_log.c		both, for a consumer; ledger.h: the committed state
 *	consumer_founding.c	the state of a consumer that has served alone, for its first log
 *	consumer_saving.c	a consumer's state goes to the server that makes a backup
 *	consumer_start.c	when a new consumer may choose its first sequence
 *	sync.h			the stages in which a copy becomes equal to its leader's
 *	catchup_receive.c	messages that the log no longer has; catchup_send.c: the leader's end
 *	reconcile.h		what a copy that has fetched messages still needs to equal the others
 *	copy_audit.c			compares digests with the leader
 *	fitness.h		whether the copy can do its job; refetch.c: its repair
 *	replica_check.c		its invariants
 *	letters.h		dead letters, from a consumer's leader to that of their target
 *	log_revival.c		a memory stream whose members have all lost its log
 *	roll_call.c		which members answer now
 *	consumer_sets.c		whether they know consumers that this server does not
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
	DUTY_RESUME, /* it is subscribed and expects to lead in a moment: requests are parked */
	DUTY_LEAD,
};

enum logging {
	LOGGING_NONE,	 /* the copy has no peers */
	LOGGING_PARTIAL, /* it has a group, perhaps not open yet, and holds state that the log does not describe */
	LOGGING_WHOLE,
};

enum start { /* of a consumer: its first sequence */
	START_CHOSEN,
	START_OPEN,
	START_SEEKING,	 /* a task searches for it */
	START_OVERTAKEN, /* the log has brought it, and that task may still run */
};

enum departure { /* from a group */
	DEPARTURE_NONE,
	DEPARTURE_DRAINING,
	DEPARTURE_HAS_LEDGER, /* a consumer has also taken the committed state as its own */
};

enum tenure { /* of a stream's copy, with its consumers */
	TENURE_ASSIGNED, /* or not judged yet */
	TENURE_UNCLEAR,	 /* it follows no assignment, and the other servers are asked for its tombstone */
	TENURE_ORPHAN,	 /* none has answered */
	TENURE_ENDING,	 /* it gives up its groups and its identity, and stays as a stream from outside the cluster */
};

enum step_down { STEP_DOWN_NONE, STEP_DOWN_WITHDRAWING, STEP_DOWN_DRAINING, STEP_DOWN_OFFERED }; /* step_down.c */

struct refetch { /* before a repair begins */
	struct call call;
	uint64_t term, from;	       /* that leader can replace all from this lost sequence on; 0: none has said so */
	uint64_t shared_above;	       /* the losses behind this sequence are those of every copy */
	uint64_t verified, asked, end; /* how far it has read its messages; is reading; has to */
	uint64_t leader, span;	       /* of an offline copy: who reads, and how many sequences at a time */
};

struct stream_log {
	/* Stored. */
	uint64_t failed;     /* message entries that got no sequence: those of broken batches */
	uint64_t noted_term; /* of the leader whose notes order the configuration; 0: the meta log does */
	uint64_t configured; /* index of the meta log that has the last noted configuration, and the first consumers */
	uint64_t member;     /* this server's peer id when it last followed its assignment; 0: not known */
	enum sync_stage stage; /* as far as its rules say */
	bool replaying;	     /* the store is ahead of the log position */
	uint64_t replay_next; /* then the first sequence that the log has not given out yet; 0: not known */

	enum tenure tenure;
	bool was_loaded, was_untied; /* for replica_is_untied */
	unsigned inquiries;	    /* for its tombstone, while the meta log was current */
	struct name_walk *released; /* over the consumers, in TENURE_ENDING */
	uint64_t missed_head; /* the leader has this sequence, although this member's own snapshot begins later; 0: none */

	/* Of the leader. */
	uint64_t config_note, expiry_note; /* the last such proposals */
	uint64_t last_proposed;	 /* sequence, while the group is not drained */
	uint64_t barrier;	 /* up to this proposal, any subject may change */
	bool tracking;		 /* later ones are in `touched` */
	struct id_table touched; /* hashes of subjects and message ids in flight */
	struct fifo touches;	 /* proposal u64, hash u64 */
	struct fifo purges;	 /* filter str32: those with "keep", whose end is not logged yet */
	LIST_HEAD(, catchup_sender) senders;

	struct {
		struct fifo items; /* str32 */
		struct log_position start;
		uint64_t id, count;
		bool complete; /* it is being stored */
	} batch;
	struct catchup *catchup; /* NULL: none is running */
	struct reconciliation *reconciliation;
	struct audit *audit;
	struct standing standing;
	struct refetch refetch;
	struct {
		struct call call;
		uint64_t has_up_to; /* a sequence of this copy, since it has left its group */
	} successor;
	struct stream_summary summary; /* of a snapshot that is being taken ... */
	uint64_t summarized;	       /* ... up to this sequence */
	bool summarizing;
	uint32_t parking;   /* Requests are parked for so many replicas, of the stream and its consumers. */
	uint32_t consumers; /* that have a replica here */
	bool lacks_consumers; /* Others were assigned, or not loaded, when those were last counted. */
	uint64_t counted_in; /* the cluster's `currency` when they were last compared with the assignments */
	uint64_t counted_at; /* the entry of the meta log that was applied then */
	uint64_t census_term; /* in which a majority of the members knew no others; 0: none */
	struct name_walk *assigned; /* over the consumers whose assignments a first log waits for */
};

struct replica {
	struct cluster *cluster;
	struct js_stream *stream;
	struct js_consumer *consumer; /* NULL: it is the stream's */

	/* Stored. */
	int64_t created;   /* of its assignment; with `name`, tells it from a namesake */
	uint64_t assigned; /* index of the meta log that it has followed */
	char name[GROUP_NAME_MAX + 1];
	enum logging logging;
	enum start start;
	struct dirty dirty;

	struct group group;
	enum duty duty;
	enum departure departure;
	enum step_down step_down;
	uint64_t withdrawal; /* of its subscriptions, while it steps down; 0: none */
	int64_t resume_until;
	int64_t leads_since; /* monotonic; see replica_lead_from */
	int64_t took_over_at; /* its group's at that time, also once it has left the group */
	struct rival rival;
	bool parks;	    /* it is counted in its stream's `parking` */
	bool confirmed;	    /* its assignment is known to have held after the server's start */
	bool awaits_log;    /* a request depends on proposals in flight */
	bool unrestored;    /* its restore may have ended with the server: only a peer could have the messages */
	bool awaits_restore; /* another server restores the stream, and this copy has not been current yet */
	bool held_back;	    /* the log has said that a member would ignore a setting of the consumer */
	bool unannounced;   /* its creation has had no advisory */
	uint64_t successor, joined_commit, left_commit;
	int64_t quorum_advised_at;
	char *failure; /* why it applies nothing; NULL: it does */
	struct timer timer;
	struct endpoint *endpoints;
	struct roll_call *roll_call; /* before a consumer is announced, or a stream's census; NULL: none is running */
	struct founding *founding;   /* a consumer's state is prepared for its first log; NULL: it is not */
	struct saving *saving;	     /* it is being sent for a backup; NULL: it is not */
	struct migration *migration; /* NULL: the members are as assigned */
	struct letters *letters;     /* that a consumer sends; NULL: none */
	struct receipts *receipts;   /* of those that a stream has got */
	union {
		struct stream_log log;
		struct ledger ledger;
	};
};

/* For the log. */
#define REPLICA_FMT "%s '%s > %s%s%s'"
#define REPLICA_ARG(r)                                                                             \
	(r)->consumer == NULL ? "stream" : "consumer", STREAM_ARG((r)->stream),                    \
	    (r)->consumer == NULL ? "" : " > ", (r)->consumer == NULL ? "" : (r)->consumer->name.p

static inline bool
replica_has_log(const struct replica *r)
{
	return (r->logging != LOGGING_NONE);
}

/* replica_is_assigned - false: it serves nothing, and an asset of its name is not its own. */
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

/* replica_at_work - a death from now on counts against its stream or consumer. */
static inline void
replica_at_work(const struct replica *r, enum work work)
{
	if (r->consumer != NULL)
		consumer_at_work(r->consumer, work);
	else
		js_stream_at_work(r->stream, work);
}

/* ---- replica.c ---- */

struct replica *replica_new(struct js_stream *, struct js_consumer *); /* it follows */
void replica_free(struct replica *);   /* its log and stored state stay */
/* replica_delete - removes those, before its stream or consumer is deleted.  Without `announce` it stops leading. */
void replica_delete(struct replica *, bool announce);
void replica_retire(struct replica *); /* it stops taking part; its messages stay */

/* replica_set_tenure - of a stream's.  replica_withdraw - draws the consequences of that for one of its consumers.
 * replica_release - frees one that is not assigned, with its log and its stored state.  A consumer keeps what its
 * log has committed. */
void replica_set_tenure(struct replica *, enum tenure);
void replica_withdraw(struct replica *);
enum result replica_release(struct replica *);

/* successor_ask - the leader of a stream that this copy has left.  A good answer unsettles the asset.
 * successor_write_time - that leader's part of it.  false: it has to be asked again. */
void successor_ask(struct replica *);
bool successor_has_all(const struct replica *);
bool successor_write_time(struct json_out *, const struct replica *, uint64_t seq);

/* replica_may_set_aside - it is a stream's, in files.  A stream in memory may go on from any copy.
 * replica_set_aside - such a copy is of another history than its leader's, and becomes an orphan for good. */
bool replica_may_set_aside(const struct replica *);
void replica_set_aside(struct replica *, const char *why);

struct asset *asset_of(const struct replica *);	     /* NULL: the catalogue has none, or it is not assigned */
struct replica *asset_replica(const struct asset *); /* NULL: this server has none that is assigned */

/* replica_assign - follows its assignment.  created: the asset is new. */
enum result replica_assign(struct replica *, const struct assignment *, bool created);
const struct assignment *replica_assignment(const struct replica *); /* NULL: none is applied */
void replica_unsettle(struct replica *); /* it follows its assignment again soon */

/* replica_lead_from - requests that arrived before that time were for another leader, or for a namesake. */
void replica_lead_from(struct replica *, int64_t at);
void replica_set_duty(struct replica *, enum duty);
void replica_set_logging(struct replica *, enum logging);
void replica_due(struct replica *, int64_t at);
void replica_resume(struct replica *, enum result); /* timer_resume() for the same timer */
void replica_update_parking(struct replica *);
void replica_group_changed(struct replica *);
void replica_confirm(struct replica *); /* the meta log is current, and has its assignment */
void replica_lose_log(struct group *);
void replica_track_logged(struct replica *, const struct log_item *); /* after it is applied */
void replica_sync(struct replica *stream, enum sync_event); /* moves it to the next stage */
void replica_replay(struct replica *); /* applies snapshot and log again */
void replica_open_offline(struct replica *, const struct membership *); /* its log votes, and nothing is applied */

/* replica_fail - it cannot apply its next item, and must not lead; NULL: it can again. */
void replica_fail(struct replica *, const char *why);
enum result replica_reject(struct replica *, unsigned op); /* the same for a malformed item */

/* replica_is_leaderless - its group has no leader, and has had time to elect one. */
bool replica_is_leaderless(const struct replica *);

/* ---- step_down.c ---- */

void replica_step_down(struct replica *, uint64_t successor); /* 0: any */
void step_down_tend(struct replica *);			      /* from its timer */
void step_down_end(struct replica *);			      /* if it still leads, clients find it again */

/* replica_leave - at a shutdown: a leader steps down, and a copy without peers withdraws its subscriptions. */
void replica_leave(struct replica *);

/* ---- replica_keep.c ---- */

/* replicas_load - the stream's own, and those of its consumers unless these are still being loaded.
 * replicas_load_consumers - a slice of the latter. */
void replicas_load(struct js_stream *);
enum result replicas_load_consumers(struct js_stream *, struct stream_keys_cursor *);
/* replicas_load_alone - on a single server.  A replicated stream stops being a replica with its first change. */
void replicas_load_alone(struct js_stream *);
/* replica_is_untied - the meta log that assigned this copy is lost, and no other has confirmed it.  The copy may have
 * taken messages in a history without its stream's deletion, as after a restore of old disks. */
bool replica_is_untied(const struct replica *);
enum result replica_untie_stored(struct stream *); /* stores that mark for a stream that is not loaded, if it is a replica */
void replica_changed(struct replica *); /* it is written with the commit */
enum result replica_forget(struct replica *);

/* ---- replica_info.c ---- */

void replica_listen(struct replica *); /* subscribes as its duty and configuration ask */
void replica_write_cluster(struct json_out *, const struct js_stream *, const struct js_consumer *);
void replica_advise(const struct replica *, bool elected); /* else: the quorum is lost */
const char *replica_log_fault(const struct replica *);	   /* why its group has GROUP_FAILED */
/* replica_peer_lags - the leader finds that member silent, or far behind without being sent what it lacks. */
bool replica_peer_lags(const struct replica *, uint64_t peer);
const char *replica_fault(const struct replica *);	   /* NULL: it is healthy */

/* replica_is_held_back - its consumer must not deliver, since a member would ignore a setting.  This is logged once. */
bool replica_is_held_back(struct replica *);

/* ---- replica_diagnosis.c, for the table of a stream's log ---- */

bool replica_diagnose(const struct js_stream *, const struct js_consumer *, bool as_input, struct diagnosis *);

/* ---- replica_answer.c ---- */

void answers_send(struct replica *); /* if it leads; they are dropped once another one does */

/* ---- stream_log.c ---- */

extern const struct stream_log_ops replica_stream_log;

/* stream_log_prepare_lead - reads what the first entries of a term need. */
enum result stream_log_prepare_lead(struct replica *);
void stream_log_lead(struct replica *);
void stream_log_forget_applied(struct replica *);

/* ---- stream_note.c ---- */

/* note_orders_config - a new configuration takes effect by a note, not by the meta log. */
bool note_orders_config(const struct replica *);

/* For the stream's table of its log. */
enum result note_propose(struct js_stream *, enum log_note);

/* note_config - the leader proposes the assignment's configuration, if that is new or the term begins. */
void note_config(struct replica *, bool begins_term);
bool note_config_is_in_flight(const struct replica *);
void note_forget_receipts(struct replica *, struct str origin);

/* note_precedes - before each item that is no note, which may have to wait until the meta log is followed. */
enum result note_apply(struct replica *, struct json_value note, uint64_t term, bool own);
enum result note_apply_summary(struct replica *, struct str note); /* empty: the snapshot has none */
enum result note_precedes(struct replica *, const struct log_item *);
void note_tend(struct replica *);

void note_summarize(struct replica *, struct stream_summary *, struct buf *sources); /* after those */
struct str note_of_summary(const struct stream_summary *);

/* ---- stream_apply.c ---- */

extern const struct group_ops stream_group_ops;
void stream_log_free(struct replica *);

/* stream_store_copy - a message or a gap that the leader has decided. */
enum result stream_store_copy(struct replica *, const struct op_message *, uint64_t seq, bool from_log);

/* ---- consumer_log.c ---- */

extern const struct consumer_log_ops replica_consumer_log;
extern const struct group_ops consumer_group_ops;

enum result consumer_log_prepare_lead(struct replica *); /* a slice of that */
void consumer_log_lead(struct replica *);
enum result consumer_log_leave(struct replica *); /* until the open commit has all of its state */
void consumer_take_ledger(struct js_consumer *, struct ledger *); /* it continues from that state */

/* ---- consumer_saving.c ---- */

/* saving_begin - ignored unless it leads, and while it answers an earlier request.  saving_stop - fine if none runs. */
void saving_begin(struct replica *, struct str reply, bool in_pieces);
void saving_stop(struct replica *);

/* ---- consumer_founding.c ---- */

struct founding {
	struct ledger state;
	uint64_t from; /* the next delivery to be copied into that */
	bool encoded;
	struct buf snapshot; /* empty until all deliveries are copied */
	/* What has changed since it began. */
	struct buf lost; /* struct position: deliveries that were copied */
	bool moved;
};

/* founding_advance - a slice of r->founding, which it begins if need be.
 * founding_track - the consumer loses this delivery or, with NULL, its position has moved.  Fine without a founding. */
enum result founding_advance(struct replica *);
void founding_track(struct replica *, const struct position *);
void founding_free(struct replica *);

/* ---- consumer_start.c ---- */

/* consumer_start - before the replica serves. */
enum result consumer_start(struct replica *);
void consumer_start_is_logged(struct replica *);

/* ---- catchup_receive.c, catchup_send.c ---- */

enum result catchup_to_snapshot(struct replica *, const struct log_item *);
enum result catchup_to_sequence(struct replica *, uint64_t seq, uint64_t index);
enum result catchup_remove(struct js_stream *, uint64_t below, struct buf *ranges, size_t *next_range);
enum result catchup_give_up(struct replica *, uint64_t last); /* no member has the messages up to that one */
void catchup_cancel(struct replica *);

void catchup_take_request(struct request *, void *replica);
void catchup_stop_sending(struct replica *);
uint64_t catchup_lag(const struct replica *, uint64_t peer); /* messages still to be sent */

/* ---- copy_audit.c ---- */

void audit_tend(struct replica *);
/* audit_ask - for a digest; it ends the body.  The part of the replies is `last`. */
void audit_ask(const struct replica *, const struct call *, uint64_t first, uint64_t last, struct json_out *body);
void audit_take_request(struct request *, void *replica);
bool audit_leader_evicts(const struct js_stream *); /* These two are operations of struct stream_log_ops. */
void audit_ask_to_evict(struct js_stream *);
/* audit_slice_end - of the longest slice from `first` on whose digest may be asked for. */
uint64_t audit_slice_end(const struct stream *, uint64_t first);
uint64_t audit_slice_span(uint64_t messages, uint64_t bytes); /* its sequences, in a stream of that size */
void audit_free(struct replica *);

/* ---- refetch.c ---- */

void refetch_ask(struct replica *); /* whether the leader has what this copy has lost; fine if that is nothing */
void refetch_begin(struct replica *, uint64_t from);
void refetch_resume(struct replica *, uint64_t from); /* after it is loaded; 0: none was running */
bool refetch_tend(struct replica *);		      /* true: a slice of a repair has run */

/* refetch_discards - it is an offline copy of that asset, and its leader has shown that it can replace it.
 * refetch_adopt - for each assignment that is applied: such a copy gets back the replica that it lost with its state. */
bool refetch_discards(const struct replica *, const struct asset *);
void refetch_adopt(const struct asset *);

/* ---- replica_check.c ---- */

void replica_check(const struct replica *); /* builds with kill points check more */

/* ---- consumer_sets.c, for the replica of a stream ---- */

bool census_knows_consumers(const struct replica *); /* no other member has confirmed one that is unknown here */
uint64_t census_last_assigned(const struct replica *);
void census_tend(struct replica *, bool repeat); /* repeat: even if the members have agreed in this term */

/* ---- log_revival.c ---- */

enum result revival_advance(struct replica *);		  /* before an elected replica serves */
uint64_t revival_last_used(const struct replica *stream); /* by its messages or consumers; 0 unless it has lost its log */

/* ---- roll_call.c ---- */

struct roll_call {
	struct replica *replica;
	uint64_t meta_index;
	int64_t ask_at, interval;
	struct peers present;
	struct peers counted; /* those that have said `assigned` */
	uint64_t term;	      /* of the stream's group, when it began */
	uint64_t last_seq, applied, assigned; /* of the stream, its log and census_last_assigned: the highest answers */
	uint64_t used;			      /* likewise, of revival_last_used */
	uint64_t fullest, fullest_seq;	      /* the peer with the highest last_seq, of those that say `used` and can lead */
	struct call question;
};

/* roll_call_poll - the answers of the stream's servers that have followed the meta log up to that index.  The replica's
 * assignment is applied.  Its timer fires for each answer, and when it is time to poll again. */
const struct roll_call *roll_call_poll(struct roll_call **, struct replica *, uint64_t meta_index);
const struct roll_call *roll_call_poll_members(struct replica *stream); /* in this term, also those that are behind */
void roll_call_end(struct roll_call **); /* also of none */
bool roll_call_may_answer(const struct replica *stream, struct json_value question);

/* ---- migrate.c ---- */

void migration_tend(struct replica *);
void migration_write_status(struct json_out *, const struct migration *);
void migration_free(struct replica *);

#endif
