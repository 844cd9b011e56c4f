#include "config.h"

#include "tests/unit/natsd-front/image_sample.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/jwt/jwt.h"
#include "common/options/access.h"
#include "common/options/tls_options.h"
#include "common/text/base64.h"
#include "natsd-front/gateway/gateway.h"
#include "natsd-front/link/compression.h"

#define NKEY "UBO2MQV67TQTVIRV3XFTEZOACM4WLOCMCDMAWN5QVN5PI2N6JHTVDRON"
#define CERTIFICATE "MIHgMIGToAMCAQICAQEwBQYDK2VwMBAxDjAMBgNVBAMMBWFsaWNlMB4XDTI2MTIzMDA0MDYxNloXDTI3MDEyOTA0MDYxNlowEDEOMAwGA1UEAwwFYWxpY2Uw" \
	"KjAFBgMrZXADIQBVnLUrBT0o9ldHHoeCTtoMdMXm2awlJCIUMWl15v8YqaMSMBAwDgYDVR0RBAcwBYEDYUBiMAUGAytlcANBAPuLtgHgyLLDC0HyUD3nfkc8" \
	"3p-sRpM-ZAA6OEBfQEJwN7xW_qF0QvsHXWLit4ZSyCfEkJqi-MWdDOMRw91zWAw"
#define SECRET(letter) STR(letter "123456789abcdef0123456789abcdef")
#define ACK "$JS.ACK.$MQTT_msgs.c.1."
#define LINK_LOGIN "{\"gateway\":\"B\"}"
#define OUTLET_LIFE 9

static const uint8_t issuer_seed[NKEY_KEY_BYTES] = { 1 };

static void
issuer_key(char text[NKEY_PUBLIC_TEXT])
{
	uint8_t key[NKEY_KEY_BYTES];

	ck_assert_int_eq(nkey_public(issuer_seed, key), 0);
	nkey_encode(text, NKEY_ACCOUNT, key);
}

/* ---- the options ---- */

static void
set(char **option, const char *text)
{
	free(*option);
	ck_assert_ptr_nonnull(*option = strdup(text));
}

/* Alice may answer requests, and has a rate limit.  Other users come from an auth callout. */
static void
add_access(struct options *o)
{
	struct access_permissions *p = access_add_permissions(o->access, NULL);
	struct access_user *u = access_add_user(o->access, NULL);
	char issuer[NKEY_PUBLIC_TEXT];

	ck_assert(p != NULL && u != NULL && access_add_proxy(o->access, STR(NKEY), NULL) == 0);
	ck_assert(access_str(o->access, &u->name, STR("alice"), NULL) == 0 && access_str(o->access, &u->password, STR("pw"), NULL) == 0);
	p->responses = o->access->has_users = o->access->has_proxies = true;
	p->responses_max = p->responses_ttl_ns = -1;
	u->permissions = p;
	issuer_key(issuer);
	set(&o->callout_issuer, issuer);
	set(&o->callout_users, "alice\n");
	set(&o->rate_limits, "1\t10\t1000\t1000000000\t$G\n");
}

static void
add_remotes(struct options *o)
{
	struct leaf_remote *r = arena_get(&o->leaf.arena, 2 * sizeof(*r));

	ck_assert_ptr_nonnull(r);
	r[0] = r[1] = (struct leaf_remote){ .urls = STR("nats://127.0.0.1:1\n"), .account = STR("$G"), .compression = STR("off") };
	r[1].urls = STR("tls://127.0.0.1:1\ntls://127.0.0.1:2\n");
	ck_assert((r[1].tls = tls_options_new(NULL)) != NULL && (o->leaf.default_tls = tls_options_new(NULL)) != NULL);
	r[1].tls->insecure = o->leaf.given = true;
	o->leaf.remotes = r;
	o->leaf.nremotes = 2;
}

