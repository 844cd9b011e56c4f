#include "config.h"

#include "common/json/json_in.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/serve/repeats.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/message_get.h"

#define API_PREFIX "$JS.API."
#define REPLY_KEPT_BYTES ((size_t)256 << 10)

enum names { NAMES_NONE, NAMES_STREAM, NAMES_CONSUMER, NAMES_OPEN /* a stream, and any more */ };

enum { /* beside enum request_kind */
	QUIET = 0x100,	      /* neither counted nor audited */
	QUIET_IF_GOOD = 0x200, /* only its errors are */
	SYSTEM = 0x400,	      /* for the system account alone */
	ADMIN = 0x800,	       /* for it, too */
	CLUSTER = 0x1000,      /* a single server refuses it */
	UNKNOWN = 0x2000,      /* or does not answer it */
	CHANGE = REQUEST_API,
	INFO = REQUEST_API | REQUEST_INFO | REQUEST_READS,
	SURVEY = INFO | REQUEST_ACCOUNT,
	MEMBERS = INFO | CLUSTER | REQUEST_MOVES,
	OPERATOR = CHANGE | SYSTEM | UNKNOWN,
};

struct row {
	struct str verb;  /* behind the prefix */
	enum names names; /* behind the verb */
	unsigned kind;
	enum responder responder; /* in a cluster */
	int (*handle)(struct api_call *);
	const char *type;	  /* NULL: the handler replies by itself, with messages */
	const char *beside_error; /* members that a failed reply has, too */
};

static int pull(struct api_call *), get_directly(struct api_call *);

#define NO_PAGE "\"total\":0,\"offset\":0,\"limit\":0"
#define ROW(verb, names, kind, responder, handle, type, beside)                                    \
	{ { verb, sizeof(verb) - 1 }, NAMES_##names, kind, responder, handle,                      \
		"io.nats.jetstream.api.v1." type "_response", beside }
