/*
 * local - what the threads of the front say to each other, over rings in the memory of this
 * process.
 *
 * Records are structs: both ends are one program.  A record never holds a pointer to a connection
 * or a subscription, only handles (slots.h); blobs and settings travel by pointer, with their own
 * rules.
 *
 *	main -> worker	ADOPT SETTINGS SETTLE LAME CLOSE_ANY TURN PEER_STATE PEER_RINGS STOP
 *	worker -> main	TURNED SETTINGS_USED PEER_FAULT SYNCED STOPPED
 *	worker -> worker	DELIVER QUEUE NOBODY MARK MARKED HOLD RELEASE CROWDED CALL
 */
#ifndef FRONT_LOCAL_H
#define FRONT_LOCAL_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/message/ctl.h"
#include "common/message/lookup.h"
#include "common/ring/ring_out.h"
#include "natsd-front/base/blob.h"
#include "natsd-front/base/keeping.h"
#include "natsd-front/base/msg.h"
#include "natsd-front/base/slots.h"
#include "natsd-front/worker/shared.h"
#include "common/crypto/nkey.h"

#define LOCAL_RING_BYTES (1u << 20)	 /* between workers */
#define LOCAL_RING_BYTES_MAIN (1u << 16) /* to and from main */
#define LOCAL_ROOM_MAX (LOCAL_RING_BYTES / 4 - 64) /* that a record takes for the blob that it holds */
#define LOCAL_LIST_MAX ((size_t)256 << 20)
#define LOCAL_HANDLES_MAX 1024u /* of one record */

enum local_type {
	LOCAL_DELIVER = 1,
	LOCAL_QUEUE,
	LOCAL_NOBODY,
	LOCAL_MARK,
	LOCAL_MARKED,
	LOCAL_HOLD,
	LOCAL_RELEASE,
	LOCAL_CROWDED, /* a struct local_crowded */
	LOCAL_CALL,    /* call.h */
	LOCAL_ADOPT,
	LOCAL_MOVE, /* to main, and from there to another worker: a struct local_move */
	LOCAL_SETTINGS,
	LOCAL_SETTLE, /* every worker uses the settings: limits that count over all of them */
	LOCAL_FORECAST, /* a struct forecast * to fill; back to main when that is done */
	LOCAL_LAME,
	LOCAL_CLOSE_ANY,
	LOCAL_ANNOUNCE,
	LOCAL_TURN,
	LOCAL_PEER_STATE,
	LOCAL_PEER_RINGS,
	LOCAL_RETIRE,  /* a struct local_retire */
	LOCAL_COUNTED, /* to main, for RETIRE_COUNT: a struct local_counted */
	LOCAL_RETIRED, /* to main: a later step is done; a uint32_t, the connections that it chose to close */
	LOCAL_HALT,    /* the thread ends with this turn and closes nothing; the answer is LOCAL_STOPPED */
	LOCAL_STOP,
	LOCAL_MQTT_REVIEW, /* like LOCAL_MOVE: a struct local_session */
	LOCAL_MQTT_STOP,
	LOCAL_MQTT_STOPPED,
	LOCAL_TURNED,
	LOCAL_SETTINGS_USED,
	LOCAL_URLS, /* to main, and from there to every worker: connect_urls has changed */
	LOCAL_PEER_FAULT,
	LOCAL_SYNCED, /* main passes that of natsd-js on to every worker */
	LOCAL_STOPPED,
	LOCAL_OCSP, /* to main */
	LOCAL_LOOKUP_ASK,    /* to main: natsd-lookup is needed */
	LOCAL_LOOKUP_SOCKET, /* to ROUTE_WORKER: an int, the socket to a new natsd-lookup */
	LOCAL_CREDS_ASK,     /* to main: the name of a leaf remote's credentials file */
	LOCAL_CREDS,	     /* to ROUTE_WORKER: a struct local_creds */
	LOCAL_DIAL_ASK,	     /* to main, and the next to ROUTE_WORKER: a struct local_dial */
	LOCAL_DIAL,
	/* Operator mode; all but the first carry a struct local_account. */
	LOCAL_ERRAND,	 /* to main */
	LOCAL_CLAIMS,	 /* to workers: the account has other claims */
	LOCAL_IMPORTS,	 /* to workers: and these imports */
	LOCAL_TRIM,	 /* to workers: its connections from this cid on are too many */
	LOCAL_CONNECTED, /* to main: a connection of an account that has too many */
	LOCAL_REVIEWED,	 /* to main: one of those three is done */
	LOCAL_JS_SERVES, /* to main: natsd-js has the account's limits */
	LOCAL_JS_WANTS,	 /* to main: natsd-js has streams of the account with this name */
};

