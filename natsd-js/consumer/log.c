/*
 * The log of a consumer that is only in the store's journal, which consumer_keep.c writes.
 */
#include "config.h"

#include "natsd-js/consumer/consumer.h"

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

static struct progress *
committed(struct js_consumer *c)
{
	return (&c->progress);
}

static uint64_t
settled_from(struct js_consumer *c)
{
	return (c->progress.settled_from);
}

static struct deliveries *
shown(struct js_consumer *c, bool move)
{
	(void)move;
	return (&c->progress.open);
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

static void
erase(struct js_consumer *c, bool announce)
{
	(void)c;
	(void)announce;
}

const struct consumer_log_ops journal_consumer_log = {
	.record = record,
	.record_event = record_event,
	.has_room = always,
	.committed = committed,
	.settled_from = settled_from,
	.shown = shown,
	.write_info = write_info,
	.expired = expired,
	.erase = erase,
	.free = do_nothing,
};
