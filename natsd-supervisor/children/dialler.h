/*
 * dialler - opens connections for a front whose sandbox forbids it (struct ctl_dial_ask).
 *
 * Packet filters and local services trust a socket by the user who made it.  So each socket comes
 * from a short-lived child that has the front's user, and that sends the answer itself.  The
 * supervisor waits for nothing and keeps no descriptor.
 */
#ifndef SUPERVISOR_DIALLER_H
#define SUPERVISOR_DIALLER_H

#include <sys/types.h>

#include "common/base/mono.h"
#include "common/message/ctl.h"

struct dialler {
	uid_t uid; /* of the front */
	gid_t gid;
	struct mono second_ends;
	unsigned children; /* started in that second */
};

/* dialler_init - reads the user database, which may wait. */
void dialler_init(struct dialler *);

/* dialler_answer - may leave the request unanswered; the front then times out and asks again. */
void dialler_answer(struct dialler *, struct ctl *front, const struct ctl_dial_ask *);

#endif
