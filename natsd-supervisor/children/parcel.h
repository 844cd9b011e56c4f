/*
 * parcel - the image and the sockets of a front's connections, held unread on their way to its successor
 * (docs/internals/restart-front.md).
 *
 *	NONE --parcel_open--> FILLING --parcel_seal--> WHOLE <--parcel_recall-- GIVING
 *							  `------parcel_release------^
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
	unsigned unanswered; /* of the SOCKETS that the successor was sent */
	uint8_t key[CTL_PARCEL_KEY_BYTES];
};

/* parcel_has_descriptors - this process could hold so many sockets beside what it needs itself.  It tries that
 * with copies of any open descriptor. */
bool parcel_has_descriptors(uint32_t sockets, int any);

/* parcel_open - takes the image's memory over.  0; -1: no memory. */
int parcel_open(struct parcel *, int image, uint32_t most_sockets);

/* parcel_announce - sends PARCEL, to the old front or to a successor.  0; -1. */
int parcel_announce(const struct parcel *, struct ctl *, struct err *);

/* parcel_take - the descriptors of a SOCKETS.  parcel_seal - on PACKED.  0; -1: the front broke the rules. */
int parcel_take(struct parcel *, struct ctl_msg *);
int parcel_seal(struct parcel *);

/* parcel_release - a successor has had its GO.  parcel_recall - it has ended without SERVE.
 * parcel_give - in between, as many SOCKETS as the channel and CTL_SOCKETS_WINDOW allow now.  0; -1.
 * parcel_taken - on its TAKEN.  0; -1: it broke the rules. */
void parcel_release(struct parcel *);
void parcel_recall(struct parcel *);
int parcel_give(struct parcel *, struct ctl *, struct err *);
int parcel_taken(struct parcel *);

void parcel_drop(struct parcel *);

#endif
