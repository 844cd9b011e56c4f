/*
 * Every file that nats-server 2.9 to 2.15 writes into its store.  A later release may keep state in a
 * new one, and an import that passed over it would be wrong without a sign.
 */
#include "config.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "natsd-js/tool/import.h"

struct known {
	const char *pattern;	    /* for fnmatch; NULL ends a table */
	const struct known *inside; /* of a directory whose entries are checked */
};

/* Names with .tmp, and blocks with .new, were being written; the files without the suffix count. */
static const struct known in_consumer[] = {
	{ "meta.inf", NULL }, { "meta.sum", NULL }, { "meta.key", NULL },
	{ "meta.*.new", NULL }, /* an interrupted update */
	{ "o.dat", NULL },
	{ "*.tmp", NULL },
	{ NULL, NULL },
};

static const struct known in_consumers[] = { { "*", in_consumer }, { NULL, NULL } };

static const struct known in_messages[] = {
	{ "[1-9]*.blk", NULL }, { "[1-9]*.key", NULL },
	{ "[1-9]*.idx", NULL }, /* deletions, until 2.9 */
	{ "index.db", NULL },	/* deletions, since 2.10 */
	{ "sched.db", NULL },
	{ "[1-9]*.fss", NULL }, /* not read: subjects, which the messages have too */
	{ "thw.db", NULL },	/* not read: expiry times, likewise */
	{ "[1-9]*.new", NULL }, { "*.tmp", NULL },
	{ NULL, NULL },
};

static const struct known in_stream[] = {
	{ "meta.inf", NULL }, { "meta.sum", NULL }, { "meta.key", NULL }, { "meta.*.new", NULL },
	{ "sources.db", NULL },
	{ "msgs", in_messages },
	{ "__new_msgs__", in_messages }, /* what an interrupted purge leaves */
	{ "__msgs__", NULL },		 /* not read: what it removes */
	{ "obs", in_consumers },
	{ "batches", NULL }, /* each is reported */
	{ "*.tmp", NULL },
	{ NULL, NULL },
};

static const struct known in_account[] = {
	{ "streams", NULL },
	{ "templates", NULL },	   /* each is reported */
	{ "_js_", NULL },	   /* not read: the Raft logs of a cluster */
	{ "__snapshots__", NULL }, /* not read: restores that were under way */
	{ NULL, NULL },
};

struct check {
	const struct known *table;
	size_t top_bytes; /* of the path that messages leave out */
};

static int
visit(void *arg, const char *folder, const char *name, struct err *err)
{
	struct check c = *(const struct check *)arg;
	const struct known *k = c.table;
	char path[PATH_MAX];

	while (k->pattern != NULL && fnmatch(k->pattern, name, 0) != 0)
		k++;
	if (import_path(path, folder, name)[0] == '\0')
		return (err_set(err, "a path is too long"));
	if (k->pattern == NULL)
		return (err_set(err, "%s is no file of nats-server 2.9 to 2.15; move it away if it "
		    "does not matter", path + c.top_bytes));
	c.table = k->inside;
	return (k->inside == NULL ? 0 : import_each(path, visit, &c, err));
}

int
import_check_account(const char *folder, struct err *err)
{
	return (import_each(folder, visit, &(struct check){ in_account, 0 }, err));
}

int
import_check_stream(const char *folder, struct err *err)
{
	return (import_each(folder, visit, &(struct check){ in_stream, strlen(folder) + 1 }, err));
}
