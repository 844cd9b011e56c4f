/*
 * tls_expiry - parses the list of certificate expiry times that /metrics shows.  The supervisor
 * computes it and passes it on as text, in the option tls_expiries.  There is one line for each
 * certificate or CA file in each kind of tls block of the configuration, with the fields of struct
 * tls_expiry separated by tabs.
 */
#ifndef COMMON_OPTIONS_TLS_EXPIRY_H
#define COMMON_OPTIONS_TLS_EXPIRY_H

#include "common/base/num.h"
#include "common/base/str.h"

struct tls_expiry {
	/* The configuration block that names the file, such as "tls" or "cluster.tls". */
	struct str block;
	struct str kind;  /* "certificate" or "ca" */
	struct str file;
	/* Expiry in seconds since the epoch: the earliest in a certificate chain or, for a CA file,
	 * that of the CAs in use (see tls_files_authorities_until()). */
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
