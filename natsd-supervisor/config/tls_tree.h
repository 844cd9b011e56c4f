/*
 * tls_tree - a block `tls { }` of those who accept connections: read, checked and resolved, with the
 * files that it names (config.md 8).
 */
#ifndef SUPERVISOR_TLS_TREE_H
#define SUPERVISOR_TLS_TREE_H

#include "common/conf/conf.h"
#include "common/options/tls_options.h"
#include "natsd-supervisor/config/loader.h"

/* tls_tree - NULL: told; the first mistake ends it. */
struct tls_options *tls_tree(struct loader *, const struct conf_value *);

/* tls_tree_mutual - the same for routes and gateways, where both ends show a certificate. */
struct tls_options *tls_tree_mutual(struct loader *, const struct conf_value *);

enum tls_verify { TLS_VERIFY_OFF, TLS_VERIFY_ON, TLS_VERIFY_OPTIONAL };

/*
 * tls_from_flags - the block that the command line makes: its files and defaults, over what the file's
 * block, if any, says about time and verdicts.  Its key goes to tls_keys.  NULL: the reason.
 */
struct tls_options *tls_from_flags(struct options *, const char *cert, const char *key,
    const char *ca, enum tls_verify, struct err *);

#endif