/* The steps by which a front makes way for its successor, in their order (docs/internals/restart-front.md). */
enum retire_step { RETIRE_NOT, RETIRE_COUNT, RETIRE_REQUESTS, RETIRE_REPLIES, RETIRE_OUTPUT, RETIRE_DETACH, RETIRE_DEVICES, RETIRE_INPUT };

#define RETIRE_ALL UINT32_MAX

struct local_retire {
	enum retire_step step;
	bool keeps;	/* the connections that an image can hold stay open */
	uint32_t quota; /* for RETIRE_REQUESTS: how many of the others this round closes, or RETIRE_ALL */
};

struct local_counted {
	struct ctl_retiring totals;
	uint32_t verdicts[KEEPINGS]; /* about its established connections */
};

struct local_creds {
	uint64_t file; /* subject_hash() of its name */
	int fd;	       /* as in struct ctl_creds; the receiver closes it */
};

struct local_dial { /* as in struct ctl_dial_ask and its answer */
	uint64_t token;
	uint8_t address[LOOKUP_ADDRESS_BYTES];
	uint16_t port;
	int fd, error; /* the receiver owns the socket */
};

/* Who published: a connection of some worker, or nobody that can be told anything (life 0). */
struct local_source {
	struct handle conn;
	uint16_t worker;
};

#define LOCAL_SOLE 1u	/* nobody else took it: when this one does not either, say NOBODY */
#define LOCAL_REPLY_PATH 2u /* a struct reply_path follows the handles */
#define LOCAL_HELD 4u	/* its publisher waits for a RELEASE */

/*
 * DELIVER: a message for subscriptions of the receiving worker, or for a link and the queue groups chosen there.
 * QUEUE: for one member of a queue group.  If a member or link does not take a job, the receiver chooses again.
 *	| struct local_msg | handles | reply path | subject | to | job, if job_n | line | body when blob is NULL, with CR LF |
 */
struct local_msg {
	struct blob *blob; /* holds the body, the record owns one share; NULL: it stands behind */
	struct msg_trace *trace; /* likewise a share; NULL: none */
	struct joint *joint; /* likewise (fan.h); NULL: none */
	size_t blob_at;
	uint64_t cid; /* of the publisher */
	uint64_t subs_made; /* by the publisher, before it published */
	struct local_source source;
	uint8_t flags;
	uint8_t source_kind; /* enum msg_source */
	uint16_t hop;	     /* as in struct delivery */
	uint32_t account;
	uint32_t nhandles;
	uint32_t subject_n, to_n, job_n, reply_n, line_n, body_n, hdr;
	uint32_t counted; /* what the receiver takes from its on_their_way */
};

/* What a search for a queue member has found out (deliver/queue.h). */
struct local_search {
	uint64_t asked[SHARED_WORKERS_MAX / 64]; /* bits: workers whose members have all refused */
	uint64_t no_echo;			 /* trail_no_echo() of the publisher; 0: none */
	bool members_stay; /* other servers will go on choosing this one */
};

/* What a worker needs to choose again, or to send another server's message on.
 *	| struct local_job | queues | subject in the exporting account | refused links |
 *	| struct msg_origin, its cluster, trail and way back | the cluster of its hub | */
struct local_job {
	struct local_search search;
	struct outlet link; /* that it came by */
	uint32_t queues_n, refused_n, hub_n;
	uint32_t exporter, subject_n; /* subject_n 0: it has crossed no stream import */
	uint8_t link_source;	      /* enum interest_source; INTEREST_LOCAL: it has no origin */
	uint8_t round;		      /* enum round; from ROUND_LINKS on, a QUEUE is for a link */
	bool requested, denied;	      /* as in struct delivery */
};

