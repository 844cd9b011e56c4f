#include "config.h"

#include "common/text/quote.h"

#include <assert.h>
#include <stdio.h>

#include "common/text/utf8.h"

#define PIECE_MAX 16

/* How the rune at p stands in a quoted string; *used: input bytes. */
static unsigned
quote_one(char out[PIECE_MAX], const uint8_t *p, size_t n, unsigned *used)
{
	static const char names[] = "abtnvfr"; /* 0x07 .. 0x0d */
	unsigned len = (unsigned)utf8_rune(p, n);
	uint32_t rune;

	*used = 1;
	if (*p == '"' || *p == '\\') {
		out[0] = '\\';
		out[1] = (char)*p;
		return (2);
	}
	if (*p >= 0x07 && *p <= 0x0d) {
		out[0] = '\\';
		out[1] = names[*p - 0x07];
		return (2);
	}
	if (*p < 0x20 || *p == 0x7f || len == 0)
		return ((unsigned)snprintf(out, PIECE_MAX, "\\x%02x", *p));
	*used = len;
	rune = utf8_decode(p, len);
	if (len > 1 && quote_escapes_rune(rune))
		return ((unsigned)snprintf(out, PIECE_MAX, rune < 0x10000 ? "\\u%04x" : "\\U%08x",
		    rune));
	memcpy(out, p, len);
	return (len);
}

size_t
quote_into(char *out, size_t size, struct str s)
{
	size_t at = 0, i = 0;
	unsigned used, n;
	char piece[PIECE_MAX];

	assert(size >= 3);
	out[at++] = '"';
	while (i < s.n) {
		n = quote_one(piece, (const uint8_t *)s.p + i, s.n - i, &used);
		if (at + n + 2 > size)
			break;
		memcpy(out + at, piece, n);
		at += n;
		i += used;
	}
	out[at++] = '"';
	out[at] = '\0';
	return (at);
}

const char *
quote(struct str s, char out[QUOTE_TEXT_MAX])
{
	quote_into(out, QUOTE_TEXT_MAX, s);
	return (out);
}
