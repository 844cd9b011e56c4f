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

struct tool_keys { /* the user's encryption keys; the first also encrypts the new store */
	char bytes[CODING_KEYS_MAX][KEY_FILE_MAX + 1];
	struct str text[CODING_KEYS_MAX];
	struct coding_keys coding;
};

struct import_request {
	const char *from, *into; /* the store_dir of nats-server, and that of natsd */
	const struct tool_keys *keys;
	bool replicated; /* on a cluster member, also import the streams that its peers have */
};

/* import_run - converts a nats-server's JetStream directory into a natsd store.  Returns the exit
 * status. */
int import_run(const struct import_request *);

/* import_check_origin - fails if the nats-server directory has changed since it was imported.
 * Drops root privileges, and returns the exit status. */
int import_check_origin(const char *store_dir);

/* remove_source_run - removes nats-server's files in `from`, if natsd has all their data in `into`.
 * Returns the exit status. */
int remove_source_run(const struct import_request *);

/* ---- internal to the tool ---- */

struct import {
	struct store *store;
	const struct tool_keys *keys;
	const char *account, *name; /* the stream being imported */
	bool has_peers;		    /* skip replicated streams: other servers will supply them */
	unsigned streams, failed, left_to_peers;
	int mark_error;	 /* errno, if the file that marks an incomplete import was not created */
	unsigned losses; /* parts of imported streams that were left out */
};

int import_stream(struct import *, const char *folder, struct err *);

/* import_report - prints a line about the stream being imported to standard error. */
void import_report(const struct import *, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* import_tell - prints a line to standard error, without a stream's name. */
void import_tell(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* import_leave_out - tells the user that `what` is not imported, and creates the file that marks
 * the import as incomplete. */
void import_leave_out(struct import *, const char *what);

/* import_path - joins two paths.  One that is too long becomes empty, and so cannot be opened. */
const char *import_path(char out[PATH_MAX], const char *folder, const char *name);

/* import_each - calls fn for each name in the folder that does not begin with a dot, numbers in
 * rising order, until fn fails.  A missing folder counts as empty.  Returns 0 or -1. */
typedef int import_visit(void *arg, const char *folder, const char *name, struct err *);
int import_each(const char *folder, import_visit *, void *arg, struct err *);

struct import_known { /* a name in a directory of nats-server */
	const char *pattern;		   /* for fnmatch; NULL ends a table */
	const struct import_known *inside; /* the names allowed in this folder; NULL: a file */
	/* This folder is not searched for unknown files before an import. */
	bool is_skipped;
};

extern const struct import_known import_account_files[];
/* import_find - the table's entry whose pattern matches the name, or NULL. */
const struct import_known *import_find(const struct import_known *table, const char *name);

/*
 * Each file of the source must be one that the import reads or knows to be unimportant.  These
 * check an account's directory, and everything below a stream's.  With -1, the error names the
 * first unknown file.
 */
int import_check_account(const char *folder, struct err *);
int import_check_stream(const char *folder, struct err *);

struct import_process {
	const char *root, *cwd; /* paths to the process's root and working directories */
	struct str words;	/* its arguments, each with a zero byte at its end */
};

/* import_command_uses - the flags or the configuration of a nats-server name this "jetstream" directory. */
bool import_command_uses(const struct import_process *, const char *source);

/* import_check_unused - fails with -1 if a visible process uses this "jetstream" directory. */
int import_check_unused(const char *source, struct err *);

#endif
