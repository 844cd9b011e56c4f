/*
 * operator - the options of operator mode and of the auth callout.
 *
 * operator_tree.c reads their keys; operator_rules.c derives defaults and checks them together.
 */
#ifndef SUPERVISOR_CONFIG_OPERATOR_H
#define SUPERVISOR_CONFIG_OPERATOR_H

#include "natsd-supervisor/config/loader.h"

/* operator_tree_item - a key of the root.  False: it is none of these. */
bool operator_tree_item(struct loader *, const struct conf_item *);
/* callout_tree - the block authorization.auth_callout. */
void callout_tree(struct loader *, const struct conf_value *);

/* All: 0; -1 and the reason. */
int operator_resolve(struct options *, struct err *); /* before access_resolve() */
int operator_check(const struct options *, struct err *);
int operator_check_start(const struct options *, struct err *);
int operator_check_reload(const struct options *old, const struct options *next, struct err *);

void operator_log_start(const struct options *);
void operator_log_algorithms(const struct options *); /* what allowed_algorithms implies */
void operator_log_reload(const struct options *old, const struct options *next);

#endif
