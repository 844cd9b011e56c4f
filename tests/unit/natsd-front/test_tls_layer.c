/* natsd's record layer against OpenSSL, on memory, for each cipher suite that it knows and in both roles. */
#include "config.h"

#include <sys/param.h>

#include <openssl/err.h>
#include <openssl/rsa.h>
#include <string.h>

#include "natsd-front/tls/detach.h"
#include "natsd-front/tls/layer.h"
#include "natsd-front/tls/library.h"
#include "tests/unit/natsd-front/tls_client.h"
#include "tests/unit/unit.h"

/* A setup is twice the index of a suite, plus 1 if natsd has dialled. */
#define SUITES_1_3 3
#define SUITES_EC 6 /* each kind of record comes once among these; the others have RSA keys */
#define SUITES 11
#define SETUPS_1_3 (2 * SUITES_1_3)
#define SETUPS_EC (2 * SUITES_EC)
#define SETUPS (2 * SUITES)
#define CBC_SETUP SETUPS
#define DATA_MAX 100000U

static const char *const suite_names[SUITES + 1] = {
	"TLS_AES_128_GCM_SHA256",
	"TLS_AES_256_GCM_SHA384",
	"TLS_CHACHA20_POLY1305_SHA256",
	"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
	"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
	"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
	"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
	"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
	"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	"TLS_RSA_WITH_AES_128_GCM_SHA256",
	"TLS_RSA_WITH_AES_256_GCM_SHA384",
	"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
};

static struct test_pair own, own_rsa;
static SSL_SESSION *resumed; /* by the next handshake; NULL: none */
static struct tls_context *context;
static SSL_CTX *client_context;
static char pattern[DATA_MAX];

/* natsd's end and OpenSSL's.  They keep these names where natsd has dialled. */
static struct {
	struct tls *server;
	SSL *client;
	struct buf to_client, to_server; /* sealed, and not delivered yet */
	struct buf heard;		 /* by the server */
	int updates, alert;		 /* that the client has read; -1: no alert */
	size_t longest;			 /* record that it has read */
	const struct tls_suite *suite;	 /* NULL: the handshake goes on */
	uint64_t nonce;			 /* the explicit one of the next record to the client; 0: any */
} t;

static void
watch(int write, int version, int type, const void *p, size_t n, SSL *ssl, void *arg)
{
	const uint8_t *bytes = p;

	(void)version;
	(void)ssl;
	(void)arg;
	if (write || n < 2)
		return;
	t.updates += type == SSL3_RT_HANDSHAKE && bytes[0] == SSL3_MT_KEY_UPDATE;
	if (type == SSL3_RT_ALERT)
		t.alert = bytes[1];
	if (type == SSL3_RT_HEADER)
		t.longest = MAX(t.longest, (size_t)bytes[3] << 8 | bytes[4]);
}

static void
collect(void)
{
	char *p;
	long n = BIO_get_mem_data(SSL_get_wbio(t.client), &p);

	ck_assert_int_eq(buf_add(&t.to_server, p, (size_t)n), 0);
	ck_assert_int_eq(BIO_reset(SSL_get_wbio(t.client)), 1);
}

/* OpenSSL accepts any explicit nonce, also one that it has seen before. */
static void
check_nonces(void)
{
	uint64_t nonce;

	for (size_t at = 0; at < t.to_client.len; at += tls_record_bytes(t.to_client.data + at)) {
		memcpy(&nonce, t.to_client.data + at + TLS_RECORD_HEAD, sizeof(nonce));
		ck_assert(t.nonce == 0 || be64toh(nonce) == t.nonce);
		t.nonce = be64toh(nonce) + 1;
	}
}

static void
deliver(void)
{
	if (t.suite != NULL && t.suite->explicit_bytes != 0)
		check_nonces();
	if (t.to_client.len > 0)
		ck_assert_int_gt(BIO_write(SSL_get_rbio(t.client), t.to_client.data, (int)t.to_client.len), 0);
	t.to_client.len = 0;
}

static void
offer_only(int setup)
{
	const char *name = suite_names[setup / 2];

	if (setup < SETUPS_1_3)
		ck_assert_int_eq(SSL_set_ciphersuites(t.client, name), 1);
	else
		ck_assert(SSL_set_max_proto_version(t.client, TLS1_2_VERSION) == 1 &&
		    SSL_set_cipher_list(t.client, OPENSSL_cipher_name(name)) == 1);
}

