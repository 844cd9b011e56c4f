#include "config.h"

#include "natsd-js/consumer/consumer.h"

struct deliveries *
consumer_shown_deliveries(struct js_consumer *c)
{
	struct committed log = c->log->committed(c);

	return (log.followed ? &log.progress->open : &c->progress.open);
}

void
consumer_follow_log(struct js_consumer *c)
{
	struct committed log = c->log->committed(c);

	if (!log.followed)
		return;
	if (c->progress.open.list != NULL && c->rewrite == NULL)
		consumer_replace_deliveries(c, &(struct deliveries){ .list = NULL });
	consumer_take_positions(c, log.progress);
}

void
consumer_take_positions(struct js_consumer *c, const struct progress *from)
{
	struct bounds b = progress_bounds(from);

	if (consumer_is_replicated(c))
		b.settled_from = c->log->committed(c).settled_from;
	consumer_set_bounds(c, &b);
	c->progress.delivered = from->delivered;
	c->progress.floor = from->floor;
}

bool
consumer_is_ahead(const struct js_consumer *c, uint64_t seq)
{
	return (c->log->assigned && seq > stream_last_seq(c->stream->stored));
}

void
consumer_erase_log(struct js_consumer *c, bool announce)
{
	c->log->record_event(c, &(struct consumer_event){ .kind = announce ? EVENT_DELETED : EVENT_MOVED });
}

/* ---- the log of a consumer that is only in the store's journal, which consumer_keep.c writes ---- */

static void
record(const struct proposal *p)
{
	(void)p;
}

static void
record_event(struct js_consumer *c, const struct consumer_event *e)
{
	(void)c;
	(void)e;
}

static void
do_nothing(struct js_consumer *c)
{
	(void)c;
}

static bool
always(const struct js_consumer *c)
{
	(void)c;
	return (true);
}

static struct committed
committed(struct js_consumer *c)
{
	return ((struct committed){ &c->progress, .settled_from = c->progress.settled_from });
}

static void
write_info(struct json_out *j, const struct js_consumer *c)
{
	(void)j;
	(void)c;
}

static void
expired(struct js_consumer *c)
{
	struct proposal deletion = { .kind = PROPOSE_CONSUMER_DELETE, .time = c->js->wall, .stream = c->stream,
		.consumer = c };
	struct api_failure why;

	if (!consumer_leaves_fork(c) && propose(&deletion, &why) != 0)
		consumer_due(c, c->js->now + NS_PER_S);
}

const struct consumer_log_ops journal_consumer_log = {
	.record = record,
	.record_event = record_event,
	.has_room = always,
	.committed = committed,
	.write_info = write_info,
	.expired = expired,
	.free = do_nothing,
};
