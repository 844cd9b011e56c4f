/*
 * cluster_rules - reading and checking the cluster block and its flags.  0; -1.
 */
#ifndef SUPERVISOR_CONFIG_CLUSTER_RULES_H
#define SUPERVISOR_CONFIG_CLUSTER_RULES_H

#include "common/options/options.h"
#include "natsd-supervisor/config/loader.h"

void cluster_set_routes(struct loader *, const struct option_row *, const struct conf_value *);
void cluster_set_accounts(struct loader *, const struct option_row *, const struct conf_value *);
void cluster_set_permissions(struct loader *, const struct option_row *, const struct conf_value *);
void cluster_set_pool_size(struct loader *, const struct option_row *, const struct conf_value *);
void cluster_set_compression(struct loader *, const struct option_row *, const struct conf_value *);

/* cluster_apply_flag - for --cluster and --routes, by that name. */
int cluster_apply_flag(struct options *, const char *flag, const char *value, struct err *);

int cluster_check(const struct options *, struct err *);

int cluster_check_reload(const struct options *old, const struct options *next, struct err *);

/* compression_read - spells the mode as the front wants it; `true` means on_mode.  False: told. */
#define COMPRESSION_TEXT_MAX 128
bool compression_read(struct loader *, const struct conf_value *, const char *on_mode,
    char out[COMPRESSION_TEXT_MAX]);

#endif
