#include "config.h"

#include <openssl/sha.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/archive/highway.h"

#define PACKET 32u
#define LANES 4u

struct state {
	uint64_t v0[LANES], v1[LANES], mul0[LANES], mul1[LANES];
};

struct highway_key
highway_key(struct str name)
{
	struct highway_key key = { .bytes = { 0 } };

	(void)SHA256((const uint8_t *)name.p, name.n, key.bytes);
	return (key);
}

static uint64_t
swap_halves(uint64_t x)
{
	return (x >> 32 | x << 32);
}

/* Byte `from` of x, moved to byte `to`. */
static inline uint64_t
move(uint64_t x, unsigned from, unsigned to)
{
	return ((x >> (8 * from) & 0xff) << (8 * to));
}

static inline void
zipper_add(uint64_t to[2], const uint64_t from[2])
{
	uint64_t a = from[0], b = from[1];

	to[0] += move(a, 3, 0) | move(b, 4, 1) | move(a, 2, 2) | move(a, 5, 3) | move(b, 6, 4) |
	    move(a, 1, 5) | move(b, 7, 6) | move(a, 0, 7);
	to[1] += move(b, 3, 0) | move(a, 4, 1) | move(b, 2, 2) | move(b, 5, 3) | move(b, 1, 4) |
	    move(a, 6, 5) | move(b, 0, 6) | move(a, 7, 7);
}

static void
update(struct state *s, const uint64_t lanes[LANES])
{
	for (unsigned i = 0; i < LANES; i++) {
		s->v1[i] += s->mul0[i] + lanes[i];
		s->mul0[i] ^= (s->v1[i] & UINT32_MAX) * (s->v0[i] >> 32);
		s->v0[i] += s->mul1[i];
		s->mul1[i] ^= (s->v0[i] & UINT32_MAX) * (s->v1[i] >> 32);
	}
	for (unsigned i = 0; i < LANES; i += 2) {
		zipper_add(s->v0 + i, s->v1 + i);
		zipper_add(s->v1 + i, s->v0 + i);
	}
}

static void
update_packet(struct state *s, const uint8_t packet[PACKET])
{
	struct rd in = rd_of(packet, PACKET);
	uint64_t lanes[LANES];

	for (unsigned i = 0; i < LANES; i++)
		lanes[i] = rd_u64(&in);
	update(s, lanes);
}

static uint64_t
rotate(uint32_t x, size_t by)
{
	return (x << by | x >> (32 - by));
}

/* The last 1 to 31 bytes. */
static void
update_rest(struct state *s, const uint8_t *rest, size_t n)
{
	size_t odd = n % 4, whole = n - odd;
	uint8_t packet[PACKET] = { 0 };

	for (unsigned i = 0; i < LANES; i++) {
		s->v0[i] += ((uint64_t)n << 32) + n;
		s->v1[i] =
		    rotate((uint32_t)(s->v1[i] >> 32), n) << 32 | rotate((uint32_t)s->v1[i], n);
	}
	memcpy(packet, rest, whole);
	if (n >= 16) {
		memcpy(packet + 28, rest + n - 4, 4);
	} else if (odd > 0) {
		packet[16] = rest[whole];
		packet[17] = rest[whole + odd / 2];
		packet[18] = rest[n - 1];
	}
	update_packet(s, packet);
}

static struct state
begin(const struct highway_key *key)
{
	struct state s = {
		.mul0 = { 0xdbe6d5d5fe4cce2f, 0xa4093822299f31d0, 0x13198a2e03707344,
		    0x243f6a8885a308d3 },
		.mul1 = { 0x3bd39e10cb0ef593, 0xc0acf169b5f18a8c, 0xbe5466cf34e90c6c,
		    0x452821e638d01377 },
	};
	struct rd in = rd_of(key->bytes, sizeof(key->bytes));

	for (unsigned i = 0; i < LANES; i++) {
		uint64_t word = rd_u64(&in);

		s.v0[i] = s.mul0[i] ^ word;
		s.v1[i] = s.mul1[i] ^ swap_halves(word);
	}
	return (s);
}

static uint64_t
finish(struct state *s)
{
	uint64_t lanes[LANES];

	for (unsigned round = 0; round < 4; round++) {
		for (unsigned i = 0; i < LANES; i++)
			lanes[i] = swap_halves(s->v0[i ^ 2]);
		update(s, lanes);
	}
	return (s->v0[0] + s->v1[0] + s->mul0[0] + s->mul1[0]);
}

uint64_t
highway_hash(const struct highway_key *key, const struct str *parts, unsigned count)
{
	struct state s = begin(key);
	uint8_t packet[PACKET];
	size_t filled = 0, n;

	for (const struct str *part = parts; part < parts + count; part++)
		for (size_t at = 0; at < part->n; at += n) {
			n = part->n - at < PACKET - filled ? part->n - at : PACKET - filled;
			memcpy(packet + filled, part->p + at, n);
			filled = (filled + n) % PACKET;
			if (filled == 0)
				update_packet(&s, packet);
		}
	if (filled > 0)
		update_rest(&s, packet, filled);
	return (finish(&s));
}
