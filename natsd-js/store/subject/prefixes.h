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

/* Most tokens in an indexed prefix, which bounds the prefix entries that one subject can create. */
#define PREFIX_TOKENS_MAX 12u

struct prefix_link { /* embedded in the caller's entry for a subject */
	struct prefix_link *next, **prev;
};

struct prefix_group {
	struct prefix_link link; /* among the groups of its parent; must be first */
	/* The prefixes and subjects that are one token longer.  If this prefix has
	 * PREFIX_TOKENS_MAX tokens, `subjects` also has all longer subjects. */
	struct prefix_link *groups, *subjects;
	struct prefix_group *parent;
	uint32_t hash;
	uint16_t len, tokens;
	char text[]; /* ends with a dot; the root is empty */
};

/* The position of an iteration over subjects that are grouped by prefix.  While the cursor is
 * registered in the `cursors` list, removing an entry that it points to advances it. */
struct prefix_cursor {
	LIST_ENTRY(prefix_cursor) link;
	struct prefix_link *subject;
	/* groups[n] is the position among the child prefixes of a prefix with n tokens. */
	struct prefix_link *groups[PREFIX_TOKENS_MAX + 1];
};

struct prefixes {
	struct id_table groups;
	LIST_HEAD(, prefix_cursor) cursors;
	size_t bytes; /* memory used by all struct prefix_group in the table */
};

int prefixes_add(struct prefixes *, struct str subject, struct prefix_link *); /* -1: no memory */
void prefixes_remove(struct prefixes *, struct str subject, struct prefix_link *);

/* prefixes_clear - removes all prefixes, freeing them through the `discarded` list, and ends the
 * iteration of every open cursor.  The caller's per-subject entries are not touched. */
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
