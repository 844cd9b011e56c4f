/*
 * cluster_name - the configured name of the cluster, or else the one its servers have agreed on.
 */
#ifndef FRONT_BASE_CLUSTER_NAME_H
#define FRONT_BASE_CLUSTER_NAME_H

#include "common/options/options.h"

#define CLUSTER_NAME_MAX 256

/* cluster_name - empty without a cluster.  Any thread; valid until that thread calls it again. */
struct str cluster_name(const struct options *);
bool cluster_name_is_generated(const struct options *);

void cluster_name_adopt(struct str, bool generated);

#endif
