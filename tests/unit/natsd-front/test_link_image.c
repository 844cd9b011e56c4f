/* Links in images: the stored sample of each version, and what only a compromised front would write. */
#include "config.h"

#include <sys/socket.h>

#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/options/access.h"
#include "natsd-front/gateway/gateway.h"
#include "natsd-front/link/compression.h"
#include "natsd-front/loop/unpack.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/natsd-front/tls_client.h"
#include "tests/unit/unit.h"

#define FIRST_VERSION 3
#define HASH_OF_PW "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"
#define LOGIN "{\"user\":\"u\",\"pass\":\"pw\",\"gateway\":\"B\"}"
#define IMAGE_MAX 8192
#define NOW ((struct mono){ 1000 * NS_PER_S })
#define TEXT(literal) { literal, sizeof(literal) - 1 }

static struct {
	FILE *file;
	struct image_out out;
	uint32_t conns;
	int ends[8]; /* the other servers' */
	unsigned nends;
	int result;
	struct err why;
} t;

static void
set(char **option, const char *text)
{
	free(*option);
	ck_assert_ptr_nonnull(*option = strdup(text));
}

static void
linked(struct options *o)
{
	o->cluster_port = o->gateway_port = 1;
	set(&o->cluster_name, "c");
	set(&o->cluster_user, "u");
	set(&o->cluster_password, HASH_OF_PW);
	set(&o->cluster_permissions, "\n{\"deny\":[\"secret\"]}");
	set(&o->gateway_name, "c");
	set(&o->gateway_user, "u");
	set(&o->gateway_password, "pw");
}

/* ---- writing ---- */

static void
begin(void)
{
	memset(&t, 0, sizeof(t));
	ck_assert_ptr_nonnull(t.file = tmpfile());
	image_out_begin(&t.out, fileno(t.file), NULL, NOW);
	image_put_server(&t.out, &(struct image_server){ .workers = 1 });
	image_put_cluster(&t.out, &(struct image_cluster){ .name = STR("c"), .dedicated = STR("D\n") });
	image_put_target(&t.out, &(struct image_target){ .number = 7, .address = STR("127.0.0.1:1"), .server_id = STR("y") });
	image_put_neighbour(&t.out, &(struct image_neighbour){ .name = STR("B"), .discovered = STR("nats://127.0.0.1:1\n"), .rtt_ns = 1 });
}

static void
end(void)
{
	image_put_end(&t.out, &(struct image_end){ t.conns });
	ck_assert_int_eq(image_out_end(&t.out, NULL), 0);
}

static void
put_conn(enum image_kind kind, uint8_t listener)
{
	image_put_conn(&t.out, &(struct image_conn){ .kind = (uint8_t)kind, .listener = listener, .cid = ++t.conns,
	    .started = NOW, .ping_at = mono_add_ms(NOW, 100000) });
}

static void
put_link(void)
{
	image_put_link(&t.out, &(struct image_link){ .name = STR("n"), .headers = true, .outlet_slot = 100 + t.conns, .outlet_life = 9,
	    .pinged = 1, .pings = STR("\2\0\0\0\0\0\0\0") });
}

static void
put_route(const char *connect)
{
	put_conn(IMAGE_KIND_ROUTE, LISTENER_ROUTE);
	put_link();
	image_put_route(&t.out, &(struct image_route){ .info = STR("{\"server_id\":\"x\",\"ln\":true,\"lnoc\":true,\"lnocu\":true}"),
	    .connect = str_of(connect) });
}

static void
put_client(void)
{
	put_conn(IMAGE_KIND_CLIENT, LISTENER_CLIENT);
	image_put_client(&t.out, &(struct image_client){ .echo = true, .has_connected = true, .has_pinged = true });
	image_put_login(&t.out, &(struct image_login){ .state = IMAGE_LOGIN_PASSED, .account = ACCOUNT_GLOBAL });
	image_put_sub(&t.out, &(struct image_sub){ .sid = STR("1"), .subject = STR("a") });
}

