/*
 * pause - a link during the hand-over of either server's front (docs/internals/restart-front.md).
 *
 *	the old front	PING pause  ->	the other natsd holds the publishers of that link
 *	its successor	PING resume ->	it lets them catch up at the link's pace; the PONG shows that the link lives
 *
 * Every release ignores the words behind PING, so a link needs no new greeting for this.  Only natsd
 * gets them.  All functions run on the link's worker, or before the workers do.
 */
#ifndef FRONT_LINK_PAUSE_H
#define FRONT_LINK_PAUSE_H

#include "natsd-front/conn/server_link.h"

/* A pause of the other server is honoured for so long.  base/hold_credit.h bounds repeated ones. */
#define LINK_PAUSE_MAX_NS (10 * NS_PER_S)

/*
 * Our own pause.
 * link_pause_announce - by the old front.
 * link_pause_end - by the successor.  A link that may have been closed meanwhile counts in
 *	links->unconfirmed until its PONG, or else in links->lost.
 * link_pause_answered - a PONG has come.  link_pause_closed - the link ends.
 */
void link_pause_announce(struct server_link *);
void link_pause_end(struct server_link *);
void link_pause_answered(struct server_link *);
void link_pause_closed(struct server_link *);

/* link_pause_hear - the other server's: a PING has come with this parser.remark. */
void link_pause_hear(struct server_link *, char remark);

#endif
