/*
 * catalog - the cluster's streams and consumers ("assets"), each with its assignment: its
 * configuration and the servers that host it.  An asset is "unsettled" until the local copy matches
 * the assignment.  The catalogue is kept in memory, and rebuilt at each start from the meta log,
 * the Raft log that all servers share.
 *
 *	assignment.h	one assignment; assignment_tally.h: sums and indexes over all
 *	location.h	where the consumers of a stream are
 *	visit.h		work on all consumers of a stream
 *	nodes.h		the servers
 *	support.h	which of them may host a consumer with natsd's own settings
 *	answer.h	requests that wait for a change of an asset
 */
#ifndef NATSD_JS_CATALOG_CATALOG_H
#define NATSD_JS_CATALOG_CATALOG_H

#include "natsd-js/catalog/assignment.h"
#include "natsd-js/catalog/assignment_tally.h"
#include "natsd-js/catalog/visit.h"
#include "natsd-js/group/server_call.h"
#include "natsd-js/group/group.h"
#include "natsd-js/group/op.h"

#define STREAM_ASSIGNMENT   "$SYS.JSC.STREAM.ASSIGNMENT."
#define CONSUMER_ASSIGNMENT "$SYS.JSC.CONSUMER.ASSIGNMENT."
/* For this long after its creation, a stream is removed again if its hosts refuse it. */
#define NEW_ASSET_NS	    (5 * NS_PER_S)
/* Interval at which an unhealthy copy of a stream reports its state to the other servers. */
#define LAG_REPORT_NS	    NS_PER_S

struct catalog { /* the streams and consumers of one account */
	struct str name;
	struct name_list streams;
	/* The streams that API lists show: those with a committed assignment. */
	struct name_list listed;
	/* Serial number of the last Raft proposal that this server, as meta leader, made for a
	 * stream of this account.  List requests wait for its commit. */
	uint64_t listed_after;
	/* The account has changed, so all its streams and consumers must be compared with their
	 * assignments again. */
	bool changed;
	/* Cursor over the account's streams while, after a change of the account, they are queued
	 * to be compared with their assignments. */
	struct name_walk *unsettling;
	SLIST_ENTRY(catalog) link;
	/* Resource totals of the account's streams and consumers, by replica count.
	 * assignment_tally.c maintains them and the indexes below. */
	struct tally tallies[1 + JS_REPLICAS_MAX];
	struct filter_tree subjects;
	struct filter_tree subjectless;	 /* streams without subjects, by name */
	struct filter_tree mirrors;	 /* mirror streams, by the name of their origin */
	struct filter_tree dead_letters; /* consumers, by their dead letter subject */
};

struct inquiry { /* A pending check whether a push consumer's deliver subject has a subscriber. */
	struct watch watch;
	bool interest;
	struct arena memory;
};

struct asset {
	struct cluster *cluster;
	struct catalog *catalog;
	struct asset *parent; /* a consumer's stream; NULL for a stream */
	struct str name;
	struct name_list consumers;
	/* The consumers that API lists show: those with a committed assignment, except direct
	 * ones. */
	struct name_list listed;
	/* Serial number of the last Raft proposal that this server, as meta leader, made for a
	 * consumer of this stream.  Requests to list the consumers wait for its commit. */
	uint64_t listed_after;
	uint32_t applied_consumers;
	/* Number of consumers, without those of mirrors and sources.  assignment_tally.c maintains
	 * this and the next four members. */
	uint32_t public_consumers;
	/* In a work queue stream: the subject filters of its consumers, except those of mirrors and
	 * sources. */
	struct filter_tree filters;
	struct id_table hosted;	    /* totals of the stream's consumers, by hosting server */
	/* Number of consumers with a setting that only natsd supports (consumer_natsd_only). */
	uint32_t extended_consumers;
	/* Which servers host the stream's consumers, by their latest assignments. */
	struct locations locations;
	struct locations applied_locations;
	/* For a consumer: the servers that host it by its committed assignment, as an entry of its
	 * stream's `applied_locations`. */
	struct location *applied_location;
	struct visit visits[VISIT_KINDS];

