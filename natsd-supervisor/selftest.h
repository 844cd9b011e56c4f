/* selftest - natsd-supervisor --selftest: runs a temporary server, and reports what works and which protections hold. */
#ifndef SUPERVISOR_SELFTEST_H
#define SUPERVISOR_SELFTEST_H

#include "natsd-supervisor/config/cli.h"

/*
 * selftest_run - forks, so it comes before any thread.  It returns only in the child, which goes on to start the
 * server with the flags that have replaced *cli.  The parent is its client, and exits.
 */
void selftest_run(struct cli *);

#endif
