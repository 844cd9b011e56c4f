#include "config.h"

#include "natsd-front/mqtt/core/share.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/text/header.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/doubt.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define QUEUE_MAX (MQTT_NAME_MAX + 1 + NAME_HASH_CHARS)
#define MEMBER_MAX (MQTT_SESSIONS_PREFIX_MAX + MQTT_NAME_MAX + NAME_HASH_CHARS + 1)
/*
 * A shared subscription's consumer is deleted only once all stored sessions are loaded, since they
 * may be members.  The deletion waits for that in steps of 50 ms, at most this many.  Afterwards
 * the consumer is left to the hourly search for unused consumers.
 */
#define DOUBT_WAITS 1200u
/* The workers share a counter for each shared subscription.  Its low 32 bits count the members, and
 * the bits above count the open requests to delete its consumer. */
#define DELETION (INT64_C(1) << 32)

enum standing { GROUP_IN_USE, GROUP_IN_DOUBT, GROUP_EMPTY };

static const char *
member_subject(const struct mqtt_tenant *t, const char *consumer, const char *member,
    char out[MEMBER_MAX])
{
	size_t n = mqtt_sessions_prefix(t, out).n;

	(void)snprintf(out + n, MEMBER_MAX - n, "%s.%s", consumer, member);
	return (out);
}

static struct mqtt_members *
members_of(const struct mqtt_tenant *t, const char *consumer)
{
	return (id_table_get(&t->shares, mqtt_hash_key(str_of(consumer))));
}

const struct mqtt_members *
mqtt_share_members(const struct mqtt_part *p)
{
	return (members_of(p->filter->session->tenant, p->consumer.name));
}

static int64_t
tally(const struct mqtt_tenant *t, const char *consumer, int64_t delta)
{
	return (mqtt_tally(t, mqtt_hash_key(str_of(consumer)), delta));
}

/* The consumer's name, from the configuration in call->context. */
static const char *
consumer_of(const struct mqtt_call *call)
{
	return (mqtt_json_text(call->tenant, call->context->json, "durable_name").p);
}

/* ---- joining a shared subscription ---- */

static void
on_created_again(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL && r->code != MQTT_JS_CONSUMER_EXISTS)
		mqtt_session_fail(call->session, "restoring a consumer", r->error);
}

static void
on_waited(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	if (tally(call->tenant, consumer_of(call), 0) >= DELETION)
		mqtt_wait(call->tenant, &(struct mqtt_call){ .done = on_waited, .session = call->session,
		    .context = call->context, .brief = true });
	else if (members_of(call->tenant, consumer_of(call)) != NULL)
		mqtt_consumer_create(call->tenant, MQTT_MESSAGES, call->context->json.text,
		    &(struct mqtt_call){ .done = on_created_again, .session = call->session });
}

/* Creates the consumer again once a running deletion has ended.  Another worker's delete request
 * could otherwise reach JetStream after our request to create it. */
static void
recreate_after_deletion(const struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_context *config = mqtt_context_new(mqtt_config(s, p));

	if (config == NULL)
		mqtt_session_fail(s, "restoring a consumer", "out of memory");
	else
		mqtt_wait(s->tenant, &(struct mqtt_call){ .done = on_waited, .session = s, .context = config, .brief = true });
	mqtt_context_release(config);
}

/* Finds or makes this worker's list of the members of a shared subscription.  NULL: no memory. */
static struct mqtt_members *
make_members(struct mqtt_tenant *t, const char *consumer)
{
	struct mqtt_members *members = members_of(t, consumer);

	if (members != NULL || (members = calloc(1, sizeof(*members))) == NULL ||
	    id_table_put(&t->shares, mqtt_hash_key(str_of(consumer)), members) == 0)
		return (members);
	free(members);
	return (NULL);
}

int
mqtt_share_join(struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	int64_t sum = tally(s->tenant, p->consumer.name, 1);
	struct mqtt_members *members;

	if (sum < 0)
		return (-1);
	if ((members = make_members(s->tenant, p->consumer.name)) == NULL) {
		(void)tally(s->tenant, p->consumer.name, -1);
		return (-1);
	}
	LIST_INSERT_HEAD(members, p, member);
	s->shared++;
	if (sum >= DELETION)
		recreate_after_deletion(p);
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

/* ---- leaving a shared subscription; call->context is its consumer's configuration ---- */

static void
find_member(const struct mqtt_call *call,
    void (*done)(const struct mqtt_call *, const struct mqtt_reply *))
{
	char filter[MEMBER_MAX];

	mqtt_get_next(call->tenant, MQTT_SESSIONS,
	    member_subject(call->tenant, consumer_of(call), "*", filter), 1,
	    &(struct mqtt_call){ .done = done, .session = call->session, .context = call->context });
}

/* Handles the search for members that follows the deletion of a shared subscription's consumer.  If
 * one has joined on another server meanwhile, creates the consumer again. */
static void
on_second_search(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error == NULL)
		mqtt_consumer_create(call->tenant, MQTT_MESSAGES, call->context->json.text, NULL);
}

