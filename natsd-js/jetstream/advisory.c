#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/log.h"
#include "common/base/num.h"
#include "natsd-js/jetstream/advisory.h"
#include "natsd-js/jetstream/names.h"

#define SUBJECT_MAX (2 * JS_NAME_MAX + 80)

struct advice {
	struct buf text;
	struct json_out j;
};

/* account: with its name. */
static void
begin_in(struct advice *a, const char *type, const struct js_stream *s, bool account)
{
	char full[80], id[NAME_LONG];

	a->text = BUF_INIT(FRAME_PAYLOAD_MAX);
	snprintf(full, sizeof(full), "io.nats.jetstream.%s", type);
	name_unique(id);
	json_begin(&a->j, &a->text, 0);
	json_object_begin(&a->j);
	json_kstr(&a->j, "type", str_of(full));
	json_kstr(&a->j, "id", str_of(id));
	json_ktime(&a->j, "timestamp", wall_now(), false);
	if (account)
		json_kstr(&a->j, "account", str_of(s->account->name));
	json_kstr(&a->j, "stream", s->config->name);
}

static void
begin(struct advice *a, const char *type, const struct js_stream *s)
{
	begin_in(a, type, s, false);
}

/* $JS.EVENT.<what>.<stream>[.<consumer>] */
static void
send(struct jetstream *js, struct advice *a, const char *what, const struct js_stream *s, const struct js_consumer *c)
{
	struct hub_link *link = hub_front(js->hub, 0);
	char subject[SUBJECT_MAX];
	struct frame_pub pub = { .account = s->account->id };

	snprintf(subject, sizeof(subject), "$JS.EVENT.%s." STR_FMT "%s%s", what, STR_ARG(s->config->name),
	    c == NULL ? "" : ".", c == NULL ? "" : c->name);
	json_object_end(&a->j);
	pub.subject = str_of(subject);
	pub.payload = buf_str(&a->text);
	if (json_end(&a->j) != 0 || (link != NULL && hub_publish(link, &pub) != 0))
		log_warn("nobody hears %s", subject);
	buf_free(&a->text);
}

void
advise_stream(struct jetstream *js, const struct js_stream *s, const char *what, const char *action)
{
	struct advice a;
	char subject[40];

	begin(&a, "advisory.v1.stream_action", s);
	json_kstr(&a.j, "action", str_of(action));
	snprintf(subject, sizeof(subject), "ADVISORY.STREAM.%s", what);
	send(js, &a, subject, s, NULL);
}

void
advise_consumer(struct jetstream *js, const struct js_consumer *c, const char *what, const char *action)
{
	struct advice a;
	char subject[40];

	begin(&a, "advisory.v1.consumer_action", c->stream);
	json_kstr(&a.j, "consumer", str_of(c->name));
	json_kstr(&a.j, "action", str_of(action));
	snprintf(subject, sizeof(subject), "ADVISORY.CONSUMER.%s", what);
	send(js, &a, subject, c->stream, c);
}

void
advise_pause(struct jetstream *js, const struct js_consumer *c)
{
	const struct json_when *until = &c->config->pause_until;
	struct advice a;

	begin(&a, "advisory.v1.consumer_pause", c->stream);
	json_kstr(&a.j, "consumer", str_of(c->name));
	json_kbool(&a.j, "paused", consumer_is_paused(c));
	json_key(&a.j, "pause_until");
	write_when(&a.j, until);
	send(js, &a, "ADVISORY.CONSUMER.PAUSE", c->stream, c);
}

void
advise_pinned(struct jetstream *js, const struct js_consumer *c, struct str group)
{
	struct advice a;

	begin_in(&a, "advisory.v1.consumer_group_pinned", c->stream, true);
	json_kstr(&a.j, "consumer", str_of(c->name));
	json_kstr(&a.j, "group", group);
	json_kstr(&a.j, "pinned_id", str_of(c->pin.id));
	send(js, &a, "ADVISORY.CONSUMER.PINNED", c->stream, c);
}

void
advise_unpinned(struct jetstream *js, const struct js_consumer *c, struct str group, const char *reason)
{
	struct advice a;

	begin_in(&a, "advisory.v1.consumer_group_unpinned", c->stream, true);
	json_kstr(&a.j, "consumer", str_of(c->name));
	json_kstr(&a.j, "group", group);
	json_kstr(&a.j, "reason", str_of(reason));
	send(js, &a, "ADVISORY.CONSUMER.UNPINNED", c->stream, c);
}

void
advise_given_up(struct jetstream *js, const struct js_consumer *c, uint64_t seq, uint64_t deliveries)
{
	struct advice a;

	begin(&a, "advisory.v1.max_deliver", c->stream);
	json_kstr(&a.j, "consumer", str_of(c->name));
	json_ku64(&a.j, "stream_seq", seq);
	json_ku64(&a.j, "deliveries", deliveries);
	send(js, &a, "ADVISORY.CONSUMER.MAX_DELIVERIES", c->stream, c);
}

static void
begin_ack(struct advice *a, const char *type, const struct js_consumer *c, const struct ack_subject *of)
{
	begin(a, type, c->stream);
	json_kstr(&a->j, "consumer", str_of(c->name));
	json_ku64(&a->j, "consumer_seq", of->number);
	json_ku64(&a->j, "stream_seq", of->seq);
}

void
advise_nak(struct jetstream *js, const struct js_consumer *c, const struct ack_subject *of)
{
	struct advice a;

	begin_ack(&a, "advisory.v1.nak", c, of);
	json_ku64(&a.j, "deliveries", of->delivery);
	send(js, &a, "ADVISORY.CONSUMER.MSG_NAKED", c->stream, c);
}

void
advise_terminated(struct jetstream *js, const struct js_consumer *c, const struct ack_subject *of, struct str reason)
{
	struct advice a;

	begin_ack(&a, "advisory.v1.terminated", c, of);
	json_ku64(&a.j, "deliveries", of->delivery);
	json_kstr_oe(&a.j, "reason", reason);
	send(js, &a, "ADVISORY.CONSUMER.MSG_TERMINATED", c->stream, c);
}

/* One in so many, as its configuration says: "N" or "N%". */
static bool
is_sampled(struct str freq)
{
	uint64_t percent, chance = 0;
	char text[NAME_SHORT];

	if (freq.n > 0 && freq.p[freq.n - 1] == '%')
		freq.n--;
	if (num_parse_u64(freq, 1, UINT64_MAX, &percent) != 0)
		return (false);
	if (percent >= 100)
		return (true);
	if (name_make(text) != 0)
		return (false);
	for (unsigned i = 0; i < NAME_SHORT - 1; i++)
		chance = chance * 62 + (uint8_t)text[i];
	return (chance % 100 <= percent);
}

void
advise_ack(struct jetstream *js, const struct js_consumer *c, const struct ack_subject *of, int64_t took_ns)
{
	struct advice a;

	if (c->config->sample_freq.n == 0 || !is_sampled(c->config->sample_freq))
		return;
	begin_ack(&a, "metric.v1.consumer_ack", c, of);
	json_ki64(&a.j, "ack_time", took_ns);
	json_ku64(&a.j, "deliveries", of->delivery);
	send(js, &a, "METRIC.CONSUMER.ACK", c->stream, c);
}
