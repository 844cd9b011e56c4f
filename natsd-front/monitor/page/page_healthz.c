/*
 * /healthz: may work be sent here (12)?
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/options/access.h"
#include "common/text/quote.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/account/claimed.h"
#include "natsd-front/monitor/page/page_leafz.h"

#define QUOTED_MAX 256

struct verdict {
	int code;
	const char *type; /* NULL: healthy */
	char error[4 * QUOTED_MAX];
	const char *account, *stream, *consumer; /* that were not found */
	struct json_value faults;		 /* of streams: all, of which error is the first */
	size_t missing_remotes;			 /* likewise */
};

static int
healthz_parse(struct page_call *call)
{
	struct page_healthz *h = &call->healthz;
	struct params *p = &call->params;
	bool old_word = false;

	if (params_bool(p, "js-enabled", &old_word) != 0)
		return (-1);
	if (old_word)
		log_warn("Healthcheck: js-enabled deprecated, use js-enabled-only instead");
	if (params_bool(p, "js-enabled-only", &h->js_enabled_only) != 0 ||
	    params_bool(p, "js-server-only", &h->js_server_only) != 0 ||
	    params_bool(p, "js-meta-only", &h->js_meta_only) != 0 ||
	    params_bool(p, "leaf-remotes-connected", &h->leaf_remotes) != 0 ||
	    params_bool(p, "operators-valid", &h->operators_valid) != 0 ||
	    params_bool(p, "details", &h->details) != 0)
		return (-1);
	h->js_enabled_only |= old_word;
	h->account = params_text(p, "account");
	h->stream = params_text(p, "stream");
	h->consumer = params_text(p, "consumer");
	return (0);
}

static void
healthz_needs(const struct page_call *call, struct facts_needs *needs)
{
	const struct page_healthz *h = &call->healthz;

	needs->accounts = h->account != NULL;
	needs->workers = h->leaf_remotes;
	needs->what = SNAPSHOT_LEAFS;
	if (!h->js_enabled_only && !h->js_server_only)
		needs->js = (struct frame_query){ .parts = QUERY_HEALTH,
			.account = str_of(h->account),
			.stream = str_of(h->stream),
			.consumer = str_of(h->consumer) };
}

/* ---- the verdict ---- */

static struct verdict
verdict(int code, const char *type, const char *error)
{
	struct verdict v = { .code = code, .type = type };

	snprintf(v.error, sizeof(v.error), "%s", error);
	return (v);
}

static bool
has_jetstream(const struct facts *f, const char *name)
{
	const struct facts_account *a = facts_account_named(f, str_of(name));

	return (a != NULL && a->said->jetstream.enabled);
}

/* One valid operator is enough; otherwise the error names the one that expired last. */
static int
check_operators(const struct trust *t, struct err *e)
{
	const struct operator_claims *last = t->operators;

	for (size_t i = 0; i < t->noperators; i++) {
		if (trust_check_operator(&t->operators[i], NULL) == 0)
			return (0);
		if (t->operators[i].jwt.expires > last->jwt.expires)
			last = &t->operators[i];
	}
	return (t->noperators == 0 ? 0 : trust_check_operator(last, e));
}

static bool
reports(const struct facts *f, const char *key)
{
	return (str_eq(pick_path(js_report(f), key).text, STR("true")));
}

