/*
 * portsfile - where this server listens, as JSON, for tools that let it pick its ports: the file
 * <dir>/<base of argv[0]>_<pid>.ports, whole when it appears, gone when the server is
 * (client.md 18.4).
 */
#ifndef SUPERVISOR_PORTSFILE_H
#define SUPERVISOR_PORTSFILE_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/options/listener.h"
#include "natsd-supervisor/children/listen.h"

struct portsfile {
	char *path; /* NULL: not written */
};


/* portsfile_text - the contents, in a buffer to be freed; empty without memory.  monitor may have no
 * socket. */
struct buf portsfile_text(const struct listener listeners[LISTENER_COUNT],
    const struct listener *monitor);

/* portsfile_write - takes away what it wrote before and writes anew; dir "" writes nothing.  0; -1. */
int portsfile_write(struct portsfile *, const char *dir, const char *argv0, struct str text,
    struct err *);

void portsfile_remove(struct portsfile *);

#endif
