/*
 * unpack - builds the workers' state from an image, before any worker or helper runs.
 *
 * Until unpack_serve nothing is written to a socket or a ring, so the process may still end and leave the parcel to
 * another.  A record that makes no sense refuses the whole image.  So does a link whose socket or login does not pass,
 * since clients would miss its messages.  Such a client is only closed, and counted.
 */
#ifndef FRONT_LOOP_UNPACK_H
#define FRONT_LOOP_UNPACK_H

#include "natsd-front/image/image.h"
#include "natsd-front/worker/worker.h"

struct unpack_body {
	struct blob *blob;
	size_t n;
};

struct unpack { /* zero it, and set the first four */
	struct shared *shared;
	/* The next socket, for a connection of that listener, or LISTENER_COUNT for a dialled one: sets fd, and what the
	 * kernel knows of the peer.  1; 0: it is no such socket, and has been closed; -1: the reason. */
	int (*take_socket)(void *ctx, enum listener_id, struct local_adopt *, struct err *);
	void *ctx;
	struct local_peer_rings (*rings)[PEER_COUNT]; /* [nworkers]; those that are continued are taken out */

	uint32_t kept, refused;
	uint32_t kept_links;	   /* among the kept */
	struct conn *conn;	   /* whose parts follow; NULL: they are ignored */
	struct image_conn counted; /* its record, without the texts */
	struct peer *peer;	   /* likewise */
	struct mqtt_tenant *tenant; /* likewise */
	struct unpack_body *bodies;
	uint32_t nbodies, bodies_room;
};

/* unpack_record - each one in turn, but ACCOUNT is the caller's.  0; -1: the reason. */
int unpack_record(struct unpack *, const struct image_record *, struct err *);

/* unpack_serve - after END, or to clean up after a failure.  Continues the logins, and begins the audit. */
void unpack_serve(struct unpack *);

#endif
