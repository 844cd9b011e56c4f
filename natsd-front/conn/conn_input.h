/*
 * conn_input - from the socket to the parser, and what is kept in between.
 *
 * A worker reads into one buffer for all its connections.  What the parser did not consume is kept
 * in a blob: the begin of a line or of a message, or all that came behind the place where the
 * connection was paused.  Little of it is put in front of the next read; a large message, and the
 * input of a busy route or gateway, is read straight into a blob, which then can be shared with its receivers.
 */
#ifndef FRONT_CONN_INPUT_H
#define FRONT_CONN_INPUT_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/str.h"

struct conn;

/* conn_input - the socket is readable: one read, parsed. */
void conn_input(struct conn *);

/* conn_input_now - the same for an open connection that is in no list, even if the worker reads no sockets at present.
 * It ends with conn_input_in_order(), also if there was no input. */
void conn_input_now(struct conn *);

/* conn_input_resume - goes on with what is held; the connection is not paused (any more). */
void conn_input_resume(struct conn *);

/* conn_input_in_order - input was just read.  False: messages that may have caused it have not
 * arrived yet; the connection is paused, and the input has to be held. */
bool conn_input_in_order(struct conn *);

/*
 * For who reads the socket before the parser does (opening.h): conn_held - what is held;
 * conn_held_room - room for n more bytes behind it, NULL: no memory; conn_held_add - n of them are
 * there now; conn_held_skip - n bytes of the front are used.
 */
struct str conn_held(const struct conn *);
uint8_t *conn_held_room(struct conn *, size_t n);
void conn_held_add(struct conn *, size_t n);
void conn_held_skip(struct conn *, size_t n);

/* conn_held_append - a copy of these bytes behind what is held.  0; -1: no memory. */
int conn_held_append(struct conn *, struct str);

#endif
