#include "config.h"

#include "natsd-front/mqtt/share.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/text/header.h"
#include "natsd-front/auth/link_filter.h"
#include "natsd-front/mqtt/flight.h"
#include "natsd-front/mqtt/headers.h"

#define PRESENCE STR("$MQTT.share.")
#define CHOICE STR("Nmqtt-Share")
#define MEMBER_MAX (MQTT_SESSIONS_PREFIX_MAX + MQTT_NAME_MAX + NAME_HASH_CHARS + 1)

static const char *
member_subject(const struct mqtt_tenant *t, const char *consumer, const char *member,
    char out[MEMBER_MAX])
{
	size_t n = mqtt_sessions_prefix(t, out).n;

	(void)snprintf(out + n, MEMBER_MAX - n, "%s.%s", consumer, member);
	return (out);
}

static size_t *
members_of(const struct mqtt_tenant *t, const char *consumer)
{
	return (id_table_get(&t->shares, mqtt_hash_key(str_of(consumer))));
}

int
mqtt_share_join(const struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	size_t *members = members_of(s->tenant, p->consumer.name);

	if (members == NULL) {
		members = calloc(1, sizeof(*members));
		if (members == NULL || id_table_put(&s->tenant->shares,
		    mqtt_hash_key(str_of(p->consumer.name)), members) != 0) {
			free(members);
			return (-1);
		}
	}
	++*members;
	s->shared++;
	return (0);
}

void
mqtt_share_announce(const struct mqtt_part *p, const struct mqtt_call *call)
{
	const struct mqtt_session *s = p->filter->session;
	char subject[MEMBER_MAX];

	if (mqtt_has_peers(s->tenant))
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject =
		    str_of(member_subject(s->tenant, p->consumer.name, s->hash, subject)) }, call);
}

/* ---- leaving, from the last step to the first; the context is the consumer's configuration ---- */

static const char *
consumer_of(const struct mqtt_call *call)
{
	return (mqtt_json_text(call->context, "durable_name").p);
}

static void
find_member(const struct mqtt_call *call,
    void (*done)(const struct mqtt_call *, const struct mqtt_reply *))
{
	char filter[MEMBER_MAX];

	mqtt_get_next(call->tenant, MQTT_SESSIONS,
	    member_subject(call->tenant, consumer_of(call), "*", filter), 1,
	    &(struct mqtt_call){ .done = done, .session = call->session, .context = call->context });
}

/* A member may have joined on another server just before the deletion. */
static void
on_second_search(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error == NULL)
		mqtt_consumer_create(call->tenant, MQTT_MESSAGES, json_incref(call->context), NULL);
}

static void
on_deleted(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	find_member(call, on_second_search);
}

static void
on_first_search(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->code == MQTT_JS_NO_MESSAGE && members_of(call->tenant, consumer_of(call)) == NULL)
		mqtt_consumer_delete(call->tenant, MQTT_MESSAGES, consumer_of(call),
		    &(struct mqtt_call){ .done = on_deleted, .session = call->session,
		    .context = call->context });
}

static void
on_withdrawn(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error == NULL && call->context != NULL)
		find_member(call, on_first_search);
}

static void
withdraw(const struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	json_t *config = mqtt_part_config(p);
	char subject[MEMBER_MAX];

	mqtt_purge(s->tenant, MQTT_SESSIONS,
	    json_string(member_subject(s->tenant, p->consumer.name, s->hash, subject)),
	    &(struct mqtt_call){ .done = on_withdrawn, .session = s, .context = config });
	json_decref(config);
}

bool
mqtt_share_leave(const struct mqtt_part *p, bool erase)
{
	struct mqtt_session *s = p->filter->session;
	size_t *members = members_of(s->tenant, p->consumer.name);

	if (erase && mqtt_has_peers(s->tenant))
		withdraw(p);
	s->shared--;
	if (--*members > 0)
		return (true);
	id_table_remove(&s->tenant->shares, mqtt_hash_key(str_of(p->consumer.name)));
	free(members);
	return (mqtt_has_peers(s->tenant));
}

/* ---- one domain for each message ---- */

/* In the broker's scratch for packets.  STR_NONE: no memory. */
static struct str
presence_subject(struct mqtt_tenant *t, struct str subject)
{
	struct buf *text = &t->broker->packet;
	char *room = (char *)buf_room(text, PRESENCE.n + subject.n);

	if (room == NULL)
		return (STR_NONE);
	memcpy(mempcpy(room, PRESENCE.p, PRESENCE.n), subject.p, subject.n);
	return ((struct str){ room, PRESENCE.n + subject.n });
}

static void
ignore(void *part, const struct msg *m)
{
	(void)part;
	(void)m;
}

