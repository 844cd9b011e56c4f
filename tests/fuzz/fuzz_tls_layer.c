/*
 * Input for natsd's own TLS record layer, from a peer that has the key.
 *
 *	| suite u8 | cut u8 | room u8 | piece ... |	a piece: | kind u8 | length u16 | bytes |
 *
 * With the highest bit of `suite`, the layer is that of a client.  With the next, it speaks TLS 1.2.
 * A layer that reads all at once must agree with one that reads `cut` bytes at a time and is handed over after each read.
 */
#include "config.h"

#include <sys/param.h>

#include <stdlib.h>

#include "common/base/cursor.h"
#include "natsd-front/tls/layer.h"
#include "tests/fuzz/fuzz.h"

#define WIRE_MAX (1U << 20)
#define READS_MAX 32U

enum piece { PIECE_RAW, PIECE_SEALED, PIECE_LAST_OF_KEY, PIECE_LONG, PIECES };

struct outcome {
	enum tls_result result;
	struct buf plain, answer;
};

static void
must(bool ok)
{
	if (!ok)
		abort();
}

static struct tls_layer *
layer_of(const struct image_tls *r)
{
	struct tls_layer *l = tls_layer_unpack(r, NULL);

	must(l != NULL);
	l->may_seal = true;
	return (l);
}

static struct tls_layer *
first_layer(const struct tls_suite *suite)
{
	static const char secret[TLS_SECRET_MAX];

	return (layer_of(&(struct image_tls){ .suite = suite->id, .fragment_max = TLS_RECORD_BYTES,
	    .read_secret = { secret, suite->secret_bytes }, .write_secret = { secret, suite->secret_bytes } }));
}

/* The bytes are all of the inner plaintext: content, type and padding.  A long piece has nearly a full record before them. */
static void
put_piece(struct tls_secret *s, enum piece kind, struct str bytes, struct buf *wire)
{
	static char inner[2 * TLS_RECORD_BYTES];
	size_t at = kind == PIECE_LONG ? TLS_RECORD_BYTES - 4 : 0, n = at + MIN(bytes.n, TLS_RECORD_BYTES);
	uint8_t *record = buf_room(wire, n + tls_record_extra(s->suite));

	if (kind == PIECE_RAW || bytes.n == 0 || record == NULL) {
		(void)buf_add_str(wire, bytes);
		return;
	}
	memset(inner, 'x', at);
	memcpy(inner + at, bytes.p, n - at);
	must(tls_record_seal(s, (uint8_t)inner[n - 1], (struct str){ inner, n - 1 }, record));
	wire->len += n - 1 + tls_record_extra(s->suite);
	must(kind != PIECE_LAST_OF_KEY || s->suite->is_1_2 || tls_secret_update(s));
}

/* An image starts the count of idle records anew. */
static struct tls_layer *
hand_over(struct tls_layer *l)
{
	struct image_tls r = { .suite = 0 };
	struct tls_layer *next;

	tls_layer_pack(l, &r);
	next = layer_of(&r);
	must(!l->is_client ||
	    tls_layer_unpack_client(next, &(struct image_tls_dial){ .ticket_head = l->ticket_head, .ticket_left = l->ticket_left }, NULL) == 0);
	next->idle_records = l->idle_records;
	tls_layer_free(l);
	return (next);
}

static struct outcome
read_all(const struct tls_suite *suite, bool is_client, const struct buf *wire, size_t cut, size_t room)
{
	struct outcome o = { TLS_MORE, BUF_INIT(WIRE_MAX), BUF_INIT(WIRE_MAX) };
	struct tls_layer *l = first_layer(suite);
	uint8_t *to = malloc(room);
	size_t got;

	must(to != NULL);
	l->is_client = is_client;
	for (size_t at = 0; at < wire->len && o.result == TLS_MORE; at += cut) {
		struct tls_io io = { .in = wire->data + at, .in_n = MIN(cut, wire->len - at) };

		l = hand_over(l);
		do {
			o.result = tls_layer_open(l, &io, to, room, &got, &o.answer);
			must(buf_add(&o.plain, to, got) == 0);
		} while (o.result == TLS_OK);
	}
	must((tls_layer_seal(l, STR("reply"), &o.answer) == 0) == (o.result != TLS_FAILED));
	tls_layer_free(l);
	free(to);
	return (o);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint16_t suites[2][3] = { { 0x1301, 0x1302, 0x1303 }, { 0xc02b, 0xc02c, 0xcca9 } };
	struct rd in = rd_of(data, size);
	uint8_t setup = rd_u8(&in);
	const struct tls_suite *suite = tls_suite_find(suites[setup >> 6 & 1][setup % 3]);
	size_t cut = rd_u8(&in) + 1U, room = rd_u8(&in) + 1U;
	struct tls_layer *peer = first_layer(suite);
	struct buf wire = BUF_INIT(WIRE_MAX);
	struct outcome whole, parts;

	while (rd_left(&in) > 0 && !in.short_) {
		enum piece kind = (enum piece)(rd_u8(&in) % PIECES);

		put_piece(&peer->out, kind, rd_str16(&in), &wire);
	}
	whole = read_all(suite, setup >= 0x80, &wire, WIRE_MAX, 4 * TLS_RECORD_BYTES);
	parts = read_all(suite, setup >= 0x80, &wire, cut + wire.len / READS_MAX, room);
	must(whole.result == parts.result && str_eq(buf_str(&whole.plain), buf_str(&parts.plain)) &&
	    str_eq(buf_str(&whole.answer), buf_str(&parts.answer)));
	buf_free(&whole.plain);
	buf_free(&whole.answer);
	buf_free(&parts.plain);
	buf_free(&parts.answer);
	buf_free(&wire);
	tls_layer_free(peer);
	return (0);
}
