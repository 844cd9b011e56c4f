#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/checksum.h"
#include "common/base/log.h"
#include "natsd-js/jetstream/applied.h"
#include "natsd-js/consumer/consumer.h"

#define SLOTS_FIRST 64u
#define TURN_MS 100 /* between two looks at what the store has to do, and at what is old */

struct jetstream *
jetstream_new(void)
{
	struct jetstream *js = calloc(1, sizeof(*js));

	if (js == NULL || (js->wheel = wheel_new(mono_now())) == NULL)
		fatal("no memory");
	js->scratch = js->pinned = BUF_INIT(FRAME_PAYLOAD_MAX);
	return (js);
}

/* ---- accounts ---- */

static struct js_account *
account_new(struct jetstream *js, uint32_t id, const char *name)
{
	struct js_account *a = calloc(1, sizeof(*a));

	if (a == NULL)
		fatal("account %s: no memory", name);
	a->js = js;
	a->id = id;
	snprintf(a->name, sizeof(a->name), "%s", name);
	a->next = js->accounts;
	js->accounts = a;
	return (a);
}

struct js_account *
js_account_of(struct jetstream *js, uint32_t id)
{
	struct js_account *a = js->accounts;

	while (a != NULL && a->id != id)
		a = a->next;
	return (a);
}

/* ---- whose a subscription is ---- */

static struct interest_slot *
slot_of(const struct jetstream *js, uint64_t sid)
{
	uint32_t i = (uint32_t)sid & (js->slot_count - 1);

	while (js->slots[i].sid != 0 && js->slots[i].sid != sid)
		i = (i + 1) & (js->slot_count - 1);
	return (&js->slots[i]);
}

static int
slots_grow(struct jetstream *js)
{
	uint32_t count = js->slot_count;
	struct interest_slot *old = js->slots;

	js->slot_count = count == 0 ? SLOTS_FIRST : count * 2;
	js->slots = calloc(js->slot_count, sizeof(*js->slots));
	if (js->slots == NULL) {
		js->slots = old;
		js->slot_count = count;
		return (-1);
	}
	for (uint32_t i = 0; i < count; i++)
		if (old[i].sid != 0)
			*slot_of(js, old[i].sid) = old[i];
	free(old);
	return (0);
}

int
js_slot_add(struct jetstream *js, uint64_t sid, struct js_stream *s, struct js_consumer *c)
{
	struct interest_slot *slot;

	if (js->slots_used >= js->slot_count / 2 && slots_grow(js) != 0)
		return (-1);
	slot = slot_of(js, sid);
	js->slots_used += slot->sid == 0;
	*slot = (struct interest_slot){ .sid = sid, .stream = s, .consumer = c };
	return (0);
}

/* Those behind it may stand there because of it. */
void
js_slot_drop(struct jetstream *js, uint64_t sid)
{
	struct interest_slot *slot = js->slot_count == 0 ? NULL : slot_of(js, sid), moved;
	uint32_t i;

	if (slot == NULL || slot->sid == 0)
		return;
	slot->sid = 0;
	js->slots_used--;
	for (i = ((uint32_t)(slot - js->slots) + 1) & (js->slot_count - 1); js->slots[i].sid != 0;
	     i = (i + 1) & (js->slot_count - 1)) {
		moved = js->slots[i];
		js->slots[i].sid = 0;
		*slot_of(js, moved.sid) = moved;
	}
}

const struct interest_slot *
js_slot_find(const struct jetstream *js, uint64_t sid)
{
	const struct interest_slot *slot = js->slot_count == 0 ? NULL : slot_of(js, sid);

	return (slot == NULL || slot->sid == 0 ? NULL : slot);
}

uint64_t
js_name_key(uint64_t in, struct str name)
{
	return (XXH3_64bits_withSeed(name.p, name.n, in) | UINT64_C(1) << 63);
}

/* ---- its life ---- */

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (damage)
		log_error("store: %s", text);
	else
		log_info("store: %s", text);
}

/* In memory that outlives us: no sync, no thread, and little of it for the journal. */
static struct store_options
volatile_options(void)
{
	struct store_options o = store_options_default();

	o.journal.policy = JOURNAL_NONE;
	o.journal.segment_bytes = 4u << 20;
	o.journal.segments = 8;
	o.write_cache = 8u << 20;
	o.reserve = 1u << 20;
	o.thread = false;
	o.in_memory = true;
	o.report = report;
	return (o);
}

struct recovering {
	struct jetstream *js;
	unsigned lost;
};

