/*
 * The exports and imports of an account, for /accountz.
 */
#include "config.h"

#include "common/options/access.h"
#include "common/subject/subject.h"
#include "natsd-front/account/account.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/monitor/page/page.h"

static void
tracking_json(struct json_out *j, const char *key, const struct access_export *x)
{
	if (x->latency_subject.n == 0)
		return;
	json_key(j, key);
	json_object_begin(j);
	if (x->latency_sampling == 0)
		json_kstr(j, "sampling", STR("headers"));
	else
		json_ku64(j, "sampling", x->latency_sampling);
	json_kstr(j, "results", x->latency_subject);
	json_object_end(j);
}

static void
percentiles_json(struct json_out *j, struct export_latency *l)
{
	struct histogram total;

	if (l == NULL)
		return;
	pthread_mutex_lock(&l->lock);
	total = l->total;
	pthread_mutex_unlock(&l->lock);
	json_key(j, "total_latency");
	json_object_begin(j);
	json_ku64(j, "samples", total.count);
	json_ki64(j, "p50", histogram_percentile(&total, 50));
	json_ki64(j, "p90", histogram_percentile(&total, 90));
	json_ki64(j, "p99", histogram_percentile(&total, 99));
	json_object_end(j);
}

/* live is NULL unless natsd's own figures are wanted; likewise below. */
static void
export_json(struct json_out *j, const struct access_export *x, const struct account *live)
{
	static const char *const responses[] = { "Singleton", "Streamed", "Chunked" };

	json_object_begin(j);
	json_kstr(j, "subject", x->subject);
	json_kstr(j, "type", str_of(x->service ? "service" : "stream"));
	if (x->service)
		json_kstr(j, "response_type", str_of(responses[x->response]));
	tracking_json(j, "service_latency", x);
	if (x->approved.n != 0) {
		json_key(j, "approved_accounts");
		json_array_begin(j);
		for (size_t i = 0; i < x->approved.n; i++)
			json_str(j, x->approved.at[i].subject);
		json_array_end(j);
	}
	if (live != NULL && x->latency_subject.n != 0)
		percentiles_json(j, account_latency(live, x->subject));
	json_object_end(j);
}

struct shadows {
	struct json_out *j;
	struct str local;
};

/* A subscription of the importer's own that gets some of the requests as well. */
static void
list_shadow(struct trie_sub *node, void *arg)
{
	const struct sub *s = (const struct sub *)node;
	const struct shadows *list = arg;

	if (s->kind == SUB_CONN && subject_subset(sub_subject(s), list->local))
		json_str(list->j, sub_subject(s));
}

static void
import_json(struct json_out *j, const struct access *all, const struct access_import *im,
    const struct account *live)
{
	const struct access_export *x = access_export_of(all, im);

	json_object_begin(j);
	json_kstr(j, "subject", im->remote);
	json_kstr(j, "account", all->accounts[im->account].name);
	if (x->service)
		json_kstr(j, "to", im->local);
	json_kstr(j, "local_subject", im->local);
	json_kstr(j, "type", str_of(x->service ? "service" : "stream"));
	json_kbool(j, "invalid", false);
	json_kbool(j, "share", x->service && im->share);
	json_kbool(j, "tracking", false); /* true only of single responses */
	tracking_json(j, "latency", x);
	if (live != NULL && x->service) {
		json_key(j, "shadowed_by");
		json_array_begin(j);
		trie_visit(live->trie, list_shadow, &(struct shadows){ j, im->local });
		json_array_end(j);
	}
	json_object_end(j);
}

void
page_sharing(struct json_out *j, const struct facts *f, const struct facts_account *a, bool natsd)
{
	const struct account *live = natsd ? a->live : NULL;

	if (a->said->nexports != 0) {
		json_key(j, "exports");
		json_array_begin(j);
		for (size_t i = 0; i < a->said->nexports; i++)
			export_json(j, &a->said->exports[i], live);
		json_array_end(j);
	}
	if (a->said->nimports != 0) {
		json_key(j, "imports");
		json_array_begin(j);
		for (size_t i = 0; i < a->said->nimports; i++)
			import_json(j, f->o->access, &a->said->imports[i], live);
		json_array_end(j);
	}
	if (live != NULL)
		json_ku64(j, "pending_responses", live->responses);
}
