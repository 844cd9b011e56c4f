/* The change_log.h operations for a stream that is not a replica in a cluster.  Its changes go
 * straight to the store's journal. */
#include "config.h"

#include "natsd-js/stream/js_stream.h"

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

/* The status of a stream that has no assignment.  It expires messages only on a standalone server;
 * in a cluster such a stream is out of service. */
static struct log_status
status(const struct js_stream *s)
{
	return ((struct log_status){ .has_room = true, .leads = true, .owns_entry = true, .expires_alone = s->js->standalone });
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

static enum result
propose_note(struct js_stream *s, enum log_note note)
{
	(void)s;
	(void)note;
	return (RESULT_NONE);
}

static struct stream_description
describe(const struct js_stream *s)
{
	return ((struct stream_description){ stream_created(s->stored), s->listed_consumers.count, s->config });
}

static void
write_info(struct json_out *j, const struct js_stream *s, const struct js_consumer *c)
{
	if (c != NULL)
		return;
	json_key(j, "cluster");
	json_object_begin(j);
	json_kstr(j, "leader", js_server_name(s->js));
	json_object_end(j);
}

static bool
no_cause(const struct js_stream *s, const struct js_consumer *c, bool as_input, struct diagnosis *d)
{
	(void)s;
	(void)c;
	(void)as_input;
	(void)d;
	return (false);
}

const struct stream_log_ops journal_stream_log = {
	.propose_note = propose_note,
	.status = status,
	.confirm_read = do_nothing,
	.confirm_refusal = do_nothing,
	.withdrawals_changed = do_nothing,
	.last_seq = last_seq,
	.touches = touches,
	.defers = defers,
	.describe = describe,
	.write_info = write_info,
	.diagnose = no_cause,
	.free = do_nothing,
};
