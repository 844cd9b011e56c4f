/*
 * gateway_image - the other clusters and the gateway connections in an image (docs/internals/restart-front.md).
 *
 * Functions with an error return 0, or -1 and the reason.
 */
#ifndef FRONT_GATEWAY_GATEWAY_IMAGE_H
#define FRONT_GATEWAY_GATEWAY_IMAGE_H

#include "natsd-front/gateway/gateways.h"
#include "natsd-front/link/link_image.h"

extern const struct conn_kind gateway_kind;

/* These accept NULL.  gateways_serve - after interest_set_serve(). */
void gateways_pack(const struct gateways *, struct image_out *);
int gateways_unpack(struct gateways *, const struct image_neighbour *, struct err *);
void gateways_serve(struct gateways *);

/* gateway_inherit - after CONN.  gateway_unpack - GATEWAY, MODE and REMOTE_SUB. */
void gateway_pack(const struct conn *, struct image_out *);
int gateway_inherit(struct conn *, struct err *);
int gateway_unpack(struct conn *, const struct image_record *, struct err *);

#endif
