/* The records of MQTT: the stored sample of each version, and forgeries of it.  No JetStream runs. */
#include "config.h"

#include <sys/socket.h>

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/options/access.h"
#include "natsd-front/loop/unpack.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/host.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/unit.h"

#define FIRST_VERSION 3
#define IMAGE_MAX 4096
#define NOW ((struct mono){ 1000 * NS_PER_S })
#define TEXT(literal) { literal, sizeof(literal) - 1 }
#define ACK "$JS.ACK.$MQTT_msgs.c.1."
#define ALICE { .state = IMAGE_LOGIN_PASSED, .account = ACCOUNT_GLOBAL, .user = TEXT("alice"), .pass = TEXT("pw") }

enum place {
	SERVER, WATCHER, WATCHER_CLIENT, WATCHER_LOGIN, WATCHER_WILLS, WATCHER_ACKS,
	BROKERS, REQUEST, TENANT, SESSION, WILL, FILTER, CONSUMER, LIVE, SENT, WAITING, ABSENT, ABSENT_FILTER, BACKLOG, RETAINED,
	CONN, DEVICE, ALIAS, STAGED, LOGIN, INPUT, END, PLACES
};

/* A NATS client watches.  The device has room for one message, and half of its PUBACK is read. */
static const struct image_record sample[PLACES] = {
	[SERVER] = { IMAGE_SERVER, .server = { .workers = 1 } },
	[WATCHER] = { IMAGE_CONN, .conn = { .kind = IMAGE_KIND_CLIENT, .listener = LISTENER_CLIENT, .cid = 1 } },
	[WATCHER_CLIENT] = { IMAGE_CLIENT, .client = { .has_connected = true, .has_pinged = true } },
	[WATCHER_LOGIN] = { IMAGE_LOGIN, .login = ALICE },
	[WATCHER_WILLS] = { IMAGE_SUB, .sub = { .sid = TEXT("1"), .subject = TEXT("will.*") } },
	[WATCHER_ACKS] = { IMAGE_SUB, .sub = { .sid = TEXT("2"), .subject = TEXT("$JS.ACK.>") } },
	[BROKERS] = { IMAGE_MQTT, .mqtt = { TEXT("0123456789abcdef") } },
	[REQUEST] = { IMAGE_MQTT_REQUEST, .mqtt_request = { .account = ACCOUNT_GLOBAL, .subject = TEXT(ACK "1.1.0.0") } },
	[TENANT] = { IMAGE_MQTT_TENANT, .mqtt_tenant = { .account = ACCOUNT_GLOBAL } },
	[SESSION] = { IMAGE_MQTT_SESSION, .mqtt_session = { TEXT("d"), .seq = 1, .expiry_s = 60, .last_id = 7, .has_releases = true } },
	[WILL] = { IMAGE_MQTT_WILL, .mqtt_will = { .topic = TEXT("will/topic"), .payload = TEXT("w"), .subject = TEXT("will.carried") } },
	[FILTER] = { IMAGE_MQTT_FILTER, .mqtt_filter = { TEXT("t.>"), .options = 1, .is_started = true } },
	[CONSUMER] = { IMAGE_MQTT_CONSUMER, .mqtt_consumer = { TEXT("t.>"), 1, TEXT("c"), TEXT("$MQTT.sub.c"), NS_PER_S, 8 } },
	[LIVE] = { IMAGE_MQTT_LIVE, .mqtt_live = { 5 } },
	[SENT] = { IMAGE_MQTT_FLIGHT, .mqtt_flight = { TEXT("t.>"), 1, IMAGE_MQTT_SENT, 1, .id = 7, .seq = 2, .ack_subject = TEXT(ACK "2.2.0.0") } },
	[WAITING] = { IMAGE_MQTT_FLIGHT, .mqtt_flight = { TEXT("t.>"), 1, IMAGE_MQTT_WAITING, 1, .seq = 3, .ack_subject = TEXT(ACK "3.3.0.0"),
	    .packet = TEXT("\x32\7\0\1t\0\0\0x"), .expires_ms = INT64_MAX } },
	[ABSENT] = { IMAGE_MQTT_SESSION, .mqtt_session = { TEXT("absent"), .seq = 2, .left_ms = 1, .expiry_s = UINT32_MAX } },
	[ABSENT_FILTER] = { IMAGE_MQTT_FILTER, .mqtt_filter = { TEXT("r"), .options = 2 } },
	[BACKLOG] = { IMAGE_MQTT_BACKLOG, .mqtt_backlog = { TEXT("r"), .next = 5, .last = 9 } },
	[RETAINED] = { IMAGE_MQTT_FLIGHT, .mqtt_flight = { TEXT("r"), 0, IMAGE_MQTT_DORMANT, 2, .id = 1, .seq = 4, .is_retained = true } },
	[CONN] = { IMAGE_CONN, .conn = { .kind = IMAGE_KIND_MQTT, .listener = LISTENER_MQTT, .cid = 2 } },
	[DEVICE] = { IMAGE_MQTT_DEVICE, .mqtt_device = { TEXT("d"), .receive_max = 1, .packet_max = 100, .v5 = true, .is_fetching = true,
	    .deferred = TEXT("\x30\5\0\1t\0l") } },
	[ALIAS] = { IMAGE_MQTT_ALIAS, .mqtt_alias = { 2, TEXT("t") } },
	[STAGED] = { IMAGE_MQTT_STAGED, .mqtt_staged = { 9 } },
	[LOGIN] = { IMAGE_LOGIN, .login = ALICE },
	[INPUT] = { IMAGE_INPUT, .input = { .rest = TEXT("\x40\2") } },
	[END] = { IMAGE_END, .end = { 2 } },
};

