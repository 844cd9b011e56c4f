/*
 * Checks that a store to be imported contains only files that nats-server 2.9 to 2.15 writes.  An
 * unknown file is an error: a later release may keep state in it, which the import would silently
 * lose.
 */
#include "config.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "natsd-js/tool/import_store.h"

#define FILE_NAMED(pattern) { pattern, NULL, false }
#define END FILE_NAMED(NULL)
#define META_FILES                                                                                 \
	FILE_NAMED("meta.inf"), FILE_NAMED("meta.sum"), FILE_NAMED("meta.key"),                    \
	FILE_NAMED("meta.*.new") /* left by an interrupted update */

/* Files named *.tmp, and blocks named *.new, are unfinished writes, which the import ignores. */
static const struct import_known in_consumer[] = { META_FILES, FILE_NAMED("o.dat"), FILE_NAMED("*.tmp"), END };
static const struct import_known in_consumers[] = { { "*", in_consumer, false }, END };

static const struct import_known in_messages[] = {
	FILE_NAMED("[1-9]*.blk"), FILE_NAMED("[1-9]*.key"),
	FILE_NAMED("[1-9]*.idx"), /* lists deleted messages, until nats-server 2.9 */
	FILE_NAMED("index.db"),	  /* lists deleted messages, since nats-server 2.10 */
	FILE_NAMED("sched.db"),
	FILE_NAMED("[1-9]*.fss"), /* not read: an index of the messages' subjects */
	FILE_NAMED("thw.db"),	  /* not read: an index of the messages' expiry times */
	FILE_NAMED("[1-9]*.new"), FILE_NAMED("*.tmp"),
	END,
};

/* The files of a nats-server message store: a stream, an open batch, a restore or a Raft log. */
#define STORE_FILES                                                                                \
	META_FILES, FILE_NAMED("sources.db"), FILE_NAMED("*.tmp"),                                 \
	{ "msgs", in_messages, false },                                                            \
	{ "__new_msgs__", in_messages, false }, /* what an interrupted purge leaves */             \
	{ "__msgs__", in_messages, true },	/* purged messages */                              \
	{ "obs", in_consumers, false }

static const struct import_known in_store[] = { STORE_FILES, END };
static const struct import_known in_stores[] = { { "*", in_store, false }, END };

static const struct import_known in_stream[] = {
	STORE_FILES,
	{ "batches", in_stores, true }, /* unfinished batches, reported as left out */
	END,
};

static const struct import_known in_streams[] = { { "*", in_stream, false }, END };
static const struct import_known in_snapshots[] = { FILE_NAMED("snap.*"), END };

static const struct import_known in_log[] = {
	STORE_FILES,
	FILE_NAMED("tav.idx"), FILE_NAMED("peers.idx"), FILE_NAMED("commit.idx"),
	{ "snapshots", in_snapshots, false },
	END,
};

static const struct import_known in_logs[] = { { "*", in_log, false }, END };

const struct import_known import_account_files[] = {
	{ "streams", in_streams, true },      /* each stream is checked at its import */
	{ "templates", in_stores, true },     /* each template is reported as left out */
	{ "_js_", in_logs, true },	      /* not read: the Raft logs of a cluster */
	{ "__snapshots__", in_stores, true }, /* not read: restores that were under way */
	END,
};

const struct import_known *
import_find(const struct import_known *table, const char *name)
{
	while (table->pattern != NULL && fnmatch(table->pattern, name, 0) != 0)
		table++;
	return (table->pattern == NULL ? NULL : table);
}

struct check {
	const struct import_known *table;
	size_t top_bytes; /* length of the path prefix that error messages omit */
};

static int
visit(void *arg, const char *folder, const char *name, struct err *err)
{
	struct check c = *(const struct check *)arg;
	const struct import_known *k = import_find(c.table, name);
	char path[PATH_MAX];

	if (import_path(path, folder, name)[0] == '\0')
		return (err_set(err, "a path is too long"));
	if (k == NULL)
		return (err_set(err, "%s is no file of nats-server 2.9 to 2.15; move it away if it "
		    "does not matter", path + c.top_bytes));
	c.table = k->inside;
	return (k->inside == NULL || k->is_skipped ? 0 : import_each(path, visit, &c, err));
}

int
import_check_account(const char *folder, struct err *err)
{
	return (import_each(folder, visit, &(struct check){ import_account_files, 0 }, err));
}

int
import_check_stream(const char *folder, struct err *err)
{
	return (import_each(folder, visit, &(struct check){ in_stream, strlen(folder) + 1 }, err));
}
