/*
 * groups - the running groups: connects the core to the store, to natsd-front for messages and to
 * natsd-js for GROUP frames (common/message/group_frame.h).  The hub's thread.
 */
#ifndef RAFT_GROUP_GROUPS_H
#define RAFT_GROUP_GROUPS_H

#include "common/hub/hub.h"

struct groups;

struct groups *groups_open(struct hub *, struct err *); /* NULL: the reason */
/* groups_await_successors - at a shutdown: hands all leaderships over.  true: an election still needs this server. */
bool groups_await_successors(struct groups *);
void groups_close(struct groups *);

void groups_subscribe(struct groups *); /* tells a new front all subscriptions */
void groups_message(struct groups *, const struct hub_request *);
void groups_command(struct groups *, const struct frame_group *); /* NULL: natsd-js has started */
int groups_turn(struct groups *); /* as turn() of struct hub_role */
void groups_raftz(struct groups *, const struct frame_query *, struct json_out *);

#endif
