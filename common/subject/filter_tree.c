#include "config.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "common/base/steps.h"
#include "common/base/tree.h"
#include "common/subject/filter_tree.h"
#include "common/subject/subject.h"

#define DEPTH_MAX 32 /* bounds the recursion; what follows in a filter is compared as text */
#define CHANGE_STEPS 2u /* to add or remove one filter */
#define NODES_PER_STEP 4u

struct filter_entry {
	LIST_ENTRY(filter_entry) link;
	struct filter_entry *next_in_chain;
	struct filter_node *node;
	void *item;
	size_t tail_length; /* 0: the filter ends at its node */
	char tail[];
};

struct filter_node {
	struct tree_node sibling; /* must be first */
	struct filter_node *parent;
	struct tree children;		/* by token; without the wildcards */
	struct filter_node *one, *rest; /* the children "*" and ">" */
	LIST_HEAD(, filter_entry) entries;
	unsigned entry_count, depth;
	size_t length;
	char token[];
};

struct search {
	filter_visit *visit;
	void *arg;
	bool wildcards; /* of the subject searched for count as such */
	uint64_t steps;
};

static struct str
token_of(const struct filter_node *n)
{
	return ((struct str){ .p = n->token, .n = n->length });
}

static inline int
by_token(const void *token, const struct tree_node *n)
{
	return (str_cmp(*(const struct str *)token, token_of((const struct filter_node *)n)));
}

static struct filter_node *
literal_child(const struct filter_node *n, struct str token)
{
	return ((struct filter_node *)tree_find(&n->children, &token, by_token));
}

static bool
has_children(const struct filter_node *n)
{
	return (n->children.root != NULL || n->one != NULL || n->rest != NULL);
}

/* ---- changing ---- */

/* Where the parent keeps its child for a wildcard; NULL: the token is literal. */
static struct filter_node **
wildcard_child(struct filter_node *parent, struct str token)
{
	if (str_eq(token, STR("*")))
		return (&parent->one);
	return (str_eq(token, STR(">")) ? &parent->rest : NULL);
}

static struct filter_node *
child_of(struct filter_node *parent, struct str token)
{
	struct filter_node **wildcard = wildcard_child(parent, token);
	struct filter_node *n = wildcard != NULL ? *wildcard : literal_child(parent, token);

	if (n != NULL || (n = calloc(1, sizeof(*n) + token.n)) == NULL)
		return (n);
	n->parent = parent;
	n->depth = parent->depth + 1;
	n->length = token.n;
	if (token.n > 0)
		memcpy(n->token, token.p, token.n);
	if (wildcard != NULL)
		*wildcard = n;
	else
		tree_add(&parent->children, &n->sibling, &token, by_token);
	return (n);
}

static void
prune(struct filter_tree *t, struct filter_node *n)
{
	while (n != NULL && !has_children(n) && LIST_EMPTY(&n->entries)) {
		struct filter_node *parent = n->parent, **wildcard;
		struct str token = token_of(n);

		if (parent == NULL)
			t->root = NULL;
		else if ((wildcard = wildcard_child(parent, token)) != NULL)
			*wildcard = NULL;
		else
			tree_remove(&parent->children, &token, by_token);
		free(n);
		n = parent;
	}
}

static int
add(struct filter_tree *t, struct str filter, void *item, struct filter_entry **chain)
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
	if (tail.n > 0)
		memcpy(e->tail, tail.p, tail.n);
	LIST_INSERT_HEAD(&n->entries, e, link);
	n->entry_count++;
	*chain = e;
	return (0);
fail:
	prune(t, n);
	return (-1);
}

int
filter_tree_add(struct filter_tree *t, struct str filter, void *item, struct filter_entry **chain)
{
	return (filter_tree_add_all(t, &filter, 1, item, chain));
}

int
filter_tree_add_all(struct filter_tree *t, const struct str *filters, size_t n, void *item,
    struct filter_entry **chain)
{
	steps_take(CHANGE_STEPS * n);
	for (size_t i = 0; i < n; i++)
		if (add(t, filters[i], item, chain) != 0)
			return (-1);
	return (0);
}

void
filter_tree_remove(struct filter_tree *t, struct filter_entry **chain)
{
	struct filter_entry *e;
	uint64_t n = 0;

	for (; (e = *chain) != NULL; n++) {
		*chain = e->next_in_chain;
		LIST_REMOVE(e, link);
		e->node->entry_count--;
		prune(t, e->node);
		free(e);
	}
	steps_take(CHANGE_STEPS * n);
}

/* ---- searching ---- */

static bool
visit_node(const struct filter_node *n, struct search *s)
{
	const struct filter_entry *e;

	LIST_FOREACH(e, &n->entries, link) {
		s->steps++;
		if (!s->visit(s->arg, e->item))
			return (false);
	}
	return (true);
}

static bool visit_below(const struct filter_node *, struct search *);