	uint64_t proposal; /* number of this meta leader's last proposal for this asset */
	/* Number of the last proposal that removes this stream, and with it its consumers. */
	uint64_t removal;
	/* The assignment in the proposal that is in flight; NULL if that is a removal. */
	struct assignment *proposed;
	/* The committed assignment; NULL if the asset does not exist. */
	struct assignment *applied;
	uint64_t index;		  /* meta log index of the asset's last change */
	uint64_t consumers_index; /* meta log index of the last change of any of its consumers */
	uint32_t unsettled_consumers;
	int64_t changed_at;
	struct share share;
	unsigned expiries; /* how often this server has asked for the asset's deletion */
	/* When this server tries again to host the asset after a failure; 0 if there was no
	 * failure. */
	int64_t retry_at;
	/* PEERS_MAX slots for the reports of unhealthy copies of the stream; NULL until the first
	 * report. */
	struct fitness_report *reports;

	/* Used only on the meta leader. */
	struct peers refusers;	/* servers that have reported that they cannot host the asset */
	/* Meta log index of the assignment that the servers in `refusers` could not host. */
	uint64_t refused_index;
	/* The stream's creation time, set when a server that has hosted the stream before reports
	 * that it no longer can.  While this matches the assignment, the stream may hold messages,
	 * so the meta leader does not remove it as a failed creation. */
	int64_t hosted_creation;
	/* The subscriber check that an update of a push consumer waits for; may be NULL. */
	struct inquiry *inquiry;

	bool unsettled; /* queued: the local copy has yet to be matched to the assignment */
	/* When this stream is next compared with its assignment, its consumers are queued to be
	 * compared with theirs too. */
	bool with_consumers;
	/* Cursor over the stream's consumers while they are queued to be matched to their
	 * assignments. */
	struct name_walk *unsettling;
	/* The asset is new: the entry that created it was committed while this process ran. */
	bool created;
	/* The asset was created by an entry beyond the end that the intact meta log had when this
	 * process started.  So this server cannot have voted in the asset's Raft group earlier. */
	bool unseen;
	/* The asset was moved off this server before the server started, and its assignment still
	 * excludes this server. */
	bool was_evacuated;
	bool restoring; /* this process has begun to receive the stream's backup */
	/* The meta log has removed the asset, and this server has yet to act on the removal. */
	bool removed;
	TAILQ_ENTRY(asset) link;
	STAILQ_HEAD(, answer) answers;
};

struct cluster {
	struct jetstream *js;
	struct control *control; /* private state of natsd-js/cluster/; see cluster.h */
	uint64_t self;
	int64_t started_at, started_wall;
	struct groups groups;
	struct calls calls;
	struct endpoint *endpoints;
	/* Bytes sent to followers that are catching up and not yet acknowledged, over all
	 * streams. */
	uint64_t catchup_bytes;
	unsigned read_backs; /* copies that are getting their messages from a nats-server (replica/read_back.h) */
	/* Scratch buffers: to encode an outgoing message, and to decompress an incoming one. */
	struct buf text, unpacked;

	struct group meta;
	uint64_t meta_index; /* index of the meta log entry that was applied last */
	/* The meta log has been replayed up to the commit index that it had when this process
	 * started. */
	bool recovered;
	bool current, was_current, leading;
	/* How often this server has changed between being up to date with the meta log and not. */
	uint64_t currency;
	/* This server has loaded, as a follower, a stream that allows direct gets.  A follower
	 * subscribes to direct gets only once it has caught up with its leader. */
	bool loaded_direct_follower;
	bool removed; /* an operator has removed this server from the meta group */
	/* This server's meta log contradicts the leader's, so any local copy may belong to a stream
	 * that has been replaced. */
	bool is_forked;
	bool began_without_log; /* the meta log was empty when this process started */

	struct name_list catalogs;
	struct id_table tallies; /* totals of the assigned streams and consumers, by server */
	TAILQ_HEAD(, asset) unsettled;
	/* Number of streams and consumers whose removal by the meta log this server has yet to act
	 * on. */
	uint32_t removals;
	SLIST_HEAD(, catalog) changed_catalogs;
	struct timer settle_timer;
	/* The first asset in the `unsettled` queue whose assignment could not be carried out yet;
	 * NULL if there is none.  Such assets move to the back of the queue, so a pass over the
	 * queue stops on reaching this one. */
	struct asset *first_waiting;
	/* Number of streams and consumers whose assignment this server could not carry out yet, and
	 * will retry. */
	uint32_t waiting_assets;
	/* The WAIT_* events upon which this server retries the assignments that it could not carry
	 * out yet. */
	unsigned settle_events;
	struct visits visits[VISIT_KINDS];