static bool
recover_one(void *arg, struct stream *s)
{
	struct recovering *r = arg;
	struct err err;

	if (js_stream_recover(r->js, s, &err) != 0) {
		log_error("stream " STR_FMT " of account " STR_FMT ": %s", STR_ARG(stream_name(s)),
		    STR_ARG(stream_account(s)), err.text);
		r->lost++;
	}
	return (true);
}

int
jetstream_open(struct jetstream *js, struct hub *h, int dir, struct err *err)
{
	struct store_options o = volatile_options();
	struct recovering r = { .js = js };

	js->hub = h;
	js->options = hub_options(h);
	js->disk = disk_posix(dir);
	if (js->disk == NULL) {
		close(dir);
		return (err_set(err, "no memory"));
	}
	js->store = store_open(js->disk, &o, err);
	if (js->store == NULL) {
		disk_free(js->disk);
		js->disk = NULL;
		return (-1);
	}
	(void)account_new(js, ACCOUNT_GLOBAL, "$G");
	stream_each(js->store, recover_one, &r);
	return (0);
}

void
jetstream_catalogue(struct jetstream *js, struct hub *h)
{
	if (js->store == NULL)
		return;
	for (struct js_account *a = js->accounts; a != NULL; a = a->next) {
		hub_subscribe(h, a->id, SID_API, STR("$JS.API.>"), STR_NONE);
		for (struct js_stream *s = a->streams; s != NULL; s = s->next) {
			js_stream_subscribe(js, s, h);
			for (struct js_consumer *c = s->consumers; c != NULL; c = c->next)
				consumer_subscribe(c, h);
		}
	}
}

bool
jetstream_message(struct jetstream *js, struct hub *h, const struct hub_request *rq)
{
	const struct interest_slot *slot;

	(void)h;
	if (js->store == NULL)
		return (false);
	if (rq->msg.sid == SID_API) {
		api_request(js, rq);
		return (true);
	}
	slot = js_slot_find(js, rq->msg.sid);
	if (slot == NULL)
		return (false);
	if (slot->consumer != NULL)
		(str_starts(rq->msg.subject, STR("$JS.FC.")) ? consumer_flow : consumer_ack)(js, slot->consumer, rq);
	else
		js_publish(js, slot->stream, rq);
	return (true);
}

void
jetstream_heard(struct jetstream *js, const struct frame_heard *f)
{
	const struct interest_slot *slot = js_slot_find(js, f->id);

	if (slot != NULL && slot->consumer != NULL)
		consumer_heard(js, slot->consumer, f);
}

/* A message of a consumer: it says itself of which.  A status does not. */
void
jetstream_nobody(struct jetstream *js, const struct frame_nobody *f)
{
	struct js_account *a = js_account_of(js, f->account);
	struct ack_subject of;
	struct js_consumer *c;
	struct js_stream *s;

	if (a == NULL)
		return;
	if (ack_subject_read(f->reply, &of)) {
		s = js_stream_find(a, of.stream);
		c = s == NULL ? NULL : js_consumer_find(s, of.consumer);
		if (c != NULL) {
			consumer_unheard(js, c, f->to);
			consumer_undelivered(js, c, of.seq);
		}
		return;
	}
	for (s = a->streams; s != NULL; s = s->next)
		for (c = s->consumers; c != NULL; c = c->next)
			consumer_unheard(js, c, f->to);
}

static void
expire(void *arg, struct stream *stored)
{
	struct jetstream *js = arg;

	for (struct js_account *a = js->accounts; a != NULL; a = a->next)
		for (struct js_stream *s = a->streams; s != NULL; s = s->next)
			if (s->stored == stored)
				stream_expire_marked(js, s, wall_now().ns);
}

int
jetstream_turn(struct jetstream *js, struct hub *h)
{
	struct mono now = mono_now();
	uint64_t ticket;
	int ms;

	(void)h;
	if (js->store == NULL)
		return (-1);
	store_due(js->store, now, expire, js);
	ms = consumers_turn(js, now);
	retention_turn(js);
	applied_keep(js);
	consumers_keep(js);
	ticket = store_submit(js->store);
	applied_sent(js, ticket);
	while (store_run(js->store) == JOURNAL_RAN)
		;
	answers_turn(js, ticket);
	store_turn(js->store, now);
	return (ms >= 0 && ms < TURN_MS ? ms : TURN_MS);
}

void
jetstream_status(struct jetstream *js, struct json_out *j)
{
	unsigned n = 0;

	for (struct js_account *a = js->accounts; a != NULL; a = a->next)
		for (struct js_stream *s = a->streams; s != NULL; s = s->next)
			n++;
	json_ku64(j, "streams", n);
}
