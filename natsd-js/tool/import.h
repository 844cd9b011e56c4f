/*
 * import - converts the JetStream directory of a nats-server, which it only reads.
 *
 * The new store grows as <store_dir>/natsd.import, one whole stream after the other, and is renamed
 * to `natsd` when all are there.  So a server never starts on half an import, and a second run
 * continues with the stream that was interrupted.
 */
#ifndef NATSD_JS_TOOL_IMPORT_H
#define NATSD_JS_TOOL_IMPORT_H

#include <dirent.h>
#include <limits.h>

#include "natsd-js/store/store.h"

#define EXIT_DAMAGE 2
#define KEY_FILE_MAX 4096u

struct tool_keys { /* as the user gave them; the first also encrypts the new store */
	char bytes[CODING_KEYS_MAX][KEY_FILE_MAX + 1];
	struct str text[CODING_KEYS_MAX];
	struct coding_keys coding;
};

/* import_run - returns the exit status. */
int import_run(const char *from, const char *into, const struct tool_keys *);

/* ---- between import.c and import_stream.c ---- */

struct import {
	struct store *store;
	const struct tool_keys *keys;
	const char *account, *name; /* of the stream in work */
	unsigned streams, failed;
	unsigned losses; /* parts of imported streams that were left out */
};

int import_stream(struct import *, const char *folder, struct err *);

/* import_report - a line about the stream in work, on the standard error. */
void import_report(const struct import *, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* import_path - joins two paths.  One that is too long becomes empty, and so cannot be opened. */
const char *import_path(char out[PATH_MAX], const char *folder, const char *name);

/* import_each - the names in a folder that do not begin with a dot, numbers in rising order, until
 * fn fails.  A missing folder is empty.  0, -1. */
typedef int import_visit(void *arg, const char *folder, const char *name, struct err *);
int import_each(const char *folder, import_visit *, void *arg, struct err *);

#endif
