/*
 * tree - an ordered set whose nodes are embedded in the caller's items.
 *
 * The tree is balanced by weight (Hirai and Yamamoto, "Balancing weight-balanced trees", 2011), so
 * adding, removing, and finding by key or by rank take logarithmic time.  It never allocates.  A
 * zeroed tree is empty.  One thread.
 */
#ifndef NATSD_COMMON_BASE_TREE_H
#define NATSD_COMMON_BASE_TREE_H

#include <stdbool.h>
#include <stddef.h>

struct tree_node {
	struct tree_node *child[2]; /* with lower keys, with higher keys */
	size_t count;		    /* of its subtree */
};

struct tree {
	struct tree_node *root;
};

/* Negative, zero or positive: the key is below, equal to or above that of the node. */
typedef int tree_order(const void *key, const struct tree_node *);

/*
 * tree_add - the node, whose key is not in the tree yet.
 * tree_remove - the node with this key, which is in the tree.
 */
void tree_add(struct tree *, struct tree_node *, const void *key, tree_order *);
void tree_remove(struct tree *, const void *key, tree_order *);

/*
 * tree_rank - how many keys are below this one; with `inclusive` also counts the key itself.
 * tree_at - the node that has `rank` nodes before it; NULL: there are fewer.
 */
size_t tree_rank(const struct tree *, const void *key, tree_order *, bool inclusive);
struct tree_node *tree_at(const struct tree *, size_t rank);

/* tree_each - the nodes from `rank` on, in order, until fn returns false, which is then returned.
 * fn may not change the tree, but it may free its node if the tree is discarded afterwards. */
typedef bool tree_visit(void *arg, struct tree_node *);
bool tree_each(const struct tree *, size_t rank, tree_visit *fn, void *arg);

static inline size_t
tree_count(const struct tree *t)
{
	return (t->root == NULL ? 0 : t->root->count);
}

/* tree_find - NULL: the key is not there. */
static inline struct tree_node *
tree_find(const struct tree *t, const void *key, tree_order *order)
{
	struct tree_node *n = t->root;
	int side;

	while (n != NULL && (side = order(key, n)) != 0)
		n = n->child[side > 0];
	return (n);
}

#endif
