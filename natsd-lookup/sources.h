/*
 * sources - which sources of /etc/nsswitch.conf answer for host names.
 *
 * In the sandbox no module can be loaded and no daemon's Unix socket reached.  A source that fails
 * for that reason would hide the result of those before it, so the C library gets a list without them:
 *
 *	files, dns	stay, with their actions
 *	resolve		becomes "files dns": systemd-resolved also answers as the name server
 *	myhostname	is replaced by sources_is_own_name()
 */
#ifndef LOOKUP_SOURCES_H
#define LOOKUP_SOURCES_H

#include <stdbool.h>

#include "common/base/err.h"

#define SOURCES_FILE "/etc/nsswitch.conf"

/* sources_choose - once, before the sandbox.  0; -1: the reason. */
int sources_choose(struct err *);

/* sources_is_own_name - myhostname is listed, and would take this name for this machine. */
bool sources_is_own_name(const char *name);

#endif
