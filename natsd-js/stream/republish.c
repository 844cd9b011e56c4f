/*
 * What a stream stored is published again under another subject (jetstream-streams.md 8.8).
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/subject/subject.h"
#include "common/subject/transform.h"
#include "natsd-js/jetstream/jetstream_priv.h"

#define FIRST_LINE 10u /* "NATS/1.0" and its end */

/* The message's own headers stay in front. */
static int
write_headers(struct buf *out, const struct js_stream *s, const struct store_message *m, uint64_t last)
{
	struct buf time = BUF_INIT(64);
	struct json_out j;
	int rc;

	json_begin(&j, &time, 0);
	json_time(&j, (struct wall){ .ns = m->time }, false);
	rc = json_end(&j) != 0 || (m->headers.n > FIRST_LINE ?
	    buf_add(out, m->headers.p, m->headers.n - 2) : buf_add_str(out, STR("NATS/1.0\r\n"))) != 0 ||
	    buf_addf(out, "Nats-Stream: " STR_FMT "\r\nNats-Subject: " STR_FMT "\r\nNats-Sequence: %" PRIu64
	    "\r\nNats-Time-Stamp: %.*s\r\nNats-Last-Sequence: %" PRIu64 "\r\n", STR_ARG(s->config->name),
	    STR_ARG(m->subject), m->seq, (int)time.len - 2, (const char *)time.data + 1, last) != 0 ||
	    (s->config->republish->headers_only && buf_addf(out, "Nats-Msg-Size: %zu\r\n", m->payload.n) != 0) ||
	    buf_add_str(out, STR("\r\n")) != 0 ? -1 : 0;
	buf_free(&time);
	return (rc);
}

void
republish(const struct js_stream *s, const struct store_message *m, uint64_t last, struct answer *a)
{
	static char subject[FRAME_SUBJECT_MAX];
	struct wr out = wr_of((uint8_t *)subject, sizeof(subject));

	if (s->republish == NULL || !transform_match(s->republish, m->subject, NULL, &out) || wr_end(&out) != 0 ||
	    !subject_valid_publish((struct str){ subject, wr_len(&out) }))
		return;
	a->also.headers = a->also.body = BUF_INIT(FRAME_PAYLOAD_MAX);
	if (write_headers(&a->also.headers, s, m, last) == 0 &&
	    (s->config->republish->headers_only || buf_add_str(&a->also.body, m->payload) == 0))
		a->also.to = strndup(subject, wr_len(&out));
}
