/*
 * snapshot_gateways - the gateways' share of a snapshot.
 */
#ifndef FRONT_MONITOR_SNAPSHOT_GATEWAYS_H
#define FRONT_MONITOR_SNAPSHOT_GATEWAYS_H

#include "common/base/arena.h"
#include "natsd-front/monitor/snapshot.h"

struct snapshot_gateway_account {
	struct str name;
	const char *mode;
	uint32_t unwanted;
};

struct snapshot_gateway {
	struct snapshot_conn conn;
	struct str name;
	struct snapshot_gateway_account *accounts; /* by name */
	uint32_t naccounts;
	bool outbound, configured;
};

struct snapshot_cluster {
	struct str name, urls; /* the latter as a JSON array */
	const char *state;
	int64_t failures, delay_ms;
};

struct snapshot_gateways {
	struct arena arena;
	struct str host; /* as advertised */
	int64_t port;
	struct snapshot_gateway *conns; /* by the name of the cluster, then by id */
	struct snapshot_cluster *clusters;
	uint32_t nconns, nclusters;
	uint64_t reply_prefixes;
};

/* snapshot_gateways_take - with_interest: accounts and subscriptions too.  NULL: no memory. */
struct snapshot_gateways *snapshot_gateways_take(const struct gateways *, bool with_interest);
void snapshot_gateways_free(struct snapshot_gateways *); /* NULL is fine */

#endif
