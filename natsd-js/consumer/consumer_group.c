/*
 * Who of those that wait is served first: priority groups (jetstream-consumers.md 17).
 *
 *	overflow	only with so many messages waiting, or not acknowledged
 *	pinned_client	one of them, as long as it asks again in time; it knows an id that the others do not
 *	prioritized	by a number that the request says
 */
#include "config.h"

#include <string.h>

#include "common/text/header.h"
#include "natsd-js/jetstream/advisory.h"

/* ---- the pin ---- */

static struct str
group_of(const struct js_consumer *c)
{
	return (c->config->priority_groups.n > 0 ? c->config->priority_groups.list[0] : STR_NONE);
}

static void
pin(struct jetstream *js, struct js_consumer *c, struct pull *p, int64_t now)
{
	if (!p->grouped)
		return;
	name_unique(c->pin.id);
	memcpy(p->pin, c->pin.id, sizeof(p->pin));
	c->pin.since = wall_now().ns;
	c->pin.until = later(now, c->config->priority_timeout);
	c->pulls_changed = true;
	consumer_due(js, c, c->pin.until);
	advise_pinned(js, c, group_of(c));
}

static void
forget_pin(struct js_consumer *c)
{
	c->pin.id[0] = '\0';
	c->pin.since = 0;
	c->pin.until = INT64_MAX;
}

void
consumer_unpin(struct jetstream *js, struct js_consumer *c, struct str group, const char *reason)
{
	forget_pin(c);
	advise_unpinned(js, c, group, reason);
	consumer_wake(js, c);
}

int64_t
consumer_pin_look(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	if (c->pin.id[0] == '\0')
		return (INT64_MAX);
	if (c->pin.until <= now)
		consumer_unpin(js, c, group_of(c), "timeout");
	return (c->pin.until);
}

/* ---- a message for one of them ---- */

static bool
overflows(struct js_consumer *c, const struct pull *p)
{
	if (p->min_pending <= 0 && p->min_ack_pending <= 0)
		return (true);
	return ((p->min_pending > 0 && (uint64_t)p->min_pending <= consumer_left(c) + 1) ||
	    (p->min_ack_pending > 0 && (uint64_t)p->min_ack_pending <= c->open.open));
}

enum turn
consumer_turn_of(struct jetstream *js, struct js_consumer *c, struct pull *p, int64_t now, bool *pinned)
{
	*pinned = false;
	if (c->config->priority_policy == PRIORITY_OVERFLOW)
		return (overflows(c, p) ? TURN_NOW : TURN_LATER);
	if (c->config->priority_policy != PRIORITY_PINNED_CLIENT)
		return (TURN_NOW);
	if (c->pin.id[0] == '\0') {
		if (p->pin[0] != '\0')
			return (TURN_NEVER);
		pin(js, c, p, now);
		*pinned = true;
		return (TURN_NOW);
	}
	if (strcmp(p->pin, c->pin.id) == 0)
		return (TURN_NOW);
	return (p->pin[0] == '\0' ? TURN_LATER : TURN_NEVER);
}

void
consumer_not_pinned(struct js_consumer *c)
{
	forget_pin(c);
}

int
consumer_add_pin(struct jetstream *js, const struct js_consumer *c, struct outgoing *out)
{
	if (c->config->priority_policy != PRIORITY_PINNED_CLIENT)
		return (0);
	js->pinned.len = 0;
	if (header_set(&js->pinned, out->headers, STR("Nats-Pin-Id"), str_of(c->pin.id)) != 0)
		return (-1);
	out->headers = buf_str(&js->pinned);
	return (0);
}

/* ---- what a request says ---- */

const char *
consumer_group_refusal(struct jetstream *js, struct js_consumer *c, const struct pull_asked *q)
{
	const struct consumer_config *config = c->config;
	bool there = false;

	if ((q->min_pending != 0 || q->min_ack_pending != 0) && config->priority_policy != PRIORITY_OVERFLOW)
		return ("400 Bad Request - Not a Overflow Priority consumer");
	if (q->id.n > 0 && config->priority_policy != PRIORITY_PINNED_CLIENT)
		return ("400 Bad Request - Not a Pinned Client Priority consumer");
	if (q->priority < 0 || q->priority > 9)
		return ("400 Bad Request - Priority must be between 0 and 9");
	if (config->priority_policy == PRIORITY_NONE || !q->is_json)
		return (NULL);
	if (q->group.n == 0)
		return ("400 Bad Request - Priority Group missing");
	for (unsigned i = 0; i < config->priority_groups.n; i++)
		there |= str_eq(config->priority_groups.list[i], q->group);
	if (!there)
		return ("400 Bad Request - Invalid Priority Group");
	if (c->pin.id[0] == '\0')
		return (NULL);
	if (str_eq(q->id, str_of(c->pin.id))) {
		c->pin.until = later(mono_now().ns, config->priority_timeout);
		consumer_due(js, c, c->pin.until);
	} else if (q->id.n > 0) {
		return ("423 Nats-Pin-Id mismatch");
	}
	return (NULL);
}
