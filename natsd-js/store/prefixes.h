/*
 * prefixes - subjects grouped by their leading tokens, so that "a.b.>" visits only what begins
 * with "a.b.".
 *
 * Each prefix that is in use is a group with its subjects and its longer prefixes.  Groups are
 * found by hash: adding a subject to an existing group is one lookup.  A zeroed struct is empty.
 */
#ifndef NATSD_JS_STORE_PREFIXES_H
#define NATSD_JS_STORE_PREFIXES_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/str.h"

struct prefix_link { /* embedded in the caller's entry for a subject */
	struct prefix_link *next, **prev;
};

struct prefixes {
	struct prefix_group **buckets; /* a power of two */
	size_t size, count;
	size_t bytes; /* that the groups take */
};

int prefixes_add(struct prefixes *, struct str subject, struct prefix_link *); /* -1: no memory */
void prefixes_remove(struct prefixes *, struct str subject, struct prefix_link *);
void prefixes_clear(struct prefixes *); /* frees all groups; does not touch the entries */

/* prefixes_each - all entries that begin with the prefix, and perhaps some that share only its
 * first tokens.  fn may not add or remove any, and ends the walk with false, which is returned. */
typedef bool prefix_visit(void *arg, struct prefix_link *);
bool prefixes_each(const struct prefixes *, struct str prefix, prefix_visit *, void *arg);

#endif
