/*
 * cluster - JetStream on several servers, of which any may be a nats-server.
 *
 * All servers are in the meta group, whose log assigns each stream and consumer to some of them.
 *
 *	request --> every server --> the meta leader checks, places and proposes     (leader.h)
 *	commit  --> every server applies (meta.c) --> its hosts follow (hosting.h, ../replica/)
 *		--> the asset's leader answers
 *
 *	cluster.c	start and end
 *	listing.h	reads the meta group's snapshot
 *	restart_state.c	what the next natsd-js has to know
 *	usage.c		what an account uses over all servers
 *	report.c	monitoring and health
 *	switched.c	records that the streams of a replaced nats-server are fetched
 *	foreign.c	a connected cluster that was founded separately
 *	denials.c	tells a consumer's leader of deliveries that permissions deny
 */
#ifndef NATSD_JS_CLUSTER_CLUSTER_H
#define NATSD_JS_CLUSTER_CLUSTER_H

#include "natsd-js/catalog/nodes.h"
#include "natsd-js/cluster/listing.h"
#include "natsd-js/cluster/tombstones.h"

struct js_consumer;
struct replica;

enum pass_kind {
	PASS_REPAIR, PASS_PROPOSALS, PASS_CONSUMERS, PASS_ORPHANS, PASS_FITNESS, PASS_UNASSIGNED_CONSUMERS, PASS_LOGS,
	PASS_USAGE, PASS_RETRY, PASS_CONSUMER_SETS, PASS_RETURN, PASS_LEAVE, PASS_KINDS
};

/* Callbacks of a pass over many objects (pass_begin).  Exactly one of the first four is set. */
struct pass_ops {
	void (*account)(struct js_account *);
	void (*asset)(struct asset *);
	void (*replica)(struct replica *);
	void (*consumer)(struct js_consumer *);
	/* Called after the last object has been visited; may be NULL.  It may call pass_begin. */
	void (*end)(struct cluster *);
};

struct pass {
	struct cluster *cluster;
	struct pass_ops ops;
	bool running;
	struct name_walk walk;
	struct timer timer;
};

struct foreign {
	/* When the separately founded cluster was first and last reported; 0 if never. */
	int64_t since, heard_at;
	/* The other cluster's meta leader, or else one of its servers; 0 until the conflict is
	 * logged. */
	uint64_t leader;
	/* Before it met the other cluster, this server only followed its own meta group and could
	 * not lead it. */
	bool was_observer;
	/* Meta log index at which natsd-raft was last told that there are no streams
	 * (GROUP_VACANT). */
	uint64_t vacant_index;
	/* Which run (life) of natsd-raft was last told that this cluster has no streams. */
	uint32_t vacant_life;
};

