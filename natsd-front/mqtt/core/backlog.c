#include "config.h"

#include "natsd-front/mqtt/core/backlog.h"

#include <xxhash.h>

#define SAVE_MS 1000 /* between saves while the backlog shrinks */

/* ---- ranges ---- */

void
mqtt_backlog_add(struct mqtt_part *p, uint64_t next, uint64_t last)
{
	struct mqtt_backlog *b = &p->backlog;

	if (b->next == 0) {
		TAILQ_INSERT_TAIL(&p->filter->session->backlogs, p, backlog.link);
		b->next = next;
		b->last = last;
	}
	if (next < b->next)
		b->next = next;
	if (last == 0 || (b->last != 0 && last > b->last))
		b->last = last;
	p->filter->session->backlog_changed = true;
}

void
mqtt_backlog_drop(struct mqtt_part *p)
{
	if (p->backlog.next == 0)
		return;
	TAILQ_REMOVE(&p->filter->session->backlogs, p, backlog.link);
	p->backlog.next = p->backlog.last = 0;
	p->filter->session->backlog_changed = true;
}

/* ---- live messages ---- */

/* With the publisher's QoS.  Images hold these numbers. */
static uint64_t
fingerprint(const struct mqtt_part *p, const struct mqtt_message *m)
{
	uint64_t seed = XXH3_64bits_withSeed(p->key, strlen(p->key), MQTT_QOS(m->flags));

	return (XXH3_64bits_withSeed(m->payload.p, m->payload.n, XXH3_64bits_withSeed(m->subject.p, m->subject.n, seed)));
}

void
mqtt_backlog_note_live(const struct mqtt_part *p, const struct mqtt_message *m)
{
	struct mqtt_session *s = p->filter->session;

	if ((m->flags & MQTT_RETAIN) != 0 && s->device != NULL && s->device->deferring)
		(void)mqtt_set_add(&s->live, fingerprint(p, m));
}

bool
mqtt_backlog_is_live(const struct mqtt_part *p, const struct mqtt_message *m)
{
	const struct id_table *live = &p->filter->session->live;

	return (live->count > 0 && id_table_get(live, fingerprint(p, m)) != NULL);
}

/* ---- in the record ---- */

/* Only what the record would hold. */
static bool
is_pending(const struct mqtt_session *s)
{
	const struct mqtt_part *p;

	TAILQ_FOREACH(p, &s->backlogs, backlog.link)
		if (MQTT_MAX_QOS(p->filter->options) > 0)
			return (true);
	return (s->retained_flights > 0);
}

bool
mqtt_backlog_is_unsaved(const struct mqtt_session *s)
{
	return (s->backlog_changed && s->expiry_s != 0 && (s->backlog_stored || is_pending(s)));
}

/* A stale backlog repeats messages, so its end is saved at once. */
void
mqtt_backlog_changed(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;

	s->backlog_changed = true;
	if (s->device != NULL && s->backlog_stored && (!is_pending(s) || !wheel_is_set(&s->timer)))
		wheel_set(b->timers, &s->timer, mono_add_ms(b->now, is_pending(s) ? SAVE_MS : 0));
}
