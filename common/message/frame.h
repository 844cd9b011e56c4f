/*
 * frame - the codecs of frame_list.h.  js and raft are internal clients of the front: the frames are
 * NATS itself, in binary.
 *
 * A decoded frame borrows from the buffer it was decoded from.  Decoders check every length and
 * insist on the end; what a subject may look like and what this role may say is the receiver's
 * check (frame_may, and the prefix table of the front).
 *
 * Every frame ends in a tail of optional fields, so that it can grow: zero or more of
 *	| tag u8 | 0 u8 | len u16 | len bytes |
 * A tag that is not known is skipped; 0 or one that comes twice is an error.
 *	1 ingress: life u64, ring u64, position u64	2 cid: u64	3 client: text	4 to: a subject
 *	5 serial: u64	6 arrived: u64	7 pinged: u64	8 withdraws: empty
 */
#ifndef COMMON_FRAME_H
#define COMMON_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cursor.h"
#include "common/base/err.h"
#include "common/message/frame_list.h"
#include "common/ring/inbox.h"
#include "common/base/role.h"
#include "common/base/str.h"

#define FRAME_ENUM(NAME, name, code, ...) FRAME_##NAME = code,
enum frame_type { FRAME_LIST(FRAME_ENUM) };
#undef FRAME_ENUM

/* frame_name - "MSG"; "?" for what is no frame. */
const char *frame_name(uint16_t type);

/*
 * frame_may - may `from` say this type to `to`, with a payload of len bytes?  Asked before a byte of
 * it is decoded.  0; -1 with the reason.
 */
int frame_may(enum role from, enum role to, uint16_t type, uint32_t len, struct err *);

/*
 * The serial number of a PUB lets a restarted sender repeat frames that it may have sent already.
 * Its top 8 bits are a lane; the rest rises strictly within that lane, across restarts.  For each
 * ring and lane the front drops a PUB at or below the highest serial number that it has seen.
 */
#define FRAME_LANES 64u
#define FRAME_LANE_SHIFT 56

struct frame_tail {
	bool has_ingress; /* PUB: the request that this answers */
	struct ingress ingress;
	bool has_cid; /* MSG: the client connection it came from, 0 for an internal one */
	uint64_t cid;
	struct str client; /* MSG, JetStream API requests: the client as JSON; else STR_NONE */
	uint64_t serial;   /* PUB: see FRAME_LANES; a dry run: its token; UNSUB: see there; 0: none */
	struct str to;	   /* PUB: who listens here gets it, and sees the frame's subject; STR_NONE: the same */
	int64_t arrived;   /* MSG to natsd-js in a cluster: when the front took it, monotonic ns; 0: not said */
	/* Monotonic ns; 0: not said.  Such a MSG from a route: the other server sent it later, since it had answered a PING
	 * of that time.  PUB: the front is to ping each route that it has not pinged since. */
	int64_t pinged;
	bool withdraws; /* MSG of the system account to natsd-js in a cluster: this front can withdraw subscriptions (UNSUB) */
};

struct frame_hello { /* first on every fresh ring and at the begin of every life */
	uint64_t life; /* of the sender, as the supervisor numbers it */
	struct frame_tail tail;
};

/* In a sid: the subscription of a mirror or source, which takes a consumer's deliveries under any
 * subject that they show. */
#define FRAME_SID_DELIVERIES (UINT64_C(1) << 62)

struct frame_sub { /* interest in a subject, in one account */
	uint32_t account;
	uint64_t sid; /* the sender's; the same in every life */
	struct str subject, queue; /* queue empty: a plain subscription */
	struct frame_tail tail;
};

/*
 * With a serial number, which rises, the subscription is only *withdrawn*: this server's clients and other servers no longer
 * find it, but it takes what links still bring, until a plain UNSUB removes it or a SUB renews it.  When no link has more
 * such messages, a HEARD with the id FRAME_HEARD_WITHDRAWN has that number, or a later one, in `change`.
 */
