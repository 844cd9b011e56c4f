/*
 * A sampled request whose responder is on another server.  Its reply subject ends in the hash of the
 * requester's server and ".T".  The responder's server sends its own measurement to that hash, and
 * the event is published when both the response and that measurement have come.
 *
 * Requests under way stand in a table of fixed size, where a newer one displaces an older one.  The two halves
 * arrive on different routes, and meet in the table of ROUTE_WORKER.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/json/json_in.h"
#include "common/subject/subject.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/event/event.h"
#include "natsd-front/import/latency.h"
#include "natsd-front/import/replies.h"
#include "natsd-front/worker/call.h"
#include "common/base/num.h"

#define SLOTS 4096u
#define PATIENCE_NS NS_PER_S /* for the other half */
#define MEASUREMENT_MAX 65536u

struct halves {
	uint64_t key;
	struct mono since;
	struct latency_sample *sample; /* NULL: no response yet */
	int64_t elapsed_ns;
	char *measurement; /* JSON; NULL: none yet */
};

struct latency_table {
	struct halves requested[SLOTS];
	struct served {
		uint64_t key;
		struct mono since;
	} served[SLOTS];
};

static struct latency_table *
table_of(struct worker *w)
{
	if (w->latencies == NULL)
		w->latencies = calloc(1, sizeof(*w->latencies));
	return (w->latencies);
}

/* Of a tracked reply subject, without the suffix and any prefix of a gateway. */
static uint64_t
key_of(struct str reply)
{
	return (subject_hash((struct str){ reply.p + reply.n - MSG_TRACKED_REPLY, REPLY_SUBJECT_MAX }));
}

/* ---- the responder's server ---- */

void
latency_note_request(struct worker *w, struct str reply)
{
	uint64_t key = key_of(reply);

	if (table_of(w) != NULL)
		w->latencies->served[key % SLOTS] = (struct served){ key, mono_now() };
}

static int
write_measurement(struct buf *body, const struct conn *c, struct str reply, int64_t ns)
{
	struct requester who = { .conn = c, .details = true };
	struct json_out j;

	json_begin(&j, body, 0);
	json_object_begin(&j);
	json_kstr(&j, "account", str_of(c->account->name));
	json_kstr(&j, "req_id", reply);
	json_key(&j, "m2");
	json_object_begin(&j);
	json_ku64(&j, "status", LATENCY_OK);
	json_key(&j, "responder");
	json_raw(&j, client_event_requester(c->worker, &who, &c->worker->request_info));
	json_ktime(&j, "start", (struct wall){ wall_now().ns - ns }, false);
	json_ki64(&j, "service", ns > c->rtt_ns ? ns - c->rtt_ns : 0);
	json_ki64(&j, "total", ns);
	json_object_end(&j);
	return (event_end(&j));
}

void
latency_note_response(const struct conn *c, struct str reply)
{
	struct worker *w = c->worker;
	struct served *s = &w->latencies->served[key_of(reply) % SLOTS];
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[sizeof(LATENCY_SUBJECT) + 8];

	if (s->key != key_of(reply))
		return;
	s->key = 0;
	snprintf(subject, sizeof(subject), LATENCY_SUBJECT "%.8s", reply.p + reply.n - 10);
	if (write_measurement(&body, c, reply, mono_diff_ns(mono_now(), s->since)) == 0)
		own_msg_later(w, w->shared->accounts.system, str_of(subject), &body);
	else
		buf_free(&body);
}

/* ---- the requester's server ---- */

static struct json_value
member(struct json_value object, const char *name)
{
	struct json_value value;
	struct str key;

	for (size_t at = 0; object.kind == JSON_OBJECT && json_in_next_member(&object, &at, &key, &value);)
		if (json_in_key_is(key, name))
			return (value);
	return ((struct json_value){ .kind = JSON_NULL });
}

static int64_t
duration_up_to(struct json_value number, int64_t most)
{
	int64_t ns;

	if (num_parse_i64(number.text, 0, INT64_MAX, &ns) != 0)
		return (0);
	return (ns < most ? ns : most);
}

static void
finish(struct worker *w, struct halves *h)
{
	struct latency_result r = { .status = LATENCY_OK, .service_ns = h->elapsed_ns,
		.elapsed_ns = h->elapsed_ns };

	if (h->measurement != NULL) {
		struct json_value m2 = json_in_value(str_of(h->measurement));
		struct json_value responder = member(m2, "responder");

		r.responder = responder.text;
		r.service_ns = duration_up_to(member(m2, "service"), r.elapsed_ns);
		r.system_ns = r.elapsed_ns - r.service_ns;
		r.system_ns -= duration_up_to(member(responder, "rtt"), r.system_ns);
	}
	if (h->sample != NULL)
		latency_publish(w, h->sample, &r);
	free(h->sample);
	free(h->measurement);
	*h = (struct halves){ .key = 0 };
}

static struct halves *
halves_of(struct worker *w, struct str reply)
{
	struct halves *h;

	if (!msg_is_tracked_reply(reply) || table_of(w) == NULL)
		return (NULL);
	h = &w->latencies->requested[key_of(reply) % SLOTS];
	if (h->key != key_of(reply))
		finish(w, h);
	h->key = key_of(reply);
	h->since = w->now;
	return (h);
}

static void
take_response(struct worker *w, const struct call *call)
{
	struct halves *h = halves_of(w, call->texts[0]), alone = { .key = 0 };

	if (h == NULL || h->sample != NULL)
		h = &alone;
	h->sample = call->block;
	h->elapsed_ns = call->number;
	if (h == &alone || h->measurement != NULL)
		finish(w, h);
}

bool
latency_await_remote(struct worker *w, struct str reply, struct latency_sample *s)
{
	return (msg_is_tracked_reply(reply) && call_on(w, ROUTE_WORKER,
	    &(struct call){ .fn = take_response, .number = latency_elapsed_ns(s), .texts = { reply }, .block = s }));
}

void
latency_take_remote(struct worker *w, struct str json)
{
	char why[JSON_IN_WHY];
	struct json_value id, m2;
	struct halves *h;

	if (json.n > MEASUREMENT_MAX || json_in_check(json, why) != 0)
		return;
	id = member(json_in_value(json), "req_id");
	m2 = member(json_in_value(json), "m2");
	if (id.kind != JSON_STRING || m2.kind != JSON_OBJECT ||
	    (h = halves_of(w, (struct str){ id.text.p + 1, id.text.n - 2 })) == NULL)
		return;
	free(h->measurement);
	h->measurement = strndup(m2.text.p, m2.text.n);
	if (h->sample != NULL)
		finish(w, h);
}

void
latency_expire(struct worker *w)
{
	for (unsigned i = 0; w->latencies != NULL && i < SLOTS; i++) {
		struct halves *h = &w->latencies->requested[i];

		if (h->key != 0 && mono_diff_ns(w->now, h->since) > PATIENCE_NS)
			finish(w, h);
	}
}

void
latency_table_free(struct latency_table *t)
{
	for (unsigned i = 0; t != NULL && i < SLOTS; i++) {
		free(t->requested[i].sample);
		free(t->requested[i].measurement);
	}
	free(t);
}