/* The tickets of TLS 1.3 are not delivered yet.  fragment: a TLSEXT_max_fragment_length. */
static void
begin_with(int setup, uint8_t fragment)
{
	const struct test_pair *pair = setup < SETUPS_EC ? &own : &own_rsa;
	bool dials = setup % 2 == 1;
	SSL *accepting;
	enum tls_result result = TLS_MORE;

	memset(&t, 0, sizeof(t));
	t.to_client = t.to_server = t.heard = BUF_INIT(INT32_MAX);
	t.alert = -1;
	ck_assert((t.server = tls_new(context, dials ? TLS_DIAL : TLS_CLIENTS)) != NULL && (t.client = SSL_new(client_context)) != NULL);
	accepting = dials ? t.client : t.server->ssl;
	ck_assert(SSL_use_certificate(accepting, pair->cert) == 1 && SSL_use_PrivateKey(accepting, pair->key) == 1);
	ck_assert(SSL_set_tlsext_max_fragment_length(t.client, fragment) == 1 && SSL_set_session(t.client, resumed) == 1);
	offer_only(setup);
	SSL_set_bio(t.client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
	SSL_set_msg_callback(t.client, watch);
	while (result == TLS_MORE) {
		deliver();
		(void)(dials ? SSL_accept : SSL_connect)(t.client);
		collect();
		t.server->io = (struct tls_io){ .in = t.to_server.data, .in_n = t.to_server.len };
		result = tls_handshake(t.server, &t.to_client, NULL);
		t.to_server.len = 0;
	}
	ck_assert(result == TLS_OK && tls_can_detach(t.server) == (setup < CBC_SETUP));
	if (dials || setup >= SETUPS_1_3) {
		deliver();
		ck_assert_int_eq(SSL_do_handshake(t.client), 1);
		collect();
		ck_assert((t.to_server.len > 0) == (setup < SETUPS_1_3));
	}
	t.suite = setup < CBC_SETUP ? t.server->layer->in.suite : NULL;
}

static void
begin(int setup)
{
	begin_with(setup, TLSEXT_max_fragment_length_DISABLED);
}

static void
end(void)
{
	tls_free(t.server, NULL);
	SSL_free(t.client);
	buf_free(&t.to_client);
	buf_free(&t.to_server);
	buf_free(&t.heard);
	ERR_clear_error();
}

static struct tls *
successor(void)
{
	const struct tls_layer *l = t.server->layer;
	struct image_tls r = { .suite = 0 };
	struct err e = { .text = "" };
	struct tls *next;

	if (t.server->ssl != NULL)
		ck_assert_int_eq(tls_detach(t.server), 0);
	tls_layer_pack(t.server->layer, &r);
	r.key_wear = t.server->key_wear;
	ck_assert_msg((next = tls_inherit(&r, &e)) != NULL, "%s", e.text);
	if (l->is_client)
		ck_assert_int_eq(tls_layer_unpack_client(next->layer,
		    &(struct image_tls_dial){ .ticket_head = l->ticket_head, .ticket_left = l->ticket_left }, &e), 0);
	return (next);
}

static void
hand_over(void)
{
	struct tls *next = successor();

	tls_free(t.server, NULL);
	t.server = next;
	tls_inherited_begin(next);
}

/* The server reads the first n bytes, and takes their plaintext in pieces of `room`. */
static enum tls_result
server_reads(size_t n, size_t room)
{
	enum tls_result result = TLS_OK;
	uint8_t *to = malloc(room);
	size_t got;

	t.server->io = (struct tls_io){ .in = t.to_server.data, .in_n = n };
	while (result == TLS_OK && tls_holds(t.server)) {
		result = tls_open(t.server, to, room, &got, &t.to_client);
		ck_assert_int_eq(buf_add(&t.heard, to, got), 0);
	}
	free(to);
	t.server->io.in_n = 0;
	buf_drop_front(&t.to_server, n);
	ck_assert_uint_eq(ERR_peek_error(), 0);
	return (result == TLS_OK ? TLS_MORE : result);
}

static void
server_hears(struct str expected, size_t room)
{
	ck_assert_int_eq(server_reads(t.to_server.len, room), TLS_MORE);
	ck_assert(str_eq(buf_str(&t.heard), expected));
	t.heard.len = 0;
}

static void
server_says(size_t n)
{
	for (size_t at = 0; at < n; at += TLS_RECORD_BYTES)
		ck_assert_int_eq(tls_seal(t.server, (const uint8_t *)pattern + at, MIN(n - at, TLS_RECORD_BYTES), &t.to_client), 0);
}

static void
client_says(struct str data)
{
	tls_send(t.client, data.p, data.n);
	collect();
}

static void
client_hears(size_t n)
{
	static char got[DATA_MAX];

	deliver();
	tls_recv(t.client, got, n);
	ck_assert_mem_eq(got, pattern, n);
}

static void
client_updates(int request)
{
	ck_assert(SSL_key_update(t.client, request) == 1 && SSL_do_handshake(t.client) == 1);
	collect();
}

/* What SSL_get_error says when all is delivered. */
static int
client_reads_on(void)
{
	char byte;

	deliver();
	return (SSL_get_error(t.client, SSL_read(t.client, &byte, 1)));
}

static void
converse(size_t n, size_t room)
{
	client_says((struct str){ pattern, n });
	server_hears((struct str){ pattern, n }, room);
	server_says(n);
	client_hears(n);
}

/* A copy of the secret with which the client seals next, as the server has followed it. */
static struct tls_secret
clients_secret(void)
{
	struct tls_secret s = t.server->layer->in;

	s.cipher = NULL;
	return (s);
}

static void
put_sealed(struct tls_secret *s, uint8_t type, struct str content, struct buf *out)
{
	size_t n = content.n + tls_record_extra(s->suite);

	ck_assert(tls_record_seal(s, type, content, buf_room(out, n)));
	out->len += n;
}

/* ---- valid input ---- */

START_TEST(records_equal_those_of_openssl)
{
	struct buf ours = BUF_INIT(INT32_MAX);
	struct tls_secret s;

	begin(_i);
	server_hears(STR_NONE, 100);
	s = clients_secret();
	for (size_t i = 1; i < 700; i++) { /* beyond one byte of the number */
		struct str data = { pattern, i % 100 == 0 ? TLS_RECORD_BYTES : i };

		client_says(data);
		if (i == 1)
			ck_assert(tls_secret_continue(&s, buf_str(&t.to_server)));
		put_sealed(&s, SSL3_RT_APPLICATION_DATA, data, &ours);
		if (i % 300 != 0 || t.suite->is_1_2)
			continue;
		client_updates(SSL_KEY_UPDATE_NOT_REQUESTED);
		put_sealed(&s, SSL3_RT_HANDSHAKE, TLS_KEY_UPDATE, &ours);
		ck_assert(tls_secret_update(&s));
	}
	ck_assert(str_eq(buf_str(&ours), buf_str(&t.to_server)));
	tls_secret_wipe(&s);
	buf_free(&ours);
	end();
}
END_TEST

START_TEST(all_sizes_pass_through_many_hand_overs)
{
	static const size_t sizes[] = { 1, 2, 15, 16, 17, 4096, 16383, 16384, 16385, DATA_MAX }, rooms[] = { 7, 16384, 16385, 65536 };

	begin(_i);
	for (size_t r = 0; r < sizeof(rooms) / sizeof(rooms[0]); r++) {
		hand_over();
		for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++)
			converse(sizes[i], rooms[r]);
		ck_assert_ptr_null(t.server->layer->buffer);
	}
	ck_assert(t.updates == 0 && (t.suite->is_1_2 || SSL_SESSION_is_resumable(SSL_get_session(t.client))));
	ck_assert(strcmp(tls_version(t.server), _i < SETUPS_1_3 ? "1.3" : "1.2") == 0);
	ck_assert_str_eq(tls_cipher(t.server), suite_names[_i / 2]);
	ck_assert_int_eq(SSL_shutdown(t.client), 0);
	collect();
	ck_assert_int_eq(server_reads(t.to_server.len, 100), TLS_OVER);
	tls_say_end(t.server, &t.to_client);
	ck_assert_int_eq(client_reads_on(), SSL_ERROR_ZERO_RETURN);
	ck_assert_int_eq(tls_seal(t.server, (const uint8_t *)pattern, 1, &t.to_client), -1);
	end();
}
END_TEST

