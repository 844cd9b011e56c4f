/*
 * import_store - converts the JetStream directory of a nats-server, which it only reads.
 *
 * The new store grows as <store_dir>/natsd.import, one whole stream after the other, and is renamed
 * to `natsd` when all are there.  So a server never starts on half an import, and a second run
 * continues with the stream that was interrupted.  <store_dir>/natsd.origin records the state of the
 * source, so that a server notices when nats-server has used it again.
 */
#ifndef NATSD_JS_TOOL_IMPORT_STORE_H
#define NATSD_JS_TOOL_IMPORT_STORE_H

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

struct import_request {
	const char *from, *into; /* store_dirs */
	const struct tool_keys *keys;
	bool replicated; /* of a cluster member, also take the streams that its peers have */
};

/* import_run - returns the exit status. */
int import_run(const struct import_request *);

/* import_check_origin - fails if the source of the store's import has changed.  Gives up root.  The exit status. */
int import_check_origin(const char *store_dir);

/* remove_source_run - removes nats-server's files in `from`, if natsd has all their data in `into`.  The exit status. */
int remove_source_run(const struct import_request *);

/* ---- between the files of the tool ---- */

struct import {
	struct store *store;
	const struct tool_keys *keys;
	const char *account, *name; /* of the stream in work */
	bool has_peers;		    /* replicated streams are left to them */
	unsigned streams, failed, left_to_peers;
	int mark_error;	 /* errno: the new store could not be marked for its losses */
	unsigned losses; /* parts of imported streams that were left out */
};

int import_stream(struct import *, const char *folder, struct err *);

/* import_report - a line about the stream in work, on the standard error. */
void import_report(const struct import *, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* import_tell - a line about anything else. */
void import_tell(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* import_leave_out - reports a part that is not imported, and marks the new store as lacking some. */
void import_leave_out(struct import *, const char *what);

/* import_path - joins two paths.  One that is too long becomes empty, and so cannot be opened. */
const char *import_path(char out[PATH_MAX], const char *folder, const char *name);

/* import_each - the names in a folder that do not begin with a dot, numbers in rising order, until
 * fn fails.  A missing folder is empty.  0, -1. */
typedef int import_visit(void *arg, const char *folder, const char *name, struct err *);
int import_each(const char *folder, import_visit *, void *arg, struct err *);

struct import_known { /* a name in a directory of nats-server */
	const char *pattern;		   /* for fnmatch; NULL ends a table */
	const struct import_known *inside; /* NULL: it is a file */
	bool is_skipped;		   /* the import's check does not look inside */
};

extern const struct import_known import_account_files[];
const struct import_known *import_find(const struct import_known *table, const char *name); /* or NULL */

/*
 * Each file of the source must be one that the import reads or knows to be unimportant.  These check
 * the directory of an account, and all that is below that of a stream.  0; -1: names the first other.
 */
int import_check_account(const char *folder, struct err *);
int import_check_stream(const char *folder, struct err *);

struct import_process {
	const char *root, *cwd; /* paths that lead to those directories of the process */
	struct str words;	/* its arguments, each with a zero byte at its end */
};

/* import_command_uses - the flags or the configuration of a nats-server name this "jetstream" directory. */
bool import_command_uses(const struct import_process *, const char *source);

/* import_check_unused - -1: a process that can be seen from here uses this "jetstream" directory. */
int import_check_unused(const char *source, struct err *);

#endif
