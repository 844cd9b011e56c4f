/*
 * The log of a stream that is only in the store's journal.
 */
#include "config.h"

#include "natsd-js/stream/js_stream.h"

static bool
never(const struct js_stream *s)
{
	(void)s;
	return (false);
}

static bool
always(const struct js_stream *s)
{
	(void)s;
	return (true);
}

static void
do_nothing(struct js_stream *s)
{
	(void)s;
}

static uint64_t
last_seq(const struct js_stream *s)
{
	return (stream_last_seq(s->stored));
}

static uint64_t
proposed(const struct js_stream *s)
{
	(void)s;
	return (0);
}

static bool
is_in_flight(const struct js_stream *s, uint64_t number)
{
	(void)s;
	(void)number;
	return (false);
}

static bool
touches(struct js_stream *s, struct str subject)
{
	(void)s;
	(void)subject;
	return (false);
}

static bool
defers(struct publish *p)
{
	(void)p;
	return (false);
}

/* Among several servers, a stream without an assignment is out of service. */
static bool
expires_alone(const struct js_stream *s)
{
	return (s->js->standalone);
}

static bool
log_expiry(struct js_stream *s)
{
	(void)s;
	return (false);
}

static int64_t
created(const struct js_stream *s)
{
	return (stream_created(s->stored));
}

static uint64_t
consumer_count(const struct js_stream *s)
{
	return (s->listed_consumers.count);
}

static const struct stream_config *
requested_config(const struct js_stream *s)
{
	return (s->config);
}

static void
write_info(struct json_out *j, const struct js_stream *s)
{
	json_key(j, "cluster");
	json_object_begin(j);
	json_kstr(j, "leader", js_server_name(s->js));
	json_object_end(j);
}

static enum result
load_consumer_logs(struct js_stream *s, struct stream_keys_cursor *cursor)
{
	(void)s;
	(void)cursor;
	return (RESULT_OK);
}

const struct stream_log_ops journal_stream_log = {
	.has_room = always,
	.owns_entry = always,
	.leads = always,
	.is_behind_meta = never,
	.confirm_read = do_nothing,
	.last_seq = last_seq,
	.proposed = proposed,
	.is_in_flight = is_in_flight,
	.touches = touches,
	.defers = defers,
	.expires_alone = expires_alone,
	.log_expiry = log_expiry,
	.log_positions = do_nothing,
	.created = created,
	.consumer_count = consumer_count,
	.requested_config = requested_config,
	.write_info = write_info,
	.load_consumer_logs = load_consumer_logs,
	.free = do_nothing,
};