static void
client_says_script(void)
{
	client_says(STR("one "));
	if (!t.suite->is_1_2)
		client_updates(SSL_KEY_UPDATE_REQUESTED);
	client_says(STR("two"));
}

/* The first cut finds OpenSSL at that byte, and the second the layer. */
START_TEST(input_is_cut_at_every_byte)
{
	for (size_t at = 0, n = 0; at <= n; at += unit_step(5)) {
		begin(_i);
		for (int round = 0; round < 2; round++) {
			client_says_script();
			n = MAX(n, t.to_server.len);
			ck_assert_int_eq(server_reads(MIN(at, t.to_server.len), 100), TLS_MORE);
			hand_over();
			hand_over();
			server_hears(STR("one two"), 100);
			t.updates = 0;
			converse(10, 100);
			ck_assert_int_eq(t.updates, !t.suite->is_1_2);
		}
		end();
	}
}
END_TEST

/* OpenSSL completes records that it has read in parts, and then stops within another. */
START_TEST(the_layer_follows_records_in_parts)
{
	for (size_t part = 1; part < 40; part += unit_step(5)) {
		begin(_i);
		client_says_script();
		client_says_script();
		while (t.to_server.len > part)
			ck_assert_int_eq(server_reads(part, 100), TLS_MORE);
		hand_over();
		server_hears(STR("one twoone two"), 100);
		converse(10, 100);
		end();
	}
}
END_TEST