static void
on_deleted(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	find_member(call, on_second_search);
}

static void on_doubts_waited(const struct mqtt_call *, const struct mqtt_reply *);

/*
 * Schedules another check of whether a shared subscription has members, up to DOUBT_WAITS times,
 * since stored sessions that are not loaded yet may be members.  The timer belongs to no session,
 * because waiting for it could keep that session from being loaded.
 */
static void
recheck_group_later(struct mqtt_tenant *t, struct mqtt_context *config, uint64_t waits)
{
	if (config != NULL && waits < DOUBT_WAITS)
		mqtt_wait(t, &(struct mqtt_call){ .done = on_doubts_waited, .context = config,
		    .tag = waits, .brief = true, .background = true });
}

/*
 * Adds delta to a shared subscription's count of members, and tells whether any is left.  Only
 * sessions in memory are counted, so a count of 0 gives GROUP_IN_DOUBT while some stored sessions
 * may not be loaded.  Other workers load and drop sessions concurrently, so mqtt_has_doubts() is
 * asked both before and after the count is read.
 */
static enum standing
count_members(const struct mqtt_tenant *t, const char *consumer, int64_t delta)
{
	bool had_doubts = mqtt_has_doubts(t);

	if (tally(t, consumer, delta) % DELETION != 0)
		return (GROUP_IN_USE);
	return (had_doubts || mqtt_has_doubts(t) ? GROUP_IN_DOUBT : GROUP_EMPTY);
}

/*
 * Deletes a shared subscription's consumer if the reply shows that no server has registered a
 * member in JetStream.  This server's own count of members must be 0 too, since a member that
 * joined before the server had links was not registered.
 */
static void
on_first_search(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	enum standing standing = count_members(call->tenant, consumer_of(call), 0);

	if (r->code == MQTT_JS_NO_MESSAGE && standing == GROUP_IN_DOUBT)
		recheck_group_later(call->tenant, call->context, 0);
	else if (r->code == MQTT_JS_NO_MESSAGE && standing == GROUP_EMPTY)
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
	struct mqtt_context *config = mqtt_context_new(mqtt_config(s, p));
	char subject[MEMBER_MAX];

	mqtt_purge(s->tenant, MQTT_SESSIONS, str_of(member_subject(s->tenant, p->consumer.name, s->hash, subject)),
	    &(struct mqtt_call){ .done = on_withdrawn, .session = s, .context = config });
	mqtt_context_release(config);
}

static void
on_deletion_over(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	(void)mqtt_tally(call->tenant, call->tag, -DELETION);
}

/*
 * On a server without links: adds delta to a shared subscription's count of members, and deletes
 * its consumer if none is left.  DELETION is added to the count in the same step; a member that
 * joins during the deletion sees it, and creates the consumer again.
 */
static enum standing
delete_if_empty(struct mqtt_tenant *t, struct mqtt_session *s, const char *consumer, int64_t delta)
{
	enum standing standing = count_members(t, consumer, DELETION + delta);
	size_t calls = t->broker->calls.count;

	if (standing == GROUP_EMPTY)
		mqtt_consumer_delete(t, MQTT_MESSAGES, consumer, &(struct mqtt_call){
		    .done = on_deletion_over, .session = s, .tag = mqtt_hash_key(str_of(consumer)) });
	if (t->broker->calls.count == calls)
		(void)tally(t, consumer, -DELETION);
	return (standing);
}

/*
 * After a wait for stored sessions to load, checks again whether a shared subscription is empty and
 * its consumer can be deleted.  delete_if_empty() needs the member counter to exist, but a counter
 * at 0 is freed.  So 1 is added first, which allocates it, and delete_if_empty() subtracts that
 * again.
 */
static void
on_doubts_waited(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_tenant *t = call->tenant;
	const char *consumer = consumer_of(call);
	enum standing standing = count_members(t, consumer, 0);

	(void)r;
	if (t->broker->stopping || t->broker->retiring)
		return;
	if (standing == GROUP_EMPTY && mqtt_has_peers(t))
		find_member(call, on_first_search);
	else if (standing == GROUP_EMPTY && tally(t, consumer, 1) > 0)
		standing = delete_if_empty(t, NULL, consumer, -1);
	if (standing == GROUP_IN_DOUBT)
		recheck_group_later(t, call->context, call->tag + 1);
}

