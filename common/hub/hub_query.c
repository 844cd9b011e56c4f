/*
 * The role's share of a monitoring page.  A long report is written in slices, and the front learns
 * meanwhile that it is in work.  The front asks one question at a time, so a new one ends the last.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/steps.h"
#include "common/hub/hub_priv.h"

#define NOTICE_MS 250 /* between two signs that the report is in work */

struct hub_query {
	struct hub_link *link;
	uint64_t token;
	struct frame_query query; /* its names stand in: */
	char names[3][QUERY_NAME_MAX];
	struct mono notice_at, until;
	bool begun;
	struct buf text;
	struct json_out json;
};

static void
write_links(struct json_out *j, const struct hub *h)
{
	const struct hub_link *l;

	json_key(j, "links");
	json_array_begin(j);
	TAILQ_FOREACH(l, &h->links, entry) {
		json_object_begin(j);
		json_kstr(j, "peer", str_of(role_name(l->peer)));
		json_ku64(j, "thread", l->thread);
		json_ku64(j, "peer_life", l->peer_life);
		json_ku64(j, "taken", l->taken);
		json_ku64(j, "answered", l->answered);
		json_ku64(j, "dropped", l->dropped);
		json_ku64(j, "open", l->in == NULL ? 0 : inbox_open(l->in));
		json_ku64(j, "listed_bytes", l->out == NULL ? 0 : ring_out_listed_bytes(l->out));
		json_object_end(j);
	}
	json_array_end(j);
}

static void
write_turns(struct json_out *j, const struct hub_turns *t)
{
	json_key(j, "turns");
	json_object_begin(j);
	json_ku64(j, "cpu_ns", (uint64_t)t->total_ns);
	json_ku64(j, "max_ns", (uint64_t)t->longest_ns);
	json_key(j, "counts");
	json_array_begin(j);
	for (unsigned i = 0; i <= TURN_BUCKETS; i++)
		json_u64(j, t->counts[i]);
	json_array_end(j);
	json_object_end(j);
}

static struct str
keep_name(char to[QUERY_NAME_MAX], struct str name)
{
	struct str kept = { to, name.n < QUERY_NAME_MAX ? name.n : QUERY_NAME_MAX };

	if (kept.n > 0)
		memcpy(to, name.p, kept.n);
	return (kept);
}

void
hub_query_end(struct hub *h, const struct hub_link *of)
{
	if (h->query == NULL || (of != NULL && h->query->link != of))
		return;
	buf_free(&h->query->text);
	free(h->query);
	h->query = NULL;
}

void
hub_query_begin(struct hub *h, struct hub_link *l, const struct frame_status_ask *ask)
{
	struct mono now = mono_now();
	struct hub_query *q;

	if (l->peer_gone || (ask->until_ns != 0 && (uint64_t)now.ns > ask->until_ns))
		return; /* nobody waits for it any more */
	hub_query_end(h, NULL);
	if ((q = h->query = malloc(sizeof(*q))) == NULL)
		return;
	*q = (struct hub_query){ .link = l, .token = ask->token, .query = ask->query, .notice_at = now,
		.until = mono_add_ms(now, FRAME_STATUS_WORK_MS), .text = BUF_INIT(FRAME_STATUS_MAX) };
	q->query.account = keep_name(q->names[0], ask->query.account);
	q->query.stream = keep_name(q->names[1], ask->query.stream);
	q->query.consumer = keep_name(q->names[2], ask->query.consumer);
	json_begin(&q->json, &q->text, 0);
	json_object_begin(&q->json);
	json_ku64(&q->json, "life", hub_life(h));
	json_ku64(&q->json, "useful", h->useful);
	write_links(&q->json, h);
	json_ku64(&q->json, "spilled_bytes", hub_spilled_bytes(h));
	if (h->role->slice_steps != NULL)
		write_turns(&q->json, &h->turns);
	h->role->status(h->ctx, &q->json);
	(void)hub_query_turn(h);
}

static void
send_report(struct hub_query *q)
{
	struct frame_status answer = { .token = q->token };

	json_object_end(&q->json);
	answer.json = buf_str(&q->text);
	steps_take_bytes(answer.json.n);
	if (json_end(&q->json) != 0 || frame_send_status(q->link->out, &answer, NULL) != 0) {
		answer.json = STR(FRAME_STATUS_TOO_LARGE);
		(void)frame_send_status(q->link->out, &answer, NULL);
	}
}

bool
hub_query_turn(struct hub *h)
{
	struct hub_query *q = h->query;
	struct mono now;

	if (q == NULL)
		return (false);
	now = mono_now();
	if (q->link->peer_gone || !mono_before(now, q->until)) {
		hub_query_end(h, NULL);
	} else if (h->role->report == NULL || h->role->report(h->ctx, &q->query, &q->json, !q->begun)) {
		send_report(q);
		hub_query_end(h, NULL);
	} else {
		q->begun = true;
		if (!mono_before(now, q->notice_at)) {
			q->notice_at = mono_add_ms(now, NOTICE_MS);
			(void)frame_send_status(q->link->out, &(struct frame_status){ .token = q->token }, NULL);
		}
	}
	return (h->query != NULL);
}