/* In round 0 OpenSSL serves and the layer follows. */
START_TEST(keys_are_updated_from_either_side)
{
	begin(_i);
	for (int round = 0; round < 3; round++) {
		converse(10, 100);
		t.updates = 0;
		client_updates(SSL_KEY_UPDATE_NOT_REQUESTED);
		converse(10, 100);
		ck_assert_int_eq(t.updates, 0);
		client_updates(SSL_KEY_UPDATE_REQUESTED);
		client_updates(SSL_KEY_UPDATE_REQUESTED);
		converse(10, 100);
		converse(10, 100);
		ck_assert(round == 0 ? t.updates >= 1 : t.updates == 1); /* OpenSSL may answer each request */
		hand_over();
	}
	end();
}
END_TEST

/* The key is worn out by the second of four writes.  The hand-over comes before each of them, or never. */
START_TEST(a_worn_key_is_replaced_at_the_same_place)
{
	for (int place = 0; place <= 4; place++) {
		begin(_i);
		t.server->key_wear = TLS_BYTES_PER_KEY - 1500;
		for (int i = 0; i < 4; i++) {
			if (i == place)
				hand_over();
			converse(1000, 100);
			ck_assert_int_eq(t.updates, i >= 2 && !t.suite->is_1_2 && t.suite->cipher != EVP_chacha20_poly1305);
		}
		end();
	}
}
END_TEST

/* The answer waits for the next data, as OpenSSL's does. */
START_TEST(an_owed_update_is_handed_over)
{
	begin(_i);
	converse(10, 100);
	client_updates(SSL_KEY_UPDATE_REQUESTED);
	server_hears(STR_NONE, 100);
	hand_over();
	hand_over();
	ck_assert_uint_eq(t.to_client.len, 0);
	converse(10, 100);
	ck_assert_int_eq(t.updates, 1);
	end();
}
END_TEST

/* In a resumed handshake of TLS 1.2, the server's ChangeCipherSpec comes first. */
START_TEST(a_resumed_session_is_handed_over)
{
	begin(2 * _i);
	converse(10, 100);
	resumed = SSL_SESSION_dup(SSL_get_session(t.client));
	end();
	begin(2 * _i);
	SSL_SESSION_free(resumed);
	resumed = NULL;
	ck_assert_int_eq(SSL_session_reused(t.client), 1);
	for (int round = 0; round < 2; round++) {
		converse(10, 100);
		hand_over();
	}
	end();
}
END_TEST

START_TEST(cbc_stays_with_openssl)
{
	begin(CBC_SETUP + _i);
	ck_assert_int_eq(tls_detach(t.server), -1);
	converse(DATA_MAX, 100);
	end();
}
END_TEST

START_TEST(short_records_stay_short)
{
	begin_with(2 * _i, TLSEXT_max_fragment_length_512);
	hand_over();
	converse(1, 100);
	t.longest = 0;
	converse(5000, 65536);
	ck_assert_uint_eq(t.longest, 512 + tls_record_extra(t.suite) - TLS_RECORD_HEAD);
	end();
}
END_TEST

/* ---- who may seal ---- */

