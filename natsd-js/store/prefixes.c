#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/store/prefixes.h"

#define TOKENS_MAX 12u	/* of a prefix; bounds the groups that one subject can make */
#define GROUP_EXTRA 32u /* bytes of malloc and of the buckets, per group */

struct prefix_group {
	struct prefix_link link; /* among the groups of its parent; must be first */
	struct prefix_link *groups, *subjects;
	struct prefix_group *parent, *next_hash;
	uint32_t hash, len;
	char text[]; /* ends with a dot; the root is empty */
};

static void
link_in(struct prefix_link **head, struct prefix_link *link)
{
	*link = (struct prefix_link){ .next = *head, .prev = head };
	if (link->next != NULL)
		link->next->prev = &link->next;
	*head = link;
}

static void
link_out(struct prefix_link *link)
{
	*link->prev = link->next;
	if (link->next != NULL)
		link->next->prev = link->prev;
}

/* The first n bytes, cut behind their last dot. */
static struct str
prefix_of(const char *p, size_t n)
{
	struct str prefix = { .p = n == 0 ? "" : p };
	unsigned tokens = 0;

	for (size_t i = 0; i < n && tokens < TOKENS_MAX; i++)
		if (p[i] == '.') {
			prefix.n = i + 1;
			tokens++;
		}
	return (prefix);
}

static struct prefix_group **
bucket(const struct prefixes *t, uint32_t hash)
{
	return (&t->buckets[hash & (t->size - 1)]);
}

static struct prefix_group *
group_find(const struct prefixes *t, struct str prefix)
{
	uint32_t hash = (uint32_t)subject_hash(prefix);
	struct prefix_group *g = t->size == 0 ? NULL : *bucket(t, hash);

	while (g != NULL &&
	    (g->hash != hash || !str_eq((struct str){ .p = g->text, .n = g->len }, prefix)))
		g = g->next_hash;
	return (g);
}

static void
group_file(struct prefixes *t, struct prefix_group *g)
{
	g->next_hash = *bucket(t, g->hash);
	*bucket(t, g->hash) = g;
}

static int
grow(struct prefixes *t)
{
	struct prefixes larger = *t;
	struct prefix_group *g;

	larger.size = t->size == 0 ? 4 : 2 * t->size;
	larger.buckets = calloc(larger.size, sizeof(struct prefix_group *));
	if (larger.buckets == NULL)
		return (-1);
	for (size_t i = 0; i < t->size; i++)
		while ((g = t->buckets[i]) != NULL) {
			t->buckets[i] = g->next_hash;
			group_file(&larger, g);
		}
	free(t->buckets);
	*t = larger;
	return (0);
}

/* Frees the group and its ancestors as far as they are empty. */
static void
group_prune(struct prefixes *t, struct prefix_group *g)
{
	while (g != NULL && g->groups == NULL && g->subjects == NULL) {
		struct prefix_group *parent = g->parent, **at = bucket(t, g->hash);

		while (*at != g)
			at = &(*at)->next_hash;
		*at = g->next_hash;
		if (parent != NULL)
			link_out(&g->link);
		t->count--;
		t->bytes -= sizeof(*g) + g->len + GROUP_EXTRA;
		free(g);
		g = parent;
	}
}

static struct prefix_group *
group_get(struct prefixes *t, struct str prefix)
{
	struct prefix_group *g = group_find(t, prefix), *parent = NULL;

	if (g != NULL)
		return (g);
	if (prefix.n > 0 && (parent = group_get(t, prefix_of(prefix.p, prefix.n - 1))) == NULL)
		return (NULL);
	if ((2 * t->count >= t->size && grow(t) != 0) || (g = malloc(sizeof(*g) + prefix.n)) == NULL) {
		group_prune(t, parent);
		return (NULL);
	}
	*g = (struct prefix_group){ .parent = parent, .hash = (uint32_t)subject_hash(prefix),
		.len = (uint32_t)prefix.n };
	memcpy(g->text, prefix.p, prefix.n);
	if (parent != NULL)
		link_in(&parent->groups, &g->link);
	group_file(t, g);
	t->count++;
	t->bytes += sizeof(*g) + g->len + GROUP_EXTRA;
	return (g);
}

int
prefixes_add(struct prefixes *t, struct str subject, struct prefix_link *link)
{
	struct prefix_group *g = group_get(t, prefix_of(subject.p, subject.n));

	if (g == NULL)
		return (-1);
	link_in(&g->subjects, link);
	return (0);
}

void
prefixes_remove(struct prefixes *t, struct str subject, struct prefix_link *link)
{
	link_out(link);
	if (link->next == NULL)
		group_prune(t, group_find(t, prefix_of(subject.p, subject.n)));
}

void
prefixes_clear(struct prefixes *t)
{
	struct prefix_group *g;

	for (size_t i = 0; i < t->size; i++)
		while ((g = t->buckets[i]) != NULL) {
			t->buckets[i] = g->next_hash;
			free(g);
		}
	free(t->buckets);
	*t = (struct prefixes){ .size = 0 };
}

static bool
group_each(const struct prefix_group *g, prefix_visit *fn, void *arg)
{
	for (struct prefix_link *link = g->subjects; link != NULL; link = link->next)
		if (!fn(arg, link))
			return (false);
	for (const struct prefix_link *link = g->groups; link != NULL; link = link->next)
		if (!group_each((const struct prefix_group *)link, fn, arg))
			return (false);
	return (true);
}

bool
prefixes_each(const struct prefixes *t, struct str prefix, prefix_visit *fn, void *arg)
{
	const struct prefix_group *g = group_find(t, prefix_of(prefix.p, prefix.n));

	return (g == NULL || group_each(g, fn, arg));
}
