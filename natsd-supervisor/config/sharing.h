/*
 * sharing - the exports and imports of accounts.
 *
 * sharing_tree.c collects them as they are written.  When all accounts are known, sharing_resolve.c
 * decides which export allows each import and refuses cycles, so that the front gets only imports
 * that are allowed.  Errors go to the loader.
 */
#ifndef SUPERVISOR_SHARING_H
#define SUPERVISOR_SHARING_H

#include "natsd-supervisor/config/access_tree.h"

/* The elements of access_tree.exports and .imports.  Their strings are in the arena. */
struct written_export {
	uint32_t owner; /* index of the account */
	struct access_export export;
};

struct written_import {
	uint32_t owner;
	struct str account, subject, prefix, to;
	bool service, share, allow_trace;
};

void sharing_read_exports(struct access_tree *, uint32_t owner, const struct conf_value *);
void sharing_read_imports(struct access_tree *, uint32_t owner, const struct conf_value *);
void sharing_resolve(struct access_tree *);

/* sharing_expand - replaces {{account-hash()}} and {{account-hash-import()}} in a subject by the
 * hashes of these names; exporter is empty outside of imports.  0; -1. */
int sharing_expand(struct access *, struct str *subject, struct str account, struct str exporter,
    struct err *);

/* sharing_rename - fills in the import's filters and transforms.  0; -1. */
int sharing_rename(struct access *, const struct written_import *, struct access_import *,
    struct err *);

#endif
