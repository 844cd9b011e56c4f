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
 *	switched.c	records that a successor of a nats-server has its streams
 *	foreign.c	a connected cluster that was founded apart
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
	PASS_REPAIR, PASS_PROPOSALS, PASS_CONSUMERS, PASS_ORPHANS, PASS_FITNESS, PASS_STRAYS, PASS_LOGS,
	PASS_USAGE, PASS_RETRY, PASS_CENSUS, PASS_RETURN, PASS_LEAVE, PASS_KINDS
};

struct pass_ops { /* one of the first four is set */
	void (*account)(struct js_account *);
	void (*asset)(struct asset *);
	void (*replica)(struct replica *);
	void (*consumer)(struct js_consumer *);
	void (*end)(struct cluster *); /* after the last visit; may be NULL, and may begin a pass */
};

struct pass {
	struct cluster *cluster;
	struct pass_ops ops;
	bool running;
	struct name_walk walk;
	struct timer timer;
};

struct foreign {
	int64_t since, heard_at; /* its meta leader; 0: never */
	uint64_t leader;	 /* 0 until it is logged */
	bool was_observer;	 /* before it met that group */
	uint64_t vacant_index;	 /* of the last GROUP_VACANT ... */
	uint32_t vacant_life;	 /* ... and the natsd-raft that got it */
};

/* The state of this folder. */
struct control {
	struct cluster *cluster;
	uint64_t replay_end; /* the meta log's commit index at the start; UINT64_MAX: not known yet */
	uint64_t intact_end; /* the last index then; UINT64_MAX: entries or votes may have been lost */
	uint64_t history_end; /* an earlier run may have applied the entries up to here; UINT64_MAX: it refetches a lost log */
	struct log_position unanswered_from; /* where the last process stopped; index UINT64_MAX: not known */
	uint64_t logged_leader;
	char *meta_failure;
	bool has_lost_log; /* so the catalogue may have assets that the present one never had */
	bool has_retries; /* an asset has `retry_at` */
	struct tombstones tombstones;
	struct foreign foreign;
	int64_t orphans_at; /* when orphans_review is due */
	bool has_returned; /* an asset has `was_evacuated` */
	int64_t leaves_by; /* at a shutdown: until then it waits for requests on their way; else 0 */
	bool has_tied_streams; /* the meta log is lost, and streams of accounts that are not served may lack the mark for that */
	bool has_strays; /* consumers that came with a restored stream have no assignment yet */
	bool strays_await_stream; /* which is busy: they are registered when it is settled */
	struct endpoint *leader_endpoints;
	struct timer tick;
	uint64_t ticks;
	uint64_t store_faults; /* as of the last tick */
	bool repeats_usage, usage_is_due; /* unchanged figures are published by this pass; by the next */
	struct buf kept_logs;		  /* names, while the others are looked for */
	struct pass passes[PASS_KINDS];
	LIST_HEAD(, awaited) awaited;
	struct { /* the requests for a diagnosis that joined those in the current second */
		int64_t until;
		size_t bytes;
	} stood_by;
	struct { /* the one that is about to be forwarded */
		struct js_account *account; /* NULL: none is */
		struct buf reply;
		struct timer timer;
	} denial;
	struct { /* see switched.c */
		struct name_walk walk;
		bool is_recorded;
	} switched;

	struct {		       /* a snapshot of the meta group that is being written ... */
		struct buf text;       /* its JSON, as far as it is written */
		struct json_out json;
		struct name_walk walk; /* through the catalogue */
		bool in_stream;	       /* the object of a stream is open */
		bool complete;	       /* the text is, and is being compressed */
		struct s2_progress packed;
	} writing;
	struct {		/* ... or applied */
		uint64_t index; /* 0: none is */
		struct meta_listing listing;
		struct asset *stream; /* whose consumers are next */
		struct asset *ending; /* a stream that is removed first ... */
		struct assignment *successor; /* ... and then gets this one; may be NULL */
		struct name_walk walk;
	} applying;
	bool removing;	     /* the removal of a stream is partly applied ... */
	uint32_t removal_at; /* ... and its consumers from here on have been visited */
};

