/* client_image - a NATS client in an image: what its CONNECT chose, and its subscriptions.  See conn/conn_image.h. */
#ifndef FRONT_CLIENT_CLIENT_IMAGE_H
#define FRONT_CLIENT_CLIENT_IMAGE_H

#include "natsd-front/image/image.h"

struct conn;

void client_pack(const struct conn *, struct image_out *); /* conn_kind.pack */

/* client_unpack_sub - after the login.  One that the user may no longer have is refused like a SUB.
 * Both: 0; -1: the reason. */
int client_unpack(struct conn *, const struct image_client *, struct err *);
int client_unpack_sub(struct conn *, const struct image_sub *, struct err *);

#endif
