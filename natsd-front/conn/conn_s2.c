#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/image/members.h"
#include "natsd-front/tls/tls.h"

#define BATCH_BYTES ((size_t)128 << 10) /* most output that is compressed into one chunk */

struct conn_s2 MEMBERS(
	KEPT(enum s2_level level, s2.level)
	KEPT(size_t packed, s2.packed) /* bytes at the front of c->out that are compressed */
	/* uncompressed size in bytes of the compressed chunk at the front of the output */
	KEPT(size_t stands_for, s2.stands_for)
	KEPT(struct s2_reader reader, s2.has_begun)
	DERIVED(struct buf in, plain)
	KEPT(struct str undecoded, s2.undecoded) /* the tail of `in` that is not decompressed yet */
	KEPT(struct str untaken, s2.decoded) /* the tail of `plain` that is not parsed yet */
);

/* Allocates a connection's state for S2 compression.  NULL: no memory. */
static struct conn_s2 *
state_new(enum s2_level level)
{
	struct conn_s2 *s = malloc(sizeof(*s));

	if (s != NULL)
		*s = (struct conn_s2){ .level = level, .in = BUF_INIT(S2_CHUNK_MAX + WORKER_READ_BYTES), .plain = BUF_INIT(S2_BLOCK_MAX + 1) };
	return (s);
}

void
conn_s2_start(struct conn *c, enum s2_level level)
{
	if (c->s2 != NULL) {
		c->s2->level = level;
		return;
	}
	conn_flush(c);
	if (conn_unwritten(c))
		conn_close(c, REASON_WRITE_ERROR);
	else if ((c->s2 = state_new(level)) == NULL)
		conn_no_memory(c, REASON_WRITE_ERROR, "compression");
}

enum s2_level
conn_s2_level(const struct conn *c)
{
	return (c->s2->level);
}

void
conn_s2_free(struct conn *c)
{
	if (c->s2 == NULL)
		return;
	buf_free(&c->s2->in);
	buf_free(&c->s2->plain);
	free(c->s2);
}

static_assert(TLS_READ_BYTES + TLS_RECORD_BYTES <= WORKER_READ_BYTES, "one TLS read must fit");

ssize_t
conn_s2_read(struct conn *c)
{
	struct conn_s2 *s = c->s2;
	uint8_t *to = c->worker->io.read_buf;
	ssize_t n = c->tls != NULL ? conn_tls_read(c) : read(c->fd, to, WORKER_READ_BYTES);

	if (n <= 0)
		return (n);
	if (s->in.len > s->undecoded.n)
		buf_drop_front(&s->in, s->in.len - s->undecoded.n);
	if (buf_add(&s->in, to,
		c->tls != NULL ? conn_tls_open(c, to, WORKER_READ_BYTES) : (size_t)n) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "its input");
	s->undecoded = buf_str(&s->in);
	return (n);
}

/* Decompresses the next chunk of input into s->plain.  Returns 1, 0 if more input is needed, or -1
 * on error.  Until the peer has logged in, a chunk may be only a little larger than a CONNECT. */
static int
decode_chunk(struct conn *c, struct err *e)
{
	struct conn_s2 *s = c->s2;
	size_t login_max = (size_t)c->parser.connect_max + BATCH_BYTES;
	int rc;

	s->plain.max = c->parser.connect_only ? login_max : S2_BLOCK_MAX + 1;
	rc = s2_read(&s->reader, &s->undecoded, &s->plain, e);
	if (rc == 0 && c->parser.connect_only && s->undecoded.n > login_max)
		return (err_set(e, "s2: the chunk with CONNECT is too large"));
	return (rc);
}

/* Whether decompressed input is ready for the parser; decompresses more if need be.  Frees the
 * buffers when the input is used up, so that an idle link holds none. */
