#include "config.h"

#include "natsd-supervisor/config/features.h"

#include <string.h>

#include "common/base/buf.h"

struct flag {
	struct str name;
	bool on;
	const struct option_row *row; /* NULL: unsupported */
};

static const char *const known[] = { "js_ack_fc_v2", "js_api_reply_v2", "js_raft_delete_range",
	"js_snapshot_sources", NULL };

/* Reads one line "name TAB value" and steps over it. */
static bool
next_flag(const char **at, struct flag *f)
{
	const char *tab = strchr(*at, '\t'), *end = strchr(*at, '\n');

	if (tab == NULL || end == NULL)
		return (false);
	*f = (struct flag){ .name = { *at, (size_t)(tab - *at) }, .on = tab[1] == 't' };
	for (const char *const *name = known; *name != NULL; name++)
		if (str_eq(f->name, str_of(*name)))
			f->row = options_row(*name);
	*at = end + 1;
	return (true);
}

void
features_resolve(struct options *o)
{
	struct flag f;

	for (const char *at = o->feature_flags; next_flag(&at, &f);)
		if (f.row != NULL)
			option_set_number(o, f.row, f.on);
}

/* Logs the supported or the unsupported flags in one line; false if there are none. */
static bool
log_list(const struct options *o, bool supported, const char *label)
{
	static const char *const states[2][2] = { { " (disabled)", " (opt-in)" },
		{ " (opt-out)", " (enabled)" } };
	struct buf list = BUF_INIT(LOG_TEXT_MAX);
	struct flag f;
	bool any;

	for (const char *at = o->feature_flags; next_flag(&at, &f);)
		if ((f.row != NULL) == supported)
			(void)buf_addf(&list, "%s" STR_FMT "%s", list.len > 0 ? ", " : "",
			    STR_ARG(f.name), f.row != NULL ? states[f.row->number][f.on] : "");
	any = list.len > 0;
	if (any)
		log_info("%s" STR_FMT, label, STR_ARG(buf_str(&list)));
	buf_free(&list);
	return (any);
}

void
features_log_start(const struct options *o)
{
	if (o->feature_flags[0] == '\0')
		return;
	log_info("  Feature flags:");
	if (!log_list(o, true, "    Configured:    "))
		log_info("    Configured:    none");
	(void)log_list(o, false, "    Unsupported:   ");
}

void
features_log_reload(const struct options *old, const struct options *next)
{
	bool changed = false;

	if (strcmp(old->feature_flags, next->feature_flags) == 0)
		return;
	for (const char *const *name = known; *name != NULL; name++) {
		if (!option_differs(options_row(*name), old, next))
			continue;
		changed = true;
		log_info("Reloaded: feature_flags %s = %s", *name,
		    option_number(next, options_row(*name)) != 0 ? "true" : "false");
	}
	if (!log_list(next, false, "Reloaded: feature_flags, unsupported: ") && !changed)
		log_info("Reloaded: feature_flags");
}
