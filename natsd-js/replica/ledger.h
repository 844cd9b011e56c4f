/*
 * ledger - the committed state of a replicated consumer: what its log says was delivered and
 * acknowledged.
 *
 * Every member keeps one, in memory alone: it is rebuilt from snapshot and log.  The leader's
 * struct js_consumer starts as a copy and runs ahead, so a lost proposal needs no undoing.
 *
 * natsd appends a trailer to OP_SKIP and to snapshots, which other servers ignore.  It has seven u64:
 * the last delivered sequence, the floor's number and sequence, lasts_until, settled_from, the hash of
 * the filters, and a magic number.  A redelivery ends in a byte that is 1 if the message is given up.  A delayed NAK or
 * a report of progress ends in a byte 0 and u64 the leader's wall time.
 *
 * Items hold wall times, and the ledger monotonic ones.  An item that is applied as it is committed counts as written
 * now, so that the clocks of the members need not agree.  Only the age of other items is taken from the wall clock.
 *
 * A consumer with an order per key adds:
 *	to a first delivery	a byte 0, u64 its key, uvarint where the key's bookmark moves (0: it has none)
 *	to OP_SKIP		before the trailer, u64 the seed; if a bookmark moves, u64 its key and u64 where to
 *	to a snapshot		its bookmarks as pending deliveries; before the trailer, u64 SAVED_KEYS_FOLLOW, u64 the seed,
 *				and for each pending delivery u64 its key and a byte that is 1 for a bookmark
 */
#ifndef NATSD_JS_REPLICA_LEDGER_H
#define NATSD_JS_REPLICA_LEDGER_H

#include "natsd-js/archive/saved_consumer.h"
#include "natsd-js/consumer/consumer.h"

struct ledger { /* zeroed: no leader has chosen the first sequence yet */
	bool started;
	bool replaying; /* a later item may reset it, so it has finished with no message */
	bool may_be_reset; /* the replay has passed a reset, or a snapshot that may follow one */
	bool bounded;	/* a natsd has logged the bounds; else only next_seq is known */
	struct progress progress;
	uint64_t filters_hash; /* for which settled_from holds */
	struct name_list pulls; /* reply subjects of waiting requests; not in snapshots */
	struct deliveries copy; /* of the open ones so far, for the consumer that is about to lead */
	uint64_t acked_from;	/* below it, ledger_apply_part has dropped all that were given up */
	struct ledger_reading *reading; /* a snapshot that is being read; NULL: none */
	struct {		/* a snapshot that is being written */
		enum { LEDGER_IDLE, LEDGER_PENDING, LEDGER_REPEATED, LEDGER_KEYS } stage;
		uint64_t from; /* the next delivery */
		struct clocks began;
	} writing;
};

struct ledger_item {
	struct str bytes;
	struct clocks applied;
	bool is_fresh; /* it comes from no replay or catch-up */
};

/* ledger_apply - one item.  0; -1: it is malformed, or no consumer operation. */
int ledger_apply(struct ledger *, const struct consumer_config *, struct ledger_item, progress_settled *, void *arg);

/* ledger_apply_part - before that, for an item that acknowledges very many deliveries: the oldest of them.
 * RESULT_OK: ledger_apply can do the rest. */
enum result ledger_apply_part(struct ledger *, const struct consumer_config *, struct str item, progress_settled *,
    void *arg);

#define LEDGER_TRAILER_BYTES (7 * sizeof(uint64_t))
void ledger_write_trailer(struct wr *, const struct progress *, uint64_t filters_hash);

void ledger_set(struct ledger *, const struct saved_state *, struct clocks, uint64_t filters_hash);

/* ledger_decode - a slice; the state changes with the last.  RESULT_ERROR: malformed.  The next call has the same bytes,
 * or else ledger_cancel_decoding. */
enum result ledger_decode(struct ledger *, struct clocks, struct str snapshot);
void ledger_cancel_decoding(struct ledger *);

/* ledger_encode - appends a slice.  The ledger must not change between the calls. */
enum result ledger_encode(struct ledger *, struct clocks, struct buf *snapshot);

/* ledger_copy - a slice of `copy`; each item begins it anew. */
enum result ledger_copy(struct ledger *);

void ledger_forget_pulls(struct ledger *);
void ledger_free(struct ledger *); /* and zeroes it */

#endif
