/*
 * peers - a small ordered set of servers, by their peer ids (common/message/group_frame.h).
 */
#ifndef NATSD_JS_GROUP_PEERS_H
#define NATSD_JS_GROUP_PEERS_H

#include "common/message/group_frame.h"

#define PEERS_MAX 16u /* a move that is redirected twice involves 15 */
#define PEERS_BYTES (PEERS_MAX * PEER_ID_BYTES)

struct peers { /* zeroed: empty */
	unsigned n;
	uint64_t id[PEERS_MAX];
};

#define PEERS_FOREACH(var, set)                                                                    \
	for (uint64_t var##_i = 0, var; var##_i < (set)->n && ((var) = (set)->id[var##_i]) != 0;   \
	     var##_i++)

bool peers_has(const struct peers *, uint64_t);
void peers_add(struct peers *, uint64_t); /* at the end, unless it is there or the set is full */
void peers_remove(struct peers *, uint64_t);
void peers_shuffle(struct peers *);
struct str peers_encode(const struct peers *, char ids[PEERS_BYTES]); /* for natsd-raft */

/* These keep the order of the first set. */
struct peers peers_union(const struct peers *, const struct peers *);
struct peers peers_common(const struct peers *, const struct peers *);
struct peers peers_without(const struct peers *, const struct peers *);

bool peers_within(const struct peers *part, const struct peers *whole);
bool peers_equal(const struct peers *, const struct peers *); /* in any order */

#endif