static void
put_announced(const char *origin, const char *subject, const char *queue, enum interest_source source, int64_t count)
{
	image_put_announced(&t.out, &(struct image_announced){ STR("$G"), str_of(origin), str_of(subject), str_of(queue), (uint8_t)source, count });
}

enum { ROUTE, COMPRESSED, INBOUND, OUTBOUND, CLIENT };

static void
put_sample_gateways(void)
{
	put_conn(IMAGE_KIND_GATEWAY, LISTENER_GATEWAY);
	put_link();
	image_put_gateway(&t.out, &(struct image_gateway){ .connect = STR(LOGIN), .server_id = STR("b"), .is_registered = true });
	image_put_mode(&t.out, &(struct image_mode){ .account = STR("$G"), .mode = MODE_INTEREST_ONLY });
	put_conn(IMAGE_KIND_GATEWAY, IMAGE_DIALLED);
	put_link();
	image_put_gateway(&t.out, &(struct image_gateway){ .cluster = STR("B"), .address = STR("127.0.0.1:1"), .server_id = STR("b"),
	    .is_registered = true, .is_optimistic = true });
	image_put_remote_sub(&t.out, &(struct image_remote_sub){ .key = STR("$G r") });
	image_put_remote_sub(&t.out, &(struct image_remote_sub){ .key = STR("unknown s q"), .weight = 1 });
}

/* Each record of routes and gateways at least once. */
static void
put_sample(void)
{
	begin();
	put_route(LOGIN);
	image_put_remote_sub(&t.out, &(struct image_remote_sub){ .key = STR("$G r"), .weight = 1 });
	image_put_remote_sub(&t.out, &(struct image_remote_sub){ .origin = STR("far"), .key = STR("$G l q"), .weight = 2 });
	image_put_input(&t.out, &(struct image_input){ .verb = STR("rmsg "), .rest = STR("$G a 3\r\nx"), .line_is_checked = true });
	put_conn(IMAGE_KIND_ROUTE, IMAGE_DIALLED);
	image_put_output(&t.out, &(struct image_output){ STR("..") });
	image_put_s2(&t.out, &(struct image_s2){ .packed = 2, .stands_for = 6, .has_begun = true,
	    .decoded = STR("RMSG $G a 0\r\n\r\n"), .undecoded = STR("\1\7") });
	put_link();
	image_put_route(&t.out, &(struct image_route){ .info = STR("{\"server_id\":\"y\"}"), .target = 7, .compression = COMPRESSION_FAST });
	put_sample_gateways();
	put_client();
	image_put_reply_path(&t.out, &(struct image_reply_path){ .account = ACCOUNT_GLOBAL, .seed = 1, .key = 2, .until = mono_add_ms(NOW, 1000),
	    .prefix = STR("_GR_.abcdef.ghijkl."), .outlet_slot = 101 + OUTBOUND, .outlet_life = 9 });
	image_put_census(&t.out, &(struct image_census){ STR("0123456789abcdef") });
	image_put_report(&t.out, &(struct image_report){ .server_id = STR("x"), .account = STR("$G"), .heard = NOW, .conns = 1 });
	put_announced("", "a", "", INTEREST_LOCAL, 1);
	put_announced("", "r", "", INTEREST_ROUTE, 1);
	put_announced("far", "l", "q", INTEREST_ROUTED_LEAF, 2);
	end();
}

/* ---- reading ---- */

static int
take_socket(void *ctx, enum listener_id listener, struct local_adopt *a, struct err *e)
{
	int fds[2];

	(void)ctx;
	(void)listener;
	(void)e;
	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
	ck_assert_int_ne(fcntl(fds[0], F_SETFL, O_NONBLOCK), -1);
	a->fd = fds[0];
	t.ends[t.nends++] = fds[1];
	return (1);
}

