#include "config.h"

#include "common/conf/conf_charset.h"

#include <stdint.h>

#define BOM STR("\xef\xbb\xbf")
#define NO_BREAK_SPACE "\xc2\xa0"

struct str
conf_skip_bom(struct str text)
{
	return (str_starts(text, BOM) ? (struct str){ text.p + BOM.n, text.n - BOM.n } : text);
}

bool
conf_is_utf16(struct str text)
{
	const char *p = text.p;

	return (str_starts(text, STR("\xff\xfe")) || str_starts(text, STR("\xfe\xff")) ||
	    (text.n >= 4 && (p[0] == 0) != (p[1] == 0) && (p[2] == 0) != (p[3] == 0)));
}

/* U+2018 to U+201F */
static bool
starts_with_curly_quote(struct str s)
{
	return (s.n >= 3 && str_starts(s, STR("\xe2\x80")) && ((uint8_t)s.p[2] & 0xf8) == 0x98);
}

const char *
conf_lookalike(struct str file, struct str token)
{
	uintptr_t at = (uintptr_t)token.p - (uintptr_t)file.p; /* outside if it had escapes */

	if (at >= file.n || (at > 0 && strchr("\"'(", file.p[at - 1]) != NULL))
		return (NULL);
	if (starts_with_curly_quote(token))
		return ("a curly quote is read as part of the text; use \" or '");
	if (memmem(token.p, token.n, NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)) != NULL)
		return ("a no-break space (U+00A0) is read as part of the text; use a plain space");
	return (NULL);
}
