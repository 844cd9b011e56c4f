/*
 * prefixes - subjects grouped by their leading tokens, so that "a.b.>" visits only what begins
 * with "a.b.".
 *
 * Each prefix that is in use is a group with its subjects and its longer prefixes.  Groups are
 * found by hash: adding a subject to an existing group is one lookup.  A zeroed struct is empty.
 */
#ifndef NATSD_JS_STORE_SUBJECT_PREFIXES_H
#define NATSD_JS_STORE_SUBJECT_PREFIXES_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/base/str.h"
#include "natsd-js/store/base/deferred_free.h"

#define PREFIX_TOKENS_MAX 12u /* bounds the groups that one subject can make */

struct prefix_link { /* embedded in the caller's entry for a subject */
	struct prefix_link *next, **prev;
};

struct prefix_group {
	struct prefix_link link; /* among the groups of its parent; must be first */
	struct prefix_link *groups, *subjects; /* with PREFIX_TOKENS_MAX also all longer subjects */
	struct prefix_group *parent;
	uint32_t hash;
	uint16_t len, tokens;
	char text[]; /* ends with a dot; the root is empty */
};

/* A reader's places in the lists.  While it is in `cursors`, they move on when their entries go. */
struct prefix_cursor {
	LIST_ENTRY(prefix_cursor) link;
	struct prefix_link *subject;
	struct prefix_link *groups[PREFIX_TOKENS_MAX + 1]; /* by the tokens of their parent */
};

struct prefixes {
	struct id_table groups;
	LIST_HEAD(, prefix_cursor) cursors;
	size_t bytes; /* that the groups take */
};

int prefixes_add(struct prefixes *, struct str subject, struct prefix_link *); /* -1: no memory */
void prefixes_remove(struct prefixes *, struct str subject, struct prefix_link *);

/* prefixes_clear - frees all groups, and leaves the cursors at their ends; does not touch the entries. */
void prefixes_clear(struct prefixes *, struct discarded **);

/* prefixes_find - the group of a prefix; NULL: no subject has it. */
struct prefix_group *prefixes_find(const struct prefixes *, struct str prefix);

static inline struct str
prefix_text(const void *group)
{
	const struct prefix_group *g = group;

	return ((struct str){ .p = g->text, .n = g->len });
}

static inline void
prefixes_add_cursor(struct prefixes *p, struct prefix_cursor *cursor)
{
	LIST_INSERT_HEAD(&p->cursors, cursor, link);
}

#endif
