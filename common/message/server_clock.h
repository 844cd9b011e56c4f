/*
 * server_clock - lets a server tell when another one sent a request, whatever their wall clocks say.
 *
 * A server's clock is its monotonic clock plus a base that differs with each start, in nanoseconds.  natsd-front
 * puts a reading into each API request that it passes to the cluster.  natsd-raft derives from its pulses by how
 * much the own clock is ahead of each other server's: the *offset*.
 *
 * A message in either direction bounds the offset from one side.  The estimate is the lowest upper bound, so it errs
 * by the delay of the quickest message, and a request never seems older than it is.  A lower bound corrects it when a clock
 * has drifted, paused or restarted.
 */
#ifndef COMMON_MESSAGE_SERVER_CLOCK_H
#define COMMON_MESSAGE_SERVER_CLOCK_H

#include <stdint.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/str.h"

#define SERVER_CLOCK_HEADER STR("Natsd-Sent")
#define SERVER_CLOCK_MAX (INT64_C(1) << 61) /* of a reading, and of the magnitude of an offset */

static inline int64_t
server_clock_base(const char *server_id)
{
	return ((int64_t)(XXH3_64bits(server_id, strlen(server_id)) >> 4));
}

/* server_clock_estimate - the new estimate of an offset that lies between these bounds.  0: there is none. */
static inline int64_t
server_clock_estimate(int64_t before, int64_t least, int64_t most)
{
	return (before == 0 || before < least || before > most ? most : before);
}

#endif