void
sample_options(struct options *o)
{
	add_access(o);
	add_remotes(o);
	o->cluster_port = o->gateway_port = o->leaf_port = o->mqtt_port = 1;
	set(&o->cluster_routes, "nats://u:p@127.0.0.1:1\n");
	set(&o->gateway_host, "127.0.0.1");
}

/* ---- the records ---- */

/* clang-format off */
#define PUT(NAME, name, ...) (s->records[s->n++] = (struct image_record){ IMAGE_##NAME, .name = { __VA_ARGS__ } })
#define IN_MS(ms) mono_add_ms(s->now, ms)

static void
put_server(struct sample *s)
{
	PUT(SERVER, server, .workers = SAMPLE_WORKERS, .last_stamp = 7, .last_heard = 8, .last_event = 9, .pinned_account_fails = 10);
	PUT(COUNTER, counter, .worker = 1, .account = ACCOUNT_GLOBAL, .name = STR("in_msgs"), .value = 5);
	PUT(RATE, rate, .of_account = true, .name = STR("$G"), .msgs_paid_off = IN_MS(1), .bytes_paid_off = IN_MS(2), .held_us = 3);
	PUT(CLUSTER, cluster, .name = STR("c"), .is_generated = true, .dedicated = STR("$SYS\n"));
	PUT(TARGET, target, .number = 1, .address = STR("127.0.0.1:1"), .user = STR("u"), .server_id = STR("y"), .is_configured = true,
	    .gossip = 1, .addresses = 2);
	PUT(NEIGHBOUR, neighbour, .name = STR("B"), .discovered = STR("nats://127.0.0.1:1\n"), .rtt_ns = 1, .was_connected = true);
}

static struct image_conn *
put_conn(struct sample *s, enum image_kind kind, uint8_t listener)
{
	PUT(CONN, conn, .kind = (uint8_t)kind, .listener = listener, .cid = ++s->conns, .address = STR("\x7f\0\0\1"), .port = 1234,
	    .started = IN_MS(-4), .active_in = IN_MS(-3), .rtt_from = IN_MS(-2), .ping_at = IN_MS(100000), .start_wall_ns = 1,
	    .last_wall_ns = 2, .rtt_ns = 3, .pings_out = 1, .in_msgs = 4, .in_bytes = 5, .out_msgs = 6, .out_bytes = 7, .stalls = 8);
	return (&s->records[s->n - 1].conn);
}

static void
put_tls(struct sample *s)
{
	PUT(TLS, tls, .suite = 0x1301, .fragment_max = 512, .read_secret = SECRET("r"), .write_secret = SECRET("w"), .read_number = 3,
	    .write_number = 4, .partial = STR("\x17\3\3"));
}

static void
put_alice(struct sample *s)
{
	PUT(LOGIN, login, .state = IMAGE_LOGIN_PASSED, .account = ACCOUNT_GLOBAL, .user = STR("alice"), .pass = STR("pw"));
}

/* ---- links ---- */

static struct image_link *
put_link(struct sample *s)
{
	PUT(LINK, link, .name = STR("n"), .headers = true, .traces = true, .outlet_slot = 100 + s->conns, .outlet_life = OUTLET_LIFE,
	    .pinged = 1, .pings = STR("\2\0\0\0\0\0\0\0"));
	return (&s->records[s->n - 1].link);
}

static void
put_routes(struct sample *s)
{
	(void)put_conn(s, IMAGE_KIND_ROUTE, LISTENER_ROUTE);
	(void)put_link(s);
	PUT(ROUTE, route, .connect = STR(LINK_LOGIN), .first_worker = 1, .info = STR("{\"server_id\":\"x\",\"server_name\":\"n\","
	    "\"leafnode_urls\":[\"\"],\"ln\":true,\"lnoc\":true,\"lnocu\":true,\"route_pool_size\":0,\"route_pool_idx\":0}"));
	PUT(REMOTE_SUB, remote_sub, .origin = STR("far"), .key = STR("$G l q"), .weight = 2);
	(void)put_conn(s, IMAGE_KIND_ROUTE, IMAGE_DIALLED);
	PUT(OUTPUT, output, STR(".."));
	PUT(S2, s2, .level = 1, .packed = 2, .stands_for = 6, .has_begun = true, .decoded = STR("PING\r\n"), .undecoded = STR("\1\7"));
	(void)put_link(s);
	PUT(ROUTE, route, .target = 1, .compression = COMPRESSION_FAST, .info = STR("{\"server_id\":\"y\",\"server_name\":\"m\","
	    "\"leafnode_urls\":[\"\"],\"ln\":false,\"lnoc\":false,\"lnocu\":false,\"route_pool_size\":0,\"route_pool_idx\":0}"));
}