/* The part of the cluster's state that belongs to the code in natsd-js/cluster/. */
struct control {
	struct cluster *cluster;
	uint64_t replay_end; /* the meta log's commit index at the start; UINT64_MAX: not known yet */
	/* The meta log's last index when this process started.  UINT64_MAX if that is not known
	 * yet, or if natsd-raft may have lost entries or votes. */
	uint64_t intact_end;
	/* An earlier run of the server may have applied the meta log up to this index.  UINT64_MAX
	 * if a lost log is being fetched again. */
	uint64_t history_end;
	/* Where the previous natsd-js stopped applying the meta log; requests in later items have
	 * had no reply.  The index is UINT64_MAX if this is not known. */
	struct log_position unanswered_from;
	uint64_t logged_leader;
	char *meta_failure;
	/* This server's meta log was lost while this process ran, so it may still have streams and
	 * consumers in memory that the present log never assigned. */
	bool has_lost_log;
	bool has_retries; /* some asset could not be hosted, and has `retry_at` set */
	struct tombstones tombstones;
	struct foreign foreign;
	/* When to look next for local copies that have no assignment (orphans_review). */
	int64_t orphans_at;
	/* An operator moved a stream off this server before the server restarted, and the
	 * assignment still bars it.  The meta leader has to be told that the server is available
	 * again (repair_offer_return). */
	bool back_from_evacuation;
	/* The meta log was lost, and some streams that are not loaded have yet to be marked on disk
	 * as having lost it (replica_mark_meta_loss). */
	bool has_unmarked_streams;
	bool has_strays; /* consumers that came with a restored stream have no assignment yet */
	/* Consumers without an assignment could not be registered yet, because their stream was
	 * busy. */
	bool unassigned_await_stream;
	struct endpoint *leader_endpoints;
	struct timer tick;
	uint64_t ticks;
	uint64_t store_faults; /* the number of faults of the file stores at the last tick */
	/* A pass over the accounts normally sends other servers only the usage figures that have
	 * changed.  repeats_usage makes the running pass send them all; usage_is_due requests that
	 * for the next pass. */
	bool repeats_usage, usage_is_due;
	struct buf kept_logs; /* names of the Raft logs that host_prune_groups must not delete */
	struct pass passes[PASS_KINDS];
	LIST_HEAD(, awaited) awaited;
	/* An info request may ask for a diagnosis of why a consumer, mirror or source is stuck.  A
	 * non-leader keeps such requests, to reply if there turns out to be no leader.  To limit
	 * their rate, this counts the bytes kept in the second that ends at `until`. */
	struct {
		int64_t until;
		size_t bytes;
	} kept_diagnoses;
	/* A delivery that permissions denied, about to be reported to the consumer's leader. */
	struct {
		/* The account of a delivery that permissions denied; NULL: there is none to
		 * report. */
		struct js_account *account;
		struct buf reply;
		struct timer timer;
	} denial;
	/* After this server has replaced a nats-server: progress of the check that it has fetched
	 * all its streams from the other members (switched.c). */
	struct {
		struct name_walk walk;
		bool is_recorded;
	} switched;

	struct {		 /* the snapshot of the meta group that is being written */
		struct buf text; /* the snapshot's JSON so far */
		struct json_out json;
		struct name_walk walk; /* position in the catalogue */
		bool in_stream;	       /* a stream's JSON object has yet to be closed */
		bool complete;	       /* `text` is finished, and is being compressed */
		struct s2_progress packed;
	} writing;
	struct {		/* the snapshot of the meta group that is being applied */
		uint64_t index; /* the snapshot's log index; 0: none is being applied */
		struct meta_listing listing;
		struct asset *stream; /* the stream whose consumers are read next */
		/* A stream or consumer that the snapshot lacks or replaces.  It must be removed
		 * before the rest of the snapshot is applied. */
		struct asset *ending;
		/* The snapshot's assignment for a new stream or consumer with the name of the one
		 * being removed (`ending`); NULL if there is none. */
		struct assignment *successor;
		struct name_walk walk;
	} applying;
	bool removing; /* the removal of a stream is partly applied, and goes on in a later turn */
	/* During a stream's removal, its consumers from this list index on have been removed. */
	uint32_t removal_at;
};

/* ---- cluster.c ---- */

/* cluster_new - allocates the cluster state, js->cluster.  Call it before the streams are
 * loaded. */
void cluster_new(struct jetstream *);
/* cluster_start - opens the meta group, and subscribes to the other servers' messages.  Call it
 * after the streams are loaded. */
void cluster_start(struct cluster *);
/* cluster_stop - ends the cluster's subscriptions, timers and background passes, and closes the
 * meta group.  Call it before the streams are unloaded. */
void cluster_stop(struct cluster *);
void cluster_free(struct cluster *);

/* cluster_owes_output - whether replies, deliveries or new Raft groups are pending that would be
 * lost if this process ended now. */
bool cluster_owes_output(const struct cluster *);

/* cluster_leave - stops the streams and consumers from taking new requests.  Called once, when
 * a shutdown begins. */
void cluster_leave(struct cluster *);
/* cluster_is_leaving - during a shutdown: whether a stream or consumer may still owe a reply. */
bool cluster_is_leaving(const struct cluster *);
/* cluster_take_frame - handles a frame from natsd-raft. */
void cluster_take_frame(struct cluster *, const struct frame_group *);

/* ---- meta.c ---- */

void meta_open(struct cluster *);
/* meta_handle_name_check - takes natsd-raft's answer to whether the stored meta log was written
 * under another server name (`is_foreign`).  If so, this server does not join the cluster.  Needed
 * only if the store itself does not prove the name (IDENTITY_UNPROVEN). */
