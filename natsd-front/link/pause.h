/*
 * pause - a link during the hand-over of either server's front (docs/internals/restart-front.md).
 *
 *	the old front	PING pause  ->	the other natsd stalls clients that fill the link
 *	its successor	PING resume ->	they catch up; the PONG shows that the link is alive
 *
 * Every release ignores arguments of PING, so they need no negotiation.  They are sent only to
 * natsd.  All functions run on the link's worker, or before the workers do.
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
 * link_pause_announce - the old front sends "PING pause".
 * link_pause_end - the new front sends "PING resume".  A link that may have been closed meanwhile
 *	counts in links->unconfirmed until its PONG, and in links->lost if it closes instead.
 * link_pause_answered - call on each PONG.
 * link_pause_closed - call when the link ends.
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
