/* Images: the stored one of each version, and those that only a compromised front would write. */
#include "config.h"

#include <sys/socket.h>

#include <fcntl.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/jwt/jwt.h"
#include "common/options/access.h"
#include "common/options/tls_options.h"
#include "common/text/base64.h"
#include "natsd-front/loop/unpack.h"
#include "natsd-front/tls/layer.h"
#include "natsd-front/worker/helpers.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/natsd-front/tls_client.h"
#include "tests/unit/unit.h"

#define HASH_OF_PW "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"
#define NKEY "UBO2MQV67TQTVIRV3XFTEZOACM4WLOCMCDMAWN5QVN5PI2N6JHTVDRON"
#define SEED "SUAP277QP7U4JMFFPVZHLJYEQJ2UHOTYVEIZJYAWRJXQLP4FRSEHYZJJOU"
#define LIVE_NKEY "UAS62RY6CAN6P7LMPDOANFJSHJDQ6ZHATPC7JYB5USBTQTMORNS7PLLM" /* USER of harness/claims.py */
#define CERTIFICATE "MIHgMIGToAMCAQICAQEwBQYDK2VwMBAxDjAMBgNVBAMMBWFsaWNlMB4XDTI2MTIzMDA0MDYxNloXDTI3MDEyOTA0MDYxNlowEDEOMAwGA1UEAwwFYWxpY2Uw" \
	"KjAFBgMrZXADIQBVnLUrBT0o9ldHHoeCTtoMdMXm2awlJCIUMWl15v8YqaMSMBAwDgYDVR0RBAcwBYEDYUBiMAUGAytlcANBAPuLtgHgyLLDC0HyUD3nfkc8" \
	"3p-sRpM-ZAA6OEBfQEJwN7xW_qF0QvsHXWLit4ZSyCfEkJqi-MWdDOMRw91zWAw"
#define SECRET(letter) STR(letter "123456789abcdef0123456789abcdef")
#define VIOLATION "-ERR 'Authorization Violation'\r\n"
#define IMAGE_MAX 4096
#define NOW ((struct mono){ 1000 * NS_PER_S })

static struct {
	FILE *file;
	struct image_out out;
	int clients[4];
	unsigned nclients;
	int result;
	uint32_t kept, refused;
	struct err why;
	struct tls_secret to_server, from_server; /* of the last connection with TLS */
} t;

static void
add_user(struct access *a, const char *name, const char *password)
{
	struct access_user *u = access_add_user(a, NULL);

	ck_assert_ptr_nonnull(u);
	a->has_users = true;
	ck_assert_int_eq(access_str(a, password[0] == '\0' ? &u->nkey : &u->name, str_of(name), NULL), 0);
	ck_assert_int_eq(access_str(a, &u->password, str_of(password), NULL), 0);
}

static void
users(struct options *o)
{
	o->access->timeout_ns = 100 * NS_PER_S;
	add_user(o->access, "alice", "pw");
	add_user(o->access, "hashed", HASH_OF_PW);
	add_user(o->access, NKEY, "");
	add_user(o->access, LIVE_NKEY, "");
}

/* ---- writing ---- */

static void
begin(void)
{
	memset(&t, 0, sizeof(t));
	ck_assert_ptr_nonnull(t.file = tmpfile());
	image_out_begin(&t.out, fileno(t.file), NULL, NOW);
	image_put_server(&t.out, &(struct image_server){ .workers = 1, .last_stamp = 7, .last_heard = 8, .last_event = 9 });
}

static void
end(uint32_t conns)
{
	image_put_end(&t.out, &(struct image_end){ conns });
	ck_assert_int_eq(image_out_end(&t.out, NULL), 0);
}

