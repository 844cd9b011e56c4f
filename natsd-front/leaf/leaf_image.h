/*
 * leaf_image - an established leaf connection in an image (docs/internals/restart-front.md).
 *
 *	LINK, LOGIN or REMOTE, LEAF, TICKET_KEY*, REMOTE_SUB*, GRANT*, INPUT
 *
 * Its account, permissions, JetStream fence and limits are derived again, by the code of the greeting.
 */
#ifndef FRONT_LEAF_LEAF_IMAGE_H
#define FRONT_LEAF_LEAF_IMAGE_H

#include "natsd-front/image/image.h"
#include "natsd-front/leaf/leaves.h"

/* For struct conn_kind. */
enum keeping leaf_keeping(const struct conn *);
void leaf_pack(const struct conn *, struct image_out *);

/* leaf_inherit - after CONN.  leaf_unpack - one of its parts; that may close it.  0; -1: the reason. */
int leaf_inherit(struct conn *, struct err *);
int leaf_unpack(struct conn *, const struct image_record *, struct err *);

#endif
