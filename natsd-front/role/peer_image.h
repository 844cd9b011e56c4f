/*
 * peer_image - the front's side of its rings, and what the roles have subscribed to, in an image.
 *
 * The successor continues each ring at its cursors and sends no HELLO, so a role sees only a front that was silent
 * for a moment.  Unpacking writes to no ring.  All return 0; -1: the reason.
 */
#ifndef FRONT_ROLE_PEER_IMAGE_H
#define FRONT_ROLE_PEER_IMAGE_H

#include "natsd-front/image/image.h"
#include "natsd-front/role/peer.h"

/* peers_pack - PEER and its parts, for each role whose rings are in order. */
void peers_pack(const struct worker *, struct image_out *);

/* peer_is_in_image - these are the rings that the record describes.  Otherwise the supervisor has renewed them. */
bool peer_is_in_image(const struct local_peer_rings *, const struct image_peer *);

/* peer_unpack - takes the rings over, also when it fails.  peer_unpack_part - a SERIAL, ANSWERED or LISTED. */
int peer_unpack(struct worker *, const struct local_peer_rings *, const struct image_peer *, struct err *);
int peer_unpack_part(struct peer *, const struct image_record *, struct err *);

/* These pass the checks of a role's own SUB and WATCH. */
int peer_unpack_interest(struct shared *, const struct image_interest *, struct err *);
int peer_unpack_watch(struct shared *, const struct image_watch *, struct err *);

/* peer_announce_pause - natsd-raft is to ask the other servers for patience.
 * peer_pause_is_announced - call it until it is true: then those requests have been routed. */
void peer_announce_pause(struct worker *);
bool peer_pause_is_announced(struct worker *);

#endif