/* ---- cluster.c ---- */

void cluster_new(struct jetstream *);	/* before the streams are loaded */
void cluster_start(struct cluster *);	/* after that */
void cluster_stop(struct cluster *);	/* before they are unloaded */
void cluster_free(struct cluster *);

/* cluster_owes_output - replies, deliveries or new groups are about to be ready, and only this process knows them. */
bool cluster_owes_output(const struct cluster *);

void cluster_leave(struct cluster *); /* in each turn of a shutdown: its streams and consumers take no new requests */
bool cluster_is_leaving(const struct cluster *); /* one of them may still owe a reply */
void cluster_take_frame(struct cluster *, const struct frame_group *); /* from natsd-raft */

/* ---- meta.c ---- */

void meta_open(struct cluster *);
/* meta_judge_name - natsd-raft has said whether the stored log is of another server (IDENTITY_UNPROVEN). */
void meta_judge_name(struct cluster *, bool is_foreign);
void meta_free(struct cluster *);
void meta_configure(struct cluster *);
struct str meta_unpack(struct cluster *, struct str s2_stream); /* empty: malformed */
void meta_propose(struct cluster *, enum op, const struct assignment *); /* config empty: the struct */
bool meta_is_leaderless(const struct cluster *);
bool meta_is_applying(const struct cluster *); /* an item in slices: nothing is hosted or answered */

/* ---- restart_state.c ---- */

void handover_load(struct cluster *);
void handover_save(struct cluster *, bool stops);
/* handover_owes_reply - no earlier process has applied the next item of the meta log. */
bool handover_owes_reply(const struct cluster *);

/* ---- pass.c ---- */

/* pass_begin - visits every asset, or every account, replica or consumer of this server: the first ones at once,
 * the others in later turns.  An unfinished pass of that kind is cancelled. */
void pass_begin(struct cluster *, enum pass_kind, struct pass_ops);
bool pass_is_running(const struct cluster *, enum pass_kind);
void pass_cancel(struct cluster *, enum pass_kind);

/* ---- usage.c ---- */

void usage_start(struct cluster *);
void usage_tick(struct cluster *, bool repeat);
void usage_forget(struct js_account *, uint64_t node); /* 0: all */
/* usage_of_others - the reservations of one tier, or with 0 of all, without that stream.  Replicas count as
 * js_account_may_reserve needs it. */
struct account_figures usage_of_others(const struct js_account *, unsigned tier, const struct asset *stream);
struct account_figures usage_figures(struct js_account *, unsigned tier); /* 0: all */

/* ---- report.c ---- */

void report_meta(struct json_out *, struct cluster *);
void report_meta_replicas(struct json_out *, struct cluster *);
bool report_is_orphan(const struct js_stream *);
unsigned report_missing_replicas(const struct js_stream *);
void report_copy(struct json_out *, const struct js_stream *); /* whether it is an orphan, or has too few replicas */
const char *report_meta_fault(const struct cluster *); /* NULL: healthy */
const char *report_asset_fault(const struct asset *);
bool report_is_joining(const struct asset *); /* its fault is only that a scaling or move fills this copy of the stream */

/* ---- denials.c ---- */

void denials_start(struct cluster *);
void denials_stop(struct cluster *);
void denials_forward(struct cluster *, struct js_account *, struct str reply); /* of the delivery */

/* ---- foreign.c ---- */

void foreign_report_vacancy(struct cluster *); /* after the meta log was applied */
void foreign_take_report(struct cluster *, const struct frame_group *);
void foreign_forget(struct cluster *); /* the meta log begins anew */
struct str foreign_leader(const struct cluster *); /* its name; empty: no such cluster is connected */

/* ---- leaf_link.c ---- */

void leaf_link_changed(struct jetstream *, const struct frame_account *);

/* leaf_link_is_immovable - an unreplicated stream or, unless that is NULL, such a consumer of another. */
bool leaf_link_is_immovable(const struct js_stream *, const struct js_consumer *);

#endif
