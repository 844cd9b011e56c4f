/*
 * conn_s2 - the compression of a link, above TLS and below WebSocket frames.
 *
 * Protocols append plain bytes to c->out.  The front of that queue is replaced by its compressed
 * form when everything compressed before has been written.  Input is decoded one chunk at a time,
 * and not while the connection is paused.
 */
#ifndef FRONT_CONN_CONN_S2_H
#define FRONT_CONN_CONN_S2_H

#include <sys/types.h>

#include "common/s2/s2.h"
#include "natsd-front/image/image.h"

struct conn;

/* conn_s2_start - flushes the output; later output and reads are compressed.  On a compressed
 * connection it changes the level.  A failure closes the connection. */
void conn_s2_start(struct conn *, enum s2_level);
enum s2_level conn_s2_level(const struct conn *);
void conn_s2_free(struct conn *); /* may also be called for a connection without compression */

/* conn_s2_read - like read(2).  Then, while conn_s2_has_input, conn_s2_take returns up to n decoded
 * bytes, which stay valid until the next conn_s2_has_input. */
ssize_t conn_s2_read(struct conn *);
bool conn_s2_has_input(struct conn *);
struct str conn_s2_take(struct conn *, size_t n);

ssize_t conn_s2_write(struct conn *, size_t max); /* like out_write, counting plain bytes */

/*
 * conn_s2_pack - saves the connection's compression state, if any, for a hand-over.
 *
 * conn_s2_unpack - restores it; call it after restoring the output and TLS.  Returns 0, or -1 on
 * error.
 *
 * conn_s2_fixed_output - how many bytes at the start of any connection's output are already
 * compressed or encrypted.  `plain` gets their original size.
 */
void conn_s2_pack(const struct conn *, struct image_out *);
int conn_s2_unpack(struct conn *, const struct image_s2 *, struct err *);
size_t conn_s2_fixed_output(const struct conn *, size_t *plain);

#endif
