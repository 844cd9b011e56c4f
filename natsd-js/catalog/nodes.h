/*
 * nodes - the servers of the domain, as their STATSZ events describe them.
 */
#ifndef NATSD_JS_CATALOG_NODES_H
#define NATSD_JS_CATALOG_NODES_H

#include "natsd-js/catalog/catalog.h"

struct node {
	uint64_t id;
	struct arena memory;
	struct str name, server_id, cluster;
	struct json_value tags;
	bool jetstream;
	bool described; /* the server's JetStream limits and usage are known */
	bool dated;	/* a nats-server before 2.15, which refuses snapshots with sources */
	/* The server ignores the consumer settings that only natsd has (support.h). */
	bool plain;
	/* As meta leader, the server ignores a request to assign a restored consumer if that
	 * request omits the consumer's state (offer_consumer in cluster/adopt.c). */
	bool ignores_offers;
	/* As a stream's leader, the server cannot send its message ids and removed sequences to a
	 * follower (replica/reconcile.h). */
	bool cannot_reconcile;
	/* The server cannot fetch a stream's messages as a non-voting learner, only as a full
	 * member. */
	bool cannot_be_learner;
	/* The server understands LITERAL_HEADER, which makes `*` and `>` in the subject of a
	 * roll-up ordinary tokens instead of wildcards. */
	bool purges_literally;
	bool foreign;	       /* a separately founded meta group lists the server as a member */
	/* The server has announced its shutdown, or lame duck mode. */
	bool left;
	/* The server has announced its shutdown, not just lame duck mode. */
	bool stopped;
	uint64_t capacity[STORAGES], used[STORAGES];
	int64_t met_at;
	int64_t enabled_at; /* when a STATSZ first showed JetStream since the server's last start */
	/* Until this time the server is treated as belonging to another cluster.  It is a member of
	 * our meta group, but the leader of a separately founded meta group also lists it as a
	 * member. */
	int64_t claimed_until;
	/* When the server's last STATSZ arrived, and its last message to natsd-raft. */
	int64_t heard_at, contact_at;
	int64_t clock_offset; /* ns by which our clock is ahead of the server's (server_clock.h) */
};

void nodes_start(struct cluster *);
/* nodes_add_name - records the name of a server that has not sent a STATSZ event yet. */
void nodes_add_name(struct cluster *, struct str);
void nodes_survey(struct cluster *);
void nodes_tick(struct cluster *);
void nodes_take_contacts(struct cluster *, struct str);
void nodes_take_offsets(struct cluster *, struct str);
void nodes_mark_foreign(struct cluster *, uint64_t id, bool by_leader);
void nodes_clear_foreign(struct cluster *);
void nodes_free(struct cluster *);

/* node_of - what is known about the server with this id.  Never NULL: an unknown id gives an empty
 * node without a name. */
const struct node *node_of(const struct cluster *, uint64_t id);
bool node_is_online(const struct cluster *, uint64_t id);
/* node_is_in_contact - whether the server is online and natsd-raft has heard from it in the last
 * seconds. */
bool node_is_in_contact(const struct cluster *, uint64_t id);
/* node_majority_has_shut_down - whether so many members have announced their shutdown that the group can elect nobody. */
bool node_majority_has_shut_down(const struct group *);
/* node_is_leaving - whether the server is in lame duck mode, in which it does not count as
 * online. */
bool node_is_leaving(const struct cluster *, uint64_t id);
/* node_may_be_running - for the meta leader: whether the server is reachable and has not shut down.
 * Also true in lame duck mode. */
bool node_may_be_running(const struct cluster *, uint64_t id);
/* nodes_accept_snapshot_sources - whether stream snapshots may carry source positions: no server is known to
 * be a nats-server before 2.15. */
bool nodes_accept_snapshot_sources(const struct cluster *);
struct str cluster_name(const struct cluster *);

/* node_allegiance - whether that server's clients are served by our meta group or by a separately
 * founded one.  ALLEGIANCE_UNKNOWN means not known yet: a non-member that may run JetStream has only
 * just appeared. */
enum allegiance { ALLEGIANCE_OURS, ALLEGIANCE_UNKNOWN, ALLEGIANCE_FOREIGN };
enum allegiance node_allegiance(struct cluster *, uint64_t id);

/* node_local_time - converts a reading of the clock of server `id` to our monotonic time; the
 * result may be slightly late.  If the offset between the clocks is unknown, the result lies in the
 * future. */
int64_t node_local_time(const struct cluster *, uint64_t id, int64_t reading);

/* node_tag - the server's first tag that equals `text` or, with `prefix`, begins with it, ignoring
 * case.  Empty if there is none. */
struct str node_tag(const struct node *, struct str text, bool prefix);

/* nodes_are_known - whether enough is known about the servers to place a stream or consumer.  If
 * not, asks them for their STATSZ, and stops waiting for them after a second. */
bool nodes_are_known(struct cluster *);

/* nodes_sort - sorts the ids by server name. */
void nodes_sort(const struct cluster *, uint64_t *ids, unsigned n);
/* nodes_write_names - writes the JSON member "replicas", which lists these servers. */
void nodes_write_names(struct json_out *, const struct cluster *, struct peers);
/* node_write_name - writes the server's name as the JSON member "name". */
void node_write_name(struct json_out *, const struct cluster *, uint64_t id);

/* node_lags - whether this server leads the group and finds that member silent or far behind.  A
 * nonzero `copy_lag`, in messages, is used instead of the member's lag in the Raft log. */
bool node_lags(const struct group *, uint64_t id, uint64_t copy_lag);
void node_write_replica(struct json_out *, const struct group *, uint64_t id, uint64_t copy_lag);

#endif
