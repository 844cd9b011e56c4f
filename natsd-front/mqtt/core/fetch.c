#include "config.h"

#include "natsd-front/mqtt/core/fetch.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/delivery.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/retained.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define SINGLES 16u /* messages fetched one by one before a consumer is worth creating */
#define BATCH 8192u /* messages per pull; large, since each pull costs natsd-js a commit */
/* A pull request for retained messages is limited to max_payload plus this many bytes, or plus a
 * quarter of max_pending if that is less. */
#define BATCH_BYTES (2u << 20)
#define CONSUMER_IDLE_NS (60 * NS_PER_S)

/* Progress in reading retained messages for the first subscription in session->backlogs. */
struct mqtt_fetch {
	uint32_t singles;
	char consumer[MQTT_NAME_MAX]; /* name of the temporary consumer; "": none */
	/* consumer sequence of the last delivery: now, and when the present pull began */
	uint64_t number, number_at_pull;
	uint32_t wanted;		 /* messages that the present pull may still bring */
	bool broken;
};

/* ---- fetching retained messages one by one ---- */

static void
take(struct mqtt_part *p, const struct mqtt_stored *stored)
{
	if (stored->seq < p->backlog.next)
		return;
	if (stored->seq <= p->backlog.last)
		mqtt_retained_read(p, stored, mqtt_take_retained);
	p->backlog.next = stored->seq + 1;
}

/*
 * Handles JetStream's reply with one retained message.  While the end of the range to fetch is
 * unknown (backlog.last is 0), the reply has the last matching message, which sets that end.  For a
 * filter with wildcards it is not delivered yet, since earlier ones come first.
 */
static void
on_fetched(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	struct mqtt_part *p = TAILQ_FIRST(&s->backlogs);
	bool is_end = p->backlog.last == 0;
	struct mqtt_stored stored;

	if (r->code == MQTT_JS_NO_MESSAGE) {
		p->backlog.last = is_end ? 1 : p->backlog.last;
		p->backlog.next = s->device != NULL || is_end ? p->backlog.last + 1 : p->backlog.next;
	} else if (mqtt_stored_of(call->tenant, r->json, &stored) != 0) {
		mqtt_session_fail(s, "failed to load retained message",
		    r->error != NULL ? r->error : "invalid JetStream response");
	} else {
		if (is_end)
			p->backlog.last = stored.seq;
		if (s->device != NULL && (!is_end || !subject_has_wildcard(p->subject)))
			take(p, &stored);
	}
}

static void
fetch_next(struct mqtt_session *s, const struct mqtt_part *p)
{
	mqtt_get_next(s->tenant, MQTT_RETAINED, mqtt_join(s->tenant, STR(MQTT_RETAINED_PREFIX), p->subject).p, p->backlog.next,
	    &(struct mqtt_call){ .done = on_fetched, .session = s });
}

/* ---- fetching retained messages in batches; after a failure, one by one again ---- */

static void
drop_consumer(struct mqtt_session *s)
{
	if (s->fetch->consumer[0] != '\0')
		mqtt_consumer_delete(s->tenant, MQTT_RETAINED, s->fetch->consumer,
		    &(struct mqtt_call){ .background = true });
	s->fetch->consumer[0] = '\0';
}

static void
on_created(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL)
		drop_consumer(call->session);
}

static void
create_consumer(struct mqtt_session *s, const struct mqtt_part *p)
{
	struct mqtt_fetch *fetch = s->fetch;
	struct json_out *j = mqtt_object_begin(s->tenant);

	(void)mqtt_unique(s->tenant->broker, stpcpy(fetch->consumer, "$MQTT_RETAINED_"));
	fetch->number = 0;
	fetch->broken = false;
	json_kstr(j, "durable_name", str_of(fetch->consumer));
	json_kstr(j, "deliver_policy", STR("by_start_sequence"));
	json_ku64(j, "opt_start_seq", p->backlog.next);
	json_kstr(j, "ack_policy", STR("none"));
	json_kstr(j, "filter_subject", mqtt_join(s->tenant, STR(MQTT_RETAINED_PREFIX), p->subject));
	json_ki64(j, "inactive_threshold", CONSUMER_IDLE_NS);
	json_ku64(j, "num_replicas", 1);
	json_kbool(j, "mem_storage", true);
	mqtt_consumer_create(s->tenant, MQTT_RETAINED, mqtt_object_end(s->tenant),
	    &(struct mqtt_call){ .done = on_created, .session = s });
}

/* Takes one message of a pull, and returns true if that ends the pull.  A status message or a gap
 * in the consumer sequence ends it early. */
