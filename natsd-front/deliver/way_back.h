/*
 * way_back - how a job that nobody takes returns over the leaf connection that it came by.
 *
 * A search for another queue member (trail.h) follows announced interest, under the job's present
 * subject.  That does not lead back if the sender has not announced all its members, if the subject
 * may not be sent to it, or if an import or a mapping has changed the subject.  The server at which
 * the job enters then records that connection in a struct way_back, which stays with the job on
 * routes and gateways.  The search begins anew there and keeps away from the sender's cluster.
 * When it has found nobody, the job goes to that server and back over that connection, with the
 * sender's ticket (a token that proves where the job came from, leaf/ticket.h) if it came with one.
 *
 * A ticket holds the way back that the job had before, so searches nest as the leaf connections do.
 */
#ifndef FRONT_WAY_BACK_H
#define FRONT_WAY_BACK_H

#include "common/base/buf.h"
#include "natsd-front/base/slots.h"

/*
 * Prefix of a fake queue group name that tells servers behind routes and gateways where to return a
 * job that nobody takes.  A struct way_back follows in base64.
 */
#define WAY_BACK_MARK "$NATSD.WAY."
/*
 * Prefix of a fake queue group name on leaf connections.  The token with which the job can be
 * returned (leaf/ticket.h) follows in base64.
 */
#define WAY_TICKET_MARK "$NATSD.TICKET."
/*
 * Prefix of the fake queue group name that carries a job's return token back to the server that
 * issued it; replaces WAY_TICKET_MARK.
 */
#define WAY_RETURN_MARK "$NATSD.RETURN."
#define WAY_BACK_DEPTH_MAX 8u

struct way_back {
	/*
	 * Hash of the sender's cluster and our account.  The search for a queue member avoids links
	 * with the same hash (server_link.zone), since they lead back to the sender.
	 */
	struct str zone;
	/*
	 * The server at which the job arrived over a leaf connection, written as a gateway reply
	 * prefix (base/reply_path.h).
	 */
	struct str entry;
	struct outlet outlet; /* the leaf connection on which the job arrived at server `entry` */
	uint8_t depth; /* number of leaf connections over which the job can be returned in turn */
	struct str subject;   /* as received, before any mapping */
	/*
	 * The queue groups that the sender listed, separated by spaces.  Only their jobs are
	 * returned.
	 */
	struct str groups;
	struct str ticket;    /* the sender's token for a return (leaf/ticket.h); may be empty */
	/* The servers that the job had visited on arrival; kept only if `ticket` is empty. */
	struct str trail;
	/*
	 * Message headers that a link has stripped.  Kept only with a return token (`ticket`),
	 * which authenticates them and is invalid without them.
	 */
	struct str headers;
};

/*
 * way_back_write - encodes the struct, replacing the buffer's content.  0; -1: no memory, or a
 * field is too long.
 */
int way_back_write(const struct way_back *, struct buf *);

/* way_back_read - decodes `bytes`; the result points into them.  False: empty or malformed. */
bool way_back_read(struct str bytes, struct way_back *);

/* way_back_group_index - the index of `group` in the space-separated `names`; -1: it is not there. */
int way_back_group_index(struct str names, struct str group);

#endif