struct frame_unsub {
	uint32_t account;
	uint64_t sid;
	struct frame_tail tail;
};

struct frame_synced { /* all interest of this life has been said */
	uint64_t life; /* 0: the role serves, but more interest and another SYNCED follow */
	struct frame_tail tail;
};

#define FRAME_MSG_REPLY_HEARD 1u /* subjects under $JS.: the reply subject has a subscriber */
#define FRAME_MSG_DRY_RUN 2u	 /* change nothing; TRACED is to say what would happen */
#define FRAME_MSG_SHARED 4u	 /* subjects under $JS.: other subscriptions matched too */
#define FRAME_MSG_LEAVES 8u	 /* API requests: the client's account has leaf connections */
#define FRAME_MSG_KEPT 16u	 /* it arrived before this process of the role was up */

struct frame_msg { /* a message that matched a subscription of the receiver */
	uint32_t account;
	uint64_t sid;
	uint32_t flags;
	struct str subject, reply, headers, payload;
	struct frame_tail tail;
};

#define FRAME_PUB_TELL 1u /* NOBODY follows when nobody takes it */

struct frame_pub { /* publish in an account */
	uint32_t account;
	uint32_t flags;
	struct str subject, reply, headers, payload;
	struct frame_tail tail;
};

enum {
	FRAME_ACCOUNT_CHANGED = 1, /* from the front: the account table has new limits for it */
	FRAME_ACCOUNT_SERVED,	   /* the answer, behind the account's subscriptions */
	FRAME_ACCOUNT_WANTED,	   /* from natsd-js: it has streams of an unknown account */
	/* From the front, about leaf connections: */
	FRAME_ACCOUNT_CUT_OFF,	  /* a remote with jetstream_cluster_migrate cannot be reached */
	FRAME_ACCOUNT_LINKED,	  /* that is over */
	FRAME_ACCOUNT_OWN_DOMAIN, /* the system account's hub is in another JetStream domain */
};

struct frame_account {
	uint32_t account; /* WANTED: the system account */
	uint32_t what;
	struct str name; /* WANTED only */
	struct frame_tail tail;
};

/* Parts of natsd-js's STATUS, with the keys that they add to it. */
enum frame_query_part {
	QUERY_STATS = 1 << 0,	  /* "stats", as in /varz */
	QUERY_TOTALS = 1 << 1,	  /* "streams", "consumers", "messages", "bytes", "write_cache_bytes" */
	QUERY_ACCOUNTS = 1 << 2,  /* "account_details", as in /jsz */
	QUERY_STREAMS = 1 << 3,	  /* in those, the streams */
	QUERY_CONSUMERS = 1 << 4, /* and their consumers */
	QUERY_DIRECT = 1 << 5,	  /* and their direct consumers */
	QUERY_CONFIG = 1 << 6,	  /* and the configuration of each */
	QUERY_HEALTH = 1 << 7,	  /* "faults", "stream_found", "consumer_found" */
	QUERY_PAST_LOSSES = 1 << 8, /* among the faults, losses before a stream's first message */
	QUERY_LATENCY = 1 << 9,	    /* "delivery_latency" in consumers that sample */
	QUERY_DIAGNOSIS = 1 << 10,  /* "natsd" in consumers, mirrors and sources */
	QUERY_TROUBLE = 1 << 11,    /* "trouble" (natsd-js/trouble.h) */
	QUERY_GROUPS = 1 << 14,	    /* the names of the groups, in streams */
	QUERY_LED = 1 << 15,	    /* only the streams that this server leads */
	QUERY_RAFTZ = 1 << 20, /* alone, and to natsd-raft: "raftz", with `stream` naming a group */
};

#define QUERY_NAME_MAX 256u /* one more than any name has */

struct frame_query {
	uint32_t parts;
	uint32_t offset, limit;		      /* of accounts by name, unless `account` is found */
	struct str account, stream, consumer; /* empty: all */
};

