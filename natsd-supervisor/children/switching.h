/*
 * switching - what a store of nats-server means for a start.  The server must not look empty, or
 * serve an old copy, while nats-server's files hold the real data.
 */
#ifndef SUPERVISOR_SWITCHING_H
#define SUPERVISOR_SWITCHING_H

#include <stdbool.h>

#include "common/base/err.h"

/*
 * switching_check_nats_store - before the directories in the home are opened.
 * home		that of store_dir; see common/disk/store_home.h
 * clustered	JetStream is
 * replaces	out: this server takes the place of a nats-server whose peers hold its streams
 * Returns 0; -1: the reason and what to do about it, and nothing has been changed.
 */
int switching_check_nats_store(const char *store_dir, const char *home, bool clustered, bool *replaces, struct err *);

#endif
