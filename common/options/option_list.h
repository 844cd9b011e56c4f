/*
 * option_list - every option that natsd knows, one row each: the one place where an option is named.
 *
 * O(field, TYPE, keys, default, min, max, roles, reload, name, text)
 *  field	member of struct options (options.h), and its name between programs of different
 *		releases: it stays, unless the unit or meaning changes
 *  TYPE	BOOL INT SIZE DUR STR TAGS MAP POLICY LEVEL
 *  keys	where it stands in the file, aliases after '|'; a '.' leads into a block; "": see LISTEN
 *  default	in the unit of the type: DUR in nanoseconds, SIZE in bytes
 *  min, max	bounds of what the file may say; of strings, their bytes.  The default is always allowed
 *  roles	who is told (role.h bits; the supervisor always knows)
 *  reload	LIVE (a reload changes it), NO (a change refuses the reload),
 *		RESTART (a reload changes it by a restart of natsd-js),
 *		RULE (reload_diff.c knows which changes refuse it),
 *		FOUND (the supervisor finds it out; a program that does not know it may ignore it)
 *  name	nats-server's internal name, which stands in its refusal text
 *  text	one line about it; natsd.conf(5) is compared with the keys by make check
 *
 * The order is the one in which nats-server compares at a reload: its first refusal is ours.
 *
 * L(key, host, port, text): one key that says two options, as port or "host:port".
 * B(block, keys): a block and the names in it.
 */
#ifndef COMMON_OPTION_LIST_H
#define COMMON_OPTION_LIST_H