static bool
take_pulled(const struct mqtt_call *call, const struct msg *m)
{
	struct mqtt_session *s = call->session;
	struct mqtt_fetch *fetch = s->fetch;
	struct mqtt_delivery of;

	if (fetch->wanted == 0)
		return (false);
	if (s->device == NULL || !mqtt_delivery_of(m->reply, &of)) {
		fetch->wanted = 0;
	} else if (of.number != ++fetch->number) {
		fetch->wanted = 0;
		fetch->broken = true;
	} else {
		struct mqtt_part *p = TAILQ_FIRST(&s->backlogs);

		take(p, &(struct mqtt_stored){ .seq = of.seq, .subject = m->subject,
		    .headers = { m->body.p, m->hdr },
		    .payload = { m->body.p + m->hdr, m->body.n - m->hdr } });
		fetch->wanted = p->backlog.next > p->backlog.last ? 0 : fetch->wanted - 1;
	}
	return (fetch->wanted == 0);
}

static void
on_pulled(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const struct mqtt_fetch *fetch = call->session->fetch;

	if (r->error != NULL || fetch->broken || fetch->number == fetch->number_at_pull)
		drop_consumer(call->session);
}

static void
pull(struct mqtt_session *s)
{
	uint64_t bytes = s->tenant->broker->max_pending / 4;
	struct mqtt_fetch *fetch = s->fetch;
	struct json_out *j = mqtt_object_begin(s->tenant);

	if (bytes > BATCH_BYTES)
		bytes = BATCH_BYTES;
	fetch->wanted = BATCH;
	fetch->number_at_pull = fetch->number;
	json_ku64(j, "batch", BATCH);
	json_ki64(j, "max_bytes", (int64_t)bytes + mqtt_options(s->tenant)->max_payload);
	json_kbool(j, "no_wait", true);
	mqtt_api(s->tenant, "CONSUMER.MSG.NEXT." MQTT_RETAINED ".", fetch->consumer, mqtt_object_end(s->tenant),
	    &(struct mqtt_call){ .done = on_pulled, .take = take_pulled, .session = s, .confirms = true });
}

/* ---- fetching ---- */

int
mqtt_fetch_begin(struct mqtt_session *s)
{
	if ((s->fetch = calloc(1, sizeof(*s->fetch))) == NULL)
		return (-1);
	s->tenant->fetches++;
	return (0);
}

/*
 * Whether fetching retained messages must pause, because the client is closing or has much unsent
 * output.  Unsent output is ignored if a new connection (s->waiter) wants the session, since the
 * takeover has to wait for the end of the fetch.
 */
static bool
waits_for_device(const struct mqtt_session *s)
{
	struct mqtt_link link = mqtt_link(s->device);

	return (link.closing || (s->waiter == NULL && link.unsent > s->tenant->broker->max_pending / 4));
}

bool
mqtt_fetch_step(struct mqtt_session *s)
{
	struct mqtt_part *p = TAILQ_FIRST(&s->backlogs);

	if (s->device == NULL)
		return (false);
	/* Retained messages of QoS 2 leave once their identifiers are stored, and before newer ones. */
	mqtt_deliveries_launch(s);
	if (p == NULL)
		return (s->ledger.writing);
	if (p->live == NULL || (p->backlog.last != 0 && p->backlog.next > p->backlog.last)) {
		drop_consumer(s);
		s->fetch->singles = 0;
		mqtt_backlog_drop(p);
	} else if (waits_for_device(s)) {
		mqtt_wait(s->tenant, &(struct mqtt_call){ .session = s, .brief = true });
	} else if (p->backlog.last == 0) {
		mqtt_get_last(s->tenant, MQTT_RETAINED, STR(MQTT_RETAINED_PREFIX), p->subject,
		    &(struct mqtt_call){ .done = on_fetched, .session = s });
	} else if (s->fetch->consumer[0] != '\0') {
		pull(s);
	} else if (s->fetch->singles++ == SINGLES && p->backlog.last - p->backlog.next > SINGLES) {
		create_consumer(s, p);
	} else {
		fetch_next(s, p);
	}
	return (true);
}

void
mqtt_fetch_end(struct mqtt_session *s)
{
	if (s->fetch == NULL)
		return;
	/*
	 * The session has unanswered requests here only at shutdown, when nothing is sent any more.
	 */
	if (s->calls == 0)
		drop_consumer(s);
	id_table_free(&s->live);
	s->tenant->fetches--;
	free(s->fetch);
	s->fetch = NULL;
}

void
mqtt_fetch_interrupt(struct mqtt_session *s)
{
	if (s->fetch != NULL)
		drop_consumer(s);
}
