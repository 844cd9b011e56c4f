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

struct calls { /* of this server */
	char inbox[CALL_INBOX_MAX];
	struct endpoint *endpoint;
	struct id_table by_id;
	uint64_t begun;
	struct buf body;
};

struct call { /* a member of its caller; zeroed: not begun */
	struct jetstream *js;
	uint64_t id;
	void (*on_reply)(struct request *, void *arg);
	void *arg;
	struct js_stream *stream; /* set after call_begin: replies are requests of this stream, in its order */
};

void calls_start(struct jetstream *); /* once the system account is known */
void calls_free(struct jetstream *);  /* its endpoint is closed */

/* call_begin - replies to an earlier use of the struct are dropped from now on.
 * call_cancel - no further reply is taken.  Fine if it has not begun. */
void call_begin(struct call *, struct jetstream *, void (*on_reply)(struct request *, void *), void *arg);
void call_cancel(struct call *);

static inline bool
call_is_open(const struct call *call)
{
	return (call->id != 0);
}

/* call_send - a request, as often as needed; any number of replies may come.  call_part - of a reply. */
void call_send(const struct call *, struct str subject, uint64_t part, struct str body);
uint64_t call_part(const struct request *);

/* call_send_through - the request passes the gate or, if that is NULL, leaves with the lane's commit. */
void call_send_through(const struct call *, struct gate *, struct lane *, struct str subject, uint64_t part, struct str body);

/* call_publish - a message outside a call. */
void call_publish(struct jetstream *, struct str subject, struct str reply, struct str payload);

/* call_listen - for the messages of other servers; the ops are a CALL_ENDPOINT. */
#define CALL_ENDPOINT(function) { .kind = REQUEST_CLUSTER, .take = (function) }
#define call_listen(js, list, what, with, ...) \
	call_listen_as((struct endpoint_owner){ .account = (js)->system, .ops = (what), .arg = (with) }, list, __VA_ARGS__)
void call_listen_as(struct endpoint_owner, struct endpoint **, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* call_inbox - the prefix and a random token. */
struct str call_inbox(const char *prefix, char out[CALL_INBOX_MAX]);

/* A JSON object, which is valid until the next one begins. */
void call_body_begin(struct jetstream *, struct json_out *);
struct str call_body_end(struct json_out *);

#endif