static void
put_gateways(struct sample *s)
{
	(void)put_conn(s, IMAGE_KIND_GATEWAY, LISTENER_GATEWAY);
	(void)put_link(s);
	PUT(GATEWAY, gateway, .cluster = STR("B"), .connect = STR(LINK_LOGIN), .server_id = STR("b"), .is_registered = true);
	PUT(MODE, mode, .account = STR("$G"), .mode = MODE_INTEREST_ONLY, .is_declined = true);
	(void)put_conn(s, IMAGE_KIND_GATEWAY, IMAGE_DIALLED);
	(void)put_link(s);
	PUT(GATEWAY, gateway, .cluster = STR("B"), .address = STR("127.0.0.1:1"), .server_id = STR("b"), .is_registered = true,
	    .is_optimistic = true);
}

/* As ticket_begin names it. */
static struct str
zone_of(const char *peer, char zone[NAME_HASH_CHARS + 1])
{
	char name[64];

	ck_assert_int_gt(snprintf(name, sizeof(name), "%s %s", peer, name_hash(STR("$G"), zone).p), 0);
	return (name_hash(str_of(name), zone));
}

static void
put_dialled_leaf(struct sample *s)
{
	static const char redeemed[(1 << 18) / 8] = { 1 };
	static char zone[NAME_HASH_CHARS + 1];
	struct image_link *link;

	(void)put_conn(s, IMAGE_KIND_LEAF, IMAGE_DIALLED);
	PUT(OUTPUT, output, STR("PING\r\n"));
	put_tls(s);
	PUT(TLS_DIAL, tls_dial, .name = STR("127.0.0.1"), .ticket_head = 4, .ticket_left = 100);
	PUT(S2, s2, .level = 1);
	link = put_link(s);
	link->cluster = STR("far");
	link->stop = STR("abcdefgh");
	link->zone = zone_of("far", zone);
	PUT(REMOTE, remote, .index = 1, .url_index = 1, .turn = 3, .address = STR("127.0.0.1:2"), .discovered = STR("127.0.0.1:3\n"),
	    .tls_required = true);
	PUT(LEAF, leaf, .account = ACCOUNT_GLOBAL, .statement = STR("{\"export\":{\"deny\":[\"denied\"]}}"), .name = STR("n"),
	    .domain = STR("d"), .remote_account = STR("R"), .loop_subject = STR("$LDS.x"), .compression = COMPRESSION_FAST,
	    .max_payload = 1000, .takes_large = true, .largest_sent = 500, .next_ticket = 9, .redeemed_end = 8,
	    .redeemed = { redeemed, sizeof(redeemed) });
	PUT(TICKET_NOTES, ticket_notes, .first = 70, .bytes = STR("noted"));
	PUT(TICKET_KEY, ticket_key, .key = SECRET("k"), .end = 9, .until = IN_MS(29000));
}

/* It is served by the second worker. */
static uint32_t
put_accepted_leaf(struct sample *s)
{
	static char zone[NAME_HASH_CHARS + 1];

	put_conn(s, IMAGE_KIND_LEAF, LISTENER_LEAF)->worker = 1;
	put_link(s)->zone = zone_of("n", zone);
	put_alice(s);
	PUT(LEAF, leaf, .account = ACCOUNT_GLOBAL, .statement = STR("{\"server_id\":\"L\",\"name\":\"n\",\"headers\":true,\"protocol\":3}"), .name = STR("n"),
	    .loop_subject = STR("$LDS.x"));
	return (100 + s->conns);
}