static void
inherit(struct rig *r)
{
	struct local_peer_rings rings[1][PEER_COUNT] = { 0 };
	struct unpack u = { .shared = r->shared, .take_socket = take_socket, .rings = rings };
	struct image_record record = { .type = IMAGE_NONE };
	struct image_in in;
	char early;

	r->shared->last_cid = r->cid = 10;
	t.result = image_in_begin(&in, fileno(t.file), NULL, mono_now(), &t.why);
	while (t.result == 0 && record.type != IMAGE_END)
		if ((t.result = image_get(&in, &record, &t.why)) == 0)
			t.result = unpack_record(&u, &record, &t.why);
	image_in_end(&in);
	for (unsigned i = 0; i < t.nends; i++)
		ck_assert_int_eq(recv(t.ends[i], &early, 1, MSG_DONTWAIT), -1);
	unpack_serve(&u);
}

static void
serve(struct rig *r)
{
	rig_start_prepared(r, 1, linked, inherit);
	ck_assert_msg(t.result == 0, "%s", t.why.text);
}

static void
finish(struct rig *r)
{
	for (unsigned i = 0; i < t.nends; i++)
		close(t.ends[i]);
	rig_stop(r);
	ck_assert_int_eq(fclose(t.file), 0);
}

static FILE *
open_stored(const char *name, unsigned version, const char *mode)
{
	const char *top = getenv("srcdir");
	char path[4096];
	FILE *f;

	ck_assert_int_gt(snprintf(path, sizeof(path), "%s/tests/fuzz/corpus/image/%s-%u", top != NULL ? top : ".", name, version), 0);
	ck_assert_msg((f = fopen(path, mode)) != NULL, "%s", path);
	return (f);
}

/* As in test_image. */
static void
compare_with_stored(const char *name)
{
	char written[IMAGE_MAX], stored[IMAGE_MAX];
	FILE *f;
	ssize_t n;

	ck_assert_int_gt(n = pread(fileno(t.file), written, sizeof(written), 0), 0);
	if (getenv("NATSD_WRITE_IMAGE") != NULL) {
		f = open_stored(name, IMAGE_VERSION, "wbx");
		ck_assert(fwrite(written, (size_t)n, 1, f) == 1 && fclose(f) == 0);
	}
	f = open_stored(name, IMAGE_VERSION, "rb");
	ck_assert_int_eq(pread(fileno(f), stored, sizeof(stored), 0), n);
	ck_assert_mem_eq(stored, written, (size_t)n);
	ck_assert(fclose(f) == 0 && fclose(t.file) == 0);
}

START_TEST(this_version_is_stored)
{
	put_sample();
	compare_with_stored("links");
}
END_TEST

START_TEST(a_stored_image_is_served)
{
	char packed[2];
	struct rig r;

	memset(&t, 0, sizeof(t));
	t.file = open_stored("links", (unsigned)_i, "rb");
	serve(&r);
	ck_assert(recv(t.ends[COMPRESSED], packed, 2, MSG_WAITALL) == 2 && memcmp(packed, "..", 2) == 0);
	rig_expect(t.ends[CLIENT], "MSG a 1 0\r\n\r\n");
	rig_send(t.ends[ROUTE], "yz\r\n");
	rig_expect(t.ends[CLIENT], "MSG a 1 3\r\nxyz\r\n");
	rig_send(t.ends[CLIENT], "PUB r 0\r\n\r\nPUB l 0\r\n\r\n");
	rig_expect(t.ends[ROUTE], "RMSG $G r 0\r\n\r\nRMSG $G l | q 0\r\n\r\n");
	rig_expect(t.ends[OUTBOUND], "RMSG $G l 0\r\n\r\n");
	rig_send(t.ends[ROUTE], "LS- far $G l q\r\n");
	rig_expect(t.ends[INBOUND], "RS- $G l q\r\n");
	finish(&r);
}
END_TEST