#define RAW(verb, names, kind, handle)                                                             \
	{ { verb, sizeof(verb) - 1 }, NAMES_##names, kind, SUBSCRIBER, handle, NULL, NULL }

/* The most frequent first. */
static const struct row rows[] = {
	RAW("CONSUMER.MSG.NEXT.", CONSUMER, REQUEST_LOCAL, pull),
	RAW("DIRECT.GET.", OPEN, REQUEST_READS | REQUEST_LOCAL, get_directly),
	ROW("INFO", NONE, SURVEY, META_LEADER, api_account_info, "account_info", NULL),
	ROW("STREAM.CREATE.", STREAM, CHANGE, PLACING_LEADER, api_stream_create, "stream_create", NULL),
	ROW("STREAM.UPDATE.", STREAM, CHANGE | REQUEST_REMOVES, PLACING_LEADER, api_stream_update, "stream_update", NULL),
	ROW("STREAM.INFO.", STREAM, INFO, ASSET_INFO, api_stream_info, "stream_info", NO_PAGE),
	ROW("STREAM.DELETE.", STREAM, CHANGE | REQUEST_FREES, META_LEADER, api_stream_delete, "stream_delete", NULL),
	ROW("STREAM.PURGE.", STREAM, CHANGE | REQUEST_FREES, ASSET_LEADER, api_stream_purge,
	    "stream_purge", "\"purged\":0"),
	ROW("STREAM.MSG.GET.", STREAM, REQUEST_API | REQUEST_READS | QUIET_IF_GOOD, ASSET_READER, api_message_get,
	    "stream_msg_get", NULL),
	ROW("STREAM.MSG.DELETE.", STREAM, CHANGE | REQUEST_REMOVES, ASSET_READER, api_message_delete, "stream_msg_delete", NULL),
	ROW("STREAM.NAMES", NONE, INFO | REQUEST_LISTS, META_LEADER, api_names, "stream_names",
	    NO_PAGE ",\"streams\":null"),
	ROW("STREAM.LIST", NONE, SURVEY | REQUEST_LISTS, PLACING_LEADER, api_list, "stream_list",
	    NO_PAGE ",\"streams\":[]"),
	ROW("CONSUMER.CREATE.", OPEN, CHANGE, CONSUMER_PLACER, api_consumer_create, "consumer_create", NULL),
	ROW("CONSUMER.DURABLE.CREATE.", CONSUMER, CHANGE, CONSUMER_PLACER, api_consumer_create,
	    "consumer_create", NULL),
	ROW("CONSUMER.INFO.", CONSUMER, INFO, ASSET_INFO, api_consumer_info, "consumer_info", NULL),
	ROW("CONSUMER.DELETE.", CONSUMER, CHANGE | REQUEST_REMOVES, META_LEADER, api_consumer_delete, "consumer_delete", NULL),
	ROW("CONSUMER.PAUSE.", CONSUMER, CHANGE, META_LEADER, api_consumer_pause,
	    "consumer_pause", "\"paused\":false,\"pause_until\":\"0001-01-01T00:00:00Z\""),
	ROW("CONSUMER.UNPIN.", CONSUMER, CHANGE, ASSET_LEADER, api_consumer_unpin, "consumer_unpin", NULL),
	ROW("CONSUMER.RESET.", CONSUMER, QUIET, SUBSCRIBER, api_consumer_reset, "consumer_reset", "\"reset_seq\":0"),
	ROW("CONSUMER.NAMES.", STREAM, INFO | REQUEST_LISTS, META_LEADER, api_names, "consumer_names",
	    NO_PAGE ",\"consumers\":[]"),
	ROW("CONSUMER.LIST.", STREAM, INFO | REQUEST_LISTS, PLACING_LEADER, api_list, "consumer_list",
	    NO_PAGE ",\"consumers\":[]"),
	ROW("STREAM.SNAPSHOT.", STREAM, CHANGE, ASSET_LEADER, api_stream_snapshot, "stream_snapshot", NULL),
	ROW("STREAM.RESTORE.", STREAM, CHANGE, RESTORE_PLACER, api_stream_restore,
	    "stream_restore", "\"deliver_subject\":\"\""),
	ROW("ACCOUNT.PURGE.", STREAM, CHANGE | REQUEST_REMOVES | REQUEST_ACCOUNT | SYSTEM, META_LEADER, api_account_purge,
	    "account_purge", NULL),
	ROW("CONSUMER.LEADER.STEPDOWN.", CONSUMER, MEMBERS, ASSET_LEADER, api_step_down,
	    "consumer_leader_stepdown", NULL),
	ROW("CONSUMER.PEER.REMOVE.", CONSUMER, MEMBERS, META_LEADER, api_peer_replace, "consumer_remove_peer", NULL),
	ROW("CONSUMER.PEER.EVACUATE.", CONSUMER, MEMBERS, META_LEADER, api_peer_replace,
	    "consumer_evacuate_peer", NULL),
	ROW("STREAM.LEADER.STEPDOWN.", STREAM, MEMBERS, ASSET_LEADER, api_step_down, "stream_leader_stepdown", NULL),
	ROW("STREAM.PEER.REMOVE.", STREAM, MEMBERS, PLACING_LEADER, api_peer_replace, "stream_remove_peer", NULL),
	ROW("STREAM.PEER.EVACUATE.", STREAM, MEMBERS, PLACING_LEADER, api_peer_replace, "stream_evacuate_peer", NULL),
	ROW("STREAM.CANCEL_MOVE.", STREAM, MEMBERS, META_LEADER, api_stream_cancel_move, "stream_cancel_move", NULL),
	ROW("META.LEADER.STEPDOWN", NONE, OPERATOR, PLACING_LEADER, api_step_down, "meta_leader_stepdown", NULL),
	ROW("META.RESCUE", NONE, OPERATOR, EVERY_SERVER, api_rescue, "meta_rescue", NULL),
	ROW("NATSD.ORPHAN.LIST", NONE, OPERATOR, EVERY_SERVER, api_orphan_list, "natsd_orphan_list", NULL),
	ROW("NATSD.ORPHAN.DELETE", NONE, OPERATOR | REQUEST_REMOVES, EVERY_SERVER, api_orphan_delete, "natsd_orphan_delete", NULL),
	ROW("SERVER.REMOVE", NONE, OPERATOR, PLACING_LEADER, api_server_remove, "meta_server_remove", NULL),
	ROW("SERVER.EVACUATE", NONE, OPERATOR, PLACING_LEADER, api_server_evacuate, "meta_server_evacuate", NULL),
	ROW("ACCOUNT.STREAM.MOVE.", CONSUMER, CHANGE | ADMIN | UNKNOWN, PLACING_LEADER, api_stream_move,
	    "stream_update", NULL),
	ROW("ACCOUNT.STREAM.CANCEL_MOVE.", CONSUMER, CHANGE | ADMIN | UNKNOWN, META_LEADER, api_stream_cancel_move,
	    "stream_cancel_move", NULL),
};

/* What the system account gets for any request of an ordinary account. */
static const struct row system_row = ROW("", OPEN, QUIET, EVERY_SERVER, NULL, "system", NULL);

/* The account of a request from another server is not known here. */
static const struct row unknown_row;

/* ---- routing ---- */

/* In a cluster, all but what a stream or consumer subscribes to by itself. */
static bool
is_forwarded(const struct request *rq)
{
	return (!rq->js->standalone && rq->msg.account == ACCOUNT_SYSTEM);
}

/* The token behind the verb, and all that follows it. */
static void
split_names(const struct row *row, struct str subject, struct str *stream, struct str *rest)
{
	size_t skip = sizeof(API_PREFIX) - 1 + row->verb.n;
	struct subject_iter names = subject_iter((struct str){ subject.p + skip, subject.n - skip });

	(void)subject_next(&names, stream);
	*rest = names.more ? names.rest : STR_NONE;
}

static bool
names_fit(const struct row *row, struct str stream, struct str rest)
{
	switch (row->names) {
	case NAMES_NONE:
		return (stream.n == 0 && rest.n == 0);
	case NAMES_STREAM:
		return (rest.n == 0);
	case NAMES_CONSUMER:
		return (rest.n > 0 && memchr(rest.p, '.', rest.n) == NULL);
	case NAMES_OPEN:
		break;
	}
	return (true);
}

/* The configuration of a new consumer is not read yet.  In a cluster the request to delete one changes no store. */
static bool
may_be_volatile(const struct request *rq, const struct row *row, struct str consumer)
{
	const struct js_consumer *c;

	if (row->handle == api_consumer_create || (row->handle == api_consumer_delete && is_forwarded(rq)))
		return (true);
	if (rq->stream == NULL || (row->handle != pull && row->handle != api_consumer_info && row->handle != api_consumer_delete))
		return (false);
	return ((c = js_consumer_find(rq->stream, consumer)) != NULL && consumer_is_volatile(c));
}

static void
route(struct request *rq)
{
	struct str subject = rq->msg.subject, verb, stream, rest;

	rq->route = NULL;
	if (!str_starts(subject, STR(API_PREFIX)))
		return;
	if (is_forwarded(rq) && !cluster_identify(rq)) {
		rq->route = &unknown_row;
		return;
	}
	verb = (struct str){ subject.p + strlen(API_PREFIX), subject.n - strlen(API_PREFIX) };
	for (const struct row *row = rows; row < rows + sizeof(rows) / sizeof(*rows); row++) {
		if (!str_starts(verb, row->verb))
			continue;
		split_names(row, subject, &stream, &rest);
		if (!names_fit(row, stream, rest) ||
		    (is_forwarded(rq) ? row->type == NULL : (row->kind & UNKNOWN) != 0) ||
		    ((row->kind & SYSTEM) && rq->account != rq->js->system))
			return;
		rq->route = row;
		rq->kind = row->kind;
		rq->stream = (row->kind & ADMIN) ? NULL : js_stream_find(rq->account, stream);
		if (row->handle == get_directly && (rq->stream == NULL || !rq->stream->config->allow_direct))
			rq->stream = filter_tree_first(&rq->account->direct_mirrors, stream);
		else if (row->responder == ASSET_INFO)
			diagnosis_route(rq);
		if (may_be_volatile(rq, row, rest))
			rq->kind |= REQUEST_VOLATILE;
		return;
	}
}

/* ---- replying ---- */

static void
begin_reply(struct api_call *c, const struct row *row)
{
	c->js->reply.len = 0;
	json_begin(c->j, &c->js->reply, 0);
	json_object_begin(c->j);
	json_kstr(c->j, "type", str_of(row->type));
}

static void
write_error(struct api_call *c, const struct row *row)
{
	begin_reply(c, row);
	json_key(c->j, "error");
	api_failure_write(c->j, &c->why);
	if (row->beside_error != NULL)
		must(buf_addf(&c->js->reply, ",%s", row->beside_error));
	if (row->responder == ASSET_INFO)
		diagnosis_write_error(c);
	json_object_end(c->j);
}

static void
end_reply(struct api_call *c, const struct row *row, int result)
{
	struct jetstream *js = c->js;

	if (result == 0)
		json_object_end(c->j);
	if (result == 0 && json_end(c->j) != 0)
		result = api_refuse(c, API_INSUFFICIENT_RESOURCES);
	if (result != 0) {
		write_error(c, row);
		cluster_confirm_refusal(c);
	}
	request_reply(c->rq, str_of(c->headers), buf_str(&js->reply));
	if (!c->not_run)
		repeats_keep(c->rq, str_of(c->headers), buf_str(&js->reply));
	if (!(row->kind & (result == 0 ? QUIET | QUIET_IF_GOOD : QUIET))) {
		c->account->api_total++;
		c->account->api_errors += result != 0;
		js->api_total++;
		js->api_errors += result != 0;
		STEPS_UNIT(advise_api(c->rq, buf_str(&js->reply)));
	}
	if (js->reply.size > REPLY_KEPT_BYTES)
		buf_free(&js->reply);
}

static void
respond(struct request *rq, api_writer *write, void *arg)
{
	const struct row *row = rq->route;
	struct str client = rq->msg.tail.client;
	struct json_out j;
	struct api_call c = { .js = rq->js, .account = rq->account, .rq = rq, .j = &j,
		.directory = &loaded_directory };
	int result;

	split_names(row, rq->msg.subject, &c.stream, &c.consumer);
	if (row->type != NULL)
		begin_reply(&c, row);
	if (is_forwarded(rq))
		rq->msg.tail.client = cluster_client(rq);
	result = write(&c, arg);
	if (row->type != NULL && !request_is_deferred(rq)) {
		if (c.silent)
			repeats_await(rq);
		else
			end_reply(&c, row, result);
	}
	rq->msg.tail.client = client; /* a parked request keeps its size */
}

int
api_check_call(struct api_call *c)
{
	const struct row *row = c->rq->route;

	if (api_level_asked(header_get(c->rq->msg.headers, STR("Nats-Required-Api-Level"))))
		return (api_refuse(c, API_REQUIRED_API_LEVEL));
	if (row == &system_row || (!c->account->limits.enabled && !(row->kind & (SYSTEM | ADMIN)))) {
		/* The JetStream of a leaf node may answer. */
		c->silent = (c->rq->msg.flags & FRAME_MSG_LEAVES) != 0;
		return (api_refuse(c, API_NOT_ENABLED_FOR_ACCOUNT));
	}
	return (0);
}

static int
handle(struct api_call *c, void *arg)
{
	const struct row *row = c->rq->route;

	(void)arg;
	if (c->js->standalone && (row->kind & CLUSTER))
		return (api_refuse(c, API_CLUSTER_REQUIRED));
	if (is_forwarded(c->rq) && row != &system_row && cluster_admit(c, row->responder) != 0)
		return (-1);
	if (row->type != NULL && api_check_call(c) != 0)
		return (-1);
	return ((c->rq->kind & REQUEST_URGENT) ? api_refuse(c, API_CLUSTER_NOT_AVAIL) : row->handle(c));
}

/* As in nats-server, a subject that no handler knows gets no reply. */
static void
take(struct request *rq, void *arg)
{
	const struct row *row = rq->route;

	if (row == NULL)
		return;
	if (row == &unknown_row) {
		cluster_take_unknown(rq);
		return;
	}
	if (rq->account == rq->js->system && !(row->kind & (SYSTEM | ADMIN)) &&
	    row->handle != api_account_info) {
		if (is_forwarded(rq) && rq->msg.tail.client.n == 0)
			return; /* the client's own server answers */
		rq->route = &system_row;
	}
	if (row->type == NULL || !repeats_answer(rq))
		respond(rq, handle, arg);
}

static int
fail_with(struct api_call *c, void *why)
{
	const struct row *row = c->rq->route;

	c->why = *(struct api_failure *)why;
	c->not_run = true;
	if (is_forwarded(c->rq))
		cluster_screen_refusal(c, row->responder);
	return (-1);
}

static void
refuse(struct request *rq, const struct api_failure *why)
{
	const struct row *row = rq->route;
	struct api_failure copy = *why;

	if (row == &unknown_row && !rq->js->cluster->leading)
		return;
	if (row != NULL && row->type != NULL)
		respond(rq, fail_with, &copy);
	else if (row != NULL)
		request_no_responders(rq);
}

static int
handle_here(struct api_call *c, void *arg)
{
	const struct row *row = c->rq->route;

	(void)arg;
	return (row->handle(c));
}

static void
reply_later(struct request *rq, api_writer *write, void *arg)
{
	rq->msg.account = rq->js->standalone ? rq->account->id : ACCOUNT_SYSTEM;
	route(rq);
	if (rq->route != NULL)
		respond(rq, write != NULL ? write : handle_here, arg);
}

const struct api_service api_service = { { .route = route, .take = take, .refuse = refuse }, reply_later };

/* An import or a leaf node may lead to the stream or consumer that this account lacks. */
static void
not_here(const struct request *rq)
{
	if (!rq->js->standalone || (rq->msg.flags & FRAME_MSG_SHARED) == 0)
		request_no_responders(rq);
}

/* ---- the requests that get messages ---- */

static int
pull(struct api_call *c)
{
	struct js_stream *s = c->rq->stream;
	struct js_consumer *consumer = s == NULL ? NULL : js_consumer_find(s, c->consumer);

	if (consumer == NULL || consumer->standby) {
		not_here(c->rq);
		return (0);
	}
	consumer_at_work(consumer, WORK_REQUEST);
	consumer_pull(consumer, c->rq, c->rq->msg.payload);
	return (0);
}

static int
get_directly(struct api_call *c)
{
	if (c->rq->stream == NULL)
		not_here(c->rq);
	else
		direct_get(c->rq, c->consumer);
	return (0);
}
