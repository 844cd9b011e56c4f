#include "config.h"

#include "natsd-front/request/answer.h"

#include "common/text/encoding.h"
#include "common/text/header.h"
#include "common/json/json_out.h"
#include "common/base/log.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/request/request.h"
#include "natsd-front/request/service.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/monitor/status.h"

#define CODE_BAD_REQUEST 400
#define CODE_ERROR 500

/* One answer being written. */
struct answer {
	struct request *rq;
	const struct settings *settings;
	struct buf text;
	enum encoding encoding;
};

/* {"server":{...} and, when there are any, its data. */
static void
envelope_begin(struct json_out *j, struct answer *a, const char *key, struct str data)
{
	json_begin(j, &a->text, 0);
	json_object_begin(j);
	server_info(j, &a->settings->o);
	if (key != NULL) {
		json_key(j, key);
		json_raw(j, data);
	}
}

static int
envelope(struct answer *a, const char *key, struct str data)
{
	struct json_out j;

	envelope_begin(&j, a, key, data);
	json_object_end(&j);
	return (json_end(&j));
}

/* typed: the service would have said something of its own. */
static int
refusal(struct answer *a, int code, struct str why, bool typed)
{
	struct json_out j;

	a->encoding = ENCODING_NONE;
	envelope_begin(&j, a, typed ? "data" : NULL, STR("null"));
	json_key(&j, "error");
	json_object_begin(&j);
	json_ki64(&j, "code", code);
	json_kstr(&j, "description", why);
	json_object_end(&j);
	json_object_end(&j);
	return (json_end(&j));
}

/* ---- the ways to answer ---- */

static int
answer_order(struct answer *a, const struct request_options *o)
{
	const char *why = a->rq->service->act(a->rq, o);

	return (why == NULL ? envelope(a, NULL, STR_NONE)
			    : refusal(a, CODE_ERROR, str_of(why), false));
}

static int
print_page(struct answer *a, struct page_call *call)
{
	const struct service *s = a->rq->service;
	struct buf data = BUF_INIT(REQUEST_ANSWER_MAX);
	struct err e;
	int rc = press_make(a->rq->press, call, &data, &e);

	if (rc != 0)
		log_error("request " STR_FMT ": %s", STR_ARG(a->rq->subject), e.text);
	else if (call->silent)
		rc = 0;
	else if (call->text)
		rc = refusal(a, CODE_ERROR, buf_str(&data), true);
	else if (s->announces)
		rc = envelope(a, "statsz", buf_str(&data));
	else if (s->bare)
		rc = buf_add_str(&a->text, buf_str(&data));
	else
		rc = envelope(a, "data", buf_str(&data));
	if (s->bare)
		a->encoding = ENCODING_NONE;
	buf_free(&data);
	return (rc);
}

static int
answer_page(struct answer *a, const struct request_options *o)
{
	const struct service *s = a->rq->service;
	struct page_call call = { .page = s->page, .status = 200, .message = true };
	int rc = 0;

	params_init(&call.params, STR_NONE);
	if (s->fill == NULL || s->fill(&call, a->rq, o) == 0)
		rc = print_page(a, &call);
	else if (call.params.error.len != 0)
		rc = refusal(a, CODE_ERROR, buf_str(&call.params.error), true);
	else
		rc = -1; /* not even the reason found room */
	page_end(&call);
	return (rc);
}

static int
answer_by_kind(struct answer *a)
{
	const struct service *s = a->rq->service;
	struct request_options o = { .cid = 0 };
	char why[JSON_RECORD_WHY_MAX];
	int rc = 0;

	if (s->options != NULL && a->rq->body.n != 0 &&
	    json_record_read(a->rq->body, s->options, &o, why) != 0) {
		if (!s->mute)
			rc = refusal(a, CODE_BAD_REQUEST, str_of(why), false);
		else
			log_error("Error unmarshalling client request: %s", why);
	} else if (s->act != NULL) {
		if ((a->rq->body.n != 0 || !s->mute) && request_is_for(&o, &a->settings->o))
			rc = answer_order(a, &o);
	} else if (request_is_for(&o, &a->settings->o)) {
		rc = answer_page(a, &o);
	}
	request_options_free(&o);
	return (rc);
}

/* What user_info wrote, and the worker left to us. */
static int
answer_written(struct answer *a)
{
	struct buf data = a->rq->answer;
	int rc;

	a->rq->answer = BUF_INIT(REQUEST_ANSWER_MAX);
	a->encoding = ENCODING_NONE;
	rc = envelope(a, "data", buf_str(&data));
	buf_free(&data);
	return (rc);
}

void
answer_make(struct request *rq)
{
	struct answer a = { .rq = rq, .settings = status_settings(press_source(rq->press)->status),
		.text = BUF_INIT(REQUEST_ANSWER_MAX),
		.encoding = encoding_asked(header_get(rq->headers, STR("Accept-Encoding"))) };
	int rc = rq->service->write != NULL ? answer_written(&a) : answer_by_kind(&a);

	if (rc == 0 && a.text.len != 0 && !rq->service->sums)
		sequencer_submit(press_source(rq->press)->shared->sequencer, rq->account, rq->reply,
		    buf_str(&a.text), a.encoding);
	else if (rc == 0 && a.text.len != 0)
		rc = encoding_message(a.encoding, &rq->answer, buf_str(&a.text), &rq->answer_hdr);
	if (rc != 0) {
		log_error("request " STR_FMT ": no memory for the answer", STR_ARG(rq->subject));
		buf_free(&rq->answer);
	}
	buf_free(&a.text);
	settings_release(a.settings);
}
