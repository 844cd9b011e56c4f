/*
 * crossing - a message on its way into other accounts.
 *
 *	stream	  keeps its reply subject and headers, and crosses no further border.  Queue groups
 *		  of one name, in the exporter and in its importers, get one copy between them.
 *	request	  gets a new reply subject (replies.h) and the header Nats-Request-Info.  It may go
 *		  on through service imports, through each export once, but not through streams.
 *	response  goes to the original reply subject, and on from there as a request does.
 *
 * In each account the message takes the ordinary path, under its subject there, so the receivers'
 * permissions apply as always.
 */
#ifndef FRONT_CROSSING_H
#define FRONT_CROSSING_H

#include "natsd-front/deliver/fan.h"

/* crossing_begin - the imports and the queue groups of a match whose plain subscriptions have been
 * served.  The result is invalid afterwards.  True: somebody took the message.
 * In a search (deliver/queue.h), only its group is served. */
bool crossing_begin(struct delivery *, const struct trie_result *);

#endif
