/* The `compression` of routes and leaf nodes: a mode, or a map with thresholds for s2_auto. */
#include "config.h"

#include <stdio.h>

#include "common/text/duration.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/loader.h"

#define THRESHOLDS_MAX 4

static const char *
read_mode(struct loader *l, const struct conf_value *v, const char *on_mode)
{
	const char *const modes[][2] = {
		{ "not supported|not_supported", "not supported" },
		{ "off|disabled|false", "off" },
		{ "accept", "accept" },
		{ "on|enabled|true", on_mode },
		{ "auto|s2_auto", "s2_auto" },
		{ "fast|s2_fast", "s2_fast" },
		{ "better|s2_better", "s2_better" },
		{ "best|s2_best", "s2_best" },
	};
	char quoted[QUOTE_TEXT_MAX];

	if (v->kind == CONF_BOOL)
		return (v->boolean ? on_mode : "off");
	if (v->kind != CONF_STRING) {
		loader_error(l, "field \"compression\" should be a boolean or a structure, got %s",
		    conf_type_name(v));
		return (NULL);
	}
	for (size_t i = 0; i < sizeof(modes) / sizeof(modes[0]); i++)
		if (loader_key(v->string, modes[i][0]))
			return (modes[i][1]);
	loader_error(l, "unsupported compression mode %s", quote(v->string, quoted));
	return (NULL);
}

/* A threshold of zero skips its level.  Returns their number without trailing zeros; -1. */
static int
read_thresholds(const struct conf_value *list, int64_t out[THRESHOLDS_MAX], struct err *e)
{
	int n = 0;

	for (size_t i = 0; i < list->array.n; i++) {
		int64_t ns;

		if (list->array.at[i]->kind != CONF_STRING)
			return (err_set(e, "an RTT threshold should be a duration"));
		if (duration_parse(list->array.at[i]->string, &ns, e) != 0)
			return (-1);
		if (ns <= 0)
			continue;
		if (n != 0 && ns < out[n - 1])
			return (err_set(e, "RTT threshold values should be in ascending order"));
		if (i >= THRESHOLDS_MAX)
			return (err_set(e, "compression mode \"s2_auto\" should have no more than 4 RTT "
			    "thresholds"));
		out[i] = ns;
		n = (int)i + 1;
	}
	if (n == 0)
		return (err_set(e, "compression mode \"s2_auto\" requires at least one RTT threshold"));
	return (n);
}

static bool
print_auto(struct loader *l, const struct conf_value *list, char out[COMPRESSION_TEXT_MAX])
{
	int64_t ns[THRESHOLDS_MAX] = { 10000000, 50000000, 100000000 };
	struct err e;
	int n = 3;

	if (list != NULL && !loader_want(l, list, CONF_ARRAY))
		return (false);
	if (list != NULL && list->array.n != 0) {
		memset(ns, 0, sizeof(ns));
		if ((n = read_thresholds(list, ns, &e)) < 0)
			loader_error(l, "%s", e.text);
	}
	for (int i = 0; i < n; i++)
		snprintf(out + strlen(out), COMPRESSION_TEXT_MAX - strlen(out), " %lld", (long long)ns[i]);
	return (n > 0);
}

bool
compression_read(struct loader *l, const struct conf_value *v, const char *on_mode,
    char out[COMPRESSION_TEXT_MAX])
{
	const struct conf_value *thresholds = NULL;
	const char *mode;

	loader_look(l, v);
	mode = v->kind == CONF_MAP ? on_mode : read_mode(l, v, on_mode);
	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "mode"))
			mode = read_mode(l, item->value, on_mode);
		else if (loader_key(item->key, "rtt_thresholds|thresholds|rtts|rtt"))
			thresholds = item->value;
		else
			loader_unknown(l, item);
	}
	if (mode == NULL)
		return (false);
	snprintf(out, COMPRESSION_TEXT_MAX, "%s", mode);
	return (strcmp(mode, "s2_auto") != 0 || print_auto(l, thresholds, out));
}
