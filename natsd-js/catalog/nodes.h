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
	bool described; /* its limits and usage are known */
	bool dated;	/* a nats-server before 2.15, which refuses snapshots with sources */
	bool plain;	/* it ignores natsd's consumer settings (support.h) */
	bool ignores_offers; /* as meta leader it needs a restored consumer's state (cluster/adopt.c) */
	bool cannot_reconcile; /* as a stream's leader (replica/reconcile.h) */
	bool cannot_learn;     /* it fetches a stream's messages only as a member */
	bool purges_literally; /* see LITERAL_HEADER (stream/headers.h) */
	bool foreign; /* a meta group of another history has named it as a member */
	bool left;	/* it has announced its shutdown, or lame duck mode */
	bool stopped;	/* the former */
	uint64_t capacity[STORAGES], used[STORAGES];
	int64_t met_at;
	int64_t claimed_until; /* by the leader of another history, which counts even if it is a member here too */
	int64_t heard_at, contact_at; /* its last event; its last message to natsd-raft */
	int64_t clock_offset;	      /* see server_clock.h */
};

void nodes_start(struct cluster *);
void nodes_add_name(struct cluster *, struct str); /* of a server that has not described itself */
void nodes_survey(struct cluster *);
void nodes_tick(struct cluster *);
void nodes_take_contacts(struct cluster *, struct str);
void nodes_take_offsets(struct cluster *, struct str);
void nodes_mark_foreign(struct cluster *, uint64_t id, bool by_leader);
void nodes_clear_foreign(struct cluster *);
void nodes_free(struct cluster *);

const struct node *node_of(const struct cluster *, uint64_t id); /* never NULL; unknown: no name */
bool node_is_online(const struct cluster *, uint64_t id);
bool node_is_in_contact(const struct cluster *, uint64_t id); /* and was heard in the last seconds */
bool node_is_leaving(const struct cluster *, uint64_t id); /* it is in lame duck mode, and so not online */
bool node_may_be_running(const struct cluster *, uint64_t id); /* for the meta leader: also in lame duck mode */
bool nodes_read_sources(const struct cluster *);	      /* none is known to be dated */
struct str cluster_name(const struct cluster *);

/* node_allegiance - which meta group serves that server's clients.  It is open for a moment after a server has appeared that is no member, unless that has no JetStream. */
enum allegiance { ALLEGIANCE_OURS, ALLEGIANCE_OPEN, ALLEGIANCE_FOREIGN };
enum allegiance node_allegiance(struct cluster *, uint64_t id);

/* node_local_time - the monotonic time at which that server's clock had this reading, or slightly later.
 * In the future if that is not known. */
int64_t node_local_time(const struct cluster *, uint64_t id, int64_t reading);

/* node_tag - its first tag that equals `text` or, with prefix, begins with it; empty: none. */
struct str node_tag(const struct node *, struct str text, bool prefix);

/* nodes_are_known - enough to place an asset.  If not they are asked, and soon count as known. */
bool nodes_are_known(struct cluster *);

void nodes_sort(const struct cluster *, uint64_t *ids, unsigned n); /* by name */
void nodes_write_names(struct json_out *, const struct cluster *, struct peers); /* "replicas" */
void node_write_name(struct json_out *, const struct cluster *, uint64_t id); /* "name" */

/* node_lags - this server leads the group, and finds that member silent or far behind.  copy_lag: 0, or in place of the log's. */
bool node_lags(const struct group *, uint64_t id, uint64_t copy_lag);
void node_write_replica(struct json_out *, const struct group *, uint64_t id, uint64_t copy_lag);

#endif
