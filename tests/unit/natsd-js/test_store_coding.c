/*
 * Keys and sealed pieces: published examples, and everything that must not open.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded_priv.h"
#include "tests/unit/unit.h"

static size_t
unhex(const char *text, uint8_t *to)
{
	size_t n = strlen(text) / 2;
	unsigned byte;

	for (size_t i = 0; i < n; i++) {
		ck_assert_int_eq(sscanf(text + 2 * i, "%2x", &byte), 1);
		to[i] = (uint8_t)byte;
	}
	return (n);
}

static struct str
hex(const char *text, uint8_t room[128])
{
	return ((struct str){ .p = (const char *)room, .n = unhex(text, room) });
}

/* RFC 5869, appendix A: 1 and 3 */
static const struct {
	const char *secret, *salt, *info, *out;
} derived[] = {
	{ "0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b", "000102030405060708090a0b0c", "f0f1f2f3f4f5f6f7f8f9",
	    "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865" },
	{ "0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b", "", "",
	    "8da4e775a563c18f715f802a063c5a31b8a11f5c5ee1879ec3454e5f3c738d2d9d201395faa4b61a96c8" },
};

START_TEST(derives)
{
	uint8_t secret[128], salt[128], info[128], out[42], want[42];

	ck_assert_int_eq(coding_derive(hex(derived[_i].secret, secret), hex(derived[_i].salt, salt),
		hex(derived[_i].info, info), out, sizeof(out)), 0);
	unhex(derived[_i].out, want);
	ck_assert_int_eq(memcmp(out, want, sizeof(out)), 0);
}
END_TEST

/* NIST's GCM test case 16, and RFC 8439, 2.8.2. */
static const struct {
	enum cipher cipher;
	const char *key, *nonce, *place, *text, *sealed, *tag;
} examples[] = {
	{ CIPHER_AES, "feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308",
	    "cafebabefacedbaddecaf888", "feedfacedeadbeeffeedfacedeadbeefabaddad2",
	    "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a721c3c0c95956809532fcf0e2449a6b525"
	    "b16aedf5aa0de657ba637b39",
	    "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa8cb08e48590dbb3da7b08b1056828838"
	    "c5f61e6393ba7a0abcc9f662", "76fc6ece0f4e1768cddf8853bb2d551b" },
	{ CIPHER_CHACHA, "808182838485868788898a8b8c8d8e8f909192939495969798999a9b9c9d9e9f",
	    "070000004041424344454647", "50515253c0c1c2c3c4c5c6c7",
	    "4c616469657320616e642047656e746c656d656e206f662074686520636c617373206f66202739393a20496620492063"
	    "6f756c64206f6666657220796f75206f6e6c79206f6e652074697020666f7220746865206675747572652c2073756e73"
	    "637265656e20776f756c642062652069742e",
	    "d31a8d34648e60db7b86afbc53ef7ec2a4aded51296e08fea9e2b5a736ee62d63dbea45e8ca9671282fafb69da92728b"
	    "1a71de0a9e060b2905d6a5b67ecd3b3692ddbd7f2d778b8c9803aee328091b58fab324e4fad675945585808b4831d7bc"
	    "3ff4def08e4b7a9de576d26586cec64b6116", "1ae10b594f09e26a7e902ecbd0600691" },
};

START_TEST(seals_as_published)
{
	uint8_t nonce[128], place[128], text[128], want[128], tag[128], got[16], out[128];
	struct file_key key = { .cipher = examples[_i].cipher, .id = 1 };
	struct coder *c = coder_new();
	struct str in = hex(examples[_i].text, text), at = hex(examples[_i].place, place);

	unhex(examples[_i].key, key.bytes);
	unhex(examples[_i].nonce, nonce);
	unhex(examples[_i].sealed, want);
	unhex(examples[_i].tag, tag);
	ck_assert_int_eq(coder_aead(c, &key, true, nonce, at, text, in.n, out, got), 0);
	ck_assert_int_eq(memcmp(out, want, in.n), 0);
	ck_assert_int_eq(memcmp(got, tag, 16), 0);
	ck_assert_int_eq(coder_aead(c, &key, false, nonce, at, want, in.n, out, tag), 0);
	ck_assert_int_eq(memcmp(out, text, in.n), 0);
	coder_free(c);
}
END_TEST

