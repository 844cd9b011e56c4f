/*
 * order_keys - the keys that are in use at a consumer with an order per key (consumer_order.h).  Pure.
 *
 * It is an index of the consumer's deliveries, which alone change it.  A key is known by its hash, which is not 0.
 * It is here while it has an open delivery or held messages, and is `ready` if it has only the latter.
 */
#ifndef NATSD_JS_CONSUMER_ORDER_KEYS_H
#define NATSD_JS_CONSUMER_ORDER_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/heap.h"
#include "common/base/id_table.h"

#define ORDER_HINTS 32u

/* What is known of a key's held messages behind the first.  It spares searches, and is not stored. */
struct order_hints {
	uint64_t *seqs; /* a ring of ORDER_HINTS; some may have been removed from the stream */
	uint32_t first, count;
	uint64_t listed_to; /* the ring has all up to here */
	uint64_t last;	    /* none is above; 0: not known */
};

struct order_key {
	uint64_t hash;
	uint64_t number; /* of its open delivery; 0: it has none */
	uint64_t held;	 /* its messages from here on are undelivered; 0: none was passed over */
	uint32_t next;	 /* private: among the free ones */
	uint32_t place;	 /* private: in its heap */
	struct order_hints hints;
};

struct order_keys {
	struct order_key *at; /* by slot, from 1 */
	struct id_table slots; /* by hash */
	uint32_t room, used, free;
	struct heap open, ready; /* by number; by first held message */
};

/* Each of these takes NULL for a table without keys.  Pointers to keys are good until the next one is added. */
void order_keys_free(struct order_keys *);
struct order_key *order_keys_find(const struct order_keys *, uint64_t hash);
struct order_key *order_keys_first_ready(const struct order_keys *); /* in the order of the stream */
uint64_t order_keys_first_number(const struct order_keys *);	     /* of the open deliveries; 0: none */

/* These two visit all keys. */
uint64_t order_keys_first_held(const struct order_keys *); /* UINT64_MAX: none */
void order_keys_forget_hints(struct order_keys *);

/* order_keys_slot - of that key, which is added if need be; order_keys_set must follow then.
 * order_keys_set - with two zeros the key goes.  Hints up to `held` are dropped. */
uint32_t order_keys_slot(struct order_keys **, uint64_t hash);
void order_keys_set(struct order_keys *, uint32_t slot, uint64_t number, uint64_t held);

/* order_hints_add - the next one above listed_to.  false: the ring is full. */
bool order_hints_add(struct order_hints *, uint64_t seq);
void order_hints_drop_up_to(struct order_hints *, uint64_t seq);

#endif
