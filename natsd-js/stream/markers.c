/*
 * The last message of a subject leaves a marker when it is too old, so that others hear that it is gone (jetstream-streams.md
 * 9.4).
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/text/duration.h"
#include "common/text/header.h"
#include "natsd-js/stream/markers.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define MARKERS_TURN 1000u
#define MARKER_STEPS 16u
#define NOT_CURRENT_NS (250 * NS_PER_MS) /* until a replica looks again whether it may expire */

struct markers {
	struct js_stream *stream;
	struct expired {
		char *subject;
		uint64_t seq;
	} last[MARKERS_TURN];
	unsigned n;
};

static bool
is_marker(const struct store_message *m)
{
	return (header_get(m->headers, STR("Nats-Marker-Reason")).n > 0 || headers_purge_key(m->headers));
}

/*
 * With markers, a nats-server follower expires nothing by itself, so the leader logs each removal.  Every natsd applies
 * the same note, and has to remove the message even if its log has no room.  false: the message stays for now.
 */
static bool
log_removal(struct js_stream *s, uint64_t seq)
{
	struct log_status log = s->log->status(s);

	if (log.has_room && stream_is_replicated(s))
		(void)retention_remove(s, seq);
	return (!log.delays_expiry);
}

/* What it says no to goes when its marker is stored or refused. */
static bool
may_go(void *arg, const struct store_message *m, enum removal why, bool last)
{
	struct markers *all = arg;

	(void)why;
	if (!last || is_marker(m))
		return (log_removal(all->stream, m->seq));
	if (all->stream->log->touches(all->stream, m->subject))
		return (false);
	steps_take(MARKER_STEPS); /* in advance, so that the store stops in time */
	if (all->n < MARKERS_TURN && (all->last[all->n].subject = strndup(m->subject.p, m->subject.n)) != NULL)
		all->last[all->n++].seq = m->seq;
	return (false);
}

/* If a limit or a full disk refuses the marker, the message goes without one: only that can make room. */
static void
mark(struct js_stream *s, const struct expired *last)
{
	int64_t ttl = s->config->subject_delete_marker_ttl;
	struct buf headers = BUF_INIT(1024);
	char text[DURATION_TEXT_MAX];

	must(buf_addf(&headers, "NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: %s\r\nNats-Rollup: sub\r\n\r\n",
	    duration_print(ttl, text)));
	if (publish_own(s, str_of(last->subject), buf_str(&headers), STR_NONE) == RESULT_ERROR)
		(void)retention_remove(s, last->seq);
	buf_free(&headers);
}

enum result
markers_expire_at(struct js_stream *s, int64_t time)
{
	bool marks = s->config->subject_delete_marker_ttl > 0 && !s->config->allow_msg_counter;
	struct markers all;
	struct err err = { .sys = 0 };
	enum result r;

	all.stream = s;
	all.n = 0;
	r = STORE_TRY(stream_expire_at(s->stored, time, marks ? may_go : NULL, &all, &err));
	for (unsigned i = 0; i < all.n; i++) {
		if (lane_has_room(s->lane, 0)) /* else, and if the disk is late, the store asks again */
			mark(s, &all.last[i]);
		free(all.last[i].subject);
	}
	js_stream_changed(s);
	if (r == RESULT_OK || is_unfinished(r))
		return (r);
	/* A stream that expires by its own clock tries again with its timer.  An entry of the log comes only once. */
	return (s->log->status(s).expires_alone || !removal_may_succeed_later(s, &err) ? RESULT_OK : removal_await_disk(s));
}

static enum result
expire_alone(struct js_stream *s)
{
	enum result result = js_stream_is_busy(s) || tasks_block_limits(s) ? WAIT_STREAM :
	    markers_expire_at(s, stream_expiry_time(s->stored, s->js->wall));

	js_stream_resume(s, &s->expiry, result);
	return (result);
}

static void
expire(struct timer *timer)
{
	struct js_stream *s = OWNER_OF(timer, struct js_stream, expiry);
	enum result r;

	js_stream_at_work(s, WORK_TIMER);
	if (s->log->status(s).expires_alone)
		(void)expire_alone(s);
	else if (is_unfinished(r = s->log->propose_note(s, NOTE_EXPIRY)))
		js_stream_resume(s, timer, r);
	else if (r == RESULT_NONE)
		timer_set(&s->lane->timers, timer, s->js->now + NOT_CURRENT_NS);
}

void
markers_expiry_due(struct js_stream *s)
{
	s->expiry.fire = expire;
	if (s->offline == NULL)
		timer_advance(&s->lane->timers, &s->expiry, s->js->now);
}

enum result
markers_catch_up(struct js_stream *s)
{
	enum result result;

	if (s->offline != NULL || !stream_expiry_is_due(s->stored, s->js->wall) ||
	    s->hold.active || !lane_has_room(s->lane, 0) || !s->log->status(s).expires_alone || tasks_block_limits(s))
		return (RESULT_OK);
	s->expiry.fire = expire;
	js_stream_at_work(s, WORK_TIMER);
	result = expire_alone(s);
	if (!stream_expiry_is_due(s->stored, s->js->wall))
		return (RESULT_OK);
	return (result == RESULT_OK ? RESULT_AGAIN : result);
}
