/*
 * link_image - what all kinds of link have in an image (docs/internals/restart-front.md).
 *
 *	link_pack, the kind's own records, link_pack_subs, conn_pack_input
 *	link_attach, link_unpack, the kind's own records with link_inherited_open, link_unpack_sub ...
 */
#ifndef FRONT_LINK_LINK_IMAGE_H
#define FRONT_LINK_LINK_IMAGE_H

#include "natsd-front/conn/conn_image.h"
#include "natsd-front/link/link.h"

/* link_pack - conn_pack, and LINK.  link_pack_subs - a REMOTE_SUB for each that a line of the other server has made. */
void link_pack(const struct conn *, enum image_kind, struct image_out *);
void link_pack_subs(const struct conn *, struct image_out *);

int link_unpack(struct conn *, const struct image_link *, struct err *); /* 0; -1: the reason */

/* link_inherited_open - in place of link_open and link_start_pings.  The outlet keeps its handle, which ways back and
 * reply paths name.  False: the connection is closing. */
bool link_inherited_open(struct server_link *);

/* link_unpack_sub - like link_read_sub; the kind then checks and applies it.  `words` are those that it may have.
 * 0; -1: the reason. */
int link_unpack_sub(const struct server_link *, const struct image_remote_sub *, unsigned words, struct link_sub *, struct err *);

/* link_unpack_address - the reverse of link_url_address.  0; -1. */
int link_unpack_address(struct str, struct server_url *);

/* link_is_word - it is empty, or could be one argument on a line. */
bool link_is_word(struct str);

#endif
