#include "config.h"

#include "natsd-js/reload.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/message/ctl.h"
#include "natsd-js/core/lane.h"
#include "natsd-js/group/group.h"
#include "natsd-js/serve/account.h"
#include "natsd-js/stream/js_stream.h"

static int
check_limit(const struct jetstream *js, enum storage storage, int64_t old, int64_t next, struct err *e)
{
	const char *name = storage == STORAGE_MEMORY ? "max_memory_store" : "max_file_store";
	const struct lane *l = js->lanes[storage];
	uint64_t needed = l == NULL ? 0 : MAX(l->reserved_bytes, l->used_bytes);

	if (next >= old)
		return (0);
	if (js->loading_streams > 0)
		return (err_set(e, "%s cannot be lowered while streams are being loaded; try again", name));
	if (needed > (uint64_t)next)
		return (err_set(e, "config reload not supported for decreasing jetstream max memory and store: %s of %" PRId64
		    " bytes is below the %" PRIu64 " that streams hold or have reserved", name, next, needed));
	return (0);
}

static bool
needs_previous_key(const struct jetstream *js)
{
	const struct lane *files = js->lanes[STORAGE_FILE];

	return ((files != NULL && store_rotation(files->store).needs_previous) || (!js->standalone && js->groups->key_id != js->key_id));
}

int
reload_check(const struct jetstream *js, const struct options *next, struct err *e)
{
	const struct options *old = js->options;
	const struct lane *files = js->lanes[STORAGE_FILE];

	if ((options_change_key(old, next) || strcmp(old->js_prev_key, next->js_prev_key) != 0) && needs_previous_key(js))
		return (err_set(e, "the keys cannot change until the key rotation is done"));
	if (options_change_key(old, next) && files != NULL && store_is_full(files->store))
		return (err_set(e, "the key cannot change while the disk is full"));
	if (check_limit(js, STORAGE_MEMORY, old->js_max_memory, next->js_max_memory, e) != 0)
		return (-1);
	return (check_limit(js, STORAGE_FILE, old->js_max_store, next->js_max_store, e));
}

/* Whether the account has JetStream after the reload.  One that a JWT defines is not in the
 * options. */
static bool
keeps_jetstream(const struct js_account *a, const struct options *next)
{
	const struct access *access = next->access;

	for (size_t i = 0; next->jetstream && i < access->naccounts; i++)
		if (str_eq(access->accounts[i].name, a->name))
			return (access->accounts[i].jetstream.enabled);
	return (next->jetstream && js_account_has_jwt(a));
}

void
reload_tell_impact(const struct jetstream *js, const struct options *next)
{
	const struct js_account *a;
	const struct js_stream *h;
	char name[CTL_TEXT_MAX];
	uint64_t n = 0, in_memory = 0;

	NAME_LIST_FOREACH(a, &js->accounts) {
		if (!a->limits.enabled || name_list_last(&a->streams) == NULL || keeps_jetstream(a, next))
			continue;
		NAME_LIST_FOREACH(h, &a->streams) {
			in_memory += h->lane->index == STORAGE_MEMORY;
			if (n++ >= CTL_IMPACT_NAMES_MAX)
				continue;
			snprintf(name, sizeof(name), STR_FMT " " STR_FMT, STR_ARG(a->name), STR_ARG(h->name));
			hub_tell_impact(js->hub, &(struct ctl_impact){ .kind = IMPACT_STREAMS, .name = str_of(name) });
		}
	}
	hub_tell_impact(js->hub, &(struct ctl_impact){ .kind = IMPACT_STREAMS, .count = n });
	if (next->plan_counts_memory)
		hub_tell_impact(js->hub, &(struct ctl_impact){ .kind = IMPACT_MEMORY_STREAMS, .count = in_memory });
}

void
reload_write_rotation(struct json_out *j, const struct jetstream *js)
{
	struct store_rotation r;

	if (js->lanes[STORAGE_FILE] == NULL || (js->options->js_key[0] == '\0' && js->options->js_prev_key[0] == '\0'))
		return;
	r = store_rotation(js->lanes[STORAGE_FILE]->store);
	json_key(j, "key_rotation");
	json_object_begin(j);
	json_kstr(j, "state", r.rewrites || needs_previous_key(js) ? STR("running") : STR("done"));
	json_ku64(j, "rewritten_bytes", r.rewritten_bytes);
	json_object_end(j);
}
