/*
 * msg - one message as the writer of protocol lines wants it: what stands behind the subscription
 * id is the same for every receiver and is one run of bytes.
 *
 *	MSG orders.new 7 _INBOX.x 5\r\nhello\r\n
 *	    |subject |   |line        |body  |		body: headers, then payload
 *
 * Everything is borrowed: from the read buffer of the publisher, a ring record, or a frame.  When
 * `blob` is not NULL, body and the CR LF behind it lie in it and may be shared instead of copied.
 */
#ifndef FRONT_MSG_H
#define FRONT_MSG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/str.h"
#include "natsd-front/base/blob.h"
#include "natsd-front/base/reply_path.h"

struct msg_trace;

#define MSG_SHARE_MIN 8192u /* bytes of a body that is shared rather than copied per receiver */
#define MSG_PASS_MIN 2048u  /* bytes of a body that goes to another worker by reference, if it has a blob */

/*
 * Where a message entered the server; the numbers are those of message traces.  Authentication,
 * publish permissions, limits and stalling apply to connections only, not to the internal sources.
 */
enum msg_source {
	MSG_FROM_CLIENT = 0,
	MSG_FROM_ROUTE = 1,
	MSG_FROM_GATEWAY = 2,
	MSG_FROM_SYSTEM = 3, /* events, replies on the system account, natsd-raft */
	MSG_FROM_LEAF = 4,
	MSG_FROM_JETSTREAM = 5,
	MSG_FROM_ACCOUNT = 6, /* the server, on behalf of an ordinary account */
};

/* Of a message from another server.  The worker that read it has this, and those that choose a queue member for it or send it on. */
struct msg_origin {
	const struct server_link *link; /* on another worker, or if it has ended: one that has only `id`, `source` and a hub's `cluster` */
	struct str cluster; /* of the leaf node it came from, "_" if unnamed; empty: from no leaf */
	const struct str *queues; /* the groups to be served, sorted by sort_by_str() */
	size_t nqueues;
	struct str trail;   /* not empty: it is for its one group alone (deliver/trail.h) */
	struct str way_back; /* where it returns if no queue member takes it (deliver/way_back.h); may be empty */
	struct str unmapped; /* its subject before a mapping at a leaf connection; empty: it was not mapped */
	bool *offered;	    /* with a way back, [nqueues]: the group has members here; may be NULL */
	uint64_t no_echo;   /* trail_no_echo() of its publisher; 0: none */
	bool all_queues;    /* and all others */
	bool imported;	    /* it has passed a service import */
	bool relayed;	    /* it may go on to any route and gateway */
	bool stream_subject_denied;  /* a consumer's delivery whose stream subject its leaf may not publish to */
};

struct msg {
	enum msg_source source;
	struct str subject;
	struct str to;	  /* who listens here gets it; n 0: who listens on subject */
	struct str reply; /* n 0: none */
	struct str line;  /* " [reply ][hdr ]size\r\n" */
	struct str body;  /* CR LF stands behind it */
	uint32_t hdr;	  /* bytes of headers at the front of body */
	bool joined;	  /* line, body and CR LF are one run */
	bool far;	  /* queue groups are served in a random other cluster, if there is one */
	struct blob *blob;
	struct msg_trace *trace; /* NULL: it is not traced */
	const struct msg_origin *origin; /* NULL: published on this server */
	const struct reply_path *reply_path; /* NULL: the reply subject came without a prefix */
};

static inline struct str
msg_to(const struct msg *m)
{
	return (m->to.n > 0 ? m->to : m->subject);
}

/* msg_is_routed - the server that it was published on has already applied service imports. */
static inline bool
msg_is_routed(const struct msg *m)
{
	return (m->source == MSG_FROM_ROUTE || m->source == MSG_FROM_GATEWAY);
}

/* msg_is_tracked_reply - it ends in "_R_.<6>.<6>.<8>.T": the latency of its request is sampled. */
#define MSG_TRACKED_REPLY 28u
static inline bool
msg_is_tracked_reply(struct str s)
{
	return (s.n >= MSG_TRACKED_REPLY && str_ends(s, STR(".T")) &&
	    memcmp(s.p + s.n - MSG_TRACKED_REPLY, "_R_.", 4) == 0);
}

static inline void
msg_set_to(struct msg *m, struct str subject)
{
	*(m->to.n > 0 ? &m->to : &m->subject) = subject;
}


/* msg_compose - sets reply, line and body to copies in a new m->blob, which the caller drops.
 * 0; -1: no memory. */
int msg_compose(struct msg *, struct blob_store *, struct str reply, struct str headers,
    struct str payload);

/* msg_line_max - bytes that msg_line_write needs at most for a reply of n bytes. */
#define MSG_LINE_MAX(reply_n) ((reply_n) + 2 * 21 + 4)

/* msg_line_write - " [reply ][hdr ]size\r\n" into out; hdr 0: without.  The length.
 * msg_line_digits - the same with digits as somebody wrote them (at most 20); hdr.n 0: without. */
size_t msg_line_write(char *out, struct str reply, size_t hdr, size_t size);
size_t msg_line_digits(char *out, struct str reply, struct str hdr, struct str size);

/*
 * msg_line_plain - the line for a receiver that knows no headers: size less hdr.
 * Written into out, MSG_LINE_MAX(reply.n) bytes.
 */
size_t msg_line_plain(char *out, const struct msg *);

#endif
