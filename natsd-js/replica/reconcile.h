/*
 * reconcile - makes a copy that has fetched messages equal to one that has applied the whole log.
 *
 * A fetch brings what the leader holds now, for an earlier place of the log.  The entries behind that place then meet
 * fewer messages than they did on the leader, so limits would remove others.  The fetch also lacks the ids of messages
 * that are gone.  Before such a copy applies more, it therefore asks the leader for
 *
 *	1. the ids of the sequences that it has fetched, in pages;
 *	2. the sequences that the leader lacks, all at one moment.
 *
 * It removes those, and stores none of them from the log.  From then on it holds only messages that are known to outlast
 * that moment, and the entries up to it remove none of these.  So the copies are equal once it has reached the leader's
 * last sequence.  Until then it is *unreconciled*, which is stored.  A copy with a full disk asks for
 * those sequences first, to make room.
 *
 * Only a leader with CAPABLE_OF_RECONCILING is asked.  Requests are JSON, and name the leader's term.
 *
 *	ids	{term, after, last, process, part, end, slot}
 *		reply: process, part, end, slot (u64 each: the cursor), u8 more follow, the ids (stream_ids_export)
 *	gaps	{term, gaps: true}
 *		replies: pieces (group/op.h)
 */
#ifndef NATSD_JS_REPLICA_RECONCILE_H
#define NATSD_JS_REPLICA_RECONCILE_H

#include "natsd-js/replica/replica.h"

#define RECONCILE_SUBJECT "$JSC.RECONCILE.%s" /* the group's name */

/* ---- reconcile.c: the follower ---- */

/* reconcile_begin - the copy is about to get the sequences behind `after` in another way than by the log. */
void reconcile_begin(struct replica *, uint64_t after);
void reconcile_enter_stage(struct replica *);

/* reconcile_advance - the work of its stage, if that is one of this file.  The copy may apply its log after RESULT_OK. */
enum result reconcile_advance(struct replica *);

/* reconcile_omits - the leader has removed this message of the log.  Sequences must rise from call to call. */
bool reconcile_omits(struct replica *, uint64_t seq);

void reconcile_free(struct replica *);

/* ---- reconcile_send.c: the leader ---- */

extern const struct endpoint_ops reconcile_requests;

#endif
