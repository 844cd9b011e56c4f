#include "config.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "common/base/name_list.h"
#include "common/subject/filter_tree.h"
#include "common/subject/subject.h"

#define DEPTH_MAX 32 /* bounds the recursion; what follows in a filter is compared as text */

struct filter_entry {
	LIST_ENTRY(filter_entry) link;
	struct filter_entry *next_in_chain;
	struct filter_node *node;
	void *item;
	size_t tail_length; /* 0: the filter ends at its node */
	char tail[];
};

struct filter_node {
	struct filter_node *parent;
	struct name_list children;	/* by token, wildcards included */
	struct filter_node *one, *rest; /* the children "*" and ">" */
	LIST_HEAD(, filter_entry) entries;
	unsigned depth;
	size_t length;
	char token[];
};

struct search {
	filter_visit *visit;
	void *arg;
	bool wildcards; /* of the subject searched for count as such */
};

/* ---- changing ---- */

static void
set_shortcut(struct filter_node *parent, struct str token, struct filter_node *child)
{
	if (str_eq(token, STR("*")))
		parent->one = child;
	else if (str_eq(token, STR(">")))
		parent->rest = child;
}

static struct filter_node *
child_of(struct filter_node *parent, struct str token)
{
	struct filter_node *n = name_list_find(&parent->children, token);

	if (n != NULL || (n = calloc(1, sizeof(*n) + token.n)) == NULL)
		return (n);
	n->parent = parent;
	n->depth = parent->depth + 1;
	n->length = token.n;
	memcpy(n->token, token.p, token.n);
	if (name_list_add(&parent->children, (struct str){ n->token, n->length }, n) != 0) {
		free(n);
		return (NULL);
	}
	set_shortcut(parent, token, n);
	return (n);
}

static void
prune(struct filter_tree *t, struct filter_node *n)
{
	while (n != NULL && n->children.count == 0 && LIST_EMPTY(&n->entries)) {
		struct filter_node *parent = n->parent;
		struct str token = { n->token, n->length };

		if (parent == NULL) {
			t->root = NULL;
		} else {
			name_list_remove(&parent->children, token);
			set_shortcut(parent, token, NULL);
		}
		free(n);
		n = parent;
	}
}

int
filter_tree_add(struct filter_tree *t, struct str filter, void *item, struct filter_entry **chain)
{
	struct subject_iter tokens = subject_iter(filter);
	struct filter_node *n, *child;
	struct filter_entry *e;
	struct str token, tail;

	if (t->root == NULL && (t->root = calloc(1, sizeof(*t->root))) == NULL)
		return (-1);
	for (n = t->root; n->depth < DEPTH_MAX && subject_next(&tokens, &token); n = child)
		if ((child = child_of(n, token)) == NULL)
			goto fail;
	tail = tokens.more ? tokens.rest : STR("");
	if ((e = malloc(sizeof(*e) + tail.n)) == NULL)
		goto fail;
	*e = (struct filter_entry){ .next_in_chain = *chain, .node = n, .item = item,
		.tail_length = tail.n };
	memcpy(e->tail, tail.p, tail.n);
	LIST_INSERT_HEAD(&n->entries, e, link);
	*chain = e;
	return (0);
fail:
	prune(t, n);
	return (-1);
}

void
filter_tree_remove(struct filter_tree *t, struct filter_entry **chain)
{
	struct filter_entry *e;

	while ((e = *chain) != NULL) {
		*chain = e->next_in_chain;
		LIST_REMOVE(e, link);
		prune(t, e->node);
		free(e);
	}
}

/* ---- searching ---- */

static bool
visit_node(const struct filter_node *n, const struct search *s)
{
	const struct filter_entry *e;

	LIST_FOREACH(e, &n->entries, link)
		if (!s->visit(s->arg, e->item))
			return (false);
	return (true);
}

static bool
visit_below(const struct filter_node *n, const struct search *s)
{
	const struct filter_node *child;

	NAME_LIST_FOREACH(child, &n->children)
		if (!visit_node(child, s) || !visit_below(child, s))
			return (false);
	return (true);
}

/* n is at the greatest depth; rest is what is left of the subject, or empty. */
static bool
visit_tails(const struct filter_node *n, struct str rest, const struct search *s)
{
	const struct filter_entry *e;

	LIST_FOREACH(e, &n->entries, link) {
		struct str tail = { e->tail, e->tail_length };
		bool found = tail.n == 0 || rest.n == 0 ? tail.n == rest.n :
		    s->wildcards ? subject_collide(rest, tail) : subject_matches(rest, tail);

		if (found && !s->visit(s->arg, e->item))
			return (false);
	}
	return (true);
}

static bool
walk(const struct filter_node *n, struct subject_iter tokens, const struct search *s)
{
	const struct filter_node *child;
	struct str token;

	if (n == NULL)
		return (true);
	if (n->depth == DEPTH_MAX)
		return (visit_tails(n, tokens.more ? tokens.rest : STR_NONE, s));
	if (!subject_next(&tokens, &token))
		return (visit_node(n, s));
	if (s->wildcards && str_eq(token, STR(">")))
		return (visit_below(n, s));
	if (n->rest != NULL && !visit_node(n->rest, s))
		return (false);
	if (s->wildcards && str_eq(token, STR("*"))) {
		NAME_LIST_FOREACH(child, &n->children)
			if (child != n->rest && !walk(child, tokens, s))
				return (false);
		return (true);
	}
	if (!walk(n->one, tokens, s))
		return (false);
	child = name_list_find(&n->children, token);
	return (child == n->one || child == n->rest || walk(child, tokens, s));
}

bool
filter_tree_match(const struct filter_tree *t, struct str subject, filter_visit *visit, void *arg)
{
	return (walk(t->root, subject_iter(subject), &(struct search){ visit, arg, false }));
}

bool
filter_tree_overlap(const struct filter_tree *t, struct str filter, filter_visit *visit, void *arg)
{
	return (walk(t->root, subject_iter(filter), &(struct search){ visit, arg, true }));
}

static bool
take_first(void *arg, void *item)
{
	*(void **)arg = item;
	return (false);
}

void *
filter_tree_first(const struct filter_tree *t, struct str subject)
{
	void *item = NULL;

	(void)filter_tree_match(t, subject, take_first, &item);
	return (item);
}
