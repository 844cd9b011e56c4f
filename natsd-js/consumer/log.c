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
record_loss(struct js_consumer *c, const struct delivery *d)
{
	(void)c;
	(void)d;
}

static void
record_mark(struct js_consumer *c, uint64_t key, uint64_t seq)
{
	(void)c;
	(void)key;
	(void)seq;
}

static void
record_pull(const struct pull *p, bool waits)
{
	(void)p;
	(void)waits;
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

static bool
never(const struct js_consumer *c)
{
	(void)c;
	return (false);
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
	.record_loss = record_loss,
	.record_position = do_nothing,
	.record_mark = record_mark,
	.record_pull = record_pull,
	.has_room = always,
	.is_parked = never,
	.has_started = always,
	.committed = committed,
	.settled_from = settled_from,
	.shown = shown,
	.write_info = write_info,
	.expired = expired,
	.erase = erase,
	.free = do_nothing,
};