/* clang-format off */
#define OPTIONS_URL_MAX 4095
#define OPTION_NS_S 1000000000LL
#define OPTION_LIST(O) \
	O(server_name,            STR,    "server_name",                            "",                0,                255,        FRONT | JS | RAFT, NO,   "ServerName", "name of this server")                            \
	O(host,                   STR,    "host|net",                               "0.0.0.0",         0,                255,        FRONT,             NO,   "Host", "client listen address")                                \
	O(port,                   INT,    "port",                                   4222,              INT64_MIN,        INT64_MAX,      FRONT,             NO,   "Port", "client port, -1 picks a free one")                     \
	O(client_advertise,       STR,    "client_advertise",                       "",                0,                255,        FRONT,             LIVE, "ClientAdvertise", "host[:port] told to clients")               \
	O(trace,                  BOOL,   "trace",                                  0,                 0,                1,          FRONT,             LIVE, "Trace", "protocol lines in the log")                           \
	O(debug,                  BOOL,   "debug",                                  0,                 0,                1,          FRONT | JS | RAFT, LIVE, "Debug", "debug lines in the log")                              \
	O(trace_verbose,          BOOL,   "trace_verbose",                          0,                 0,                1,          FRONT,             LIVE, "TraceVerbose", "trace the system account too")                 \
	O(trace_headers,          BOOL,   "trace_headers",                          0,                 0,                1,          FRONT,             LIVE, "TraceHeaders", "trace headers, not payloads")                  \
	O(no_sublist_cache,       BOOL,   "disable_sublist_cache|no_sublist_cache", 0,                 0,                1,          FRONT,             NO,   "NoSublistCache", "match every message anew")                   \
	O(no_header_support,      BOOL,   "no_header_support",                      0,                 0,                1,          FRONT,             NO,   "NoHeaderSupport", "no message headers")                        \
	O(logtime,                BOOL,   "logtime",                                1,                 0,                1,          0,                 LIVE, "Logtime", "time before every log line")                        \
	O(logtime_utc,            BOOL,   "logtime_utc",                            0,                 0,                1,          0,                 LIVE, "LogtimeUTC", "that time in UTC")                               \
	O(max_connections,        INT,    "max_connections|max_conn",               65536,             INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MaxConn", "client connections")                                \
	O(max_subscriptions,      INT,    "max_subscriptions|max_subs",             0,                 INT64_MIN,        INT64_MAX,  FRONT,             NO,   "MaxSubs", "subscriptions a connection")                        \
	O(max_sub_tokens,         INT,    "max_sub_tokens|max_subscription_tokens", 0,                 1,                255,        FRONT,             NO,   "MaxSubTokens", "tokens of a subscription")                     \
	O(no_auth_user,           STR,    "no_auth_user",                           "",                0,                65535,      0,                 RULE, "NoAuthUser", "user for those who name none")                   \
	O(system_account,         STR,    "system_account|system",                  "",                0,                65535,      FRONT | KEEPER,    RULE, "SystemAccount", "account of the server itself")                \
	O(no_system_account,      BOOL,   "no_system_account|no_system|no_sys_acc", 0,                 0,                1,          0,                 NO,   "NoSystemAccount", "make no account $SYS")                      \
	O(proxy_protocol,         BOOL,   "proxy_protocol",                         0,                 0,                1,          FRONT,             NO,   "ProxyProtocol", "expect a PROXY header from clients")          \
	O(ping_interval,          DUR,    "ping_interval",                          120 * OPTION_NS_S, INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "PingInterval", "time between server pings")                    \
	O(ping_max,               INT,    "ping_max",                               2,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MaxPingsOut", "unanswered pings before a connection is stale") \
	O(http_host,              STR,    "",                                       "",                0,                255,        FRONT,             NO,   "HTTPHost", "monitoring listen address, part of http")          \
	O(http_port,              INT,    "http_port|monitor_port",                 0,                 INT64_MIN,        INT64_MAX,      FRONT,             NO,   "HTTPPort", "monitoring port")                                  \
	O(http_base_path,         STR,    "http_base_path",                         "",                0,                255,        FRONT,             NO,   "HTTPBasePath", "path before every monitoring page")            \
	O(https_port,             INT,    "https_port",                             0,                 -1,               65535,      FRONT,             NO,   "HTTPSPort", "monitoring port with TLS")                        \
	O(max_control_line,       SIZE,   "max_control_line",                       4096,              INT64_MIN,        INT32_MAX,  FRONT,             LIVE, "MaxControlLine", "bytes of a protocol line")                   \
	O(max_connect_line,       SIZE,   "max_connect_line",                       0,                 0,                INT32_MAX,  FRONT,             LIVE, "MaxConnectLine", "bytes of a CONNECT line")                    \
	O(allowed_algorithms,     TAGS,   "allowed_algorithms",                     "",                0,                255,        FRONT | KEEPER,    RULE, "AllowedAlgorithms", "signature algorithms of keys")            \
	O(max_payload,            SIZE,   "max_payload",                            1048576,           INT64_MIN,        INT32_MAX,  FRONT | JS,        LIVE, "MaxPayload", "bytes of a message")                             \
	O(max_pending,            SIZE,   "max_pending",                            67108864,          INT64_MIN,        INT64_MAX,  FRONT | JS,        NO,   "MaxPending", "bytes waiting for a client")                     \
	O(no_fast_producer_stall, BOOL,   "no_fast_producer_stall",                 0,                 0,                1,          FRONT,             LIVE, "NoFastProducerStall", "drop for slow clients, stall nobody")   \
	O(gateway_name,           STR,    "gateway.name",                           "",                0,                255,        FRONT,             RULE, "Gateway", "name of this cluster among others") \
	O(gateway_host,           STR,    "gateway.host|gateway.net",               "0.0.0.0",         0,                255,        FRONT,             RULE, "Gateway", "listen address for gateways") \
	O(gateway_port,           INT,    "gateway.port",                           0,                 -1,               65535,      FRONT,             RULE, "Gateway", "port for gateways") \
	O(gateway_advertise,      STR,    "gateway.advertise",                      "",                0,                255,        FRONT,             RULE, "Gateway", "host[:port] told to other clusters") \
	O(gateway_user,           STR,    "gateway.authorization.user|gateway.authorization.username", "",                0,                255,        FRONT,             RULE, "Gateway", "user of gateways") \
	O(gateway_password,       STR,    "gateway.authorization.pass|gateway.authorization.password", "",                0,                255,        FRONT,             RULE, "Gateway", "its password") \
	O(gateway_auth_timeout,   DUR,    "gateway.authorization.timeout",          0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Gateway", "time for a gateway to log in") \
	O(gateway_connect_retries, INT,    "gateway.connect_retries",                0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Gateway", "further attempts to reach a discovered cluster") \
	O(gateway_connect_backoff, BOOL,   "gateway.connect_backoff",                0,                 0,                1,          FRONT,             RULE, "Gateway", "double the pause between attempts") \
	O(gateway_reject_unknown, BOOL,   "gateway.reject_unknown_cluster|gateway.reject_unknown", 0,                 0,                1,          FRONT,             RULE, "Gateway", "refuse clusters that are not listed") \
	O(gateway_write_deadline, DUR,    "gateway.write_deadline",                 0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Gateway", "time for one write to a gateway") \
	O(gateway_write_timeout,  POLICY, "gateway.write_timeout",                  0,                 0,                2,          FRONT,             RULE, "Gateway", "what a missed deadline does to a gateway") \
	O(gateway_ping_interval,  DUR,    "gateway.ping_interval",                  0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Gateway", "time between pings on gateways") \
	O(gateway_ping_max,       INT,    "gateway.ping_max",                       0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Gateway", "unanswered pings on a gateway") \
	O(leaf_host,              STR,    "leafnodes.host|leafnodes.net",           "0.0.0.0",         0,                255,        FRONT,             RULE, "LeafNode.Host", "listen address for leaf nodes") \
	O(leaf_port,              INT,    "leafnodes.port",                         0,                 -1,               65535,      FRONT,             RULE, "LeafNode.Port", "port for leaf nodes") \
	O(leaf_user,              STR,    "leafnodes.authorization.user|leafnodes.authorization.username", "",                0,                255,        FRONT,             RULE, "LeafNode.Username", "the one user of that port") \
	O(leaf_password,          STR,    "leafnodes.authorization.pass|leafnodes.authorization.password", "",                0,                255,        FRONT,             RULE, "LeafNode.Password", "its password") \
	O(leaf_proxy_required,    BOOL,   "leafnodes.authorization.proxy_required", 0,                 0,                1,          FRONT,             RULE, "LeafNode.ProxyRequired", "it must come through a trusted proxy") \
	O(leaf_nkey,              STR,    "leafnodes.authorization.nkey",           "",                0,                255,        FRONT,             RULE, "LeafNode.Nkey", "the one nkey of that port") \
	O(leaf_account,           STR,    "leafnodes.authorization.account",        "",                0,                255,        FRONT,             RULE, "LeafNode.Account", "account of that user or nkey") \
	O(leaf_auth_timeout,      DUR,    "leafnodes.authorization.timeout",        0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "LeafNode.AuthTimeout", "time for a leaf node to log in") \
	O(leaf_advertise,         STR,    "leafnodes.advertise|leafnodes.leafnode_advertise", "",                0,                255,        FRONT,             RULE, "LeafNode.Advertise", "host[:port] told to leaf nodes") \
	O(leaf_no_advertise,      BOOL,   "leafnodes.no_advertise",                 0,                 0,                1,          FRONT,             RULE, "LeafNode.NoAdvertise", "tell them no address") \
	O(leaf_reconnect,         DUR,    "leafnodes.reconnect|leafnodes.reconnect_delay|leafnodes.reconnect_interval", OPTION_NS_S,       INT64_MIN,        INT64_MAX,  FRONT,             RULE, "LeafNode.ReconnectInterval", "pause before a remote is dialled again") \
	O(leaf_write_deadline,    DUR,    "leafnodes.write_deadline",               0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "LeafNode.WriteDeadline", "time for a write to a leaf connection") \
	O(leaf_write_timeout,     POLICY, "leafnodes.write_timeout",                POLICY_DEFAULT,    POLICY_DEFAULT,   POLICY_RETRY, FRONT,             RULE, "LeafNode.WriteTimeout", "what happens after it") \
	O(leaf_min_version,       STR,    "leafnodes.min_version|leafnodes.minimum_version", "",                0,                255,        FRONT,             RULE, "LeafNode.MinVersion", "oldest version of a leaf node") \
	O(leaf_isolate,           BOOL,   "leafnodes.isolate_leafnode_interest|leafnodes.isolate", 0,                 0,                1,          FRONT,             RULE, "LeafNode.IsolateLeafnodeInterest", "keep leaf nodes apart") \
	O(leaf_dial_timeout,      DUR,    "leafnodes.dial_timeout",                 OPTION_NS_S,       INT64_MIN,        INT64_MAX,  FRONT,             RULE, "LeafNode.DialTimeout", "time to reach a remote") \
	O(leaf_ping_interval,     DUR,    "leafnodes.ping_interval",                0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "LeafNode.PingInterval", "time between pings on a leaf connection") \
	O(leaf_ping_max,          INT,    "leafnodes.ping_max",                     0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "LeafNode.MaxPingsOut", "unanswered pings there") \
	O(leaf_compression,       STR,    "leafnodes.compression",                  "s2_auto 10000000 50000000 100000000", 0,                255,        FRONT,             RULE, "LeafNode", "compression of accepted leaf connections") \
	O(default_js_domain,      MAP,    "default_js_domain",                      "",                0,                1048576,    FRONT,             NO,   "JsAccDefaultDomain", "JetStream domain of accounts without their own") \
	O(jetstream,              BOOL,   "jetstream|jetstream.enabled|jetstream.enable", 0,                 0,                1,          FRONT | JS,        RULE, "JetStream", "JetStream is on") \
	O(js_strict,              BOOL,   "jetstream.strict",                       1,                 0,                1,          FRONT | JS,        RULE, "NoJetStreamStrict", "refuse unknown fields in requests") \
	O(js_max_memory,          SIZE,   "jetstream.max_memory_store|jetstream.max_mem_store|jetstream.max_mem", -1,                INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamMaxMemory", "bytes of all memory streams") \
	O(js_max_store,           SIZE,   "jetstream.max_file_store|jetstream.max_file", -1,                INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamMaxStore", "bytes of all file streams") \
	O(js_domain,              STR,    "jetstream.domain",                       "",                0,                255,        FRONT | JS,        RULE, "JetStreamDomain", "JetStream domain") \
	O(js_key,                 STR,    "jetstream.key|jetstream.ek|jetstream.encryption_key", "",                0,                65535,      JS | RAFT,         RULE, "JetStreamKey", "key of file streams") \
	O(js_prev_key,            STR,    "jetstream.prev_key|jetstream.prev_ek|jetstream.prev_encryption_key", "",                0,                65535,      JS | RAFT,         RULE, "JetStreamOldKey", "the key before it") \
	O(js_cipher,              STR,    "jetstream.cipher",                       "chacha",          0,                255,        JS | RAFT,         RULE, "JetStreamCipher", "chacha or aes") \
	O(js_max_ack_pending,     INT,    "jetstream.limits.max_ack_pending",       0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "unacknowledged messages a consumer") \
	O(js_max_request_batch,   INT,    "jetstream.limits.max_request_batch",     0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "messages of a pull request") \
	O(js_max_ha_assets,       INT,    "jetstream.limits.max_ha_assets",         0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "replicated streams and consumers") \
	O(js_default_max_consumers, INT,    "jetstream.limits.default_max_consumers", 1000,              INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "consumers of a stream without a limit") \
	O(js_duplicate_window,    DUR,    "jetstream.limits.duplicate_window",      0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "longest duplicate window") \
	O(js_max_batch_inflight_per_stream, INT,    "jetstream.limits.batch.max_inflight_per_stream", 0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "open batches of a stream") \
	O(js_max_batch_inflight_total, INT,    "jetstream.limits.batch.max_inflight_total", 0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "open batches of an account") \
	O(js_max_batch_size,      INT,    "jetstream.limits.batch.max_msgs",        0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "messages of an atomic batch") \
	O(js_max_batch_timeout,   DUR,    "jetstream.limits.batch.timeout",         0,                 INT64_MIN,        INT64_MAX,  FRONT | JS,        RULE, "JetStreamLimits", "idle time of an open batch") \
	O(js_request_queue_limit, INT,    "jetstream.request_queue_limit",          10000,             INT64_MIN,        INT64_MAX,  JS,                RESTART, "JetStreamRequestQueueLimit", "waiting API requests") \
	O(js_info_queue_limit,    INT,    "jetstream.info_queue_limit",             0,                 INT64_MIN,        INT64_MAX,  JS,                RESTART, "JetStreamInfoQueueLimit", "waiting info requests") \
	O(js_max_buffered_msgs,   INT,    "jetstream.max_buffered_msgs",            0,                 INT64_MIN,        INT64_MAX,  JS,                RESTART, "StreamMaxBufferedMsgs", "publishes waiting for a stream") \
	O(js_max_buffered_size,   SIZE,   "jetstream.max_buffered_size",            0,                 INT64_MIN,        INT64_MAX,  JS,                RESTART, "StreamMaxBufferedSize", "their bytes") \
	O(store_dir,              STR,    "store_dir|storedir|jetstream.store_dir|jetstream.storedir|jetstream.store", "",                0,                4000,       FRONT | JS,        RULE, "StoreDir", "directory of JetStream") \
	O(js_sync_interval,       DUR,    "jetstream.sync_interval|jetstream.sync", 0,                 0,                INT64_MAX,  FRONT | JS,        NO,   "SyncInterval", "time between disk syncs; 0: before every acknowledgement") \
	O(js_cluster_size,        INT,    "",                                       0,                 0,                1024,        FRONT | JS | RAFT, LIVE, "Routes", "servers expected in a new meta group; 0: JetStream is not clustered") \
	O(js_extends,             BOOL,   "",                                       0,                 0,                1,           FRONT | JS, LIVE, "Routes", "it joins the meta group behind a leaf node link") \
	O(js_replaces,            BOOL,   "",                                       0,                 0,                1,          JS,                LIVE, "Routes", "it replaces a member of an existing meta group, and must not found a new one") \
	O(memory_limit,           SIZE,   "",                                       0,                 0,                INT64_MAX,  FRONT | JS | RAFT, LIVE, "JetStreamMaxMemory", "bytes that the container may use; 0: it has no limit") \
	O(js_elsewhere,           BOOL,   "",                                       0,                 0,                1,           FRONT, LIVE, "Routes", "other servers may have JetStream for its accounts") \
	O(js_extension_hint,      STR,    "jetstream.extension_hint",               "",                0,                255,         FRONT, NO, "JetStreamExtHint", "will_extend or no_extend") \
	O(js_unique_tag,          STR,    "jetstream.unique_tag",                   "",                0,                255,         FRONT | JS, NO, "JetStreamUniqueTag", "prefix of a tag in which replicas must differ") \
	O(js_max_catchup,         SIZE,   "jetstream.max_outstanding_catchup",      64 << 20,          1,                INT64_MAX,   JS, RESTART, "JetStreamMaxCatchup", "unacknowledged bytes of all catch-ups") \
	O(js_meta_compact,        INT,    "jetstream.meta_compact",                 0,                 0,                INT64_MAX,   JS, LIVE, "JetStreamMetaCompact", "entries between snapshots of the meta log") \
	O(js_meta_compact_size,   SIZE,   "jetstream.meta_compact_size",            0,                 0,                INT64_MAX,   JS, LIVE, "JetStreamMetaCompactSize", "likewise bytes") \
	O(js_meta_compact_sync,   BOOL,   "jetstream.meta_compact_sync",            0,                 0,                1,          0,                 LIVE, "JetStreamMetaCompactSync", "no effect: meta snapshots without a goroutine") \
	O(js_max_concurrent_io,   INT,    "jetstream.max_concurrent_io",            0,                 4,                8192,       0,                 NO,   "JetStreamConcurrentIOs", "no effect: goroutines that may wait for the disk") \
	O(cluster_name,           STR,    "cluster.name",                           "",                0,                255,        FRONT | JS,        RULE, "Routes", "name of the cluster") \
	O(cluster_host,           STR,    "cluster.host|cluster.net",               "0.0.0.0",         0,                255,        FRONT,             RULE, "Cluster", "listen address for routes") \
	O(cluster_port,           INT,    "cluster.port",                           0,                 -1,               65535,      FRONT,             RULE, "Cluster", "port for routes") \
	O(cluster_advertise,      STR,    "cluster.advertise|cluster.cluster_advertise", "",                0,                255,        FRONT,             RULE, "Routes", "host[:port] told to other servers") \
	O(cluster_no_advertise,   BOOL,   "cluster.no_advertise",                   0,                 0,                1,          FRONT,             RULE, "Routes", "tell clients of no other server") \
	O(cluster_user,           STR,    "cluster.authorization.user|cluster.authorization.username", "",                0,                255,        FRONT,             RULE, "Routes", "user of routes") \
	O(cluster_password,       STR,    "cluster.authorization.pass|cluster.authorization.password", "",                0,                255,        FRONT,             RULE, "Routes", "its password") \
	O(cluster_auth_timeout,   DUR,    "cluster.authorization.timeout",          2 * OPTION_NS_S,   INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "Routes", "time for a route to log in") \
	O(cluster_routes,         TAGS,   "cluster.routes",                         "",                0,                65535,      FRONT,             RULE, "Routes", "URLs that are dialled") \
	O(cluster_connect_retries, INT,    "cluster.connect_retries",                0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "Routes", "further attempts to reach a discovered server") \
	O(cluster_connect_backoff, BOOL,   "cluster.connect_backoff",                0,                 0,                1,          FRONT,             LIVE, "Routes", "double the pause between attempts") \
	O(cluster_pool_size,      INT,    "cluster.pool_size",                      3,                 INT64_MIN,        1024,       FRONT,             RULE, "Routes", "connections to each server; -1: no pool") \
	O(cluster_compression,    STR,    "cluster.compression",                    "accept",          0,                255,        FRONT,             RULE, "Routes", "of routes") \
	O(cluster_ping_interval,  DUR,    "cluster.ping_interval",                  0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "Routes", "time between pings on routes") \
	O(cluster_ping_max,       INT,    "cluster.ping_max",                       0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "Routes", "unanswered pings on a route") \
	O(cluster_accounts,       TAGS,   "cluster.accounts",                       "",                0,                65535,      FRONT,      RULE, "Routes", "accounts with routes of their own") \
	O(cluster_permissions,    STR,    "cluster.permissions|cluster.authorization.permissions", "",                0,                49152,      FRONT,      RULE, "Routes", "import and export, a line of JSON each") \
	O(cluster_write_deadline, DUR,    "cluster.write_deadline",                 0,                 INT64_MIN,        INT64_MAX,  FRONT,      LIVE, "Routes", "time for one write to a route") \
	O(cluster_write_timeout,  POLICY, "cluster.write_timeout",                  0,                 0,                2,          FRONT,      LIVE, "Routes", "what a missed deadline does to a route") \
	O(connect_error_reports,  INT,    "connect_error_reports",                  3600,              INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "ConnectErrorReports", "failed attempts to connect for each log line") \
	O(reconnect_error_reports, INT,    "reconnect_error_reports",                1,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "ReconnectErrorReports", "the same after a route was lost") \
	O(ws_host,                STR,    "websocket.host|websocket.net",           "0.0.0.0",         0,                255,        FRONT,             RULE, "Websocket", "WebSocket listen address") \
	O(ws_port,                INT,    "websocket.port",                         0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Websocket", "WebSocket port") \
	O(ws_advertise,           STR,    "websocket.advertise",                    "",                0,                255,        FRONT,             RULE, "Websocket", "host[:port] told to WebSocket clients") \
	O(ws_no_tls,              BOOL,   "websocket.no_tls",                       0,                 0,                1,          FRONT,             RULE, "Websocket", "WebSocket may run without TLS") \
	O(ws_same_origin,         BOOL,   "websocket.same_origin",                  0,                 0,                1,          FRONT,             RULE, "Websocket", "the Origin must match the request") \
	O(ws_allowed_origins,     TAGS,   "websocket.allowed_origins|websocket.allowed_origin|websocket.allow_origins|websocket.allow_origin|websocket.origins|websocket.origin", "",                0,                1048576,    FRONT,             RULE, "Websocket", "the Origin must be one of these") \
	O(ws_handshake_timeout,   DUR,    "websocket.handshake_timeout",            0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Websocket", "time for TLS and the upgrade") \
	O(ws_compression,         BOOL,   "websocket.compression|websocket.compress", 0,                 0,                1,          FRONT,             RULE, "Websocket", "offer permessage-deflate") \
	O(ws_user,                STR,    "websocket.authorization.user|websocket.authorization.username", "",                0,                65535,      FRONT,             RULE, "Websocket", "user of WebSocket clients") \
	O(ws_password,            STR,    "websocket.authorization.pass|websocket.authorization.password", "",                0,                65535,      FRONT,             RULE, "Websocket", "its password") \
	O(ws_token,               STR,    "websocket.authorization.token",          "",                0,                65535,      FRONT,             RULE, "Websocket", "token of WebSocket clients") \
	O(ws_auth_timeout,        DUR,    "websocket.authorization.timeout",        0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Websocket", "time to authenticate") \
	O(ws_no_auth_user,        STR,    "websocket.no_auth_user",                 "",                0,                65535,      FRONT,             RULE, "Websocket", "user of clients without credentials") \
	O(ws_jwt_cookie,          STR,    "websocket.jwt_cookie",                   "",                0,                4096,       FRONT,             RULE, "Websocket", "cookie with the JWT") \
	O(ws_user_cookie,         STR,    "websocket.user_cookie",                  "",                0,                4096,       FRONT,             RULE, "Websocket", "cookie with the user name") \
	O(ws_pass_cookie,         STR,    "websocket.pass_cookie",                  "",                0,                4096,       FRONT,             RULE, "Websocket", "cookie with the password") \
	O(ws_token_cookie,        STR,    "websocket.token_cookie",                 "",                0,                4096,       FRONT,             RULE, "Websocket", "cookie with the token") \
	O(ws_headers,             MAP,    "websocket.headers",                      "",                0,                65535,      FRONT,             RULE, "Websocket", "headers of the upgrade response") \
	O(ws_ping_interval,       DUR,    "websocket.ping_interval",                0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "Websocket", "time between pings over WebSocket") \
	O(mqtt_host,              STR,    "mqtt.host|mqtt.net",                     "0.0.0.0",         0,                255,        FRONT,             RULE, "MQTT", "MQTT listen address") \
	O(mqtt_port,              INT,    "mqtt.port",                              0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "MQTT", "MQTT port") \
	O(mqtt_user,              STR,    "mqtt.authorization.user|mqtt.authorization.username", "",                0,                65535,      FRONT,             RULE, "MQTT", "user of MQTT clients") \
	O(mqtt_password,          STR,    "mqtt.authorization.pass|mqtt.authorization.password", "",                0,                65535,      FRONT,             RULE, "MQTT", "its password") \
	O(mqtt_token,             STR,    "mqtt.authorization.token",               "",                0,                65535,      FRONT,             RULE, "MQTT", "token of MQTT clients") \
	O(mqtt_auth_timeout,      DUR,    "mqtt.authorization.timeout",             0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "MQTT", "time to authenticate") \
	O(mqtt_no_auth_user,      STR,    "mqtt.no_auth_user",                      "",                0,                65535,      FRONT,             RULE, "MQTT", "user of clients without credentials") \
	O(mqtt_js_domain,         STR,    "mqtt.js_domain",                         "",                0,                255,        FRONT,             RULE, "MQTT", "JetStream domain of MQTT state") \
	O(mqtt_js_api_timeout,    DUR,    "mqtt.js_api_timeout|mqtt.api_timeout",   0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "MQTT", "time for a JetStream request") \
	O(mqtt_reject_qos2,       BOOL,   "mqtt.reject_qos2_publish",               0,                 0,                1,          FRONT,             RULE, "MQTT", "refuse QoS 2 messages") \
	O(mqtt_downgrade_qos2,    BOOL,   "mqtt.downgrade_qos2_subscribe",          0,                 0,                1,          FRONT,             RULE, "MQTT", "grant at most QoS 1") \
	O(mqtt_ack_wait,          DUR,    "mqtt.ack_wait|mqtt.ackwait",             0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MQTT", "time before a redelivery") \
	O(mqtt_max_ack_pending,   INT,    "mqtt.max_ack_pending|mqtt.max_pending|mqtt.max_inflight", 0,                 0,                65535,      FRONT,             LIVE, "MQTT", "unacknowledged deliveries") \
	O(mqtt_stream_replicas,   INT,    "mqtt.stream_replicas",                   0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MQTT", "replicas of new MQTT streams") \
	O(mqtt_consumer_replicas, INT,    "mqtt.consumer_replicas",                 0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MQTT", "obsolete; draws a warning") \
	O(mqtt_consumer_memory_storage, BOOL,   "mqtt.consumer_memory_storage",           0,                 0,                1,          FRONT,             LIVE, "MQTT", "consumer state in memory") \
	O(mqtt_consumer_inactive_threshold, DUR,    "mqtt.consumer_inactive_threshold|mqtt.consumer_auto_cleanup", 0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MQTT", "time until an unused consumer is deleted") \
	O(pid_file,               STR,    "pid_file|pidfile",                       "",                0,                4095,       0,                 LIVE, "PidFile", "file for the process id")                           \
	O(ports_file_dir,         STR,    "ports_file_dir",                         "",                0,                4095,       0,                 LIVE, "PortsFileDir", "directory for the ports file")                 \
	O(prof_port,              INT,    "prof_port",                              0,                 INT64_MIN,        INT64_MAX,  0,                 NO,   "ProfPort", "no effect: port of Go's profiler") \
	O(prof_block_rate,        INT,    "prof_block_rate",                        0,                 INT64_MIN,        INT64_MAX,  0,                 LIVE, "ProfBlockRate", "no effect: rate of Go's block profile") \
	O(log_file,               STR,    "log_file|logfile",                       "",                0,                4095,       0,                 LIVE, "LogFile", "log to this file")                                  \
	O(log_size_limit,         INT,    "log_size_limit|logfile_size_limit",      0,                 INT64_MIN,        INT64_MAX,  0,                 NO,   "LogSizeLimit", "bytes before the log is rotated")              \
	O(log_max_num,            INT,    "log_max_num|logfile_max_num",            0,                 INT64_MIN,        INT64_MAX,  0,                 NO,   "LogMaxFiles", "log files kept")                                \
	O(syslog,                 BOOL,   "syslog",                                 0,                 0,                1,          0,                 LIVE, "Syslog", "log to the local syslog") \
	O(remote_syslog,          STR,    "remote_syslog",                          "",                0,                511,        0,                 LIVE, "RemoteSyslog", "log to the syslog at this URL") \
	O(allow_non_tls,          BOOL,   "allow_non_tls",                          0,                 0,                1,          FRONT,             NO,   "AllowNonTLS", "TLS is optional for clients")                   \
	O(write_deadline,         DUR,    "write_deadline",                         10 * OPTION_NS_S,  INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "WriteDeadline", "time for one write to a client")              \
	O(write_timeout,          POLICY, "write_timeout",                          0,                 0,                2,          FRONT,             NO,   "WriteTimeout", "what a missed write deadline does")            \
	O(max_closed_clients,     INT,    "max_closed_clients",                     10000,             INT64_MIN,        INT64_MAX,  FRONT,             NO,   "MaxClosedClients", "closed connections kept for /connz")       \
	O(lame_duck_duration,     DUR,    "lame_duck_duration",                     120 * OPTION_NS_S, 30 * OPTION_NS_S, INT64_MAX,  FRONT,             NO,   "LameDuckDuration", "time to close all clients in")             \
	O(lame_duck_grace_period, DUR,    "lame_duck_grace_period",                 10 * OPTION_NS_S,  0,                INT64_MAX,  FRONT,             NO,   "LameDuckGracePeriod", "time before the first is closed")       \
	O(max_traced_msg_len,     INT,    "max_traced_msg_len",                     0,                 INT64_MIN,        INT64_MAX,  FRONT,             LIVE, "MaxTracedMsgLen", "bytes of a traced payload")                 \
	O(default_sentinel,       STR,    "default_sentinel",                       "",                0,                1048576,    FRONT,             RULE, "DefaultSentinel", "user JWT of clients that send none") \
	O(trusted_keys,           TAGS,   "trusted|trusted_keys",                   "",                0,                65535,      FRONT | KEEPER,    NO,   "TrustedKeys", "keys that sign accounts") \
	O(operators,              TAGS,   "operator|operators|root|roots|root_operator|root_operators", "",                0,                1048576,    FRONT | KEEPER,    RULE, "TrustedOperators", "operator JWTs") \
	O(resolver,               INT,    "resolver|account_resolver|accounts_resolver", 0,                 0,                4,          FRONT | KEEPER,    RULE, "AccountResolver", "source of account JWTs: enum options_resolver") \
	O(resolver_url,           STR,    "",                                       "",                0,                OPTIONS_URL_MAX, FRONT,             RULE, "AccountResolver", "of the URL resolver") \
	O(resolver_ca,            STR,    "resolver_tls",                           "",                0,                33554432,   LOOKUP,            RULE, "AccountResolver", "its authorities, in PEM") \
	O(resolver_cert,          STR,    "",                                       "",                0,                33554432,   KEEPER | LOOKUP,   RULE, "AccountResolver", "its client certificate, in PEM") \
	O(resolver_dir,           STR,    "",                                       "",                0,                4000,       0,                 RULE, "AccountResolver", "directory of account JWTs") \
	O(resolver_limit,         INT,    "",                                       0,                 0,                INT64_MAX,  FRONT,             RULE, "AccountResolver", "JWTs in it") \
	O(resolver_ttl,           DUR,    "",                                       0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "AccountResolver", "time that a cache keeps an unused JWT") \
	O(resolver_interval,      DUR,    "",                                       0,                 INT64_MIN,        INT64_MAX,  FRONT,             RULE, "AccountResolver", "time between comparisons with other servers") \
	O(resolver_timeout,       DUR,    "",                                       1900000000,        INT64_MIN,        INT64_MAX,  FRONT,             RULE, "AccountResolver", "time to fetch a JWT") \
	O(resolver_allow_delete,  BOOL,   "",                                       0,                 0,                1,          FRONT | KEEPER,    RULE, "AccountResolver", "operators may delete accounts") \
	O(resolver_hard_delete,   BOOL,   "",                                       0,                 0,                1,          FRONT | KEEPER,    RULE, "AccountResolver", "keep no record of a deletion") \
	O(resolver_preload,       MAP,    "resolver_preload",                       "",                0,                33554432,   FRONT,             RULE, "AccountResolver", "account JWTs by key") \
	O(pinned_accounts,        TAGS,   "resolver_pinned_accounts",               "",                0,                1048576,    FRONT,             RULE, "AccountResolver", "the only accounts that may connect") \
	O(callout_issuer,         STR,    "",                                       "",                0,                255,        FRONT,             NO,   "AuthCallout", "key that signs auth callout responses") \
	O(callout_account,        STR,    "",                                       "$G",              0,                255,        FRONT,             NO,   "AuthCallout", "account of the auth callout") \
	O(callout_xkey,           STR,    "",                                       "",                0,                255,        FRONT,             NO,   "AuthCallout", "key for which its requests are encrypted") \
	O(callout_users,          TAGS,   "",                                       "",                0,                1048576,    FRONT,             NO,   "AuthCallout", "users that bypass it") \
	O(callout_allowed,        TAGS,   "",                                       "",                0,                1048576,    FRONT,             NO,   "AuthCallout", "accounts whose configured users it decides on") \
	O(server_seed,            STR,    "",                                       "",                0,                255,        FRONT,             RULE, "AuthCallout", "private part of the server id") \
	O(xkey_seed,              STR,    "",                                       "",                0,                255,        FRONT,             RULE, "AuthCallout", "private part of the server xkey") \
	O(server_tags,            TAGS,   "server_tags",                            "",                0,                65535,      FRONT,             LIVE, "Tags", "tags of this server")                                  \
	O(server_metadata,        MAP,    "server_metadata",                        "",                0,                65535,      FRONT,             LIVE, "Metadata", "metadata of this server")                          \
	O(feature_flags,          MAP,    "feature_flags",                          "",                0,                65535,      0,                 RULE, "FeatureFlags", "the flags as written; the next four follow from it") \
	O(js_ack_fc_v2,           BOOL,   "",                                       0,                 0,                1,          FRONT | JS,        RULE, "FeatureFlags", "acknowledgement subjects name domain and account") \
	O(js_api_reply_v2,        BOOL,   "",                                       0,                 0,                1,          FRONT | JS,        RULE, "FeatureFlags", "likewise the reply subjects of API requests") \
	O(js_raft_delete_range,   BOOL,   "",                                       1,                 0,                1,          FRONT | JS,        RULE, "FeatureFlags", "replicate deletions as ranges") \
	O(js_snapshot_sources,    BOOL,   "",                                       0,                 0,                1,          FRONT | JS,        RULE, "FeatureFlags", "replicate the state of sources") \
	O(ocsp,                   INT,    "ocsp",                                   0,                 0,                4,          FRONT,             RULE, "OCSPConfig", "stapling: enum options_staple") \
	O(ocsp_url,               STR,    "",                                       "",                0,                OPTIONS_URL_MAX, FRONT,             RULE, "OCSPConfig", "responder for staples") \
	O(ocsp_skew,              DUR,    "",                                       30 * OPTION_NS_S,  0,                300 * OPTION_NS_S, FRONT,             RULE, "OCSPConfig", "tolerance for its clock") \
	O(ocsp_cache,             BOOL,   "ocsp_cache",                             1,                 0,                1,          FRONT,             LIVE, "OCSPCacheConfig", "keep answers about clients") \
	O(tls_keys,               STR,    "",                                       "",                0,                33554432,   KEEPER,            RULE, "TLSKeys", "the private keys of all tls blocks, in PEM") \
	O(ocsp_store,             STR,    "",                                       "_rc_",            0,                4000,       0,                 LIVE, "OCSPCacheConfig", "directory of the cached answers") \
	O(ocsp_save_interval,     DUR,    "",                                       300 * OPTION_NS_S, OPTION_NS_S,      INT64_MAX,  KEEPER,            LIVE, "OCSPCacheConfig", "time between saves of them") \
	O(ocsp_preserve_revoked,  BOOL,   "",                                       0,                 0,                1,          FRONT,             LIVE, "OCSPCacheConfig", "keep revocations beyond their time") \
	O(front_threads,          INT,    "natsd.front_threads",                    0,                 0,                128,        FRONT,             NO,   "natsd.front_threads", "worker threads of natsd-front")         \
	O(processors,             INT,    "",                                       1,                 1,                INT32_MAX,  FRONT | JS,        NO,   "natsd.processors", "usable at the start, by affinity and quota") \
	O(gather,                 BOOL,   "natsd.gather",                           1,                 0,                1,          FRONT,             NO,   "natsd.gather", "workers share a thread while one is enough")      \
	O(busy_poll,              BOOL,   "natsd.busy_poll",                        1,                 0,                1,          FRONT | JS | RAFT, LIVE, "natsd.busy_poll", "threads poll briefly before they sleep, while that pays") \
	O(can_poll,               BOOL,   "",                                       0,                 0,                1,          FRONT | JS | RAFT, FOUND, "natsd.can_poll", "the processors and the CPU quota leave room for polling") \
	O(log_min,                LEVEL,  "natsd.log_min",                          LOG_LVL_INFO,      LOG_LVL_INFO,     LOG_LVL_ERROR, FRONT | JS | RAFT, LIVE, "natsd.log_min", "least level that is logged")                   \
	O(ring_bytes,             SIZE,   "natsd.ring_bytes",                       67108864,          65536,            1073741824, FRONT | JS | RAFT, NO,   "natsd.ring_bytes", "bytes of a ring between two programs")                \
	O(js_threads,             INT,    "natsd.js_threads",                       0,                 0,                8,          JS,                RESTART, "natsd.js_threads", "threads that own streams; at most 1 in a cluster") \
	O(js_parallel_work,       INT,    "natsd.js_parallel_work",                 128,               0,                INT32_MAX,  JS,                RESTART, "natsd.js_parallel_work", "least work for which those threads are woken") \
	O(js_slice_steps,         INT,    "natsd.js_slice_steps",                   0,                 0,                1000000,    JS,                RESTART, "natsd.js_slice_steps", "work of natsd-js between pauses; 0: 10000") \
	O(raft_compact_count,     INT,    "natsd.raft_compact.count",               0,                 0,                INT64_MAX,  JS,                LIVE, "natsd.raft_compact", "entries that a replicated log may hold") \
	O(raft_compact_size,      SIZE,   "natsd.raft_compact.size",                0,                 0,                INT64_MAX,  JS,                LIVE, "natsd.raft_compact", "bytes that a replicated log may hold") \
	O(raft_compact_age,       DUR,    "natsd.raft_compact.age",                 0,                 0,                INT64_MAX,  JS,                LIVE, "natsd.raft_compact", "time for which it keeps an entry") \
	O(subject_cache,          SIZE,   "natsd.subject_cache",                    268435456,         1048576,          INT64_MAX,  JS,                RESTART, "natsd.subject_cache", "bytes of subjects kept in memory") \
	O(write_cache,            SIZE,   "natsd.write_cache",                      67108864,          0,                INT64_MAX,  JS,                RESTART, "natsd.write_cache", "bytes of recent writes kept in memory") \
	O(write_cache_age,        DUR,    "natsd.write_cache_age",                  2 * OPTION_NS_S,   0,                INT64_MAX,  JS,                RESTART, "natsd.write_cache_age", "time for which recent writes stay in memory") \
	O(is_plan,                BOOL,   "",                                       0,                 0,                1,          FRONT | JS,        LIVE, "Plan", "these options are only tried, for reload-plan") \
	O(plan_counts_memory,     BOOL,   "",                                       0,                 0,                1,          JS,                LIVE, "Plan", "the supervisor knows IMPACT_MEMORY_STREAMS, unlike that of 1.1.0") \
	O(js_key_file,            STR,    "natsd.key_file",                         "",                0,                4000,       0,                 LIVE, "natsd.key_file", "holds jetstream.key") \
	O(js_prev_key_file,       STR,    "natsd.prev_key_file",                    "",                0,                4000,       0,                 LIVE, "natsd.prev_key_file", "holds jetstream.prev_key") \
	O(api_forward_timeout,    DUR,    "natsd.api_forward_timeout",              0,                 0,                3600 * OPTION_NS_S, FRONT,    LIVE, "natsd.api_forward_timeout", "after which an unanswered JetStream request fails") \
	O(unix_path,              STR,    "natsd.unix_socket.path",                 "",                0,                4095,       FRONT,             NO,   "natsd.unix_socket.path", "Unix-domain socket for clients") \
	O(unix_mode,              STR,    "natsd.unix_socket.mode",                 "0600",            0,                4,          0,                 NO,   "natsd.unix_socket.mode", "its permissions, in octal") \
	O(unix_owner,             INT,    "natsd.unix_socket.owner",                -1,                0,                UINT32_MAX - 1, 0,             NO,   "natsd.unix_socket.owner", "its owner") \
	O(unix_group,             INT,    "natsd.unix_socket.group",                -1,                0,                UINT32_MAX - 1, 0,             NO,   "natsd.unix_socket.group", "its group") \
	O(unix_users,             MAP,    "natsd.unix_socket.users",                "",                0,                65535,      FRONT,             RULE, "natsd.unix_socket.users", "the user of each uid") \
	O(tls_watch,              DUR,    "natsd.tls_watch",                        0,                 OPTION_NS_S / 100, 86400 * OPTION_NS_S, 0,       LIVE, "natsd.tls_watch", "time between looks at the TLS files") \
	O(upgrade_front,          BOOL,   "natsd.upgrade_front",                    1,                 0,                1,          0,                 LIVE, "natsd.upgrade_front", "an upgrade replaces natsd-front if that closes no connection") \
	O(tls_expiries,           STR,    "",                                       "",                0,                1048576,    FRONT,             RULE, "TLSExpiries", "when the certificates expire (tls_expiry.h)") \
	O(rate_limits,            TAGS,   "natsd.rate_limits",                      "",                0,                16777216,   FRONT,             LIVE, "natsd.rate_limits", "messages and bytes a second of users and accounts") \
	O(leaf_reauth,            BOOL,   "natsd.leaf_reauth",                      0,                 0,                1,          FRONT,             LIVE, "natsd.leaf_reauth", "a reload closes leaf nodes whose user has changed") \
	O(gateway_backoff,        BOOL,   "natsd.gateway_backoff",                  0,                 0,                1,          FRONT,             LIVE, "natsd.gateway_backoff", "dial lost gateways after growing delays") \
	O(gateway_backoff_initial, DUR,    "",                                       OPTION_NS_S,       1000000,          86400 * OPTION_NS_S, FRONT,             LIVE, "natsd.gateway_backoff", "the first delay") \
	O(gateway_backoff_max,    DUR,    "",                                       60 * OPTION_NS_S,  1000000,          86400 * OPTION_NS_S, FRONT,             LIVE, "natsd.gateway_backoff", "the longest delay") \
	O(gateway_backoff_jitter, INT,    "",                                       25,                0,                100,        FRONT,             LIVE, "natsd.gateway_backoff", "percent by which a delay varies") \
	O(mqtt5,                  BOOL,   "natsd.mqtt5",                            1,                 0,                1,          FRONT,             LIVE, "natsd.mqtt5", "accept MQTT 5.0 clients") \
	O(mqtt_isolation,         BOOL,   "natsd.mqtt_isolation",                   1,                 0,                1,          FRONT,             LIVE, "natsd.mqtt_isolation", "keep MQTT sessions from other users") \
	O(mqtt_flapper,           BOOL,   "natsd.mqtt_flapper",                     0,                 0,                1,          FRONT,             LIVE, "natsd.mqtt_flapper", "delay MQTT clients that keep reconnecting") \
	O(events,                 BOOL,   "natsd.events",                           0,                 0,                1,          FRONT | JS,        LIVE, "natsd.events", "publish advisories that nats-server lacks") \
	O(slow_consumer_event,    INT,    "natsd.slow_consumer_event",              0,                 0,                1000000000, FRONT,             LIVE, "natsd.slow_consumer_event", "slow consumers of an account a minute that make an event")

