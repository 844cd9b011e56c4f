/*
 * import_subject - the subjects of imports, in the configuration file or in an account JWT.
 *
 * Results lie in the arena of the struct access.
 */
#ifndef COMMON_SUBJECT_IMPORT_SUBJECT_H
#define COMMON_SUBJECT_IMPORT_SUBJECT_H

#include "common/base/buf.h"
#include "common/options/access.h"

struct written_import {
	uint32_t owner;
	struct str account, subject, prefix, to;
	bool service, share, allow_trace;
};

/* sharing_expand - replaces {{account-hash()}} and {{account-hash-import()}} in a subject by the
 * hashes of these names; exporter is empty outside of imports.  0; -1. */
int sharing_expand(struct access *, struct str *subject, struct str account, struct str exporter,
    struct err *);

struct hashed_accounts { /* empty: that function is not available */
	struct str own, exporter, leaf_remote;
};

/* sharing_expand_into - the same, also for {{account-hash-leaf-remote()}}, over the buffer. */
int sharing_expand_into(struct buf *, struct str subject, const struct hashed_accounts *,
    struct err *);

/* sharing_rename - fills in the import's filters and transforms.  0; -1. */
int sharing_rename(struct access *, const struct written_import *, struct access_import *,
    struct err *);

#endif
