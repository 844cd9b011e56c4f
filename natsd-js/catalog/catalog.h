/*
 * catalog - what this server knows of the cluster, as data: its streams and consumers ("assets") with their
 * assignments.  It is kept in memory, and rebuilt from the meta log at each start.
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
#define NEW_ASSET_NS	    (5 * NS_PER_S) /* in which the refusals of its hosts take a creation back */
#define LAG_REPORT_NS	    NS_PER_S /* between two reports of an unfit copy */

struct catalog { /* the assets of one account */
	struct str name;
	struct name_list streams;
	struct name_list listed; /* those that are applied */
	uint64_t listed_after;	 /* number of this meta leader's last proposal for one of them */
	bool changed;		 /* its account has: all its assets have to be unsettled ... */
	struct name_walk *unsettling; /* ... as far as this walk has come */
	SLIST_ENTRY(catalog) link;
	/* Kept by assignment_tally.h. */
	struct tally tallies[1 + JS_REPLICAS_MAX];
	struct filter_tree subjects;
	struct filter_tree subjectless; /* the other streams, by their names */
	struct filter_tree mirrors; /* by the name of their origin */
	struct filter_tree dead_letters; /* consumers, by the subject of those */
};

struct inquiry { /* whether a deliver subject has a subscriber */
	struct watch watch;
	bool interest;
	struct arena memory;
};

struct asset {
	struct cluster *cluster;
	struct catalog *catalog;
	struct asset *parent; /* of a consumer: its stream */
	struct str name;
	struct name_list consumers;
	struct name_list listed; /* those that are applied, but the direct ones */
	uint64_t listed_after;	 /* number of this meta leader's last proposal for one of them */
	uint32_t applied_consumers;
	uint32_t public_consumers;  /* kept by assignment_tally.h: all but those of mirrors and sources ... */
	struct filter_tree filters; /* ... and, in a work queue, their filters */
	struct id_table hosted;	    /* likewise: the tallies of all its consumers, by server */
	uint32_t extended_consumers; /* likewise: those with a setting that consumer_natsd_only() names */
	struct locations locations;  /* likewise: of its consumers, by their latest assignments */
	struct locations applied_locations;
	struct location *applied_location; /* of a consumer: among those of its stream */
	struct visit visits[VISIT_KINDS];

	uint64_t proposal;	     /* number of this meta leader's last one for it */
	uint64_t removal;	     /* likewise of the last one that removes the stream, and so its consumers */
	struct assignment *proposed; /* while that is in flight; NULL: a removal */
	struct assignment *applied;  /* NULL: it does not exist */
	uint64_t index;		     /* in the meta log, of its last change */
	uint64_t consumers_index;    /* likewise, of the last change of one of its consumers */
	int64_t changed_at;
	struct share share;
	unsigned expiries; /* requests for its deletion that this server has sent */
	int64_t retry_at;  /* this server could not host it, and tries again then; 0: it could */
	struct fitness_report *reports; /* PEERS_MAX, on the unfit copies of the stream; NULL: there never was one */

	/* Of the meta leader. */
	struct peers refusers;	/* servers that cannot host it ... */
	uint64_t refused_index; /* ... as that entry of the meta log asks */
	int64_t hosted_creation; /* `created` of the assignment that one of them had hosted before its refusal */
	struct inquiry *inquiry; /* for an update of a push consumer; NULL: none waits */

	bool unsettled; /* this server has yet to follow the change ... */
	bool with_consumers; /* ... and to unsettle the consumers first ... */
	struct name_walk *unsettling; /* ... as far as this walk has come */
	bool created;	/* by an entry that was committed while this process ran */
	bool unseen;	/* by an entry beyond the intact meta log of its start, so it never was a member */
	bool was_evacuated; /* from this server before its start, and its assignment still excludes it */
	bool restoring; /* this process has begun to receive its backup */
	bool removed;	/* by an entry or a snapshot, since it was last settled */
	TAILQ_ENTRY(asset) link;
	STAILQ_HEAD(, answer) answers;
};

