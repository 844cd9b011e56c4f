/*
 * Commits whose records are compressed or sealed.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/journal/journal_priv.h"

/* coding: what bytes of it say */
#define CODED 1u
#define CODING_CIPHER(coding) ((coding) >> 8 & 0xff)
#define CODING_OF(cipher) (CODED | (uint32_t)(cipher) << 8)

#define KEEP_BYTES (1u << 20) /* more is given back when it is not needed */

static uint8_t *
room(uint8_t **p, size_t *have, size_t n)
{
	uint8_t *fresh;

	if (*p != NULL && n <= *have && (*have <= KEEP_BYTES || n > KEEP_BYTES))
		return (*p);
	n = n < 4096 ? 4096 : n;
	fresh = realloc(*p, n);
	if (fresh == NULL)
		return (NULL);
	*p = fresh;
	*have = n;
	return (fresh);
}

uint8_t *
journal_plain_room(struct journal_coding *c, size_t n)
{
	return (room(&c->plain, &c->plain_room, n));
}

void
journal_coding_trim(struct journal_coding *c)
{
	free(c->plain);
	free(c->coded);
	c->plain = c->coded = NULL;
	c->plain_room = c->coded_room = 0;
}

/* Its salt is what no other use of a segment has: the journal's id and the serial. */
static int
key_find(struct journal *j, uint64_t serial, enum cipher cipher, uint64_t id)
{
	struct journal_coding *c = &j->coding;
	uint8_t salt[CODING_SALT];
	struct wr out = wr_of(salt, sizeof(salt));

	if (c->coder == NULL)
		c->coder = coder_new();
	if (c->coder == NULL) {
		errno = ENOMEM;
		return (-1);
	}
	if (c->serial == serial && c->key.cipher == cipher && c->key.id == id)
		return (0);
	wr_u64(&out, j->id);
	wr_u64(&out, serial);
	c->serial = 0;
	if (coding_file_key(&c->keys, cipher, id, salt, &c->key) != 0)
		return (-1);
	c->serial = serial;
	return (0);
}

/* What is authenticated with the records. */
static struct str
place_of(uint8_t bytes[16], uint64_t place, uint64_t number)
{
	struct wr out = wr_of(bytes, 16);

	wr_u64(&out, place);
	wr_u64(&out, number);
	return ((struct str){ .p = (const char *)bytes, .n = 16 });
}

const uint8_t *
journal_code(struct journal *j, uint64_t serial, uint64_t place, struct commit_head *h, size_t n)
{
	struct journal_coding *c = &j->coding;
	enum cipher cipher = c->keys.cipher;
	bool packed = j->options.packed;
	uint8_t bytes[16], *p;
	struct wr out;
	size_t stored;

	h->key = cipher == CIPHER_NONE ? 0 : c->keys.list[0].id;
	h->coding = CODING_OF(cipher);
	p = room(&c->coded, &c->coded_room, JOURNAL_CODED_HEAD + n + CODING_SEALED + 8);
	if (p == NULL || key_find(j, serial, cipher, h->key) != 0)
		return (NULL);
	stored = coder_seal(c->coder, &c->key, place_of(bytes, place, h->number), c->plain, n,
	    p + JOURNAL_CODED_HEAD, &packed);
	if (stored == 0) {
		errno = EIO;
		return (NULL);
	}
	out = wr_of(p, JOURNAL_CODED_HEAD);
	wr_u32(&out, (uint32_t)n);
	wr_u32(&out, (uint32_t)stored << 1 | packed);
	stored += JOURNAL_CODED_HEAD;
	memset(p + stored, 0, journal_pad(stored, 8) - stored);
	h->bytes = (uint32_t)(JOURNAL_COMMIT_HEAD + journal_pad(stored, 8));
	return (p);
}

const uint8_t *
journal_decode(struct journal *j, uint64_t serial, uint64_t place, const struct commit_head *h,
    const uint8_t *body, size_t *n)
{
	size_t have = h->bytes - JOURNAL_COMMIT_HEAD;
	struct rd in = rd_of(body, have);
	uint32_t plain = rd_u32(&in), stored = rd_u32(&in);
	enum cipher cipher = (enum cipher)CODING_CIPHER(h->coding);
	uint8_t bytes[16], *to;

	*n = 0;
	errno = 0;
	if (in.short_ || CODING_CIPHER(h->coding) >= CIPHERS || h->coding != CODING_OF(cipher) ||
	    plain > JOURNAL_SEGMENT_MAX || stored >> 1 > have - JOURNAL_CODED_HEAD)
		return (NULL);
	to = journal_plain_room(&j->coding, plain);
	if (to == NULL || key_find(j, serial, cipher, h->key) != 0)
		return (NULL);
	if (coder_open(j->coding.coder, &j->coding.key, place_of(bytes, place, h->number),
		body + JOURNAL_CODED_HEAD, stored >> 1, (stored & 1) != 0, to, plain) != 0)
		return (NULL);
	*n = plain;
	return (to);
}

void
journal_coding_free(struct journal_coding *c)
{
	coder_free(c->coder);
	free(c->plain);
	free(c->coded);
	explicit_bzero(c, sizeof(*c));
}
