/* ocsp_tree - the options ocsp, ocsp_cache and ocsp_peer. */
#ifndef SUPERVISOR_CONFIG_OCSP_TREE_H
#define SUPERVISOR_CONFIG_OCSP_TREE_H

#include "common/options/tls_options.h"
#include "natsd-supervisor/config/loader.h"

/* ocsp_tree_item - a key of the root.  False: it is neither of the first two. */
bool ocsp_tree_item(struct loader *, const struct conf_item *);

/* ocsp_tree_peer - the bool or map ocsp_peer of a tls block.  False: an error was reported. */
bool ocsp_tree_peer(struct loader *, const struct conf_value *, struct tls_ocsp_peer *);

/* ocsp_check - the options together.  0; -1. */
int ocsp_check(const struct options *, struct err *);

#endif