struct cluster {
	struct jetstream *js;
	struct control *control; /* cluster/cluster.h */
	uint64_t self;
	int64_t started_at, started_wall;
	struct groups groups;
	struct calls calls;
	struct endpoint *endpoints;
	uint64_t catchup_bytes;	   /* unacknowledged, of all streams */
	struct buf text, unpacked; /* a message on its way out; one on its way in */

	struct group meta;
	uint64_t meta_index; /* of the item that was applied last */
	bool recovered;	     /* the log is applied up to its commit index at the start */
	bool current, was_current, leading;
	uint64_t currency; /* counts the changes of `current` */
	bool loaded_direct_follower; /* It answers direct gets, but subscribes only once it knows that it is current. */
	bool removed; /* from the meta group, by an operator */
	bool is_forked; /* Its meta log contradicts the leader's, so any of its copies may be of a stream that was replaced. */
	bool began_without_log; /* its meta log was empty at the start */

	struct name_list catalogs;
	struct id_table tallies; /* by server */
	TAILQ_HEAD(, asset) unsettled;
	uint32_t removals; /* among those */
	SLIST_HEAD(, catalog) changed_catalogs;
	struct timer settle_timer;
	struct asset *first_waiting; /* it and all unsettled assets behind it were tried in vain; may be NULL */
	uint32_t waiting_assets;     /* how many those are */
	unsigned settle_events;	     /* what those wait for */
	struct visits visits[VISIT_KINDS];

	struct id_table nodes;
	struct call survey;
	int64_t surveyed_at;   /* when all were last asked to describe themselves */
	int64_t unknown_since; /* when a placement began to wait for that; 0: none does */
	bool fitness_due;      /* a copy is unfit, or has just been */
	bool misses_meta_leader; /* although a majority of the servers is in contact */
	bool repair_due;       /* servers have come or gone */
	bool has_new_names;    /* which the next natsd-js would not know */
};

/* asset_find - consumer empty: the stream.  NULL: it is neither applied nor proposed.
 * asset_get - the same, made if need be. */
struct asset *asset_find(const struct cluster *, struct str account, struct str stream,
    struct str consumer);
struct asset *asset_get(struct cluster *, const struct assignment *);
/* asset_apply - takes the assignment over; NULL: it is removed.  asset_unsettle - this server has to follow it again. */
void asset_apply(struct asset *, struct assignment *);
void asset_unsettle(struct asset *);
void asset_set_removed(struct asset *, bool);
void asset_end_inquiry(struct asset *);
void asset_release(struct asset *); /* frees it if nothing is left of it */
const struct catalog *catalog_of(const struct cluster *, struct str account); /* never NULL */
const struct name_list *catalog_streams(const struct cluster *, struct str account);
bool catalog_walk(const struct cluster *, struct name_walk *); /* catalogs, streams, consumers */
void catalogs_free(struct cluster *);

/* asset_latest - with the proposals in flight; NULL, also for a NULL asset: it does not exist. */
const struct assignment *asset_latest(const struct asset *);
bool asset_is_in_flight(const struct asset *);
bool asset_is_settled(const struct asset *); /* it is neither unsettled nor about to be */

/* asset_replicas - how many the asset should have under that assignment of its own. */
unsigned asset_replicas(const struct asset *, const struct assignment *);
unsigned consumer_replicas(const struct consumer_config *, const struct stream_config *);

bool asset_is_here(const struct asset *);
bool asset_is_offline(const struct asset *); /* all its servers are */
struct js_account *asset_account(const struct asset *); /* NULL: this server does not know it */
struct str asset_info_subject(const struct asset *, char out[CALL_SUBJECT_MAX]);
void write_asset_names(struct json_out *, const struct asset *);

/* asset_abandon_restore - asks the meta leader to remove it, at most once a second.  true: it has tried often enough. */
bool asset_abandon_restore(struct asset *);

/* asset_check - after each change: ends natsd-js if the asset or its stream breaks a rule of check.c.  Builds with kill
 * points check more.  asset_require - the same for one cheap rule. */
void asset_check(const struct asset *);
void asset_require(const struct asset *, bool holds, const char *rule);

/* meta_forward - a follower proposes to the meta log; nobody checks it. */
void meta_forward(struct cluster *, enum op, const struct assignment *);

#endif
