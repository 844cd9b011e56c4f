#include "config.h"

#include "natsd-supervisor/config/changes.h"

#include <sys/param.h>

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/options/tls_options.h"
#include "natsd-supervisor/config/loader.h"
#include "natsd-supervisor/config/reload_diff.h"

#define COUNT(list) (sizeof(list) / sizeof((list)[0]))

/* A member of struct options that can be judged by itself. */
struct unit {
	const char *keys; /* the settings that decide it, separated by '|'; "": it is derived */
	size_t offset, size;
	const struct option_row *row; /* or NULL */
	bool differs;		      /* as far as the options tell */
	bool is_listed;
	enum change_effect effect;
	struct err reason;
};

struct search {
	const struct change_side *old, *next;
	const struct cli *cli;
	struct unit *units;
	size_t nunits;
	struct changes *found;
	bool failed;
};

/* ---- units ---- */

#define PART(member, KEYS) \
	{ .keys = (KEYS), .offset = offsetof(struct options, member), .size = sizeof(((struct options *)NULL)->member) }

/* NOLINTBEGIN(bugprone-sizeof-expression): most members are pointers */
static const struct unit tls_parts[] = { PART(tls, "tls"), PART(ws_tls, "websocket.tls"), PART(mqtt_tls, "mqtt.tls"),
	PART(cluster_tls, "cluster.tls"), PART(leaf_tls, "leafnodes.tls"), PART(gateway_tls, "gateway.tls"),
	PART(resolver_tls, "resolver_tls") };
static const struct unit other_parts[] = { PART(access, "authorization.proxy_required|no_auth_user|system_account"),
	PART(gateways, "gateway.gateways"), PART(leaf, "leafnodes.remotes|leafnodes.authorization.users") };
/* NOLINTEND(bugprone-sizeof-expression) */

/* Some rows are filled by the reader of a whole block, and the keys also from their files. */
static const char *
keys_of(const struct option_row *r)
{
	static const char *const blocks[][2] = { { "AuthCallout", "authorization.auth_callout|authorization.auth_hook" },
		{ "AccountResolver", "resolver" }, { "FeatureFlags", "feature_flags" }, { "OCSPConfig", "ocsp" } };

	if (strcmp(r->field, "js_key") == 0)
		return ("jetstream.key|jetstream.ek|jetstream.encryption_key|natsd.key_file");
	if (strcmp(r->field, "js_prev_key") == 0)
		return ("jetstream.prev_key|jetstream.prev_ek|jetstream.prev_encryption_key|natsd.prev_key_file");
	for (size_t i = 0; r->keys[0] == '\0' && i < COUNT(blocks); i++)
		if (strcmp(r->name, blocks[i][0]) == 0)
			return (blocks[i][1]);
	return (r->keys);
}

static const struct tls_options *
tls_of(const struct unit *u, const struct options *o)
{
	return (*(struct tls_options *const *)(const void *)((const char *)o + u->offset));
}

static void
add_units(struct search *s, const struct option_row *rows, size_t nrows)
{
	const struct options *old = s->old->configured, *next = s->next->configured;

	for (const struct option_row *r = rows; r < rows + nrows; r++)
		if (option_differs(r, old, next))
			s->units[s->nunits++] = (struct unit){ .keys = keys_of(r), .offset = r->offset, .size = sizeof(char *),
				.row = r, .differs = true };
	for (const struct unit *u = tls_parts; u < tls_parts + COUNT(tls_parts); u++)
		if (!tls_options_equal(tls_of(u, old), tls_of(u, next))) {
			s->units[s->nunits] = *u;
			s->units[s->nunits++].differs = true;
		}
	for (size_t i = 0; i < COUNT(other_parts); i++)
		s->units[s->nunits++] = other_parts[i];
}

