/*
 * rate_tree - natsd.rate_limits: its entries, and whether each can apply to anybody.
 */
#ifndef SUPERVISOR_RATE_TREE_H
#define SUPERVISOR_RATE_TREE_H

#include "natsd-supervisor/config/loader.h"

void rate_set_limits(struct loader *, const struct option_row *, const struct conf_value *);

/* rate_check - 0; -1: a limit names a user or an account that cannot exist. */
int rate_check(const struct options *, struct err *);

#endif