static void
put_conn(uint64_t cid, enum listener_id listener)
{
	image_put_conn(&t.out, &(struct image_conn){ .kind = IMAGE_KIND_CLIENT, .listener = (uint8_t)listener, .cid = cid,
	    .address = STR("\x7f\0\0\1"), .port = 1234, .started = mono_add_ms(NOW, -5000), .ping_at = mono_add_ms(NOW, 100000),
	    .start_wall_ns = 1700000000 * NS_PER_S, .in_msgs = 2, .in_bytes = 20 });
}

static void
put_login(struct image_login login)
{
	login.account = ACCOUNT_GLOBAL;
	image_put_client(&t.out, &(struct image_client){ .echo = true, .has_connected = true, .has_pinged = true, .name = STR("n") });
	image_put_login(&t.out, &login);
}

static struct image_login
password(const char *user, const char *pass)
{
	return ((struct image_login){ .state = IMAGE_LOGIN_PASSED, .user = str_of(user), .pass = str_of(pass) });
}

static struct image_tls
fresh_tls(void)
{
	return ((struct image_tls){ .suite = 0x1301, .fragment_max = TLS_RECORD_BYTES, .read_secret = SECRET("r"),
	    .write_secret = SECRET("w"), .read_number = 300, .write_number = 7 });
}

/* Three bytes of a record have arrived, and the last two bytes of another are unsent. */
static void
put_sample_tls(void)
{
	struct image_tls tls = fresh_tls();
	uint8_t der[sizeof(CERTIFICATE)];
	struct str shown = { (const char *)der, (size_t)base64_decode_url(STR(CERTIFICATE), der, sizeof(der)) };

	tls.partial = STR("\x17\3\3");
	tls.unsent = STR("..");
	tls.unsent_plain = 1;
	tls.key_wear = 100;
	tls.is_first = true;
	put_conn(3, LISTENER_CLIENT);
	image_put_tls(&t.out, &tls);
	image_put_certs(&t.out, &(struct image_certs){ .shown = shown, .issuers = shown, .anchor = SECRET("a"), .expires_s = 1700000000 });
	put_login(password("alice", "pw"));
}

/* Each record at least once. */
static void
put_sample(void)
{
	const struct str body = STR("..hello\r\n");

	begin();
	image_put_account(&t.out, &(struct image_account){ .name = STR("A"), .has_streams = true });
	image_put_counter(&t.out, &(struct image_counter){ .name = STR("connections"), .value = 41 });
	image_put_counter(&t.out, &(struct image_counter){ .account = ACCOUNT_GLOBAL, .name = STR("in_msgs"), .value = 5 });
	image_put_rate(&t.out, &(struct image_rate){ .name = STR("alice"), .msgs_paid_off = NOW });
	put_conn(1, LISTENER_CLIENT);
	image_put_output(&t.out, &(struct image_output){ STR("MSG a 1 5\r\n") });
	image_put_part(&t.out, body, 2, 7);
	put_login(password("hashed", "pw"));
	image_put_throttle(&t.out, &(struct image_throttle){ .held_ns = 1 });
	image_put_sub(&t.out, &(struct image_sub){ .sid = STR("1"), .subject = STR("a"), .number = 1, .delivered = 1, .max = 2 });
	image_put_grant(&t.out, &(struct image_grant){ .reply = STR("r"), .since = NOW });
	image_put_input(&t.out, &(struct image_input){ .verb = STR("pub "), .rest = STR("a 3\r\nx"), .line_is_checked = true });
	put_conn(2, LISTENER_WEBSOCKET);
	image_put_part(&t.out, body, 2, 7);
	image_put_ws(&t.out, &(struct image_ws){ .deflate = true, .unmasked = true, .framed = 7, .user_cookie = STR("alice") });
	put_login(password("alice", "pw"));
	image_put_input(&t.out, &(struct image_input){ .verb = STR("pi") });
	image_put_ws_input(&t.out, &(struct image_ws_input){ .inflates = true, .head = STR("\xc2\x0b"), .done = 7, .announced = 11,
	    .deflated = STR("\0\6\0\xf9\xffPI"), .inflated = 2 });
	put_sample_tls();
	image_put_reply(&t.out, &(struct image_reply){ .id = 5, .requester = ACCOUNT_GLOBAL, .responder = ACCOUNT_SYSTEM,
	    .original = STR("a"), .threshold_ns = NS_PER_S, .deadline = mono_add_ms(NOW, 1000), .singleton = true });
	image_put_interest(&t.out, &(struct image_interest){ .role = ROLE_JS, .account = ACCOUNT_GLOBAL, .life = 1, .sid = 3, .subject = STR("s") });
	image_put_watch(&t.out, &(struct image_watch){ .account = ACCOUNT_GLOBAL, .life = 1, .id = 4, .subject = STR("a"), .heard = true });
	image_put_peer(&t.out, &(struct image_peer){ .role = ROLE_JS, .to_serial = 1, .from_serial = 2, .hello_life = 1, .cut_type = 4, .cut = STR("p") });
	image_put_serial(&t.out, &(struct image_serial){ 6 });
	image_put_answered(&t.out, &(struct image_answered){ 64 });
	image_put_listed(&t.out, &(struct image_listed){ .type = 5, .stamp = 7, .bytes = STR("frame") });
	end(3);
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
	t.clients[t.nclients++] = fds[1];
	return (1);
}

