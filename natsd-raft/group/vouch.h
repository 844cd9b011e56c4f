/*
 * vouch - lets a test tell a slow server from a dead one, which no time limit can on an overloaded
 * machine.
 *
 * NATSD_TEST_VOUCHED names a file that lists the servers to which the test has done no harm, each
 * with a newline before and after its name.  While this server and another are both listed, silence
 * does not make the other count as down.  Without the variable nothing is read.  Used only on the
 * hub thread.
 */
#ifndef RAFT_GROUP_VOUCH_H
#define RAFT_GROUP_VOUCH_H

#include "natsd-raft/core/raft.h"

/* vouch_open - opens the file, named by NATSD_TEST_VOUCHED, in which a test lists the running
 * servers.  Call it before entering the sandbox.  Returns the descriptor, or -1 if there is no
 * readable file. */
int vouch_open(void);

/* vouch_read_list - rereads, once per keep-alive period, the file in which a test lists the running
 * servers.  Listed servers do not count each other as down, however late their keep-alives are.
 * Call it before raft_flush(). */
void vouch_read_list(int file, struct raft_host *);

#endif
