/*
 * A message as it leaves a consumer (jetstream-consumers.md 14).
 */
#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/text/header.h"
#include "common/base/log.h"
#include "common/base/num.h"
#include "natsd-js/consumer/consumer.h"

#define STATUS_MAX 1024u

void
consumer_say(struct jetstream *js, const struct js_consumer *c, uint32_t thread, struct str to, struct str reply,
    const char *fmt, ...)
{
	struct hub_link *link = hub_front(js->hub, thread);
	char text[STATUS_MAX] = "NATS/1.0 ";
	size_t head = strlen(text);
	struct frame_pub pub = { .account = c->stream->account->id, .flags = FRAME_PUB_TELL, .subject = to,
		.reply = reply };
	va_list args;
	int n;

	va_start(args, fmt);
	n = vsnprintf(text + head, sizeof(text) - head - 4, fmt, args);
	va_end(args);
	if (link == NULL || n < 0 || (size_t)n >= sizeof(text) - head - 4)
		return;
	memcpy(text + head + n, "\r\n\r\n", 5);
	pub.headers = str_of(text);
	if (hub_publish(link, &pub) != 0)
		log_warn("consumer %s: a status found no room in the ring back", c->name);
}

/* $JS.ACK.<stream>.<consumer>.<delivery>.<sequence>.<number>.<time>.<how many are left> */
static struct str
ack_reply(const struct js_consumer *c, const struct next_message *next, uint64_t left, char text[FRAME_SUBJECT_MAX])
{
	const uint64_t numbers[] = { next->delivery, next->m.seq, c->next_number, (uint64_t)next->m.time, left };
	struct str stream = c->stream->config->name, name = str_of(c->name);
	char *p = text;

#define PUT(s) (memcpy(p, (s).p, (s).n), p += (s).n)
	PUT(STR("$JS.ACK."));
	PUT(stream);
	*p++ = '.';
	PUT(name);
#undef PUT
	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
		*p++ = '.';
		p += num_put_u64(p, numbers[i]);
	}
	return ((struct str){ text, (size_t)(p - text) });
}

/* Instead of the payload its size. */
static int
headers_only(struct outgoing *out, struct buf *scratch)
{
	char size[20];
	struct str text = { size, num_put_u64(size, out->payload.n) };

	scratch->len = 0;
	if (header_set(scratch, out->headers, STR("Nats-Msg-Size"), text) != 0)
		return (-1);
	out->headers = buf_str(scratch);
	out->payload = STR_NONE;
	return (0);
}

int
consumer_outgoing(struct jetstream *js, struct js_consumer *c, struct next_message *next, struct outgoing *out)
{
	static char text[FRAME_SUBJECT_MAX];

	*out = (struct outgoing){ .subject = next->m.subject, .headers = next->m.headers, .payload = next->m.payload };
	out->reply = ack_reply(c, next, consumer_left(c), text);
	if (c->config->headers_only && headers_only(out, &js->scratch) != 0)
		return (-1);
	out->size = out->subject.n + out->reply.n + out->headers.n + out->payload.n;
	return (0);
}

bool
consumer_send(struct jetstream *js, const struct js_consumer *c, uint32_t thread, struct str to,
    const struct outgoing *out)
{
	struct hub_link *link = hub_front(js->hub, thread);
	struct frame_pub pub = { .account = c->stream->account->id, .flags = FRAME_PUB_TELL, .subject = out->subject,
		.reply = out->reply, .headers = out->headers, .payload = out->payload, .tail = { .to = to } };

	return (link != NULL && !hub_is_held(link) && hub_publish(link, &pub) == 0);
}

void
consumer_replay_begin(struct js_consumer *c)
{
	struct stream_state st;

	stream_state(c->stream->stored, &st);
	c->replay = (struct replay){ .until = c->config->replay_policy == REPLAY_ORIGINAL ? st.last_seq : 0 };
}

int64_t
consumer_replay_at(struct js_consumer *c, const struct next_message *next, int64_t now)
{
	struct replay *r = &c->replay;
	int64_t at;

	if (r->until == 0 || r->time == 0)
		return (now);
	at = next->m.time > r->time ? later(r->sent_at, next->m.time - r->time) : now;
	return (at > now ? at : now);
}

void
consumer_note(struct jetstream *js, struct js_consumer *c, const struct next_message *next, int64_t now)
{
	struct position here = { c->next_number++, next->m.seq };
	struct delivery *d;

	c->delivered.number = here.number;
	if (here.seq > c->delivered.seq)
		c->delivered.seq = here.seq;
	c->delivered_at = wall_now().ns;
	c->active_at = now;
	c->replay.time = next->m.time;
	c->replay.sent_at = now;
	if (c->next_seq > c->replay.until)
		c->replay.until = 0;
	if (!consumer_acks(c)) {
		c->floor = here;
		retention_settled(js, c->stream, here.seq);
		consumer_changed(js, c, 0);
		return;
	}
	d = next->from_queue ? deliveries_find(&c->open, here.seq) : deliveries_add(&c->open, here.seq, here.number, now);
	if (d == NULL) {
		log_error("consumer %s: no memory for a delivery", c->name);
		return;
	}
	d->at = now;
	consumer_changed(js, c, here.seq);
	consumer_due(js, c, later(now, consumer_wait(c, d)));
}