/* The client has `a`, and `b` in group q. */
static const struct {
	int64_t a, b, gone, of_leaf;
	const char *lines;
} differences[] = {
	{ 1, 1, 0, 0, "" },
	{ 2, 1, 0, 0, "" },
	{ 0, 1, 0, 0, "RS+ $G a\r\n" },
	{ 1, 3, 0, 0, "RS+ $G b q 1\r\n" },
	{ 1, 0, 2, 0, "RS+ $G b q 1\r\nRS- $G gone\r\n" },
	{ 1, 1, 0, 1, "LS- far $G a\r\n" },
};

START_TEST(only_the_difference_is_announced)
{
	struct rig r;

	begin();
	put_route(LOGIN);
	put_client();
	image_put_sub(&t.out, &(struct image_sub){ .sid = STR("2"), .subject = STR("b"), .queue = STR("q") });
	if (differences[_i].a != 0)
		put_announced("", "a", "", INTEREST_LOCAL, differences[_i].a);
	if (differences[_i].b != 0)
		put_announced("", "b", "q", INTEREST_LOCAL, differences[_i].b);
	if (differences[_i].gone != 0)
		put_announced("", "gone", "", INTEREST_LOCAL, differences[_i].gone);
	if (differences[_i].of_leaf != 0)
		put_announced("far", "a", "", INTEREST_LEAF, differences[_i].of_leaf);
	end();
	serve(&r);
	if (differences[_i].lines[0] != '\0')
		rig_expect(t.ends[0], differences[_i].lines);
	rig_sync(t.ends[0]);
	rig_send(t.ends[1], "UNSUB 1\r\nUNSUB 2\r\n");
	rig_expect(t.ends[0], "RS- $G a\r\nRS- $G b q\r\n");
	finish(&r);
}
END_TEST

/* ---- forged images ---- */

START_TEST(a_wrong_password_closes_a_route_when_its_hash_is_done)
{
	struct rig r;

	begin();
	put_route("{\"user\":\"u\",\"pass\":\"wrong\"}");
	end();
	serve(&r);
	rig_expect(t.ends[0], "-ERR 'Authorization Violation'\r\n");
	rig_expect_end(t.ends[0]);
	finish(&r);
}
END_TEST

START_TEST(exports_apply_to_inherited_subscriptions)
{
	struct rig r;
	int client;

	begin();
	put_route(LOGIN);
	image_put_remote_sub(&t.out, &(struct image_remote_sub){ .key = STR("$G secret"), .weight = 1 });
	end();
	serve(&r);
	client = t.ends[t.nends++] = rig_connect(&r, 0, "{\"verbose\":false,\"headers\":true,\"no_responders\":true}");
	rig_send(client, "SUB in 1\r\nPUB secret in 0\r\n\r\n");
	rig_expect(client, "HMSG in 1 ");
	finish(&r);
}
END_TEST

#define ACCEPTED(what) IMAGE_KIND_##what, LISTENER_##what
#define DIALLED(what) IMAGE_KIND_##what, IMAGE_DIALLED
#define GREETING(id) { IMAGE_ROUTE, .route = { .info = TEXT("{\"server_id\":" id "}"), .connect = TEXT(LOGIN) } }

