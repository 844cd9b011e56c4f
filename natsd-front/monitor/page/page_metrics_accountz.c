/*
 * The part of /metrics that prometheus-nats-exporter makes of /accountz.
 */
#include "config.h"

#include "natsd-front/account/claimed.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page_claims.h"
#include "natsd-front/monitor/page/page_metrics.h"

#define PREFIX "gnatsd_accountz"

enum figure { CLIENTS, LEAFS, SUBSCRIPTIONS, SYSTEM, EXPIRED, COMPLETE, JETSTREAM, FIGURES };

static const char *const figure_names[FIGURES] = { [CLIENTS] = "client_connections",
	[LEAFS] = "leafnode_connections", [SUBSCRIPTIONS] = "subscriptions", [SYSTEM] = "is_system",
	[EXPIRED] = "expired", [COMPLETE] = "complete", [JETSTREAM] = "jetstream_enabled" };

/* From the account's JWT; 0 without one. */
static const struct {
	const char *name, *path;
} limits[] = {
	{ "limit_subs", "limits.subs" },
	{ "limit_data", "limits.data" },
	{ "limit_payload", "limits.payload" },
	{ "limit_imports", "limits.imports" },
	{ "limit_exports", "limits.exports" },
	{ "limit_wildcards", "limits.wildcards" },
	{ "limit_conn", "limits.conn" },
	{ "limit_leaf", "limits.leaf" },
};

static uint64_t
figure_of(const struct facts *f, const struct facts_account *a, enum figure figure)
{
	switch (figure) {
	case CLIENTS:
		return (a->conns);
	case LEAFS:
		return (a->leafs);
	case SUBSCRIPTIONS:
		return (a->stats.subs);
	case SYSTEM:
		return (facts_is_system(f, a));
	case EXPIRED:
		return (a->claimed != NULL && claimed_expired(a->claimed));
	case COMPLETE:
		return (page_claims_complete(a));
	case JETSTREAM:
	case FIGURES:
		break;
	}
	return (a->said->jetstream.enabled);
}

static struct str
limit_of(const struct facts_account *a, const char *path)
{
	struct json_value v;

	if (a->claimed == NULL)
		return (STR("0"));
	v = pick_path(a->claimed->claims.jwt.body, path);
	return (v.kind == JSON_NUMBER ? v.text : str_eq(v.text, STR("true")) ? STR("1") : STR("0"));
}

static void
begin_sample(struct metrics *m, const struct facts *f, const struct facts_account *a)
{
	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_label(m, "account_id", str_of(a->name));
	metrics_label(m, "account_name", facts_account_tag(a));
}

void
page_metrics_accountz(struct metrics *m, const struct facts *f)
{
	for (enum figure figure = 0; figure < FIGURES; figure++) {
		metrics_family(m, PREFIX, str_of(figure_names[figure]), METRICS_GAUGE, NULL);
		for (size_t k = 0; k < f->naccounts; k++) {
			begin_sample(m, f, &f->accounts[k]);
			metrics_u64(m, figure_of(f, &f->accounts[k], figure));
		}
	}
	for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
		metrics_family(m, PREFIX, str_of(limits[i].name), METRICS_GAUGE, NULL);
		for (size_t k = 0; k < f->naccounts; k++) {
			begin_sample(m, f, &f->accounts[k]);
			metrics_digits(m, limit_of(&f->accounts[k], limits[i].path));
		}
	}
}