/* ---- MQTT ---- */

/* With this key, both client IDs are at home on the second worker. */
static void
put_sessions(struct sample *s)
{
	PUT(MQTT, mqtt, STR("the home key: 09"));
	PUT(MQTT_REQUEST, mqtt_request, .worker = 1, .account = ACCOUNT_GLOBAL, .subject = STR("stored"), .reply = STR("reply"),
	    .headers = STR("NATS/1.0\r\na: b\r\n\r\n"), .payload = STR("p"));
	PUT(MQTT_TENANT, mqtt_tenant, .worker = 1, .account = ACCOUNT_GLOBAL);
	PUT(MQTT_SESSION, mqtt_session, .client_id = STR("d"), .seq = 1, .owner = 2, .issued = 3, .expiry_s = 60, .amendments = 4,
	    .ledger_token = 5, .taken_over = IN_MS(-1), .last_id = 7, .amendable = true, .dirty = true, .will_stored = true,
	    .backlog_stored = true, .has_releases = true, .ledger_exists = true, .ledger_dirty = true, .ledger_seq = 12);
	PUT(MQTT_FILTER, mqtt_filter, .key = STR("t.>"), .options = 2, .identifier = 6, .is_started = true);
	PUT(MQTT_CONSUMER, mqtt_consumer, .filter = STR("t.>"), .part = 1, .name = STR("c"), .deliver_subject = STR("$MQTT.sub.c"),
	    .ack_wait_ns = NS_PER_S, .max_ack_pending = 8);
	PUT(MQTT_BACKLOG, mqtt_backlog, .filter = STR("t.>"), .part = 1, .next = 5, .last = 9);
	PUT(MQTT_LIVE, mqtt_live, 5);
	PUT(MQTT_FLIGHT, mqtt_flight, .filter = STR("t.>"), .part = 1, .queue = IMAGE_MQTT_SENT, .qos = 2, .id = 7, .seq = 2,
	    .ack_subject = STR(ACK "2.2.0.0"), .release_subject = STR(ACK "4.4.0.0"), .refetched = IN_MS(-3), .sent_at = IN_MS(-2),
	    .renewed = IN_MS(-1), .is_listed = true, .is_stored = true, .released = true, .confirming = true, .release_sent = true,
	    .restored = true);
	PUT(MQTT_FLIGHT, mqtt_flight, .filter = STR("t.>"), .queue = IMAGE_MQTT_WAITING, .qos = 1, .seq = 3, .is_retained = true,
	    .is_stored = true, .packet = STR("\x32\7\0\1t\0\0\0x"), .expires_ms = 10);
	PUT(MQTT_SESSION, mqtt_session, .client_id = STR("absent"), .seq = 2, .left_ms = 1, .expiry_s = UINT32_MAX);
	PUT(MQTT_WILL, mqtt_will, .flags = 2, .topic = STR("will"), .properties = STR("\1\1"), .payload = STR("w"),
	    .subject = STR("mapped"), .user = STR("alice"));
}

static void
put_device(struct sample *s)
{
	put_conn(s, IMAGE_KIND_MQTT, LISTENER_MQTT)->worker = 1;
	PUT(MQTT_DEVICE, mqtt_device, .client_id = STR("d"), .keep_alive_s = 60, .receive_max = 1, .packet_max = 100, .v5 = true,
	    .is_traced = true, .peer_has_closed = true, .is_fetching = true, .deferred = STR("\x30\5\0\1t\0l"));
	PUT(MQTT_ALIAS, mqtt_alias, .number = 2, .topic = STR("t"));
	PUT(MQTT_STAGED, mqtt_staged, 9);
	put_alice(s);
}

/* ---- clients ---- */