	struct id_table nodes;
	struct call survey;
	int64_t surveyed_at; /* when all servers were last asked for their STATSZ */
	/* Since when the placement of an asset has waited for the servers' STATSZ; 0 if none
	 * waits. */
	int64_t unknown_since;
	/* A local copy of a stream is or just was unhealthy, so the next tick checks the health of
	 * all replicas (fitness_tend). */
	bool fitness_due;
	/* No meta leader is known here, although a majority of the servers is reachable. */
	bool misses_meta_leader;
	/* Servers have joined or left, so the meta leader has to look for streams that need new
	 * hosts (repair_assets). */
	bool repair_due;
	/* Server names have been learned that are not yet saved for a restart of natsd-js. */
	bool has_new_names;
};

/* asset_find - looks up a consumer or, if `consumer` is empty, a stream.  Returns NULL if it is
 * neither committed nor proposed.
 * asset_get - looks up the asset that the assignment names, and creates it if it is missing. */
struct asset *asset_find(const struct cluster *, struct str account, struct str stream,
    struct str consumer);
struct asset *asset_get(struct cluster *, const struct assignment *);
/* asset_apply - installs a committed assignment and takes ownership of it; NULL removes the asset.
 * asset_unsettle - queues the asset, so that the local copy is matched to its assignment again. */
void asset_apply(struct asset *, struct assignment *);
void asset_unsettle(struct asset *);
void asset_set_removed(struct asset *, bool);
void asset_end_inquiry(struct asset *);
/* asset_release - frees the asset if it no longer exists and nothing refers to it. */
void asset_release(struct asset *);
const struct catalog *catalog_of(const struct cluster *, struct str account); /* never NULL */
const struct name_list *catalog_streams(const struct cluster *, struct str account);
/* catalog_walk - advances a walk over all catalogs (depth 1), streams (2) and consumers (3).
 * Returns false at the end. */
bool catalog_walk(const struct cluster *, struct name_walk *);
void catalogs_free(struct cluster *);

/* asset_latest - the assignment that the asset will have once the proposals in flight are
 * committed.  NULL if it will have none, or if the asset is NULL. */
const struct assignment *asset_latest(const struct asset *);
bool asset_is_in_flight(const struct asset *);
/* asset_is_settled - whether this server has acted on the asset's assignment: the asset is neither
 * in the `unsettled` queue nor about to enter it. */
bool asset_is_settled(const struct asset *);

/* asset_replicas - the number of replicas that the given assignment of the asset asks for. */
unsigned asset_replicas(const struct asset *, const struct assignment *);
unsigned consumer_replicas(const struct consumer_config *, const struct stream_config *);

bool asset_is_here(const struct asset *);
bool asset_is_offline(const struct asset *); /* whether all its servers are offline */
/* asset_account - returns NULL if this server does not know the asset's account. */
struct js_account *asset_account(const struct asset *);
struct str asset_info_subject(const struct asset *, char out[CALL_SUBJECT_MAX]);
void write_asset_names(struct json_out *, const struct asset *);

/* asset_abandon_restore - asks the meta leader, at most once a second, to remove a stream whose
 * restore has failed.  Returns true after the last attempt. */
bool asset_abandon_restore(struct asset *);

/* asset_check - ends natsd-js if the asset or its stream violates an invariant (check.c).  Called
 * after each change; builds with kill points check more.
 * asset_require - ends natsd-js if `holds` is false.  `rule` describes the invariant. */
void asset_check(const struct asset *);
void asset_require(const struct asset *, bool holds, const char *rule);

/* meta_forward - proposes an entry to the meta log from a follower, bypassing the meta leader's
 * checks. */
void meta_forward(struct cluster *, enum op, const struct assignment *);

#endif
