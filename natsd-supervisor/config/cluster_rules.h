/*
 * cluster_rules - reading and checking the cluster block and its flags.  0; -1.
 */
#ifndef SUPERVISOR_CONFIG_CLUSTER_RULES_H
#define SUPERVISOR_CONFIG_CLUSTER_RULES_H

#include "common/options/options.h"
#include "natsd-supervisor/config/loader.h"

void cluster_set_routes(struct loader *, const struct option_row *, const struct conf_value *);
void cluster_set_compression(struct loader *, const struct option_row *, const struct conf_value *);

/* cluster_apply_flag - for --cluster and --routes, by that name. */
int cluster_apply_flag(struct options *, const char *flag, const char *value, struct err *);

int cluster_check(const struct options *, struct err *);

#endif