static void
note_secret(struct tls_secret *s, uint16_t suite, struct str bytes, uint64_t number)
{
	*s = (struct tls_secret){ .suite = tls_suite_find(suite), .number = number };
	memcpy(s->bytes, bytes.p, bytes.n);
}

static int
take_record(struct unpack *u, const struct image_record *r)
{
	if (unpack_record(u, r, &t.why) != 0)
		return (-1);
	if (r->type == IMAGE_TLS) {
		note_secret(&t.to_server, r->tls.suite, r->tls.read_secret, r->tls.read_number);
		note_secret(&t.from_server, r->tls.suite, r->tls.write_secret, r->tls.write_number);
	}
	return (0);
}

/* The first `skipped` bytes of the record were read before the hand-over. */
static void
send_sealed(int fd, struct str text, size_t skipped)
{
	uint8_t record[100];

	ck_assert(tls_record_seal(&t.to_server, SSL3_RT_APPLICATION_DATA, text, record));
	rig_send_bytes(fd, record + skipped, text.n + TLS_SEALED_EXTRA - skipped);
}

/* The next record but the server's own PINGs. */
static void
expect_sealed(int fd, struct str text)
{
	uint8_t record[TLS_RECORD_HEAD + UINT8_MAX], inner[UINT8_MAX];
	struct str got;

	do {
		ck_assert(recv(fd, record, TLS_RECORD_HEAD, MSG_WAITALL) == TLS_RECORD_HEAD && record[3] == 0);
		ck_assert_int_eq(recv(fd, record + TLS_RECORD_HEAD, record[4], MSG_WAITALL), record[4]);
		ck_assert(tls_record_open(&t.from_server, (struct str){ (const char *)record, TLS_RECORD_HEAD + record[4] }, inner));
		got = (struct str){ (const char *)inner, record[4] - 1U - TLS_TAG_BYTES };
		if (got.n >= 6 && memcmp(got.p, "PING\r\n", 6) == 0)
			got = (struct str){ got.p + 6, got.n - 6 };
	} while (got.n == 0);
	ck_assert(got.n >= text.n && memcmp(got.p, text.p, text.n) == 0);
}

static void
sync_sealed(int fd, size_t skipped)
{
	send_sealed(fd, STR("PING\r\n"), skipped);
	expect_sealed(fd, STR("PONG\r\n"));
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
		if ((t.result = image_get(&in, &record, &t.why)) == 0 && record.type != IMAGE_ACCOUNT)
			t.result = take_record(&u, &record);
	image_in_end(&in);
	for (unsigned i = 0; i < t.nclients; i++)
		ck_assert_int_eq(recv(t.clients[i], &early, 1, MSG_DONTWAIT), -1);
	t.kept = u.kept;
	t.refused = u.refused;
	unpack_serve(&u);
}