static void
put_secure_client(struct sample *s)
{
	static uint8_t der[sizeof(CERTIFICATE)];
	struct str shown = { (const char *)der, (size_t)base64_decode_url(STR(CERTIFICATE), der, sizeof(der)) };
	struct image_conn *c = put_conn(s, IMAGE_KIND_CLIENT, LISTENER_CLIENT);

	c->proxied_address = STR("\12\0\0\1");
	c->proxied_port = 4321;
	PUT(BODY, body, STR("..hello\r\n"));
	PUT(SHARE, share, .body = 0, .at = 0, .n = 2);
	PUT(BODY, body, STR("..again\r\n"));
	PUT(SHARE, share, .body = 1, .at = 2, .n = 7);
	PUT(TLS, tls, .suite = 0x1303, .fragment_max = 1024, .read_secret = SECRET("r"), .write_secret = SECRET("w"), .update_bytes = 2,
	    .owes_update = true, .is_first = true, .peer_has_ended = true, .unsent = STR(".."), .unsent_plain = 1, .key_wear = 100);
	PUT(CERTS, certs, .shown = shown, .issuers = shown, .anchor = SECRET("a"), .expires_s = 1700000000);
	PUT(CLIENT, client, .verbose = true, .pedantic = true, .echo = true, .headers = true, .no_responders = true, .tls_required = true,
	    .has_connected = true, .has_pinged = true, .was_pinged = true, .is_labelled = true, .is_traced = true, .protocol = 1,
	    .name = STR("name"), .lang = STR("c"), .version = STR("1"), .label = STR("label"), .subs_made = 3);
	put_alice(s);
	PUT(THROTTLE, throttle, .held_ns = 1, .is_charged = true, .peer_has_closed = true);
	PUT(SUB, sub, .sid = STR("1"), .subject = STR("a"), .queue = STR("q"), .number = 2, .delivered = 1, .max = 3);
	PUT(GRANT, grant, .reply = STR("r"), .since = IN_MS(-1), .answers = 1);
	PUT(INPUT, input, .verb = STR("pub "), .rest = STR("a 3\r\nx"), .line_is_checked = true);
}

/* Its login came from the auth callout.  It is within a compressed message, and within a ping. */
static void
put_websocket_client(struct sample *s)
{
	char issuer[NKEY_PUBLIC_TEXT], claims[256];

	issuer_key(issuer);
	ck_assert_int_gt(snprintf(claims, sizeof(claims), "{\"iss\":\"%s\",\"sub\":\"" NKEY "\",\"aud\":\"$G\","
	    "\"nats\":{\"type\":\"user\",\"version\":2,\"subs\":-1,\"payload\":-1}}", issuer), 0);
	ck_assert_int_eq(jwt_encode(&s->token, str_of(claims), issuer_seed), 0);
	(void)put_conn(s, IMAGE_KIND_CLIENT, LISTENER_WEBSOCKET);
	PUT(OUTPUT, output, STR("\x82\1x"));
	PUT(WS, ws, .deflate = true, .unmasked = true, .small_frames = true, .framed = 3, .pongs = STR("\x8a\0"),
	    .forwarded_for = STR("10.0.0.1"), .jwt_cookie = STR("j"), .user_cookie = STR("u"), .pass_cookie = STR("p"), .token_cookie = STR("t"));
	PUT(CLIENT, client, .has_connected = true);
	PUT(LOGIN, login, .state = IMAGE_LOGIN_PASSED, .account = ACCOUNT_GLOBAL, .nonce = STR("nonce"), .proxy = STR(NKEY),
	    .user = STR("user"), .pass = STR("pass"), .token = STR("token"), .nkey = STR("nkey"), .sig = STR("sig"),
	    .proxy_sig = STR("proxy_sig"), .name = STR("name"), .lang = STR("lang"), .version = STR("version"),
	    .named_account = STR("named"), .new_account = true, .protocol = 1, .admitted_jwt = buf_str(&s->token),
	    .callout_account = ACCOUNT_GLOBAL);
	PUT(INPUT, input, .verb = STR("pi"));
	PUT(WS_INPUT, ws_input, .in_message = true, .inflates = true, .head = STR("\x89\2"), .control = STR("p"), .done = 1,
	    .deflated = STR("\0\6\0\xf9\xffPI"), .announced = 7, .inflated = 2, .frames = STR("q"));
}

