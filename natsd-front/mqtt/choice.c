#include "config.h"

#include "natsd-front/mqtt/choice.h"

#include "natsd-front/auth/link_filter.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/core/share.h"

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

		if (!str_eq(mqtt_share_group(r->queues[i].name), mqtt_share_group(r->queues[first].name)))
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
mqtt_choose_shares(struct mqtt_tenant *t, struct str subject, struct buf *headers)
{
	struct str presence = mqtt_share_presence(t, subject);
	struct account *a = t->account;
	struct worker *w = mqtt_worker(t->broker);
	const struct trie_result *r;

	if (presence.p == NULL || (r = trie_cache_match(w->cache, a->id, a->trie, presence)) == NULL)
		return (-1);
	for (uint32_t i = 0; i < r->nqueues; i++) {
		struct str chosen = str_starts(r->queues[i].name, STR(MQTT_SHARE_NAME "_")) ?
		    choose_queue(w, r, i, subject) : STR_NONE;

		if (mqtt_is_header_value(chosen) && mqtt_header_add(headers, MQTT_SHARE_CHOICE, chosen) != 0)
			return (-1);
	}
	return (0);
}

/* This runs inside a delivery, whose match in the worker's cache has to stay. */
int
mqtt_list_queues(struct mqtt_tenant *t, struct str subject, struct str content, struct buf *names)
{
	struct trie_result r = { .subs = NULL };
	int rc = trie_match(t->account->trie, subject, &r);

	for (uint32_t i = 0; rc == 0 && i < r.nqueues; i++)
		if (distance_of(mqtt_worker(t->broker), &r, &r.queues[i], content) != DISTANCE_UNREACHABLE)
			rc = buf_addf(names, STR_FMT " ", STR_ARG(r.queues[i].name));
	trie_result_free(&r);
	return (rc);
}
