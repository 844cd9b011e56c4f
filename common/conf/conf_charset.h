/*
 * conf_charset - what editors and word processors do to a configuration file.
 */
#ifndef COMMON_CONF_CHARSET_H
#define COMMON_CONF_CHARSET_H

#include "common/base/str.h"

/* conf_skip_bom - the text without a leading UTF-8 byte order mark. */
struct str conf_skip_bom(struct str);

/* conf_is_utf16 - by its byte order mark, or by a NUL in each of its first two characters. */
bool conf_is_utf16(struct str);

/* conf_lookalike - a static warning if an unquoted token of this file begins with a curly quote or
 * holds a no-break space; otherwise NULL. */
const char *conf_lookalike(struct str file, struct str token);

#endif
