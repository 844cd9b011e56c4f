#include "config.h"

#include <sys/param.h>

#include "common/base/checksum.h"
#include "common/subject/subject.h"
#include "natsd-js/serve/account.h"

#define ENDPOINT_STEPS 4u
#define SUBJECT_MAX (FRAME_SUBJECT_MAX - 64) /* leaves room for the rest of the frame */

/* Whether the front accepts a subscription to this subject, which a client may have chosen.  The
 * front would treat an invalid one as a fault of natsd-js, and have that process restarted. */
static bool
is_sendable(struct str subject)
{
	return (subject.n <= SUBJECT_MAX && subject_valid(subject) && subject_valid_sub(subject));
}

/* The lane that sends SUB and UNSUB.  In a cluster it is the memory lane, so that subscriptions
 * follow a change of leader even while the disk hangs. */
static struct lane *
lane_of(const struct endpoint_owner *o)
{
	const struct jetstream *js = o->account->js;

	return (o->lane != NULL && js->standalone ? o->lane : js->lanes[STORAGE_MEMORY]);
}

/*
 * Whether a SUB must go to the front at once, without waiting for a commit.  That is so while the
 * account or stream is being loaded, because the front needs the SUB before loading ends: it then
 * admits waiting clients and, after a restart of natsd-js, drops the subscriptions that were not
 * renewed.
 */
static bool
is_awaited(const struct endpoint_owner *o)
{
	return (o->account->loading != NULL || o->is_loading);
}

/* Sends a SUB to the front: at once while the account or stream is being loaded, else with the
 * commit.  If the account was just unloaded, the outbox may still hold an UNSUB, which would cancel
 * the SUB sent at once.  So if the outbox is not empty, the SUB is queued there too. */
static void
subscribe(const struct endpoint_owner *o, const struct frame_sub *sub)
{
	struct jetstream *js = o->account->js;

	if (is_awaited(o) && hub_front(js->hub, 0) != NULL) {
		hub_subscribe(js->hub, sub->account, sub->sid, sub->subject, sub->queue);
		if (o->account->loading == NULL || lane_backlog(lane_of(o)) == 0)
			return;
	}
	if (id_table_get(&js->endpoints, sub->sid) == NULL)
		lane_subscribe(lane_of(o), sub);
}

void
endpoint_open(struct endpoint **list, const struct endpoint_owner *owner, struct str subject)
{
	struct jetstream *js = owner->account->js;
	struct frame_sub sub = { .account = owner->account->id, .subject = subject,
		.queue = owner->queue };
	/* The outbox's random id (epoch) makes the subscription id unguessable, yet the same after
	 * natsd-js restarts. */
	uint64_t seed = js_memory_lane(js)->epoch ^ owner->id ^ (uint64_t)sub.account << 40;
	struct endpoint *e;
	char *text;

	if (!is_sendable(subject)) {
		log_warn("JetStream cannot subscribe to an invalid or overlong subject");
		return;
	}
	sub.sid = (XXH3_64bits_withSeed(subject.p, subject.n, seed) & ~FRAME_SID_DELIVERIES) |
	    JETSTREAM_SID | (owner->ops->takes_deliveries ? FRAME_SID_DELIVERIES : 0);
	e = must_alloc(sizeof(*e) + subject.n);
	text = (char *)(e + 1);
	*e = (struct endpoint){ .next = *list, .owner = *owner, .sid = sub.sid, .subject = str_place(&text, subject) };
	*list = e;
	TAILQ_INSERT_TAIL(&js->endpoint_list, e, link);
	steps_take(ENDPOINT_STEPS);
	if (js->announced)
		subscribe(owner, &sub);
	must(id_table_put(&js->endpoints, e->sid, e));
}

void
endpoints_close(struct endpoint **list)
{
	struct endpoint *e;

	while ((e = *list) != NULL) {
		struct frame_unsub unsub = { .account = e->owner.account->id, .sid = e->sid };
		struct jetstream *js = e->owner.account->js;

		if (id_table_get(&js->endpoints, e->sid) == e) {
			id_table_remove(&js->endpoints, e->sid);
			if (js->announced)
				lane_unsubscribe(lane_of(&e->owner), &unsub);
		}
		if (js->next_endpoint == e)
			js->next_endpoint = TAILQ_NEXT(e, link);
		TAILQ_REMOVE(&js->endpoint_list, e, link);
		*list = e->next;
		free(e);
	}
}

/* Unsubscribes the endpoints, but keeps serving them.  Returns the serial number of the last UNSUB,
 * or 0 if none was sent.  It is based on monotonic time, so it keeps rising across restarts. */
