#include "config.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/event/event.h"
#include "natsd-front/import/import.h"
#include "natsd-front/import/latency.h"
#include "natsd-front/import/sampling.h"

struct latency_sample {
	struct account *exporter;
	struct export_latency *figures;
	struct mono arrived;
	struct wall sent; /* by the requester, judging by its round-trip time */
	int64_t rtt_ns;
	struct str subject, requester, headers; /* in text[]; the last two are JSON */
	char text[];
};

static struct str
keep(char **at, struct str s)
{
	struct str kept = { *at, s.n };

	if (s.n != 0)
		memcpy(*at, s.p, s.n);
	*at += s.n;
	return (kept);
}

struct latency_sample *
latency_sample(const struct delivery *d, const struct import *im)
{
	struct requester who = { .conn = delivery_sender(d), .details = im->config->share };
	struct str subject = im->export->latency_subject, requester;
	struct worker *w = d->w;
	struct latency_sample *s;
	char *at;

	if (im->latency == NULL || who.conn == NULL)
		return (NULL);
	w->headers.len = 0;
	if (worker_random(w, 100) >= im->export->latency_sampling &&
	    !sampling_wanted((struct str){ d->msg->body.p, d->msg->hdr }, &w->headers))
		return (NULL);
	requester = client_event_requester(w, &who, &w->request_info);
	if ((s = malloc(sizeof(*s) + subject.n + requester.n + w->headers.len)) == NULL)
		return (NULL);
	*s = (struct latency_sample){ .exporter = im->to->account, .figures = im->latency,
		.arrived = mono_now(), .sent = { .ns = wall_now().ns - who.conn->rtt_ns },
		.rtt_ns = who.conn->rtt_ns };
	at = s->text;
	s->subject = keep(&at, subject);
	s->requester = keep(&at, requester);
	s->headers = keep(&at, buf_str(&w->headers));
	return (s);
}

size_t
latency_bytes(const struct latency_sample *s)
{
	return (s == NULL ? 0 : sizeof(*s) + s->subject.n + s->requester.n + s->headers.n);
}

static struct str
description(enum latency_status status)
{
	switch (status) {
	case LATENCY_NO_REPLY:
		return (STR("Bad Request"));
	case LATENCY_ABANDONED:
		return (STR("Request Timeout"));
	case LATENCY_NO_RESPONDER:
		return (STR("Service Unavailable"));
	case LATENCY_TIMEOUT:
		return (STR("Service Timeout"));
	case LATENCY_OK:
		break;
	}
	return (STR_NONE);
}

static void
put_object(struct json_out *j, const char *key, struct str json)
{
	if (json.n == 0)
		return;
	json_key(j, key);
	json_raw(j, json);
}

int64_t
latency_elapsed_ns(const struct latency_sample *s)
{
	return (mono_diff_ns(mono_now(), s->arrived));
}

void
latency_publish(struct worker *w, const struct latency_sample *s, const struct latency_result *r)
{
	int64_t total = r->status == LATENCY_OK ? s->rtt_ns + r->elapsed_ns : 0;
	struct buf body = BUF_INIT(EVENT_MAX);
	struct json_out j;

	if (r->status == LATENCY_OK) {
		pthread_mutex_lock(&s->figures->lock);
		histogram_add(&s->figures->total, total);
		pthread_mutex_unlock(&s->figures->lock);
	}
	event_begin_typed(&j, &body, w, "io.nats.server.metric.v1.service_latency");
	json_ku64(&j, "status", r->status);
	json_kstr_oe(&j, "description", description(r->status));
	put_object(&j, "requestor", s->requester);
	put_object(&j, "responder", r->responder);
	put_object(&j, "header", s->headers);
	json_ktime(&j, "start", s->sent, false);
	json_ki64(&j, "service", r->service_ns < 0 ? 0 : r->service_ns);
	json_ki64(&j, "system", r->system_ns);
	json_ki64(&j, "total", total);
	if (event_end(&j) == 0)
		own_msg_later(w, s->exporter, s->subject, &body);
	else
		buf_free(&body);
}

void
latency_report(struct worker *w, const struct latency_sample *s, enum latency_status status,
    const struct conn *responder)
{
	struct requester who = { .conn = responder, .details = true };
	struct latency_result r = { .status = status };
	struct buf scratch = BUF_INIT(EVENT_MAX);
	int64_t answered = latency_elapsed_ns(s);

	if (status == LATENCY_OK) {
		if (responder != NULL)
			r.responder = client_event_requester(w, &who, &scratch);
		r.service_ns = answered - (responder != NULL ? responder->rtt_ns : 0);
		r.elapsed_ns = latency_elapsed_ns(s);
		r.system_ns = r.elapsed_ns - answered;
	}
	latency_publish(w, s, &r);
	buf_free(&scratch);
}

void
latency_pack(const struct latency_sample *s, struct image_reply *r)
{
	if (s == NULL)
		return;
	r->exporter = s->exporter->id;
	r->service = s->figures->subject_hash;
	r->arrived = s->arrived;
	r->sent_wall_ns = s->sent.ns;
	r->rtt_ns = s->rtt_ns;
	r->results = s->subject;
	r->requester_json = s->requester;
	r->headers_json = s->headers;
}

struct latency_sample *
latency_unpack(const struct accounts *all, const struct image_reply *r)
{
	struct account *exporter = accounts_get(all, r->exporter);
	struct export_latency *figures = exporter != NULL ? exporter->latencies : NULL;
	struct latency_sample *s;
	char *at;

	while (figures != NULL && figures->subject_hash != r->service)
		figures = figures->next;
	if (figures == NULL || !subject_valid_publish(r->results) ||
	    (s = malloc(sizeof(*s) + r->results.n + r->requester_json.n + r->headers_json.n)) == NULL)
		return (NULL);
	*s = (struct latency_sample){ .exporter = exporter, .figures = figures, .arrived = r->arrived,
		.sent = { .ns = r->sent_wall_ns }, .rtt_ns = r->rtt_ns };
	at = s->text;
	s->subject = keep(&at, r->results);
	s->requester = keep(&at, r->requester_json);
	s->headers = keep(&at, r->headers_json);
	return (s);
}
