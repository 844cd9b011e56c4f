#include "config.h"

#include "common/conf/conf_map.h"

#include <ctype.h>
#include <stdlib.h>

struct ranked {
	const struct conf_item *item;
	size_t rank;
	bool any_case;
};

static int
key_compare(struct str a, struct str b, bool any_case)
{
	if (!any_case)
		return (str_cmp(a, b));
	for (size_t i = 0; i < a.n && i < b.n; i++) {
		int c = tolower((unsigned char)a.p[i]) - tolower((unsigned char)b.p[i]);

		if (c != 0)
			return (c);
	}
	return ((a.n > b.n) - (a.n < b.n));
}

static int
ranked_compare(const void *va, const void *vb)
{
	const struct ranked *a = va, *b = vb;
	int c = key_compare(a->item->key, b->item->key, a->any_case);

	return (c != 0 ? c : (a->rank > b->rank) - (a->rank < b->rank));
}

/* A variable that was used before it got a new value has had its effect. */
static void
note_repeat(struct conf_repeats *all, const struct conf_item *lost, const struct conf_item *later)
{
	if (lost->value->used_as_variable || lost->key_pos.file == NULL)
		return;
	if (all->n < CONF_REPEATS_KEPT)
		all->first[all->n] = (struct conf_repeat){ later->key, lost->key_pos, later->key_pos };
	all->n++;
}

int
conf_map_unique(struct conf_item *items, size_t *n, bool in_natsd, struct conf_repeats *repeats)
{
	struct ranked *sorted = reallocarray(NULL, *n + 1, sizeof(*sorted));
	size_t kept = 0;

	if (sorted == NULL)
		return (-1);
	for (size_t i = 0; i < *n; i++)
		sorted[i] = (struct ranked){ .item = &items[i], .rank = i, .any_case = in_natsd };
	qsort(sorted, *n, sizeof(*sorted), ranked_compare);
	for (size_t i = 0, next; i < *n; i = next) {
		for (next = i + 1; next < *n; next++) {
			enum conf_kind lost = sorted[i].item->value->kind;

			if (key_compare(sorted[next].item->key, sorted[i].item->key, in_natsd) != 0)
				break;
			if (in_natsd || lost == CONF_MAP || lost == CONF_ARRAY)
				note_repeat(repeats, sorted[i].item, sorted[next].item);
			items[sorted[i].rank] = items[sorted[next].rank];
			items[sorted[next].rank].value = NULL;
		}
	}
	for (size_t i = 0; i < *n; i++)
		if (items[i].value != NULL)
			items[kept++] = items[i];
	*n = kept;
	free(sorted);
	return (0);
}

bool
conf_map_is_natsd(struct str key)
{
	return (key_compare(key, STR("natsd"), true) == 0);
}

bool
conf_map_merges(const struct conf_item *item)
{
	return (item->value->kind == CONF_MAP && conf_map_is_natsd(item->key));
}

const struct conf_item *
conf_find(const struct conf_value *map, const char *key)
{
	if (map->kind != CONF_MAP)
		return (NULL);
	for (size_t i = 0; i < map->map.n; i++)
		if (key_compare(map->map.at[i].key, str_of(key), true) == 0)
			return (&map->map.at[i]);
	return (NULL);
}

const char *
conf_type_name(const struct conf_value *v)
{
	switch (v->kind) {
	case CONF_STRING:
		return ("string");
	case CONF_INT:
		return ("int64");
	case CONF_FLOAT:
		return ("float64");
	case CONF_BOOL:
		return ("bool");
	case CONF_TIME:
		return ("time.Time");
	case CONF_ARRAY:
		return ("[]interface {}");
	case CONF_MAP:
		return ("map[string]interface {}");
	}
	return ("?");
}
