#include "config.h"

#include "natsd-js/consumer/consumer_order.h"

static void
write_position(struct json_out *j, const char *key, const struct position *p, int64_t last_wall)
{
	json_key(j, key);
	json_object_begin(j);
	json_ku64(j, "consumer_seq", p->number);
	json_ku64(j, "stream_seq", p->seq);
	if (last_wall != 0)
		json_ktime(j, "last_active", (struct wall){ .ns = last_wall }, false);
	json_object_end(j);
}

/* Only the first group has a pin. */
static void
write_group(struct json_out *j, const struct js_consumer *c)
{
	struct wall since = { .ns = c->pin.since_wall };

	json_key(j, "priority_groups");
	json_array_begin(j);
	json_object_begin(j);
	json_kstr(j, "group", c->config->priority_groups.list[0]);
	json_kstr_oe(j, "pinned_client_id", str_of(c->pin.id));
	json_ktime(j, "pinned_ts", since.ns == 0 ? JSON_TIME_ZERO : since, false);
	json_object_end(j);
	json_array_end(j);
}

/* While a follower counts, its position stands still. */
enum result
consumer_prepare_info(struct js_consumer *c)
{
	if (c->count_timer.place == 0)
		consumer_follow_log(c);
	return (consumer_count_exactly(c));
}

static void
write_info(struct json_out *j, struct js_consumer *c, enum consumer_info_config config, uint64_t pending)
{
	const struct deliveries *open = consumer_shown_deliveries(c);
	int64_t pause_left = consumer_pause_left(c);

	json_kstr(j, "stream_name", c->stream->name);
	json_kstr(j, "name", c->name);
	json_ktime(j, "created", (struct wall){ .ns = c->created_wall }, false);
	if (config != CONFIG_NONE) {
		json_key(j, "config");
		STEPS_UNIT(consumer_config_write(j, c->config, config == CONFIG_WITH_VERSIONS));
	}
	write_position(j, "delivered", &c->progress.delivered, c->delivered_wall);
	write_position(j, "ack_floor", &c->progress.floor, c->acked_wall);
	json_ku64(j, "num_ack_pending", open->open);
	json_ku64(j, "num_redelivered", c->config->max_deliver == 1 ? 0 : open->repeated);
	json_ku64(j, "num_waiting", c->waiting - c->abandoned);
	json_ku64(j, "num_pending", pending);
	c->stream->log->write_info(j, c->stream, c);
	json_kbool_oe(j, "push_bound", c->push.bound);
	json_kbool_oe(j, "paused", pause_left > 0);
	json_ki64_oe(j, "pause_remaining", pause_left);
	json_ktime(j, "ts", wall_now(), false);
	if (c->config->priority_groups.n > 0)
		write_group(j, c);
}

void
consumer_info_write(struct json_out *j, struct js_consumer *c, enum consumer_info_config config)
{
	write_info(j, c, config, consumer_left(c));
}

/* Dashboards add up num_pending over all servers, since the followers of nats-server report 0. */
void
consumer_info_write_report(struct json_out *j, struct js_consumer *c, enum consumer_info_config config)
{
	write_info(j, c, config, c->standby ? 0 : consumer_left(c));
}

void
consumer_reply_created(struct api_call *call, struct js_consumer *c)
{
	if (consumer_is_internal(c->config))
		api_reply_identity(call, c->stream->log->describe(c->stream).created);
	consumer_info_write(call->j, c, CONFIG_WITH_VERSIONS);
}
