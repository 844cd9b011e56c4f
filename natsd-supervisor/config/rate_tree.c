#include "config.h"

#include "natsd-supervisor/config/rate_tree.h"

#include <stdlib.h>

#include "common/crypto/nkey.h"
#include "common/options/access.h"
#include "common/options/rate_rule.h"
#include "common/text/duration.h"
#include "common/text/quote.h"

/* ---- the entries ---- */

static void
set_name(struct loader *l, struct rate_rule *r, enum rate_kind kind, const struct conf_value *v)
{
	if (!loader_want(l, v, CONF_STRING))
		return;
	if (r->name.n > 0) {
		loader_error(l, "a rate limit is for a user or for an account, not for both");
	} else if (v->string.n == 0 || memchr(v->string.p, '\n', v->string.n) != NULL ||
	    memchr(v->string.p, '\0', v->string.n) != NULL) {
		loader_error(l, STR_FMT " of a rate limit is empty, or holds a newline or a NUL", STR_ARG(l->key));
	} else {
		r->kind = kind;
		r->name = v->string;
	}
}

static void
set_rate(struct loader *l, int64_t *rate, const struct conf_value *v)
{
	if (!loader_want(l, v, CONF_INT))
		return;
	if (v->integer < 1 || v->integer > RATE_MAX)
		loader_error(l, STR_FMT " value %lld is not between 1 and %lld", STR_ARG(l->key),
		    (long long)v->integer, (long long)RATE_MAX);
	else
		*rate = v->integer;
}

static void
set_burst(struct loader *l, struct rate_rule *r, const struct conf_value *v)
{
	struct err e;

	if (v->kind != CONF_STRING || duration_parse(v->string, &r->burst_ns, &e) != 0 ||
	    r->burst_ns < RATE_BURST_MIN_NS || r->burst_ns > RATE_BURST_MAX_NS)
		loader_error(l, "burst must be a duration between \"50ms\" and \"1h\"");
}

/* False: it is wrong, and that was reported. */
static bool
read_entry(struct loader *l, struct rate_rule *r, const struct conf_value *v)
{
	size_t errors = l->report->errors.len;

	*r = (struct rate_rule){ .burst_ns = RATE_BURST_NS };
	if (!loader_want(l, v, CONF_MAP))
		return (false);
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "user"))
			set_name(l, r, RATE_USER, item->value);
		else if (loader_key(item->key, "account"))
			set_name(l, r, RATE_ACCOUNT, item->value);
		else if (loader_key(item->key, "msgs"))
			set_rate(l, &r->per_second[RATE_MSGS], item->value);
		else if (loader_key(item->key, "bytes"))
			set_rate(l, &r->per_second[RATE_BYTES], item->value);
		else if (loader_key(item->key, "burst"))
			set_burst(l, r, item->value);
		else
			loader_unknown(l, item);
	}
	if (l->report->errors.len != errors)
		return (false);
	if (r->name.n > 0 && (r->per_second[RATE_MSGS] > 0 || r->per_second[RATE_BYTES] > 0))
		return (true);
	loader_error(l, "a rate limit needs a user or an account, and msgs or bytes");
	return (false);
}

static void
store_rules(struct loader *l, const struct option_row *row, struct rate_rules *rules)
{
	struct buf lines = BUF_INIT((size_t)row->max);
	char quoted[QUOTE_TEXT_MAX];
	struct err e;
	int rc = 0;

	qsort(rules->at, rules->n, sizeof(*rules->at), rate_rule_compare);
	for (size_t i = 0; i < rules->n; i++) {
		const struct rate_rule *r = &rules->at[i];

		if (i > 0 && rate_rule_compare(r - 1, r) == 0)
			loader_error(l, "duplicate rate limit for %s %s", rate_kind_name(r->kind),
			    quote(r->name, quoted));
		rc |= rate_rule_write(r, &lines);
	}
	if (rc != 0)
		loader_error(l, "too many rate limits");
	else if (option_set_string(l->o, row, buf_str(&lines), &e) != 0)
		loader_error(l, "%s", e.text);
	buf_free(&lines);
}

void
rate_set_limits(struct loader *l, const struct option_row *row, const struct conf_value *v)
{
	struct rate_rules rules = { .n = 0 };

	if (!loader_want(l, v, CONF_ARRAY))
		return;
	if ((rules.at = calloc(v->array.n + 1, sizeof(*rules.at))) == NULL) {
		loader_error(l, "out of memory");
		return;
	}
	for (size_t i = 0; i < v->array.n; i++)
		if (read_entry(l, &rules.at[rules.n], v->array.at[i]))
			rules.n++;
	loader_look(l, v);
	store_rules(l, row, &rules);
	free(rules.at);
}

/* ---- their names ---- */

static void
mark(const struct rate_rules *rules, bool *known, enum rate_kind kind, struct str name)
{
	const struct rate_rule *r = rate_rules_find(rules, kind, name);

	if (r != NULL)
		known[r - rules->at] = true;
}

static void
mark_configured(const struct options *o, const struct rate_rules *rules, bool *known)
{
	const struct access *a = o->access;

	for (size_t i = 0; i < a->naccounts; i++)
		mark(rules, known, RATE_ACCOUNT, a->accounts[i].name);
	for (size_t i = 0; i < a->nusers; i++)
		mark(rules, known, RATE_USER, a->users[i].nkey.n > 0 ? a->users[i].nkey : a->users[i].name);
	mark(rules, known, RATE_USER, a->user);
	mark(rules, known, RATE_USER, str_of(o->ws_user));
	mark(rules, known, RATE_USER, str_of(o->mqtt_user));
}

/* An auth callout can give a user any name, and in operator mode any account can have one. */
static int
check_name(const struct options *o, const struct rate_rule *r, bool configured, struct err *e)
{
	char quoted[QUOTE_TEXT_MAX];

	if (options_operator_mode(o)) {
		if (r->kind == RATE_USER || nkey_is(r->name, NKEY_ACCOUNT))
			return (0);
		return (err_set(e, "natsd.rate_limits: account %s is not a public account key",
		    quote(r->name, quoted)));
	}
	if (configured || (r->kind == RATE_USER && o->callout_issuer[0] != '\0'))
		return (0);
	return (err_set(e, "natsd.rate_limits: there is no %s %s", rate_kind_name(r->kind),
	    quote(r->name, quoted)));
}

int
rate_check(const struct options *o, struct err *e)
{
	struct rate_rules rules;
	bool *known;
	int rc = 0;

	if (rate_rules_read(&rules, o->rate_limits, e) != 0)
		return (-1);
	if (rules.n == 0)
		return (0);
	if ((known = calloc(rules.n, sizeof(*known))) == NULL) {
		free(rules.at);
		return (err_set(e, "out of memory"));
	}
	mark_configured(o, &rules, known);
	for (size_t i = 0; i < rules.n && rc == 0; i++)
		rc = check_name(o, &rules.at[i], known[i], e);
	free(known);
	free(rules.at);
	return (rc);
}