static struct verdict
judge_names(const struct page_healthz *h, const struct facts *f)
{
	char account[QUOTED_MAX], stream[QUOTED_MAX], consumer[QUOTED_MAX];
	struct verdict v = { .code = 404, .account = h->account };

	quote_into(account, sizeof(account), str_of(h->account));
	quote_into(stream, sizeof(stream), str_of(h->stream));
	quote_into(consumer, sizeof(consumer), str_of(h->consumer));
	if (h->account != NULL && !has_jetstream(f, h->account)) {
		v.type = "ACCOUNT";
		snprintf(v.error, sizeof(v.error), "JetStream account %s not found", account);
	} else if (h->stream != NULL && !reports(f, "stream_found")) {
		v.type = "STREAM";
		v.stream = h->stream;
		snprintf(v.error, sizeof(v.error), "JetStream stream %s not found on account %s",
		    stream, account);
	} else if (h->consumer != NULL && !reports(f, "consumer_found")) {
		v.type = "CONSUMER";
		v.stream = h->stream;
		v.consumer = h->consumer;
		snprintf(v.error, sizeof(v.error), "JetStream consumer %s not found for stream %s "
		    "on account %s", consumer, stream, account);
	} else {
		v.code = 200;
	}
	return (v);
}

bool
page_health_counts(const struct page_healthz *h, const struct facts *f, struct json_value fault)
{
	char *account = js_text(pick(fault, "account"));
	bool has_expired = facts_has_expired(f, str_of(account));

	free(account);
	return (!has_expired && !(h->overlooks_joining && pick_bool(fault, "is_joining")));
}

static bool
next_fault(const struct page_healthz *h, const struct facts *f, struct json_value faults, size_t *at,
    struct json_value *fault)
{
	while (pick_next(faults, at, fault))
		if (page_health_counts(h, f, *fault))
			return (true);
	return (false);
}

/* As in nats-server, a cluster looks for the names first, and quotes the account differently. */
static struct verdict
judge_expired(const struct page_healthz *h, const struct facts *f)
{
	struct verdict v = judge_names(h, f);
	char quote = f->o->js_cluster_size > 0 ? '"' : '\'';

	if (f->o->js_cluster_size > 0 && v.type != NULL)
		return (v);
	v = (struct verdict){ .code = 503, .type = "ACCOUNT", .account = h->account };
	snprintf(v.error, sizeof(v.error), "JetStream account %c%s%c is expired", quote, h->account, quote);
	return (v);
}

static struct verdict
judge_streams(const struct page_healthz *h, const struct facts *f)
{
	struct json_value faults = pick_path(js_report(f), "faults"), first;
	struct verdict v;
	size_t at = 0;
	char *error;

	if (pick_path(js_report(f), "meta_fault").kind == JSON_STRING) {
		error = js_text(pick_path(js_report(f), "meta_fault"));
		v = verdict(503, "JETSTREAM", error != NULL ? error : JS_UNAVAILABLE);
		free(error);
		return (v);
	}
	if (h->js_meta_only && f->o->js_cluster_size > 0)
		return (verdict(200, NULL, ""));
	if (h->account != NULL && facts_has_expired(f, str_of(h->account)))
		return (judge_expired(h, f));
	if (!next_fault(h, f, faults, &at, &first))
		return (judge_names(h, f));
	error = js_text(pick_path(first, "error"));
	v = verdict(503, "STREAM", error != NULL ? error : JS_UNAVAILABLE);
	v.faults = faults;
	free(error);
	return (v);
}

static struct verdict
judge_remotes(const struct facts *f)
{
	struct verdict v = verdict(200, NULL, "");
	struct err why;

	for (uint32_t at = 0; page_leaf_next_missing(f, &at, &why); v.missing_remotes++)
		if (v.missing_remotes == 0)
			v = verdict(503, "CONNECTION", why.text);
	return (v);
}

