#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/keyed_hash.h"
#include "natsd-js/store/subject/prefixes.h"

#define GROUP_EXTRA 40u /* bytes of malloc and of the table, per group */

static void
store_link(struct prefix_link **head, struct prefix_link *link)
{
	*link = (struct prefix_link){ .next = *head, .prev = head };
	if (link->next != NULL)
		link->next->prev = &link->next;
	*head = link;
}

static void
store_unlink(struct prefix_link *link)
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

	for (size_t i = 0; i < n && tokens < PREFIX_TOKENS_MAX; i++)
		if (p[i] == '.') {
			prefix.n = i + 1;
			tokens++;
		}
	return (prefix);
}

struct prefix_group *
prefixes_find(const struct prefixes *t, struct str prefix)
{
	return (id_table_find(&t->groups, (uint32_t)keyed_hash(prefix), prefix, prefix_text));
}

static void
group_unlink(struct prefixes *t, struct prefix_group *g)
{
	struct prefix_cursor *c;

	LIST_FOREACH(c, &t->cursors, link)
		if (c->groups[g->parent->tokens] == &g->link)
			c->groups[g->parent->tokens] = g->link.next;
	store_unlink(&g->link);
}

/* Frees the group and its ancestors as far as they are empty. */
static void
group_prune(struct prefixes *t, struct prefix_group *g)
{
	while (g != NULL && g->groups == NULL && g->subjects == NULL) {
		struct prefix_group *parent = g->parent;

		id_table_remove_item(&t->groups, g->hash, g);
		if (parent != NULL)
			group_unlink(t, g);
		t->bytes -= sizeof(*g) + g->len + GROUP_EXTRA;
		free(g);
		g = parent;
	}
}

static struct prefix_group *
group_get(struct prefixes *t, struct str prefix)
{
	uint32_t hash = (uint32_t)keyed_hash(prefix);
	struct prefix_group *g = id_table_find(&t->groups, hash, prefix, prefix_text), *parent = NULL;

	if (g != NULL)
		return (g);
	if (prefix.n > 0 && (parent = group_get(t, prefix_of(prefix.p, prefix.n - 1))) == NULL)
		return (NULL);
	g = malloc(sizeof(*g) + prefix.n);
	if (g == NULL || id_table_add(&t->groups, hash, g) != 0) {
		free(g);
		group_prune(t, parent);
		return (NULL);
	}
	*g = (struct prefix_group){ .parent = parent, .hash = hash, .len = (uint16_t)prefix.n };
	memcpy(g->text, prefix.p, prefix.n);
	if (parent != NULL) {
		g->tokens = (uint16_t)(parent->tokens + 1);
		store_link(&parent->groups, &g->link);
	}
	t->bytes += sizeof(*g) + g->len + GROUP_EXTRA;
	return (g);
}

int
prefixes_add(struct prefixes *t, struct str subject, struct prefix_link *link)
{
	struct prefix_group *g = group_get(t, prefix_of(subject.p, subject.n));

	if (g == NULL)
		return (-1);
	store_link(&g->subjects, link);
	return (0);
}

void
prefixes_remove(struct prefixes *t, struct str subject, struct prefix_link *link)
{
	struct prefix_cursor *c;

	LIST_FOREACH(c, &t->cursors, link)
		if (c->subject == link)
			c->subject = link->next;
	store_unlink(link);
	if (link->next == NULL)
		group_prune(t, prefixes_find(t, prefix_of(subject.p, subject.n)));
}

void
prefixes_clear(struct prefixes *t, struct discarded **list)
{
	struct prefix_cursor *c;

	LIST_FOREACH(c, &t->cursors, link) {
		c->subject = NULL;
		memset(c->groups, 0, sizeof(c->groups));
	}
	discard_table(list, &t->groups, true);
	t->bytes = 0;
}