void meta_handle_name_check(struct cluster *, bool is_foreign);
void meta_free(struct cluster *);
void meta_configure(struct cluster *);
/* meta_unpack - decompresses into the cluster's `unpacked` buffer.  The result is empty if the
 * input is malformed. */
struct str meta_unpack(struct cluster *, struct str s2_stream);
/* meta_propose - proposes an entry as the meta leader.  If the assignment's `config` text is empty,
 * its parsed configuration is written instead. */
void meta_propose(struct cluster *, enum op, const struct assignment *);
bool meta_is_leaderless(const struct cluster *);
/* meta_is_applying - whether an item of the meta log is partly applied.  API requests and changes
 * to local copies wait meanwhile. */
bool meta_is_applying(const struct cluster *);

/* ---- restart_state.c ---- */

void restart_state_load(struct cluster *);
void restart_state_save(struct cluster *, bool stops);
/* restart_state_owes_reply - whether this process has to reply to the request in the next item of the
 * meta log, because no earlier natsd-js has applied that item. */
bool restart_state_owes_reply(const struct cluster *);

/* ---- pass.c ---- */

/* pass_begin - visits every asset, or every account, replica or consumer of this server: the first ones at once,
 * the others in later turns.  An unfinished pass of that kind is cancelled. */
void pass_begin(struct cluster *, enum pass_kind, struct pass_ops);
bool pass_is_running(const struct cluster *, enum pass_kind);
void pass_cancel(struct cluster *, enum pass_kind);

/* ---- usage.c ---- */

void usage_start(struct cluster *);
void usage_tick(struct cluster *, bool repeat);
/* usage_forget - drops the account's usage figures of that server, or with 0 of all servers. */
void usage_forget(struct js_account *, uint64_t node);
/* usage_of_others - the storage that the account's streams other than `stream` reserve, for the
 * limit check of js_account_may_reserve.  Counts the streams with `tier` replicas, or with 0
 * all. */
struct account_figures usage_of_others(const struct js_account *, unsigned tier, const struct asset *stream);
/* usage_figures - the account's cluster-wide usage in one replication tier, or with 0 in all. */
struct account_figures usage_figures(struct js_account *, unsigned tier);

/* ---- report.c ---- */

void report_meta(struct json_out *, struct cluster *);
void report_meta_replicas(struct json_out *, struct cluster *);
bool report_is_orphan(const struct js_stream *);
unsigned report_missing_replicas(const struct js_stream *);
/* report_copy - writes the JSON members that say whether the stream is an orphan or has too few
 * replicas. */
void report_copy(struct json_out *, const struct js_stream *);
/* report_meta_fault - why this server's member of the meta group is unhealthy, as text; NULL if it
 * is healthy. */
const char *report_meta_fault(const struct cluster *);
const char *report_asset_fault(const struct asset *);
/* report_is_joining - whether the asset is unhealthy only because the local copy of its stream is
 * still being filled by a scale-up or move. */
bool report_is_joining(const struct asset *);

/* ---- denials.c ---- */

void denials_start(struct cluster *);
void denials_stop(struct cluster *);
/* denials_forward - tells a consumer's leader that permissions denied the delivery with this reply
 * subject. */
void denials_forward(struct cluster *, struct js_account *, struct str reply);

/* ---- foreign.c ---- */

/* foreign_report_no_streams - tells natsd-raft if this cluster has no streams, which allows it to
 * discard the meta log and join a separately founded cluster.  Called after meta log entries were
 * applied. */
void foreign_report_no_streams(struct cluster *);
void foreign_cluster_detected(struct cluster *, const struct frame_group *);
/* foreign_forget - forgets any separately founded cluster.  Called when the meta log is lost. */
void foreign_forget(struct cluster *);
/* foreign_leader - the name of the meta leader of a connected, separately founded cluster; empty if
 * there is none. */
struct str foreign_leader(const struct cluster *);

/* ---- leaf_link.c ---- */

void leaf_link_changed(struct jetstream *, const struct frame_account *);

/* leaf_link_is_immovable - whether leadership cannot move to another server.  With a NULL consumer:
 * true if the stream has one replica.  Otherwise: true if the stream is replicated but the consumer
 * is not. */
bool leaf_link_is_immovable(const struct js_stream *, const struct js_consumer *);

#endif