/* Each follows an honest route to server x. */
static const struct {
	enum image_kind kind; /* 0: the record belongs to that route */
	uint8_t listener;
	struct image_record record;
	const char *why;
} nonsense[] = {
	{ ACCEPTED(ROUTE), { IMAGE_ROUTE, .route = { .connect = TEXT("{}") } }, "link 2 cannot be kept" },
	{ ACCEPTED(ROUTE), { IMAGE_ROUTE, .route = { .target = 7 } }, "it lacks its CONNECT" },
	{ ACCEPTED(ROUTE), GREETING("\"x\""), "it has no place" },
	{ ACCEPTED(ROUTE), GREETING("\"z\",\"route_account\":\"$G\""), "it has no place" },
	{ ACCEPTED(ROUTE), GREETING("\"\""), "its INFO is invalid" },
	{ ACCEPTED(ROUTE), { IMAGE_INPUT, .input = { .verb = TEXT("rmsg ") } }, "lacks its greeting" },
	{ ACCEPTED(ROUTE), { IMAGE_REMOTE_SUB, .remote_sub = { .key = TEXT("$G >"), .weight = 1 } }, "REMOTE_SUB: it is invalid" },
	{ ACCEPTED(ROUTE), { IMAGE_S2, .s2 = { .packed = 1 } }, "S2: it does not fit" },
	{ ACCEPTED(ROUTE), { IMAGE_WS, .ws = { 0 } }, "WS: it does not fit" },
	{ DIALLED(ROUTE), { IMAGE_WS, .ws = { 0 } }, "WS: it does not fit" },
	{ DIALLED(ROUTE), { IMAGE_ROUTE, .route = { .target = 8 } }, "does not dial its address" },
	{ ACCEPTED(GATEWAY), { IMAGE_GATEWAY, .gateway = { .connect = TEXT("{\"user\":\"u\",\"gateway\":\"B\"}") } }, "link 2 cannot be kept" },
	{ DIALLED(GATEWAY), { IMAGE_GATEWAY, .gateway = { TEXT("C"), TEXT("127.0.0.1:1"), .is_registered = true } }, "does not dial its cluster" },
	{ DIALLED(CLIENT), { IMAGE_CLIENT, .client = { 0 } }, "CONN: it is invalid" },
	{ IMAGE_KIND_ROUTE, LISTENER_CLIENT, GREETING("\"z\""), "CONN: it is invalid" },
	{ ACCEPTED(CLIENT), { IMAGE_LINK, .link = { .pinged = 0 } }, "LINK: it is invalid" },
	{ 0, 0, { IMAGE_SUB, .sub = { .sid = TEXT("1"), .subject = TEXT(">") } }, "a route has none" },
	{ 0, 0, { IMAGE_REMOTE_SUB, .remote_sub = { .key = TEXT("$G a q\nPING"), .weight = 1 } }, "REMOTE_SUB: it is invalid" },
	{ 0, 0, { IMAGE_ANNOUNCED, .announced = { .source = INTEREST_SOURCES, .count = 1 } }, "ANNOUNCED: it is invalid" },
	{ 0, 0, { IMAGE_REPLY_PATH, .reply_path = { .outlet_worker = 1 } }, "REPLY_PATH: it is invalid" },
};

START_TEST(nonsense_refuses_the_image)
{
	struct rig r;

	begin();
	put_route(LOGIN);
	if (nonsense[_i].kind != 0)
		put_conn(nonsense[_i].kind, nonsense[_i].listener);
	image_put(&t.out, nonsense[_i].record.type, &nonsense[_i].record.server);
	end();
	rig_start_prepared(&r, 1, linked, inherit);
	ck_assert_msg(t.result == -1 && strstr(t.why.text, nonsense[_i].why) != NULL, "%s", t.why.text);
	finish(&r);
}
END_TEST

/* ---- leaf nodes ---- */

#define KEY "0123456789abcdef0123456789abcdef"
#define LEAF_OF(json) .account = ACCOUNT_GLOBAL, .statement = TEXT(json), .loop_subject = TEXT("$LDS.x"), .next_ticket = 9

static struct test_pair authority; /* without one, the second remote is insecure */