static sem_t helper_may_go_on;

static void
keep_busy(struct helper_job *job)
{
	(void)job;
	while (sem_wait(&helper_may_go_on) != 0)
		;
}

static void
do_nothing(struct helper_job *job)
{
	(void)job;
}

static void
forget(struct helper_job *job, struct worker *w)
{
	(void)job;
	(void)w;
}

static void
inherit_behind(struct rig *r, void (*work)(struct helper_job *), unsigned n)
{
	static struct helper_job jobs[HELPER_WAITING_MAX];

	for (unsigned i = 0; i < n; i++) {
		jobs[i] = (struct helper_job){ .class = HELPER_SLOW, .work = work, .done = forget, .drop = do_nothing };
		if (!helpers_submit(r->shared->helpers, &jobs[i]))
			ck_abort_msg("job %u is refused", i);
	}
	inherit(r);
}

static void
inherit_with_a_busy_helper(struct rig *r)
{
	ck_assert_int_eq(sem_init(&helper_may_go_on, 0, 0), 0);
	inherit_behind(r, keep_busy, 1);
}

static void
inherit_with_a_full_queue(struct rig *r)
{
	inherit_behind(r, do_nothing, HELPER_WAITING_MAX);
}

static void
finish(struct rig *r)
{
	for (unsigned i = 0; i < t.nclients; i++)
		close(t.clients[i]);
	rig_stop(r);
	tls_secret_wipe(&t.to_server);
	tls_secret_wipe(&t.from_server);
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

/* After a change of a record, raise IMAGE_VERSION, and run this and supervisor/front_parcel.py once with NATSD_WRITE_IMAGE=1. */
START_TEST(this_version_is_stored)
{
	char written[IMAGE_MAX], stored[IMAGE_MAX];
	FILE *f;
	ssize_t n;

	put_sample();
	ck_assert_int_gt(n = pread(fileno(t.file), written, sizeof(written), 0), 0);
	if (getenv("NATSD_WRITE_IMAGE") != NULL) {
		f = open_stored("version", IMAGE_VERSION, "wbx");
		ck_assert(fwrite(written, (size_t)n, 1, f) == 1 && fclose(f) == 0);
	}
	f = open_stored("version", IMAGE_VERSION, "rb");
	ck_assert_int_eq(pread(fileno(f), stored, sizeof(stored), 0), n);
	ck_assert_mem_eq(stored, written, (size_t)n);
	ck_assert(fclose(f) == 0 && fclose(t.file) == 0);
}
END_TEST

START_TEST(a_stored_image_is_served)
{
	struct rig r;

	memset(&t, 0, sizeof(t));
	t.file = open_stored("version", (unsigned)_i, "rb");
	rig_start_prepared(&r, 1, users, inherit);
	ck_assert_msg(t.result == 0, "%s", t.why.text);
	ck_assert(t.kept == (_i == 1 ? 2 : 3) && t.refused == 0);
	rig_send(t.clients[0], "yz\r\nPUB a 0\r\n\r\nPING\r\n");
	rig_expect(t.clients[0], "MSG a 1 5\r\nhello\r\nMSG a 1 3\r\nxyz\r\nPONG\r\n");
	rig_send(t.clients[1], "NG\r\n");
	rig_expect(t.clients[1], "hello\r\n\x82\x06PONG\r\n");
	if (_i > 1) {
		ck_assert_int_eq(recv(t.clients[2], (char[2]){ 0 }, 2, MSG_WAITALL), 2);
		sync_sealed(t.clients[2], 3);
	}
	finish(&r);
}
END_TEST

/* A real front has written it, in a_live_image of supervisor/front_parcel.py. */
START_TEST(a_stored_live_image_is_served)
{
	struct rig r;

	memset(&t, 0, sizeof(t));
	t.file = open_stored("live", (unsigned)_i, "rb");
	rig_start_prepared(&r, 1, users, inherit);
	ck_assert_msg(t.result == 0, "%s", t.why.text);
	ck_assert(t.kept == (_i == 1 ? 3 : 4) && t.refused == 0);
	rig_send(t.clients[0], "yz\r\nPUB a 0\r\n\r\nPING\r\n");
	rig_expect(t.clients[0], "MSG a 7 3\r\nxyz\r\nPONG\r\n");
	rig_expect(t.clients[1], "MSG a 8 3\r\nxyz\r\nMSG a 8 0\r\n\r\n");
	rig_send(t.clients[2], "NG\r\n");
	rig_expect(t.clients[2], "\x82\x06PONG\r\n");
	if (_i > 1)
		sync_sealed(t.clients[3], 0);
	while (r.shared->auditors != 0)
		rig_sync(t.clients[0]);
	rig_sync(t.clients[0]);
	rig_sync(t.clients[1]);
	finish(&r);
}
END_TEST

START_TEST(every_truncation_is_refused)
{
	struct image_record record;
	struct image_in in;

	put_sample();
	for (uint64_t n = t.out.bytes; n-- > 0;) {
		int rc;

		ck_assert_int_eq(ftruncate(fileno(t.file), (off_t)n), 0);
		for (rc = image_in_begin(&in, fileno(t.file), NULL, NOW, NULL); rc == 0; rc = image_get(&in, &record, NULL))
			ck_assert_int_ne(in.last, IMAGE_END);
		image_in_end(&in);
	}
	ck_assert_int_eq(fclose(t.file), 0);
}
END_TEST

/* ---- forged images ---- */

static struct image_login
signed_by_nkey(const char *signed_nonce, char text[BASE64_URL_TEXT(NKEY_SIG_BYTES)])
{
	uint8_t seed[NKEY_KEY_BYTES], sig[NKEY_SIG_BYTES];
	enum nkey_kind kind;

	ck_assert_int_eq(nkey_decode_seed(STR(SEED), &kind, seed), 0);
	ck_assert_int_eq(nkey_sign(seed, str_of(signed_nonce), sig), 0);
	base64_encode_url(sig, sizeof(sig), text);
	return ((struct image_login){ .state = IMAGE_LOGIN_PASSED, .nonce = STR("nonce"), .nkey = STR(NKEY), .sig = str_of(text) });
}

/* The honest client beside the forged one stays. */
static void
expect_forgery_closed(struct image_login honest, struct image_login forged, void (*options)(struct options *), bool at_once)
{
	struct rig r;

	begin();
	put_conn(1, LISTENER_CLIENT);
	put_login(honest);
	put_conn(2, LISTENER_CLIENT);
	put_login(forged);
	end(2);
	rig_start_prepared(&r, 1, options, inherit);
	ck_assert_int_eq(t.result, 0);
	ck_assert_uint_eq(t.refused, at_once);
	rig_expect(t.clients[1], VIOLATION);
	rig_expect_end(t.clients[1]);
	while (r.shared->auditors != 0)
		rig_sync(t.clients[0]);
	rig_sync(t.clients[0]);
	finish(&r);
}

/* The first is refused at once, the others by the audit. */
START_TEST(a_forged_login_is_closed)
{
	char good[BASE64_URL_TEXT(NKEY_SIG_BYTES)], bad[sizeof(good)];
	const struct image_login pairs[][2] = {
		{ password("alice", "pw"), password("alice", "wrong") },
		{ password("hashed", "pw"), password("hashed", "wrong") },
		{ password("hashed", "pw"), password("hashed", HASH_OF_PW) },
		{ signed_by_nkey("nonce", good), signed_by_nkey("other", bad) },
	};

	expect_forgery_closed(pairs[_i][0], pairs[_i][1], users, _i == 0);
}
END_TEST

static const uint8_t issuer_seed[NKEY_KEY_BYTES] = { 1 }, stranger_seed[NKEY_KEY_BYTES] = { 2 };

static void
account_key(const uint8_t *seed, char text[NKEY_PUBLIC_TEXT])
{
	uint8_t key[NKEY_KEY_BYTES];

	ck_assert_int_eq(nkey_public(seed, key), 0);
	nkey_encode(text, NKEY_ACCOUNT, key);
}

static void
callout(struct options *o)
{
	char issuer[NKEY_PUBLIC_TEXT];

	users(o);
	account_key(issuer_seed, issuer);
	free(o->callout_issuer);
	ck_assert_ptr_nonnull(o->callout_issuer = strdup(issuer));
}

static struct image_login
from_callout(const uint8_t *named_issuer, const uint8_t *signer, struct buf *token)
{
	char issuer[NKEY_PUBLIC_TEXT], claims[256];

	account_key(named_issuer, issuer);
	ck_assert_int_gt(snprintf(claims, sizeof(claims),
	    "{\"iss\":\"%s\",\"sub\":\"" NKEY "\",\"aud\":\"$G\","
	    "\"nats\":{\"type\":\"user\",\"version\":2,\"subs\":-1,\"payload\":-1}}", issuer), 0);
	ck_assert_int_eq(jwt_encode(token, str_of(claims), signer), 0);
	return ((struct image_login){ .state = IMAGE_LOGIN_PASSED, .admitted_jwt = buf_str(token), .callout_account = ACCOUNT_GLOBAL });
}

/* A stranger's own JWT is refused at once, one in the issuer's name by the audit. */
START_TEST(a_forged_jwt_is_closed)
{
	struct buf good = BUF_INIT(IMAGE_MAX), bad = BUF_INIT(IMAGE_MAX);

	expect_forgery_closed(from_callout(issuer_seed, issuer_seed, &good),
	    from_callout(_i == 0 ? stranger_seed : issuer_seed, stranger_seed, &bad), callout, _i == 0);
	buf_free(&good);
	buf_free(&bad);
}
END_TEST

/* The image denies the first CONNECT, and a true login comes before the audit's result. */
START_TEST(another_login_does_not_keep_forged_subscriptions)
{
	struct image_login forged = password("hashed", "wrong");
	struct rig r;

	begin();
	put_conn(1, LISTENER_CLIENT);
	forged.account = ACCOUNT_GLOBAL;
	image_put_client(&t.out, &(struct image_client){ .echo = true, .has_connected = false });
	image_put_login(&t.out, &forged);
	image_put_sub(&t.out, &(struct image_sub){ .sid = STR("1"), .subject = STR("a") });
	image_put_input(&t.out, &(struct image_input){ .rest = STR("CONNECT {\"user\":\"alice\",\"pass\":\"pw\"}\r\nPUB a 0\r\n\r\nPING\r\n") });
	end(1);
	rig_start_prepared(&r, 1, users, inherit_with_a_busy_helper);
	rig_expect(t.clients[0], "PONG\r\n");
	sem_post(&helper_may_go_on);
	finish(&r);
}
END_TEST

START_TEST(a_flood_of_logins_closes_no_inherited_client)
{
	struct rig r;

	begin();
	put_conn(1, LISTENER_CLIENT);
	put_login(password("hashed", "pw"));
	end(1);
	rig_start_prepared(&r, 1, users, inherit_with_a_full_queue);
	while (r.shared->auditors != 0)
		rig_sync(t.clients[0]);
	rig_sync(t.clients[0]);
	finish(&r);
}
END_TEST

static void
client_certificates(struct options *o)
{
	ck_assert_ptr_nonnull(o->tls = tls_options_new(NULL));
	o->tls->verify = true;
}

START_TEST(a_plain_connection_is_closed_where_tls_is_required)
{
	struct rig r;

	begin();
	put_conn(1, LISTENER_CLIENT);
	put_login(password("", ""));
	end(1);
	rig_start_prepared(&r, 1, client_certificates, inherit);
	ck_assert(t.result == 0 && t.refused == 1);
	rig_expect_end(t.clients[0]);
	finish(&r);
}
END_TEST

static struct test_pair authority, genuine, self_made;

static void
trusts_authority(struct options *o)
{
	client_certificates(o);
	o->tls->ca_pem = test_pair_cert_pem(&authority);
}

static void
pins_another(struct options *o)
{
	trusts_authority(o);
	ck_assert_ptr_nonnull(o->tls->pins = calloc(o->tls->npins = 1, TLS_PIN_BYTES));
}

enum forgery { HONEST, SELF_MADE, SELF_MADE_CONNECTING, NO_CERTIFICATE, UNREADABLE, OTHER_ANCHOR, UNPINNED, FORGERIES };

static void
put_certificate(enum forgery how)
{
	uint8_t anchor[TLS_HASH_BYTES], *der = NULL;
	int n = i2d_X509(how == SELF_MADE || how == SELF_MADE_CONNECTING ? self_made.cert : genuine.cert, &der);

	ck_assert_int_eq(X509_digest(how == OTHER_ANCHOR ? self_made.cert : authority.cert, EVP_sha256(), anchor, NULL), 1);
	if (how != NO_CERTIFICATE)
		image_put_certs(&t.out, &(struct image_certs){ .shown = { (const char *)der, (size_t)n - (how == UNREADABLE) },
		    .anchor = { (const char *)anchor, sizeof(anchor) }, .expires_s = 1 });
	OPENSSL_free(der);
}

/* The image says that the authority has issued the self-made one, which only the audit can refute. */
START_TEST(a_certificate_is_checked_again)
{
	struct image_tls tls = fresh_tls();
	struct rig r;

	authority = test_pair_make("/CN=ca", NULL, NULL);
	genuine = test_pair_make("/CN=u", NULL, &authority);
	self_made = test_pair_make("/CN=u", NULL, NULL);
	begin();
	put_conn(1, LISTENER_CLIENT);
	image_put_tls(&t.out, &tls);
	put_certificate((enum forgery)_i);
	put_login((struct image_login){ .state = _i == SELF_MADE_CONNECTING ? IMAGE_LOGIN_OPEN : IMAGE_LOGIN_PASSED });
	end(1);
	rig_start_prepared(&r, 1, _i == UNPINNED ? pins_another : trusts_authority, inherit);
	ck_assert(t.result == 0 && t.refused == (_i >= NO_CERTIFICATE));
	if (_i == HONEST) {
		while (r.shared->auditors != 0)
			sync_sealed(t.clients[0], 0);
		sync_sealed(t.clients[0], 0);
	} else {
		while (r.shared->auditors != 0)
			(void)usleep(1000);
		(void)shutdown(t.clients[0], SHUT_WR); /* a connection that has survived ends without an error */
		expect_sealed(t.clients[0], STR("\1\0")); /* close_notify */
		rig_expect_end(t.clients[0]);
	}
	finish(&r);
	test_pair_free(&authority);
	test_pair_free(&genuine);
	test_pair_free(&self_made);
}
END_TEST

/* Each but the last has one wrong field.  In that one the WebSocket denies output that is sealed. */
START_TEST(nonsense_about_tls_refuses_the_image)
{
	struct image_tls tls[10];
	struct rig r;

	for (size_t i = 0; i < sizeof(tls) / sizeof(tls[0]); i++)
		tls[i] = fresh_tls();
	tls[0].suite = 0x1304;
	tls[1].suite = 0x1302; /* has longer secrets */
	tls[2].write_number = UINT64_MAX;
	tls[3].fragment_max = 0;
	tls[4].fragment_max++;
	tls[5].update_bytes = 5;
	tls[6].partial = STR("\x17\3\3\xff\xff");
	tls[7].partial = STR("\x17\3\3\0\21" "0123456789abcdefg");
	tls[8].unsent_plain = tls[9].unsent_plain = 1;
	tls[9].unsent = STR("..");
	begin();
	put_conn(1, LISTENER_WEBSOCKET);
	image_put_tls(&t.out, &tls[_i]);
	image_put_ws(&t.out, &(struct image_ws){ .framed = 0 });
	end(1);
	rig_start_prepared(&r, 1, users, inherit);
	ck_assert_int_eq(t.result, -1);
	ck_assert_ptr_eq(strstr(t.why.text, _i < 9 ? "TLS: " : "WS: "), t.why.text);
	finish(&r);
}
END_TEST

static const struct {
	enum image_login_state state;
	struct image_record record;
	const char *why;
} nonsense[] = {
	{ IMAGE_LOGIN_AWAITED, { IMAGE_SUB, .sub = { .sid = { "1", 1 }, .subject = { ">", 1 } } }, "SUB: its connection has not logged in" },
	{ IMAGE_LOGIN_OPEN, { IMAGE_SUB, .sub = { .sid = { "1", 1 }, .subject = { ">", 1 } } }, "SUB: its connection has not logged in" },
	{ IMAGE_LOGIN_AWAITED, { IMAGE_INPUT, .input = { .verb = { "pub ", 4 } } }, "INPUT: no permitted operation begins like that" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_INPUT, .input = { .verb = { "ping\n", 5 } } }, "INPUT: no permitted operation begins like that" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_SUB, .sub = { .sid = { "1", 1 }, .subject = { "a\nb", 3 } } }, "SUB: it is invalid" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_LOGIN, .login = { 0 } }, "LOGIN is out of order" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_WS_INPUT, .ws_input = { 0 } }, "WS_INPUT: its connection has no WebSocket" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_CONN, .conn = { .kind = IMAGE_KIND_CLIENT, .listener = LISTENER_ROUTE, .cid = 2 } }, "CONN: it is invalid" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_CONN, .conn = { .worker = 1 } }, "CONN: there is no worker 1" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_REPLY, .reply = { .requester = 99, .responder = 1, .original = { "a", 1 } } }, "REPLY: it is invalid" },
	{ IMAGE_LOGIN_PASSED, { IMAGE_SERIAL, .serial = { 1 } }, "SERIAL is out of order" },
};

