/* signer - a thread that answers the requests of one channel (key_op.h). */
#ifndef SUPERVISOR_KEEPER_SIGNER_H
#define SUPERVISOR_KEEPER_SIGNER_H

#include "natsd-supervisor/keeper/keyring.h"

struct signer;

/* signer_start - takes over the non-blocking socket, unless it fails.  NULL: the reason. */
struct signer *signer_start(struct keyring *, enum role asker, int channel, struct err *);
void signer_stop(struct signer *); /* waits for the thread, and frees it */

#endif
