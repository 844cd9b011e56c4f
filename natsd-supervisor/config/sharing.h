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
#include "common/subject/import_subject.h"

/* The elements of access_tree.exports and .imports.  Their strings are in the arena. */
struct written_export {
	uint32_t owner; /* index of the account */
	struct access_export export;
};

void sharing_read_exports(struct access_tree *, uint32_t owner, const struct conf_value *);
void sharing_read_imports(struct access_tree *, uint32_t owner, const struct conf_value *);
void sharing_resolve(struct access_tree *);

#endif