struct frame_status_ask { /* a monitoring page asks for its share */
	uint64_t token;
	uint64_t until_ns; /* of the monotonic clock: the page stops waiting then; 0: never */
	struct frame_query query;
	struct frame_tail tail;
};

/* A STATUS with `more` says that the report is in work; the page waits for it at most this long. */
#define FRAME_STATUS_WORK_MS 10000

/* The upper bounds of the "counts" in a report's "turns" and "commits", before one count without a bound. */
#define TURN_BUCKETS 10u
static const int64_t turn_bucket_us[TURN_BUCKETS] = { 100, 250, 1000, 2500, 5000, 10000, 20000, 50000,
	250000, 1000000 };

#define FRAME_STATUS_TOO_LARGE "{}" /* in place of a report above FRAME_STATUS_MAX or ring_bytes */

struct frame_status { /* a piece of the report, which is one JSON object */
	uint64_t token;
	uint32_t offset; /* in the report; 0 also takes back earlier pieces */
	bool more;	 /* it is not the last one, and may be empty */
	struct str json; /* the front checks nothing but that the whole is JSON text */
	struct frame_tail tail;
};

struct frame_nobody { /* nobody took that PUB */
	uint32_t account;
	struct str to; /* whom it was for */
	struct str reply;
	bool denied; /* only a notice: permissions have dropped a delivery of a consumer on any server */
	struct frame_tail tail;
};

#define FRAME_WATCH_MATCHING 1u /* any subscription that matches the subject counts */
#define FRAME_WATCH_DOUBTS 2u	/* it does not presume one, so the first HEARD comes in any case */

struct frame_watch { /* HEARD is to follow, now and whenever it changes */
	uint32_t account;
	uint64_t id; /* the sender's; unique over all accounts */
	uint32_t flags;
	struct str subject, queue; /* is there a subscription to exactly this, in this group or, without one, in none? */
	struct frame_tail tail;
};

struct frame_unwatch {
	uint32_t account;
	uint64_t id;
	struct frame_tail tail;
};

#define FRAME_HEARD_WITHDRAWN 0u /* the id of no watch; see struct frame_unsub */

struct frame_heard {
	uint32_t account;
	uint64_t id;
	uint64_t change; /* the highest is the newest, whichever ring brings it */
	uint32_t heard;	 /* 1: somebody listens */
	struct frame_tail tail;
};

struct frame_traced { /* what a stream would do with the message of a dry run */
	uint64_t token;
	struct str stream;  /* empty: the subscription is not a stream's */
	struct str subject; /* as it would be stored; empty with an error */
	struct str error;
	bool no_interest; /* its retention policy would drop it */
	struct frame_tail tail;
};

struct frame_group { /* between natsd-js and natsd-raft: see group_frame.h */
	uint32_t verb;
	uint32_t life; /* of natsd-raft */
	uint64_t id, term, index;
	struct str data;
	struct frame_tail tail;
};

/* frame_max - bytes of the largest whole frame of that type; 0 for what is no frame. */
size_t frame_max(uint16_t type);

/* frame_<name>_size - bytes that encode will need; SIZE_MAX when a field is longer than it can be.
 * frame_<name>_encode - the caller reserved that much; wr_end() tells.
 * frame_<name>_decode - 0; -1: short, too long, or a field out of range. */
#define FRAME_CODEC(NAME, name, ...)					\
	size_t frame_##name##_size(const struct frame_##name *);	\
	void frame_##name##_encode(struct wr *, const struct frame_##name *); \
	int frame_##name##_decode(struct rd *, struct frame_##name *);
FRAME_LIST(FRAME_CODEC)
#undef FRAME_CODEC

/* frame_pub_renumber - replaces the serial of an encoded PUB that has one. */
void frame_pub_renumber(uint8_t *frame, size_t bytes, uint64_t serial);

#endif