/* The decision on its login is open.  Afterwards only the admitted JWT is kept. */
static void
put_closing_client(struct sample *s)
{
	(void)put_conn(s, IMAGE_KIND_CLIENT, LISTENER_WEBSOCKET);
	PUT(WS, ws, .deflate = false);
	PUT(CLIENT, client, .has_connected = true);
	PUT(LOGIN, login, .state = IMAGE_LOGIN_OPEN, .account = ACCOUNT_GLOBAL, .jwt = STR("jwt"));
	PUT(WS_INPUT, ws_input, .end = IMAGE_WS_CLOSES, .control = STR("\3\xe8"));
}

/* ---- what belongs to no connection ---- */

static void
put_tables(struct sample *s, uint32_t outlet)
{
	PUT(REPLY_PATH, reply_path, .worker = 1, .account = ACCOUNT_GLOBAL, .seed = 1, .key = 2, .until = IN_MS(1900),
	    .prefix = STR("_GR_.abcdef.ghijkl."), .outlet_worker = 1, .outlet_slot = outlet, .outlet_life = OUTLET_LIFE);
	PUT(CENSUS, census, STR("0123456789abcdef"));
	PUT(REPORT, report, .server_id = STR("x"), .account = STR("$G"), .heard = IN_MS(-1), .conns = 1, .leafs = 2);
	PUT(ANNOUNCED, announced, .account = STR("$G"), .origin = STR("far"), .subject = STR("l"), .queue = STR("q"),
	    .source = INTEREST_ROUTED_LEAF, .count = 2);
	PUT(REPLY, reply, .id = 5, .export_id = 6, .requester = ACCOUNT_SYSTEM, .responder = ACCOUNT_GLOBAL, .original = STR("a"),
	    .threshold_ns = NS_PER_S, .deadline = IN_MS(900), .singleton = true, .api_timeout = true, .exporter = ACCOUNT_GLOBAL,
	    .service = XXH3_64bits(SAMPLE_SERVICE, strlen(SAMPLE_SERVICE)), .arrived = IN_MS(-1), .sent_wall_ns = 7, .rtt_ns = 8, .results = STR("results"),
	    .requester_json = STR("{}"), .headers_json = STR("{ }"));
}

static void
put_roles(struct sample *s)
{
	PUT(INTEREST, interest, .role = ROLE_JS, .worker = 1, .account = ACCOUNT_GLOBAL, .life = 1, .sid = 3, .subject = STR("s"),
	    .queue = STR("q"));
	PUT(WATCH, watch, .account = ACCOUNT_GLOBAL, .life = 1, .id = 4, .subject = STR("a"), .queue = STR("q"), .matching = true,
	    .heard = true);
	PUT(PEER, peer, .role = ROLE_JS, .worker = 1, .to_serial = 1, .from_serial = 2, .hello_life = 1, .sent_at = 3, .dry_runs = 4,
	    .cut_type = 4, .cut = STR("p"));
	PUT(SERIAL, serial, 6);
	PUT(ANSWERED, answered, 64);
	PUT(LISTED, listed, .type = 5, .flags = 1, .stamp = 7, .bytes = STR("frame"));
}

void
sample_make(struct sample *s, struct mono now)
{
	uint32_t outlet;

	*s = (struct sample){ .now = now, .token = BUF_INIT(4096) };
	put_server(s);
	put_routes(s);
	put_gateways(s);
	put_dialled_leaf(s);
	outlet = put_accepted_leaf(s);
	put_sessions(s);
	put_secure_client(s);
	put_websocket_client(s);
	put_closing_client(s);
	put_device(s);
	put_tables(s, outlet);
	put_roles(s);
	PUT(END, end, s->conns);
}
