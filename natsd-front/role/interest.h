/*
 * interest - what natsd-js and natsd-raft are interested in: one set for all workers, since the
 * tries are shared.
 *
 * A role says its interest on its rings; each entry remembers on which worker's ring and in which
 * life it was said last.  The interest of a dead life stays until the next one says SYNCED on that
 * ring: what it did not repeat there is swept then.
 *
 * A mutex guards it; nothing per message comes here.
 */
#ifndef FRONT_INTEREST_H
#define FRONT_INTEREST_H

#include <stdint.h>

#include "common/base/str.h"

struct account;
struct image_out;
struct interest;
struct shared;

struct interest *interest_new(void);
void interest_free(struct interest *, struct shared *);

/* Beside the roles: what the server itself answers (request.h).  It is never swept. */
#define INTEREST_OWN 255u

/* interest_sub - 0; -1: no memory.  Saying the same again only renews it. */
int interest_sub(struct interest *, struct shared *, unsigned role, unsigned ring, uint64_t life,
    struct account *, uint64_t sid, struct str subject, struct str queue);
/* interest_unsub - returns its subject, valid for the worker's turn; empty: there was none. */
struct str interest_unsub(struct interest *, struct shared *, unsigned role, struct account *,
    uint64_t sid);
/* interest_withdraw - other servers learn of its end, but it stays in the trie, as SUB_WITHDRAWN. */
void interest_withdraw(struct interest *, struct shared *, unsigned role, const struct account *, uint64_t sid);
void interest_synced(struct interest *, struct shared *, unsigned role, unsigned ring,
    uint64_t life);

/* interest_announce - adds those made before sh->sub_log existed to it.  0; -1: no memory. */
int interest_announce(struct interest *, struct shared *);

/* interest_pack - that of the roles, as INTEREST records. */
void interest_pack(struct interest *, struct image_out *);

#endif
