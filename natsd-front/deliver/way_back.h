/*
 * way_back - returns a job that no queue member takes over the leaf connection by which it came.
 *
 * A search for another queue member (trail.h) follows announced interest in the job's present
 * subject.  It cannot reach the server that sent the job if that server has not announced all its
 * members, if the subject may not be sent to it, or if an import or a mapping has changed the
 * subject.
 *
 * In those cases the receiving server records the leaf connection in a struct way_back, which
 * travels with the job over routes and gateways, and starts a new search that avoids the sender's
 * cluster.  If no member is found, the job returns to the receiving server, and from there over the
 * leaf connection to the sender.  It carries the sender's ticket (a token that proves where the job
 * came from, leaf/ticket.h) if it came with one.
 *
 * If the job had reached the sender over another leaf connection, the ticket preserves that earlier
 * struct way_back, so a job can return along a chain of leaf connections.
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
 * Prefix of a fake queue group name that marks a job as returned to the server that sent it.  The
 * token that came with the job (WAY_TICKET_MARK) follows the prefix.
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
	/* The leaf connection on which the job arrived; it belongs to the server that `entry`
	 * names. */
	struct outlet outlet;
	/* How many leaf connections the job has crossed and can be sent back over, hop by hop, if
	 * no queue member takes it. */
	uint8_t depth;
	struct str subject;   /* as received, before any mapping */
	/*
	 * The queue groups that the sender listed, separated by spaces.  Only their jobs are
	 * returned.
	 */
	struct str groups;
	struct str ticket;    /* the sender's token for a return (leaf/ticket.h); may be empty */
	/* The servers that the job had already visited when it arrived over the leaf connection.
	 * Empty if the sender supplied a token for returning the job (`ticket`). */
	struct str trail;
	/*
	 * The job's original headers, if a link has stripped them from the message.  Kept only if
	 * there is a `ticket`, since the sender needs them to verify that token when the job is
	 * returned.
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
