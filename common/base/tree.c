#include "config.h"

#include <assert.h>

#include "common/base/tree.h"

#define DELTA 3u /* a subtree weighs at most so many times its sibling */
#define GAMMA 2u /* chooses between a single and a double rotation */

static size_t
count_of(const struct tree_node *n)
{
	return (n == NULL ? 0 : n->count);
}

static size_t
weight(const struct tree_node *n)
{
	return (count_of(n) + 1);
}

/* The child on that side takes the place of n. */
static struct tree_node *
rotate(struct tree_node *n, bool side)
{
	struct tree_node *top = n->child[side];

	assert(top != NULL);
	n->child[side] = top->child[!side];
	top->child[!side] = n;
	top->count = n->count;
	n->count = count_of(n->child[0]) + count_of(n->child[1]) + 1;
	return (top);
}

/* After one node was added or removed below n, whose count is right: the subtree's new root. */
static struct tree_node *
balance(struct tree_node *n)
{
	bool side = weight(n->child[1]) > weight(n->child[0]);
	struct tree_node *heavy = n->child[side];

	if (heavy == NULL || weight(heavy) <= DELTA * weight(n->child[!side]))
		return (n);
	if (weight(heavy->child[!side]) >= GAMMA * weight(heavy->child[side]))
		n->child[side] = rotate(heavy, !side);
	return (rotate(n, side));
}

static struct tree_node *
add_below(struct tree_node *n, struct tree_node *added, const void *key, tree_order *order)
{
	bool side;

	if (n == NULL)
		return (added);
	side = order(key, n) > 0;
	n->child[side] = add_below(n->child[side], added, key, order);
	n->count++;
	return (balance(n));
}

void
tree_add(struct tree *t, struct tree_node *n, const void *key, tree_order *order)
{
	*n = (struct tree_node){ .count = 1 };
	t->root = add_below(t->root, n, key, order);
}

static struct tree_node *
remove_lowest(struct tree_node *n, struct tree_node **lowest)
{
	if (n->child[0] == NULL) {
		*lowest = n;
		return (n->child[1]);
	}
	n->child[0] = remove_lowest(n->child[0], lowest);
	n->count--;
	return (balance(n));
}

static struct tree_node *
remove_below(struct tree_node *n, const void *key, tree_order *order)
{
	struct tree_node *successor;
	int side;

	assert(n != NULL);
	side = order(key, n);
	n->count--;
	if (side != 0) {
		n->child[side > 0] = remove_below(n->child[side > 0], key, order);
		return (balance(n));
	}
	if (n->child[1] == NULL)
		return (n->child[0]);
	n->child[1] = remove_lowest(n->child[1], &successor);
	*successor = *n;
	return (balance(successor));
}

void
tree_remove(struct tree *t, const void *key, tree_order *order)
{
	t->root = remove_below(t->root, key, order);
}

size_t
tree_rank(const struct tree *t, const void *key, tree_order *order, bool inclusive)
{
	size_t rank = 0;

	for (const struct tree_node *n = t->root; n != NULL;) {
		int side = order(key, n);
		bool counts = side > 0 || (side == 0 && inclusive);

		rank += counts ? weight(n->child[0]) : 0;
		n = n->child[counts];
	}
	return (rank);
}

struct tree_node *
tree_at(const struct tree *t, size_t rank)
{
	struct tree_node *n = t->root;

	while (n != NULL && rank != count_of(n->child[0])) {
		bool side = rank > count_of(n->child[0]);

		rank -= side ? weight(n->child[0]) : 0;
		n = n->child[side];
	}
	return (n);
}

static bool
each_below(struct tree_node *n, size_t rank, tree_visit *fn, void *arg)
{
	while (n != NULL) {
		struct tree_node *higher = n->child[1];
		size_t lower = count_of(n->child[0]);

		if (rank < lower && !each_below(n->child[0], rank, fn, arg))
			return (false);
		if (rank <= lower && !fn(arg, n))
			return (false);
		rank = rank > lower ? rank - lower - 1 : 0;
		n = higher;
	}
	return (true);
}

bool
tree_each(const struct tree *t, size_t rank, tree_visit *fn, void *arg)
{
	return (each_below(t->root, rank, fn, arg));
}