int
mqtt_share_appear(struct mqtt_part *p)
{
	struct mqtt_tenant *t = p->filter->session->tenant;
	char queue[MQTT_NAME_MAX + 1 + NAME_HASH_CHARS], domain[NAME_HASH_CHARS + 1];
	struct str subject;

	if (!mqtt_has_peers(t) || !mqtt_domain_is_certain(t))
		return (0);
	(void)name_hash(mqtt_sessions_domain(t), domain);
	(void)snprintf(queue, sizeof(queue), "%s@%s", p->consumer.name, domain);
	p->presence.take = ignore;
	subject = presence_subject(t, p->subject);
	return (subject.p == NULL ? -1 : mqtt_inbox_open(t, &p->presence, subject, str_of(queue)));
}

static struct str
group_of(struct str queue)
{
	return (str_cut(&queue, '@'));
}

enum distance { DISTANCE_NEAR, DISTANCE_FAR, DISTANCE_UNREACHABLE };

static enum distance
distance_of(struct worker *w, const struct trie_result *r, const struct trie_queue *q,
    struct str subject)
{
	enum distance distance = DISTANCE_UNREACHABLE;

	for (uint32_t i = 0; i < q->n; i++) {
		const struct sub *s = (const struct sub *)r->subs[q->first + i];

		if (s->kind != SUB_REMOTE || s->source == INTEREST_ROUTE)
			return (DISTANCE_NEAR);
		if (!sub_is_of_leaf(s) || link_filter_passes(s->filter, w->permits, subject, STR_NONE))
			distance = DISTANCE_FAR;
	}
	return (distance);
}

/* Among the queues of one group, as for QoS 0: that of this cluster, or else any.  Empty: none is
 * reachable, or an earlier queue than `first` has had the choice. */
static struct str
choose_queue(struct worker *w, const struct trie_result *r, uint32_t first, struct str subject)
{
	struct str chosen = STR_NONE;
	uint32_t far = 0;

	for (uint32_t i = 0; i < r->nqueues; i++) {
		enum distance distance;

		if (!str_eq(group_of(r->queues[i].name), group_of(r->queues[first].name)))
			continue;
		if (i < first)
			return (STR_NONE);
		if ((distance = distance_of(w, r, &r->queues[i], subject)) == DISTANCE_NEAR)
			return (r->queues[i].name);
		if (distance == DISTANCE_FAR && worker_random(w, ++far) == 0)
			chosen = r->queues[i].name;
	}
	return (chosen);
}

int
mqtt_share_choose(struct mqtt_tenant *t, struct str subject, struct buf *headers)
{
	struct str presence = presence_subject(t, subject);
	struct account *a = t->agent.account;
	struct worker *w = t->agent.worker;
	const struct trie_result *r;

	if (presence.p == NULL || (r = trie_cache_match(w->cache, a->id, a->trie, presence)) == NULL)
		return (-1);
	for (uint32_t i = 0; i < r->nqueues; i++) {
		struct str chosen = str_starts(r->queues[i].name, STR(MQTT_SHARE_NAME "_")) ?
		    choose_queue(w, r, i, subject) : STR_NONE;

		if (mqtt_is_header_value(chosen) && mqtt_header_add(headers, CHOICE, chosen) != 0)
			return (-1);
	}
	return (0);
}

bool
mqtt_share_is_elsewhere(const struct mqtt_part *p, struct str headers)
{
	struct str name, value;

	for (size_t at = 0; p->presence.sub != NULL && header_next(headers, &at, &name, &value);)
		if (str_eq(name, CHOICE) && str_eq(group_of(value), str_of(p->consumer.name)))
			return (!str_eq(value, sub_queue(p->presence.sub)));
	return (false);
}

/* ---- one member for each message ---- */

static int64_t
renewal_ns(const struct mqtt_part *p)
{
	return (p->consumer.ack_wait_ns / 3);
}

/* The backlog shares the timer, and needs it once a second. */
void
mqtt_share_await_renewal(const struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_broker *b = s->tenant->broker;

	if (!wheel_is_set(&s->timer))
		wheel_set(b->timers, &s->timer,
		    mono_add_ns(b->worker->now, renewal_ns(p) < NS_PER_S ? renewal_ns(p) : NS_PER_S));
}

static void
renew_in(struct mqtt_session *s, const struct mqtt_flights *queue)
{
	struct mono now = s->tenant->agent.worker->now;
	struct mqtt_flight *f;

	TAILQ_FOREACH(f, queue, link) {
		if (f->part == NULL || f->ack_subject == NULL || !f->part->filter->shared)
			continue;
		if (mono_diff_ns(now, f->renewed) >= renewal_ns(f->part)) {
			mqtt_send(s->tenant, &(struct mqtt_request){ .subject = str_of(f->ack_subject),
			    .payload = STR("+WPI") }, NULL);
			f->renewed = now;
		}
		mqtt_share_await_renewal(f->part);
	}
}

void
mqtt_share_renew(struct mqtt_session *s)
{
	if (s->shared == 0)
		return;
	renew_in(s, &s->sent);
	renew_in(s, &s->waiting);
	renew_in(s, &s->held);
}
