/*
 * key_channel - this process's channels to the keeper (key_op.h).  Any thread but a worker, since
 * a call blocks.  As many calls are in flight as there are channels.
 */
#ifndef COMMON_TLS_KEY_CHANNEL_H
#define COMMON_TLS_KEY_CHANNEL_H

#include "common/message/key_op.h"

/* key_channel_add - takes over a non-blocking socket.  0; -1: there are too many. */
int key_channel_add(int fd);

/* key_channel_call - numbers the request and waits for its output, across a restart of the keeper.
 * Returns the length; 0: the keeper refused, or has not answered for seconds. */
size_t key_channel_call(struct key_op *, uint8_t *output, size_t room);

#endif
