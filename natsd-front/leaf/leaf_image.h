/*
 * leaf_image - an established leaf connection in the hand-over image
 * (docs/internals/restart-front.md).  Its records are:
 *
 *	LINK, LOGIN or REMOTE, LEAF, TICKET_KEY*, REMOTE_SUB*, GRANT*, INPUT
 *
 * Its account, permissions, blocked JetStream subjects and limits are derived again, by the code of
 * the handshake.
 */
#ifndef FRONT_LEAF_LEAF_IMAGE_H
#define FRONT_LEAF_LEAF_IMAGE_H

#include "natsd-front/image/image.h"
#include "natsd-front/leaf/leaves.h"

/* Callbacks of struct conn_kind: whether the connection survives a hand-over, and saving it. */
enum keeping leaf_keeping(const struct conn *);
void leaf_pack(const struct conn *, struct image_out *);

/*
 * leaf_inherit - makes the struct leaf for a connection restored from a CONN record.
 * leaf_unpack - applies one of the connection's further records, which may close it.
 * Both return 0, or -1 with the reason in err.
 */
int leaf_inherit(struct conn *, struct err *);
int leaf_unpack(struct conn *, const struct image_record *, struct err *);

#endif
