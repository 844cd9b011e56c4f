/*
 * deliveries - what a consumer has delivered and nobody has acknowledged, and what of it is to be delivered again
 * (jetstream-consumers.md 11, 13 and 19).
 *
 * In the order of the stream.  Adding behind the last one, and dropping, cost the same whatever there is; finding halves.
 *
 * With an order per key (consumer_order.h) each awaited delivery has a key, and the list also has a bookmark for the
 * first held message of each key.  A bookmark counts as given up, since it waits for nothing.
 */
#ifndef NATSD_JS_JETSTREAM_DELIVERIES_H
#define NATSD_JS_JETSTREAM_DELIVERIES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/result.h"
#include "common/base/sort.h"
#include "natsd-js/consumer/order_keys.h"

/* An exhausted delivery stays open until its dead letter is stored. */
enum letter_state {
	LETTER_NONE,
	LETTER_SENDING, /* in a cluster (replica/letters.h); it has no deadline */
	LETTER_REFUSED, /* it is tried again at the time `at` */
};

struct delivery {
	uint64_t seq;	 /* in the stream */
	uint64_t number; /* of its first delivery; 0: it is here no more */
	int64_t at;	 /* when it was delivered last, or reported to be in work; ns, monotonic clock */
	uint32_t again;	 /* deliveries after the first */
	uint32_t queued; /* its ticket among those that are delivered again; 0: it has none */
	bool given_up;	 /* delivered as often as it may be: it waits for nothing */
	bool unseen;	 /* its last delivery reached nobody, and does not count */
	uint8_t letter;	 /* enum letter_state; such a delivery is stored as overdue */
	bool is_bookmark;	 /* its message was never delivered; its number means nothing */
	uint32_t key;	 /* its slot among the keys; 0: it has none */
};

struct delivery_again {
	uint64_t seq;
	uint32_t ticket;
};

struct deliveries {
	struct delivery *list;
	uint32_t first, end, room; /* of the list */
	uint32_t open;	   /* neither acknowledged nor given up */
	uint32_t letters;  /* of those, waiting for a dead letter ... */
	uint32_t sending;  /* ... in LETTER_SENDING */
	uint32_t repeated; /* delivered more than once */
	struct delivery_again *again; /* a ring; a ticket that its delivery has no more counts for nothing */
	uint32_t again_first, again_count, again_room;
	uint32_t queued;      /* those that count */
	uint32_t last_ticket;
	uint32_t sorted_ticket; /* those with a ticket up to this one are not in the ring, but ahead of it, ... */
	uint64_t sorted_from;	/* ... in the order of the list from this sequence on; 0: there are none */
	uint32_t bookmarks;
	struct order_keys *keys; /* NULL: none so far */
};

void deliveries_free(struct deliveries *); /* and empty again */

/* deliveries_copy - a slice of those above the last one in `to`, without the queue.
 * RESULT_ERROR: no memory. */
enum result deliveries_copy(struct deliveries *to, const struct deliveries *);

/* deliveries_add - seq is above all others.  NULL: no memory.  Pointers are good until the next one is added. */
struct delivery *deliveries_add(struct deliveries *, uint64_t seq, uint64_t number, int64_t at);
struct delivery *deliveries_find(struct deliveries *, uint64_t seq); /* NULL: it is not there */
/* deliveries_from - the first at or above seq; NULL: none. */
struct delivery *deliveries_from(struct deliveries *, uint64_t seq);
/* deliveries_within - the first in first..last; NULL: none. */
struct delivery *deliveries_within(struct deliveries *, uint64_t first, uint64_t last);
/* deliveries_after - the next one; NULL: it was the last. */
struct delivery *deliveries_after(struct deliveries *, struct delivery *);
void deliveries_drop(struct deliveries *, struct delivery *);
void deliveries_give_up(struct deliveries *, struct delivery *);
void deliveries_set_letter(struct deliveries *, struct delivery *, enum letter_state);

/*
 * deliveries_set_key - of one that was just added, which may become a bookmark; 0: it has none.  A key takes one delivery
 *	and one bookmark.  false: this is its second bookmark, and is dropped.
 * deliveries_bookmark - the key's bookmark moves on to seq, which is not in the list; 0: it goes.  Ends pointers as adding does.
 * deliveries_drop_bookmark - it becomes the key's open delivery, and the bookmark moves on to `successor`.  Returns that delivery.
 * deliveries_hold - the message is at or behind its key's bookmark.
 */
bool deliveries_set_key(struct deliveries *, struct delivery *, uint64_t key, bool is_bookmark);
void deliveries_bookmark(struct deliveries *, uint64_t key, uint64_t seq);
struct delivery *deliveries_drop_bookmark(struct deliveries *, struct delivery *, uint64_t number, uint64_t successor);
bool deliveries_hold(const struct deliveries *, uint64_t key, uint64_t seq);

static inline uint64_t
deliveries_key_of(const struct deliveries *d, const struct delivery *e)
{
	return (e->key == 0 ? 0 : d->keys->at[e->key].hash);
}

/* deliveries_sent_from - as deliveries_from, but no bookmark. */
struct delivery *deliveries_sent_from(struct deliveries *, uint64_t seq);

/* deliveries_count - it was delivered n times after the first. */
void deliveries_count(struct deliveries *, struct delivery *, uint32_t n);

/* deliveries_queue - it is delivered again, behind the others; fine when it waits already.  -1: no memory.
 * deliveries_unqueue - not any more.
 * deliveries_peek - the first one in the queue.  NULL: none or, if some are queued, the slice has ended first.
 * deliveries_sort_queue - into the order of the stream.  It costs nothing; deliveries_peek does the work. */
int deliveries_queue(struct deliveries *, struct delivery *);
void deliveries_unqueue(struct deliveries *, struct delivery *);
struct delivery *deliveries_peek(struct deliveries *);
void deliveries_sort_queue(struct deliveries *);

/* While loading: deliveries_restore queues one with the ticket it had (-1: no memory), and
 * deliveries_restored then puts the queue into the order of the tickets. */
int deliveries_restore(struct deliveries *, struct delivery *, uint32_t ticket);
enum result deliveries_restored(struct deliveries *, struct sorting *);

#endif