static bool
visit_branch(void *search, struct tree_node *branch)
{
	const struct filter_node *n = (const struct filter_node *)branch;

	return (n == NULL || (visit_node(n, search) && visit_below(n, search)));
}

static bool
visit_below(const struct filter_node *n, struct search *s)
{
	s->steps++;
	return (visit_branch(s, (struct tree_node *)n->one) &&
	    visit_branch(s, (struct tree_node *)n->rest) &&
	    tree_each(&n->children, 0, visit_branch, s));
}

/* n is at the greatest depth; rest is what is left of the subject, or empty. */
static bool
visit_tails(const struct filter_node *n, struct str rest, struct search *s)
{
	const struct filter_entry *e;

	LIST_FOREACH(e, &n->entries, link) {
		struct str tail = { e->tail, e->tail_length };
		bool found = tail.n == 0 || rest.n == 0 ? tail.n == rest.n :
		    s->wildcards ? subject_collide(rest, tail) : subject_matches(rest, tail);

		s->steps += NODES_PER_STEP;
		if (found && !s->visit(s->arg, e->item))
			return (false);
	}
	return (true);
}

static bool walk(const struct filter_node *, struct subject_iter, struct search *);

struct fork { /* a "*" that is searched for goes on in every child */
	struct subject_iter tokens;
	struct search *search;
};

static bool
walk_fork(void *arg, struct tree_node *child)
{
	const struct fork *fork = arg;

	return (walk((const struct filter_node *)child, fork->tokens, fork->search));
}

static bool
walk(const struct filter_node *n, struct subject_iter tokens, struct search *s)
{
	struct str token;

	for (; n != NULL; n = literal_child(n, token)) {
		s->steps++;
		if (n->depth == DEPTH_MAX)
			return (visit_tails(n, tokens.more ? tokens.rest : STR_NONE, s));
		if (!subject_next(&tokens, &token))
			return (visit_node(n, s));
		if (s->wildcards && str_eq(token, STR(">")))
			return (visit_below(n, s));
		if (n->rest != NULL && !visit_node(n->rest, s))
			return (false);
		if (n->one != NULL && !walk(n->one, tokens, s))
			return (false);
		if (s->wildcards && str_eq(token, STR("*")))
			return (tree_each(&n->children, 0, walk_fork, &(struct fork){ tokens, s }));
	}
	return (true);
}

static bool
search(const struct filter_tree *t, struct str subject, struct search *s)
{
	bool whole = walk(t->root, subject_iter(subject), s);

	steps_take(1 + s->steps / NODES_PER_STEP);
	return (whole);
}

bool
filter_tree_match(const struct filter_tree *t, struct str subject, filter_visit *visit, void *arg)
{
	return (search(t, subject, &(struct search){ .visit = visit, .arg = arg }));
}

bool
filter_tree_overlap(const struct filter_tree *t, struct str filter, filter_visit *visit, void *arg)
{
	return (search(t, filter, &(struct search){ .visit = visit, .arg = arg, .wildcards = true }));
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

unsigned
filter_tree_most_alike(const struct filter_entry *chain)
{
	unsigned most = 0, n = 0;

	for (; chain != NULL; chain = chain->next_in_chain, n++)
		if (chain->node->entry_count > most)
			most = chain->node->entry_count;
	steps_take(n / NODES_PER_STEP);
	return (most);
}

/* ---- descending beside another tree ---- */

static void
follow_node(const struct filter_node *n, struct str after, struct filter_follow *out)
{
	size_t rank = after.p == NULL ? 0 : tree_rank(&n->children, &after, by_token, true);
	const struct filter_node *next = (const struct filter_node *)tree_at(&n->children, rank);

	out->any_last |= n->one != NULL && !LIST_EMPTY(&n->one->entries);
	out->any_inner |= n->one != NULL && (has_children(n->one) || n->one->depth == DEPTH_MAX);
	out->literals += tree_count(&n->children);
	if (next != NULL && (out->next.p == NULL || str_cmp(token_of(next), out->next) < 0))
		out->next = token_of(next);
}

static void
follow(const struct filter_node *n, struct subject_iter tokens, struct str after,
    struct filter_follow *out)
{
	struct str token;

	for (; n != NULL; n = literal_child(n, token)) {
		if (n->rest != NULL || n->depth == DEPTH_MAX) {
			out->any_last = out->any_inner = true;
			return;
		}
		/* The last token is the empty one behind the prefix. */
		if (!subject_next(&tokens, &token) || !tokens.more) {
			follow_node(n, after, out);
			return;
		}
		follow(n->one, tokens, after, out);
	}
}

struct filter_follow
filter_tree_follow(const struct filter_tree *t, struct str prefix, struct str after)
{
	struct filter_follow out = { .literals = 0 };

	steps_take(1);
	follow(t->root, subject_iter(prefix.n == 0 ? STR("") : prefix), after, &out);
	return (out);
}
