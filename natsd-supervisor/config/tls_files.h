/*
 * tls_files - certificates, keys and authorities out of PEM files, with Go's words about what is wrong
 * with them (config.md 8.1).
 *
 * What is kept is only what belongs there, written anew: certificates without a key beside them, one
 * key, authorities that parse.
 */
#ifndef SUPERVISOR_TLS_FILES_H
#define SUPERVISOR_TLS_FILES_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/conf/conf.h"
#include "common/options/tls_options.h"

/* For reads that nobody has asked for: it takes only regular files up to TLS_PEM_MAX, and does not
 * wait to open one.  A start or a reload uses conf_reader_files, which also reads pipes. */
extern const struct conf_reader tls_files_regular;

/*
 * tls_files_pair - reads a certificate with its chain into *cert_pem (malloc'ed), and appends the
 * key that belongs to it to the malloc'ed text *keys.  not_after_s: of the leaf; may be NULL.  0; -1.
 */
int tls_files_pair(const struct conf_reader *, const char *cert_file, const char *key_file,
    char **cert_pem, char **keys, int64_t *not_after_s, struct err *);

/* tls_files_authorities - those of a file, malloc'ed, yours.  0; -1. */
int tls_files_authorities(const struct conf_reader *, const char *file, char **pem, struct err *);

/* tls_files_whole - a regular file without a damaged or unfinished PEM block.  parse: every
 * certificate in it parses too.  0; -1. */
int tls_files_whole(const char *file, bool parse, struct err *);

struct tls_dates { /* seconds since the epoch */
	int64_t leaf_from_s, leaf_until_s;
	int64_t earliest_until_s;
};

/* tls_files_dates - of the certificates in a PEM text.  0; -1: some did not parse, and are left out. */
int tls_files_dates(const char *pem, struct tls_dates *);

/*
 * tls_files_authorities_until - how long a bundle of authorities is of use: until the last expiry among those that have
 * issued a certificate of the chain, or among all if none has.  It ends sooner with an authority that is still valid,
 * is not renewed in the bundle, and is not one of the system's.  chain may be NULL.  Seconds since the epoch; 0: it has none.
 */
int64_t tls_files_authorities_until(const char *bundle, const char *chain);

/* tls_files_system - those of the system, malloc'ed, yours; "" where there are none.  NULL: no
 * memory. */
char *tls_files_system(struct err *);

/* tls_files_system_unchecked - the same without parsing them, which is slow, for a server that may
 * never need them. */
char *tls_files_system_unchecked(struct err *);

#endif
