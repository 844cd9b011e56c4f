/*
 * tls_expiry - the option tls_expiries, which the supervisor makes and /metrics shows.  It has a line
 * for each file of certificates in each kind of tls block:
 *
 *	block TAB kind TAB file TAB seconds LF
 */
#ifndef COMMON_OPTIONS_TLS_EXPIRY_H
#define COMMON_OPTIONS_TLS_EXPIRY_H

#include "common/base/num.h"
#include "common/base/str.h"

struct tls_expiry {
	struct str block; /* "tls", "cluster.tls", ... */
	struct str kind;  /* "certificate" or "ca" */
	struct str file;
	/* Expiry in seconds since the epoch: of the first certificate of a chain to expire, or for
	 * a CA file as tls_files_authorities_until() computes it. */
	int64_t at_s;
};

/* tls_expiry_next - takes the first line off *rest.  False: there is none. */
static inline bool
tls_expiry_next(struct str *rest, struct tls_expiry *x)
{
	struct str line = str_cut(rest, '\n');

	x->block = str_cut(&line, '\t');
	x->kind = str_cut(&line, '\t');
	x->file = str_cut(&line, '\t');
	return (num_parse_i64(line, INT64_MIN, INT64_MAX, &x->at_s) == 0);
}

#endif
