#include "config.h"

#include "natsd-supervisor/config/tree_diff.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PATH_TEXT_MAX 512

struct member { /* of a map or a list */
	struct str name; /* empty: it has only its index */
	size_t index;
	const struct conf_value *value;
	struct conf_pos place;
};

struct members {
	struct member *at;
	size_t n;
};

struct walk {
	tree_diff_fn *report;
	void *ctx;
	char path[PATH_TEXT_MAX];
	bool failed;
};

static void compare(struct walk *, const struct conf_value *old, const struct member *next);

/* ---- pairing members ---- */

/* The nkey of a user is public, but that of a leaf remote is a seed. */
static struct str
name_of(const struct conf_value *element)
{
	static const char *const keys[] = { "user", "username", "nkey", "name" };
	const struct conf_item *item;

	for (size_t i = 0; element->kind == CONF_MAP && i < sizeof(keys) / sizeof(keys[0]); i++)
		if ((item = conf_find(element, keys[i])) != NULL && item->value->kind == CONF_STRING &&
		    (strcmp(keys[i], "nkey") != 0 || str_starts(item->value->string, STR("U"))))
			return (item->value->string);
	return (STR(""));
}

static int
order(const struct member *a, const struct member *b)
{
	if (a->name.n != b->name.n)
		return (a->name.n < b->name.n ? -1 : 1);
	if (a->name.n > 0)
		return (memcmp(a->name.p, b->name.p, a->name.n));
	return ((a->index > b->index) - (a->index < b->index));
}

static int
member_compare(const void *va, const void *vb)
{
	const struct member *a = va, *b = vb;
	int by_name = order(a, b);

	return (by_name != 0 ? by_name : (a->index > b->index) - (a->index < b->index));
}

/* Sorted.  A value that came from a variable has the place of that variable, so a key's own place is preferred. */
static struct members
members_of(struct walk *w, const struct conf_value *v)
{
	size_t n = v->kind == CONF_MAP ? v->map.n : v->array.n;
	struct members all = { .at = calloc(n + 1, sizeof(*all.at)) };

	if (all.at == NULL) {
		w->failed = true;
		return (all);
	}
	for (size_t i = 0; i < n; i++)
		if (v->kind == CONF_ARRAY)
			all.at[all.n++] = (struct member){ name_of(v->array.at[i]), i, v->array.at[i], v->array.at[i]->pos };
		else if (!v->map.at[i].ignored)
			all.at[all.n++] = (struct member){ v->map.at[i].key, i, v->map.at[i].value, v->map.at[i].key_pos };
	qsort(all.at, all.n, sizeof(*all.at), member_compare);
	return (all);
}

/* ---- comparing ---- */

static void
extend_path(struct walk *w, size_t at, enum conf_kind parent, const struct member *m)
{
	char *end = w->path + at;
	size_t room = sizeof(w->path) - at;

	if (parent == CONF_MAP)
		snprintf(end, room, "%s" STR_FMT, at > 0 ? "." : "", STR_ARG(m->name));
	else if (m->name.n > 0)
		snprintf(end, room, "[" STR_FMT "]", STR_ARG(m->name));
	else
		snprintf(end, room, "[%zu]", m->index);
}

static void
compare_members(struct walk *w, const struct conf_value *old, const struct conf_value *next)
{
	struct members a = members_of(w, old), b = members_of(w, next);
	size_t at = strlen(w->path);

	for (size_t i = 0, k = 0; !w->failed && (i < a.n || k < b.n);) {
		int side = i == a.n ? 1 : k == b.n ? -1 : order(&a.at[i], &b.at[k]);

		extend_path(w, at, old->kind, side < 0 ? &a.at[i] : &b.at[k]);
		if (side < 0)
			w->report(w->ctx, w->path, TREE_REMOVED, a.at[i++].place);
		else if (side > 0)
			w->report(w->ctx, w->path, TREE_ADDED, b.at[k++].place);
		else
			compare(w, a.at[i++].value, &b.at[k++]);
	}
	w->path[at] = '\0';
	free(a.at);
	free(b.at);
}

static bool
scalars_equal(const struct conf_value *a, const struct conf_value *b)
{
	switch (a->kind) {
	case CONF_STRING:
		return (str_eq(a->string, b->string));
	case CONF_INT:
		return (a->integer == b->integer);
	case CONF_FLOAT:
		return (!(a->real < b->real || a->real > b->real));
	case CONF_BOOL:
		return (a->boolean == b->boolean);
	case CONF_TIME:
		return (a->time_s == b->time_s);
	case CONF_MAP:
	case CONF_ARRAY:
		break;
	}
	return (false);
}

/* The parser has bounded the depth. */
static void
compare(struct walk *w, const struct conf_value *old, const struct member *next)
{
	bool same_kind = old->kind == next->value->kind;

	if (same_kind && (old->kind == CONF_MAP || old->kind == CONF_ARRAY))
		compare_members(w, old, next->value);
	else if (!same_kind || !scalars_equal(old, next->value))
		w->report(w->ctx, w->path, TREE_CHANGED, next->place);
}

int
tree_diff(const struct conf *old, const struct conf *next, tree_diff_fn *report, void *ctx)
{
	struct walk w = { .report = report, .ctx = ctx };

	compare_members(&w, conf_root(old), conf_root(next));
	return (w.failed ? -1 : 0);
}