uint64_t
endpoints_withdraw(const struct endpoint *list)
{
	struct jetstream *js = list == NULL ? NULL : list->owner.account->js;

	if (js == NULL || !js->announced || !js->front_withdraws)
		return (0);
	for (const struct endpoint *e = list; e != NULL; e = e->next) {
		js->withdrawal = MAX(js->withdrawal + 1, (uint64_t)js->now);
		lane_unsubscribe(lane_of(&e->owner),
		    &(struct frame_unsub){ .account = e->owner.account->id, .sid = e->sid, .tail.serial = js->withdrawal });
	}
	return (js->withdrawal);
}

bool
withdrawal_is_pending(const struct jetstream *js, uint64_t number)
{
	return (number > js->withdrawal_confirmed);
}

void
endpoints_renew(const struct endpoint *list)
{
	for (const struct endpoint *e = list; e != NULL && e->owner.account->js->announced; e = e->next)
		lane_subscribe(lane_of(&e->owner),
		    &(struct frame_sub){ .account = e->owner.account->id, .sid = e->sid, .subject = e->subject, .queue = e->owner.queue });
}

/* Asks the front to report interest in the subject.  Clients see nothing of that, so it does not
 * wait for a commit. */
static void
watch_send(struct jetstream *js, struct watch *w)
{
	struct frame_watch f = { .account = w->account, .id = w->id, .subject = w->subject,
		.queue = w->queue,
		.flags = (w->matching ? FRAME_WATCH_MATCHING : 0) | (w->doubts ? FRAME_WATCH_DOUBTS : 0) };
	struct hub_link *link = hub_front(js->hub, 0);

	w->change = 0; /* each front numbers its reports anew */
	w->is_lost = !subject_valid_publish(w->subject) || (link != NULL && hub_watch(link, &f) != 0);
}

void
watch_begin(struct js_account *a, struct watch *w, struct str subject, struct str queue)
{
	struct jetstream *js = a->js;

	watch_end(js, w);
	pthread_mutex_lock(&js->watch_lock);
	/* The id includes the number of this process, since the inbox may still hold reports for
	 * the watches of an earlier one. */
	w->id = ((uint64_t)hub_life(js->hub) << 44) + ++js->watch_count;
	w->account = a->id;
	w->subject = subject;
	w->queue = queue;
	must(id_table_put(&js->watches, w->id, w));
	LIST_INSERT_HEAD(&js->watch_list, w, link);
	if (js->announced)
		watch_send(js, w);
	pthread_mutex_unlock(&js->watch_lock);
}

void
watch_end(struct jetstream *js, struct watch *w)
{
	struct hub_link *link;

	if (w->id == 0)
		return;
	pthread_mutex_lock(&js->watch_lock);
	id_table_remove(&js->watches, w->id);
	if (js->next_watch == w)
		js->next_watch = LIST_NEXT(w, link);
	LIST_REMOVE(w, link);
	if (js->announced && (link = hub_front(js->hub, 0)) != NULL)
		hub_unwatch(link, w->account, w->id);
	pthread_mutex_unlock(&js->watch_lock);
	w->id = 0;
}

bool
watch_awaits_report(const struct watch *w)
{
	return (w->id != 0 && w->change == 0 && !w->is_lost);
}

void
watch_report(struct jetstream *js, const struct frame_heard *f)
{
	struct watch *w = id_table_get(&js->watches, f->id);

	if (f->id == FRAME_HEARD_WITHDRAWN)
		js->withdrawal_confirmed = MAX(js->withdrawal_confirmed, f->change);
	if (w == NULL || f->change <= w->change)
		return;
	w->change = f->change;
	w->changed(w, f->heard != 0);
}

/*
 * Starts a pass, over several turns, that sends all subscriptions (endpoints) and interest watches
 * to a new front.  An endpoint opened meanwhile may not be sent at once, so it is added at the tail
 * of its list, where the pass will reach it.  A new watch is always sent at once, so it is added at
 * the head, which the pass has left behind.
 */
void
endpoints_begin_announcing(struct jetstream *js)
{
	js->next_endpoint = TAILQ_FIRST(&js->endpoint_list);
	js->next_watch = LIST_FIRST(&js->watch_list);
}

enum result
endpoints_announce(struct jetstream *js)
{
	const struct endpoint *e;

	for (; (e = js->next_endpoint) != NULL && !steps_spent(); js->next_endpoint = TAILQ_NEXT(e, link)) {
		steps_take(ENDPOINT_STEPS);
		if (id_table_get(&js->endpoints, e->sid) == e)
			hub_subscribe(js->hub, e->owner.account->id, e->sid, e->subject, e->owner.queue);
	}
	for (; js->next_watch != NULL && !steps_spent(); js->next_watch = LIST_NEXT(js->next_watch, link)) {
		steps_take(ENDPOINT_STEPS);
		watch_send(js, js->next_watch);
	}
	return (js->next_endpoint == NULL && js->next_watch == NULL ? RESULT_OK : RESULT_AGAIN);
}
