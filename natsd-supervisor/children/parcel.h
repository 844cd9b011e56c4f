/*
 * parcel - the sockets of a front's connections and their saved state (the *image*), which the
 * supervisor holds, without reading them, for the next front (docs/internals/restart-front.md).
 *
 *	NONE --parcel_open--> FILLING --parcel_mark_complete--> WHOLE <--parcel_recall-- GIVING
 *							  `------parcel_begin_giving------^
 *
 * A zeroed parcel is NONE, and parcel_drop leads there from any state.
 */
#ifndef SUPERVISOR_PARCEL_H
#define SUPERVISOR_PARCEL_H

#include "common/message/ctl.h"

struct parcel {
	enum { PARCEL_NONE, PARCEL_FILLING, PARCEL_WHOLE, PARCEL_GIVING } state;
	int image;
	int *sockets;
	uint32_t n, most, given;
	unsigned unanswered; /* SOCKETS messages that the new front has not yet confirmed */
	uint8_t key[CTL_PARCEL_KEY_BYTES];
};

/* parcel_has_descriptors - whether this process can hold that many sockets beside its own
 * descriptors.  It finds out by duplicating `any`, an open descriptor. */
bool parcel_has_descriptors(uint32_t sockets, int any);

/* parcel_open - takes ownership of `image`, the shared memory for the connections' state.  Returns
 * 0, or -1 if out of memory. */
int parcel_open(struct parcel *, int image, uint32_t most_sockets);

/* parcel_announce - sends the shared memory for the connections' state (a PARCEL message) to the
 * old or the new front.  Returns 0, or -1 on error. */
int parcel_announce(const struct parcel *, struct ctl *, struct err *);

/*
 * parcel_take - keeps the descriptors of a SOCKETS message from the old front.
 * parcel_mark_complete - marks the parcel complete when that front sends PACKED.
 * Both return 0, or -1 if the front violated the protocol.
 */
int parcel_take(struct parcel *, struct ctl_msg *);
int parcel_mark_complete(struct parcel *);

/*
 * parcel_begin_giving - begins passing the sockets to a new front, which has been sent GO.
 * parcel_recall - keeps them for another front, if that one ended before it was told to serve.
 * parcel_give - sends as many SOCKETS messages as `ctl` and CTL_SOCKETS_WINDOW allow.  0 or -1.
 * parcel_taken - notes the new front's TAKEN reply.  Returns 0, or -1 if none was due.
 */
void parcel_begin_giving(struct parcel *);
void parcel_recall(struct parcel *);
int parcel_give(struct parcel *, struct ctl *, struct err *);
int parcel_taken(struct parcel *);

void parcel_drop(struct parcel *);

#endif
