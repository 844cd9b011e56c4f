/*
 * tls_renew - the files of all tls blocks of resolved options, and reading them again without the
 * configuration file.  The system's authorities are not among them.
 */
#ifndef SUPERVISOR_TLS_RENEW_H
#define SUPERVISOR_TLS_RENEW_H

#include "common/options/options.h"
#include "common/options/tls_options.h"

/* tls_each_block - calls fn for every block, named by its place in the file, until one returns -1. */
typedef int tls_block_fn(struct tls_options *, const char *name, void *ctx);
int tls_each_block(const struct options *, tls_block_fn *fn, void *ctx);

/* tls_renew_fingerprint - changes with the content or the metadata of any file; never 0. */
uint64_t tls_renew_fingerprint(const struct options *);

/*
 * tls_renew - replaces certificates, keys and authorities with what their files hold now.  Stricter
 * than a start: no file may end inside a PEM block, and in one that has changed every certificate
 * must parse and the leaf must be valid now.
 * The number of changed chains and lists of authorities; -1: the options are only fit to be freed.
 */
int tls_renew(struct options *, struct err *);

#endif