/* Removes a session permanently from a shared subscription, on a server without links.  True: it
 * was the last member, and the subscription's JetStream consumer is being deleted. */
static bool
leave_for_good(const struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	enum standing standing = delete_if_empty(s->tenant, s, p->consumer.name, -1);

	if (standing == GROUP_IN_DOUBT) {
		struct mqtt_context *config = mqtt_context_new(mqtt_config(s, p));

		recheck_group_later(s->tenant, config, 0);
		mqtt_context_release(config);
	}
	return (standing == GROUP_EMPTY);
}

bool
mqtt_share_leave(struct mqtt_part *p, bool erase)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_members *members = members_of(s->tenant, p->consumer.name);

	s->shared--;
	LIST_REMOVE(p, member);
	if (LIST_EMPTY(members)) {
		id_table_remove(&s->tenant->shares, mqtt_hash_key(str_of(p->consumer.name)));
		free(members);
	}
	if (erase && !mqtt_has_peers(s->tenant))
		return (!leave_for_good(p));
	(void)tally(s->tenant, p->consumer.name, -1);
	if (erase)
		withdraw(p);
	return (true);
}

/* ---- choosing the one JetStream domain that delivers a message to a group ---- */

struct str
mqtt_share_presence(struct mqtt_tenant *t, struct str subject)
{
	struct buf *text = &t->broker->packet;
	char *room = (char *)buf_room(text, MQTT_SHARE_PRESENCE.n + subject.n);

	if (room == NULL)
		return (STR_NONE);
	memcpy(mempcpy(room, MQTT_SHARE_PRESENCE.p, MQTT_SHARE_PRESENCE.n), subject.p, subject.n);
	return ((struct str){ room, MQTT_SHARE_PRESENCE.n + subject.n });
}

static void
ignore(void *part, const struct msg *m)
{
	(void)part;
	(void)m;
}

static struct str
queue_of(const struct mqtt_part *p, char out[QUEUE_MAX])
{
	char domain[NAME_HASH_CHARS + 1];

	(void)name_hash(mqtt_sessions_domain(p->filter->session->tenant), domain);
	(void)snprintf(out, QUEUE_MAX, "%s@%s", p->consumer.name, domain);
	return (str_of(out));
}

int
mqtt_share_open_presence(struct mqtt_part *p)
{
	struct mqtt_tenant *t = p->filter->session->tenant;
	char queue[QUEUE_MAX];
	struct str subject;

	p->announced = mqtt_has_peers(t);
	if (!mqtt_has_peers(t) || !mqtt_domain_is_certain(t))
		return (0);
	p->presence.take = ignore;
	subject = mqtt_share_presence(t, p->subject);
	return (subject.p == NULL ? -1 : mqtt_inbox_open(t, &p->presence, subject, queue_of(p, queue)));
}

struct str
mqtt_share_group(struct str queue)
{
	return (str_cut(&queue, '@'));
}

enum mqtt_choice
mqtt_share_choice(const struct mqtt_part *p, struct str headers)
{
	struct str name, value;
	char queue[QUEUE_MAX];

	for (size_t at = 0; p->presence.sub != NULL && header_next(headers, &at, &name, &value);)
		if (str_eq(name, MQTT_SHARE_CHOICE) &&
		    str_eq(mqtt_share_group(value), str_of(p->consumer.name)))
			return (str_eq(value, queue_of(p, queue)) ? MQTT_CHOSEN_HERE : MQTT_CHOSEN_ELSEWHERE);
	return (MQTT_NOT_CHOSEN);
}

/* ---- keeping JetStream from redelivering a message to another member ---- */

static int64_t
renewal_ns(const struct mqtt_part *p)
{
	return (p->consumer.ack_wait_ns / 3);
}

/*
 * Sets the session's timer, which tells JetStream that a shared subscription's deliveries are still
 * in progress.  The delay is at most a second, since that timer also triggers saving the session's
 * progress through its retained messages.
 */
void
mqtt_share_await_renewal(const struct mqtt_part *p)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_broker *b = s->tenant->broker;

	if (!wheel_is_set(&s->timer))
		wheel_set(b->timers, &s->timer,
		    mono_add_ns(b->now, renewal_ns(p) < NS_PER_S ? renewal_ns(p) : NS_PER_S));
}

static void
renew_in(struct mqtt_session *s, const struct mqtt_flights *queue)
{
	struct mono now = s->tenant->broker->now;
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
