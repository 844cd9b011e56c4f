/*
 * reply_paths - the paths (base/reply_path.h) of the requests that a worker has delivered lately.
 *
 * A path serves only the connection that got the request; NULL stands for the server itself and
 * natsd-js.  A reply whose path is forgotten follows the subscriptions, like any message.
 */
#ifndef FRONT_DELIVER_REPLY_PATHS_H
#define FRONT_DELIVER_REPLY_PATHS_H

#include "natsd-front/deliver/fan.h"
#include "natsd-front/image/image.h"

#define REPLY_PATHS_MAX 4096u /* for each account and worker; the least recently used goes */

/* reply_paths_add - of a message that has one. */
void reply_paths_add(const struct delivery *, const struct conn *receiver);

/* reply_paths_add_for_role - the same on ROUTE_WORKER, which will send the role's reply. */
void reply_paths_add_for_role(const struct delivery *);

/* reply_paths_find - NULL: none.  Valid until the next call of any of these functions. */
const struct reply_path *reply_paths_find(struct worker *, const struct account *,
    const struct conn *, struct str subject);

/* reply_paths_send - sends a reply on its path and to nobody else: the server at its end delivers
 * it, also to this cluster.  False: it has no path. */
bool reply_paths_send(struct worker *, struct account *, const struct msg *,
    struct conn *publisher);

uint64_t reply_paths_count(const struct worker *);
void reply_paths_expire(struct worker *); /* frees those of accounts whose newest has expired */
void reply_paths_free(struct worker *);

/* reply_paths_unpack - after the links.  A path whose link has ended is left out.  0; -1: the reason. */
void reply_paths_pack(const struct worker *, struct image_out *);
int reply_paths_unpack(struct shared *, const struct image_reply_path *, struct err *);

#endif