#define OPTION_LISTEN_LIST(L) \
	L("listen", host,      port,      "client listen address and port") \
	L("http",   http_host, http_port, "monitoring listen address and port") \
	L("https",  http_host, https_port, "the same with TLS")

/* Blocks and what may stand in them; read by parts of the supervisor of their own. */
#define OPTION_BLOCK_LIST(B) \
	B("authorization", "user|username|pass|password|token|timeout|users|default_permissions|" \
	    "default_permission|permissions|proxy_required|auth_callout|auth_hook") \
	B("auth_callout", "issuer|account|acc|auth_users|users|xkey|key|allowed_accounts") \
	B("users", "user|username|pass|password|nkey|permissions|permission|authorization|" \
	    "allowed_connection_types|connection_types|clients|proxy_required") \
	B("proxies", "trusted|key|public_key") \
	B("permissions", "publish|pub|import|subscribe|sub|export|allow|deny|allow_responses|" \
	    "publish_allow_responses") \
	B("allow_responses", "max|max_msgs|max_messages|max_responses|expires|expiration|ttl") \
	B("accounts", "nkey|users|default_permissions|limits|mappings|maps|msg_trace|trace_dest|" \
	    "exports|imports") \
	B("exports", "stream|service|accounts|account_token_position|response|response_type|" \
	    "threshold|response_threshold|response_max_time|response_time|latency|allow_trace") \
	B("imports", "stream|service|prefix|to|share|allow_trace") \
	B("limits", "max_connections|max_conn|max_subscriptions|max_subs|max_payload|max_pay|" \
	    "max_leafnodes|max_leafs") \
	B("rate_limits", "user|account|msgs|bytes|burst") \
	B("msg_trace", "dest|sampling") \
	B("mappings", "destination|dest|weight|cluster") \
	B("websocket", "listen|tls|authorization|authentication") \
	B("ws", "") \
	B("mqtt", "listen|tls|authorization|authentication") \
	B("gateway", "listen|tls|gateways") \
	B("leafnodes", "listen|tls|remotes|authorization.users") \
	B("remotes", "tls|proxy.tls|jetstream_cluster_migrate|js_cluster_migrate") \
	B("leaf", "") \
	B("maps", "") \
	B("tls", "cert_file|key_file|ca_file|certs|certificates|verify|verify_and_map|insecure|timeout|" \
	    "cipher_suites|allow_insecure_cipher_suites|curve_preferences|min_version|pinned_certs|" \
	    "handshake_first|first|immediate|connection_rate_limit|ocsp_peer")
/* clang-format on */

#endif
