#include "config.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/base/num.h"
#include "natsd-js/group/server_call.h"

/* ---- messages ---- */

void
call_listen_as(struct endpoint_owner owner, struct endpoint **list, const char *fmt, ...)
{
	char subject[CALL_SUBJECT_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(subject, sizeof(subject), fmt, args);
	va_end(args);
	endpoint_open(list, &owner, str_of(subject));
}

void
call_publish(struct jetstream *js, struct str subject, struct str reply, struct str payload)
{
	lane_publish(js_memory_lane(js), &(struct frame_pub){ .account = ACCOUNT_SYSTEM,
	    .subject = subject, .reply = reply, .payload = payload });
}

void
call_body_begin(struct jetstream *js, struct json_out *j)
{
	js->calls->body.len = 0;
	json_begin(j, &js->calls->body, 0);
	json_object_begin(j);
}

struct str
call_body_end(struct json_out *j)
{
	json_object_end(j);
	must(json_end(j));
	return (buf_str(j->to));
}

struct str
call_inbox(const char *prefix, char out[CALL_INBOX_MAX])
{
	char token[NAME_SHORT];

	name_make(token);
	(void)snprintf(out, CALL_INBOX_MAX, "%s.%s", prefix, token);
	return (str_of(out));
}

/* ---- calls ---- */

/* Parses token number `place` (from 0) of the message's subject as a number; 0 if it is none. */
static uint64_t
number_in(const struct request *rq, unsigned place)
{
	struct str rest = rq->msg.subject, token = STR_NONE;
	uint64_t n;

	for (unsigned i = 0; i <= place; i++)
		token = str_cut(&rest, '.');
	return (num_parse_u64(token, 0, UINT64_MAX, &n) == 0 ? n : 0);
}

static const struct call *
call_of(const struct request *rq)
{
	uint64_t id = number_in(rq, 3);

	return (id == 0 ? NULL : id_table_get(&rq->js->calls->by_id, id));
}

uint64_t
call_part(const struct request *rq)
{
	return (number_in(rq, 4));
}

static void
route_reply(struct request *rq)
{
	const struct call *call = call_of(rq);

	if (call == NULL || call->stream == NULL) {
		rq->kind = REQUEST_CLUSTER;
		return;
	}
	rq->stream = call->stream;
	rq->gate = call->stream->gate;
}

static void
take_reply(struct request *rq, void *arg)
{
	const struct call *call = call_of(rq);

	(void)arg;
	if (call != NULL)
		call->on_reply(rq, call->arg);
}

void
calls_start(struct jetstream *js)
{
	static const struct endpoint_ops replies = { .route = route_reply, .take = take_reply };

	call_listen(js, &js->calls->endpoint, &replies, NULL, "%s.*.*", call_inbox("$JSC.R", js->calls->inbox).p);
}

void
calls_free(struct jetstream *js)
{
	id_table_free(&js->calls->by_id);
	buf_free(&js->calls->body);
}

void
call_begin(struct call *call, struct jetstream *js, void (*on_reply)(struct request *, void *), void *arg)
{
	call_cancel(call);
	*call = (struct call){ .js = js, .id = ++js->calls->begun, .on_reply = on_reply, .arg = arg };
	must(id_table_put(&js->calls->by_id, call->id, call));
}

void
call_cancel(struct call *call)
{
	if (call_is_open(call))
		id_table_remove(&call->js->calls->by_id, call->id);
	call->id = 0;
}

static void
send_request(const struct call *call, struct gate *gate, struct lane *lane, uint64_t part, struct frame_pub pub)
{
	char reply[CALL_INBOX_MAX + 2 * 21];

	(void)snprintf(reply, sizeof(reply), "%s.%" PRIu64 ".%" PRIu64, call->js->calls->inbox, call->id, part);
	pub.account = ACCOUNT_SYSTEM;
	pub.reply = str_of(reply);
	gate_publish(gate, lane, &pub);
}

void
call_send_through(const struct call *call, struct gate *gate, struct lane *lane, struct str subject, uint64_t part,
    struct str body)
{
	send_request(call, gate, lane, part, (struct frame_pub){ .subject = subject, .payload = body });
}

void
call_send_for(const struct call *call, const struct js_account *account, struct str subject, uint64_t part, struct str body)
{
	struct buf headers = BUF_UNBOUNDED;
	struct json_out j;

	must(buf_add_str(&headers, STR("NATS/1.0\r\nNats-Request-Info: ")));
	json_begin(&j, &headers, 0);
	json_object_begin(&j);
	json_kstr(&j, "acc", account->name);
	json_object_end(&j);
	must(json_end(&j));
	must(buf_add_str(&headers, STR("\r\n\r\n")));
	send_request(call, NULL, js_memory_lane(call->js), part,
	    (struct frame_pub){ .subject = subject, .headers = buf_str(&headers), .payload = body });
	buf_free(&headers);
}

/* Sends a request to another server.  If the call belongs to a stream, the request leaves only when
 * that stream's changes so far are durable. */
void
call_send(const struct call *call, struct str subject, uint64_t part, struct str body)
{
	call_send_through(call, NULL, call->stream != NULL ? call->stream->lane : js_memory_lane(call->js), subject, part, body);
}