/* `mix` is a shallow copy, which owns nothing. */
static void
borrow(struct options *mix, const struct unit *u, const struct options *from)
{
	if (u->row != NULL && !option_is_string(u->row))
		option_set_number(mix, u->row, option_number(from, u->row));
	else
		memcpy((char *)mix + u->offset, (const char *)from + u->offset, u->size);
	if (u->row != NULL)
		mix->is_set[u->row->index] = from->is_set[u->row->index];
}

/* ---- verdicts ---- */

static void
find_js_restarts(struct search *s)
{
	const struct options *old = s->old->resolved, *next = s->next->resolved;

	for (struct unit *u = s->units; u < s->units + s->nunits; u++) {
		struct options mix = *old;

		borrow(&mix, u, next);
		if (mix.jetstream != old->jetstream || (next->jetstream && options_restart_js(old, &mix)))
			u->effect = CHANGE_RESTARTS_JS;
	}
}

static bool
is_refused_for(const struct search *s, const struct options *mix, const struct err *reason)
{
	struct err e;

	return (reload_diff_check(s->old->configured, mix, s->cli, &e) != 0 && strcmp(e.text, reason->text) == 0);
}

/* The unit that is refused for this reason by itself, or else one without which `rest` is not. */
static struct unit *
find_cause(const struct search *s, const struct options *rest, const struct err *reason)
{
	const struct options *old = s->old->configured;
	struct unit *accomplice = NULL;

	if (is_refused_for(s, old, reason)) /* a flag that a reload forgets */
		return (NULL);
	for (struct unit *u = s->units; u < s->units + s->nunits; u++) {
		struct options alone = *old, without = *rest;

		if (u->effect == CHANGE_NEEDS_RESTART)
			continue;
		borrow(&alone, u, rest);
		borrow(&without, u, old);
		if (is_refused_for(s, &alone, reason))
			return (u);
		if (!is_refused_for(s, &without, reason) && (accomplice == NULL || accomplice->keys[0] == '\0' || u->row != NULL))
			accomplice = u;
	}
	return (accomplice);
}

/* A reload names one refusal, so its cause is taken back until none is left. */
static void
find_refusals(struct search *s)
{
	struct options rest = *s->next->configured;
	struct err reason;

	while (reload_diff_check(s->old->configured, &rest, s->cli, &reason) != 0) {
		struct unit *u = find_cause(s, &rest, &reason);

		if (u == NULL) {
			s->units[s->nunits++] = (struct unit){ .keys = "", .effect = CHANGE_NEEDS_RESTART, .reason = reason };
			return;
		}
		u->effect = CHANGE_NEEDS_RESTART;
		u->reason = reason;
		borrow(&rest, u, s->old->configured);
	}
}

/* ---- from settings to units ---- */

static bool
names_match(struct str a, struct str b)
{
	static const char *const synonyms[] = { "websocket|ws", "leafnodes|leaf", "authorization|authentication",
		"listen|host|net", "listen|port", "http|http_port", "https|https_port" };

	for (size_t i = 0; i < COUNT(synonyms); i++)
		if (loader_key(a, synonyms[i]) && loader_key(b, synonyms[i]))
			return (true);
	return (a.n == b.n && strncasecmp(a.p, b.p, a.n) == 0);
}

/* One is the other, or a block around it. */
static bool
paths_overlap(struct str key, struct str path)
{
	while (key.n > 0 && path.n > 0)
		if (!names_match(str_cut(&key, '.'), str_cut(&path, '.')))
			return (false);
	return (true);
}

static bool
decides(const char *path, const struct unit *u)
{
	if (u->row == options_row("js_key") && paths_overlap(str_of(options_row("js_key_file")->keys), str_of(path)) &&
	    strchr(path, '.') != NULL)
		return (true);
	for (struct str keys = str_of(u->keys); keys.n > 0;)
		if (paths_overlap(str_cut(&keys, '|'), (struct str){ path, strcspn(path, "[") }))
			return (true);
	return (false);
}

