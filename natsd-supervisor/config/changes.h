/*
 * changes - every difference between the running configuration and the next one, and what each takes.
 *
 * The verdicts are those of reload_diff_check and options_restart_js, asked for one option at a time.
 */
#ifndef SUPERVISOR_CHANGES_H
#define SUPERVISOR_CHANGES_H

#include "common/options/options.h"
#include "natsd-supervisor/config/cli.h"
#include "natsd-supervisor/config/tree_diff.h"

enum change_effect { CHANGE_LIVE, CHANGE_RESTARTS_JS, CHANGE_NEEDS_RESTART };

struct change {
	char *setting;
	enum tree_edit edit;
	struct conf_pos place; /* in a tree of the sides; no file: the text is the same, but a flag or another file is not */
	enum change_effect effect;
	char *reason; /* of CHANGE_NEEDS_RESTART; else NULL */
};

struct changes { /* zeroed: none */
	struct change *at; /* by file and line */
	size_t n, room;
	enum change_effect worst;
};

struct change_side {
	const struct conf *tree;
	const struct options *configured, *resolved; /* before and after server_resolve */
};

/* changes_find - 0; -1: no memory.  Either way they have to be freed. */
int changes_find(struct changes *, const struct change_side *old, const struct change_side *next, const struct cli *);
void changes_free(struct changes *);

#endif