/* fuzz_image has the same user and remotes. */
static void
with_leaves(struct options *o)
{
	struct leaf_remote *r = arena_get(&o->leaf.arena, 2 * sizeof(*r));
	struct access_user *u = access_add_user(o->access, NULL);

	linked(o);
	ck_assert(r != NULL && u != NULL);
	ck_assert(access_str(o->access, &u->name, STR("alice"), NULL) == 0 && access_str(o->access, &u->password, STR("pw"), NULL) == 0);
	r[0] = r[1] = (struct leaf_remote){ .urls = STR("nats://127.0.0.1:1\n"), .account = STR("$G"), .compression = STR("off") };
	r[1].urls = STR("wss://127.0.0.1:1\n");
	r[1].ignore_discovered = true;
	ck_assert((r[1].tls = tls_options_new(NULL)) != NULL && (o->leaf.default_tls = tls_options_new(NULL)) != NULL);
	r[1].tls->insecure = authority.cert == NULL;
	r[1].tls->ca_pem = authority.cert != NULL ? test_pair_cert_pem(&authority) : NULL;
	o->access->has_users = o->leaf.given = true;
	o->leaf.remotes = r;
	o->leaf.nremotes = 2;
	o->leaf_port = 1;
}

static void
put_accepted_leaf(void)
{
	put_conn(IMAGE_KIND_LEAF, LISTENER_LEAF);
	put_link();
	image_put_login(&t.out, &(struct image_login){ .state = IMAGE_LOGIN_PASSED, .user = STR("alice"), .pass = STR("pw") });
	image_put_leaf(&t.out, &(struct image_leaf){ LEAF_OF("{\"deny_pub\":[\"unwanted\"],\"server_id\":\"L\",\"natsd_trails\":true}") });
}

/* certs may be NULL. */
static void
put_encrypted_leaf(const char *name, const struct image_certs *certs)
{
	put_conn(IMAGE_KIND_LEAF, IMAGE_DIALLED);
	image_put_tls(&t.out, &(struct image_tls){ .suite = 0x1301, .fragment_max = 512, .read_secret = STR(KEY), .write_secret = STR(KEY) });
	image_put_tls_dial(&t.out, &(struct image_tls_dial){ str_of(name), 4, 100 });
	if (certs != NULL)
		image_put_certs(&t.out, certs);
	image_put_ws(&t.out, &(struct image_ws){ .deflate = true });
	put_link();
	image_put_remote(&t.out, &(struct image_remote){ .index = 1, .address = STR("127.0.0.1:1") });
	image_put_leaf(&t.out, &(struct image_leaf){ LEAF_OF("") });
}

/* Each record of leaf connections at least once.  The first key has expired. */
START_TEST(this_version_of_leaves_is_stored)
{
	begin();
	put_accepted_leaf();
	image_put_ticket_key(&t.out, &(struct image_ticket_key){ STR(KEY), 2, mono_add_ms(NOW, -10000) });
	image_put_ticket_key(&t.out, &(struct image_ticket_key){ STR(KEY), 9, mono_add_ms(NOW, 30000) });
	image_put_input(&t.out, &(struct image_input){ .verb = STR("lmsg "), .rest = STR("denied 1\r\n") });
	put_conn(IMAGE_KIND_LEAF, IMAGE_DIALLED);
	put_link();
	image_put_remote(&t.out, &(struct image_remote){ .address = STR("127.0.0.1:2"), .discovered = STR("127.0.0.1:2\n") });
	image_put_leaf(&t.out, &(struct image_leaf){ LEAF_OF("{\"export\":{\"deny\":[\"denied\"]}}"), .name = STR("hub"), .domain = STR("d"),
	    .remote_account = STR("R") });
	image_put_remote_sub(&t.out, &(struct image_remote_sub){ .key = STR("*"), .weight = 1 });
	put_encrypted_leaf("127.0.0.1", NULL);
	end();
	compare_with_stored("leaves");
}
END_TEST