START_TEST(a_successor_seals_nothing_before_it_serves)
{
	struct buf out = BUF_INIT(100);
	struct tls *next;
	uint8_t to[100];
	size_t got;

	begin(_i);
	ck_assert_int_eq(tls_layer_seal(t.server->layer, STR("x"), &out), -1); /* it only follows */
	next = successor();
	ck_assert_int_eq(tls_seal(next, (const uint8_t *)pattern, 1, &out), -1);
	next->io = (struct tls_io){ .in = (const uint8_t *)"PING\r\n", .in_n = 6 };
	ck_assert_int_eq(tls_open(next, to, sizeof(to), &got, &out), TLS_FAILED);
	tls_say_end(next, &out);
	ck_assert_uint_eq(out.len, 0);
	tls_free(next, NULL);
	hand_over();
	converse(10, 100);
	end();
}
END_TEST

/* The layer has missed a record of OpenSSL, has counted one too many, or has another secret. */
START_TEST(after_a_wrong_note_nothing_is_sealed)
{
	for (int fault = 0; fault < 3; fault++) {
		begin(_i);
		converse(10, 100);
		if (fault < 2)
			t.server->layer->out.number += fault == 0 ? UINT64_MAX : 1;
		else
			t.server->layer->out.bytes[0] ^= 1;
		ck_assert(tls_detach(t.server) == -1 && !tls_can_detach(t.server));
		ck_assert_int_eq(tls_seal(t.server, (const uint8_t *)pattern, 1, &t.to_client), -1);
		tls_say_end(t.server, &t.to_client);
		ck_assert(t.to_client.len == 0 && ERR_peek_error() == 0);
		end();
	}
}
END_TEST

/* OpenSSL refuses it with a warning, which most clients take for the end. */
START_TEST(a_renegotiation_ends_the_connection)
{
	begin(_i);
	hand_over();
	ck_assert_int_eq(SSL_renegotiate(t.client), 1);
	(void)SSL_do_handshake(t.client);
	collect();
	ck_assert_int_eq(server_reads(t.to_server.len, 100), TLS_FAILED);
	(void)client_reads_on();
	ck_assert_int_eq(t.alert, SSL_AD_UNEXPECTED_MESSAGE);
	end();
}
END_TEST

/* Only the layer can hand such a one over. */
START_TEST(a_key_update_comes_in_two_parts)
{
	const struct str message = STR("\x18\0\0\1\1");
	struct tls_secret s;

	begin(0);
	s = clients_secret();
	for (int round = 0; round < 2; round++) {
		put_sealed(&s, SSL3_RT_HANDSHAKE, (struct str){ message.p, (size_t)_i }, &t.to_server);
		server_hears(STR_NONE, 100);
		if (round == 0)
			ck_assert_int_eq(tls_detach(t.server), -1);
		else
			hand_over();
		put_sealed(&s, SSL3_RT_HANDSHAKE, (struct str){ message.p + _i, message.n - (size_t)_i }, &t.to_server);
		ck_assert(tls_secret_update(&s));
		put_sealed(&s, SSL3_RT_APPLICATION_DATA, STR("x"), &t.to_server);
		server_hears(STR("x"), 100);
		hand_over();
		server_says(1);
		client_hears(1);
		ck_assert_int_eq(t.updates, round + 1);
	}
	tls_secret_wipe(&s);
	end();
}
END_TEST

/* Two tickets and a KeyUpdate are cut into two records at every byte.  OpenSSL reads them in round 0. */
#define TICKET "\4\0\0\21" "\0\0\1\0" "aged" "\1n" "\0\3abc" "\0\0"
START_TEST(tickets_come_in_parts)
{
	const struct str all = STR(TICKET TICKET "\x18\0\0\1\0");
	struct tls_secret s;

	begin(2 * _i + 1);
	converse(10, 100);
	s = clients_secret();
	for (int round = 0; round < 2; round++) {
		for (size_t at = 1; at < all.n; at++) {
			put_sealed(&s, SSL3_RT_HANDSHAKE, (struct str){ all.p, at }, &t.to_server);
			server_hears(STR_NONE, 100);
			if (round == 1)
				hand_over();
			else if (at < sizeof(TICKET) - 1)
				ck_assert_int_eq(tls_detach(t.server), -1);
			put_sealed(&s, SSL3_RT_HANDSHAKE, (struct str){ all.p + at, all.n - at }, &t.to_server);
			ck_assert(tls_secret_update(&s));
			put_sealed(&s, SSL3_RT_APPLICATION_DATA, STR("x"), &t.to_server);
			server_hears(STR("x"), 100);
		}
		hand_over();
	}
	tls_secret_wipe(&s);
	end();
}
END_TEST

