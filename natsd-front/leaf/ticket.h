/*
 * ticket - the two ends of a job's way back (deliver/way_back.h) over a leaf connection.
 *
 * The sender keeps no copy of a job.  Where the receiver could not return it as an ordinary message, the sender adds a ticket
 * (seal.h).  With the message and the sender's notes, it shows the job as it was before any import, and the state of the search:
 *
 *	LMSG in.jobs |<base64> workers 5			to a server that says natsd_short_tickets
 *	LMSG in.jobs | workers $NATSD.TICKET.<base64> 5		to any other that knows trails
 *	LMSG in.jobs | workers $NATSD.RETURN.<base64> 5		back
 *
 * A return passes by permissions and mappings.  So a ticket authenticates its message, under a key that only this
 * end of this connection has, and is good once for each of its groups: the other server can return what it was given and
 * nothing else.
 *
 * Each front draws a key of its own, so no nonce is used twice.  The keys of earlier fronts only open tickets, and only for a
 * short time, since a compromised front could have given them away.  A front opens the tickets of every release that it can replace.
 */
#ifndef FRONT_LEAF_TICKET_H
#define FRONT_LEAF_TICKET_H

#include "natsd-front/leaf/leaf.h"

/* ticket_begin - the connection is established.  ticket_end - it has ended; also without ticket_begin(). */
void ticket_begin(struct leaf *);
void ticket_end(struct leaf *);

/* ticket_age - the other server has answered a PING. */
void ticket_age(struct leaf *);

/* ticket_issue - for a message with queue groups.  *ticket is valid until the next call, and empty if none is needed.
 * False: one is needed, but the job is nested too deeply, is too large while the notes are full, or there is no memory. */
bool ticket_issue(struct leaf *, const struct delivery *, struct str *ticket);

/* ticket_note_way_back - of a message that has arrived and was mapped, if need be, if it needs one. */
void ticket_note_way_back(struct leaf *, struct link_msg *);

/* ticket_redeem - a job has returned: its search goes on.  False: it was not given to this connection, or has returned before. */
bool ticket_redeem(struct leaf *, struct link_msg *);

/* For an image.  Those that unpack come after ticket_begin().  0; -1: the reason. */
struct str ticket_redeemed(const struct leaf *);
void ticket_pack(const struct leaf *, struct image_out *);
int ticket_unpack(struct leaf *, const struct image_leaf *, struct err *);
int ticket_unpack_notes(struct leaf *, const struct image_ticket_notes *, struct err *);
int ticket_unpack_key(struct leaf *, const struct image_ticket_key *, struct err *);

#endif