/* A job of group q, as a front of version 3 has sealed it.  The subject has three bytes. */
static void
return_job(uint8_t serial, uint8_t account, const char *subject)
{
	const uint8_t contents[] = { account, 0, 0, 0, 0, 3, 0, (uint8_t)subject[0], (uint8_t)subject[1], (uint8_t)subject[2],
		0, 0, 0, 0, 1, 0, 'q', 0, 0, 0, 0 };
	uint8_t ticket[9 + sizeof(contents) + crypto_aead_chacha20poly1305_ABYTES] = { 1, serial };
	char text[2 * sizeof(ticket)];

	crypto_aead_chacha20poly1305_encrypt(ticket + 9, NULL, contents, sizeof(contents), NULL, 0, NULL, ticket + 1, (const uint8_t *)KEY);
	rig_send(t.ends[0], "LMSG job | q $NATSD.RETURN.");
	rig_send(t.ends[0], sodium_bin2base64(text, sizeof(text), ticket, sizeof(ticket), sodium_base64_VARIANT_URLSAFE_NO_PADDING));
	rig_send(t.ends[0], " 0\r\n\r\n");
}

START_TEST(stored_leaves_are_served)
{
	struct rig r;
	int client;

	memset(&t, 0, sizeof(t));
	t.file = open_stored("leaves", (unsigned)_i, "rb");
	rig_start_prepared(&r, 1, with_leaves, inherit);
	ck_assert_msg(t.result == 0, "%s", t.why.text);
	rig_send(t.ends[0], "x\r\nLMSG a 0\r\n\r\n");
	rig_expect(t.ends[1], "LMSG a 0\r\n\r\n");
	client = t.ends[t.nends++] = rig_connect(&r, 0, "{\"verbose\":false,\"user\":\"alice\",\"pass\":\"pw\"}");
	rig_send(client, "SUB * q 1\r\n");
	rig_sync(client);
	return_job(1, ACCOUNT_GLOBAL, "old");
	return_job(9, ACCOUNT_GLOBAL, "new");
	return_job(2, 200, "who");
	return_job(3, ACCOUNT_GLOBAL, "a\nb");
	return_job(4, ACCOUNT_GLOBAL, "job");
	rig_expect(client, "MSG job 1 0\r\n\r\n");
	finish(&r);
}
END_TEST

/* Each follows an accepted leaf connection. */
static const struct {
	enum image_kind kind; /* 0: the record belongs to that one */
	uint8_t listener;
	struct image_record record;
	const char *why;
} leaf_nonsense[] = {
	{ ACCEPTED(LEAF), { IMAGE_LEAF, .leaf = { LEAF_OF("{}") } }, "LEAF: it does not fit" },
	{ DIALLED(LEAF), { IMAGE_LEAF, .leaf = { LEAF_OF("{}") } }, "LEAF: it does not fit" },
	{ ACCEPTED(LEAF), { IMAGE_LOGIN, .login = { IMAGE_LOGIN_PASSED, .user = TEXT("alice") } }, "link 2 cannot be kept" },
	{ ACCEPTED(LEAF), { IMAGE_LOGIN, .login = { .state = IMAGE_LOGIN_OPEN } }, "LOGIN: it does not fit" },
	{ ACCEPTED(LEAF), { IMAGE_REMOTE, .remote = { .address = TEXT("127.0.0.1:1") } }, "no such remote" },
	{ ACCEPTED(LEAF), { IMAGE_REMOTE_SUB, .remote_sub = { .key = TEXT(">"), .weight = 1 } }, "lacks an earlier record" },
	{ IMAGE_KIND_LEAF, LISTENER_WEBSOCKET, { IMAGE_LOGIN, .login = { .state = IMAGE_LOGIN_PASSED } }, "lacks an earlier record" },
	{ DIALLED(LEAF), { IMAGE_REMOTE, .remote = { .index = 2 } }, "no such remote" },
	{ DIALLED(LEAF), { IMAGE_REMOTE, .remote = { .index = 1, .address = TEXT("127.0.0.1:1") } }, "would not have made" },
	{ DIALLED(LEAF), { IMAGE_TLS_DIAL, .tls_dial = { .name = TEXT("a") } }, "TLS_DIAL: it does not fit" },
	{ 0, 0, { IMAGE_REMOTE_SUB, .remote_sub = { .key = TEXT("unwanted"), .weight = 1 } }, "could have made it" },
	{ 0, 0, { IMAGE_TICKET_KEY, .ticket_key = { .key = TEXT(KEY), .end = 10 } }, "TICKET_KEY: it is invalid" },
};

