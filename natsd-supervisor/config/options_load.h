/*
 * options_load - from defaults, file and command line to options, with nats-server's words about
 * everything that is wrong (config.md 2, 3, 5, 6).
 */
#ifndef SUPERVISOR_OPTIONS_LOAD_H
#define SUPERVISOR_OPTIONS_LOAD_H

#include "common/base/buf.h"
#include "common/conf/conf.h"
#include "common/base/err.h"
#include "common/options/options.h"
#include "natsd-supervisor/config/cli.h"

/* What there is to say: lines about a file, each ended by LF, or one reason without. */
struct report {
	struct buf warnings;
	struct buf errors;
	struct buf cautions; /* warnings that nats-server lacks, for cautions_lines */

	/* See earlier_blocks.h. */
	struct buf ignored;	   /* lines: a quoted key, a tab, the place and the reason */
	struct buf earlier_socket; /* the place of a unix_socket in an earlier block */
	bool socket_ignored;

	struct conf *tree; /* NULL: no file was parsed */
	struct conf_failure failure; /* of the parser */
};

#define REPORT_INIT ((struct report){ .warnings = BUF_INIT(1u << 20), .errors = BUF_INIT(1u << 20), \
	.cautions = BUF_INIT(1u << 20), .ignored = BUF_INIT(1u << 20), \
	.earlier_socket = BUF_INIT(1u << 20) })
void report_free(struct report *);

/*
 * options_load - defaults < file < flags into an empty struct, yours to free on success.
 * 0: good, though report->warnings may hold something; -1: the reason, all lines of it, is in
 * report->errors.  guest: see access_resolve.h.
 */
int options_load(struct options *, const struct cli *, const char *guest, bool reload,
    struct report *);

/* options_check - what only all options together can tell (config.md 6.1, 6.5).  0; -1. */
int options_check(const struct options *, struct err *);

/* options_check_monitor - one monitoring port at most, and TLS for https.  0; -1. */
int options_check_monitor(const struct options *, struct err *);

#endif
