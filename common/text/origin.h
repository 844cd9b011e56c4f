/*
 * origin - the scheme, host and port of a URL (RFC 6454).
 */
#ifndef COMMON_TEXT_ORIGIN_H
#define COMMON_TEXT_ORIGIN_H

#include <stdbool.h>

#include "common/base/str.h"

/* The parts point into the parsed text.  A missing port is 443 for https, else 80. */
struct origin {
	struct str scheme, host, port;
};

/* origin_parse - "scheme://[user@]host[:port][/path]"; the host may be empty.  0; -1. */
int origin_parse(struct str url, struct origin *);

/* origin_of - likewise from a scheme and "host[:port]". */
int origin_of(struct str scheme, struct str authority, struct origin *);

bool origin_equal(const struct origin *, const struct origin *);

#endif
