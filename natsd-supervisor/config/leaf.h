/*
 * leaf - the leafnodes block and default_js_domain: read (leaf_tree.c), resolved and checked
 * (leaf_rules.c), and compared at a reload (leaf_reload.c).  Functions that return int give 0 or -1.
 */
#ifndef SUPERVISOR_CONFIG_LEAF_H
#define SUPERVISOR_CONFIG_LEAF_H

#include "natsd-supervisor/config/loader.h"

#define LEAF_NAME_MAX 512

/* For keys of the block, and of its authorization, that are not plain rows.  False: another key. */
bool leaf_tree_item(struct loader *, const struct conf_item *);
bool leaf_tree_auth_item(struct loader *, const struct conf_item *);

int leaf_resolve(struct options *, struct err *);
int leaf_check(const struct options *, struct err *);
int leaf_check_version(struct str, struct err *);
int leaf_check_proxy(const struct leaf_remote *, struct err *);

/* leaf_read_credentials - at the start and at a reload.  An unusable file is logged.
 * leaf_has_credentials - whether a remote has this file.
 * leaf_share_credentials - reads such a file again; NULL stands for an unusable one.  A descriptor as
 *	struct ctl_creds describes it; -1. */
void leaf_read_credentials(struct options *);
bool leaf_has_credentials(const struct options *, struct str file);
int leaf_share_credentials(const char *file, struct err *);
void leaf_log_warnings(const struct options *);

int leaf_check_reload(const struct options *old, const struct options *next, struct err *);
void leaf_log_reload(const struct options *old, const struct options *next);

/* leaf_remote_name - for messages; it holds no secret. */
const char *leaf_remote_name(const struct leaf_remote *, char out[LEAF_NAME_MAX]);

#endif
