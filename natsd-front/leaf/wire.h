/* wire - parsing of input that only leaf connections receive.  No I/O, so that it can be fuzzed. */
#ifndef FRONT_LEAF_WIRE_H
#define FRONT_LEAF_WIRE_H

#include "common/base/buf.h"
#include "common/json/json_record.h"

#define LEAF_REQUEST_INFO STR("Nats-Request-Info")

/* A leaf node's CONNECT, without the credentials, which are read like a client's. */
struct leaf_connect {
	struct str version, name, lang, cluster, domain, gateway, remote_account, compress_mode, server_id;
	struct json_strs deny_pub;
	int64_t protocol, natsd_max_payload;
	bool is_hub, headers, isolate, natsd_trails, natsd_short_tickets;
	int64_t natsd_line_max;
};

/* leaf_connect_read - parses a CONNECT into a zeroed struct.  0; -1: `why` has the reason. */
int leaf_connect_read(struct str json, struct leaf_connect *, struct arena *,
    char why[JSON_RECORD_WHY_MAX]);

/* leaf_cluster_fault - why the text is not a valid cluster name; NULL: it is valid. */
const char *leaf_cluster_fault(struct str);

/*
 * leaf_bind_request_info - copies the headers to `out` with a single Nats-Request-Info, which names
 * `account` whatever the leaf node wrote.  0; -1: no room.
 */
int leaf_bind_request_info(struct buf *out, struct str headers, struct str account);

#endif
