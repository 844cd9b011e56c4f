/*
 * ticket - a token that lets the other end of a leaf connection return a job that no queue member
 * took (deliver/way_back.h).
 *
 * The sender keeps no copy of a job.  Where the receiver could not return it as an ordinary
 * message, the sender adds a ticket (seal.h).  From the ticket, the message and its own notes
 * (notes.h), the sender rebuilds the job as it was before any import, and looks for another member:
 *
 *	LMSG in.jobs |<base64> workers 5			to a server with natsd_short_tickets
 *	LMSG in.jobs | workers $NATSD.TICKET.<base64> 5		to any other with natsd_trails
 *	LMSG in.jobs | workers $NATSD.RETURN.<base64> 5		back
 *
 * A return bypasses permissions and mappings.  So a ticket authenticates its message, under a key
 * that only this end of this connection has, and is good once for each of its groups: the other
 * server can return what it was given and nothing else.
 *
 * Each front generates a key of its own, so no nonce is used twice.  The keys of earlier fronts
 * only open tickets, and only for a short time, since a compromised front could have given them
 * away.  A front opens the tickets of every release that it can replace.
 */
#ifndef FRONT_LEAF_TICKET_H
#define FRONT_LEAF_TICKET_H

#include "natsd-front/leaf/leaf.h"

/*
 * ticket_begin - generates the key for jobs' return tokens, when the connection is established.
 * ticket_end - frees the token state of a closed connection; safe without ticket_begin().
 */
void ticket_begin(struct leaf *);
void ticket_end(struct leaf *);

/*
 * ticket_age - call on each PONG: expires old data that was stored in case jobs are returned
 * (notes.h).
 */
void ticket_age(struct leaf *);

/*
 * ticket_issue - makes the token with which the other server can return this job.  *ticket is valid
 * until the next call, and empty if none is needed.  False: one is needed, but the job has crossed
 * too many leaf connections, its data fits neither the token nor the local store (notes.h), or
 * there is no memory.
 */
bool ticket_issue(struct leaf *, const struct delivery *, struct str *ticket);

/*
 * ticket_note_way_back - call for a received message, after subject mapping.  If the job could not
 * otherwise be returned to its sender, records this connection in origin.way_back.
 */
void ticket_note_way_back(struct leaf *, struct link_msg *);

/*
 * ticket_redeem - verifies a returned job and looks for another queue member.  False: the job was
 * not sent on this connection, was returned before, or its ticket has expired.
 */
bool ticket_redeem(struct leaf *, struct link_msg *);

/*
 * Saving and restoring the state of jobs' return tokens in a hand-over.  Call the unpack functions
 * after ticket_begin(); they return 0, or -1 with the reason in err.
 */
struct str ticket_redeemed(const struct leaf *);
void ticket_pack(const struct leaf *, struct image_out *);
int ticket_unpack(struct leaf *, const struct image_leaf *, struct err *);
int ticket_unpack_notes(struct leaf *, const struct image_ticket_notes *, struct err *);
int ticket_unpack_key(struct leaf *, const struct image_ticket_key *, struct err *);

#endif
