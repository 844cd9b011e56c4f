/*
 * wire - texts that only leaf connections read from their peers.  No I/O, so that it can be fuzzed.
 */
#ifndef FRONT_LEAF_WIRE_H
#define FRONT_LEAF_WIRE_H

#include "common/base/buf.h"
#include "common/json/json_record.h"

#define LEAF_REQUEST_INFO STR("Nats-Request-Info")

struct leaf_connect { /* without the credentials, which are read like a client's */
	struct str version, name, lang, cluster, domain, gateway, remote_account, compress_mode, server_id;
	struct json_strs deny_pub;
	int64_t protocol, natsd_max_payload;
	bool is_hub, headers, isolate, natsd_trails, natsd_short_tickets;
	int64_t natsd_line_max;
};

/* leaf_connect_read - into a zeroed struct.  0; -1. */
int leaf_connect_read(struct str json, struct leaf_connect *, struct arena *,
    char why[JSON_RECORD_WHY_MAX]);

/* leaf_cluster_fault - why that cannot be a cluster's name; NULL: it can. */
const char *leaf_cluster_fault(struct str);

/* leaf_bind_request_info - the headers with one Nats-Request-Info, which names this account
 * whatever the leaf node wrote.  0; -1: no room. */
int leaf_bind_request_info(struct buf *out, struct str headers, struct str account);

#endif
