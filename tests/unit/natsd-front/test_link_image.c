/* Links in images: the stored sample of each version, and what only a compromised front would write. */
#include "config.h"

#include <sys/socket.h>

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/gateway/gateway.h"
#include "natsd-front/link/compression.h"
#include "natsd-front/loop/unpack.h"
#include "tests/unit/natsd-front/front_rig.h"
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
open_stored(unsigned version, const char *mode)
{
	const char *top = getenv("srcdir");
	char path[4096];
	FILE *f;

	ck_assert_int_gt(snprintf(path, sizeof(path), "%s/tests/fuzz/corpus/image/links-%u", top != NULL ? top : ".", version), 0);
	ck_assert_msg((f = fopen(path, mode)) != NULL, "%s", path);
	return (f);
}

/* As in test_image. */
START_TEST(this_version_is_stored)
{
	char written[IMAGE_MAX], stored[IMAGE_MAX];
	FILE *f;
	ssize_t n;

	put_sample();
	ck_assert_int_gt(n = pread(fileno(t.file), written, sizeof(written), 0), 0);
	if (getenv("NATSD_WRITE_IMAGE") != NULL) {
		f = open_stored(IMAGE_VERSION, "wbx");
		ck_assert(fwrite(written, (size_t)n, 1, f) == 1 && fclose(f) == 0);
	}
	f = open_stored(IMAGE_VERSION, "rb");
	ck_assert_int_eq(pread(fileno(f), stored, sizeof(stored), 0), n);
	ck_assert_mem_eq(stored, written, (size_t)n);
	ck_assert(fclose(f) == 0 && fclose(t.file) == 0);
}
END_TEST

START_TEST(a_stored_image_is_served)
{
	char packed[2];
	struct rig r;

	memset(&t, 0, sizeof(t));
	t.file = open_stored((unsigned)_i, "rb");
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
#define GREETING(info) { IMAGE_ROUTE, .route = { TEXT("{\"server_id\":" info "}"), TEXT(LOGIN) } }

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
	{ ACCEPTED(ROUTE), { IMAGE_INPUT, .input = { TEXT("rmsg ") } }, "lacks its greeting" },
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
	{ 0, 0, { IMAGE_SUB, .sub = { TEXT("1"), TEXT(">") } }, "a route has none" },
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

UNIT_MAIN("link_image",
    (void)signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, this_version_is_stored);
    tcase_add_loop_test(tc, a_stored_image_is_served, FIRST_VERSION, IMAGE_VERSION + 1);
    tcase_add_loop_test(tc, only_the_difference_is_announced, 0, sizeof(differences) / sizeof(differences[0]));
    tcase_add_test(tc, a_wrong_password_closes_a_route_when_its_hash_is_done);
    tcase_add_test(tc, exports_apply_to_inherited_subscriptions);
    tcase_add_loop_test(tc, nonsense_refuses_the_image, 0, sizeof(nonsense) / sizeof(nonsense[0]));)
