/*
 * switching - checks at startup whether the store directory has data of a nats-server.  natsd must
 * not start empty, or serve an old copy, while nats-server's files hold the real data.
 */
#ifndef SUPERVISOR_SWITCHING_H
#define SUPERVISOR_SWITCHING_H

#include <stdbool.h>

#include "common/base/err.h"

/*
 * switching_check_nats_store - checks that natsd would not start empty or outdated while a
 * nats-server's store in `store_dir` has the real data.  Call it before opening the directories in
 * `home`, where natsd keeps its own data (common/disk/store_home.h).  `clustered` says whether
 * JetStream runs in a cluster.
 *
 * Sets *replaces if this server takes the place of a clustered nats-server whose peers hold its
 * streams.  Returns 0, or -1 with the reason and a remedy; nothing has been changed then.
 */
int switching_check_nats_store(const char *store_dir, const char *home, bool clustered, bool *replaces, struct err *);

#endif
