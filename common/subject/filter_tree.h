/*
 * filter_tree - items under subject filters, found by a subject or by another filter.
 *
 * A search visits only the branches that can match, however many filters there are.  Unlike the
 * subscription trie it has one owner and no concurrent readers.  A zeroed tree is empty, and an
 * empty tree holds no memory.  Each call counts its steps (common/base/steps.h) at once.
 */
#ifndef COMMON_SUBJECT_FILTER_TREE_H
#define COMMON_SUBJECT_FILTER_TREE_H

#include <stdbool.h>

#include "common/base/str.h"

struct filter_tree {
	struct filter_node *root;
};

/* The filters of one item are chained, so that they can be removed together. */
struct filter_entry;

/*
 * filter_tree_add - files the item under a filter, which is copied, and adds the entry to *chain
 *	(NULL at first).  0; -1: no memory.
 * filter_tree_add_all - the same for n filters.  After -1 some of them may be in the chain.
 * filter_tree_remove - removes all entries of the chain and sets it to NULL.
 */
int filter_tree_add(struct filter_tree *, struct str filter, void *item,
    struct filter_entry **chain);
int filter_tree_add_all(struct filter_tree *, const struct str *filters, size_t n, void *item,
    struct filter_entry **chain);
void filter_tree_remove(struct filter_tree *, struct filter_entry **chain);

/* Called once for each entry found; may not change the tree.  false ends the search. */
typedef bool filter_visit(void *arg, void *item);

/*
 * filter_tree_match - the filters that match a subject, whose own tokens are all literal.
 * filter_tree_overlap - the filters that have some subject in common with this one.
 * Both return false when the visitor ended the search.
 */
bool filter_tree_match(const struct filter_tree *, struct str subject, filter_visit *, void *arg);
bool filter_tree_overlap(const struct filter_tree *, struct str filter, filter_visit *, void *arg);

/* filter_tree_first - some item with a filter that matches the subject; NULL: none. */
void *filter_tree_first(const struct filter_tree *, struct str subject);

/* filter_tree_most_alike - how often the most common filter of a chain is in its tree. */
unsigned filter_tree_most_alike(const struct filter_entry *chain);

/*
 * filter_tree_follow - which token can follow a prefix in a subject that matches, for a caller that
 *	descends a tree of subjects.  The prefix is empty or ends with a dot.  `next` is the lowest
 *	literal above `after` (STR_NONE: of all), and is valid until the tree changes.
 */
struct filter_follow {
	bool any_last;	 /* every token, as the last one */
	bool any_inner;	 /* every token, with more behind it */
	size_t literals; /* at most so many particular tokens */
	struct str next; /* STR_NONE: none is left */
};
struct filter_follow filter_tree_follow(const struct filter_tree *, struct str prefix,
    struct str after);

#endif
