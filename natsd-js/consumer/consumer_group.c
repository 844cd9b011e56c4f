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
#include "natsd-js/stream/advisory.h"

/* ---- the pin ---- */

static struct str
group_of(const struct js_consumer *c)
{
	return (c->config->priority_groups.n > 0 ? c->config->priority_groups.list[0] : STR_NONE);
}

void
consumer_pin(struct js_consumer *c, struct pull *p, struct outgoing *out)
{
	if (c->pin.id[0] == '\0' && p->grouped) {
		name_unique(c->pin.id);
		memcpy(p->pin, c->pin.id, sizeof(p->pin));
		c->pin.since_wall = c->js->wall;
		c->pin.until = later(c->js->now, c->config->priority_timeout);
		consumer_due(c, c->pin.until);
		advise_pinned(c, group_of(c));
	}
	must(header_set(&c->stream->lane->pinned, out->headers, STR("Nats-Pin-Id"), str_of(c->pin.id)));
	out->headers = buf_str(&c->stream->lane->pinned);
}

void
consumer_unpin(struct js_consumer *c, struct str group, const char *reason)
{
	c->pin = (struct pin){ .id = "" };
	consumer_changed(c, 0);
	advise_unpinned(c, group, reason);
	consumer_wake(c);
}

void
consumer_tend_pin(struct js_consumer *c)
{
	if (c->pin.id[0] == '\0')
		return;
	if (c->pin.until <= c->js->now)
		consumer_unpin(c, group_of(c), "timeout");
	else
		consumer_due(c, c->pin.until);
}

/* ---- a message for one of them ---- */

static bool
overflows(const struct js_consumer *c, const struct pull *p, uint64_t pending)
{
	if (p->min_pending <= 0 && p->min_ack_pending <= 0)
		return (true);
	return ((p->min_pending > 0 && (uint64_t)p->min_pending <= pending) ||
	    (p->min_ack_pending > 0 && (uint64_t)p->min_ack_pending <= c->progress.open.open));
}

enum turn
consumer_turn_of(const struct js_consumer *c, const struct pull *p, const struct outgoing *out)
{
	if (c->config->priority_policy == PRIORITY_OVERFLOW)
		return (overflows(c, p, out->next.left + 1) ? TURN_NOW : TURN_LATER);
	if (c->config->priority_policy != PRIORITY_PINNED_CLIENT || strcmp(p->pin, c->pin.id) == 0)
		return (TURN_NOW);
	return (p->pin[0] == '\0' ? TURN_LATER : TURN_NEVER);
}

/* ---- what a request says ---- */

const char *
consumer_group_refusal(struct js_consumer *c, const struct pull_body *q)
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
		c->pin.until = later(c->js->now, config->priority_timeout);
		consumer_changed(c, 0);
	} else if (q->id.n > 0) {
		return ("423 Nats-Pin-Id mismatch");
	}
	return (NULL);
}
