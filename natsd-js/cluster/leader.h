/*
 * leader - the decisions of the meta leader.  It reads asset_latest(), so each sees those before it.
 *
 *	leader.c		the office; requests of other servers
 *	placement.c		which servers host an asset
 *	desired.c		scaling and moving, with the asset's leader (../replica/migrate.c)
 *	repair.c		replaces servers that leave
 */
#ifndef NATSD_JS_CLUSTER_LEADER_H
#define NATSD_JS_CLUSTER_LEADER_H

#include "natsd-js/cluster/cluster.h"

/* ---- leader.c ---- */

void leader_begin(struct cluster *);
void leader_end(struct cluster *); /* it must not begin again during PASS_PROPOSALS */

void propose_removal_of(struct cluster *, const struct assignment *); /* nobody is answered */

/* ---- placement.c ---- */

struct placing {
	const struct stream_config *config;
	const struct asset *asset;  /* NULL: it is new ... */
	struct str account;	    /* ... in this account */
	struct str cluster;
	unsigned replicas;
	struct peers peers;	    /* that stay; the chosen ones are added */
	struct peers avoided;
	struct json_strs more_tags; /* beside those of the configuration */
	bool repair;		    /* max_ha_assets does not count */
	unsigned reasons;	    /* why servers were passed over, in all attempts */
	uint64_t failed_tags;
};

/* place_stream - in p->cluster.  place_anywhere - there or, unless the configuration names a
 * cluster, in another one, which p->cluster becomes.  false: placement_refuse() says why. */
bool place_stream(struct cluster *, struct placing *);
bool place_anywhere(struct cluster *, struct placing *);
int placement_refuse(const struct placing *, struct api_failure *); /* -1 */

/* place_among - adds the best of the pool until there are n.  Returns how many of all are online. */
unsigned place_among(const struct cluster *, const struct membership *stream, struct peers pool,
    struct peers *chosen, unsigned n);

/* consumer_place - the group of a new consumer.  false: it has no room. */
bool consumer_place(struct cluster *, const struct assignment *stream, struct assignment *);

/* placement_has_room - one more replicated asset keeps these servers within max_ha_assets. */
bool placement_has_room(struct cluster *, const struct peers *);

/* membership_begin - a new group on these servers.  membership_rename - it gets a new log. */
void membership_begin(struct cluster *, struct assignment *, const struct peers *, struct str cluster);
void membership_rename(struct assignment *, unsigned replicas);

/* ---- desired.c ---- */

/* desire - the asset is to move to these servers.  desire_remember - for a cancellation; `old` is the
 * assignment before the change. */
void desire(struct cluster *, struct assignment *, struct peers target, struct str cluster);
void desire_remember(struct assignment *, const struct assignment *old);

/* desire_without - after desire(): these servers are given up at once, with their data. */
void desire_without(struct cluster *, struct assignment *, const struct peers *);

void desired_take_report(struct asset *, struct json_value);
void consumers_follow_stream(struct asset *); /* many do so in later turns */
bool consumers_have_followed(const struct asset *, const struct stream_config *, const struct peers *);

/* ---- repair.c ---- */

enum leaving {
	AT_ONCE = 1,	/* they are given up; else their data is copied first */
	MAY_SHRINK = 2, /* also without replacements */
};

enum peer_removal { /* what it means to give up one server's copy of a stream at once */
	REMOVAL_SAFE,	   /* it is not complete or not running, or a majority without it is both and at rest */
	REMOVAL_PREMATURE, /* the others may need it for their quorum, its last entries or its consumers */
	REMOVAL_OF_LAST,   /* no other running server has a copy as complete as this one */
	REMOVAL_AS_RESCUE, /* no running server has a complete copy */
};
enum peer_removal judge_removal(const struct asset *stream, uint64_t peer);

/* replace_peers - proposes other servers for those that leave the asset.  false: there are none. */
bool replace_peers(struct asset *, const struct peers *gone, unsigned how);
struct peers peers_involved(const struct assignment *);
bool is_meta_member(const struct cluster *, uint64_t id);

/* repair_assets - replaces removed servers, and fills up short streams. */
void repair_assets(struct cluster *);

/* An evacuation excludes a server from the streams that it leaves short, until that server has restarted.
 * repair_offer_return - any server tells the meta leader of that.  repair_readmit - the meta leader's part. */
void repair_offer_return(struct cluster *);
void repair_readmit(struct asset *stream, uint64_t peer);

#endif