/* ---- odd and bad input ---- */

/* clang-format off */
#define TEXT(literal) { literal, sizeof(literal) - 1 }
static const struct odd {
	const char *name;
	struct str raw;	     /* sent as it is; or else: */
	size_t filler;	     /* bytes of content before the next */
	struct str inner[2]; /* content and type of one or two records */
	size_t padding, repeats;
	enum tls_result result;
	int alert;
} odds[] = {
	{ "padding", .inner = { TEXT("a\0\x17") }, .padding = 300, .result = TLS_MORE, .alert = -1 },
	{ "a full record with padding", .filler = 16384, .inner = { TEXT("\x17") }, .padding = 239, .result = TLS_MORE, .alert = -1 },
	{ "empty records", .inner = { TEXT("\x17") }, .repeats = 15, .result = TLS_MORE, .alert = -1 },
	{ "user_canceled", .inner = { TEXT("\1\x5a\x15"), TEXT("a\x17") }, .result = TLS_MORE, .alert = -1 },
	{ "data after close_notify", .inner = { TEXT("\1\0\x15"), TEXT("a\x17") }, .result = TLS_OVER, .alert = -1 },
	{ "a fatal alert", .inner = { TEXT("\2\x50\x15") }, .result = TLS_FAILED, .alert = -1 },
	{ "too many empty records", .inner = { TEXT("\x17") }, .repeats = 40, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "only padding", .inner = { TEXT("\0") }, .padding = 9, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "too much content", .filler = 16385, .inner = { TEXT("\x17") }, .result = TLS_FAILED, .alert = SSL_AD_RECORD_OVERFLOW },
	{ "too much padding", .filler = 16384, .inner = { TEXT("\x17") }, .padding = 240, .result = TLS_FAILED, .alert = SSL_AD_RECORD_OVERFLOW },
	{ "change_cipher_spec", .inner = { TEXT("\1\x14") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "a long alert", .inner = { TEXT("\1\0\0\x15") }, .result = TLS_FAILED, .alert = SSL_AD_DECODE_ERROR },
	{ "an empty handshake record", .inner = { TEXT("\x16") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "a ClientHello", .inner = { TEXT("\1\0\0\0\x16") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "data within a ticket", .inner = { TEXT("\4\0\0\21\0\x16"), TEXT("a\x17") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "a CertificateRequest", .inner = { TEXT("\15\0\0\3\0\0\0\x16") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "an unknown request", .inner = { TEXT("\x18\0\0\1\2\x16") }, .result = TLS_FAILED, .alert = SSL_AD_ILLEGAL_PARAMETER },
	{ "more behind a KeyUpdate", .inner = { TEXT("\x18\0\0\1\0\x18\x16") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "data within a KeyUpdate", .inner = { TEXT("\x18\0\0\1\x16"), TEXT("a\x17") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "the old key after a KeyUpdate", .inner = { TEXT("\x18\0\0\1\0\x16"), TEXT("a\x17") }, .result = TLS_FAILED, .alert = SSL_AD_BAD_RECORD_MAC },
	{ "a plain alert", .raw = TEXT("\x15\3\3\0\2\1\0"), .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "plain text", .raw = TEXT("PING\r\n"), .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "only a tag", .raw = TEXT("\x17\3\3\0\20" "0123456789abcdef"), .result = TLS_FAILED, .alert = SSL_AD_BAD_RECORD_MAC },
	{ "the largest length", .raw = TEXT("\x17\3\3\xff\xff"), .result = TLS_FAILED, .alert = SSL_AD_RECORD_OVERFLOW },
}, odds_1_2[] = {
	{ "zeros at the end", .inner = { TEXT("a\0\0\x17") }, .result = TLS_MORE, .alert = -1 },
	{ "a full record", .filler = 16384, .inner = { TEXT("\x17") }, .result = TLS_MORE, .alert = -1 },
	{ "empty records", .inner = { TEXT("\x17") }, .repeats = 15, .result = TLS_MORE, .alert = -1 },
	{ "a warning", .inner = { TEXT("\1\x70\x15"), TEXT("a\x17") }, .result = TLS_MORE, .alert = -1 },
	{ "data after close_notify", .inner = { TEXT("\1\0\x15"), TEXT("a\x17") }, .result = TLS_OVER, .alert = -1 },
	{ "a fatal close_notify", .inner = { TEXT("\2\0\x15") }, .result = TLS_FAILED, .alert = -1 },
	{ "a fatal user_canceled", .inner = { TEXT("\2\x5a\x15"), TEXT("a\x17") }, .result = TLS_FAILED, .alert = -1 },
	{ "an unknown level", .inner = { TEXT("\3\x5a\x15"), TEXT("a\x17") }, .result = TLS_FAILED, .alert = -1 },
	{ "no_renegotiation", .inner = { TEXT("\1\x64\x15"), TEXT("a\x17") }, .result = TLS_FAILED, .alert = -1 },
	{ "a long alert", .inner = { TEXT("\1\0\0\x15") }, .result = TLS_FAILED, .alert = SSL_AD_DECODE_ERROR },
	{ "too many warnings", .inner = { TEXT("\1\x70\x15") }, .repeats = 40, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "too many empty records", .inner = { TEXT("\x17") }, .repeats = 40, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "too much content", .filler = 16385, .inner = { TEXT("\x17") }, .result = TLS_FAILED, .alert = SSL_AD_RECORD_OVERFLOW },
	{ "change_cipher_spec", .inner = { TEXT("\1\x14") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "a KeyUpdate", .inner = { TEXT("\x18\0\0\1\0\x16") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "a ticket", .inner = { TEXT("\4\0\0\6\0\0\0\0\0\0\x16") }, .result = TLS_FAILED, .alert = SSL_AD_UNEXPECTED_MESSAGE },
	{ "a plain alert", .raw = TEXT("\x15\3\3\0\2\1\0"), .result = TLS_FAILED, .alert = SSL_AD_BAD_RECORD_MAC },
	{ "another version", .raw = TEXT("\x17\3\1\0\30"), .result = TLS_FAILED, .alert = SSL_AD_PROTOCOL_VERSION },
	{ "the largest length", .raw = TEXT("\x17\3\3\xff\xff"), .result = TLS_FAILED, .alert = SSL_AD_RECORD_OVERFLOW },
};
/* clang-format on */

static void
put_odd(const struct odd *odd)
{
	static char inner[TLS_RECORD_BYTES + 300];
	struct tls_secret s = clients_secret();

	ck_assert_int_eq(buf_add_str(&t.to_server, odd->raw), 0);
	for (size_t i = 0; i < 2 && odd->inner[i].n > 0; i++) {
		size_t n = odd->filler + odd->inner[i].n + odd->padding - 1;

		memset(inner, 0, sizeof(inner));
		memcpy(inner, pattern, odd->filler);
		memcpy(inner + odd->filler, odd->inner[i].p, odd->inner[i].n);
		for (size_t k = 0; k <= odd->repeats; k++)
			put_sealed(&s, (uint8_t)inner[n], (struct str){ inner, n }, &t.to_server);
	}
	tls_secret_wipe(&s);
}

/* OpenSSL gives the same result and data.  Its choice of alert differs between releases. */
static void
compare_with_openssl(const struct odd *odd, int setup)
{
	struct buf expected = BUF_INIT(DATA_MAX);

	begin(setup);
	converse(1, 100);
	put_odd(odd);
	ck_assert_msg(server_reads(t.to_server.len, DATA_MAX) == odd->result, "OpenSSL: %s", odd->name);
	ck_assert_int_eq(buf_add_str(&expected, buf_str(&t.heard)), 0);
	end();
	begin(setup);
	hand_over();
	converse(1, 100);
	put_odd(odd);
	ck_assert_msg(server_reads(t.to_server.len, DATA_MAX) == odd->result && str_eq(buf_str(&t.heard), buf_str(&expected)), "%s", odd->name);
	(void)client_reads_on();
	ck_assert_msg(t.alert == odd->alert, "%s: alert %d", odd->name, t.alert);
	ck_assert_int_eq(tls_seal(t.server, (const uint8_t *)pattern, 1, &t.to_client), odd->result == TLS_FAILED ? -1 : 0);
	buf_free(&expected);
	end();
}

START_TEST(odd_input_ends_as_with_openssl)
{
	if (_i < SETUPS_1_3)
		for (size_t i = 0; i < sizeof(odds) / sizeof(odds[0]); i++)
			compare_with_openssl(&odds[i], _i);
	else
		for (size_t i = 0; i < sizeof(odds_1_2) / sizeof(odds_1_2[0]); i++)
			compare_with_openssl(&odds_1_2[i], _i);
}
END_TEST

/* A longer length waits for more, which then comes.  The last round repeats the record instead. */
START_TEST(a_changed_or_repeated_record_yields_nothing)
{
	struct buf record = BUF_INIT(100);
	struct tls *before;

	begin(2 * _i);
	hand_over();
	before = t.server;
	client_says(STR("data"));
	ck_assert_int_eq(buf_add_str(&record, buf_str(&t.to_server)), 0);
	for (size_t bit = 0; bit <= record.len * 8; bit++) {
		t.server = before;
		t.server = successor();
		t.to_server.len = 0;
		ck_assert(buf_add_str(&t.to_server, buf_str(&record)) == 0 && buf_add_str(&t.to_server, buf_str(&record)) == 0 &&
		    buf_add(&t.to_server, pattern, TLS_RECORD_BYTES) == 0);
		if (bit < record.len * 8)
			t.to_server.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
		ck_assert_int_eq(server_reads(t.to_server.len, 100), TLS_FAILED);
		ck_assert_uint_eq(t.heard.len, bit < record.len * 8 ? 0 : 4);
		tls_free(t.server, NULL);
	}
	t.server = before;
	buf_free(&record);
	end();
}
END_TEST

static void
make_contexts(void)
{
	struct tls_options *o = tls_options_new(NULL);

	ck_assert(o != NULL && tls_library_begin(NULL) == 0);
	ck_assert_int_eq(tls_string(&o->ciphers, "AESGCM:CHACHA20:AES128", NULL), 0);
	o->insecure = true;
	ck_assert((context = tls_context_new(o, NULL)) != NULL && (client_context = SSL_CTX_new(TLS_method())) != NULL);
	tls_options_free(o);
	own = test_pair_make("/CN=localhost", NULL, NULL);
	own_rsa = (struct test_pair){ .cert = X509_dup(own.cert), .key = EVP_RSA_gen(2048) };
	ck_assert(X509_set_pubkey(own_rsa.cert, own_rsa.key) == 1 && X509_sign(own_rsa.cert, own_rsa.key, EVP_sha256()) > 0);
	for (size_t i = 0; i < DATA_MAX; i++)
		pattern[i] = (char)(i % 251 + i / 4096);
}

static void
free_contexts(void)
{
	test_pair_free(&own);
	test_pair_free(&own_rsa);
	SSL_CTX_free(client_context);
	tls_context_release(context);
}

UNIT_MAIN("tls_layer",
    tcase_add_unchecked_fixture(tc, make_contexts, free_contexts);
    tcase_add_loop_test(tc, records_equal_those_of_openssl, 0, SETUPS);
    tcase_add_loop_test(tc, all_sizes_pass_through_many_hand_overs, 0, SETUPS);
    tcase_add_loop_test(tc, input_is_cut_at_every_byte, 0, SETUPS_EC);
    tcase_add_loop_test(tc, the_layer_follows_records_in_parts, 0, SETUPS_EC);
    tcase_add_loop_test(tc, keys_are_updated_from_either_side, 0, SETUPS_1_3);
    tcase_add_loop_test(tc, a_worn_key_is_replaced_at_the_same_place, 0, SETUPS_EC);
    tcase_add_loop_test(tc, an_owed_update_is_handed_over, 0, SETUPS_1_3);
    tcase_add_loop_test(tc, a_resumed_session_is_handed_over, 0, SUITES_EC);
    tcase_add_loop_test(tc, cbc_stays_with_openssl, 0, 2);
    tcase_add_loop_test(tc, short_records_stay_short, 0, SUITES_EC);
    tcase_add_loop_test(tc, a_successor_seals_nothing_before_it_serves, 0, SETUPS_EC);
    tcase_add_loop_test(tc, after_a_wrong_note_nothing_is_sealed, 0, SETUPS_EC);
    tcase_add_loop_test(tc, a_renegotiation_ends_the_connection, SETUPS_1_3, SETUPS_EC);
    tcase_add_loop_test(tc, a_key_update_comes_in_two_parts, 1, 5);
    tcase_add_loop_test(tc, tickets_come_in_parts, 0, SUITES_1_3);
    tcase_add_loop_test(tc, odd_input_ends_as_with_openssl, 0, SETUPS_EC);
    tcase_add_loop_test(tc, a_changed_or_repeated_record_yields_nothing, 0, SUITES_EC);)