START_TEST(nonsense_about_leaves_refuses_the_image)
{
	struct rig r;

	begin();
	put_accepted_leaf();
	if (leaf_nonsense[_i].kind != 0)
		put_conn(leaf_nonsense[_i].kind, leaf_nonsense[_i].listener);
	image_put(&t.out, leaf_nonsense[_i].record.type, &leaf_nonsense[_i].record.server);
	end();
	rig_start_prepared(&r, 1, with_leaves, inherit);
	ck_assert_msg(t.result == -1 && strstr(t.why.text, leaf_nonsense[_i].why) != NULL, "%s", t.why.text);
	finish(&r);
}
END_TEST

/* Only the audit refutes the second and the third. */
enum { HONEST, SELF_MADE, OF_ANOTHER_HOST, ANOTHER_HOST_CLAIMED, NO_CERTIFICATE, FORGERIES };

START_TEST(the_certificate_of_a_hub_is_checked_again)
{
	uint8_t anchor[32], *der = NULL;
	struct image_certs certs = { .anchor = { (const char *)anchor, sizeof(anchor) }, .expires_s = INT64_MAX };
	struct test_pair hub;
	struct rig r;

	authority = test_pair_make("/CN=ca", NULL, NULL);
	hub = test_pair_make("/CN=hub", _i >= OF_ANOTHER_HOST ? "DNS:other" : "IP:127.0.0.1", _i == SELF_MADE ? NULL : &authority);
	ck_assert_int_eq(X509_digest(authority.cert, EVP_sha256(), anchor, NULL), 1);
	certs.shown.n = (size_t)i2d_X509(hub.cert, &der);
	certs.shown.p = (const char *)der;
	begin();
	put_encrypted_leaf(_i == ANOTHER_HOST_CLAIMED ? "other" : "127.0.0.1", _i == NO_CERTIFICATE ? NULL : &certs);
	end();
	rig_start_prepared(&r, 1, with_leaves, inherit);
	ck_assert_msg((t.result == 0) == (_i < ANOTHER_HOST_CLAIMED), "%s", t.why.text);
	while (r.shared->auditors != 0)
		(void)usleep(1000);
	t.ends[t.nends++] = rig_connect(&r, 0, "{\"verbose\":false,\"user\":\"alice\",\"pass\":\"pw\"}");
	rig_sync(t.ends[1]); /* the turn of the verdict has ended */
	ck_assert_uint_eq(r.shared->pub[0].leaf_conns, _i == HONEST);
	finish(&r);
	OPENSSL_free(der);
	test_pair_free(&hub);
	test_pair_free(&authority);
	authority.cert = NULL;
}
END_TEST

UNIT_MAIN("link_image",
    (void)signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, this_version_is_stored);
    tcase_add_loop_test(tc, a_stored_image_is_served, FIRST_VERSION, IMAGE_VERSION + 1);
    tcase_add_loop_test(tc, only_the_difference_is_announced, 0, sizeof(differences) / sizeof(differences[0]));
    tcase_add_test(tc, a_wrong_password_closes_a_route_when_its_hash_is_done);
    tcase_add_test(tc, exports_apply_to_inherited_subscriptions);
    tcase_add_test(tc, this_version_of_leaves_is_stored);
    tcase_add_loop_test(tc, stored_leaves_are_served, FIRST_VERSION, IMAGE_VERSION + 1);
    tcase_add_loop_test(tc, nonsense_about_leaves_refuses_the_image, 0, sizeof(leaf_nonsense) / sizeof(leaf_nonsense[0]));
    tcase_add_loop_test(tc, the_certificate_of_a_hub_is_checked_again, 0, FORGERIES);
    tcase_add_loop_test(tc, nonsense_refuses_the_image, 0, sizeof(nonsense) / sizeof(nonsense[0]));)
