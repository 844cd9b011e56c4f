#include "config.h"

#include "common/text/address.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/num.h"
#include "common/text/quote.h"

#define TOLD_MAX 1024

/* Position of c, or n when s has none. */
static size_t
place_of(struct str s, char c)
{
	const char *p = s.n == 0 ? NULL : memchr(s.p, c, s.n);

	return (p == NULL ? s.n : (size_t)(p - s.p));
}

static struct str
from(struct str s, size_t at)
{
	return ((struct str){ .p = s.p + at, .n = s.n - at });
}

/* What is wrong with text; NULL: nothing. */
static const char *
split(struct str text, struct str *host, struct str *port)
{
	const char *last = text.n == 0 ? NULL : memrchr(text.p, ':', text.n);
	size_t colon = last == NULL ? text.n : (size_t)(last - text.p);
	size_t close = 0, open = 0; /* no bracket may stand from there on */

	if (last == NULL)
		return ("missing port in address");
	if (text.p[0] == '[') {
		if ((close = place_of(text, ']')) == text.n)
			return ("missing ']' in address");
		close++;
		if (close < text.n && close != colon && text.p[close] == ':')
			return ("too many colons in address");
		if (close != colon)
			return ("missing port in address");
		*host = (struct str){ .p = text.p + 1, .n = close - 2 };
		open = 1;
	} else {
		*host = (struct str){ .p = text.p, .n = colon };
		if (place_of(*host, ':') < colon)
			return ("too many colons in address");
	}
	if (place_of(from(text, open), '[') < text.n - open)
		return ("unexpected '[' in address");
	if (place_of(from(text, close), ']') < text.n - close)
		return ("unexpected ']' in address");
	*port = from(text, colon + 1);
	return (NULL);
}

int
address_split(struct str text, struct str *host, struct str *port, struct err *e)
{
	const char *wrong = split(text, host, port);

	if (wrong == NULL)
		return (0);
	if (text.n == 0)
		return (err_set(e, "%s", wrong));
	return (err_set(e, "address " STR_FMT ": %s", STR_ARG(text), wrong));
}

int
address_number(struct str text, int64_t *number, struct err *e)
{
	bool sign = text.n > 0 && (text.p[0] == '-' || text.p[0] == '+');
	struct str digits = from(text, sign ? 1 : 0);
	char quoted[QUOTE_TEXT_MAX];
	size_t i = 0;

	while (i < digits.n && digits.p[i] >= '0' && digits.p[i] <= '9')
		i++;
	if (i == 0 || i < digits.n)
		return (err_set(e, "strconv.Atoi: parsing %s: invalid syntax", quote(text, quoted)));
	if (num_parse_i64(text.p[0] == '+' ? digits : text, INT64_MIN, INT64_MAX, number) != 0)
		return (err_set(e, "strconv.Atoi: parsing %s: value out of range",
		    quote(text, quoted)));
	return (0);
}

/* Without blanks around it. */
static struct str
trim(struct str s)
{
	while (s.n > 0 && strchr(" \t\n\v\f\r", s.p[0]) != NULL)
		s = from(s, 1);
	while (s.n > 0 && strchr(" \t\n\v\f\r", s.p[s.n - 1]) != NULL)
		s.n--;
	return (s);
}

int
address_told(struct str text, int64_t listening, struct str *host, int64_t *port, struct err *e)
{
	struct str digits;
	char whole[TOLD_MAX];
	const char *wrong = split(text, host, &digits);

	if (wrong != NULL && strncmp(wrong, "missing port", strlen("missing port")) == 0) {
		if (text.n + 24 > sizeof(whole))
			return (err_set(e, "address is too long"));
		snprintf(whole, sizeof(whole), STR_FMT ":%" PRId64, STR_ARG(text), listening);
		if (address_split(str_of(whole), host, &digits, e) != 0)
			return (-1);
		*host = (struct str){ .p = text.p + (host->p - whole), .n = host->n };
		*port = listening;
	} else if (wrong != NULL) {
		return (address_split(text, host, &digits, e));
	} else if (address_number(trim(digits), port, e) != 0) {
		return (-1);
	}
	*host = trim(*host);
	if (*port == 0 || *port == -1)
		*port = listening;
	return (0);
}