static struct file_key
key_of(enum cipher cipher, const char *text, uint8_t salt)
{
	uint8_t bytes[CODING_SALT] = { salt };
	struct coding_keys keys = { .cipher = cipher };
	struct file_key key;

	ck_assert_int_eq(coding_keys_add(&keys, str_of(text), NULL), 0);
	ck_assert_int_eq(coding_file_key(&keys, cipher, keys.list[0].id, bytes, &key), 0);
	coding_keys_wipe(&keys);
	return (key);
}

/* Any other bit, length, place, key or salt, and it does not open. */
START_TEST(opens_only_as_it_was)
{
	static const enum cipher ciphers[] = { CIPHER_AES, CIPHER_CHACHA };
	enum cipher cipher = ciphers[_i / 2];
	struct file_key key = key_of(cipher, "k", 1), other = key_of(cipher, "l", 1),
			salted = key_of(cipher, "k", 2);
	uint8_t text[200] = "some text, and zeros", sealed[200 + CODING_SEALED], again[228], out[200];
	bool packed = _i % 2 != 0, flag;
	struct coder *c = coder_new();
	size_t n = coder_seal(c, &key, STR("here"), text, sizeof(text), sealed, &packed);

	ck_assert(packed == (_i % 2 != 0) && n > CODING_SEALED && (n < 100) == packed);
	ck_assert_int_eq(coder_open(c, &key, STR("here"), sealed, n, packed, out, 200), 0);
	ck_assert_int_eq(memcmp(out, text, sizeof(text)), 0);
	ck_assert_int_eq(coder_open(c, &key, STR("herf"), sealed, n, packed, out, 200), -1);
	ck_assert_int_eq(coder_open(c, &other, STR("here"), sealed, n, packed, out, 200), -1);
	ck_assert_int_eq(coder_open(c, &salted, STR("here"), sealed, n, packed, out, 200), -1);
	ck_assert_int_eq(coder_open(c, &key, STR("here"), sealed, n, !packed, out, 200), -1);
	ck_assert_int_eq(coder_open(c, &key, STR("here"), sealed, n, packed, out, 199), -1);
	for (size_t i = 0; i < n; i++) {
		ck_assert_int_eq(coder_open(c, &key, STR("here"), sealed, i, packed, out, 200), -1);
		for (unsigned bit = 0; bit < 8; bit++) {
			sealed[i] ^= (uint8_t)(1u << bit);
			ck_assert_int_eq(coder_open(c, &key, STR("here"), sealed, n, packed, out, 200), -1);
			sealed[i] ^= (uint8_t)(1u << bit);
		}
	}
	/* The same text never looks the same. */
	flag = packed;
	ck_assert_uint_eq(coder_seal(c, &key, STR("here"), text, sizeof(text), again, &flag), n);
	ck_assert_int_ne(memcmp(again, sealed, CODING_NONCE), 0);
	ck_assert_int_ne(memcmp(again + CODING_SEALED, sealed + CODING_SEALED, n - CODING_SEALED), 0);
	coder_free(c);
}
END_TEST

/* A coder keeps OpenSSL's state between calls.  No earlier cipher, key or refusal may affect the next call. */
START_TEST(a_used_coder_works_like_a_new_one)
{
	const struct file_key keys[] = { key_of(CIPHER_AES, "k", 1), key_of(CIPHER_AES, "l", 1),
		key_of(CIPHER_CHACHA, "k", 1), key_of(CIPHER_CHACHA, "l", 1) };
	uint8_t text[100] = "some text", nonce[CODING_NONCE] = { 0 }, want[100], out[100], want_tag[CODING_TAG], tag[CODING_TAG];
	struct coder *used = coder_new();

	for (unsigned i = 0; i < 32; i++) { /* each key after each other one */
		const struct file_key *key = &keys[i % 2 == 0 ? i / 8 : i / 2 % 4];
		struct coder *fresh = coder_new();
		size_t n = sizeof(text) - i;

		nonce[0]++;
		ck_assert_int_eq(coder_aead(fresh, key, true, nonce, STR("here"), text, n, want, want_tag), 0);
		ck_assert_int_eq(coder_aead(used, key, true, nonce, STR("here"), text, n, out, tag), 0);
		ck_assert(memcmp(out, want, n) == 0 && memcmp(tag, want_tag, sizeof(tag)) == 0);
		ck_assert_int_eq(coder_aead(used, key, false, nonce, STR("there"), want, n, out, tag), -1);
		ck_assert_int_eq(coder_aead(used, key, false, nonce, STR("here"), want, n, out, tag), 0);
		ck_assert_int_eq(memcmp(out, text, n), 0);
		tag[0] ^= 1;
		ck_assert_int_eq(coder_aead(used, key, false, nonce, STR("here"), want, n, out, tag), -1);
		coder_free(fresh);
	}
	coder_free(used);
}
END_TEST

