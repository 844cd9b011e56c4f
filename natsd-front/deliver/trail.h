/*
 * trail - a search for a queue member (queue.h) on its way from server to server.
 *
 * The job carries the stops that it has visited, in a word among its queue groups.  A server that gets such a message gives
 * it to nobody but that group.  A stop is the name_hash() of a server's id or, behind a gateway, of a cluster's name.
 *
 *	RMSG $G jobs | workers $NATSD.TRAIL.+NUmM6cRx-0aKq81Zt+Jd72hxPq 5		+: open; -: nobody is left there
 *
 * The search is depth-first.  It goes to a new stop that has members if there is one, and otherwise closes its own stop and
 * returns to the latest open one that has members.  So it ends, and each hop obeys the permissions of its link.  Where that
 * cannot lead back over a leaf connection, the job has a way back (way_back.h).
 *
 * nats-server and earlier releases drop the word, and give plain subscribers a copy.  They come last, and get a job that
 * could circle only once: it then has the header TRAIL_HEADER.
 *
 * ROUTE_WORKER ranks the links and chooses one.  If that is another worker's, the search goes there for trail_take().
 */
#ifndef FRONT_TRAIL_H
#define FRONT_TRAIL_H

#include "natsd-front/deliver/fan.h"

#define TRAIL_RESERVED "$NATSD." /* no group whose name begins so crosses a link */
#define TRAIL_MARK "$NATSD.TRAIL."
#define TRAIL_NO_ECHO_MARK "$NATSD.NOECHO." /* then trail_no_echo(), in decimal */
#define TRAIL_FRESH "-00000000" /* of a search that begins anew: a stop that names nobody */
#define TRAIL_HEADER "Nats-Rerouted"

/* trail_rank - of a member on another server, in this round of the search.  The match is the one that has it. */
uint64_t trail_rank(const struct delivery *, const struct trie_result *, const struct sub *);

/* trail_note_members - before the search leaves this server: whether other servers will go on choosing it. */
void trail_note_members(struct delivery *, const struct trie_result *, const struct trie_queue *);

/* trail_send - the job, to the server of that member.  False: the link has refused it. */
bool trail_send(struct delivery *, const struct sub *);

/* trail_return - the search has found nobody: the job takes the next step of its way back.  False: there is none. */
bool trail_return(struct delivery *);

/* trail_take - does what trail_send() or trail_return() has left to this worker.  The outlet is NULL if it has ended.
 * False: as for those. */
bool trail_take(struct delivery *, const struct sub *outlet);

/* trail_close - the trail with that stop closed, into an empty buffer.  0; -1: no memory. */
int trail_close(struct buf *, struct str trail, const char *stop);

/*
 * A job may return to a server, where its publisher must not get it if it has turned echo off.
 * trail_no_echo - the number by which this server knows that connection again.
 * trail_add_no_echo - appends the word to the names of the groups, if the job needs it.  0; -1: no memory.
 */
uint64_t trail_no_echo(const struct conn *);
uint64_t trail_no_echo_of(const struct delivery *); /* 0: none */
int trail_add_no_echo(const struct delivery *, struct buf *names);

#endif