bool
conn_s2_has_input(struct conn *c)
{
	struct conn_s2 *s = c->s2;
	struct err e;
	int rc = 1;

	while (s->untaken.n == 0 && rc == 1) {
		s->plain.len = 0;
		rc = decode_chunk(c, &e);
		s->untaken = buf_str(&s->plain);
	}
	if (rc == 1)
		return (true);
	buf_free(&s->plain);
	if (s->undecoded.n == 0)
		buf_free(&s->in);
	if (rc < 0) {
		conn_log(c, LOG_LVL_ERROR, "read error: %s", e.text);
		conn_close(c, REASON_READ_ERROR);
	}
	return (false);
}

struct str
conn_s2_take(struct conn *c, size_t n)
{
	struct str *rest = &c->s2->untaken, part = { rest->p, n < rest->n ? n : rest->n };

	*rest = (struct str){ rest->p + part.n, rest->n - part.n };
	return (part);
}

static int
pack_front(struct conn *c, size_t n)
{
	struct io_room *io = &c->worker->io;
	uint8_t *plain = buf_room(&io->s2_plain, n);

	if (plain == NULL)
		return (-1);
	out_move(&c->out, &c->worker->mem, plain, n);
	io->s2_packed.len = 0;
	if (s2_write(&io->s2_packed, (struct str){ (const char *)plain, n }, c->s2->level) != 0)
		return (-1);
	c->s2->packed = io->s2_packed.len;
	c->s2->stands_for = n;
	return (out_prepend(&c->out, &c->worker->mem, io->s2_packed.data, io->s2_packed.len));
}

ssize_t
conn_s2_write(struct conn *c, size_t max)
{
	struct conn_s2 *s = c->s2;
	size_t batch = c->out.pending < max ? c->out.pending : max;
	ssize_t n;

	if (s->packed == 0 && batch != 0 &&
	    pack_front(c, batch < BATCH_BYTES ? batch : BATCH_BYTES) != 0) {
		errno = ENOMEM;
		return (-1);
	}
	if ((n = conn_write_socket(c, s->packed)) <= 0)
		return (n);
	s->packed -= (size_t)n;
	return (s->packed == 0 ? (ssize_t)s->stands_for : 0);
}

/* ---- saving and restoring in a hand-over ---- */

size_t
conn_s2_fixed_output(const struct conn *c, size_t *plain)
{
	if (c->s2 == NULL)
		return (*plain = c->tls != NULL ? c->tls->sealed : 0);
	*plain = c->s2->packed != 0 ? c->s2->stands_for : 0;
	return (c->s2->packed);
}

void
conn_s2_pack(const struct conn *c, struct image_out *out)
{
	const struct conn_s2 *s = c->s2;

	if (s != NULL)
		image_put_s2(out, &(struct image_s2){ .level = (uint8_t)s->level, .packed = s->packed, .stands_for = s->stands_for,
		    .has_begun = s->reader.begun, .decoded = s->untaken, .undecoded = s->undecoded });
}

int
conn_s2_unpack(struct conn *c, const struct image_s2 *r, struct err *e)
{
	struct conn_s2 *s;

	if (c->link == NULL || r->level > S2_BEST || r->packed > c->out.pending || r->stands_for > BATCH_BYTES ||
	    (c->tls != NULL && r->packed < c->tls->sealed))
		return (err_set(e, "it does not fit its connection"));
	if ((s = c->s2 = state_new((enum s2_level)r->level)) == NULL || (r->decoded.n > 0 && buf_add_str(&s->plain, r->decoded) != 0) ||
	    (r->undecoded.n > 0 && buf_add_str(&s->in, r->undecoded) != 0))
		return (err_set(e, "its input is too long, or there is no memory"));
	s->packed = (size_t)r->packed;
	s->stands_for = (size_t)r->stands_for;
	s->reader.begun = r->has_begun;
	s->untaken = buf_str(&s->plain);
	s->undecoded = buf_str(&s->in);
	return (0);
}
