/*
 * The last message of a subject leaves a marker when it is too old, so that others hear that it is gone (jetstream-streams.md
 * 9.4).
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/text/duration.h"
#include "common/text/header.h"
#include "natsd-js/consumer/consumer.h"

#define MARKERS_TURN 1000u

struct markers {
	char *subjects[MARKERS_TURN];
	unsigned n;
};

static bool
is_marker(const struct store_message *m)
{
	return (header_get(m->headers, STR("Nats-Marker-Reason")).n > 0 ||
	    str_eq(header_get(m->headers, STR("KV-Operation")), STR("PURGE")));
}

/* What it says no to goes when the marker is there. */
static bool
may_go(void *arg, const struct store_message *m, enum removal why, bool last)
{
	struct markers *all = arg;

	(void)why;
	if (!last || is_marker(m))
		return (true);
	if (all->n < MARKERS_TURN && (all->subjects[all->n] = strndup(m->subject.p, m->subject.n)) != NULL)
		all->n++;
	return (false);
}

static void
mark(struct jetstream *js, struct js_stream *s, const char *subject)
{
	int64_t ttl = s->config->subject_delete_marker_ttl;
	struct buf headers = BUF_INIT(1024);
	char text[DURATION_TEXT_MAX];

	if (buf_addf(&headers, "NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: %s\r\nNats-Rollup: sub\r\n\r\n",
	    duration_print(ttl, text)) == 0)
		js_publish_own(js, s, str_of(subject), buf_str(&headers));
	buf_free(&headers);
}

void
stream_expire_marked(struct jetstream *js, struct js_stream *s, int64_t now)
{
	struct markers all = { .n = 0 };
	struct err err;

	(void)stream_expire(s->stored, now, s->config->subject_delete_marker_ttl > 0 ? may_go : NULL, &all, &err);
	for (unsigned i = 0; i < all.n; i++) {
		mark(js, s, all.subjects[i]);
		free(all.subjects[i]);
	}
}
