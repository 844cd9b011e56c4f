/*
 * The role's share of a monitoring page.  A long report is written in slices and sent in pieces, which also
 * tell the front that it is in work.  The front asks one question at a time, so a new one ends the last.
 */
#include "config.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/log.h"
#include "common/base/steps.h"
#include "common/hub/hub_priv.h"

#define NOTICE_MS 250 /* between two signs that the report is in work */
#define PIECE_BYTES 8192u /* fits into a record of the smallest ring */

struct hub_query {
	struct hub_link *link;
	uint64_t token;
	struct frame_query query; /* its names stand in: */
	char names[3][QUERY_NAME_MAX];
	struct mono notice_at, until;
	bool begun;
	size_t sent;	 /* of the report */
	struct buf text; /* what follows that */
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
		durations_write(&q->json, "turns", "cpu_ns", &h->turns.cpu);
	h->role->status(h->ctx, &q->json);
	(void)hub_query_turn(h);
}

/* Sends what is written, at least one piece.  -1: the report is too large. */
static int
send_text(struct hub_query *q, bool last)
{
	struct frame_status piece = { .token = q->token };
	struct str rest = buf_str(&q->text);

	if (q->sent + rest.n > MIN(FRAME_STATUS_MAX, ring_size(ring_out_ring(q->link->out))))
		return (-1);
	steps_take_bytes(rest.n);
	for (;; rest = (struct str){ rest.p + piece.json.n, rest.n - piece.json.n }) {
		piece.offset = (uint32_t)q->sent;
		piece.json = (struct str){ rest.p, MIN(rest.n, PIECE_BYTES) };
		piece.more = !last || rest.n > piece.json.n;
		if (frame_send_status(q->link->out, &piece, NULL) != 0)
			return (-1);
		q->sent += piece.json.n;
		if (rest.n == piece.json.n)
			break;
	}
	q->text.len = 0;
	return (0);
}

/* One slice of the report.  RESULT_ERROR: it is too large. */
static enum result
advance(struct hub *h, struct hub_query *q, struct mono now)
{
	enum result result = h->role->report == NULL ? RESULT_OK : h->role->report(h->ctx, &q->query, &q->json, !q->begun);

	if (!is_unfinished(result)) {
		json_object_end(&q->json);
		return (json_end(&q->json) != 0 ? RESULT_ERROR : result_of(send_text(q, true)));
	}
	q->begun = true;
	if (q->text.len < PIECE_BYTES && mono_before(now, q->notice_at))
		return (result);
	q->notice_at = mono_add_ms(now, NOTICE_MS);
	return (send_text(q, false) != 0 ? RESULT_ERROR : result);
}

int
hub_query_turn(struct hub *h)
{
	struct hub_query *q = h->query;
	struct mono now;
	enum result result;

	if (q == NULL)
		return (-1);
	now = mono_now();
	result = q->link->peer_gone || !mono_before(now, q->until) ? RESULT_OK : advance(h, q, now);
	if (result == RESULT_ERROR)
		(void)frame_send_status(q->link->out,
		    &(struct frame_status){ .token = q->token, .json = STR(FRAME_STATUS_TOO_LARGE) }, NULL);
	if (is_unfinished(result)) /* The event that ends a wait causes a turn. */
		return (result == RESULT_AGAIN ? 0 : NOTICE_MS);
	hub_query_end(h, NULL);
	return (-1);
}