static struct {
	FILE *file;
	int clients[2];
	unsigned nclients;
	int result;
	uint32_t refused;
	bool is_queued;
	struct err why;
} t;

static void
options(struct options *o)
{
	struct access_user *u = access_add_user(o->access, NULL);

	ck_assert(u != NULL && access_str(o->access, &u->name, STR("alice"), NULL) == 0 && access_str(o->access, &u->password, STR("pw"), NULL) == 0);
	o->access->has_users = true;
	o->mqtt_port = 1;
	o->max_sub_tokens = 3;
}

/* With another record in that place, or with none if it has no type. */
static void
write_sample(enum place changed, const struct image_record *other)
{
	struct image_out out;

	ck_assert_ptr_nonnull(t.file = tmpfile());
	image_out_begin(&out, fileno(t.file), NULL, NOW);
	for (enum place i = 0; i < PLACES; i++) {
		const struct image_record *r = i == changed ? other : &sample[i];

		if (r->type != IMAGE_NONE)
			image_put(&out, r->type, &r->server);
	}
	ck_assert_int_eq(image_out_end(&out, NULL), 0);
}

static int
take_socket(void *ctx, enum listener_id listener, struct local_adopt *a, struct err *e)
{
	int fds[2];

	(void)ctx, (void)listener, (void)e;
	ck_assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) == 0 && fcntl(fds[0], F_SETFL, O_NONBLOCK) != -1);
	a->fd = fds[0];
	t.clients[t.nclients++] = fds[1];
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
	for (unsigned i = 0; i < t.nclients; i++)
		ck_assert_int_eq(recv(t.clients[i], &early, 1, MSG_DONTWAIT), -1);
	t.refused = u.refused;
	unpack_serve(&u);
}

static void
finish(struct rig *r)
{
	while (t.nclients > 0)
		close(t.clients[--t.nclients]);
	rig_stop(r);
	ck_assert_int_eq(fclose(t.file), 0);
}

static void
exchange(struct str sent, struct str expected)
{
	char got[32];

	if (sent.n > 0)
		rig_send_bytes(t.clients[1], sent.p, sent.n);
	ck_assert_int_eq(recv(t.clients[1], got, expected.n, MSG_WAITALL), (ssize_t)expected.n);
	ck_assert_mem_eq(got, expected.p, expected.n);
}

static FILE *
open_stored(unsigned version, const char *mode)
{
	const char *top = getenv("srcdir");
	char path[4096];
	FILE *f;

	ck_assert_int_gt(snprintf(path, sizeof(path), "%s/tests/fuzz/corpus/image/mqtt-%u", top != NULL ? top : ".", version), 0);
	ck_assert_msg((f = fopen(path, mode)) != NULL, "%s", path);
	return (f);
}

