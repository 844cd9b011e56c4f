/*
 * info - the JSON of INFO on all links, and of CONNECT on routes and gateways.
 */
#ifndef FRONT_LINK_INFO_H
#define FRONT_LINK_INFO_H

#include "common/json/json_out.h"
#include "common/json/json_record.h"
#include "natsd-front/conn/server_link.h"

#define LINK_PROTOCOL_LEVEL 3

struct link_subjects {
	struct json_strs allow, deny;
};

extern const struct json_record link_subjects_record;

struct link_info { /* members are named after the JSON keys; absent strings are empty */
	struct str json; /* the whole JSON text */
	struct str server_id, server_name, version, go, host, ip, nonce, cluster, domain, compression;
	struct str route_account, route_acc_add_reqid, remote_account;
	struct str gateway, gateway_url, gateway_cmd_payload; /* gateway_cmd_payload is in base64 */
	struct str name, user, pass, lang;		      /* only in CONNECT */
	struct json_strs connect_urls, ws_connect_urls, gateway_urls, leafnode_urls;
	struct link_subjects *import, *export; /* the sender's permissions; NULL: absent */
	int64_t proto, port, max_payload, api_lvl, route_pool_size, route_pool_idx, gossip_mode;
	int64_t gateway_cmd;
	uint64_t client_id;
	bool headers, auth_required, tls_required, tls_verify, jetstream, cluster_dynamic, ldm;
	bool lnoc, lnocu, ln, gateway_nrp, gateway_iom, connect_info, info_on_connect, acc_is_sys;
	bool natsd_trails, natsd_short_tickets;
	/* Bytes of the longest line the sender accepts on a leaf connection. */
	int64_t natsd_line_max;
};

/* link_parse_info - parses the JSON of another server's INFO.  The result points into `json` and
 * the arena.  Returns 0, or -1 with the reason in `why`. */
int link_parse_info(struct str json, struct link_info *, struct arena *, char why[JSON_RECORD_WHY_MAX]);

/*
 * link_read_info - parses the JSON and passes it to `take`; the result is valid only during that
 * call.  Invalid JSON closes the link.
 */
void link_read_info(struct server_link *, struct str json,
    void (*take)(struct server_link *, const struct link_info *));

struct link_line {
	struct buf text;
	struct json_out j;
};

/*
 * link_line_begin - starts a JSON object, to which the caller adds members.
 * link_line_send - sends "<verb> {...}\r\n", and frees the line.
 * link_line_end - returns the JSON without sending it; the caller frees line->text.  Empty: no
 *	memory.
 */
struct json_out *link_line_begin(struct link_line *);
struct str link_line_end(struct link_line *);
void link_line_send(struct link_line *, struct server_link *, const char *verb);

#endif