/* NOBODY: the message that this worker's connection published was taken by nobody after all.
 *	| struct local_nobody | subject | reply | */
struct local_nobody {
	struct handle conn;
	uint32_t subject_n, reply_n;
	uint64_t subs_made; /* as in local_msg: later ones do not hear of it */
};

/* MARK, MARKED: see confirm.h. */
struct local_mark {
	struct handle conn; /* who waits for its PONG */
	uint16_t worker;    /* of that connection */
	uint32_t number;    /* of this waiting */
	uint64_t weight;
};

/* HOLD, RELEASE: see deliver/stall.h. */
struct local_hold {
	struct handle conn; /* the publisher */
	uint32_t pauses;    /* that begin or end */
	bool timed_out;
	int64_t stalled_ns;
};

struct local_crowded { /* conn/pending_links.h: this one has to go */
	struct handle conn;
	bool is_server; /* CONN_SERVER */
};

struct conn_kind;
struct local_adopt { /* a fresh socket; the receiver owns it */
	const struct conn_kind *kind;
	int fd;
	uint64_t cid;
	uint16_t port;
	uint8_t family;
	uint8_t listener; /* enum listener_id */
	bool refuse; /* max_connections: INFO, the error, the end */
	uint8_t addr[16];
	uint32_t uid; /* of the peer, on LISTENER_UNIX */
};

/* local_adopt_address - sets family, addr and port. */
struct sockaddr;
void local_adopt_address(struct local_adopt *, const struct sockaddr *);

struct settings;
struct local_move { /* conn/move.h; the receiver owns both pointers */
	unsigned to;
	struct conn *conn; /* of no worker */
	const struct settings *settings; /* that it has last been under */
};

struct local_session { /* of MQTT */
	unsigned to;
	struct account *account;
	char *id; /* the receiver frees it */
};

struct local_settings {
	const struct settings *settings;
	bool access_changed; /* users or accounts are not those of the settings before */
	uint32_t close_random; /* connections above max_connections, chosen at random */
};

struct local_ocsp {
	struct tls_handshake *handshake;
};

struct local_errand {
	struct errand *errand;
};

struct local_account {
	uint32_t id;
	uint64_t cid;
	const struct imports *imports;
	char name[NKEY_PUBLIC_TEXT];
};

struct local_number {
	uint64_t number;
};

struct local_peer_state {
	uint32_t role;
	uint32_t life;
	uint32_t state; /* enum ctl_peer_state */
};

/* PEER_RINGS: fresh rings to and from a role, made by main; the worker owns them from here. */
struct local_peer_rings {
	uint32_t role;
	struct ring *to, *from;
	int bell_fd[2]; /* of the role, for from and to: open as long as the rings */
};

#define LOCAL_WHY_MAX 200
struct local_peer_fault {
	uint32_t role;
	char why[LOCAL_WHY_MAX];
};

/* The two directions between a thread and another one. */
struct link {
	struct ring_out *to;
	struct ring *from;
	const struct blob *last_blob; /* for which a record has taken room; never followed */
	size_t uncounted; /* bytes of messages that are not in the other worker's on_their_way */
	uint64_t receivers; /* bits: conn_class() of the connections that those bytes are for */
	bool trusts; /* messages went there whose receiver may turn out to be gone */
	bool passed; /* likewise of another worker's publisher, passed on from here: the last one */
	uint64_t passed_at; /* stands there in the ring, UINT64_MAX: somewhere in the list */
};

/* link_make - both ends of both directions between a and b, whose bells these are.  0; -1. */
int link_make(struct link *a, const struct doorbell *bell_a, struct link *b,
    const struct doorbell *bell_b, uint32_t bytes, struct err *);
void link_free(struct link *);

/* local_read - a struct that a thread of this process has written there. */
static inline void
local_read(struct rd *in, void *to, size_t n)
{
	memcpy(to, in->at, n);
	in->at += n;
}

/* local_say - one fixed-size record to the other thread.  False: the list is at its bound.
 * link_flush - publishes; true when nothing is left. */
bool local_say(struct link *, enum local_type, const void *, uint32_t n);
bool link_flush(struct link *);

#endif