/* ---- the list ---- */

static void
add_change(struct search *s, struct str setting, enum tree_edit edit, struct conf_pos place, const struct unit *u)
{
	struct changes *all = s->found;
	struct change *c = all->at;

	if (all->n == all->room && (c = reallocarray(c, 2 * all->room + 16, sizeof(*c))) != NULL) {
		all->at = c;
		all->room = 2 * all->room + 16;
	}
	if ((s->failed |= c == NULL))
		return;
	c = &all->at[all->n++];
	*c = (struct change){ strndup(setting.p, setting.n), edit, place, u == NULL ? CHANGE_LIVE : u->effect, NULL };
	if (c->effect == CHANGE_NEEDS_RESTART)
		s->failed |= (c->reason = strdup(u->reason.text)) == NULL;
	s->failed |= c->setting == NULL;
	all->worst = MAX(all->worst, c->effect);
}

/* A block that is added as a whole has a line for each refusal in it. */
static void
on_edit(void *ctx, const char *path, enum tree_edit edit, struct conf_pos place)
{
	struct search *s = ctx;
	const struct unit *worst = NULL;

	for (struct unit *u = s->units; u < s->units + s->nunits; u++) {
		if (!decides(path, u))
			continue;
		u->is_listed = true;
		if (worst != NULL && worst->effect == CHANGE_NEEDS_RESTART && u->effect == CHANGE_NEEDS_RESTART &&
		    strcmp(worst->reason.text, u->reason.text) != 0)
			add_change(s, str_of(path), edit, place, worst);
		if (worst == NULL || u->effect >= worst->effect)
			worst = u;
	}
	add_change(s, str_of(path), edit, place, worst);
}

/* Certificates, key files and flags change options without an edit, and so do defaults that follow other options. */
static void
add_unlisted(struct search *s)
{
	for (const struct unit *u = s->units; u < s->units + s->nunits; u++) {
		struct str keys = str_of(u->keys);

		if (!u->is_listed && (u->effect != CHANGE_LIVE || (u->differs && keys.n > 0)))
			add_change(s, keys.n > 0 ? str_cut(&keys, '|') : str_of(u->row != NULL ? u->row->field : "flags"), TREE_CHANGED,
			    (struct conf_pos){ .file = NULL }, u);
	}
}

static int
change_compare(const void *va, const void *vb)
{
	const struct change *a = va, *b = vb;
	int by_file;

	if (a->place.file == NULL || b->place.file == NULL)
		by_file = (a->place.file == NULL) - (b->place.file == NULL);
	else
		by_file = strcmp(a->place.file, b->place.file);
	if (by_file == 0 && a->place.line != b->place.line)
		return (a->place.line < b->place.line ? -1 : 1);
	return (by_file != 0 ? by_file : strcmp(a->setting, b->setting));
}

int
changes_find(struct changes *found, const struct change_side *old, const struct change_side *next, const struct cli *cli)
{
	struct search s = { .old = old, .next = next, .cli = cli, .found = found };
	size_t nrows;
	const struct option_row *rows = options_rows(&nrows);

	if ((s.units = calloc(nrows + COUNT(tls_parts) + COUNT(other_parts) + 1, sizeof(*s.units))) == NULL)
		return (-1);
	add_units(&s, rows, nrows);
	find_js_restarts(&s);
	find_refusals(&s);
	if (tree_diff(old->tree, next->tree, on_edit, &s) != 0)
		s.failed = true;
	add_unlisted(&s);
	if (!s.failed && found->n > 0)
		qsort(found->at, found->n, sizeof(*found->at), change_compare);
	free(s.units);
	return (s.failed ? -1 : 0);
}

void
changes_free(struct changes *all)
{
	for (size_t i = 0; i < all->n; i++) {
		free(all->at[i].setting);
		free(all->at[i].reason);
	}
	free(all->at);
	*all = (struct changes){ .n = 0 };
}
