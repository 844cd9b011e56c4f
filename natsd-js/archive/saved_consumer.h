/*
 * saved_consumer - a consumer as nats-server's backups and store files describe it.
 */
#ifndef NATSD_JS_ARCHIVE_SAVED_CONSUMER_H
#define NATSD_JS_ARCHIVE_SAVED_CONSUMER_H

#include "common/base/err.h"
#include "common/base/sort.h"
#include "common/json/json_out.h"
#include "natsd-js/api/consumer_config.h"
#include "natsd-js/consumer/progress.h"

struct saved_position {
	uint64_t consumer_seq, stream_seq;
};

struct saved_delivery {
	uint64_t stream_seq;
	bool pending; /* it awaits its acknowledgement; then the next two are set */
	uint64_t consumer_seq;
	int64_t time; /* ns since the epoch */
	uint64_t redeliveries;
	uint64_t key; /* of a pending one with an order per key; else 0 */
	bool is_bookmark; /* as in struct delivery; it is saved as pending */
};

struct saved_state { /* zeroed: nothing was delivered */
	struct saved_position delivered, ack_floor;
	struct saved_delivery *list; /* by stream sequence; the owner frees it */
	size_t count, room;
	struct bounds bounds; /* only natsd saves them */
};

struct saved_consumer {
	struct str name;
	int64_t created;		/* ns since the epoch; 0: not known */
	struct consumer_config *config; /* not checked yet; NULL: not read */
	bool has_state;
	struct saved_state state;
};

struct saved_consumer *saved_consumer_new(struct str name); /* NULL: no memory */
void saved_consumer_free(struct saved_consumer *);

/*
 * saved_consumer_read_entry - configuration and state, from an entry of a NATSARC1 archive.
 * saved_consumer_read_meta - the configuration, from the file meta.inf.
 * saved_consumer_read_state - the state, from the file o.dat.
 * All 0; -1 with the reason.
 */
int saved_consumer_read_entry(struct saved_consumer *, struct str json, struct err *);
int saved_consumer_read_meta(struct saved_consumer *, struct str json, struct err *);
int saved_consumer_read_state(struct saved_consumer *, struct str bytes, struct err *);

/* saved_consumer_read_part - a slice of saved_consumer_read_entry. */
struct saved_merging {
	struct sorting sorting;
	size_t at, kept;
};
struct saved_reading { /* zeroed at first */
	size_t at;
	enum saved_object { SAVED_OUTSIDE, SAVED_ENTRY, SAVED_STATE, SAVED_PENDING, SAVED_REDELIVERED } in;
	bool has_members; /* the object at hand */
	unsigned seen;	  /* a bit for each name; only its first member counts */
	size_t config_at, config_bytes;
	bool has_state, bad_number, unordered;
	bool parsed;
	struct saved_merging merging; /* after that */
};
enum result saved_consumer_read_part(struct saved_consumer *, struct saved_reading *, struct str json, struct err *);

/* saved_consumer_decode_part - likewise of saved_consumer_read_state.  replica/ledger.h has the bytes of the keys. */
#define SAVED_KEYS_FOLLOW UINT64_MAX
struct saved_decoding { /* zeroed at first */
	enum { DECODING_HEAD, DECODING_PENDING, DECODING_REDELIVERED, DECODING_KEYS, DECODING_MERGE } stage;
	size_t at;
	unsigned version;
	uint64_t left; /* of the list at hand */
	uint64_t base; /* of the times */
	size_t pending; /* how many of those there were */
	bool unordered;
	struct saved_merging merging;
};
enum result saved_consumer_decode_part(struct saved_consumer *, struct saved_decoding *, struct str bytes, struct err *);

/* saved_consumer_write_members - the reverse of saved_consumer_read_entry, inside an object. */
void saved_consumer_write_members(struct json_out *, const struct consumer_config *,
    const struct saved_state *);

/* The same in parts: saved_consumer_write_head, with the positions of the state; if there are deliveries, the
 * objects "pending" and "redelivered", each with saved_delivery_write for all; saved_consumer_write_tail. */
void saved_consumer_write_head(struct json_out *, const struct consumer_config *, const struct saved_state *);
void saved_delivery_write(struct json_out *, const struct saved_delivery *, bool pending);
void saved_consumer_write_tail(struct json_out *, const struct saved_state *);

/* saved_state_of - a running consumer's; the caller frees its list.
 * saved_state_unpack - into a progress without deliveries.  Their times are then since the epoch, plus `shift`.
 * saved_state_unpack_part - a slice of that. */
struct js_consumer;
void saved_state_of(struct js_consumer *, struct saved_state *);
struct saved_state saved_positions_of(struct js_consumer *); /* without the list */
struct saved_delivery saved_delivery_of(const struct js_consumer *, const struct deliveries *shown, const struct delivery *);
void saved_state_unpack(const struct saved_state *, int64_t shift, struct progress *);
enum result saved_state_unpack_part(const struct saved_state *, int64_t shift, struct progress *);

int saved_state_add(struct saved_state *, const struct saved_delivery *); /* -1: no memory */

/* saved_created - the creation time in a meta.inf, of a stream too; 0: it has none. */
int64_t saved_created(struct str json);

#endif
