/*
 * leader - the decisions of the meta leader.  They are based on asset_latest(), so each one
 * takes the earlier ones into account even before they are committed.
 *
 *	leader.c		beginning and ending the leadership; requests of other servers
 *	placement.c		which servers host an asset
 *	desired.c		scaling and moving, with the asset's leader (../replica/migrate.c)
 *	repair.c		replaces servers that leave
 */
#ifndef NATSD_JS_CLUSTER_LEADER_H
#define NATSD_JS_CLUSTER_LEADER_H

#include "natsd-js/cluster/cluster.h"

/* ---- leader.c ---- */

void leader_begin(struct cluster *);
/* leader_end - ends the meta leadership, and starts a pass over the catalogue that drops the
 * uncommitted proposals.  That pass must finish before the next leader_begin. */
void leader_end(struct cluster *);

/* propose_removal_of - proposes to remove the stream or consumer, without a reply to any client. */
void propose_removal_of(struct cluster *, const struct assignment *);

/* ---- placement.c ---- */

struct placing {
	const struct stream_config *config;
	const struct asset *asset; /* the stream to place; NULL if it is new */
	struct str account;	   /* the account of a new stream */
	struct str cluster;
	unsigned replicas;
	struct peers peers; /* the servers that stay; the chosen ones are added */
	struct peers avoided;
	struct json_strs more_tags; /* placement tags in addition to the configured ones */
	bool repair;		    /* replacing a server: the limit max_ha_assets is ignored */
	/* A bit for each enum reason for which a server was rejected as a host. */
	unsigned reasons;
	uint64_t failed_tags;
};

/* place_stream - chooses servers for a stream in the placing's `cluster`.
 * place_anywhere - also tries other clusters, unless the configuration names one, and updates
 * `cluster`.
 * Both return false on failure, which placement_refuse() explains. */
bool place_stream(struct cluster *, struct placing *);
bool place_anywhere(struct cluster *, struct placing *);
/* placement_refuse - fills in why the placement failed, and returns -1. */
int placement_refuse(const struct placing *, struct api_failure *);

/* place_among - adds the best servers of `pool` to `chosen` until that has `n`.  Returns how many
 * of `chosen` are online. */
unsigned place_among(const struct cluster *, const struct membership *stream, struct peers pool,
    struct peers *chosen, unsigned n);

/* consumer_place - chooses the servers of a new consumer among those of its stream.  Returns false
 * if too few are online or max_ha_assets would be exceeded. */
bool consumer_place(struct cluster *, const struct assignment *stream, struct assignment *);

/* placement_has_room - one more replicated asset keeps these servers within max_ha_assets. */
bool placement_has_room(struct cluster *, const struct peers *);

/* membership_begin - gives the assignment a new Raft group on these servers.
 * membership_rename - gives its group a new name, and so a new log. */
void membership_begin(struct cluster *, struct assignment *, const struct peers *, struct str cluster);
void membership_rename(struct assignment *, unsigned replicas);

/* ---- desired.c ---- */

/* desire - records in the assignment that the stream or consumer is to migrate to `target`.
 * desired_save_old_placement - saves the placement of `old`, the assignment before the change, so that the
 * migration can be cancelled. */
void desire(struct cluster *, struct assignment *, struct peers target, struct str cluster);
void desired_save_old_placement(struct assignment *, const struct assignment *old);

/* desired_drop_peers - makes the migration that desire() has recorded drop these servers at once,
 * without copying their data first. */
void desired_drop_peers(struct cluster *, struct assignment *, const struct peers *);

void desired_take_report(struct asset *, struct json_value);
/* consumers_follow_stream - reassigns a stream's consumers to match its servers; over several turns
 * if there are many. */
void consumers_follow_stream(struct asset *);
bool consumers_have_followed(const struct asset *, const struct stream_config *, const struct peers *);

/* ---- repair.c ---- */

enum leaving {
	AT_ONCE = 1,	/* drop the leaving servers without copying their data first */
	MAY_SHRINK = 2, /* proceed even if there are too few replacements */
};

/* The risk of removing one server from a stream without first copying its data. */
enum peer_removal {
	/* Removing the server loses no data.  Either its copy is incomplete or unreachable anyway,
	 * or the stream is not migrating and other servers that form a majority have copies at
	 * least as complete. */
	REMOVAL_SAFE,
	/* The stream may still need the server that is to be removed: for a quorum, for the newest
	 * log entries, or for consumers. */
	REMOVAL_PREMATURE,
	REMOVAL_OF_LAST,   /* no other running server has a copy as complete as this one */
	REMOVAL_AS_RESCUE, /* no running server has a complete copy */
};
enum peer_removal judge_removal(const struct asset *stream, uint64_t peer);

/* replace_peers - proposes other servers in place of `gone`; `how` has bits of enum leaving.
 * Returns false if no replacements are found. */
bool replace_peers(struct asset *, const struct peers *gone, unsigned how);
struct peers peers_involved(const struct assignment *);
bool is_meta_member(const struct cluster *, uint64_t id);

/* repair_assets - replaces removed servers, and adds servers to streams with too few replicas. */
void repair_assets(struct cluster *);

/* If evacuating a server leaves a stream with too few replicas, the stream excludes that server
 * until it has restarted.
 * repair_offer_return - the restarted server tells the meta leader that it is available.
 * repair_readmit - the meta leader lifts the exclusion. */
void repair_offer_return(struct cluster *);
void repair_readmit(struct asset *stream, uint64_t peer);

#endif
