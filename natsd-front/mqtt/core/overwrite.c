#include "config.h"

#include "natsd-front/mqtt/core/overwrite.h"

#include <stdlib.h>

/* Orders the pending retained messages of one topic.  Guarded by env->lock_contests. */
struct mqtt_topic_order {
	size_t messages;		  /* pending messages that point at this struct */
	/* retained messages of this topic that JetStream has not answered yet; all were sent by one
	 * worker, `sender` */
	size_t on_their_way;
	const struct mqtt_broker *sender;
	/* the numbers (mqtt_version) of the topic's newest message that was sent to JetStream, and
	 * of the newest that it has stored */
	uint64_t newest_sent, newest_stored;
};

static void
join(struct mqtt_overwrite *o, struct mqtt_topic_order *c)
{
	if ((o->contest = c) != NULL)
		c->messages++;
}

/* Finds or makes the state that orders a topic's pending retained messages.  NULL: no memory. */
static struct mqtt_topic_order *
find_or_make(struct id_table *contests, uint64_t topic)
{
	struct mqtt_topic_order *c = id_table_get(contests, topic);

	if (c != NULL || (c = calloc(1, sizeof(*c))) == NULL || id_table_put(contests, topic, c) == 0)
		return (c);
	free(c);
	return (NULL);
}

void
mqtt_overwrite_note_waiting(struct mqtt_broker *b, struct mqtt_overwrite *o)
{
	if (o->version.number == 0 || o->is_sent || o->contest != NULL)
		return;
	join(o, find_or_make(b->env->lock_contests(b, true), o->version.topic));
	b->env->unlock_contests(b);
}

static enum mqtt_turn
take_turn(const struct mqtt_broker *b, struct mqtt_topic_order *c, uint64_t number)
{
	if (number < c->newest_stored)
		return (MQTT_TURN_REPLACED);
	if (c->on_their_way > 0 && (c->sender != b || number < c->newest_sent))
		return (MQTT_TURN_WAIT);
	c->on_their_way++;
	c->sender = b;
	c->newest_sent = number;
	return (MQTT_TURN_SEND);
}

enum mqtt_turn
mqtt_overwrite_begin(struct mqtt_broker *b, struct mqtt_overwrite *o)
{
	enum mqtt_turn turn = MQTT_TURN_SEND;
	struct id_table *contests;

	if (o->version.number != 0 && (contests = b->env->lock_contests(b, false)) != NULL) {
		if (o->contest == NULL)
			join(o, id_table_get(contests, o->version.topic));
		if (o->contest != NULL)
			turn = take_turn(b, o->contest, o->version.number);
		b->env->unlock_contests(b);
	}
	o->is_sent = turn == MQTT_TURN_SEND;
	return (turn);
}

void
mqtt_overwrite_unsent(struct mqtt_broker *b, struct mqtt_overwrite *o)
{
	o->is_sent = false;
	if (o->contest == NULL)
		return;
	(void)b->env->lock_contests(b, true);
	o->contest->on_their_way--;
	b->env->unlock_contests(b);
}

void
mqtt_overwrite_end(struct mqtt_broker *b, struct mqtt_overwrite *o, bool is_stored)
{
	struct mqtt_topic_order *c = o->contest;
	struct id_table *contests;

	if (c == NULL)
		return;
	o->contest = NULL;
	contests = b->env->lock_contests(b, true);
	c->on_their_way -= o->is_sent;
	if (is_stored && o->version.number > c->newest_stored)
		c->newest_stored = o->version.number;
	if (--c->messages == 0) {
		id_table_remove(contests, o->version.topic);
		free(c);
	}
	b->env->unlock_contests(b);
}
