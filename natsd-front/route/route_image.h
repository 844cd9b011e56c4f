/*
 * route_image - the cluster and its routes in an image (docs/internals/restart-front.md).
 *
 * A route is built on the worker that had it, and registered without a line to the other server.
 * Functions with an error return 0, or -1 and the reason.
 */
#ifndef FRONT_ROUTE_ROUTE_IMAGE_H
#define FRONT_ROUTE_ROUTE_IMAGE_H

#include "natsd-front/link/link_image.h"
#include "natsd-front/route/cluster.h"

extern const struct conn_kind route_kind;

/* CLUSTER and TARGET.  The cluster may be NULL. */
void cluster_pack(const struct cluster *, struct image_out *);
int cluster_unpack(struct cluster *, const struct image_record *, struct err *);

/* cluster_count_routes - those of all workers that are registered, also if they move.  The cluster may be NULL. */
uint32_t cluster_count_routes(const struct cluster *);

/* route_inherit - after CONN.  route_unpack - ROUTE and REMOTE_SUB. */
void route_pack(const struct conn *, struct image_out *);
int route_inherit(struct conn *, struct err *);
int route_unpack(struct conn *, const struct image_record *, struct err *);

#endif
