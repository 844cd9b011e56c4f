#ifndef TESTS_SUPPORT_CONF_PRINT_H
#define TESTS_SUPPORT_CONF_PRINT_H

#include "common/conf/conf.h"

/* conf_print - the tree as text that parses to the same tree; the caller frees it.  NULL: no memory, or a key that
 * only nats-server's quirks can make. */
char *conf_print(const struct conf *);

#endif
