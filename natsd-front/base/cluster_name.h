/*
 * cluster_name - the configured name of the cluster, or else the one its servers have agreed on.
 */
#ifndef FRONT_BASE_CLUSTER_NAME_H
#define FRONT_BASE_CLUSTER_NAME_H

#include "common/json/json_out.h"
#include "common/options/options.h"

#define CLUSTER_NAME_MAX 256

/* cluster_name - empty without a cluster.  Any thread; valid until that thread calls it again. */
struct str cluster_name(const struct options *);
bool cluster_name_is_generated(const struct options *);

void cluster_name_adopt(struct str, bool generated);

/* The clusters to which we have a gateway, nearest first; one per line.  Any thread. */
#define CLUSTER_NEIGHBOURS_MAX 4096 /* bytes */
void cluster_neighbours_set(struct str names);
void cluster_neighbours_write(struct json_out *, const char *key); /* nothing without any */

#endif