START_TEST(nonsense_refuses_the_image)
{
	struct image_login login = password("alice", "pw");
	struct rig r;

	begin();
	put_conn(1, LISTENER_CLIENT);
	login.state = (uint8_t)nonsense[_i].state;
	put_login(login);
	image_put(&t.out, nonsense[_i].record.type, &nonsense[_i].record.server);
	end(1);
	rig_start_prepared(&r, 1, users, inherit);
	ck_assert_int_eq(t.result, -1);
	ck_assert_str_eq(t.why.text, nonsense[_i].why);
	finish(&r);
}
END_TEST

UNIT_MAIN("image",
    (void)signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, this_version_is_stored);
    tcase_add_loop_test(tc, a_stored_image_is_served, 1, IMAGE_VERSION + 1);
    tcase_add_loop_test(tc, a_stored_live_image_is_served, 1, IMAGE_VERSION + 1);
    tcase_add_test(tc, every_truncation_is_refused);
    tcase_add_loop_test(tc, a_forged_login_is_closed, 0, 4);
    tcase_add_loop_test(tc, a_forged_jwt_is_closed, 0, 2);
    tcase_add_test(tc, another_login_does_not_keep_forged_subscriptions);
    tcase_add_test(tc, a_flood_of_logins_closes_no_inherited_client);
    tcase_add_test(tc, a_plain_connection_is_closed_where_tls_is_required);
    tcase_add_loop_test(tc, a_certificate_is_checked_again, 0, FORGERIES);
    tcase_add_loop_test(tc, nonsense_about_tls_refuses_the_image, 0, 10);
    tcase_add_loop_test(tc, nonsense_refuses_the_image, 0, sizeof(nonsense) / sizeof(nonsense[0]));)
