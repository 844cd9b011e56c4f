/*
 * server_call - messages between servers, and requests to other servers with their replies.
 *
 * They travel in the system account, and do not wait behind the requests of clients.  All replies arrive
 * on one subscription, $JSC.R.<random>.<call>.<part>.  Nothing is repeated: a caller that is still without
 * an answer when its own timer fires asks again.
 */
#ifndef NATSD_JS_GROUP_SERVER_CALL_H
#define NATSD_JS_GROUP_SERVER_CALL_H

#include "natsd-js/stream/js_stream.h"

#define CALL_INBOX_MAX 24u
#define CALL_SUBJECT_MAX (3 * JS_NAME_MAX + 64)

struct calls { /* this server's open requests to other servers, and the inbox for their replies */
	char inbox[CALL_INBOX_MAX];
	struct endpoint *endpoint;
	struct id_table by_id;
	uint64_t begun;
	struct buf body;
};

/* A request to other servers that awaits replies.  It is embedded in the requester's own struct;
 * zeroed, it is idle. */
struct call {
	struct jetstream *js;
	uint64_t id;
	void (*on_reply)(struct request *, void *arg);
	void *arg;
	/* Optional; set it after call_begin.  Replies are then handled in order with this stream's
	 * other requests. */
	struct js_stream *stream;
};

/* Subscribes to the replies from other servers.  Call it once the system account is known. */
void calls_start(struct jetstream *);
/* Frees the table of requests to other servers.  Close the subscription for their replies first. */
void calls_free(struct jetstream *);

/*
 * call_begin - prepares a request to other servers, whose replies go to `on_reply`.  Cancels any
 * earlier request that used this struct.
 *
 * call_cancel - ignores all further replies.  Safe on a call that was never begun.
 */
void call_begin(struct call *, struct jetstream *, void (*on_reply)(struct request *, void *), void *arg);
void call_cancel(struct call *);

static inline bool
call_is_open(const struct call *call)
{
	return (call->id != 0);
}

/*
 * call_send - sends a request to other servers.  It may be repeated, and any number of replies may
 * come.
 *
 * call_part - for a reply, returns the number `part` with which its request was sent.
 */
void call_send(const struct call *, struct str subject, uint64_t part, struct str body);
uint64_t call_part(const struct request *);

/* call_send_through - like call_send, but the caller chooses the commit that the request waits for:
 * that of the changes so far in the gate's Raft log or, if the gate is NULL, in the lane. */
void call_send_through(const struct call *, struct gate *, struct lane *, struct str subject, uint64_t part, struct str body);

/* call_send_for - like call_send, for a request to the JetStream API on behalf of `account`. */
void call_send_for(const struct call *, const struct js_account *account, struct str subject, uint64_t part, struct str body);

/* call_publish - publishes a message in the system account, without tracking replies. */
void call_publish(struct jetstream *, struct str subject, struct str reply, struct str payload);

/* call_listen - subscribes in the system account to messages from other servers.  `what` points to
 * handlers initialised with CALL_ENDPOINT, and `with` is their argument. */
#define CALL_ENDPOINT(function) { .kind = REQUEST_CLUSTER, .take = (function) }
#define call_listen(js, list, what, with, ...) \
	call_listen_as((struct endpoint_owner){ .account = (js)->system, .ops = (what), .arg = (with) }, list, __VA_ARGS__)
void call_listen_as(struct endpoint_owner, struct endpoint **, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* call_inbox - writes a new reply subject to `out`, made of `prefix` and a random token, and
 * returns it. */
struct str call_inbox(const char *prefix, char out[CALL_INBOX_MAX]);

/* Begin and end a JSON object for a message to another server.  The text is valid until the next
 * call_body_begin(). */
void call_body_begin(struct jetstream *, struct json_out *);
struct str call_body_end(struct json_out *);

#endif