/* js-enabled-only serves liveness probes, so a natsd-js that is busy or starting passes it. */
static struct verdict
judge(const struct page_healthz *h, const struct facts *f)
{
	struct verdict remotes;
	struct err why;

	if (h->stream != NULL && h->account == NULL)
		return (verdict(400, "BAD_REQUEST",
		    "\"account\" must not be empty when checking stream health"));
	if (h->consumer != NULL && h->stream == NULL)
		return (verdict(400, "BAD_REQUEST",
		    "\"stream\" must not be empty when checking consumer health"));
	if (!f->listening)
		return (verdict(500, "CONNECTION",
		    "failed to be ready for connections after 1ms: server"));
	if (h->leaf_remotes && (remotes = judge_remotes(f)).type != NULL)
		return (remotes);
	if (h->operators_valid && check_operators(f->settings->trust, &why) != 0)
		return (verdict(503, "CONNECTION", why.text));
	if (h->js_server_only || !f->o->jetstream ||
	    (h->js_enabled_only && f->roles[PEER_JS].state != CTL_PEER_WAITING))
		return (verdict(200, NULL, ""));
	if (h->js_enabled_only || f->js_report == NULL)
		return (verdict(503, "JETSTREAM", JS_UNAVAILABLE));
	return (judge_streams(h, f));
}

static const char *
status_of(const struct verdict *v, bool details)
{
	if (v->type == NULL)
		return ("ok");
	if (v->code == 503 && strcmp(v->type, "CONNECTION") == 0)
		return ("unavailable");
	return (details || v->code == 400 || v->code == 500 ? "error" : "unavailable");
}

const char *
page_health_status(const struct page_healthz *h, const struct facts *f)
{
	struct verdict v = judge(h, f);

	return (status_of(&v, h->details));
}

int
page_health_check(const struct page_healthz *h, const struct facts *f, struct err *e)
{
	struct verdict v = judge(h, f);

	return (v.type == NULL ? 0 : err_set(e, "%s", v.error));
}

/* ---- the page ---- */

static void
tell(const struct verdict *v, const struct page_healthz *h, const struct facts *f)
{
	char quoted[sizeof(v->error)];
	struct json_value fault;
	size_t n = v->missing_remotes;

	for (size_t at = 0; next_fault(h, f, v->faults, &at, &fault);)
		n++;
	quote_into(quoted, sizeof(quoted), str_of(v->error));
	if (h->details)
		log_warn("Healthcheck failed: %zu errors", n == 0 ? 1 : n);
	else
		log_warn("Healthcheck failed: %s", quoted);
}

static void
write_error(struct json_out *j, const struct verdict *v, const char *error)
{
	json_object_begin(j);
	json_kstr(j, "type", str_of(v->type));
	json_kstr_oe(j, "account", str_of(v->account));
	json_kstr_oe(j, "stream", str_of(v->stream));
	json_kstr_oe(j, "consumer", str_of(v->consumer));
	json_kstr(j, "error", str_of(error));
	json_object_end(j);
}

static void
write_errors(struct json_out *j, const struct verdict *v, const struct page_healthz *h, const struct facts *f)
{
	struct json_value fault;
	struct err why;

	json_key(j, "errors");
	json_array_begin(j);
	if (v->faults.kind == JSON_ARRAY)
		for (size_t at = 0; next_fault(h, f, v->faults, &at, &fault);) {
			json_object_begin(j);
			js_copy_members(j, fault);
			json_object_end(j);
		}
	else if (v->missing_remotes == 0)
		write_error(j, v, v->error);
	else
		for (uint32_t at = 0; page_leaf_next_missing(f, &at, &why);)
			write_error(j, v, why.text);
	json_array_end(j);
}

static int
healthz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct verdict v = judge(&call->healthz, f);
	struct json_out j;

	call->status = v.code;
	if (v.type != NULL)
		tell(&v, &call->healthz, f);
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_kstr(&j, "status", str_of(status_of(&v, call->healthz.details)));
	if (call->message) /* HTTP says it in its own line */
		json_ki64(&j, "status_code", v.code);
	if (!call->healthz.details)
		json_kstr_oe(&j, "error", str_of(v.error));
	else if (v.type != NULL)
		write_errors(&j, &v, &call->healthz, f);
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_healthz = {
	.path = "/healthz",
	.counter = FACTS_HEALTHZ,
	.count_first = true,
	.parse = healthz_parse,
	.needs = healthz_needs,
	.build = healthz_build,
};