START_TEST(keys_are_told_apart)
{
	struct coding_keys keys = { .cipher = CIPHER_AES };
	uint8_t salt[CODING_SALT] = { 0 };
	struct file_key key;
	struct err err;

	ck_assert_int_eq(coding_keys_add(&keys, STR_NONE, &err), -1);
	ck_assert_int_eq(coding_keys_add(&keys, STR("a"), &err), 0);
	ck_assert_int_eq(coding_keys_add(&keys, STR("b"), &err), 0);
	ck_assert_uint_ne(keys.list[0].id, keys.list[1].id);
	ck_assert_ptr_eq(coding_keys_find(&keys, keys.list[1].id), &keys.list[1]);
	ck_assert_ptr_null(coding_keys_find(&keys, 5));
	ck_assert_int_eq(coding_file_key(&keys, CIPHER_AES, 5, salt, &key), -1);
	ck_assert_int_eq(errno, EKEYREJECTED);
	coding_keys_wipe(&keys);
	ck_assert_uint_eq(keys.count, 0);
}
END_TEST

static void
must_be(const uint8_t *p, const char *text)
{
	uint8_t want[128];
	size_t n = unhex(text, want);

	for (size_t i = 0; i < n; i++)
		ck_assert_msg(p[i] == want[i], "byte %zu is %02x, not %02x", i, p[i], want[i]);
}

/* The example of FORMAT, section 10. */
START_TEST(coded_bytes_as_drawn)
{
	struct frame x = { .kind = FRAME_DATA, .bytes = 2, .from = 4096, .size = 4098,
		.stored = 2 + CODING_SEALED };
	struct coded_file f = { .head = { .cipher = CIPHER_AES } };
	struct coding_keys keys = { .cipher = CIPHER_AES };
	uint8_t p[128] = { 0 }, place[13], text[2];
	struct wr out = wr_of(place, sizeof(place));
	struct coder *c = coder_new();

	ck_assert_int_eq(coding_keys_add(&keys, STR("secret"), NULL), 0);
	f.head.key = keys.list[0].id;
	for (unsigned i = 0; i < 16; i++)
		f.head.salt[i] = (uint8_t)i;
	ck_assert_int_eq(coding_file_key(&keys, CIPHER_AES, f.head.key, f.head.salt, &f.key), 0);
	f.check = coded_check(&f.head);
	coded_head_encode(p, &f.head);
	must_be(p, "4e41545344434f440100000000010000f5867274f17bd0350001020304050607"
	    "08090a0b0c0d0e0f00000000000000000000000000000000914168e222b951be");
	frame_head_encode(p, f.check, &x);
	must_be(p, "4652414d010000001e000000020000000010000000000000021000000000000000000000000000000000"
	    "0000000000000bbfdf433f1428ea");
	for (unsigned i = 0; i < 12; i++)
		p[i] = (uint8_t)(16 + i);
	wr_u64(&out, 4096);
	wr_u32(&out, 2);
	wr_u8(&out, 0);
	ck_assert_int_eq(coder_aead(c, &f.key, true, p, (struct str){ (const char *)place, 13 },
		(const uint8_t *)"hi", 2, p + 28, p + 12), 0);
	must_be(p, "101112131415161718191a1b475e078b255e82a726ced475e87d76fd9778");
	ck_assert_int_eq(frame_open(c, &f, &x, p, text), 0);
	ck_assert_int_eq(memcmp(text, "hi", 2), 0);
	coder_free(c);
}
END_TEST

UNIT_MAIN("store_coding",
    unit_rows(tc, derives, derived);
    unit_rows(tc, seals_as_published, examples);
    tcase_add_loop_test(tc, opens_only_as_it_was, 0, 4);
    tcase_add_test(tc, a_used_coder_works_like_a_new_one);
    tcase_add_test(tc, keys_are_told_apart);
    tcase_add_test(tc, coded_bytes_as_drawn);)
