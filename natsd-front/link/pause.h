/*
 * pause - tells the server at the other end of a link that our front pauses for a hand-over, and
 * handles that server's pauses (docs/internals/restart-front.md).
 *
 * The old front sends "PING pause".  The other natsd then stalls publishers whose messages fill its
 * output to the link.  The new front sends "PING resume", which ends the pause; the PONG shows that
 * the link is alive.
 *
 * A release that does not know these arguments of PING ignores them, so they need no negotiation.
 * They are sent only to natsd.  All functions run on the link's worker, or before the workers
 * start.
 */
#ifndef FRONT_LINK_PAUSE_H
#define FRONT_LINK_PAUSE_H

#include "natsd-front/conn/server_link.h"

/*
 * The longest pause that the other server can announce for its hand-over.  base/hold_credit.h
 * bounds repeated ones.
 */
#define LINK_PAUSE_MAX_NS (10 * NS_PER_S)

/*
 * For the hand-over of our own front.
 *
 * link_pause_announce - the old front sends "PING pause".
 *
 * link_pause_end - the new front sends "PING resume".  If the other server may have closed the link
 * meanwhile, counts the link as unconfirmed.
 *
 * link_pause_answered - called on each PONG; confirms the link if the PONG answers that PING.
 *
 * link_pause_closed - called when the link ends; if it was still unconfirmed, logs and counts it as
 * lost in the hand-over.
 */
void link_pause_announce(struct server_link *);
void link_pause_end(struct server_link *);
void link_pause_answered(struct server_link *);
void link_pause_closed(struct server_link *);

/*
 * link_pause_on_ping - call on each PING.  `remark` is the first letter of its argument: 'p' starts
 * the other server's pause, 'r' ends it.
 */
void link_pause_on_ping(struct server_link *, char remark);

#endif
