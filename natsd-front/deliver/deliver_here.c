/* Writing a message to a subscription of this worker. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-front/deliver/fan.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/deliver/trail.h"

bool
delivery_share(struct delivery *d)
{
	const struct msg *m = d->msg;

	if (d->blob != NULL)
		return (true);
	/* A receiver keeps the whole blob; conn_refer() counts on this ratio. */
	if (m->blob != NULL && m->blob->size / (BLOB_LARGE / MSG_SHARE_MIN) <= m->body.n) {
		d->blob = blob_share(m->blob);
		d->blob_at = (size_t)((const uint8_t *)m->body.p - m->blob->data);
		return (true);
	}
	d->blob = blob_new(d->w->mem.blobs, m->body.n + 2);
	if (d->blob == NULL)
		return (false);
	memcpy(d->blob->data, m->body.p, m->body.n + 2);
	d->blob_at = 0;
	return (true);
}

void
delivery_lost(struct worker *w, struct conn *publisher)
{
	w->stats.dropped++;
	if (publisher != NULL)
		conn_no_memory(publisher, REASON_WRITE_ERROR, "a message of it");
}

void
delivery_end(struct delivery *d)
{
	struct buf *chosen = &d->w->fan->chosen;

	if (chosen->len > d->chosen_from && d->via == NULL) {
		d->joint = NULL;
		deliver_to_links(d, d->chosen_from);
		chosen->len = d->chosen_from;
	}
	if (d->blob != NULL)
		blob_drop(d->w->mem.blobs, d->blob);
}

static void
count_out(struct delivery *d, struct conn *c, struct sub *sub, size_t bytes)
{
	struct worker *w = d->w;

	c->out_msgs++;
	c->out_bytes += bytes;
	c->last_wall_ns = w->wall_ns;
	w->stats.out_msgs++;
	w->stats.out_bytes += bytes;
	if (++sub->delivered == sub_max(sub))
		c->kind->drop_sub(c, sub);
}

/* The limit of UNSUB with a number: the subscription goes when it is passed. */
static bool
is_at_limit(const struct delivery *d, struct sub *sub)
{
	uint64_t max = sub_max(sub);

	if (max == 0)
		return (false);
	return (sub->delivered >= max || (!d->claimed && !sub_claim(sub)));
}

/* Hardly any message is traced.  A link notes its own copies. */
static void
note_trace(const struct delivery *d, const struct conn *c, const struct sub *sub, const char *why)
{
	if (d->msg->trace != NULL && (c->link == NULL || why != NULL))
		msg_trace_egress(d->msg->trace, c, sub, why);
}

/* Permissions of its connection keep this message from it (client.md 11.4). */
static inline bool
is_denied(const struct delivery *d, const struct conn *c, const struct sub *sub)
{
	return (c->permit != NULL && grants_filters(c->grants) &&
	    !permit_cache_deliver(d->w->permits, c->permit, d->msg->subject, sub_queue(sub)));
}

void
delivery_grant_reply(struct conn *c, struct str reply)
{
	if (grants_delivered(&c->grants, c->permit, c->worker->permits, reply, c->worker->now) != 0)
		conn_log(c, LOG_LVL_WARN, "No memory for a reply that may be answered");
}

/* Counts the discard.  A consumer's delivery is barred by where it goes, not by what it shows. */
static bool
is_forbidden(struct delivery *d, const struct conn *c, const struct sub *sub)
{
	if (is_denied(d, c, sub))
		discard(d->w, DISCARD_SUBSCRIBER_DENIED, d->account, d->msg->subject);
	else if (conn_is_barred(c, msg_to(d->msg)))
		discard(d->w, DISCARD_MQTT_ISOLATION, d->account, msg_to(d->msg));
	else
		return (false);
	d->denied = true;
	return (true);
}

void
delivery_untaken(const struct delivery *d)
{
	if (d->denied && is_from_own_consumer(d->msg))
		d->w->hooks->delivery_denied(d->w, d->account, d->msg->reply);
}

/* A job may have returned from another server. */
static bool
is_publisher(const struct delivery *d, const struct conn *c)
{
	const struct msg_origin *from = d->msg->origin;

	return (c == d->publisher || (from != NULL && from->no_echo != 0 && from->no_echo == trail_no_echo(c)));
}

/* Why it does not take the message, in the words of a trace; NULL: it may. */
static const char *
refusal(struct delivery *d, const struct conn *c, const struct sub *sub)
{
	if ((c->flags & CONN_ECHO) == 0 && is_publisher(d, c))
		return ("Not delivered because of no echo");
	if (is_forbidden(d, c, sub))
		return ("Not delivered because subscription denies this subject");
	if (c->state == CONN_CLOSING)
		return ("Not delivered because client is closed");
	return (NULL);
}

/* A traced message is noted and, when it is only a trace, goes no further. */
static bool
end_of_trace(struct delivery *d, struct conn *c, struct sub *sub)
{
	if (d->msg->trace == NULL || !msg_trace_only(d->msg->trace) || c->link != NULL)
		return (false);
	note_trace(d, c, sub, NULL);
	if (d->claimed)
		sub_unclaim(sub);
	return (true);
}

/* Out of line, so that a delivery that is taken saves no registers for it. */
static bool __attribute__((cold, noinline))
refuse(struct delivery *d, struct conn *c, struct sub *sub, const char *why)
{
	note_trace(d, c, sub, why);
	/* What its publisher's worker claimed, and it does not take, is given back. */
	if (d->claimed)
		sub_unclaim(sub);
	return (false);
}

bool
deliver_here(struct delivery *d, struct sub *sub)
{
	struct conn *c = sub->conn;
	const char *why = refusal(d, c, sub);
	ssize_t bytes;

	if (why != NULL)
		return (refuse(d, c, sub, why));
	if (end_of_trace(d, c, sub))
		return (true);
	if (is_at_limit(d, sub)) {
		note_trace(d, c, sub,
		    "Not delivered because auto-unsubscribe exceeded");
		return (false);
	}
	if ((c->flags & CONN_GATED) != 0 && d->msg->source == MSG_FROM_CLIENT && d->w->settings->o.no_fast_producer_stall) {
		sub_unclaim(sub);
		discard(d->w, DISCARD_SLOW_SUBSCRIBER, d->account, d->msg->subject);
		note_trace(d, c, sub, "Not delivered because fast producer not "
		    "stalled and consumer is slow");
		return (false);
	}
	if ((bytes = c->kind->write_msg(d, sub)) < 0)
		return (bytes == WRITE_LATER);
	if ((c->flags & CONN_GATED) != 0)
		stall_publisher(d, sub);
	note_trace(d, c, sub, NULL);
	if (c->permit != NULL && d->msg->reply.n != 0)
		delivery_grant_reply(c, d->msg->reply);
	if (msg_is_routed(d->msg) && msg_is_tracked_reply(d->msg->reply))
		d->w->hooks->tracked_request(d->w, d->msg->reply);
	if (d->msg->reply_path != NULL && c->link == NULL)
		reply_paths_add(d, c);
	count_out(d, c, sub, (size_t)bytes);
	return (true);
}
