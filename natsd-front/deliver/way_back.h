/*
 * way_back - how a job that nobody takes returns over the leaf connection that it came by.
 *
 * A search (trail.h) follows announced interest, under the job's present subject.  That does not lead back if the sender has
 * not announced all its members, if the subject may not be sent to it, or if an import or a mapping has changed the subject.
 * The server at which the job enters then notes a way back, which stays with the job on routes and gateways.  The search
 * begins anew there and keeps away from the sender's cluster.  When it has found nobody, the job goes to that server and back
 * over that connection, with the sender's ticket (leaf/ticket.h) if it came with one.
 *
 * A ticket holds the way back that the job had before, so searches nest as the leaf connections do.
 */
#ifndef FRONT_WAY_BACK_H
#define FRONT_WAY_BACK_H

#include "common/base/buf.h"
#include "natsd-front/base/slots.h"

#define WAY_BACK_MARK "$NATSD.WAY."	 /* on routes and gateways: then msg_origin.way_back, in base64 */
#define WAY_TICKET_MARK "$NATSD.TICKET." /* on a leaf connection: then a ticket, likewise; see leaf/ticket.h */
#define WAY_RETURN_MARK "$NATSD.RETURN." /* the same ticket, on a job that returns */
#define WAY_BACK_DEPTH_MAX 8u

struct way_back {
	struct str zone;      /* server_link.zone of the connection */
	struct str entry;     /* names its server as a reply prefix does (base/reply_path.h) */
	struct outlet outlet; /* there */
	uint8_t depth;	      /* of nested searches */
	struct str subject;   /* as it came */
	struct str groups;    /* that the sender chose this connection for, with blanks between; only they return */
	struct str ticket;    /* may be empty */
	struct str trail;     /* without a ticket: as it came */
	struct str headers;   /* with one: those that a link has dropped, since the ticket is not good without them */
};

/* way_back_write - replaces the buffer's content.  0; -1: no memory, or too long. */
int way_back_write(const struct way_back *, struct buf *);

/* way_back_read - its texts lie in the bytes.  False: they are empty or malformed. */
bool way_back_read(struct str bytes, struct way_back *);

/* way_back_place - of a group among names with blanks between; -1: it is not there. */
int way_back_place(struct str names, struct str group);

#endif