/* As in test_image.c, NATSD_WRITE_IMAGE=1 writes the sample of a new version. */
START_TEST(this_version_is_stored)
{
	char written[IMAGE_MAX], stored[IMAGE_MAX];
	FILE *f;
	ssize_t n;

	write_sample(END, &sample[END]);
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

/* The subject of a kept device's Will follows from its topic, and not from the image. */
START_TEST(a_stored_image_is_served)
{
	struct rig r;

	t.file = open_stored((unsigned)_i, "rb");
	rig_start_prepared(&r, 1, options, inherit);
	ck_assert_msg(t.result == 0 && t.refused == 0, "%s", t.why.text);
	exchange(STR(""), STR("\x30\5\0\1t\0l"));
	exchange(STR("\0\7"), STR("\x32\7\0\1t\0\10\0x"));
	exchange(STR("\x30\7\0\0\3\x23\0\2y"), STR("\x30\5\0\1t\0y"));
	exchange(STR("\x3c\6\0\1t\0\11\0"), STR("\x50\2\0\11"));
	close(t.clients[--t.nclients]);
	rig_expect(t.clients[0], "MSG " ACK "1.1.0.0 2 0\r\n\r\nMSG " ACK "2.2.0.0 2 0\r\n\r\nMSG will.topic 1 1\r\nw\r\n");
	finish(&r);
}
END_TEST

/* For its login, and then for a subscription with too many tokens. */
START_TEST(a_refused_device_leaves_its_will)
{
	struct image_record other = sample[_i == 0 ? LOGIN : FILTER];
	struct rig r;

	if (_i == 0)
		other.login.pass = STR("wrong");
	else
		other.mqtt_filter.key = STR("a.b.c.d");
	write_sample(_i == 0 ? LOGIN : LIVE, &other);
	rig_start_prepared(&r, 1, options, inherit);
	ck_assert(t.result == 0 && t.refused == 1);
	exchange(STR(""), STR("\xe0\2\x87\0"));
	rig_expect_end(t.clients[1]);
	rig_expect(t.clients[0], "MSG " ACK "1.1.0.0 2 0\r\n\r\n");
	rig_expect(t.clients[0], _i == 0 ? "MSG will.carried 1 1\r\nw\r\n" : "MSG will.topic 1 1\r\nw\r\n");
	finish(&r);
}
END_TEST

static const struct {
	struct str subject;
	uint32_t account;
	bool is_sent;
} requests[] = {
	{ TEXT("will.late"), ACCOUNT_GLOBAL, true },
	{ TEXT("$JS.hub.API.CONSUMER.DELETE.$MQTT_msgs.c"), ACCOUNT_GLOBAL, true },
	{ TEXT("$JS.API.STREAM.PURGE.ORDERS"), ACCOUNT_GLOBAL, false },
	{ TEXT("$SYS.REQ.SERVER.PING"), ACCOUNT_SYSTEM, false },
};

static void
note_request(void *ctx, const struct account *account, const struct mqtt_request *r)
{
	(void)ctx, (void)account;
	t.is_queued |= str_eq(r->payload, STR("marked"));
}

static void
inherit_and_look(struct rig *r)
{
	inherit(r);
	t.is_queued = false;
	mqtt_requests_each(&r->shared->pub[0].worker->mqtt->broker, note_request, NULL);
}

START_TEST(a_request_must_be_one_of_mqtt)
{
	struct rig r;

	write_sample(REQUEST, &(struct image_record){ IMAGE_MQTT_REQUEST,
	    .mqtt_request = { .account = requests[_i].account, .subject = requests[_i].subject, .payload = TEXT("marked") } });
	rig_start_prepared(&r, 1, options, inherit_and_look);
	ck_assert(t.result == 0 && t.is_queued == requests[_i].is_sent);
	finish(&r);
}
END_TEST

static const struct {
	enum place place;
	struct image_record record;
	const char *why; /* NULL: that record is invalid */
} nonsense[] = {
	{ BROKERS, { IMAGE_MQTT, .mqtt = { TEXT("short") } }, NULL },
	{ ABSENT, { IMAGE_MQTT, .mqtt = { TEXT("0123456789abcdef") } }, "no use for it" },
	{ REQUEST, { IMAGE_MQTT_REQUEST, .mqtt_request = { .worker = 1 } }, NULL },
	{ TENANT, { IMAGE_MQTT_TENANT, .mqtt_tenant = { .worker = 1 } }, NULL },
	{ TENANT, { IMAGE_MQTT_TENANT, .mqtt_tenant = { .account = 99 } }, "no session of its own" },
	{ SESSION, { .type = IMAGE_NONE }, "MQTT_WILL: it has no session" },
	{ SESSION, { IMAGE_MQTT_SESSION, .mqtt_session = { .client_id = TEXT("a.>") } }, NULL },
	{ ABSENT, { IMAGE_MQTT_SESSION, .mqtt_session = { .client_id = TEXT("d") } }, NULL },
	{ WILL, { IMAGE_MQTT_WILL, .mqtt_will = { .topic = TEXT("a\r\n") } }, NULL },
	{ FILTER, { IMAGE_MQTT_FILTER, .mqtt_filter = { .key = TEXT("$MQTT.>") } }, NULL },
	{ FILTER, { IMAGE_MQTT_FILTER, .mqtt_filter = { .key = TEXT("a\nb") } }, NULL },
	{ FILTER, { IMAGE_MQTT_FILTER, .mqtt_filter = { .key = TEXT("\n") } }, NULL },
	{ CONSUMER, { IMAGE_MQTT_CONSUMER, .mqtt_consumer = { .filter = TEXT("t.>"), .part = 1, .name = TEXT("c"), .deliver_subject = TEXT("$MQTT.sub.*") } }, NULL },
	{ BACKLOG, { IMAGE_MQTT_BACKLOG, .mqtt_backlog = { TEXT("r"), .part = 1, .next = 1 } }, NULL },
	{ WAITING, { IMAGE_MQTT_FLIGHT, .mqtt_flight = { .id = 7 } }, NULL },
	{ WAITING, { IMAGE_MQTT_FLIGHT, .mqtt_flight = { TEXT("t.>"), 1, .seq = 2 } }, NULL },
	{ WAITING, { IMAGE_MQTT_FLIGHT, .mqtt_flight = { .queue = IMAGE_MQTT_DORMANT + 1 } }, NULL },
	{ WAITING, { IMAGE_MQTT_FLIGHT, .mqtt_flight = { .ack_subject = TEXT("$JS.API.STREAM.DELETE.S") } }, NULL },
	{ WAITING, { IMAGE_MQTT_FLIGHT, .mqtt_flight = { .queue = IMAGE_MQTT_WAITING, .qos = 1, .packet = TEXT("\x32\4\0\1t\0") } }, NULL },
	{ RETAINED, { IMAGE_MQTT_FLIGHT, .mqtt_flight = { .queue = IMAGE_MQTT_SENT } }, NULL },
	{ DEVICE, { .type = IMAGE_NONE }, "its device has not connected" },
	{ DEVICE, { IMAGE_MQTT_DEVICE, .mqtt_device = { .client_id = TEXT("absent") } }, "no session of its own" },
	{ ALIAS, { IMAGE_MQTT_DEVICE, .mqtt_device = { .client_id = TEXT("d") } }, "does not fit" },
	{ ALIAS, { IMAGE_MQTT_ALIAS, .mqtt_alias = { 65, TEXT("t") } }, NULL },
	{ LOGIN, { .type = IMAGE_NONE }, "lacks its device or its login" },
	{ LOGIN, { IMAGE_LOGIN, .login = { .state = IMAGE_LOGIN_OPEN } }, "lacks its device or its login" },
	{ INPUT, { IMAGE_SUB, .sub = { .sid = TEXT("1"), .subject = TEXT("t") } }, "a device has none" },
	{ INPUT, { IMAGE_INPUT, .input = { TEXT("pub "), TEXT("a 1\r\n"), true } }, "no permitted operation" },
};

START_TEST(nonsense_refuses_the_image)
{
	char invalid[64];
	struct rig r;

	write_sample(nonsense[_i].place, &nonsense[_i].record);
	rig_start_prepared(&r, 1, options, inherit);
	ck_assert_int_eq(t.result, -1);
	if (nonsense[_i].why == NULL)
		(void)snprintf(invalid, sizeof(invalid), "%s: it is invalid", image_name(nonsense[_i].record.type));
	ck_assert_msg(strstr(t.why.text, nonsense[_i].why != NULL ? nonsense[_i].why : invalid) != NULL, "%s", t.why.text);
	finish(&r);
}
END_TEST

UNIT_MAIN("mqtt_image",
    (void)signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, this_version_is_stored);
    tcase_add_loop_test(tc, a_stored_image_is_served, FIRST_VERSION, IMAGE_VERSION + 1);
    tcase_add_loop_test(tc, a_refused_device_leaves_its_will, 0, 2);
    tcase_add_loop_test(tc, a_request_must_be_one_of_mqtt, 0, sizeof(requests) / sizeof(requests[0]));
    tcase_add_loop_test(tc, nonsense_refuses_the_image, 0, sizeof(nonsense) / sizeof(nonsense[0]));)
