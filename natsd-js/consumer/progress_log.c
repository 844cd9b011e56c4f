#include "config.h"

#include "natsd-js/consumer/consumer.h"

struct deliveries *
consumer_shown_deliveries(struct js_consumer *c)
{
	struct consumer_log_status log = c->log->status(c);

	return (log.followed ? &log.progress->open : &c->progress.open);
}

void
consumer_follow_log(struct js_consumer *c)
{
	struct consumer_log_status log = c->log->status(c);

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
		b.settled_from = c->log->status(c).settled_from;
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
	c->log->record(c, &(struct consumer_event){ .kind = announce ? EVENT_DELETED : EVENT_MOVED });
}

/* ---- the log of a consumer that is only in the store's journal, which consumer_keep.c writes ---- */

static void
expire(struct js_consumer *c)
{
	struct proposal deletion = { .kind = PROPOSE_CONSUMER_DELETE, .time = c->js->wall, .stream = c->stream,
		.consumer = c };
	struct api_failure why;

	if (!consumer_leaves_fork(c) && propose(&deletion, &why) != 0)
		consumer_due(c, c->js->now + NS_PER_S);
}

static void
record(struct js_consumer *c, const struct consumer_event *e)
{
	if (e->kind == EVENT_EXPIRED)
		expire(c);
}

static void
do_nothing(struct js_consumer *c)
{
	(void)c;
}

static struct consumer_log_status
status(struct js_consumer *c)
{
	return ((struct consumer_log_status){ &c->progress, .settled_from = c->progress.settled_from });
}

static bool
has_room(const struct js_consumer *c)
{
	(void)c;
	return (true);
}

const struct consumer_log_ops journal_consumer_log = {
	.record = record,
	.status = status,
	.has_room = has_room,
	.free = do_nothing,
};
