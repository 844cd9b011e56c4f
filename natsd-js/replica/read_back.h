/*
 * read_back - before a copy gives up messages, it gets each of them from a leading nats-server.
 *
 * nats-server tells other servers of no damage, and treats a lost message as a removed one.  So a
 * message that it does not return stops the check, until this copy has removed that message too or
 * the stream's limits must have.  Damage stays hidden while that server has the block in its cache.
 */
#ifndef NATSD_JS_REPLICA_READ_BACK_H
#define NATSD_JS_REPLICA_READ_BACK_H

#include "common/json/json_in.h"
#include "natsd-js/stream/js_stream.h"

struct replica;

struct read_back_goal {
	uint64_t leader;		   /* its peer id */
	uint64_t first, last;		   /* the sequences to check */
	void (*ask_info)(struct replica *); /* asks the leader for its stream info again */
};

/* read_back_continue - call it with each stream info from the leader, which is the reply `rq`.
 *	Returns true once the goal is reached.  Another leader or first sequence starts the check over.
 * read_back_free - ends the check, if there is one. */
bool read_back_continue(struct replica *, struct read_back_goal, struct request *rq, struct json_value info);
void read_back_free(struct replica *);

/* read_back_next_message - the first message at or after `seq`, passing over lost ones. */
enum result read_back_next_message(struct stream *, uint64_t seq, struct store_message *);

#endif
